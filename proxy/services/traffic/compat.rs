//! Released methods that sizegate itself no longer uses.

use gate::internal::{JudgedMessage, SetBy, set_by};
use gate::policy::{AddressSyntax, ByteSize, Limit};
use gate::{LargeMessage, Limits, Meter, Refusal, VerdictKind};

use super::{ConnectionFields, ConnectionTraffic, NotedMessage, SampledMessage, Traffic};

impl Traffic {
    /// The meter for the next turn of a connection.
    #[inline]
    pub fn meter(&self, connection: &mut ConnectionTraffic) -> Meter {
        Meter {
            noted_from: self.begin_sampling(connection),
            ..Meter::default()
        }
    }

    /// Notes a message that may be one of the largest. This is for programs that call [`gate::Gate::step`], which
    /// chooses and copies such messages itself.
    pub fn note(
        &self,
        connection: &mut ConnectionTraffic,
        fields: &ConnectionFields<'_>,
        large: &LargeMessage,
        limits: Option<&Limits>,
    ) {
        let sampler = &mut connection.sampler;
        sampler.count_foreign(large.direction, large.size, &self.sampling);
        self.add_sample(connection, fields, sample_of(large, limits));
    }

    /// Adds a message over its limit.
    pub fn refused(&self, fields: &ConnectionFields<'_>, refusal: &Refusal) {
        self.add_oversized(NotedMessage::refused(fields, refusal), refusal.verdict);
    }

    /// The messages that were refused in the last hour, the newest first.
    #[deprecated = "it also lists the messages of a dry run; use `sizegate top --json`"]
    pub fn latest_refused(&self) -> Vec<NotedMessage> {
        Vec::from_iter(
            self.latest_oversized()
                .into_iter()
                .map(|entry| entry.message),
        )
    }
}

/// The sample for a report, which lacks the limit. It is looked up again.
fn sample_of(large: &LargeMessage, limits: Option<&Limits>) -> SampledMessage {
    let direction = large.direction;
    let size = large.size;
    let address = large.address.as_bytes();
    let Some(limits) = limits else {
        return SampledMessage {
            direction,
            size,
            set_by: SetBy::Other,
            address: large.address.clone(),
            limit: Limit::new(ByteSize(0), ""),
            verdict: VerdictKind::Allowed,
            syntax: AddressSyntax::Name,
            is_verified: true,
            has_own_id: true,
        };
    };

    let mut limit = limits.measure(direction, address, size);
    if !limit.allows(size) {
        // The gate has allowed it, so it has known more of the address, such as the queue of a delivery.
        limit = limits.largest(direction);
    }
    SampledMessage::new(&JudgedMessage {
        direction,
        size,
        address,
        set_by: set_by(limits.policy(), direction, &limit.rule),
        verdict: VerdictKind::Allowed,
        limit,
        limits,
    })
}
