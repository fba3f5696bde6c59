//! The folder of `--state-dir` and its files. Each call may wait for the disk.
//!
//! A file is written only while this process has the lock of the folder, and only if it still holds what this process
//! has last read or written. So neither a second process nor a volume that is mounted late loses anything.

use std::fmt::Display;
use std::fs::{self, File, OpenOptions, Permissions, TryLockError};
use std::hash::{DefaultHasher, Hasher};
use std::io::{self, BufWriter, ErrorKind, Read, Take, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::fs::{Mode, OFlags, openat};

use super::journal::RECORDS_FILE;
use crate::services::blocking::BlockingError;
use crate::tools::snapshot;

/// A folder that this process has locked.
pub(super) struct Folder {
    path: PathBuf,
    lock: Lock,
}

/// What this process knows of one file in its folder.
pub(super) struct StoredFile {
    name: &'static str,
    /// The [`Folder::identity`] at the last read or check.
    folder: Option<(u64, u64)>,
    /// The hash of the file as it was last read or written; none if there was no file.
    known: Option<DefaultHasher>,
    /// The stamp of the file at that time.
    stamp: Option<Stamp>,
}

/// Hashes the bytes that it writes.
pub(super) struct Hashing<W>(W, DefaultHasher);

/// Where the lines of a file go.
pub(super) type Output<'a> = BufWriter<Hashing<&'a File>>;

/// The locks of a folder, which the kernel releases even after a crash.
struct Lock {
    /// This works on one host even if the file for the lock cannot be made.
    folder: File,
    /// NFS shares only the lock of a file that is open for writing. None if that file cannot be opened.
    file: Option<File>,
}

/// Recognizes a file without reading it. A new owner or mode does not change the stamp.
#[derive(PartialEq, Eq)]
pub(super) struct Stamp {
    device: u64,
    inode: u64,
    pub(super) length: u64,
    modified: SystemTime,
}

/// Why the state cannot be loaded or saved. Each text follows the name of the file.
#[derive(Debug, thiserror::Error)]
pub(super) enum StateError {
    #[error("needs a folder that sizegate's user can open: {0}")]
    Folder(io::Error),
    #[error("is in use by another sizegate; give each one its own --state-dir")]
    InUse,
    #[error("{0}; it is kept, and nothing is saved until you repair or remove it")]
    Unusable(String),
    #[error("cannot be written: {0}")]
    Write(#[from] io::Error),
    #[error("cannot be written: {0}")]
    NotOpened(rustix::io::Errno),
    #[error("was deleted; restart sizegate to forget its contents and save again")]
    Deleted,
    #[error("was changed by another program; restart sizegate to load it")]
    Changed,
    #[error("is on a disk that does not answer")]
    Hanging,
    #[error("has to wait, because memory is short; if this lasts, raise the memory limit")]
    MemoryShort,
    #[error("has to wait: {0}")]
    NotRun(BlockingError),
}

impl StateError {
    pub(super) fn is_disk_full(&self) -> bool {
        let kinds = [ErrorKind::StorageFull, ErrorKind::QuotaExceeded];
        matches!(self, Self::Write(error) if kinds.contains(&error.kind()))
    }
}

impl StoredFile {
    pub(super) fn len(&self) -> u64 {
        self.stamp.as_ref().map_or(0, |stamp| stamp.length)
    }
}

impl Folder {
    /// Locks the folder.
    pub(super) fn open(path: &Path) -> Result<Self, StateError> {
        Ok(Self {
            path: path.to_owned(),
            lock: Lock::take(path)?,
        })
    }

    pub(super) fn path_of(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Also returns the bytes of the file, if it exists.
    pub(super) fn read(
        &self,
        name: &'static str,
    ) -> Result<(StoredFile, Option<Vec<u8>>), StateError> {
        let (file, opened) = self.open_file(name)?;
        let bytes = opened.map(|_| snapshot::read(&self.path_of(name)));
        Ok((file, bytes.transpose().map_err(StateError::Unusable)?))
    }

    /// Also opens the file for reading, if it exists.
    pub(super) fn open_file(
        &self,
        name: &'static str,
    ) -> Result<(StoredFile, Option<Take<File>>), StateError> {
        let path = self.path_of(name);
        let file = StoredFile {
            name,
            folder: self.identity(),
            stamp: stamp(&path),
            known: hash(&path)?,
        };
        Ok((file, open(&path)?))
    }

    /// Finds a full or read-only disk long before the first save.
    pub(super) fn prepare(&self) -> Result<(), StateError> {
        // Kubernetes gives the pod's group access to each file of a volume. If this fails, the next save has the same effect.
        for name in [FILE, RECORDS_FILE] {
            _ = fs::set_permissions(self.path_of(name), Permissions::from_mode(PRIVATE));
        }

        let written = self.write_draft(|out| out.write_all(b"\n"));
        self.remove_draft();
        written?;
        Ok(())
    }

    /// Replaces a file. After a crash or a power cut, it has either its old contents or the new ones.
    pub(super) fn replace(
        &mut self,
        file: &mut StoredFile,
        write: impl FnOnce(&mut Output<'_>) -> io::Result<()>,
    ) -> Result<(), StateError> {
        self.follow_mount()?;
        self.check_unchanged(file)?;

        let path = self.path_of(file.name);
        let written = self.write_draft(write).and_then(|(draft, hash)| {
            draft.sync_all()?;
            fs::rename(self.path.join(DRAFT), &path)?;
            Ok(hash)
        });
        file.known = Some(written.inspect_err(|_| self.remove_draft())?);
        file.stamp = stamp(&path);
        Ok(sync_folder(&self.lock.folder)?)
    }

    /// Adds to the end of a file, or else leaves it as it was. Only a durable addition survives a power cut for sure.
    pub(super) fn append(
        &mut self,
        file: &mut StoredFile,
        is_durable: bool,
        write: impl FnOnce(&mut Output<'_>) -> io::Result<()>,
    ) -> Result<(), StateError> {
        let opened = self.open_for_change(file)?;
        let written = write_to(&opened, file.known.clone().unwrap_or_default(), write);
        if written.is_err() {
            _ = opened.set_len(file.len());
        }
        file.stamp = stamp(&self.path_of(file.name));
        file.known = Some(written?);
        if is_durable {
            opened.sync_data()?;
        }
        Ok(())
    }

    /// Removes the end of a file.
    pub(super) fn truncate(&mut self, file: &mut StoredFile, len: u64) -> Result<(), StateError> {
        let opened = self.open_for_change(file)?;
        opened.set_len(len)?;
        (*file, _) = self.open_file(file.name)?;
        Ok(opened.sync_data()?)
    }

    /// Copies a file within the folder, and returns the path of the copy.
    pub(super) fn copy(&self, name: &str, copy: &str) -> Result<PathBuf, StateError> {
        let written =
            self.write_draft(|out| io::copy(&mut File::open(self.path_of(name))?, out).map(drop));
        let renamed = written.and_then(|_| fs::rename(self.path.join(DRAFT), self.path_of(copy)));
        renamed.inspect_err(|_| self.remove_draft())?;
        Ok(self.path_of(copy))
    }

    fn open_for_change(&mut self, file: &mut StoredFile) -> Result<File, StateError> {
        self.follow_mount()?;
        self.check_unchanged(file)?;
        // A link could lead to a file of another program.
        let flags = OFlags::WRONLY | OFlags::APPEND | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let opened = openat(&self.lock.folder, file.name, flags, Mode::empty());
        Ok(opened.map_err(StateError::NotOpened)?.into())
    }

    /// The device and the inode of the locked folder.
    fn identity(&self) -> Option<(u64, u64)> {
        let locked = self.lock.folder.metadata().ok()?;
        Some((locked.dev(), locked.ino()))
    }

    /// Locks the folder that the path leads to now.
    pub(super) fn follow_mount(&mut self) -> Result<(), StateError> {
        let current = fs::metadata(&self.path).map_err(StateError::Folder)?;
        if self.identity() != Some((current.dev(), current.ino())) {
            // The locked file may have been moved to the new folder, where it would keep this process out.
            self.lock.release_file();
            self.lock = Lock::take(&self.path)?;
        }
        Ok(())
    }

    fn check_unchanged(&self, file: &mut StoredFile) -> Result<(), StateError> {
        let path = self.path_of(file.name);
        let folder = self.identity();
        let is_same_folder = file.folder == folder;
        file.folder = folder;

        // After a broker's `chown -R`, the file is unreadable, but the rename needs only the folder.
        if file.stamp.is_some() && file.stamp == stamp(&path) {
            return Ok(());
        }

        match hash(&path)?.as_ref().map(Hasher::finish) {
            found if found == file.known.as_ref().map(Hasher::finish) => Ok(()),
            Some(_) => Err(StateError::Changed),
            // The operator wants to forget its contents, and the save at the stop must not bring them back.
            None if is_same_folder => Err(StateError::Deleted),
            None => {
                file.known = None;
                Ok(())
            }
        }
    }

    fn write_draft(
        &self,
        write: impl FnOnce(&mut Output<'_>) -> io::Result<()>,
    ) -> io::Result<(File, DefaultHasher)> {
        // An existing draft could be a link, or could have other permissions.
        self.remove_draft();
        let draft = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(PRIVATE)
            .open(self.path.join(DRAFT))?;
        let hash = write_to(&draft, DefaultHasher::new(), write)?;
        Ok((draft, hash))
    }

    /// Usually there is none. One that cannot be removed makes the next save fail.
    fn remove_draft(&self) {
        _ = fs::remove_file(self.path.join(DRAFT));
    }
}

impl Lock {
    fn take(path: &Path) -> Result<Self, StateError> {
        // The dot makes this fail for anything but a folder.
        let folder = File::open(path.join(".")).map_err(StateError::Folder)?;
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let file = openat(&folder, LOCK, flags, Mode::RUSR | Mode::WUSR);
        let lock = Self {
            folder,
            file: file.ok().map(File::from),
        };

        // Some network file systems have no locks. The comparison before each save still finds a second process.
        let is_taken = |it: &File| matches!(it.try_lock(), Err(TryLockError::WouldBlock));
        let is_in_use = [&lock.folder].into_iter().chain(&lock.file).any(is_taken);
        match is_in_use {
            true => Err(StateError::InUse),
            false => Ok(lock),
        }
    }

    fn release_file(&mut self) {
        if let Some(file) = self.file.take() {
            _ = file.unlock();
        }
    }
}

impl Drop for Lock {
    /// Closing is not enough in an embedding program, where a child process may have a copy of the handle.
    fn drop(&mut self) {
        self.release_file();
        _ = self.folder.unlock();
    }
}

/// Writes a rename to the disk, unless the file system has no such call for a folder.
pub(super) fn sync_folder(folder: &File) -> io::Result<()> {
    folder.sync_all().or_else(|error| match error.kind() {
        ErrorKind::InvalidInput | ErrorKind::Unsupported => Ok(()),
        _ => Err(error),
    })
}

impl<W: Write> Write for Hashing<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let len = self.0.write(bytes)?;
        self.1.write(bytes.split_at(len).0);
        Ok(len)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Returns the hash that continues an earlier one with the written bytes.
fn write_to(
    file: &File,
    earlier: DefaultHasher,
    write: impl FnOnce(&mut Output<'_>) -> io::Result<()>,
) -> io::Result<DefaultHasher> {
    let mut out = BufWriter::new(Hashing(file, earlier));
    write(&mut out)?;
    Ok(out.into_inner()?.1)
}

/// None if there is no such file.
fn open(path: &Path) -> Result<Option<Take<File>>, StateError> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        _ => Ok(Some(File::open(path).map_err(unreadable)?.take(MAX_READ))),
    }
}

fn unreadable(error: impl Display) -> StateError {
    StateError::Unusable(format!("cannot be read: {error}"))
}

pub(super) fn stamp(file: &Path) -> Option<Stamp> {
    let metadata = fs::metadata(file).ok()?;
    Some(Stamp {
        device: metadata.dev(),
        inode: metadata.ino(),
        length: metadata.len(),
        modified: metadata.modified().ok()?,
    })
}

fn hash(path: &Path) -> Result<Option<DefaultHasher>, StateError> {
    let Some(mut file) = open(path)? else {
        return Ok(None);
    };
    let mut hashing = Hashing(io::sink(), DefaultHasher::new());
    io::copy(&mut file, &mut hashing).map_err(unreadable)?;
    Ok(Some(hashing.1))
}

pub(super) const FILE: &str = "state.json";
pub(super) const LOCK: &str = "state.lock";
pub(super) const DRAFT: &str = "state.json.new";
/// The file has the names of clients, and a name can be a secret.
const PRIVATE: u32 = 0o600;
/// Far more than any of these files has. A link may lead to a device without an end.
const MAX_READ: u64 = 256 << 20;
