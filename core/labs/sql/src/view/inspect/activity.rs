//! The current load on the shards and the rows that jobs are copying, for the cluster diagram.
//!
//! Both are read from the requests in the last second of the trace, so that they cost nothing
//! unless the page asks for them.

use crate::{Message, Process};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::session::{MessageClass, Session};
use shardlab_sharding::display::group_name;
use shardlab_sim::SimEventKind;
use shardlab_sql::shard::ShardRequest;

pub(super) const WINDOW_MICROS: u64 = 1_000_000;
/// Shortens the window under heavy load, which bounds the cost of a refresh.
const MAX_SCANNED_EVENTS: u32 = 20_000;

/// The requests of the last second.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ActivityView {
    pub flows: Vec<FlowView>,
    pub row_copies: Vec<RowCopyView>,
}

/// The rate at which one node sends requests to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FlowView {
    pub from: NodeId,
    pub to: NodeId,
    /// The shard addressed; `None` for statements and for requests to parts, such as caches.
    pub shard: Option<usize>,
    pub requests_per_second: u64,
}

/// The requests that one `FlowView` counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Link {
    from: NodeId,
    to: NodeId,
    shard: Option<usize>,
}

/// One copy of a shard call.
struct Transmission {
    at: Time,
    link: Link,
}

/// The part of one shard call that lies within the window.
#[derive(Default)]
struct ObservedCall {
    transmissions: Vec<Transmission>,
    answered_by: Option<NodeId>,
}

impl ObservedCall {
    /// The link to the replica that has answered the call, or else to the one that is expected to.
    ///
    /// A gateway cannot tell a busy leader from a dead one, so it broadcasts a slow call to all
    /// replicas. The followers merely reject their copies, which are therefore no load. A call of
    /// which the window has only broadcasts began earlier, and does not count again.
    fn serving_link(&self) -> Option<Link> {
        let mut attempts = self.transmissions.chunk_by(|first, second| first.at == second.at);
        let last_unicast = attempts.rfind(|copies| copies.len() == 1)?.first()?;
        let answered =
            self.transmissions.iter().rfind(|copy| Some(copy.link.to) == self.answered_by);
        Some(answered.unwrap_or(last_unicast).link)
    }
}

/// A link over which a job has recently copied rows, to or from a gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RowCopyView {
    pub from: String,
    pub to: String,
    /// `None` on the way to the gateway.
    pub target: Option<ImportTarget>,
}

/// The shard that imports the rows of a resharding or a backfill, and the name of its group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct ImportTarget {
    pub shard: usize,
    pub group: String,
}

/// A `RowCopyView` whose nodes have yet to be named.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RowCopy {
    from: NodeId,
    to: NodeId,
    target: Option<ImportTarget>,
}

/// The trace events from which the activity is computed.
pub(super) struct Window {
    pub(super) seqs: Range<u32>,
    /// The time that the events cover. It is below one second if there are too many of them.
    pub(super) covered_micros: u64,
}

impl Window {
    pub(super) fn ending_now(session: &Session) -> Self {
        let now = session.now();
        // One more event than is scanned reveals whether the second has too many.
        let Range { start: full_start, end } =
            session.seqs_of_last(Duration(WINDOW_MICROS), MAX_SCANNED_EVENTS + 1);
        let start = full_start.max(end.saturating_sub(MAX_SCANNED_EVENTS));
        let is_shortened = start > full_start;
        let covered_micros = match session.trace().get(start) {
            Some(oldest) if is_shortened => now.since(oldest.at).0.max(1),
            _ => WINDOW_MICROS,
        };
        Self { seqs: start..end, covered_micros }
    }
}

/// The activity of the last second.
#[must_use]
pub fn activity_view(session: &Session, cluster: usize) -> ActivityView {
    let Window { seqs, covered_micros } = Window::ending_now(session);
    let nodes = session.cluster_nodes::<Process>(cluster);
    let mut counts = BTreeMap::<Link, u64>::new();
    let mut copies = BTreeSet::new();
    let mut calls = BTreeMap::<_, ObservedCall>::new();
    let mut seen_statements = BTreeSet::new();
    for event in session.trace().since(seqs.start).take(seqs.len()) {
        let SimEventKind::Sent { to, message, .. } = &event.kind else { continue };
        if !nodes.contains(event.node) {
            continue;
        }
        let Some(message) = message.get::<Process>() else { continue };
        // A client retransmits a slow statement, which would make an outage look like more load.
        if let Message::Statement(request) = message
            && !seen_statements.insert((event.node, request.connection, request.seq))
        {
            continue;
        }
        if let Message::ShardReply(reply) = message {
            calls.entry((*to, reply.id)).or_default().answered_by.get_or_insert(event.node);
        }
        let link = Link { from: event.node, to: *to, shard: None };
        let Message::Shard(group, call) = message else {
            let is_from_application = matches!(message, Message::Statement(_) | Message::Part(..));
            // Filling a cache after a miss is `Data`, and part of a read that has been counted.
            let is_request = matches!(message.class(), MessageClass::Request);
            if is_from_application && is_request {
                *counts.entry(link).or_default() += 1;
            }
            continue;
        };
        // Lock waits are not further load.
        if !matches!(call.request, ShardRequest::AwaitLock(_)) {
            let link = Link { shard: Some(call.shard.index()), ..link };
            let observed = calls.entry((event.node, call.id)).or_default();
            observed.transmissions.push(Transmission { at: event.at, link });
        }
        copies.extend(match call.request {
            // Exported rows flow against the direction of the request.
            ShardRequest::Export { .. } => {
                Some(RowCopy { from: *to, to: event.node, target: None })
            }
            ShardRequest::Import(_) | ShardRequest::Backfill(_) => {
                let target =
                    Some(ImportTarget { shard: call.shard.index(), group: group_name(*group) });
                Some(RowCopy { from: event.node, to: *to, target })
            }
            _ => None,
        });
    }
    for link in calls.values().filter_map(ObservedCall::serving_link) {
        *counts.entry(link).or_default() += 1;
    }
    let flows = counts.into_iter().map(|(Link { from, to, shard }, count)| FlowView {
        from,
        to,
        shard,
        requests_per_second: count * 1_000_000 / covered_micros,
    });
    let row_copies = copies.into_iter().map(|RowCopy { from, to, target }| RowCopyView {
        from: session.node_name(from),
        to: session.node_name(to),
        target,
    });
    ActivityView { flows: flows.collect(), row_copies: row_copies.collect() }
}
