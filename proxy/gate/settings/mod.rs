//! The settings of gates. They can be replaced while connections are open.
//!
//! Each step of a gate asks whether its settings are still in force. Comparing two numbers takes under 10 instructions,
//! and a load from the crate arc-swap takes about 60, so this module does not use that crate.

pub(crate) mod amqp10;
pub(crate) mod mqtt;
pub(crate) mod releases;
pub(crate) mod repeats;

use std::net::IpAddr;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use policy::{ByteSize, Policy};

use self::releases::DoubtedReleases;

/// The settings for all connections, whatever their protocol.
#[derive(Debug)]
pub struct Settings {
    /// The limits of messages.
    pub policy: Arc<Policy>,
    /// The largest packet or frame that is not a message, in bytes. Also the most that a client may send
    /// to the broker before the broker accepts it.
    pub max_control_size: ByteSize,
    /// Whether limits are advertised to clients.
    pub advertise: Advertise,
    /// AMQP 0-9-1 messages that a publisher sends again after each refusal.
    pub amqp091: Arc<repeats::Repeats>,
    /// The settings that only AMQP 1.0 uses.
    pub amqp10: amqp10::Settings,
    /// The settings that only MQTT uses.
    pub mqtt: mqtt::Settings,
    /// Whether other settings may replace these while connections are open. Gates then keep track of what
    /// only a later limit needs.
    pub may_change: bool,
    /// Which settings these have replaced, and which have replaced them.
    pub version: SettingsVersion,
}

/// The position of settings among those that have replaced each other.
#[derive(Debug, Default)]
pub struct SettingsVersion {
    /// How many settings these have replaced.
    number: u64,
    /// The settings in force.
    latest: Arc<LatestSettings>,
}

/// The settings in force, for connections that began with earlier ones.
#[derive(Debug, Default)]
struct LatestSettings {
    /// Their number.
    number: AtomicU64,
    /// None while the first settings are in force.
    settings: Mutex<Option<Arc<Settings>>>,
    /// This outlasts each reload.
    releases: DoubtedReleases,
}

impl Settings {
    /// Settings with this policy. No limit is advertised, and everything else has its default.
    pub fn new(policy: impl Into<Arc<Policy>>) -> Self {
        Self {
            policy: policy.into(),
            max_control_size: ByteSize(128 << 10),
            advertise: Advertise::Nothing,
            amqp091: Arc::default(),
            amqp10: amqp10::Settings::default(),
            mqtt: mqtt::Settings::default(),
            may_change: false,
            version: SettingsVersion::default(),
        }
    }

    /// Replaces these settings and all that have replaced them. Each connection uses the new ones from its
    /// next step on.
    pub fn replace(&self, next: Self) {
        next.policy
            .inherit_usage(&self.replacement().as_deref().unwrap_or(self).policy);
        let latest = &self.version.latest;
        let mut settings = lock(&latest.settings);
        let number = latest.number.load(Acquire) + 1;
        *settings = Some(Arc::new(Self {
            amqp091: Arc::clone(&self.amqp091),
            version: SettingsVersion {
                number,
                latest: Arc::clone(latest),
            },
            ..next
        }));
        latest.number.store(number, Release);
    }

    /// The settings in force, if others have replaced these.
    #[inline]
    pub fn replacement(&self) -> Option<Arc<Self>> {
        let SettingsVersion { number, latest } = &self.version;
        if latest.number.load(Acquire) == *number {
            return None;
        }
        lock(&latest.settings).clone()
    }

    /// The MQTT clients whose broker may know no PUBREL.
    pub(crate) fn doubted_releases(&self) -> &DoubtedReleases {
        &self.version.latest.releases
    }
}

/// A handle for the tasks that outlive a reload. Its next use after a reload releases the replaced settings.
#[derive(Clone, Debug)]
pub struct SharedSettings(Arc<Mutex<Arc<Settings>>>);

impl SharedSettings {
    /// Begins with these settings.
    pub fn new(first: impl Into<Arc<Settings>>) -> Self {
        Self(Arc::new(Mutex::new(first.into())))
    }

    /// The settings in force.
    pub fn current(&self) -> Arc<Settings> {
        let mut known = lock(&self.0);
        if let Some(next) = known.replacement() {
            *known = next;
        }
        Arc::clone(&known)
    }
}

/// Whether limits are advertised to clients: by Maximum Packet Size in MQTT 5.0, and by max-message-size
/// in AMQP 1.0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Advertise {
    /// CONNACK and attach are forwarded unchanged (`--no-advertise`).
    #[default]
    Nothing,
    /// The largest limit that applies to any message of the client is advertised.
    Largest,
}

/// The treatment of a connection that sizegate cannot read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnUnknown {
    /// It is closed.
    #[default]
    Close,
    /// It is forwarded unread.
    Forward,
}

/// The data that a gate needs about a new connection.
#[derive(Clone, Copy, Debug)]
pub struct Opening<'a> {
    /// The settings for all connections.
    pub settings: &'a Arc<Settings>,
    /// The client's network address.
    pub peer: IpAddr,
    /// The server name that the client sent in TLS.
    pub server_name: Option<&'a str>,
    /// The subject of the client's certificate in the form of RFC 4514, if the client has one.
    pub subject: Option<&'a str>,
}

/// The locked values are consistent even after a panic elsewhere.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
