//! The frames of channel 0, which open, keep and close a connection.

use super::{CLOSE, START, TUNE, frame, long, method, short};

/// connection.start of a broker with publisher confirms.
pub fn start() -> Vec<u8> {
    let confirms = [&short("publisher_confirms")[..], b"t\x01"].concat();
    let properties = [&short("capabilities")[..], b"F", &long(&confirms)].concat();
    start_with(&properties, "PLAIN")
}

/// connection.start of a broker without properties.
pub fn bare_start() -> Vec<u8> {
    start_with(b"", "PLAIN AMQPLAIN EXTERNAL")
}

fn start_with(properties: &[u8], mechanisms: &str) -> Vec<u8> {
    let rest = [properties, mechanisms.as_bytes(), b"en_US"].map(long);
    method(0, START, &[&[0, 9], &rest.concat()])
}

/// connection.start-ok with credentials and a connection name.
pub fn start_ok(user: &str, password: &str, name: &str) -> Vec<u8> {
    let properties = [&short("connection_name")[..], b"S", &long(name.as_bytes())].concat();
    let response = format!("\0{user}\0{password}");
    start_ok_with(&properties, "PLAIN", response.as_bytes())
}

pub fn start_ok_with(properties: &[u8], mechanism: &str, response: &[u8]) -> Vec<u8> {
    let arguments = [
        long(properties),
        short(mechanism),
        long(response),
        short("en_US"),
    ];
    method(0, (10, 11), &[&arguments.concat()])
}

/// connection.tune: 2,047 channels, this frame-max, and no heartbeats.
pub fn tune(frame_max: u32) -> Vec<u8> {
    tuning(TUNE, 2_047, frame_max, 0)
}

/// connection.tune-ok with the same values.
pub fn tune_ok(frame_max: u32) -> Vec<u8> {
    tuning(TUNE_OK, 2_047, frame_max, 0)
}

/// connection.tune without a limit of channels, and with these seconds between heartbeats.
pub fn tune_with(frame_max: u32, heartbeat: u16) -> Vec<u8> {
    tuning(TUNE, 0, frame_max, heartbeat)
}

/// connection.tune-ok with the same values.
pub fn tune_ok_with(frame_max: u32, heartbeat: u16) -> Vec<u8> {
    tuning(TUNE_OK, 0, frame_max, heartbeat)
}

fn tuning(id: (u16, u16), channels: u16, frame_max: u32, heartbeat: u16) -> Vec<u8> {
    let [channels, heartbeat] = [channels, heartbeat].map(u16::to_be_bytes);
    method(0, id, &[&channels, &frame_max.to_be_bytes(), &heartbeat])
}

/// connection.open.
pub fn open(vhost: &str) -> Vec<u8> {
    method(0, (10, 40), &[&short(vhost), &[0, 0]])
}

/// connection.open-ok.
pub fn open_ok() -> Vec<u8> {
    method(0, (10, 41), &[&[0]])
}

pub fn heartbeat() -> Vec<u8> {
    frame(8, 0, b"")
}

pub fn close(code: u16, text: &str) -> Vec<u8> {
    method(0, CLOSE, &[&code.to_be_bytes(), &short(text), &[0; 4]])
}

pub fn close_ok() -> Vec<u8> {
    method(0, (10, 51), &[])
}

const TUNE_OK: (u16, u16) = (10, 31);
