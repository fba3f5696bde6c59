//! Begins a connection: protocol headers, the SASL layer, and open.

use parsers::amqp10::{
    AmqpError, Channel, Descriptor, Fault, FrameHeader, Malformed, Mechanism, Open, Performative,
    Protocol, ProtocolHeader, encode, performative, protocol_header,
};

use super::super::Halt;
use super::super::refuse::close;
use super::super::unexpected;
use super::{Connection, Layer};
use crate::contract::{Ending, LoginRefusal, Reason, Recorder, Side};
use crate::guard::Login;
use crate::protocols::OnUnknown;
use crate::quirks::brokers::Product;
use crate::walk::{FrameHandler, arrived};

/// The choices of a handshake that its later frames depend on.
#[derive(Debug, Default)]
pub(super) struct HandshakeChoices {
    /// Whether the broker has sent sasl-mechanisms.
    has_mechanisms: bool,
    /// Whether the SASL mechanism may encrypt everything after the exchange.
    is_opaque: bool,
    /// Whether the broker has begun a session, after which its close is no answer to the login.
    pub(super) has_session: bool,
    /// Whether the broker's open has shown that it answers a begin while the channel's last session is ending.
    pub(super) answers_early_begin: bool,
}

impl Connection {
    /// Reads a protocol header, which selects the next layer.
    pub(super) fn protocol_header(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let fault = |at, what| Halt::Malformed(Malformed { at, what });
        let header =
            arrived(protocol_header(input))?.ok_or(fault(0, Fault::UnexpectedPerformative))?;

        self.sides.of_mut(from).layer = match header.protocol() {
            Protocol::Amqp10 => {
                if from == Side::Client {
                    self.guard.check_logged_in()?;
                    self.guard.skip_login();
                }
                Layer::Open
            }
            Protocol::Sasl => Layer::Sasl,
            // The broker names a protocol that it supports, and then closes the connection.
            _ if from == Side::Broker => {
                self.guard.end_handshake();
                Layer::Opaque
            }
            _ => return Err(fault(4, Fault::UnknownChoice)),
        };

        self.guard.admitted(from, ProtocolHeader::LEN, recorder);
        Ok(ProtocolHeader::LEN)
    }

    /// A frame of the SASL layer (AMQP 1.0 §5.3.2).
    pub(super) fn sasl_frame(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let len = header.frame_len();
        let ceiling = self.guard.max_control_size();
        self.guard.control(from, len, ceiling, recorder)?;
        if len > ceiling && self.forward_unread() {
            return Err(Halt::Over);
        }

        let body = arrived(performative(header, input, ceiling)?)?;
        if from == Side::Client && body.descriptor != Descriptor::Unknown {
            body.check_sizes()?;
        }

        match (from, body.descriptor) {
            (Side::Client, Descriptor::SaslInit) => self.sasl_init(&body)?,
            (Side::Broker, Descriptor::SaslOutcome) => {
                let outcome = body.sasl_outcome()?;
                let hides = self.negotiation.is_opaque && outcome.is_ok();
                if hides {
                    self.guard.accept();
                    self.sides.client.layer = Layer::Opaque;
                } else if !outcome.is_ok() {
                    // The broker has refused the client. Further frames of the client are dropped.
                    self.sides.client.layer = Layer::Closed;
                    self.guard.refused_by_broker(sasl_failure(outcome.code));
                }
                self.sides.broker.layer = if hides { Layer::Opaque } else { Layer::Header };
            }
            (Side::Client, Descriptor::SaslResponse) => self.guard.check_response()?,
            (Side::Client, Descriptor::Unknown) => {
                self.guard.refuse_remote(LoginRefusal::Unreadable)?;
                return Err(unexpected(header));
            }
            (Side::Broker, Descriptor::SaslMechanisms) => self.negotiation.has_mechanisms = true,
            (Side::Broker, Descriptor::SaslChallenge | Descriptor::Unknown) => {}
            _ => return Err(unexpected(header)),
        }

        Ok(len)
    }

    fn sasl_init(&mut self, body: &Performative<'_>) -> Result<(), Halt> {
        let init = body.sasl_init()?;
        let response = init.initial_response.unwrap_or_default();
        self.guard
            .log_in(&Login::sasl(init.mechanism.name(), response))?;
        if let Mechanism::MayAddSecurityLayer(name) = init.mechanism {
            if self.guard.settings().amqp10.on_opaque == OnUnknown::Close {
                let what = format!("SASL mechanism {name}, which may hide all that follows");
                if !self.tolerate(Side::Client, what) {
                    self.end(Ending::by(Side::Client, Reason::UnknownProtocol), &[]);
                }
                return Err(Halt::Over);
            }
            self.negotiation.is_opaque = true;
        }
        Ok(())
    }

    /// Writes the refusal of a login, after the frames that must precede it.
    pub(super) fn write_not_authorized(&mut self, why: LoginRefusal) {
        let layers = (self.sides.client.layer, self.sides.broker.layer);
        let out = &mut self.sides.client.stream.to_send;

        match layers {
            (Layer::Sasl, broker @ (Layer::Header | Layer::Sasl)) => {
                if broker == Layer::Header {
                    out.extend(ProtocolHeader::SASL.octets());
                }
                if !self.negotiation.has_mechanisms {
                    encode::sasl_mechanisms(out, "PLAIN");
                }
                encode::sasl_outcome(out, SASL_AUTH);
            }
            (Layer::Header, broker @ Layer::Header)
            | (Layer::Open | Layer::Opened, broker @ Layer::Open) => {
                if broker == Layer::Header {
                    out.extend(ProtocolHeader::AMQP.octets());
                }
                let open = Open {
                    container_id: "sizegate",
                    hostname: None,
                    max_frame_size: u32::MAX,
                    channel_max: Channel(u16::MAX),
                    idle_time_out: None,
                };
                encode::open(out, &open);
                out.extend(close("amqp:unauthorized-access", &why.text(), &[]));
            }
            // The peers disagree about the layer, so the client could not read an answer.
            _ => {}
        }
    }

    /// Reports the error in the broker's close if it refuses the login. A broker sends its open even then.
    #[cold]
    pub(super) fn note_refused_open(&mut self, error: &AmqpError<'_>) {
        let is_refusal = match error.condition {
            _ if self.negotiation.has_session => false,
            "amqp:connection:redirect" => false,
            "amqp:unauthorized-access"
            | "amqp:not-allowed"
            | "amqp:not-found"
            | "amqp:invalid-field" => true,
            // Any other error can also end an idle connection, so it counts only if it has come with the open.
            _ => !self.guard.has_reported_login(),
        };
        if is_refusal {
            self.guard.refused_by_broker(error.to_string().into());
        }
    }

    /// Reads an open: the names of the client, and the largest frame that each side accepts.
    pub(super) fn open(&mut self, from: Side, body: &Performative<'_>) -> Result<(), Halt> {
        let open = body.open()?;
        // The client gets sizegate's open in place of the broker's, so that it reads the refusal with it.
        if from == Side::Broker {
            let broker = Product::of_open(body);
            self.guard.set_trust(broker.local_trust())?;
            self.guard.broker = broker;
        }
        let peer = self.sides.of_mut(from);
        peer.layer = Layer::Opened;
        peer.max_frame_size = Some(open.max_frame_size);
        // Peers send frames after half of the time-out (AMQP 1.0 §2.4.5), so one may be late by a third.
        peer.stream
            .keep_alive
            .set_period(open.idle_time_out.unwrap_or(0), 3);

        if from == Side::Client {
            self.guard.names_mut().set_host_name(open.hostname);
            self.guard.names_mut().set_client(open.container_id);
            let property = |key| body.text_property(key).map(str::as_bytes);
            self.guard
                .set_library(property("product"), property("version"));
        } else {
            self.negotiation.answers_early_begin = !self.guard.broker.may_ignore_early_begin();
            self.guard.accept();
        }

        // Either side may send its open first. The names are known with the client's, and final with both.
        if self.is_opened(Side::Broker) {
            if self.is_opened(Side::Client) {
                let broker = self.guard.broker;
                self.guard.names_mut().settle_vhost(broker);
            }
            self.guard.identify();
        }

        self.apply_limits();
        Ok(())
    }
}

/// A sasl-code other than `ok`, for the log.
fn sasl_failure(code: u8) -> Box<str> {
    let meaning = match code {
        SASL_AUTH => "authentication failed",
        _ => "system error",
    };
    format!("SASL code {code} ({meaning})").into()
}

/// The sasl-code for refused credentials (AMQP 1.0 §5.3.3.6).
const SASL_AUTH: u8 = 1;
