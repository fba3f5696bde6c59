//! The memory limit of the container or service, and how much of it sizegate's group uses (cgroups, versions 1 and 2).
//!
//! The use is that of sizegate's own group, even if the limit belongs to a group above it. A neighbour in a shared
//! slice must not lock clients out. Neither must a program in the same group, such as the broker, so its heap is told
//! apart: no measure against clients would free it.

use std::fmt::Debug;
use std::fs::{File, read_to_string};
use std::os::unix::fs::FileExt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::{Path, PathBuf};

/// Measures the use of memory. The simulation has one of its own.
pub(crate) trait Gauge: Debug + Send + Sync + UnwindSafe + RefUnwindSafe {
    /// None if it cannot be read now. This must not allocate.
    fn usage(&self) -> Option<Usage>;

    /// Whether that includes what the kernel holds for the process, such as its sockets.
    fn counts_kernel_memory(&self) -> bool {
        true
    }
}

/// The bytes that a group uses, without its caches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Usage {
    /// sizegate's heap, and all that the kernel holds for the group, such as its sockets.
    pub(crate) own: usize,
    /// The heaps of other programs, and shared memory.
    pub(crate) others: usize,
}

/// sizegate's group, and the lowest limit at or above it.
#[derive(Debug)]
pub(crate) struct Container {
    limit: usize,
    /// The file that has the limit.
    limit_file: PathBuf,
    /// These files stay open, because opening one allocates memory, and over the limit that would kill the process.
    usage: File,
    statistics: Option<File>,
    /// `/proc/self/statm`.
    process: Option<File>,
    version: &'static Version,
}

/// The names in one version of cgroups.
#[derive(Debug)]
struct Version {
    /// The controllers in `/proc/self/cgroup`.
    controllers: &'static str,
    mount: &'static str,
    limit: &'static str,
    usage: &'static str,
    /// The keys in `memory.stat` for all heaps, the page cache, and the part of it that the kernel cannot drop.
    heap: &'static str,
    cache: &'static str,
    shared: &'static str,
    /// Whether the kernel's memory can be counted. For that, `memory.stat` has to list its caches apart.
    counts_kernel_memory: bool,
}

impl Container {
    /// None if the process has no memory limit, or cannot read its use.
    pub(crate) fn find() -> Option<Self> {
        Self::below(Path::new("/"))
    }

    fn below(root: &Path) -> Option<Self> {
        let lines = read_to_string(root.join("proc/self/cgroup")).ok()?;
        lines.lines().find_map(|line| {
            // A line reads `ID:CONTROLLERS:PATH` (cgroups(7)).
            let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
            let is_named =
                |version: &&Version| controllers.split(',').any(|it| it == version.controllers);
            Self::of_group(root, Path::new(group), VERSIONS.iter().find(is_named)?)
        })
    }

    fn of_group(root: &Path, group: &Path, version: &'static Version) -> Option<Self> {
        // A container may see its own group at the top, although the line has the path on the host. So folders that
        // do not exist are skipped.
        let mount = root.join(version.mount);
        let folders = group.ancestors().map(|group| mount.join(group));
        let limits = folders.clone().filter_map(|folder| {
            let file = folder.join(version.limit);
            let limit: u64 = read_to_string(&file).ok()?.trim().parse().ok()?;
            Some((
                usize::try_from(limit).ok().filter(|_| limit < NO_LIMIT)?,
                file,
            ))
        });
        let (limit, limit_file) = limits.min_by_key(|(limit, _)| *limit)?;
        // A group has no such file if its parent has not enabled the controller. Its use then counts for the parent.
        let own = folders
            .into_iter()
            .find(|folder| folder.join(version.usage).exists())?;
        Some(Self {
            limit,
            limit_file,
            usage: File::open(own.join(version.usage)).ok()?,
            statistics: File::open(own.join("memory.stat")).ok(),
            process: File::open(root.join("proc/self/statm")).ok(),
            version,
        })
    }

    /// The limit in bytes.
    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    /// Where the limit is set, for the operator.
    pub(crate) fn limit_file(&self) -> &Path {
        &self.limit_file
    }

    /// The heap and the stacks of this process: its resident pages without those of files (proc_pid_statm(5)).
    fn own_heap(&self) -> Option<usize> {
        let mut room = [0; 128];
        let mut fields = read(self.process.as_ref()?, &mut room)?.split(' ').skip(1);
        let mut pages = || fields.next()?.parse::<usize>().ok();
        Some(pages()?.saturating_sub(pages()?) * rustix::param::page_size())
    }
}

impl Gauge for Container {
    fn usage(&self) -> Option<Usage> {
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
        Some(Usage { own, others })
    }

    fn counts_kernel_memory(&self) -> bool {
        self.version.counts_kernel_memory
    }
}

/// The start of an open file.
fn read<'a>(file: &File, room: &'a mut [u8]) -> Option<&'a str> {
    let len = file.read_at(room, 0).ok()?;
    std::str::from_utf8(room.get(..len)?).ok()
}

static VERSIONS: [Version; 2] = [
    Version {
        controllers: "",
        mount: "sys/fs/cgroup",
        limit: "memory.max",
        usage: "memory.current",
        heap: "anon",
        cache: "file",
        shared: "shmem",
        counts_kernel_memory: true,
    },
    // Version 1 does not count socket buffers, neither in the use nor against the limit.
    Version {
        controllers: "memory",
        mount: "sys/fs/cgroup/memory",
        limit: "memory.limit_in_bytes",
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
mod tests {
    use super::*;
    use crate::memory::{ClientCost, Memory};

    /// The limit and the use that these files show.
    fn found(groups: &str, files: &[(&str, &str)]) -> Option<(usize, Usage)> {
        let container = container(groups, files)?;
        Some((container.limit(), container.usage().unwrap()))
    }

    fn container(groups: &str, files: &[(&str, &str)]) -> Option<Container> {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        write("proc/self/cgroup", groups);
        write("proc/self/statm", "900 7 5 1 0 1 0\n");
        for (file, text) in files {
            write(&format!("sys/fs/cgroup/{file}"), text);
        }
        Container::below(root.path())
    }

    fn usage(own: usize, others: usize) -> Usage {
        Usage { own, others }
    }

    #[test]
    fn the_heap_of_another_program_and_the_kernels_caches_are_not_sizegates() {
        let own_heap = 2 * rustix::param::page_size();
        let statistics = format!(
            "anon {}\nsock 5000\nslab_reclaimable {}\n",
            own_heap + 600_000,
            own_heap + 100_000
        );
        let files = [
            ("memory.max", "9000000"),
            ("memory.current", "1000000"),
            ("memory.stat", &statistics),
        ];
        let found = found("0::/\n", &files);
        assert_eq!(found, Some((9_000_000, usage(300_000, 600_000))));
    }

    #[test]
    fn version_1_counts_none_of_the_kernels_memory() {
        let own_heap = 2 * rustix::param::page_size();
        let statistics = format!("total_rss {}\n", own_heap + 600_000);
        let files = [
            ("memory/memory.limit_in_bytes", "9000000"),
            ("memory/memory.usage_in_bytes", "8900000"),
            ("memory/memory.stat", &statistics),
        ];
        let found = found("4:memory:/\n", &files);
        assert_eq!(found, Some((9_000_000, usage(own_heap, 600_000))));
    }

    #[test]
    fn sockets_limit_the_clients_also_where_the_group_does_not_count_them() {
        let is_full = |groups, files: [&str; 2]| {
            let files = [(files[0], "10000000"), (files[1], "0")];
            let container = container(groups, &files).unwrap();
            let memory = Memory::limited(None, container.limit(), Box::new(container));
            memory.room(1_000).unwrap().is_full(ClientCost::default())
        };
        assert!(!is_full("0::/\n", ["memory.max", "memory.current"]));
        assert!(is_full(
            "4:memory:/\n",
            [
                "memory/memory.limit_in_bytes",
                "memory/memory.usage_in_bytes"
            ]
        ));
    }

    #[test]
    fn the_own_groups_use_counts_against_the_lowest_limit() {
        let slice = [
            ("a/memory.max", "800\n"),
            ("a/memory.current", "790\n"),
            ("a/b/memory.max", "8000\n"),
            ("a/b/memory.current", "50\n"),
        ];
        assert_eq!(found("0::/a/b\n", &slice), Some((800, usage(50, 0))));
        let large = [("memory.max", "68719476736\n"), ("memory.current", "7\n")];
        assert_eq!(
            found("0::/on/the/host\n", &large),
            Some((64 << 30, usage(7, 0)))
        );
    }

    #[test]
    fn the_page_cache_is_no_use_but_shared_memory_is() {
        let new = [
            ("memory.max", "800\n"),
            ("memory.current", "700\n"),
            ("memory.stat", "anon 1\nfile_mapped 2\nfile 600\nshmem 30\n"),
        ];
        assert_eq!(found("0::/\n", &new), Some((800, usage(100, 30))));
        let old = [
            ("memory/memory.limit_in_bytes", "800\n"),
            ("memory/memory.usage_in_bytes", "700\n"),
            (
                "memory/memory.stat",
                "cache 1\ntotal_cache 600\ntotal_shmem 30\n",
            ),
        ];
        assert_eq!(
            found("0::/\n4:memory:/docker/c\n", &old),
            Some((800, usage(100, 30)))
        );
    }

    #[test]
    fn a_group_without_a_limit_is_no_container() {
        let new = [("memory.max", "max\n"), ("memory.current", "7\n")];
        assert_eq!(found("0::/\n", &new), None);
        let old = [
            ("memory/memory.limit_in_bytes", "9223372036854771712\n"),
            ("memory/memory.usage_in_bytes", "7\n"),
        ];
        assert_eq!(found("4:memory:/\n", &old), None);
        assert_eq!(found("", &[]), None);
    }
}
