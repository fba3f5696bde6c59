//! The memory limit of the container or service, and how much of it sizegate uses (cgroups, versions 1 and 2).

use std::fs::read_to_string;
use std::path::{Path, PathBuf};

use super::budget::DEFAULT_SIZE;

/// The group with the lowest memory limit.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Container {
    limit: u64,
    folder: PathBuf,
}

impl Container {
    /// None if the process has no limit of its own.
    pub(crate) fn find() -> Option<Self> {
        Self::below(Path::new("/"))
    }

    fn below(root: &Path) -> Option<Self> {
        let groups = read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
        let lowest = groups
            .lines()
            .filter_map(|line| Self::named(root, line))
            .min();
        lowest.filter(|it| it.limit <= MAX_OWN_LIMIT)
    }

    /// The lowest limit of a group and its parents. A line reads `ID:CONTROLLERS:PATH` (cgroups(7)).
    ///
    /// A container may see its own group at the top, although the line has the path on the host.
    fn named(root: &Path, line: &str) -> Option<Self> {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (mount, file) = match controllers {
            "" => ("sys/fs/cgroup", "memory.max"),
            "memory" => ("sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => return None,
        };
        let groups = Path::new(group).ancestors().filter_map(|group| {
            let folder = root.join(mount).join(group);
            let limit = read_to_string(folder.join(file))
                .ok()?
                .trim()
                .parse()
                .ok()?;
            Some(Self { limit, folder })
        });
        groups.min()
    }

    pub(super) fn limit(&self) -> usize {
        self.limit as usize
    }

    /// The memory of the process. The group's total would include caches, and other programs in the same group.
    pub(super) fn resident() -> usize {
        number(Path::new("/proc/self/status"), "VmRSS:").unwrap_or(0) << 10
    }

    /// The bytes in the group's sockets; 0 with version 1.
    pub(super) fn in_sockets(&self) -> usize {
        number(&self.folder.join("memory.stat"), "sock ").unwrap_or(0)
    }
}

/// The number after a key at the start of a line.
fn number(file: &Path, key: &str) -> Option<usize> {
    let text = read_to_string(file).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(key))?;
    value.split_whitespace().next()?.parse().ok()
}

/// An eighth of the memory limit. The rest is for the fixed memory of each connection.
pub(crate) fn default_budget(container: Option<&Container>) -> usize {
    container.map_or(DEFAULT_SIZE, |it| it.limit() / 8)
}

/// A higher limit is meant for a machine or for many programs. Version 1 also writes "no limit" as a number.
const MAX_OWN_LIMIT: u64 = 4 << 30;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_budget_is_an_eighth_of_the_lowest_limit() {
        let old = "memory/memory.limit_in_bytes";
        let nested = [("a/b/memory.max", "8000\n"), ("a/memory.max", "800\n")];
        for (groups, files, budget) in [
            ("0::/\n", &[("memory.max", "134217728\n")][..], 16 << 20),
            ("0::/\n", &[("memory.max", "max\n")], DEFAULT_SIZE),
            ("0::/a/b\n", &nested, 100),
            ("4:memory:/docker/c\n0::/\n", &[(old, "800\n")], 100),
            (
                "4:memory:/\n",
                &[(old, "9223372036854771712")],
                DEFAULT_SIZE,
            ),
            ("", &[], DEFAULT_SIZE),
        ] {
            let root = tempfile::tempdir().unwrap();
            let write = |path: &str, text: &str| {
                let path = root.path().join(path);
                std::fs::create_dir_all(path.parent().unwrap()).unwrap();
                std::fs::write(path, text).unwrap();
            };
            write("proc/self/cgroup", groups);
            for (file, text) in files {
                write(&format!("sys/fs/cgroup/{file}"), text);
            }
            let container = Container::below(root.path());
            assert_eq!(
                default_budget(container.as_ref()),
                budget,
                "{groups} {files:?}"
            );
        }
    }
}
