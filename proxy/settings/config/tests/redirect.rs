//! Tests of `--original-destination`, which needs Linux.

use super::config;

#[cfg(all(target_os = "linux", not(portable)))]
mod linux {
    use super::config;
    use crate::settings::config::Destination;
    use crate::settings::config::tests::problems;

    #[test]
    fn all_listeners_use_the_original_destination() {
        let config = config("--listen 127.0.0.1:1 --listen [::1]:2 --original-destination");
        let listeners = config.expect("a good configuration").listeners;
        let led: Vec<_> = listeners.iter().map(|it| &it.destination).collect();
        assert_eq!(led, [&Destination::Original; 2]);
    }

    #[test]
    fn listeners_without_an_upstream_use_the_original_destination() {
        let line = "--listen 127.0.0.1:1 --listen ws://127.0.0.1:2 --listen [::1]:3 --upstream a:1 \
                    --original-destination";
        let listeners = config(line).expect("a good configuration").listeners;
        let led: Vec<_> = listeners
            .iter()
            .map(|it| it.destination.to_string())
            .collect();
        assert_eq!(led, ["a:1", "original destination", "original destination"]);
    }

    #[test]
    fn the_report_contains_the_original_destination() {
        let line = "--listen 127.0.0.1:1 --listen 0.0.0.0:2 --original-destination";
        let report = config(line).expect("a good configuration").report();
        let flags = || report.lines().map(str::trim);
        let typed: Vec<&str> = flags().filter(|line| line.starts_with("--")).collect();
        assert!(typed.contains(&"--original-destination"), "{report}");
        assert!(!report.contains("--upstream"), "{report}");
        let again = config(&typed.join(" ")).expect("a report that parses");
        let again = again.report();
        assert!(typed.iter().all(|flag| again.contains(flag)), "{again}");
    }

    #[test]
    fn the_original_destination_needs_a_listener_without_an_upstream() {
        let cases = [
            (
                "--listen 127.0.0.1:1884 --upstream a:1 --original-destination",
                "--upstream \"a:1\": expected none for the listeners that use --original-destination",
            ),
            (
                "--listen 127.0.0.1:1 --listen 127.0.0.1:2 --upstream a:1 --upstream b:2 \
                 --original-destination",
                "--upstream \"a:1 b:2\": expected none for the listeners that use --original-destination",
            ),
        ];
        for (line, problem) in cases {
            assert_eq!(problems(config(line)), [problem], "{line}");
        }
    }
}

#[cfg(not(all(target_os = "linux", not(portable))))]
#[test]
fn original_destinations_need_linux() {
    let config = config("--listen 127.0.0.1:1 --original-destination");
    let stop = crate::settings::cli::EarlyExit::from(
        config.expect_err("a configuration that can't be run"),
    );
    assert_eq!(stop.code, 78);
    assert_eq!(
        stop.text.trim_end(),
        "sizegate: --original-destination needs Linux: use --upstream HOST:PORT on this system"
    );
}
