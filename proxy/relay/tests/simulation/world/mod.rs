//! What a scene consists of: its plan, its peers and their network.

pub(super) mod actor;
mod dial;
mod dice;
mod director;
pub(super) mod line;
pub(super) mod network;
pub(super) mod play;
pub(super) mod scene;
pub(super) mod seeds;
pub(super) mod shortage;
mod speakers;
pub(super) mod stream;
pub(super) mod transcript;
mod transports;
