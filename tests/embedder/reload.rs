//! A reloader, a page and a socket for `top` that are put together by hand.

use std::sync::Arc;
use std::time::Duration;

use sizegate::lifecycle::{FileReloader, LiveLimits, Signals};
use sizegate::live::report::LiveFacts;
use sizegate::live::{page, socket};
use sizegate::protocols::PROTOCOLS;
use sizegate::telemetry::Metrics;
use support::wait_for;
use tokio::net::TcpListener;

use super::{client, configure};

#[tokio::test]
async fn a_reload_replaces_the_settings_that_were_given_and_the_facts_show_them() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let name = file.path().display().to_string();
    let config = configure(&format!(
        "--listen=:1 --upstream=broker:2 --limits-file={name}"
    ));
    let facts = LiveFacts {
        metrics: Arc::new(Metrics::new(PROTOCOLS, &[], &[]).unwrap()),
        settings: Arc::new(config.settings),
        listen: vec![name.clone()],
    };
    let reloader = FileReloader {
        clients: Vec::new(),
        upstream: None,
        limits: Some(LiveLimits {
            file: config.limits_file.unwrap(),
            settings: Arc::clone(&facts.settings),
        }),
        interval: Some(Duration::from_millis(10)),
    };
    let (_, signal) = Signals::take().unwrap();
    tokio::spawn(reloader.run(signal, Arc::clone(&facts.metrics)));
    let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = port.local_addr().unwrap();
    tokio::spawn(page::serve(port, facts.clone()));
    let user = rustix::process::geteuid().as_raw();
    tokio::spawn(socket::serve(
        socket::bind(&name).unwrap(),
        user,
        facts.clone(),
    ));
    let play = move || {
        assert!(!facts.report().dry_run);
        std::fs::write(&file, "--dry-run\n").unwrap();
        wait_for("the reload", || facts.settings.replacement());
        assert!(facts.report().dry_run);
        assert!(socket::ask(&name).unwrap().contains(r#""dry_run":true"#));
        client(
            address,
            "GET /live.json HTTP/1.1\r\nHost: localhost\r\n\r\n",
        )
        .expect("HTTP/1.1 200", "the status");
    };
    tokio::task::spawn_blocking(play).await.unwrap();
}
