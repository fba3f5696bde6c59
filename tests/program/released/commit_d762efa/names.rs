//! The public names that were later renamed or moved.

mod root {
    use sizegate::{gate, policy, protocols};
}

mod cli {
    use sizegate::cli::{Admin, LimitSpecError, SizeError, Stop, Stream, group_spec, limit_spec};
}

mod config {
    use sizegate::config::{OnUnknown, ProtocolChoice};
}

mod gate {
    use sizegate::gate::Opaque;
}

mod lifecycle {
    use sizegate::lifecycle::{Certificates, Hangups, Outcome, Patience, Stage};
}

mod listen {
    use sizegate::listen::{Beginning, Door, Guest, Sharing, Unwelcome, beginning, welcome};
}

mod amqp10 {
    use sizegate::protocols::amqp10::OnOpaque;
}

mod relay {
    use sizegate::relay::{Census, Shared};
}

mod telemetry {
    use sizegate::telemetry::{Active, Closed, Format, Log, Who, broke, ending};
}

mod transport {
    use sizegate::transport::{Origin, Stream, Tls};
}

mod descriptors {
    use sizegate::transport::descriptors::{Reserve, Use};
}

mod upstream {
    use sizegate::upstream::Entry;
}

mod certs {
    use certs::{
        Client, ClientFiles, Error, Fault, Found, Identity, Phase, Role, Server, ServerFiles, Trust,
    };
}
