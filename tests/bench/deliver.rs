//! A broker that delivers each message to many subscribers.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use crate::cost::{Cost, Stopwatch};
use crate::proxies::Proxy;
use crate::traffic::Traffic;

/// The processor time for each delivery, in seconds.
pub(crate) fn measure(name: &str, traffic: &Traffic, subscribers: usize, span: Duration) -> Cost {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let proxy = Proxy::start(name, listener.local_addr().unwrap(), false);
    crate::network::become_client();
    let [connect, connack] = &traffic.greeting[0];
    let subscribe = |_| {
        let mut client = TcpStream::connect(proxy.address).unwrap();
        client.write_all(connect).unwrap();
        // Some proxies pass on the empty connection that found them listening.
        let has_greeted = |mut it: &TcpStream| it.read_exact(&mut connect.clone()).is_ok();
        let mut broker = listener.incoming().flatten().find(has_greeted).unwrap();
        broker.set_nodelay(true).unwrap();
        broker.write_all(connack).unwrap();
        client.read_exact(&mut connack.clone()).unwrap();
        (broker, client)
    };
    let mut pairs: Vec<_> = (0..subscribers).map(subscribe).collect();
    let mut deliver = || {
        // A large message does not fit into the sockets, so each stream needs its own threads.
        if traffic.message.len() > 1 << 16 {
            std::thread::scope(|scope| {
                for (broker, client) in &mut pairs {
                    let mut received = traffic.message.clone();
                    scope.spawn(|| {
                        (0..STREAK).for_each(|_| broker.write_all(&traffic.message).unwrap())
                    });
                    scope.spawn(move || {
                        (0..STREAK).for_each(|_| client.read_exact(&mut received).unwrap())
                    });
                }
            });
            return STREAK * subscribers;
        }
        let mut received = traffic.message.clone();
        for (broker, _) in &mut pairs {
            broker.write_all(&traffic.message).unwrap();
        }
        for (_, client) in &mut pairs {
            client.read_exact(&mut received).unwrap();
        }
        subscribers
    };
    // Linux acknowledges up to 16 first segments during the broker's write, and later ones during the proxy's read.
    let rounds = if traffic.message.len() > 1 << 16 {
        1
    } else {
        17
    };
    (0..rounds).for_each(|_| _ = deliver());
    let (stopwatch, start, mut deliveries) = (Stopwatch::start(&proxy), Instant::now(), 0);
    while start.elapsed() < span {
        deliveries += deliver();
    }
    stopwatch.stop().times(1.0 / deliveries as f64)
}

/// The large messages that each subscriber gets without a pause.
const STREAK: usize = 32;
