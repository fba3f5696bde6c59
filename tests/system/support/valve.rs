//! A relay that makes a broker slow, or breaks a connection, at a chosen frame instead of a time.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use super::amqp10::{ATTACH, DETACH};
use super::wait_for;

/// Forwards each connection. It serves one at a time.
#[derive(Debug)]
pub struct Valve {
    /// The address for clients.
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// The answers are held until the client sends this performative. The number says how often.
    awaited: Option<(u8, usize)>,
    /// The answers to this attach of the client, counted from 1, are held until the broker's detach.
    joined_attach: Option<usize>,
    attaches: usize,
    held: Vec<u8>,
    /// The bytes that the client may still send before its connection breaks.
    until_break: Option<usize>,
}

impl Valve {
    pub fn start(to: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let valve = Self {
            address: listener.local_addr().unwrap(),
            state: Arc::default(),
        };

        let state = Arc::clone(&valve.state);
        thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let server = TcpStream::connect(to).unwrap();
                thread::scope(|scope| {
                    scope.spawn(|| carry_answers(&state, &server, &client));
                    carry_requests(&state, &client, &server);
                });
            }
        });
        valve
    }

    /// Holds the answers until the client has sent an AMQP 1.0 performative so many times.
    pub fn hold_until(&self, performative: u8, count: usize) {
        self.state.lock().unwrap().awaited = Some((performative, count));
    }

    /// Delivers the broker's answers to an attach of the client, counted from 1, together with the broker's detach.
    pub fn join_answers_to(&self, attach: usize) {
        self.state.lock().unwrap().joined_attach = Some(attach);
    }

    /// Waits until it holds an answer.
    pub fn await_answer(&self) {
        wait_for("the broker has answered", || {
            (!self.state.lock().unwrap().held.is_empty()).then_some(())
        });
    }

    /// Breaks a connection, once, when the client has sent so many further bytes.
    pub fn break_after(&self, bytes: usize) {
        self.state.lock().unwrap().until_break = Some(bytes);
    }
}

fn carry_requests(state: &Mutex<State>, mut client: &TcpStream, mut server: &TcpStream) {
    let mut piece = [0; 10_000];
    while let Ok(len @ 1..) = client.read(&mut piece) {
        let piece = &piece[..len];
        let mut state = state.lock().unwrap();
        state.attaches += count_of(ATTACH, piece);
        if let Some((performative, count)) = &mut state.awaited {
            *count = count.saturating_sub(count_of(*performative, piece));
        }
        if state.awaited.take_if(|(_, count)| *count == 0).is_some() {
            let _ = client.write_all(&std::mem::take(&mut state.held));
        }

        state.until_break = state.until_break.map(|left| left.saturating_sub(len));
        let breaks = state.until_break.take_if(|left| *left == 0).is_some();
        drop(state);
        if breaks || server.write_all(piece).is_err() {
            break;
        }
    }
    for socket in [client, server] {
        let _ = socket.shutdown(Shutdown::Both);
    }
}

fn carry_answers(state: &Mutex<State>, mut server: &TcpStream, mut client: &TcpStream) {
    let mut piece = [0; 10_000];
    while let Ok(len @ 1..) = server.read(&mut piece) {
        let state = &mut *state.lock().unwrap();
        state.held.extend(&piece[..len]);
        let is_joining = state.joined_attach.is_some_and(|it| it <= state.attaches);
        if is_joining && count_of(DETACH, &state.held) == 0 || state.awaited.is_some() {
            continue;
        }
        state.joined_attach.take_if(|_| is_joining);
        let _ = client.write_all(&std::mem::take(&mut state.held));
    }
    let _ = client.shutdown(Shutdown::Write);
}

/// How often the descriptor of a performative is among these bytes.
fn count_of(performative: u8, bytes: &[u8]) -> usize {
    let descriptor = [0x00, 0x53, performative];
    bytes.windows(3).filter(|it| *it == descriptor).count()
}
