//! The rates of hits, refusals, retries and the like, counted in the last second of the trace.
//!
//! A metric is a total since the start of the run, whereas the picture shows what each node is
//! doing now. So this module scans the end of the trace, classifies each event, and divides the
//! counts by the time that the scan covers. For example, 30 hits in a window of half a second are
//! 60 hits per second.

use crate::parts::Tally;
use crate::view::inspect::activity::Window;
use crate::view::waterfall::{Event, sent, traced};
use crate::{Message, Process, SqlEvent};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;
use shardlab_sql::shard::ShardRequest;

/// Something that a node has done to a request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Counted {
    /// An outcome that a part reports, such as a cache hit or a refusal.
    Part(Tally),
    /// A read that a shard answered from memory.
    MemoryRead,
    /// A read for which a shard needed its disk.
    DiskRead,
}

/// The recent rates of the nodes of one cluster, per second.
#[derive(Default)]
pub(super) struct Tallies {
    rates: BTreeMap<(NodeId, Counted), u64>,
}

impl Tallies {
    /// Counts the events of the window that ends at the playhead.
    pub(super) fn recent(session: &Session, cluster: usize) -> Self {
        let Window { seqs, covered_micros } = Window::ending_now(session);
        let nodes = session.cluster_nodes::<Process>(cluster);
        let mut rates = BTreeMap::<_, u64>::new();
        for event in session.trace().since(seqs.start).take(seqs.len()) {
            let counted = match &event.kind {
                _ if !nodes.contains(event.node) => None,
                SimEventKind::Sent { message, .. } => {
                    message.get::<Process>().and_then(classify_message)
                }
                SimEventKind::Traced(traced) => traced.get::<Process>().and_then(classify_event),
                _ => None,
            };
            if let Some(counted) = counted {
                *rates.entry((event.node, counted)).or_default() += 1;
            }
        }
        for count in rates.values_mut() {
            *count = *count * 1_000_000 / covered_micros;
        }
        Self { rates }
    }

    pub(super) fn rate(&self, node: NodeId, counted: Counted) -> u64 {
        self.rates.get(&(node, counted)).copied().unwrap_or(0)
    }

    /// The rate summed over all nodes.
    pub(super) fn total_rate(&self, counted: Counted) -> u64 {
        self.rates.iter().filter(|((_, other), _)| *other == counted).map(|(_, rate)| rate).sum()
    }
}

/// The machine that has received all the recent flushes of `workers`, and little else.
///
/// The picture labels that machine's rate with the size of a flush, as in "2/s of +30 each". The
/// label would be false if the flushes were divided among machines, or if most requests were not
/// flushes.
///
/// A worker sends its flush to a gateway, which then calls the shard. The client's name links the
/// two messages.
pub(super) fn flush_target(
    session: &Session,
    cluster: usize,
    workers: &[NodeId],
) -> Option<NodeId> {
    let Window { seqs, .. } = Window::ending_now(session);
    let nodes = session.cluster_nodes::<Process>(cluster);
    let events = session.trace().since(seqs.start).take(seqs.len());
    let mut flushing_clients = BTreeSet::new();
    let (mut flushed_to, mut asked_by_others) = (Vec::new(), Vec::new());
    for event in events.filter(|event| nodes.contains(event.node)) {
        match (&event.kind, sent(event)) {
            (_, Some(Message::Statement(request))) if workers.contains(&event.node) => {
                flushing_clients.insert(&*request.client);
            }
            (SimEventKind::Sent { to, .. }, Some(Message::Shard(_, call))) => {
                if !flushing_clients.contains(&*call.context.txn.client) {
                    asked_by_others.push(*to);
                } else if matches!(
                    call.request,
                    ShardRequest::Modify(_) | ShardRequest::Write { .. }
                ) {
                    flushed_to.push(*to);
                }
            }
            _ => {}
        }
    }
    let target = *flushed_to.first()?;
    let is_only_target = flushed_to.iter().all(|node| *node == target);
    let other_calls = asked_by_others.iter().filter(|node| **node == target).count();
    (is_only_target && other_calls < flushed_to.len()).then_some(target)
}

/// Whether a client sends a retry in this event.
pub(super) fn is_retry(event: &Event) -> bool {
    traced(event).and_then(classify_event) == Some(Counted::Part(Tally::Retry))
}

/// The outcome that a message reveals about its sender, if any.
fn classify_message(message: &Message) -> Option<Counted> {
    match message {
        Message::Part(_, payload) => payload.tally().map(Counted::Part),
        Message::ShardReply(reply) => {
            Some(if reply.memory_hit? { Counted::MemoryRead } else { Counted::DiskRead })
        }
        _ => None,
    }
}

/// The outcome that a part has recorded in a trace event, if any.
fn classify_event(event: &SqlEvent) -> Option<Counted> {
    let SqlEvent::Part(_, payload) = event else { return None };
    payload.tally().map(Counted::Part)
}
