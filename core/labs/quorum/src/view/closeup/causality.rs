//! Recovers the happens-before relation between the operations of a few clients.
//!
//! An operation directly follows its client's previous one, and a read also follows the writes
//! whose values it returned. One operation *happens before* another if a chain of such links leads
//! from the first to the second (Lamport, 1978).
//!
//! For example, if Ann writes, Bob reads her value and Bob then writes, the three form a chain with
//! the Lamport times 1, 2 and 3. A later write by Cyd, who has read nothing, has the time 1. The
//! store itself keeps no Lamport clock; the times follow from the links.

use super::versions::{SentWrites, VersionedValue};
use super::{client_event, recent_events};
use crate::view::quorum_sets::operations::Operations;
use crate::{Message, Process, QuorumEvent};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_runtime::client::{ClientEvent, Outcome};
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;
use shardlab_storage::Key;

/// Later operations are left out of a history.
const MAX_OPERATIONS: usize = 10;

/// A read or a write. Its links are indexes into [`CausalHistory::operations`].
#[derive(Clone, Debug, PartialEq)]
pub struct CausalOperation {
    pub client: NodeId,
    op: u32,
    pub key: Key,
    /// `None` for a read.
    pub written: Option<VersionedValue>,
    /// The values that a read returned, or that the store held for the key after a write.
    /// `None` until then, and for a write that was never acknowledged.
    pub result: Option<Vec<VersionedValue>>,
    /// The earlier operations that this one directly follows.
    pub causes: BTreeSet<usize>,
}

impl CausalOperation {
    /// The value that was written, or those that were read. `None` while a read is unanswered.
    #[must_use]
    pub fn values(&self) -> Option<&[VersionedValue]> {
        self.written.as_ref().map(core::slice::from_ref).or(self.result.as_deref())
    }

    /// The entry for `writer` in the operation's version vector. A read of siblings merges their
    /// vectors.
    #[must_use]
    pub fn counter(&self, writer: NodeId) -> u64 {
        let values = self.values().unwrap_or_default();
        values.iter().filter_map(|value| value.counter(writer)).max().unwrap_or(0)
    }
}

/// Operations in the order in which they began.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CausalHistory {
    pub operations: Vec<CausalOperation>,
}

impl CausalHistory {
    /// Collects the operations that the `clients` began between `since_micros` and the playhead.
    #[must_use]
    pub fn scan(session: &Session, cluster: usize, clients: &[NodeId], since_micros: u64) -> Self {
        let mut history = Self::default();
        let Some(lab) = session.lab_view::<Process>(cluster) else { return history };
        let writes = SentWrites::scan(session, lab.cluster);
        let finished = Operations::scan(session, cluster);
        let returned_values = |client: NodeId, op: u32| {
            let attempt = finished.iter().rfind(|read| read.client == client && read.op == op)?;
            let Message::GetReply { cells, .. } = attempt.reply?.message else { return None };
            Some(writes.siblings(cells))
        };
        let mut stored = BTreeMap::new();
        for event in recent_events(session, lab.cluster) {
            if let SimEventKind::Traced(traced) = &event.kind
                && let Some(QuorumEvent::Stored(record, _)) = traced.get::<Process>()
            {
                stored.insert(record.key.clone(), writes.siblings(&record.cells));
            }
            let client = event.node;
            let is_included = event.at.0 > since_micros && clients.contains(&client);
            match client_event(event).filter(|_| is_included) {
                Some(ClientEvent::Invoked(invocation)) => {
                    let written = writes.written_by(client, invocation.op);
                    history.begin(client, invocation.op, &invocation.key, written);
                }
                Some(ClientEvent::Completed { op, outcome }) => {
                    history.complete(client, *op, outcome, returned_values(client, *op), &stored);
                }
                _ => {}
            }
        }
        history
    }

    fn begin(&mut self, client: NodeId, op: u32, key: &Key, written: Option<VersionedValue>) {
        if self.operations.len() < MAX_OPERATIONS {
            let previous = self.operations.iter().rposition(|earlier| earlier.client == client);
            let causes = BTreeSet::from_iter(previous);
            self.operations.push(CausalOperation {
                client,
                op,
                key: key.clone(),
                written,
                result: None,
                causes,
            });
        }
    }

    fn complete(
        &mut self,
        client: NodeId,
        op: u32,
        outcome: &Outcome,
        returned: Option<Vec<VersionedValue>>,
        stored: &BTreeMap<Key, Vec<VersionedValue>>,
    ) {
        let is_completed = |begun: &CausalOperation| begun.client == client && begun.op == op;
        let Some(index) = self.operations.iter().position(is_completed) else { return };
        let sources = Vec::from_iter(returned.iter().flatten().filter_map(|value| {
            self.operations[..index].iter().position(|write| write.written.as_ref() == Some(value))
        }));
        let operation = &mut self.operations[index];
        operation.causes.extend(sources);
        if operation.written.is_none() {
            operation.result = returned;
        } else if matches!(outcome, Outcome::Written(_)) {
            operation.result = stored.get(&operation.key).cloned();
        }
    }

    fn causes(&self, index: usize) -> impl Iterator<Item = usize> {
        self.operations
            .get(index)
            .into_iter()
            .flat_map(|operation| operation.causes.iter().copied())
    }

    /// The operation itself, and all that happened before it.
    #[must_use]
    pub fn past(&self, index: usize) -> BTreeSet<usize> {
        self.causes(index).flat_map(|cause| self.past(cause)).chain([index]).collect()
    }

    /// One more than the highest time among the operation's causes.
    #[must_use]
    pub fn lamport_time(&self, index: usize) -> u64 {
        1 + self.causes(index).map(|cause| self.lamport_time(cause)).max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::view::closeup::tests::session_at;

    #[test]
    fn only_a_read_links_the_writes_of_two_clients() {
        let text = "network latency 10ms\nquorum 3 nodes\nat 100ms c1: put x 1\n\
                    at 300ms c2: get x\nat 500ms c2: put x 2\nat 700ms c3: put x 3\nend 1s";
        let session = session_at(text, 900);
        let everyone = Vec::from_iter(session.lab_view::<Process>(0).unwrap().cluster.nodes());
        let history = CausalHistory::scan(&session, 0, &everyone, 0);
        assert_eq!([0, 1, 2, 3].map(|index| history.lamport_time(index)), [1, 2, 3, 1]);
        assert_eq!(history.past(2), BTreeSet::from([0, 1, 2]));
    }
}
