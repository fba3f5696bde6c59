//! The jobs of a session in a shutdown: whether it has any, and the flows that stop further ones.
//!
//! A link without credit keeps its unsettled deliveries, whereas a detach would return them.

use parsers::amqp10::Flow;

use super::super::connection::Context;
use super::super::dynamic_nodes::DynamicNodes;
use super::super::link::Link;
use super::super::store::LinkKey;
use super::Session;
use crate::contract::Side;
use crate::guard::StopScope;

impl Session {
    /// Whether the broker waits for the client's outcome of a delivery.
    pub(in super::super) fn has_open_jobs(&self) -> bool {
        self.jobs.is_any_surely_open()
    }

    /// Whether the broker may count a delivery as open. An outcome in a transaction can be undone.
    pub(in super::super) fn may_return_jobs(&self, link: &Link) -> bool {
        !self.jobs.is_empty() || self.is_open() && link.is_control()
    }

    /// Whether the client holds or expects jobs on a link, from a node that may outlast the connection.
    pub(in super::super) fn has_worker(&self, link: &Link) -> bool {
        let holds_jobs = self.has_open_jobs() && link.carries_jobs() && !link.is_dynamic();
        self.is_open() && (link.expects_lasting_jobs() || holds_jobs)
    }

    /// Whether the broker may still deliver such a job on a link.
    pub(in super::super) fn may_get_jobs(&self, link: &Link) -> bool {
        self.is_open() && link.expects_lasting_jobs() && link.may_deliver()
    }

    /// Its links on which a shutdown may have to wait.
    pub(in super::super) fn active_links(&self) -> impl Iterator<Item = LinkKey> {
        let may_have_job = |link: &Link| !self.jobs.is_empty() && link.sender() == Side::Broker;
        let active = self
            .links
            .iter()
            .filter(move |(_, link)| link.is_active() || may_have_job(link));
        active.map(|(key, _)| key)
    }

    /// The link of a key that may be outdated.
    pub(in super::super) fn find_link(&self, key: LinkKey) -> Option<&Link> {
        self.links.find(key)
    }

    /// Adds the nodes that the broker has created for its links.
    pub(in super::super) fn list_dynamic(&self, nodes: &mut DynamicNodes) {
        self.open_links().for_each(|link| nodes.learn(link));
    }

    /// Marks the links that receive from these nodes.
    pub(in super::super) fn mark_dynamic(&mut self, nodes: &DynamicNodes) {
        self.links.values_mut().for_each(|link| nodes.mark(link));
    }

    /// Takes the broker's credit back, and returns whether that was possible. A flow needs the begin of both sides.
    pub(in super::super) fn stop(&mut self, scope: StopScope, cx: &mut Context<'_>) -> bool {
        if !self.has_begun(Side::Broker) || !self.is_open() {
            return !self.open_links().any(Link::may_deliver);
        }
        let links = self.links.values_mut();
        let meant = links.filter(|link| scope == StopScope::All || link.expects_lasting_jobs());
        for stop in Vec::from_iter(meant.filter_map(Link::stop)) {
            self.send_flow(Side::Broker, stop, None, cx);
        }
        true
    }

    /// Records a flow of the broker, which may confirm a stop.
    pub(in super::super) fn track_stop(&mut self, flow: &Flow) {
        if let Some(key) = flow
            .handle
            .and_then(|handle| self.key(Side::Broker, handle))
        {
            self.links[key].track_stop(flow);
        }
    }

    /// Whether a shutdown keeps the link fields of a flow from the other side. The client must grant no credit for jobs,
    /// and must not see the answer to a stop.
    pub(super) fn hides_link_of(&self, from: Side, flow: &Flow) -> bool {
        let key = flow.handle.and_then(|handle| self.key(from, handle));
        key.map(|key| &self.links[key]).is_some_and(|link| {
            link.is_stopped() || from == Side::Client && link.expects_lasting_jobs()
        })
    }

    /// Its links, unless a side has ended the session.
    fn open_links(&self) -> impl Iterator<Item = &Link> {
        self.links.values().take_while(|_| self.is_open())
    }

    fn is_open(&self) -> bool {
        !self.is_ended(Side::Client) && !self.is_ended(Side::Broker)
    }
}
