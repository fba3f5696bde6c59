use super::*;
use crate::services::memory::{ClientCost, Memory};

/// The limit and the use that these files show.
fn found(groups: &str, files: &[(&str, &str)]) -> Option<(usize, MemoryUsage)> {
    let container = container(groups, files)?;
    Some((container.read_limit()?.bytes, container.usage().unwrap()))
}

fn container(groups: &str, files: &[(&str, &str)]) -> Option<Arc<Container>> {
    Container::below(tree(groups, files).path()).map(Arc::new)
}

fn tree(groups: &str, files: &[(&str, &str)]) -> tempfile::TempDir {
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
    root
}

fn usage(own: usize, others: usize) -> MemoryUsage {
    MemoryUsage { own, others }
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
        let memory = Memory::limited(None, Some(10_000_000), Box::new(container));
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
fn a_group_may_have_no_limit() {
    let new = [("memory.max", "max\n"), ("memory.current", "7\n")];
    assert_eq!(found("0::/\n", &new), None);
    let old = [
        ("memory/memory.limit_in_bytes", "9223372036854771712\n"),
        ("memory/memory.usage_in_bytes", "7\n"),
    ];
    assert_eq!(found("4:memory:/\n", &old), None);
    assert_eq!(found("", &[]), None);
}

#[test]
fn a_limit_is_followed_as_it_appears_changes_and_goes() {
    let root = tree("0::/\n", &[("memory.max", "max"), ("memory.current", "7")]);
    let container = Container::below(root.path()).unwrap();
    for (text, limit) in [
        ("max\n", None),
        ("800\n", Some(800)),
        ("9000\n", Some(9_000)),
        // It cannot be read for a moment.
        ("", Some(9_000)),
        ("max\n", None),
    ] {
        std::fs::write(root.path().join("sys/fs/cgroup/memory.max"), text).unwrap();
        assert_eq!(container.read_limit().map(|it| it.bytes), limit, "{text}");
    }
}

#[test]
fn a_soft_limit_is_kept_apart() {
    let files = [
        ("a/memory.high", "500"),
        ("a/b/memory.high", "max"),
        ("a/b/memory.max", "900"),
        ("a/b/memory.current", "7"),
    ];
    let container = container("0::/a/b\n", &files).unwrap();
    let limits = [container.read_limit(), container.read_soft_limit()];
    assert_eq!(limits.map(|it| it.unwrap().bytes), [900, 500]);
}

#[test]
#[cfg(target_os = "linux")]
fn the_name_of_a_group_need_not_be_utf_8() {
    let root = tree("", &[("a/memory.max", "9000"), ("a/memory.current", "1")]);
    let mount = root.path().join("sys/fs/cgroup");
    std::fs::rename(mount.join("a"), mount.join(OsStr::from_bytes(b"caf\xE9"))).unwrap();
    std::fs::write(root.path().join("proc/self/cgroup"), b"0::/caf\xE9\n").unwrap();
    let container = Container::below(root.path()).unwrap();
    assert_eq!(container.read_limit().unwrap().bytes, 9_000);
}
