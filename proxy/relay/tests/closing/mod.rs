//! The end of a connection: first its machine without sockets, and then with peers.

mod events;
mod linger;
pub(super) mod losses;
mod peers;
