//! Keeps a remote client from logging in as `guest` where its broker would take it for a local client.
//!
//! The broker decides wherever it can tell: see `sockets/upstream/source`. So a login is refused here only once both the
//! addresses that the broker sees and the address at which it looks are known. Until then the client may not go on.

use super::login::LoginState;
use super::{Breach, Guard};
use crate::contract::{BrokerView, GuestLogins, LoginRefusal};
use crate::quirks::brokers::LocalTrust;

/// Why a broker might take a login for that of `guest`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GuestSign {
    Name(GuestLogins),
    NoName(GuestLogins),
    /// sizegate cannot read the name.
    Unreadable,
}

impl Guard {
    /// Records the address at which the broker looks, and checks the login by it.
    pub(crate) fn set_trust(&mut self, trust: LocalTrust) -> Result<(), Breach> {
        self.trust = Some(trust);
        // The connection ends only once the frames before this one are forwarded, and the client has to wait until then.
        self.check_guest().inspect_err(|_| self.trust = None)
    }

    /// Refuses a login that may succeed only because the client seems local.
    pub(crate) fn check_guest(&self) -> Result<(), Breach> {
        let (Some(sign), Some(trust)) = (self.guest_sign(), self.trust) else {
            return Ok(());
        };
        let is_harmless = match (sign, trust, self.sockets.broker_view) {
            (_, _, BrokerView::Undialled) => true,
            (GuestSign::NoName(_), LocalTrust::NamedPeer, _) => true,
            (
                GuestSign::Name(form) | GuestSign::NoName(form),
                LocalTrust::Peer | LocalTrust::NamedPeer,
                BrokerView::FromLoopback(admitted),
            ) => admitted.contains(form),
            _ => !self.may_seem_local(),
        };
        match is_harmless {
            true => Ok(()),
            false => Err(Breach::Login(LoginRefusal::SeemsLocal)),
        }
    }

    /// Whether the client's further frames have to wait until the broker has named its product.
    #[inline]
    pub(crate) fn awaits_product(&self) -> bool {
        self.trust.is_none() && self.may_seem_local() && self.guest_sign().is_some()
    }

    /// Whether a login that is still to come, or still to be judged, may be refused. The gate then has to keep reading.
    pub(super) fn may_hide_guest(&self) -> bool {
        let is_open = matches!(self.login, LoginState::Awaited) || self.awaits_product();
        is_open && self.may_seem_local()
    }

    /// See [`LoginReport::remote_guest`](crate::contract::LoginReport::remote_guest).
    pub(super) fn remote_guest(&self) -> Option<GuestLogins> {
        match (self.guest_sign()?, self.sockets.broker_view) {
            (GuestSign::Name(form) | GuestSign::NoName(form), BrokerView::OnLoopback) => Some(form),
            _ => None,
        }
    }

    fn may_seem_local(&self) -> bool {
        match (self.sockets.broker_view, self.trust) {
            (BrokerView::Harmless, _) | (_, Some(LocalTrust::Nobody)) => false,
            (BrokerView::FromLoopback(_), _) | (_, None | Some(LocalTrust::OwnAddress)) => true,
            // An MQTT login is checked again after the dial.
            (BrokerView::Undialled | BrokerView::OnLoopback, _) => false,
        }
    }

    /// Records that the client goes on without a login: it has skipped SASL.
    pub(crate) fn skip_login(&mut self) {
        if matches!(self.login, LoginState::Awaited) {
            self.guest = Some(GuestSign::NoName(GuestLogins::one(false, true, false)));
        }
    }

    /// Records that a login is forwarded unread, and checks it.
    pub(crate) fn forward_unread_login(&mut self) -> Result<(), Breach> {
        self.guest = Some(GuestSign::Unreadable);
        self.check_guest()
    }

    fn guest_sign(&self) -> Option<GuestSign> {
        let is_unread = self.is_unread() && matches!(self.login, LoginState::Awaited);
        self.guest.or(is_unread.then_some(GuestSign::Unreadable))
    }
}
