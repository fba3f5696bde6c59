//! How far a shutdown has cut a client off from its jobs, in both kinds of AMQP.

/// What a shutdown has done to the jobs of one connection.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct JobSupply {
    stage: SupplyStage,
    has_skipped_job: bool,
}

/// The stage of one connection. It only moves to the right.
///
/// ```text
///       WatchForWorkers            WithholdJobs, or a request for jobs
/// Open -----------------> Watched ------------------------------------> Withheld
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum SupplyStage {
    #[default]
    Open,
    /// No further request for jobs of a lasting queue reaches the broker.
    Watched,
    /// The client is a worker, whose consumers of lasting queues have been asked to stop.
    Withheld,
}

impl JobSupply {
    pub(crate) fn watch(&mut self) {
        self.stage = self.stage.max(SupplyStage::Watched);
    }

    pub(crate) fn withhold(&mut self) {
        self.stage = SupplyStage::Withheld;
    }

    /// Records a job that the broker has delivered, and that the client has not been sent.
    pub(crate) fn job_skipped(&mut self) {
        self.has_skipped_job = true;
    }

    #[inline]
    pub(crate) fn is_open(self) -> bool {
        self.stage == SupplyStage::Open
    }

    pub(crate) fn is_watched(self) -> bool {
        self.stage == SupplyStage::Watched
    }

    #[inline]
    pub(crate) fn is_withheld(self) -> bool {
        self.stage == SupplyStage::Withheld
    }

    /// Whether the close returns a job that the client has never seen.
    pub(crate) fn has_skipped_job(self) -> bool {
        self.has_skipped_job
    }
}

/// The consumers that sizegate stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopScope {
    /// Those with acknowledgements on a lasting queue. The client still receives from the others.
    Jobs,
    /// The client receives nothing more, so a delivery without an acknowledgement would be lost.
    All,
}
