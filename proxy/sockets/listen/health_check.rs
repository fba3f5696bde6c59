//! Health checks of load balancers that send data to a listener.
//!
//! A check gets its answer and counts as a client that has left. It never reaches the broker.

use tokio::io::{AsyncWrite, AsyncWriteExt};

/// Whether these first bytes are an OPTIONS request, the default of HAProxy's `option httpchk`.
pub(crate) fn is_http_check(bytes: &[u8]) -> bool {
    bytes.starts_with(b"OPTIONS ")
}

/// Answers an OPTIONS request and ends the stream.
pub(crate) async fn answer_http_check(client: &mut (impl AsyncWrite + Unpin)) {
    let answer = b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n";
    // An error means that the load balancer has closed the connection already.
    let _ = client.write_all(answer).await;
    let _ = client.shutdown().await;
}

/// Whether these first bytes are the ClientHello of HAProxy's `option ssl-hello-chk`, which has its
/// name in the random field. It offers only SSL 3.0, and accepts an alert as the answer.
pub(super) fn is_hello_check(bytes: &[u8]) -> bool {
    bytes.get(15..28) == Some(b"HAPROXYSSLCHK")
}
