//! Counts of instructions by valgrind, and the files with their ceilings.
//!
//! Unlike a time, a count hardly changes on a busy machine, so it can have a ceiling.

use std::fmt::Write;
use std::process::Command;

/// A file with a ceiling for each case.
pub(crate) struct Ceilings {
    pub(crate) file: &'static str,
    /// The factor by which a count may exceed its ceiling.
    pub(crate) tolerance: f64,
}

impl Ceilings {
    /// Fails if a case needs more instructions than its ceiling allows.
    pub(crate) fn compare(&self, counts: &[(&str, f64)]) {
        let ceilings = std::fs::read_to_string(self.file).unwrap();
        let toolchain = toolchain();
        // Two releases of rustc differed by 4 %.
        let tolerance = self.tolerance
            + if ceilings.contains(&toolchain) {
                0.0
            } else {
                0.1
            };
        println!("{toolchain}; a case may be {tolerance:.2} times as expensive as its ceiling");
        let mut is_over = false;
        for (name, counted) in counts {
            let ceiling = ceilings
                .lines()
                .find_map(|line| line.strip_prefix(&format!("{name}: ")));
            let ceiling: f64 = ceiling.expect("a ceiling for each case").parse().unwrap();
            is_over |= *counted > ceiling * tolerance;
            println!("{name:24} {counted:8.1}, ceiling {ceiling:8.1}");
        }
        assert!(
            !is_over,
            "a case is over its ceiling; if this is intended, renew {}",
            self.file
        );
    }

    /// Writes new ceilings below the comments of the file.
    pub(crate) fn renew(&self, counts: &[(&str, f64)]) {
        let old = std::fs::read_to_string(self.file).unwrap();
        let mut text = String::from_iter(
            old.split_inclusive('\n')
                .filter(|line| line.starts_with('#')),
        );
        writeln!(text, "{}", toolchain()).unwrap();
        for (name, counted) in counts {
            writeln!(text, "{name}: {counted:.1}").unwrap();
        }
        std::fs::write(self.file, &text).unwrap();
        print!("{text}");
    }
}

/// The count in callgrind's log, from a line such as `==123== Collected : 456`.
pub(crate) fn collected(log: &str) -> f64 {
    let line = log
        .lines()
        .find(|line| line.contains("Collected"))
        .expect(log);
    line.rsplit(' ').next().unwrap().parse().unwrap()
}

fn toolchain() -> String {
    let output = Command::new("rustc").arg("-vV").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let value = |key| {
        text.lines()
            .find_map(|line| line.strip_prefix(key))
            .unwrap()
    };
    format!(
        "toolchain: rustc {} {}",
        value("release: "),
        value("host: ")
    )
}
