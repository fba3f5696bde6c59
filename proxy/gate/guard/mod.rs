//! The rules that all protocols share, and their state for one connection.
//!
//! A protocol reads frames and passes what it finds to its [`Guard`]. The guard knows the client and its
//! limits, and decides whether a rule is enforced or only observed. A broken rule is a [`Breach`], which
//! the walker records and the protocol puts into its own words.
//!
//! | event | method |
//! | --- | --- |
//! | the client logs in | [`Guard::log_in`] |
//! | the client is identified | [`Guard::identify`] |
//! | the client is accepted | [`Guard::accept`] |
//! | a message is allowed | [`Recorder::allowed`] |
//! | a message is over its limit | [`Guard::over_limit`] |

mod deliveries;
mod escalation;
mod events;
mod excess;
mod guest;
mod handshake;
mod job_supply;
mod keep_alive;
mod login;
mod names;
mod open_numbers;
pub(crate) mod token;

use std::sync::Arc;

use policy::RuleLabel;

use self::deliveries::DeliveryKinds;

pub(crate) use self::escalation::Circumstances;
pub(crate) use self::events::EventQueue;
pub(crate) use self::excess::{Excess, size_exceeded};
use self::guest::GuestSign;
use self::handshake::HandshakeProgress;
pub(crate) use self::handshake::{Unadmitted, observe_control};
use self::job_supply::JobSupply;
pub(crate) use self::job_supply::StopScope;
pub(crate) use self::keep_alive::KeepAlive;
pub(crate) use self::login::Login;
use self::login::LoginState;
use self::names::Names;
pub(crate) use self::open_numbers::{Jobs, OpenNumbers};
use policy::{AddressSyntax, ClientNames, Mode, OnOversize, PolicyOptions};

use crate::contract::{
    AcceptedVhost, BrokerLimit, Ceiling, Ending, GateEvent, GateInfo, Hints, Identity, Limits,
    LoginRefusal, LoginReport, Notice, PeerClose, PerSide, Phase, QuotaNames, Reason, Recorder,
    Refusal, RefusalReason, Remedy, Side, SocketFacts, Standing, VerdictKind,
};
use crate::quirks::brokers::{LocalTrust, Product};
use crate::quirks::libraries::{Library, LibraryQuirks};
use crate::settings::{Advertise, Opening, Settings};

/// The shared part of the gate of one connection.
#[derive(Debug)]
pub(crate) struct Guard {
    settings: Arc<Settings>,
    grammar: Grammar,
    names: Names,
    login: LoginState,
    /// Why the broker might take the login for that of `guest`.
    guest: Option<GuestSign>,
    /// The address by which the broker tells local clients; none until an AMQP broker has named its product.
    trust: Option<LocalTrust>,
    handshake: HandshakeProgress,
    /// The limits of the client, once it is identified.
    limits: Option<Limits>,
    /// Whether messages from a side can be refused under these limits.
    refuses: PerSide<bool>,
    /// See [`Gate::set_refusing_rate`](crate::Gate::set_refusing_rate).
    pub(crate) refusing_rate: Option<RuleLabel>,
    /// The action that a rule chooses for the client.
    chosen_action: Option<OnOversize>,
    /// The library that the client has announced.
    library: Option<Box<Library>>,
    pub(crate) sockets: SocketFacts,
    pub(crate) deliveries: DeliveryKinds,
    pub(crate) job_supply: JobSupply,
    pub(crate) broker: Product,
    /// Whether the broker of an AMQP 1.0 connection has begun a session.
    has_broker_begun: bool,
    reading: ReadingMode,
    /// The first ceiling that the connection exceeded.
    exceeded: Option<Box<Ceiling>>,
    /// The first close that a peer has sent.
    closed_by: Option<PeerClose>,
    events: EventQueue,
    /// Whether the relay has been given [`GateEvent::Login`].
    has_reported_login: bool,
    has_reported_surplus: bool,
}

/// The properties of a protocol that the shared rules depend on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Grammar {
    pub(crate) addresses: AddressSyntax,
    /// Whether a broker may accept another login after the first one.
    pub(crate) repeats_login: bool,
    /// See [`QuotaNames::takes_over`].
    pub(crate) takes_over: bool,
}

/// What the gate does with frames within the limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReadingMode {
    /// It reads and forwards them.
    Frames,
    /// It has also forwarded surplus bytes, so the broker may have found other frames.
    Doubtful,
    /// It also changes them, so it can never stop reading.
    Rewriting,
    /// It has lost track of them and forwards all bytes.
    Unread,
}

/// A shared rule that ends the connection.
///
/// A frame with a breach may be read again. A frame that overfills a table has already changed the state,
/// so a [`Ceiling`] is passed to [`FrameHandler::exceed`](crate::walk::FrameHandler::exceed) instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Breach {
    /// Control data exceeds what `--max-control-size` allows, both in bytes.
    ControlSize { size: u64, limit: u64 },
    /// The login is only for local clients.
    Login(LoginRefusal),
    /// The connection is forwarded unread or with surplus bytes, and new settings may refuse its messages.
    Unread,
}

impl Guard {
    pub(crate) fn new(opening: &Opening<'_>, sockets: SocketFacts, grammar: Grammar) -> Self {
        Self {
            settings: Arc::clone(opening.settings),
            grammar,
            names: Names::new(opening),
            login: LoginState::default(),
            guest: None,
            trust: (grammar.addresses == AddressSyntax::Topic).then_some(LocalTrust::Peer),
            handshake: HandshakeProgress::default(),
            limits: None,
            refuses: PerSide::default(),
            refusing_rate: None,
            chosen_action: None,
            library: None,
            sockets,
            deliveries: DeliveryKinds::default(),
            job_supply: JobSupply::default(),
            broker: Product::Unknown,
            has_broker_begun: false,
            reading: ReadingMode::Frames,
            exceeded: None,
            closed_by: None,
            events: EventQueue::default(),
            has_reported_login: false,
            has_reported_surplus: false,
        }
    }

    /// The settings in force.
    #[inline]
    pub(crate) fn settings(&self) -> &Settings {
        &self.settings
    }

    #[inline]
    pub(crate) fn options(&self) -> &PolicyOptions {
        self.settings.policy.options()
    }

    /// Applies new settings.
    pub(crate) fn replace_settings(&mut self, settings: Arc<Settings>) -> Result<(), Breach> {
        self.settings = settings;
        if self.limits.is_some() {
            self.identify();
        }
        let is_unsure = matches!(self.reading, ReadingMode::Unread | ReadingMode::Doubtful);
        if is_unsure && !self.may_stop_reading() {
            return Err(Breach::Unread);
        }
        Ok(())
    }

    /// The names of the client so far, as the operator may see them.
    pub(crate) fn identity(&self) -> Identity<'_> {
        self.names.shown()
    }

    /// See [`Gate::accepted_vhost`](crate::Gate::accepted_vhost).
    pub(crate) fn accepted_vhost(&self) -> Option<AcceptedVhost<'_>> {
        let is_accepted = self.is_accepted();
        match self.grammar.addresses {
            AddressSyntax::Name | AddressSyntax::Node if !is_accepted => None,
            // The acceptance of AMQP 0-9-1 is the answer to the request for a vhost.
            AddressSyntax::Name => self.identity().vhost.map(AcceptedVhost::Confirmed),
            // Other brokers accept any host name, and RabbitMQ sends its open even with a refusal.
            AddressSyntax::Node => {
                let is_confirmed = self.broker.is_rabbitmq() && self.has_broker_begun;
                self.identity()
                    .vhost
                    .filter(|_| is_confirmed)
                    .map(AcceptedVhost::Confirmed)
            }
            AddressSyntax::Topic => {
                let vhost = self.names.vhost_in_user_name(self.settings.mqtt.vhost)?;
                Some(match is_accepted {
                    true => AcceptedVhost::InUserName(vhost),
                    false => AcceptedVhost::Awaited,
                })
            }
        }
    }

    /// The names by which a later connection of the client is recognized.
    pub(crate) fn verified_identity(&self) -> Identity<'_> {
        self.names.verified().0
    }

    pub(crate) fn judged_names(&self) -> ClientNames<'_> {
        self.names.all(self.grammar.addresses)
    }

    pub(crate) fn quota_names(&self) -> QuotaNames<'_> {
        let (given, other) = self.names.verified();
        QuotaNames {
            identities: [given].into_iter().chain(other).collect(),
            by_token: self.names.pooled(self.grammar.addresses),
            later_vhost: self.names.later_vhost(),
            on_excess: (self.settings.policy).on_excess(&self.judged_names()),
            syntax: self.grammar.addresses,
            takes_over: self.grammar.takes_over,
        }
    }

    /// See [`Gate::denial`](crate::contract::Gate::denial).
    pub(crate) fn denial(&self) -> Option<RuleLabel> {
        // Further names may follow, unless the login has failed or the handshake can no longer be read.
        if self.limits.is_none() && self.phase() != Phase::Accepted && !self.is_refused() {
            return None;
        }
        self.names
            .denial(&self.settings.policy, self.grammar.addresses)
    }

    /// See [`Gate::is_denied_in_later_vhost`](crate::contract::Gate::is_denied_in_later_vhost).
    pub(crate) fn is_denied_in_later_vhost(&self) -> bool {
        self.names
            .is_denied_in_later_vhost(&self.settings.policy, self.grammar.addresses)
    }

    /// The subject of the client's certificate.
    pub(crate) fn subject(&self) -> Option<&str> {
        self.names.subject.as_deref()
    }

    /// The guard's part of the state of the connection.
    pub(crate) fn info(&self) -> GateInfo<'_> {
        GateInfo {
            phase: self.phase(),
            standing: match self.limits {
                None => Standing::Unnamed,
                Some(_) if self.handshake.is_accepted() => Standing::Accepted,
                Some(_) => Standing::Claimed,
            },
            is_refused: self.is_refused(),
            library: self.library.as_deref().map(Library::name),
            closed_by: self.closed_by(),
            exceeded: self.exceeded.as_deref().copied(),
            ..GateInfo::OPAQUE
        }
    }

    /// The names of the client, to be completed before [`Guard::identify`].
    pub(crate) fn names_mut(&mut self) -> &mut Names {
        &mut self.names
    }

    /// Finds the limits of the client by its names. Called again if the names or the rules change.
    pub(crate) fn identify(&mut self) {
        let policy = &self.settings.policy;
        let mut limits = self.names.limits(policy, self.grammar.addresses);
        if self.broker.may_be_rabbitmq() {
            limits.set_rabbitmq();
        }
        self.limits = Some(limits);
        self.refuses = PerSide {
            client: self.enforces_sizes() && self.has_limit(Side::Client),
            broker: self.enforces_sizes() && self.has_limit(Side::Broker),
        };
        self.chosen_action = policy.action_for(&self.names.all(self.grammar.addresses));
        self.handshake.claim();
    }

    /// Records the broker that has sent this connection.start of AMQP 0-9-1.
    #[cold]
    pub(crate) fn read_broker_start(&mut self, frame: &[u8]) {
        self.broker = Product::of_start(frame);
        self.trust = Some(self.broker.local_trust());
    }

    /// Records that the broker of an AMQP 1.0 connection has begun a session.
    pub(crate) fn broker_has_begun(&mut self) {
        if !std::mem::replace(&mut self.has_broker_begun, true) && self.broker.is_rabbitmq() {
            self.events.push(GateEvent::VhostConfirmed);
        }
    }

    /// Records the product and the version that the client announces.
    pub(crate) fn set_library(&mut self, product: Option<&[u8]>, version: Option<&[u8]>) {
        self.library = product.map(|product| Box::new(Library::new(product, version)));
    }

    pub(crate) fn library_quirks(&self) -> LibraryQuirks {
        let library = self.library.as_deref();
        library.map(Library::quirks).unwrap_or_default()
    }

    /// The configured action on a message over its limit, for this client.
    #[inline]
    pub(crate) fn on_oversize(&self) -> OnOversize {
        self.chosen_action
            .unwrap_or_else(|| self.settings.policy.on_oversize())
    }

    /// Whether a rule has chosen `reject`. Its operator knows the client better than sizegate does.
    pub(crate) fn insists_on_reject(&self) -> bool {
        self.chosen_action == Some(OnOversize::Reject)
    }

    /// The limits of the client, once it is identified.
    #[inline]
    pub(crate) fn limits(&self) -> Option<&Limits> {
        self.limits.as_ref()
    }

    /// The limits of the client, if they are advertised to it.
    pub(crate) fn advertised_limits(&self) -> Option<&Limits> {
        let advertises = self.settings.advertise == Advertise::Largest && self.enforces_sizes();
        let names = self.names.all(self.grammar.addresses);
        let is_exempt = self.settings.policy.is_unadvertised(&names);
        self.limits().filter(|_| advertises && !is_exempt)
    }

    /// Whether a message from a side can be over its limit.
    pub(crate) fn has_limit(&self, from: Side) -> bool {
        self.limits()
            .is_some_and(|limits| !limits.allow_anywhere(from.direction(), u64::MAX))
    }

    /// Whether the limit of a message from a side can depend on its address.
    pub(crate) fn heeds_addresses(&self, from: Side) -> bool {
        (self.limits()).is_some_and(|it| it.heeds_addresses(from.direction()))
    }

    /// Whether a message from a side can be refused.
    #[inline]
    pub(crate) fn refuses(&self, from: Side) -> bool {
        *self.refuses.of(from) || self.has_refusing_rate(from) && self.enforces()
    }

    /// Whether each message from a side has to be judged by a rate too.
    #[inline]
    pub(crate) fn has_refusing_rate(&self, from: Side) -> bool {
        from == Side::Client && self.refusing_rate.is_some()
    }

    /// The excess of a client's message of `size` bytes, which counts as `len` bytes under a rate. `by_size` is its verdict
    /// without the rates, and takes precedence unless only a rate refuses the message.
    #[cold]
    pub(crate) fn judge_by_rate(
        &self,
        by_size: Option<Excess>,
        size: u64,
        len: u64,
        recorder: &Recorder<'_>,
    ) -> Option<Excess> {
        let may_decide = |excess: &Excess| self.enforces() && !excess.is_denied();
        if by_size.as_ref().is_none_or(may_decide)
            && let Some((rule, retry)) = recorder.exceeded_rate(len)
        {
            let mode = self.settings.policy.mode();
            return Some(Excess::of_rate(mode, size, rule, retry));
        }
        by_size
    }

    /// Whether a message from a side can be refused, now or with later settings.
    pub(crate) fn may_refuse(&self, from: Side) -> bool {
        self.refuses(from) || self.settings.may_change
    }

    /// The verdict on a message over its limit.
    #[inline]
    pub(crate) fn verdict_on_excess(&self) -> VerdictKind {
        if self.enforces_sizes() {
            VerdictKind::Denied
        } else {
            VerdictKind::WouldDeny
        }
    }

    /// Records a message of `size` bytes that is over its limit. Every protocol reports its refusals here.
    #[cold]
    pub(crate) fn over_limit(
        &self,
        size: u64,
        refusal: Refusal,
        mut hints: Hints,
        recorder: &mut Recorder<'_>,
    ) {
        // An operator who has chosen a mode for this client needs no advice on modes.
        if self.chosen_action.is_some() {
            hints.missed_answer = None;
            hints.is_job_at_risk = false;
        }
        if let (Some(claimed), RefusalReason::Size) = (self.names.unproven(), refusal.reason) {
            let policy = &self.settings.policy;
            let limits = policy.identify(&claimed, self.grammar.addresses);
            let address = refusal.address.as_deref().unwrap_or_default().as_bytes();
            if limits.limit(refusal.direction, address).ceiling() > refusal.limit {
                hints.remedy.get_or_insert(Remedy::ProveUser);
            }
        }
        recorder.over_limit(self.limits(), size, refusal, hints);
    }

    /// Requests to change messages within their limits. Returns whether that is allowed.
    pub(crate) fn begin_rewriting(&mut self) -> bool {
        if self.enforces() {
            self.reading = ReadingMode::Rewriting;
        }
        self.enforces()
    }

    /// Whether no rule could be evaded with bytes that the gate does not understand.
    pub(crate) fn only_observes(&self) -> bool {
        // A broker may send its open before the client has sent its names.
        let is_known =
            self.handshake.is_accepted() && self.limits.is_some() && self.check_logged_in().is_ok();
        if is_known && !self.grammar.repeats_login {
            let paces = self.enforces() && self.settings.policy.quotas().is_some();
            !self.refuses.client && !self.refuses.broker && !paces
        } else {
            self.settings.policy.only_observes() && !self.checks_login() && !self.may_hide_guest()
        }
    }

    /// Whether all bytes are forwarded unread.
    #[inline]
    pub(crate) fn is_unread(&self) -> bool {
        self.reading == ReadingMode::Unread
    }

    /// Forwards all bytes unread from now on, if that is allowed. Returns whether it is.
    pub(crate) fn stop_reading(&mut self) -> bool {
        if self.may_stop_reading() {
            self.reading = ReadingMode::Unread;
            self.end_handshake();
        }
        self.is_unread()
    }

    /// Reports the first bytes of the client that belong to no field. Returns whether such bytes are to be dropped. What
    /// only observes forwards them.
    pub(crate) fn drops_surplus(&mut self, describe: impl FnOnce() -> String) -> bool {
        let is_dropped = !self.may_stop_reading();
        if !is_dropped {
            self.reading = ReadingMode::Doubtful;
        }
        if !std::mem::replace(&mut self.has_reported_surplus, true) {
            let what = describe().into();
            self.notify(Notice::Surplus { what, is_dropped });
        }
        is_dropped
    }

    /// Records a breach by a side, and returns how the connection ends.
    pub(crate) fn record(&mut self, from: Side, breach: Breach) -> Ending {
        match breach {
            Breach::ControlSize { .. } => Ending::by(from, Reason::Oversize),
            Breach::Login(why) => {
                self.login = LoginState::Refused(why);
                Ending::ours(Reason::Closed)
            }
            Breach::Unread => Ending::ours(Reason::Malformed),
        }
    }

    /// Records a ceiling for the log.
    pub(crate) fn record_exceeded(&mut self, ceiling: Ceiling) {
        self.exceeded.get_or_insert_with(|| Box::new(ceiling));
    }

    /// Records the close of a side, with its reason for the log.
    pub(crate) fn record_close(&mut self, side: Side, why: Option<Box<str>>) {
        self.closed_by.get_or_insert(PeerClose { side, why });
    }

    /// See [`GateInfo::closed_by`].
    pub(crate) fn closed_by(&self) -> Option<&PeerClose> {
        self.closed_by.as_ref()
    }

    /// Records a notice for the operator.
    #[cold]
    pub(crate) fn notify(&mut self, notice: Notice) {
        self.events.push(GateEvent::Notice(notice));
    }

    /// Records bytes of a side that cannot be read.
    pub(crate) fn report_malformed(&mut self, side: Side, what: String) {
        self.events.push(GateEvent::Malformed(side, what));
    }

    /// Records what the broker has shown about its size limit.
    #[cold]
    pub(crate) fn report_limit(&mut self, limit: BrokerLimit) {
        self.events.push(GateEvent::BrokerLimit(limit));
    }

    /// The next event. The login comes first, because the others are about the broker that has accepted it.
    #[inline]
    pub(crate) fn poll_event(&mut self) -> Option<GateEvent> {
        if !self.has_reported_login
            && let Some(outcome) = self.login_outcome()
        {
            self.has_reported_login = true;
            return Some(GateEvent::Login(LoginReport {
                outcome,
                remote_guest: self.remote_guest(),
                has_met_rabbitmq: self.broker.is_rabbitmq(),
                trusts_own_address: self.trust == Some(LocalTrust::OwnAddress),
            }));
        }
        self.events.pop()
    }

    /// Whether the relay has been told how the login has ended.
    pub(crate) fn has_reported_login(&self) -> bool {
        self.has_reported_login
    }

    fn may_stop_reading(&self) -> bool {
        self.only_observes() && self.reading != ReadingMode::Rewriting
    }

    /// A rule of `warn` lifts only the limits for sizes.
    #[inline]
    fn enforces_sizes(&self) -> bool {
        let mode = self.limits().map(Limits::mode);
        mode.map_or_else(|| self.enforces(), |mode| mode == Mode::Enforce)
    }

    #[inline]
    fn enforces(&self) -> bool {
        self.settings.policy.mode() == Mode::Enforce
    }
}
