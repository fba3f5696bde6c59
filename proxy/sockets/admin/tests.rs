use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::net::TcpStream;
use tokio::time::sleep;

use super::http::{CONNECTION_TIMEOUT, HEADER_TIMEOUT, MAX_REQUESTS, MAX_SILENT, MIN_PROGRESS};
use super::*;

fn admin() -> AdminPort {
    let services = Arc::new(Services::unlimited());
    let brokers = BrokerProbes::new(Vec::new(), Arc::clone(&services.brokers), Duration::ZERO);
    AdminPort { services, brokers }
}

/// A client of the admin port over a pipe with this capacity.
fn client(admin: &AdminPort, bytes: usize) -> DuplexStream {
    let (client, server) = duplex(bytes);
    let admin = admin.clone();
    tokio::spawn(async move {
        http::answer(server, |request| admin.clone().respond(request, false)).await
    });
    client
}

/// The complete answer to a request.
async fn ask(admin: &AdminPort, method: &str, path: &str) -> String {
    let mut client = client(admin, 1 << 20);
    let request = format!("{method} {path} HTTP/1.1\r\nHost: sizegate\r\n\r\n");
    client
        .write_all(request.as_bytes())
        .await
        .expect("a request that is read");
    let mut answer = String::new();
    client.read_to_string(&mut answer).await.expect("an answer");
    answer
}

fn head_and_body(answer: &str) -> (&str, &str) {
    answer.split_once("\r\n\r\n").expect("a head and a body")
}

#[tokio::test(start_paused = true)]
async fn probes_are_answered() {
    let admin = admin();
    for (path, body) in [("/livez", "ok"), ("/healthz", "ok"), ("/readyz", "ready")] {
        let answer = ask(&admin, "GET", path).await;
        assert!(answer.starts_with("HTTP/1.1 200 OK\r\n"), "{answer}");
        assert_eq!(head_and_body(&answer).1, body, "{path}");
    }
    assert!(
        ask(&admin, "GET", "/readyz?verbose")
            .await
            .ends_with("ready")
    );
}

#[tokio::test(start_paused = true)]
async fn a_draining_program_is_live_but_not_ready() {
    let admin = admin();
    admin.services.lifecycle.begin_drain(Duration::ZERO);
    for path in ["/readyz", "/brokerz"] {
        let answer = ask(&admin, "GET", path).await;
        assert!(answer.starts_with("HTTP/1.1 503 "), "{answer}");
        assert_eq!(head_and_body(&answer).1, "draining");
    }
    assert!(
        ask(&admin, "GET", "/livez")
            .await
            .starts_with("HTTP/1.1 200 ")
    );
}

#[tokio::test(start_paused = true)]
async fn metrics_are_served_as_prometheus_expects_them() {
    let admin = admin();
    admin
        .services
        .metrics
        .forwarded(policy::Direction::ToBroker, 4711);
    let answer = ask(&admin, "GET", "/metrics").await;
    let (head, body) = head_and_body(&answer);
    assert!(
        head.contains("\r\ncontent-type: text/plain; version=0.0.4\r\n"),
        "{head}"
    );
    assert!(
        body.contains("sizegate_forwarded_bytes_total{direction=\"send\"} 4711\n"),
        "{body}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_head_request_returns_no_body() {
    let admin = admin();
    for path in ["/livez", "/healthz", "/readyz", "/metrics"] {
        // The date follows the real clock, and the length of the metrics depends on figures of this process.
        let varies = |name| name == "date" || (name, path) == ("content-length", "/metrics");
        let get = ask(&admin, "GET", path).await;
        let head = ask(&admin, "HEAD", path).await;
        assert_eq!(head_and_body(&head).1, "", "{path}");
        let [get, head] = [&get, &head].map(|answer| {
            let lines = head_and_body(answer).0.lines();
            Vec::from_iter(lines.map(|line| match line.split_once(": ") {
                Some((name, _)) if varies(name) => name,
                _ => line,
            }))
        });
        assert_eq!(head, get, "{path}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_unknown_path_returns_404_and_a_wrong_method_405() {
    let admin = admin();
    for path in ["/", "/metrics/", "/livez/x", "//livez"] {
        let answer = ask(&admin, "GET", path).await;
        assert!(answer.starts_with("HTTP/1.1 404 "), "{path}: {answer}");
    }
    for method in ["POST", "PUT", "DELETE", "OPTIONS"] {
        let answer = ask(&admin, method, "/metrics").await;
        assert!(answer.starts_with("HTTP/1.1 405 "), "{method}: {answer}");
        assert!(
            answer.contains("\r\nallow: GET, HEAD\r\n"),
            "{method}: {answer}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_request_times_out() {
    let mut client = client(&admin(), 1 << 20);
    client
        .write_all(b"GET /livez HTTP/1.1\r\nHost:")
        .await
        .expect("room in the pipe");
    let start = tokio::time::Instant::now();
    let mut answer = Vec::new();
    // An error is acceptable as long as the connection ends.
    let _ = client.read_to_end(&mut answer).await;
    assert_eq!(start.elapsed().as_secs(), HEADER_TIMEOUT.as_secs());
}

#[tokio::test(start_paused = true)]
async fn a_slow_reader_gets_its_whole_answer() {
    let (mut client, server) = duplex(4_096);
    let large = async |_| found("text/plain", vec![0; 10 * MIN_PROGRESS]);
    tokio::spawn(http::answer(server, large));
    client
        .write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        .await
        .unwrap();

    let mut piece = vec![0; MIN_PROGRESS / 5];
    for _ in 0..50 {
        client.read_exact(&mut piece).await.unwrap();
        sleep(CONNECTION_TIMEOUT / 8).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_unread_answer_times_out() {
    let mut client = client(&admin(), 64);
    client
        .write_all(b"GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n")
        .await
        .expect("it is read");
    sleep(CONNECTION_TIMEOUT + Duration::from_secs(1)).await;
    let mut answer = Vec::new();
    client
        .read_to_end(&mut answer)
        .await
        .expect("the end of what was written");
    assert_eq!(answer.len(), 64);
}

#[tokio::test]
async fn silent_clients_do_not_delay_a_probe() {
    let admin = admin();
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("an address");
    tokio::spawn(admin.serve(listener));
    let mut silent = Vec::new();
    for _ in 0..MAX_SILENT {
        silent.push(TcpStream::connect(address).await.expect("a connection"));
    }
    let start = tokio::time::Instant::now();
    let mut probe = TcpStream::connect(address).await.expect("a connection");
    probe
        .write_all(b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n")
        .await
        .expect("room");
    let mut answer = String::new();
    probe.read_to_string(&mut answer).await.expect("an answer");
    assert!(answer.starts_with("HTTP/1.1 200 OK\r\n"), "{answer}");
    // A kubelet's probe times out after a second. Several timeouts restart the container.
    assert!(start.elapsed() < HEADER_TIMEOUT / 2);
}

async fn request(address: std::net::SocketAddr, path: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.expect("a connection");
    let request = format!("GET {path} HTTP/1.1\r\nHost: a\r\n\r\n");
    stream.write_all(request.as_bytes()).await.expect("room");
    stream
}

async fn status(mut stream: TcpStream) -> String {
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.expect("an answer");
    answer.split(' ').nth(1).unwrap_or_default().to_owned()
}

#[tokio::test]
async fn only_open_requests_count_and_one_beyond_them_gets_503() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("an address");
    let (arrived, mut arrivals) = tokio::sync::mpsc::unbounded_channel();
    let release = tokio_util::sync::CancellationToken::new();
    let released = release.clone();
    let respond = move |request: Request<Incoming>| {
        let (arrived, released) = (arrived.clone(), released.clone());
        async move {
            if request.uri() == "/slow" {
                arrived.send(()).expect("the test runs");
                released.cancelled().await;
            }
            text(StatusCode::OK, "ok")
        }
    };
    tokio::spawn(http::serve(listener, |it| it.uri() == "/probe", respond));

    let mut late = TcpStream::connect(address).await.expect("a connection");
    let mut open = Vec::new();
    for _ in 0..MAX_REQUESTS {
        for _ in 0..3 {
            assert_eq!(status(request(address, "/quick").await).await, "200");
        }
        open.push(request(address, "/slow").await);
        arrivals.recv().await;
    }
    assert_eq!(status(request(address, "/quick").await).await, "503");
    assert_eq!(status(request(address, "/probe").await).await, "200");

    release.cancel();
    for stream in open {
        assert_eq!(status(stream).await, "200");
    }
    late.write_all(b"GET / HTTP/1.0\r\n\r\n")
        .await
        .expect("room");
    assert_eq!(status(late).await, "200");
}
