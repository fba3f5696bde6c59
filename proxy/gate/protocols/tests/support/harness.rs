//! A relay without sockets, for the tests of gates. It carries out steps at once, keeps the output, and
//! checks that the gate follows its contract. The fuzzers include this file too.

#[path = "transcript.rs"]
mod transcript;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use self::transcript::Transcript;
use super::{
    ControlExcess, Direction, Ending, Gate, GateEvent, Hints, JudgedMessage, Load, LoginOutcome,
    LoginReport, Meter, NotAccepted, Notice, Observer, Recorder, Refusal, Retry, RuleLabel, Side,
    Step, TableGrowth,
};

/// A gate between two streams in memory.
pub(crate) struct Harness {
    pub(crate) gate: Box<dyn Gate>,
    pub(crate) meter: Meter,
    /// Set once that event has been taken.
    pub(crate) login: Option<LoginReport>,
    /// Whether all steps belong to one turn, so that the events wait in the gate.
    pub(crate) is_one_turn: bool,
    /// The events of the steps so far, except for those among the reports.
    events: VecDeque<GateEvent>,
    pub(crate) log: Log,
    /// The time, which only [`Harness::tick`] moves.
    now: Instant,
    client: Pipe,
    broker: Pipe,
    transcript: Option<Transcript>,
}

/// What a gate has reported, in one list for a test to check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Report {
    Refused(Refusal),
    ControlOversize(ControlExcess),
    Malformed { side: Side, what: String },
    NotAccepted(NotAccepted),
}

/// Observes the gate, as the relay does.
#[derive(Default)]
pub(crate) struct Log {
    pub(crate) reports: Vec<Report>,
    pub(crate) rolled_back: u64,
    hints: Vec<Hints>,
    /// The most bytes that the tables of the gate may take.
    room: Option<usize>,
    /// The messages for which a refusing rate has room.
    allowance: u64,
}

impl Observer for Log {
    fn observe(&mut self, _: &JudgedMessage<'_>) -> u64 {
        // It asks for no allowed message, so that the fast paths are taken.
        0
    }

    fn over_limit(&mut self, refusal: Refusal, hints: Hints) {
        self.hints.push(hints);
        self.reports.push(Report::Refused(refusal));
    }

    fn exceeded_rate(&self, _: u64) -> Option<(RuleLabel, Retry)> {
        (self.allowance == 0).then(|| (RATE.into(), Retry::Soon))
    }

    fn charge_rates(&mut self, load: Load) {
        self.allowance = self.allowance.saturating_sub(load.messages);
    }

    fn dropped_after_detach(&mut self, _: Direction, _: Option<&str>) {}

    fn sent_after_close(&mut self, _: Option<&str>) {}

    fn rolled_back(&mut self, messages: u64) {
        self.rolled_back += messages;
    }

    fn not_accepted(&mut self, messages: NotAccepted) {
        self.reports.push(Report::NotAccepted(messages));
    }

    fn control_over_limit(&mut self, excess: ControlExcess) {
        self.reports.push(Report::ControlOversize(excess));
    }

    fn has_room_for(&mut self, growth: TableGrowth) -> bool {
        self.room
            .is_none_or(|room| growth.held + growth.further <= room)
    }
}

/// The input from one side, and the output that it led to.
#[derive(Default)]
struct Pipe {
    undecided: Vec<u8>,
    /// Bytes that the current step covers and that have not arrived.
    forward: u64,
    withhold: u64,
    /// The output to the other side.
    output: Vec<u8>,
    ending: Option<Ending>,
    waits: bool,
    /// The dropped bytes that the gate has called a loss.
    lost: u64,
}

impl Harness {
    pub(crate) fn new(gate: Box<dyn Gate>) -> Self {
        Self {
            gate,
            meter: Meter::default(),
            login: None,
            is_one_turn: false,
            events: VecDeque::new(),
            log: Log::default(),
            now: Instant::now(),
            client: Pipe::default(),
            broker: Pipe::default(),
            transcript: Transcript::requested(),
        }
    }

    /// Adds input from a side and carries out all steps that follow.
    pub(crate) fn feed(&mut self, from: Side, octets: &[u8]) {
        if let Some(transcript) = &mut self.transcript {
            transcript.input(from, octets);
        }
        self.stream(from).undecided.extend_from_slice(octets);
        self.run_steps();
    }

    /// Returns the output to a side since the last call.
    pub(crate) fn sent_to(&mut self, side: Side) -> Vec<u8> {
        std::mem::take(&mut self.stream(side.other()).output)
    }

    /// Takes the events up to the next notice.
    pub(crate) fn take_notice(&mut self) -> Option<Notice> {
        loop {
            match self.events.pop_front().or_else(|| self.gate.poll_event())? {
                GateEvent::Login(login) => assert_eq!(self.login.replace(login), None),
                GateEvent::VhostConfirmed
                | GateEvent::BrokerLimit(_)
                | GateEvent::Malformed(..) => {}
                GateEvent::Notice(notice) => return Some(notice),
            }
        }
    }

    /// Takes all events, and returns how the login has ended.
    pub(crate) fn login_outcome(&mut self) -> Option<LoginOutcome> {
        while self.take_notice().is_some() {}
        self.login.map(|login| login.outcome)
    }

    /// Allows the tables of the gate so many bytes.
    pub(crate) fn set_room(&mut self, bytes: usize) {
        self.log.room = Some(bytes);
    }

    /// Gives the client a refusing rate that has room for so many messages.
    pub(crate) fn set_rate(&mut self, messages: u64) {
        self.log.allowance = messages;
        self.gate.set_refusing_rate(Some(RATE.into()));
    }

    /// The hints of each refusal so far.
    pub(crate) fn hints(&self) -> Vec<Hints> {
        self.log.hints.clone()
    }

    /// Asks the gate for one step, and does not carry it out.
    pub(crate) fn step(&mut self, from: Side, input: &[u8]) -> Step {
        let recorder = &mut Recorder::new(&mut self.meter, &mut self.log);
        self.gate.step(from, input, recorder, &mut Vec::new())
    }

    /// Records the reports that still wait, as at the end of a connection.
    pub(crate) fn finish(&mut self) {
        self.gate
            .finish(&mut Recorder::new(&mut self.meter, &mut self.log));
    }

    /// How the stream from a side ended, if it has ended.
    pub(crate) fn ending(&mut self, from: Side) -> Option<Ending> {
        self.stream(from).ending
    }

    /// Whether the gate waits for the other side before it reads more from this one.
    pub(crate) fn waits(&mut self, from: Side) -> bool {
        self.stream(from).waits
    }

    /// Bytes from a side that are neither forwarded nor dropped yet.
    pub(crate) fn undecided(&mut self, from: Side) -> usize {
        self.stream(from).undecided.len()
    }

    /// The bytes from a side that the gate has called a loss.
    pub(crate) fn lost(&mut self, from: Side) -> u64 {
        self.stream(from).lost
    }

    /// Ends the stream from a side at once, as the relay does when its receiver is unreachable.
    pub(crate) fn cut(&mut self, from: Side, ending: Ending) {
        self.stream(from).ending = Some(ending);
    }

    /// Moves the time by less than the gate's next tick.
    pub(crate) fn wait(&mut self, time: Duration) {
        assert!(
            self.next_tick().is_none_or(|due| due > time),
            "a tick is due earlier"
        );
        self.now += time;
    }

    /// The time until the gate's next tick, if it asks for one.
    pub(crate) fn next_tick(&mut self) -> Option<Duration> {
        let due = self.gate.next_tick(self.now);
        due.map(|due| due - self.now)
    }

    /// Moves the time to the gate's next tick, if it asks for one. Returns whether it did.
    pub(crate) fn tick(&mut self) -> bool {
        let Some(after) = self.next_tick() else {
            return false;
        };
        self.now += after;
        self.gate.tick(self.now);
        self.run_steps();
        true
    }

    /// Carries out steps until neither stream has one.
    pub(crate) fn run_steps(&mut self) {
        let sides = [Side::Client, Side::Broker];
        for round in 0.. {
            let moved = sides.map(|from| self.take_step(from)).contains(&true);
            if !moved && !sides.map(|from| self.is_pending(from)).contains(&true) {
                return;
            }
            assert!(round < MAX_ROUNDS, "the gate is in an endless loop");
        }
    }

    /// Whether an idle stream has a step that needs no new input.
    fn is_pending(&mut self, from: Side) -> bool {
        let stream = self.stream(from);
        let is_idle = stream.forward + stream.withhold == 0 && stream.ending.is_none();
        is_idle && self.gate.pending(from)
    }

    fn stream(&mut self, from: Side) -> &mut Pipe {
        match from {
            Side::Client => &mut self.client,
            Side::Broker => &mut self.broker,
        }
    }

    /// Carries out one step of a stream. Returns whether there was one.
    fn take_step(&mut self, from: Side) -> bool {
        let Self {
            gate,
            meter,
            log,
            events,
            client,
            broker,
            transcript,
            ..
        } = self;
        let stream = match from {
            Side::Client => client,
            Side::Broker => broker,
        };
        stream.carry_out(from, &mut **gate);
        if stream.forward + stream.withhold > 0 || stream.ending.is_some() {
            return false;
        }
        let mut inject = Vec::new();
        let recorder = &mut Recorder::new(meter, log);
        let step = gate.step(from, &stream.undecided, recorder, &mut inject);
        assert_eq!(
            step == Step::Inject,
            !inject.is_empty(),
            "{step:?} {inject:?}"
        );
        while !self.is_one_turn
            && let Some(event) = gate.poll_event()
        {
            match event {
                GateEvent::Malformed(side, what) => {
                    log.reports.push(Report::Malformed { side, what })
                }
                other => events.push_back(other),
            }
        }
        if let Some(transcript) = transcript {
            transcript.output(step, &inject, meter, &log.reports, stream.lost);
        }
        stream.waits = step == Step::Wait;
        match step {
            Step::Forward(octets) => {
                assert!(octets > 0, "a step covers at least one byte");
                stream.forward = octets;
            }
            Step::Withhold(octets) => {
                assert!(octets > 0, "a step covers at least one byte");
                stream.withhold = octets;
            }
            Step::Inject => stream.output.append(&mut inject),
            Step::More(octets) => {
                assert!(
                    octets > stream.undecided.len(),
                    "{octets} bytes have already arrived"
                );
                assert!(
                    !gate.pending(from),
                    "the gate reported a pending step and did not return it"
                );
                return false;
            }
            Step::Wait => return false,
            Step::End(ending) => stream.ending = Some(ending),
        }
        stream.carry_out(from, &mut **gate);
        true
    }
}

impl Pipe {
    fn carry_out(&mut self, from: Side, gate: &mut dyn Gate) {
        if self.ending.is_some() {
            let unfinished = match (self.forward, self.withhold) {
                (0, 0) => None,
                (len, 0) => Some(Step::Forward(len)),
                (_, len) => Some(Step::Withhold(len)),
            };
            self.lost += gate.discard(from, unfinished, &self.undecided);
            self.undecided.clear();
            return;
        }
        let there = self.undecided.len() as u64;
        let forward = self.forward.min(there);
        self.output.extend(self.undecided.drain(..forward as usize));
        self.forward -= forward;
        let withhold = self.withhold.min(there - forward);
        let dropped = self.undecided.drain(..withhold as usize);
        self.lost += gate.lost_of(from, dropped.as_slice(), withhold);
        self.withhold -= withhold;
    }
}

/// More rounds than this mean that the gate is in an endless loop.
const MAX_ROUNDS: usize = 200_000;
const RATE: &str = "--rate 1msg/s";
