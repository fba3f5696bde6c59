//! Bytes on their way, between peers that are fast, slow or faulty.

#[cfg(all(target_os = "linux", not(portable)))]
mod emergency;
mod faults;
mod splice;
mod stalls;
mod turns;
