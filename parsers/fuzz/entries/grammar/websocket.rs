//! WebSocket frames.

use parsers::websocket::{Deframer, End, Framer};

/// Checks that a client's frames have the same effect however they are cut.
pub fn websocket(input: &[u8]) {
    let whole = serve(input, usize::MAX);
    let chosen = input.last().map_or(1, |&byte| usize::from(byte) + 1);
    for cut in [1, 2, 3, 13, chosen] {
        assert_eq!(serve(input, cut), whole, "pieces of {cut} bytes");
    }
}

/// Returns the payload, the answers and the final state for a client that reads nothing.
fn serve(input: &[u8], cut: usize) -> (Vec<u8>, Vec<u8>, Deframer) {
    let (mut deframer, mut framer) = (Deframer::default(), Framer::default());
    let mut payload = Vec::new();
    for piece in input.to_vec().chunks_mut(cut) {
        let len = deframer.read(piece, &mut |ping| {
            assert!(ping.len() <= 125);
            framer.pong(ping);
            assert!(
                framer.control().ends_with(ping),
                "the latest ping is answered"
            );
        });
        payload.extend_from_slice(&piece[..len]);
    }
    framer.close(deframer.end().unwrap_or(End::NORMAL));
    let answers = framer.control().to_vec();
    assert!(answers.len() < 512, "{} bytes wait", answers.len());
    framer.sent_control(answers.len());
    framer.pong(b"late");
    assert!(framer.control().is_empty(), "a Pong follows the Close");
    assert_eq!(framer.data(b"late"), None, "data follows the Close");
    (payload, answers, deframer)
}
