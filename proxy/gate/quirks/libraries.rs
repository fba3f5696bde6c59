//! The AMQP libraries that need special treatment, by the product and the version that they announce.

use crate::text::cut;

/// The product and the version in a client's properties.
#[derive(Debug)]
pub(crate) struct Library {
    /// Both for the log, such as `py-amqp 5.3.1`.
    name: Box<str>,
    quirks: LibraryQuirks,
}

/// How a library differs from most others.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LibraryQuirks {
    pub(crate) nack_handling: NackHandling,
    /// Whether each publish waits for its confirm, as in aiormq, below aio-pika and FastStream.
    pub(crate) awaits_confirms: bool,
    /// Whether it reports a commit that fails with `amqp:transaction:rollback` as "in doubt", and one that fails with
    /// any other condition as rolled back.
    pub(crate) doubts_rollbacks: bool,
}

/// What an AMQP 0-9-1 library does with basic.nack, if that is not to report it to the application.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum NackHandling {
    /// As far as sizegate knows, it reports the nack.
    #[default]
    Reports,
    /// py-amqp. kombu, Celery and oslo.messaging above it take a nack for a broken connection and try again.
    Retries,
    /// Before 5.4.2, py-amqp retries too. After a close, these versions reopen the channel without confirm.select, and
    /// would wait for a confirm for ever. So sizegate selects the confirms for them.
    RetriesAndForgetsConfirms,
    /// php-amqplib ignores a nack unless the application has set a handler.
    Ignores,
}

impl Library {
    pub(crate) fn new(product: &[u8], version: Option<&[u8]>) -> Self {
        let product = String::from_utf8_lossy(product);
        let version = String::from_utf8_lossy(version.unwrap_or_default());
        let name = format!("{} {}", cut(&product, MAX_PART), cut(&version, MAX_PART));
        Self {
            name: name.trim_end().into(),
            quirks: LibraryQuirks::of(&product, &version),
        }
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn quirks(&self) -> LibraryQuirks {
        self.quirks
    }
}

impl LibraryQuirks {
    fn of(product: &str, version: &str) -> Self {
        let nack_handling = match product {
            "py-amqp" if numbers(version) >= PY_AMQP_KEEPS_CONFIRMS => NackHandling::Retries,
            "py-amqp" => NackHandling::RetriesAndForgetsConfirms,
            "AMQPLib" | "php-amqplib" => NackHandling::Ignores,
            _ => NackHandling::Reports,
        };
        Self {
            nack_handling,
            awaits_confirms: product == "aiormq",
            doubts_rollbacks: product.split(' ').next() == Some("QpidJMS"),
        }
    }
}

/// The three numbers of a version. One that is missing or has a suffix, as in `5.4.2rc1`, counts as 0.
fn numbers(version: &str) -> [u32; 3] {
    let mut parts = version.split('.').map(|part| part.parse().unwrap_or(0));
    std::array::from_fn(|_| parts.next().unwrap_or(0))
}

/// The first version of py-amqp that selects confirms again on a reopened channel.
const PY_AMQP_KEEPS_CONFIRMS: [u32; 3] = [5, 4, 2];
/// The bytes that are kept of the product, and of the version.
const MAX_PART: usize = 64;
