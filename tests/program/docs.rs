//! The manual: its links resolve, and its tables list all flags and all metrics of the program, and no others.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use support::manual::table;

const METRICS: &str = include_str!("../../docs/reference/metrics.md");
const QUIRKS: &str = "proxy/gate/quirks/README.md";

/// The words in backticks.
fn codes(text: &str) -> BTreeSet<String> {
    text.split('`')
        .skip(1)
        .step_by(2)
        .map(str::to_owned)
        .collect()
}

#[test]
fn the_tables_list_all_served_metrics() {
    let rows = table(METRICS, "| metric | type | labels | meaning |");
    let rows = rows
        .iter()
        .map(|row| (row[0].replace('`', ""), (row[1].clone(), codes(&row[2]))));
    let mut documented: BTreeMap<_, _> = rows.collect();

    // The metrics of certificates exist only with TLS.
    let certificates = support::Certificates::new();
    let flags = certificates.flags(&["--tls-cert", "@server.crt", "--tls-key", "@server.key"]);
    let sidecar = support::Conversation::start(&flags).sidecar;
    sidecar.nth_line("certificate in force", 1);
    let text = sidecar.get("/metrics").1;
    let types = text
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    let mut served: BTreeMap<String, (String, BTreeSet<String>)> = types
        .map(|(name, kind)| (name.to_owned(), (kind.to_owned(), BTreeSet::new())))
        .collect();
    let series = text.lines().filter(|line| !line.starts_with('#'));
    for (series, labels) in series.filter_map(|line| line.split_once('{')) {
        let parts = ["_bucket", "_sum", "_count"].into_iter();
        let name = parts
            .filter_map(|part| series.strip_suffix(part))
            .next()
            .unwrap_or(series);
        let (_, known) = served.get_mut(name).expect("a type for each metric");
        let names = labels
            .split(',')
            .filter_map(|label| Some(label.split_once("=\"")?.0));
        known.extend(names.filter(|name| *name != "le").map(str::to_owned));
    }
    if !cfg!(target_os = "linux") {
        documented.retain(|name, _| !name.starts_with("process_") || served.contains_key(name));
    }
    assert_eq!(documented, served);
}

#[test]
fn the_text_lists_all_counted_reasons() {
    let (_, text) = METRICS.split_once("The reasons of ").expect("the sentence");
    let sentence = text.split("\n\n").next().unwrap_or_default();
    let metrics = [
        "sizegate_connections_closed_total",
        "sizegate_upstream_connect_errors_total",
    ];
    let served = support::Conversation::start(&[]).sidecar.get("/metrics").1;
    let series = served.lines();
    let series = series.filter(|line| metrics.iter().any(|name| line.starts_with(name)));
    let reasons = series.filter_map(|line| line.split_once("reason=\"")?.1.split('"').next());
    let counted = reasons.chain(metrics).map(str::to_owned);
    assert_eq!(codes(sentence), counted.collect());
}

#[test]
fn the_flood_in_the_readme_has_the_measured_figures() {
    let measured = table(
        include_str!("../../docs/reference/performance.md"),
        "| limit | broker's peak memory | CPU for each message | another client's p99 | sender is cut |",
    );
    let shown = table(
        include_str!("../../README.md"),
        "| limit | broker's peak memory | the other client's wait | the flooding client |",
    );
    assert!(!shown.is_empty());

    for row in shown {
        let name = row[0].trim_matches('*');
        let source = measured.iter().find(|it| it[0] == name).expect(name);
        assert_eq!([&row[1], &row[2]], [&source[1], &source[3]], "{name}");

        let cut = match &row[3] {
            fate if fate.starts_with("stays") || fate.contains("for 100 refusals") => "0 %",
            _ => "100 %",
        };
        assert_eq!(source[4], cut, "{name}");
    }
}

#[test]
fn each_recognition_names_a_test_that_exists() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let sources = ["proxy", "tests"].map(|it| files_in(&root.join(it), "rs"));
    let sources = sources.iter().flatten().map(fs::read_to_string);
    let code: String = sources.map(Result::unwrap).collect();
    let page = fs::read_to_string(root.join(QUIRKS)).unwrap();
    let rows = table(&page, "| who | versions | trigger | effect | code | test |");
    assert!(!rows.is_empty());
    for row in rows {
        let test = format!("fn {}()", row[5].trim_matches('`'));
        assert!(code.contains(&test), "{row:?}");
    }
}

/// The anchors of a page's headings, as GitHub forms them.
fn anchors(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).unwrap().to_lowercase();
    let headings = text
        .lines()
        .filter_map(|line| line.strip_prefix('#')?.split_once(' '));
    let is_dropped = |c: char| !c.is_alphanumeric() && !" -_".contains(c);
    headings
        .map(|(_, it)| it.replace(is_dropped, "").replace(' ', "-"))
        .collect()
}

/// The files with this extension in a folder and in its subfolders.
pub(crate) fn files_in(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_in(&path, extension));
        } else if path.extension().is_some_and(|it| it == extension) {
            files.push(path);
        }
    }
    files
}

#[test]
fn all_links_resolve_and_the_index_lists_each_page() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"))
        .canonicalize()
        .unwrap();
    let index = root.join("docs/README.md");
    let mut pages = files_in(&root.join("docs"), "md");
    pages.push(root.join("CHANGELOG.md"));
    let mut unlisted = pages.clone();
    unlisted.retain(|page| *page != index);
    pages.extend(
        [
            "README.md",
            "tests/README.md",
            "tests/bench/README.md",
            QUIRKS,
        ]
        .map(|it| root.join(it)),
    );
    for page in &pages {
        let text = fs::read_to_string(page).unwrap();
        let links = text
            .split("](")
            .skip(1)
            .filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => Ok(page.clone()),
                _ => page.with_file_name(file).canonicalize(),
            };
            let target = target.unwrap_or_else(|error| panic!("{page:?}: {link}: {error}"));
            assert!(
                anchor.is_empty() || anchors(&target).contains(&anchor.to_owned()),
                "{page:?}: {link}: no such heading"
            );
            if *page == index {
                unlisted.retain(|it| *it != target);
            }
        }
    }
    assert!(unlisted.is_empty(), "the index lacks {unlisted:?}");
}

#[test]
fn the_guide_and_the_help_list_each_kind_of_selector() {
    let guide = include_str!("../../docs/guide/write-rules.md");
    let rows = table(guide, "| rank | selector | chooses by |");
    let help = support::program().arg("--help").output().unwrap();
    let help = String::from_utf8(help.stdout).unwrap();
    let (_, listed) = help.split_once("The selectors are").unwrap();
    let (listed, _) = listed.split_once('.').unwrap();

    assert_eq!(rows.len(), policy::Selector::KINDS.len());
    for (row, word) in rows.iter().zip(policy::Selector::KINDS) {
        let kind: policy::SelectorKind = word.parse().unwrap();
        assert_eq!(row[0], kind.rank().to_string(), "{kind}");
        assert!(row[1].starts_with(&format!("`{kind}:")), "{kind}");
        assert!(listed.contains(&format!("{kind}:")), "{kind}");
    }
}
