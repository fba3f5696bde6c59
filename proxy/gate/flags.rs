//! The flags whose values reach gates unchanged. All other flags, and the form of a declaration, are in `cli/flags.rs`.

use crate::policy::rules::subject::AmqpSize;

/// Appends these flags to the input of a macro. So the program can derive their parser, which this crate cannot.
#[doc(hidden)]
#[macro_export]
macro_rules! with_gate_flags {
    ($declare:ident $($others:tt)*) => { $declare! { $($others)*
        ["connections", Scope::CommandLine]

        /// a user that may only log in from a loopback address, such as RabbitMQ's guest. All other clients must
        /// then log in with a readable user name. Repeatable
        #[argh(option, arg_name = "NAME", from_str_fn(values::user))]
        local_user: Vec<String>,

        ["limits", Scope::LimitsFile]

        /// which bytes of an AMQP 0-9-1 message count as its size: the body with its properties, or only the body
        /// [default: message]
        #[argh(option, arg_name = "message|body", default = "AmqpSize::Message", from_str_fn(values::amqp_size))]
        amqp_size: AmqpSize,
    } };
}

macro_rules! declare_fields {
    ($([$($section:tt)*] $($(#[$attribute:meta])+ $field:ident: $kind:ty,)+)+) => {
        /// The values in force. A policy that is made without a command line has the default of each type.
        #[derive(Clone, Debug, Default)]
        #[allow(missing_docs, reason = "the help describes each flag")]
        pub struct GateFlags { $($(pub $field: $kind,)+)+ }
    };
}
with_gate_flags!(declare_fields);
