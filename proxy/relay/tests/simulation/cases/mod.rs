//! Single situations on the simulated network, for which no seed is needed.

mod gathering;
mod holds;
mod one_socket;
mod permits;
mod shared_queue;
mod slow_broker;
mod takeover;
mod unseen_loss;
mod waits;
