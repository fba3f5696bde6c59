//! The memory limit of the container or service, and how much of it sizegate's group uses (cgroups, versions 1 and 2).
//!
//! The use is that of sizegate's own group, even if the limit belongs to a group above it. A neighbour in a shared
//! slice must not lock clients out. Neither must a program in the same group, such as the broker, so its heap is told
//! apart: no measure against clients would free it.
//!
//! The page cache does not count. Version 1 does not charge for sockets, so there the use is estimated from the heap
//! and the number of clients. `memory.high` is not treated as a limit, because nothing is killed above it, and some
//! tools lower it on purpose.

use std::ffi::OsStr;
use std::fmt::Debug;
use std::fs::File;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Measures the use of memory. The simulation has one of its own.
pub(crate) trait Gauge: Debug + Send + Sync + UnwindSafe + RefUnwindSafe {
    /// None if it cannot be read now. This must not allocate.
    fn usage(&self) -> Option<MemoryUsage>;

    /// Whether that includes what the kernel holds for the process, such as its sockets.
    fn counts_kernel_memory(&self) -> bool {
        true
    }
}

/// The bytes that a group uses, without its caches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MemoryUsage {
    /// sizegate's heap, and all that the kernel holds for the group, such as its sockets.
    pub(crate) own: usize,
    /// The heaps of other programs, and shared memory.
    pub(crate) others: usize,
}

/// sizegate's group, and the limits at and above it.
///
/// All files stay open, because opening one allocates memory, and over the limit that would kill the process.
#[derive(Debug)]
pub(crate) struct Container {
    limits: Vec<LimitFile>,
    /// Beyond these, the kernel only slows the group down.
    soft_limits: Vec<LimitFile>,
    usage: File,
    statistics: Option<File>,
    /// `/proc/self/statm`.
    process: Option<File>,
    version: &'static CgroupVersion,
}

/// The lowest limit of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CgroupLimit<'a> {
    pub(crate) bytes: usize,
    /// Where it is set, for the operator.
    pub(crate) file: &'a Path,
}

#[derive(Debug)]
struct LimitFile {
    path: PathBuf,
    file: File,
    /// The last value that could be read; `usize::MAX` for no limit.
    bytes: AtomicUsize,
}

/// The names in one version of cgroups.
#[derive(Debug)]
struct CgroupVersion {
    /// The controllers in `/proc/self/cgroup`.
    controllers: &'static str,
    mount: &'static str,
    limit: &'static str,
    soft_limit: Option<&'static str>,
    usage: &'static str,
    /// The keys in `memory.stat` for all heaps, the page cache, and the part of it that the kernel cannot drop.
    heap: &'static str,
    cache: &'static str,
    shared: &'static str,
    /// Whether the kernel's memory can be counted. For that, `memory.stat` has to list its caches apart.
    counts_kernel_memory: bool,
}

impl Container {
    /// None if the process cannot read its use of memory.
    pub(crate) fn find() -> Option<Arc<Self>> {
        Self::below(Path::new("/")).map(Arc::new)
    }

    fn below(root: &Path) -> Option<Self> {
        let lines = std::fs::read(root.join("proc/self/cgroup")).ok()?;
        lines.split(|&byte| byte == b'\n').find_map(|line| {
            // A line reads `ID:CONTROLLERS:PATH` (cgroups(7)). The path need not be UTF-8.
            let mut fields = line.splitn(3, |&byte| byte == b':').skip(1);
            let controllers = std::str::from_utf8(fields.next()?).ok()?;
            let group = OsStr::from_bytes(fields.next()?.strip_prefix(b"/")?);
            let is_named = |version: &&CgroupVersion| {
                controllers.split(',').any(|it| it == version.controllers)
            };
            Self::of_group(root, Path::new(group), VERSIONS.iter().find(is_named)?)
        })
    }

    fn of_group(root: &Path, group: &Path, version: &'static CgroupVersion) -> Option<Self> {
        // A container may see its own group at the top, although the line has the path on the host. So folders that
        // do not exist are skipped.
        let mount = root.join(version.mount);
        let folders = group.ancestors().map(|group| mount.join(group));
        let open_all = |name| {
            let paths = folders.clone().map(|folder| folder.join(name));
            paths.filter_map(LimitFile::open).collect()
        };
        let limits = open_all(version.limit);
        let soft_limits = version.soft_limit.map(open_all).unwrap_or_default();
        // A group has no such file if its parent has not enabled the controller. Its use then counts for the parent.
        let own = folders
            .into_iter()
            .find(|folder| folder.join(version.usage).exists())?;
        Some(Self {
            limits,
            soft_limits,
            usage: File::open(own.join(version.usage)).ok()?,
            statistics: File::open(own.join("memory.stat")).ok(),
            process: File::open(root.join("proc/self/statm")).ok(),
            version,
        })
    }

    /// Reads the limits again, because Kubernetes and systemd change them while the process runs. This allocates nothing.
    pub(crate) fn read_limit(&self) -> Option<CgroupLimit<'_>> {
        read_lowest(&self.limits)
    }

    /// Reads `memory.high` again.
    pub(crate) fn read_soft_limit(&self) -> Option<CgroupLimit<'_>> {
        read_lowest(&self.soft_limits)
    }

    /// The heap and the stacks of this process: its resident pages without those of files (proc_pid_statm(5)).
    fn own_heap(&self) -> Option<usize> {
        let mut room = [0; 128];
        let mut fields = read(self.process.as_ref()?, &mut room)?.split(' ').skip(1);
        let mut pages = || fields.next()?.parse::<usize>().ok();
        Some(pages()?.saturating_sub(pages()?) * rustix::param::page_size())
    }
}

impl LimitFile {
    fn open(path: PathBuf) -> Option<Self> {
        let opened = Self {
            file: File::open(&path).ok()?,
            path,
            bytes: AtomicUsize::new(usize::MAX),
        };
        opened.read();
        Some(opened)
    }

    fn read(&self) {
        let bytes = match read(&self.file, &mut [0; 32]).map(str::trim) {
            Some("max") => Some(NO_LIMIT),
            text => text.and_then(|it| it.parse().ok()),
        };
        if let Some(bytes) = bytes {
            let limit = usize::try_from(bytes).ok().filter(|_| bytes < NO_LIMIT);
            self.bytes.store(limit.unwrap_or(usize::MAX), Relaxed);
        }
    }

    fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }
}

impl Gauge for Arc<Container> {
    fn usage(&self) -> Option<MemoryUsage> {
        let total: usize = read(&self.usage, &mut [0; 32])?.trim().parse().ok()?;
        let mut room = [0; 4_096];
        let statistics = self.statistics.as_ref().and_then(|it| read(it, &mut room));
        let number = |key: &str| {
            let mut lines = statistics.unwrap_or_default().lines();
            let value = lines.find_map(|line| line.strip_prefix(key)?.strip_prefix(' '));
            value.and_then(|it| it.parse::<usize>().ok()).unwrap_or(0)
        };
        let own_heap = self.own_heap().unwrap_or(usize::MAX);
        let shared = number(self.version.shared);
        // The records of open sockets count as reclaimable too, but a client takes less of them than of the heap.
        let kernel_cache = number("slab_reclaimable").saturating_sub(own_heap);
        let caches = number(self.version.cache).saturating_sub(shared) + kernel_cache;
        let others = number(self.version.heap).saturating_sub(own_heap) + shared;
        let mut own = total.saturating_sub(caches + others);
        // Another program's cached file names could otherwise fill the limit, and lock all clients out.
        if !self.version.counts_kernel_memory {
            own = own.min(own_heap);
        }
        Some(MemoryUsage { own, others })
    }

    fn counts_kernel_memory(&self) -> bool {
        self.version.counts_kernel_memory
    }
}

fn read_lowest(files: &[LimitFile]) -> Option<CgroupLimit<'_>> {
    files.iter().for_each(LimitFile::read);
    let lowest = files.iter().min_by_key(|it| it.bytes())?;
    (lowest.bytes() < usize::MAX).then(|| CgroupLimit {
        bytes: lowest.bytes(),
        file: &lowest.path,
    })
}

/// The start of an open file.
fn read<'a>(file: &File, room: &'a mut [u8]) -> Option<&'a str> {
    let len = file.read_at(room, 0).ok()?;
    std::str::from_utf8(room.get(..len)?).ok()
}

static VERSIONS: [CgroupVersion; 2] = [
    CgroupVersion {
        controllers: "",
        mount: "sys/fs/cgroup",
        limit: "memory.max",
        soft_limit: Some("memory.high"),
        usage: "memory.current",
        heap: "anon",
        cache: "file",
        shared: "shmem",
        counts_kernel_memory: true,
    },
    // Version 1 does not count socket buffers, neither in the use nor against the limit.
    CgroupVersion {
        controllers: "memory",
        mount: "sys/fs/cgroup/memory",
        limit: "memory.limit_in_bytes",
        soft_limit: None,
        usage: "memory.usage_in_bytes",
        heap: "total_rss",
        cache: "total_cache",
        shared: "total_shmem",
        counts_kernel_memory: false,
    },
];

/// Version 1 writes "no limit" as a number above this.
const NO_LIMIT: u64 = 1 << 62;

#[cfg(test)]
mod tests;
