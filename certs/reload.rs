//! Reloads files and decides whether to use the new contents.
//!
//! The caller decides when to reload. New connections use the current configuration, and existing ones
//! keep theirs.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use crate::error::TlsFileError;
use crate::pem_file::FileState;

/// The result of a reload.
#[derive(Clone, Debug, PartialEq)]
pub enum Reload {
    /// The files have not changed.
    Unchanged,
    /// The files have changed and are in use. This also applies if usable contents came back after
    /// unusable ones.
    Reloaded,
    /// The files have changed and are unusable. The previous configuration stays in use.
    Failed(TlsFileError),
    /// The files are still unusable and have not changed since the last reload. A timer need not report
    /// this again.
    StillFailing(TlsFileError),
}

/// Files from which a configuration can be created.
pub(crate) trait ConfigSource {
    /// The contents of the files at one time.
    type Contents;
    /// The configuration.
    type TlsConfig;

    fn read(&self) -> Self::Contents;

    /// Identifies the contents, to detect changes.
    fn states(&self, reading: &Self::Contents) -> Vec<FileState>;

    fn make(&self, reading: &Self::Contents) -> Result<Self::TlsConfig, TlsFileError>;
}

/// A configuration that is reloaded from its files.
#[derive(Debug)]
pub(crate) struct ReloadableConfig<S: ConfigSource> {
    source: S,
    /// The last contents. The lock is held while the files are read, so that simultaneous reloads keep
    /// their order.
    seen: Mutex<LastReading>,
    /// The configuration from the last usable contents. The lock is held only for copying the pointer.
    current_config: Mutex<Arc<S::TlsConfig>>,
}

/// The contents at the last reload.
#[derive(Debug)]
struct LastReading {
    states: Vec<FileState>,
    /// The error, if the contents were unusable.
    error: Option<TlsFileError>,
}

impl<S: ConfigSource> ReloadableConfig<S> {
    /// Loads the files for the first time. They must be usable.
    pub(crate) fn load(source: S) -> Result<Self, TlsFileError> {
        let reading = source.read();
        let first = source.make(&reading)?;
        Ok(Self {
            seen: Mutex::new(LastReading {
                states: source.states(&reading),
                error: None,
            }),
            source,
            current_config: Mutex::new(Arc::new(first)),
        })
    }

    pub(crate) fn current_config(&self) -> Arc<S::TlsConfig> {
        Arc::clone(&locked(&self.current_config))
    }

    /// Why the files on the disk cannot be loaded. The configuration in force stays.
    pub(crate) fn fault(&self) -> Option<TlsFileError> {
        self.source.make(&self.source.read()).err()
    }

    pub(crate) fn reload(&self) -> Reload {
        let mut seen = locked(&self.seen);
        let reading = self.source.read();
        let states = self.source.states(&reading);
        if seen.states == states {
            return match &seen.error {
                None => Reload::Unchanged,
                Some(error) => Reload::StillFailing(error.clone()),
            };
        }
        let made = self.source.make(&reading);
        *seen = LastReading {
            states,
            error: made.as_ref().err().cloned(),
        };
        match made {
            Ok(next) => {
                *locked(&self.current_config) = Arc::new(next);
                Reload::Reloaded
            }
            Err(error) => Reload::Failed(error),
        }
    }
}

/// When one of the files of a configuration last changed. A reload also follows a change of any other file.
#[derive(Debug, Default)]
pub(crate) struct LastChange(Mutex<Option<(FileState, SystemTime)>>);

impl LastChange {
    /// When the file was first loaded with these contents.
    pub(crate) fn of(&self, contents: FileState) -> SystemTime {
        let mut last = locked(&self.0);
        last.take_if(|(known, _)| *known != contents);
        let (_, time) = last.get_or_insert((contents, SystemTime::now()));
        *time
    }
}

/// The locked values are consistent even after a panic elsewhere.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::io;

    use super::*;
    use crate::provider::Fingerprint;

    /// Files that consist of a single state. The contents `0` are unusable.
    struct Scripted(Cell<FileState>);

    impl ConfigSource for Scripted {
        type Contents = FileState;
        type TlsConfig = FileState;

        fn read(&self) -> FileState {
            self.0.get()
        }

        fn states(&self, reading: &FileState) -> Vec<FileState> {
            vec![*reading]
        }

        fn make(&self, reading: &FileState) -> Result<FileState, TlsFileError> {
            if *reading == contents(0) || *reading == ABSENT {
                return Err(TlsFileError::NoSystemRoots);
            }
            Ok(*reading)
        }
    }

    const ABSENT: FileState = FileState::Unreadable(io::ErrorKind::NotFound);
    const DENIED: FileState = FileState::Unreadable(io::ErrorKind::PermissionDenied);
    const KEPT: Reload = Reload::Failed(TlsFileError::NoSystemRoots);
    const STILL_KEPT: Reload = Reload::StillFailing(TlsFileError::NoSystemRoots);

    #[test]
    fn each_change_is_reported_once_and_the_last_usable_files_stay_in_use() {
        let files = ReloadableConfig::load(Scripted(Cell::new(contents(1)))).unwrap();
        for (state, answer, current_config) in [
            (contents(1), Reload::Unchanged, contents(1)),
            (contents(2), Reload::Reloaded, contents(2)),
            (contents(2), Reload::Unchanged, contents(2)),
            (contents(0), KEPT, contents(2)),
            (contents(0), STILL_KEPT, contents(2)),
            (ABSENT, KEPT, contents(2)),
            (ABSENT, STILL_KEPT, contents(2)),
            (contents(0), KEPT, contents(2)),
            // Back to the configuration in use, then to a new one.
            (contents(2), Reload::Reloaded, contents(2)),
            (contents(2), Reload::Unchanged, contents(2)),
            (DENIED, Reload::Reloaded, DENIED),
            (contents(1), Reload::Reloaded, contents(1)),
        ] {
            files.source.0.set(state);
            assert_eq!(files.reload(), answer, "{state:?}");
            assert_eq!(*files.current_config(), current_config, "{state:?}");
        }
    }

    #[test]
    fn unusable_files_do_not_load() {
        let error = ReloadableConfig::load(Scripted(Cell::new(contents(0)))).err();
        assert_eq!(error, Some(TlsFileError::NoSystemRoots));
    }

    fn contents(byte: u8) -> FileState {
        FileState::Read(Fingerprint::of([&[byte][..]]))
    }
}
