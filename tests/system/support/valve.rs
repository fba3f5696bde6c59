//! A relay that makes a broker slow, or breaks a connection, at a chosen frame instead of a time.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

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
    /// The answers are held until the client sends these bytes. The number says how often.
    awaited: Option<(Vec<u8>, usize)>,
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
        self.state.lock().unwrap().awaited = Some((vec![0x00, 0x53, performative], count));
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
    while let Ok(len @ 1..) = client.read(&mut piece)
        && server.write_all(&piece[..len]).is_ok()
    {
        let state = &mut *state.lock().unwrap();
        if let Some((bytes, count)) = &mut state.awaited {
            let found = piece[..len].windows(bytes.len()).filter(|it| it == bytes);
            *count = count.saturating_sub(found.count());
        }
        if state.awaited.take_if(|(_, count)| *count == 0).is_some() {
            let _ = client.write_all(&std::mem::take(&mut state.held));
        }

        state.until_break = state.until_break.map(|left| left.saturating_sub(len));
        if state.until_break.take_if(|left| *left == 0).is_some() {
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
        match state.awaited {
            Some(_) => state.held.extend(&piece[..len]),
            None => _ = client.write_all(&piece[..len]),
        }
    }
    let _ = client.shutdown(Shutdown::Write);
}
