//! The default budget, from the memory limit of the container or service (cgroups, versions 1 and 2).

use std::fs::read_to_string;
use std::path::Path;

use super::budget::DEFAULT_SIZE;

/// An eighth of the memory limit. The rest is for the fixed memory of each connection.
pub(crate) fn default_budget() -> usize {
    budget_below(Path::new("/"))
}

fn budget_below(root: &Path) -> usize {
    let groups = read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let limits = groups.lines().filter_map(|line| limit(root, line));
    let limit = limits.min().filter(|limit| *limit <= MAX_OWN_LIMIT);
    limit.map_or(DEFAULT_SIZE, |limit| (limit / 8) as usize)
}

/// The lowest limit of a group and its parents. A line reads `ID:CONTROLLERS:PATH` (cgroups(7)).
///
/// A container may see its own group at the top, although the line has the path on the host.
fn limit(root: &Path, line: &str) -> Option<u64> {
    let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
    let (mount, file) = match controllers {
        "" => ("sys/fs/cgroup", "memory.max"),
        "memory" => ("sys/fs/cgroup/memory", "memory.limit_in_bytes"),
        _ => return None,
    };
    let limits = Path::new(group).ancestors().filter_map(|group| {
        let text = read_to_string(root.join(mount).join(group).join(file)).ok()?;
        text.trim().parse().ok()
    });
    limits.min()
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
            assert_eq!(budget_below(root.path()), budget, "{groups} {files:?}");
        }
    }
}
