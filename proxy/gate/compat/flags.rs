//! A released macro that sizegate no longer uses. It gets no further flags.

/// Appends the declarations of two flags to the input of a macro.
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
