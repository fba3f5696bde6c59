//! The login of a client, and `--local-user`.
//!
//! With that flag, the login of a remote client is forwarded only if every name that a broker could read in it is
//! known and allowed. Without it, only the rules of `guest` apply. Passwords are never kept.

use parsers::amqp10::{Mechanism, authorization_identity, identity};
use parsers::amqp091::Table;

use super::guest::GuestSign;
use super::token::{self, Token};
use super::{Breach, Guard};
use crate::contract::{GuestLogins, LoginOutcome, LoginRefusal, Side};

/// The names in a login.
#[derive(Debug)]
pub(crate) struct Login {
    kind: LoginKind,
    /// The user for rules and for the log.
    user: Option<String>,
    /// Other names that a broker could take as the user.
    aliases: Vec<String>,
    /// Whether the broker may accept the login whatever its user is.
    is_unverified: bool,
    token: Option<Token>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LoginKind {
    /// One message with a name.
    Named,
    /// A message with a name, followed by responses to challenges.
    Challenged,
    /// The broker chooses the user.
    Anonymous,
    /// The broker finds the user in the certificate of its own peer, which names the client only
    /// with an issuer.
    External,
    /// The mechanism is unknown.
    Foreign,
    /// The message is malformed.
    Unreadable,
}

/// What is known about the login of a connection.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum LoginState {
    #[default]
    Awaited,
    Forwarded(LoginKind),
    Refused(LoginRefusal),
}

impl Login {
    /// A login without a name.
    pub(crate) fn anonymous() -> Self {
        Self {
            kind: LoginKind::Anonymous,
            user: None,
            aliases: Vec::new(),
            is_unverified: false,
            token: None,
        }
    }

    /// A login with a name, which a broker may also read as `alias`.
    pub(crate) fn named(user: &str, alias: Option<&str>) -> Self {
        Self {
            kind: LoginKind::Named,
            user: Some(user.into()),
            aliases: alias.into_iter().map(Into::into).collect(),
            ..Self::anonymous()
        }
    }

    /// Reads the first message of a SASL mechanism. RabbitMQ offers the same mechanisms in all versions of
    /// AMQP.
    pub(crate) fn sasl(mechanism: &str, message: &[u8]) -> Self {
        let text = |name: &[u8]| String::from_utf8_lossy(name).into_owned();
        let mechanism = Mechanism::named(mechanism);
        let mut user = identity(mechanism, message).map(Into::into);
        let mut aliases = Vec::from_iter(authorization_identity(mechanism, message));
        let mut passwords = Vec::new();

        let kind = match mechanism {
            Mechanism::Plain => {
                if let [_, name, password] =
                    Vec::from_iter(message.splitn(3, |&byte| byte == 0))[..]
                {
                    user = user.or(name.is_empty().then(String::new));
                    passwords.push(password);
                }
                LoginKind::Named
            }
            Mechanism::Scram(_) => LoginKind::Challenged,
            Mechanism::Anonymous => LoginKind::Anonymous,
            Mechanism::External => LoginKind::External,
            Mechanism::Other("RABBIT-CR-DEMO") => {
                user = Some(text(message));
                LoginKind::Challenged
            }
            Mechanism::Other("AMQPLAIN") => {
                // RabbitMQ takes the first field with this name. Other brokers may take the last one.
                let table = Table(message);
                let names: Vec<_> = table.texts(b"LOGIN").collect();
                aliases.extend(names.iter().copied().flatten().map(text));
                passwords.extend(table.texts(b"PASSWORD").flatten());
                user = aliases.first().cloned();
                if table.is_readable() && !names.contains(&None) {
                    LoginKind::Named
                } else {
                    LoginKind::Unreadable
                }
            }
            Mechanism::Other("XOAUTH2" | "OAUTHBEARER") => {
                let fields = message.split(|&byte| byte == 1);
                passwords.extend(fields.filter_map(|it| it.strip_prefix(b"auth=")));
                LoginKind::Foreign
            }
            Mechanism::Other(_) | Mechanism::MayAddSecurityLayer(_) => LoginKind::Foreign,
        };

        let login = Self {
            kind,
            user,
            token: None,
            aliases,
            // RabbitMQ ignores the name in EXTERNAL, and the response to its challenge may be a token.
            is_unverified: !matches!(
                (kind, mechanism),
                (LoginKind::Named, _) | (_, Mechanism::Scram(_))
            ),
        };
        let mut login = passwords.into_iter().fold(login, Self::with_password);
        login.user.take_if(|user| user.is_empty());
        login
    }

    /// Adds a password to the login. A token proves only the name of its own subject.
    pub(crate) fn with_password(mut self, password: &[u8]) -> Self {
        let Some(mut token) = Token::find(password) else {
            return self;
        };
        if let Some(user) = &self.user {
            // Beside another name, the token may be that user's password. In MQTT a vhost may come first.
            let readings = [Some(&**user), user.rsplit(':').next()];
            token.may_be_ignored = self.is_unverified
                || !readings
                    .iter()
                    .any(|it| *it == Some("") || *it == token.subject.as_deref());
            self.is_unverified |= !token::proves(password, user);
        }
        self.token.get_or_insert(token);
        self
    }

    /// Marks the login as one for a broker that may ignore its name and its password.
    pub(crate) fn unverified(self) -> Self {
        Self {
            is_unverified: true,
            ..self
        }
    }

    /// Whether the broker would choose the user. RabbitMQ never does for a token beside an empty name.
    fn lacks_user(&self) -> bool {
        let has_token = self.kind == LoginKind::Named && self.token.is_some();
        !has_token && (self.user.is_none() || self.names().any(str::is_empty))
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.user.iter().chain(&self.aliases).map(String::as_str)
    }
}

impl Guard {
    /// Records the user of a login, and checks whether the login may be forwarded.
    pub(crate) fn log_in(&mut self, login: &Login) -> Result<(), Breach> {
        // With EXTERNAL, a name only counts without a certificate (RFC 4422 appendix A).
        let is_certified = login.kind == LoginKind::External && self.names.subject.is_some();
        if let Some(user) = login.user.as_deref().filter(|_| !is_certified) {
            self.names.user = Some(user.into());
            let policy = &self.settings.policy;
            let lacks_certificate = self.names.subject.is_none()
                && login.names().any(|name| policy.needs_certificate_for(name));
            self.names.is_unverified = login.is_unverified || lacks_certificate;
        }
        self.names.token = login.token.clone().map(Box::new);

        let policy = &self.settings.policy;
        let subject = self.presented_subject();
        let is_by_certificate = login.kind == LoginKind::External && subject.is_some();
        let names = || {
            let certified = subject.into_iter().flat_map(certificate_users);
            let of_token = login.token.iter().filter_map(|it| it.subject.as_deref());
            login.names().chain(certified).chain(of_token)
        };

        let is_readable = matches!(
            login.kind,
            LoginKind::Named | LoginKind::Challenged | LoginKind::Anonymous
        );
        if !is_readable && !is_by_certificate {
            self.refuse_remote(LoginRefusal::Unreadable)?;
        } else if names().any(|name| policy.is_local_user(name)) {
            self.refuse_remote(LoginRefusal::LocalUser)?;
        } else if login.lacks_user() && !is_by_certificate {
            self.refuse_remote(LoginRefusal::NoUser)?;
        }

        let is_anonymous = login.kind == LoginKind::Anonymous;
        let form = |names_guest| GuestLogins::one(names_guest, is_anonymous, subject.is_some());
        let guest = match login.kind {
            LoginKind::Unreadable => Some(GuestSign::Unreadable),
            _ if names().any(|name| name == GUEST) => Some(GuestSign::Name(form(true))),
            _ if is_readable && login.lacks_user() => Some(GuestSign::NoName(form(false))),
            _ => None,
        };
        // The broker may have acted on an earlier login.
        self.guest = self.guest.or(guest);
        self.check_guest()?;

        self.login = LoginState::Forwarded(login.kind);
        self.handshake.claim();
        Ok(())
    }

    /// The subject of the client's certificate, if the broker sees it too.
    pub(crate) fn presented_subject(&self) -> Option<&str> {
        self.names
            .subject
            .as_deref()
            .filter(|_| self.settings.policy.has_issuer() && !self.sockets.is_broker_plain)
    }

    /// Checks a response to a challenge. A broker could read an unexpected one as another login.
    pub(crate) fn check_response(&self) -> Result<(), Breach> {
        match self.login {
            LoginState::Forwarded(LoginKind::Challenged) => Ok(()),
            _ => self.refuse_remote(LoginRefusal::Unreadable),
        }
    }

    /// Checks a frame with which a client could skip its login.
    pub(crate) fn check_logged_in(&self) -> Result<(), Breach> {
        match self.login {
            LoginState::Awaited => self.refuse_remote(LoginRefusal::NoUser),
            _ => Ok(()),
        }
    }

    /// Checks bytes that cannot be read and may contain the login.
    pub(crate) fn check_unreadable(&self, from: Side) -> Result<(), Breach> {
        match (from, self.login) {
            (Side::Client, LoginState::Awaited) => self.refuse_remote(LoginRefusal::Unreadable),
            _ => Ok(()),
        }
    }

    /// Refuses the client if `--local-user` applies to it.
    pub(crate) fn refuse_remote(&self, why: LoginRefusal) -> Result<(), Breach> {
        if self.checks_login() {
            return Err(Breach::Login(why));
        }
        Ok(())
    }

    /// The outcome of the login, once the broker has accepted it or sizegate has refused it.
    pub(crate) fn login_outcome(&self) -> Option<LoginOutcome> {
        match self.login {
            LoginState::Refused(why) => Some(LoginOutcome::Refused(why)),
            _ => self.is_accepted().then_some(LoginOutcome::Accepted),
        }
    }

    pub(super) fn checks_login(&self) -> bool {
        self.sockets.checks_login(&self.settings.policy)
    }
}

/// The users that a broker could find in a subject: all of it, or a common name.
fn certificate_users(subject: &str) -> impl Iterator<Item = &str> {
    let attributes = subject.split([',', '+']);
    attributes
        .filter_map(|it| it.strip_prefix("CN="))
        .chain([subject])
}

/// RabbitMQ's default user. Its password is public, so RabbitMQ accepts it only from loopback addresses.
const GUEST: &str = "guest";
