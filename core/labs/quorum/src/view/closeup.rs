//! The view model of a cluster's close-up: every node's copies of a few keys, its hints and its
//! beliefs about its peers. `requests` adds the latest operations, `versions` gives each value its
//! version, `causality` orders operations by happens-before, and `wording` finds the labels.
//!
//! A leaderless store has no single value of a key, only copies that may disagree. The view
//! therefore lists a key replica by replica. For example, after a write of `x = 2` that n3 missed,
//! n1 and n2 show 2 and n3 still shows 1, marked as out of date. Once a read has repaired n3, its
//! copy shows 2 with the origin "repaired". No node stores that origin, so it is found in the
//! trace.

mod causality;
mod requests;
mod versions;
mod wording;

pub use causality::{CausalHistory, CausalOperation};
pub use requests::{BackwardRead, ClearedBy, Tally, TallyState};
pub use versions::VersionedValue;

use crate::system::message::ReplicationReason;
use crate::system::record::{Cells, digest};
use crate::view::inspect::{self, hints_on, node_config, records};
use crate::view::quorum_sets::operations::{MAX_SCANNED_EVENTS, Operations};
use crate::{Process, QuorumEvent};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_runtime::client::ClientEvent;
use shardlab_runtime::client::display::LatestRequest;
use shardlab_runtime::lab::{self, ClusterView, TraceEvent};
use shardlab_runtime::session::Session;
use shardlab_sim::{Event, SimEventKind};
use shardlab_storage::{CowMap, Key, Value};
use versions::SentWrites;

/// The most keys that a close-up shows.
pub const MAX_KEYS: usize = 4;
const MAX_LABELLED_MESSAGES: usize = 64;
const MAX_LISTED_HINTS: usize = 2;
const MAX_LISTED_VALUES: usize = 32;

type Nodes<'w> = ClusterView<'w, Process>;
type Events<'t> = [&'t Event<lab::Process>];

/// The details of one cluster at the playhead.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct ClusterCloseup {
    /// Conflicts are resolved by timestamp, instead of being kept as siblings.
    pub is_last_write_wins: bool,
    /// At most [`MAX_KEYS`], sorted by name so that they keep their places.
    pub keys: Vec<KeyCopies>,
    pub has_more_keys: bool,
    pub nodes: Vec<NodeDetails>,
    /// The latest write or, if a read came last, the write of its key that preceded it.
    pub write: Option<Tally>,
    /// Set only if the operation that began last is a read.
    pub read: Option<Tally>,
    /// The write had succeeded before the read began, so that an overlap of their sets matters.
    pub read_follows_write: bool,
    /// The latest operation of each client.
    pub requests: BTreeMap<NodeId, LatestRequest>,
    /// The value that a client's latest operation writes, if it is a write.
    pub latest_writes: BTreeMap<NodeId, VersionedValue>,
    pub backward_read: Option<BackwardRead>,
    /// By the sequence number of the send. Gossip has an empty label.
    pub message_labels: BTreeMap<u32, String>,
    /// The first distinct values that clients wrote, in order.
    pub written_values: Vec<String>,
    /// A sentence about an acknowledged write that is gone.
    pub lost_write: Option<String>,
    /// How much faster than true time each node's clock runs, in parts per million.
    pub clock_drift_ppm: BTreeMap<NodeId, i32>,
}

/// One key, and its copy on each of its replicas.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct KeyCopies {
    pub key: String,
    pub copies: BTreeMap<NodeId, StoredCopy>,
}

/// One replica's record of a key.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StoredCopy {
    /// The concurrent values. Empty if the replica has no record.
    pub siblings: Vec<VersionedValue>,
    /// Another replica has replaced one of these values, or has a record whereas this one has none.
    /// A value that is merely concurrent with another is not behind.
    pub is_behind: bool,
    /// The record's hash in the Merkle tree; `None` if this replica has no record.
    pub digest: Option<u64>,
    /// How the record arrived, unless it came directly from a write.
    pub origin: Option<&'static str>,
}

/// The state of a storage node apart from its records.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NodeDetails {
    pub id: NodeId,
    /// Labels of the first few hints.
    pub hints: Vec<String>,
    /// Counts all hints, including those without a label.
    pub hint_count: usize,
    /// The replicas that have yet to acknowledge a write which this node coordinates, and that have
    /// no hint here. The node knows of them only in its memory.
    pub awaited_replicas: BTreeSet<NodeId>,
    /// In the order of the nodes. Empty while this node is down.
    pub beliefs: Vec<PeerBelief>,
}

pub use crate::system::node::PeerBelief;

/// Describes a cluster. If it has too many keys to show, the `preferred_keys` are among those shown.
#[must_use]
pub fn cluster(
    session: &Session,
    cluster: usize,
    preferred_keys: &[&str],
    cleared_by: ClearedBy,
) -> Option<ClusterCloseup> {
    let lab = session.lab_view::<Process>(cluster)?;
    let (nodes, config) = (lab.cluster, node_config(lab.cluster)?);
    let events = recent_events(session, nodes);
    let operations = Operations::scan_with_pending(session, cluster);
    let writes = SentWrites::scan(session, nodes);
    let members: BTreeSet<NodeId> = config.layout.nodes().collect();
    let mut keys = candidate_keys(nodes, &events, preferred_keys);
    let has_more_keys = keys.len() > MAX_KEYS;
    keys.truncate(MAX_KEYS);
    keys.sort_unstable();
    // Only last-write-wins discards a write by its timestamp. Version vectors keep siblings.
    let discarded =
        if config.spec.lww { requests::discarded_write(nodes, &operations.finished) } else { None };
    let lost_from_disks = (lab.metrics.common.ledger.lost() > 0)
        .then(|| "An acknowledged write has been lost.".into());
    let mut closeup = ClusterCloseup {
        is_last_write_wins: config.spec.lww,
        keys: keys.iter().filter_map(|key| key_copies(nodes, key, &events, &writes)).collect(),
        has_more_keys,
        nodes: members.iter().map(|id| node_details(nodes, *id, &members)).collect(),
        message_labels: message_labels(session, nodes),
        clock_drift_ppm: nodes.nodes().map(|node| (node, nodes.drift_ppm(node))).collect(),
        written_values: written_values(&events),
        lost_write: discarded.or(lost_from_disks),
        ..ClusterCloseup::default()
    };
    closeup.add_requests(&events, &operations.finished, &writes);
    closeup.add_tallies(nodes, &events, &operations, cleared_by);
    Some(closeup)
}

/// The label of the message that the event `send_seq` sent, even if it is no longer in flight.
#[must_use]
pub fn sent_label(session: &Session, cluster: usize, send_seq: u32) -> Option<String> {
    let nodes = session.lab_view::<Process>(cluster)?.cluster;
    let SimEventKind::Sent { message, .. } = &session.trace().get(send_seq)?.kind else {
        return None;
    };
    Some(wording::message(message.get::<Process>()?, nodes))
}

/// The Merkle trees of a cluster, compared pair by pair.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TreeComparisons {
    /// The full names of all storage nodes.
    pub nodes: Vec<String>,
    /// The pairs that share a stored key. A pair without differing leaves has equal trees.
    pub pairs: Vec<inspect::MerkleDiffView>,
}

/// Returns `None` if there are too many records to compare.
#[must_use]
pub fn tree_comparisons(session: &Session, cluster: usize) -> Option<TreeComparisons> {
    let nodes = session.lab_view::<Process>(cluster)?.cluster;
    let config = node_config(nodes)?;
    Some(TreeComparisons {
        nodes: config.layout.nodes().map(|node| nodes.node_table().name(node)).collect(),
        pairs: inspect::merkle_comparisons(nodes)?,
    })
}

/// The cluster's traced events and faults before the playhead, oldest first.
fn recent_events<'t>(session: &'t Session, nodes: Nodes<'_>) -> Vec<&'t Event<lab::Process>> {
    let trace = session.trace();
    let seqs = trace.recent(session.playback_run().world.next_event_seq(), MAX_SCANNED_EVENTS);
    let events = trace.since(seqs.start).take(seqs.len());
    events
        .filter(|event| {
            matches!(event.kind, SimEventKind::Traced(_) | SimEventKind::Fault(_))
                && nodes.contains(event.node)
        })
        .collect()
}

fn client_event(event: &Event<lab::Process>) -> Option<&ClientEvent> {
    match &event.kind {
        SimEventKind::Traced(TraceEvent::Client(step)) => Some(step),
        _ => None,
    }
}

fn first_distinct<T: PartialEq>(items: impl Iterator<Item = T>, limit: usize) -> Vec<T> {
    let mut distinct = Vec::new();
    for item in items {
        if distinct.len() == limit {
            break;
        }
        if !distinct.contains(&item) {
            distinct.push(item);
        }
    }
    distinct
}

/// Up to one key more than can be shown, the most relevant first.
fn candidate_keys<'a>(
    nodes: Nodes<'a>,
    events: &Events<'a>,
    preferred: &[&'a str],
) -> Vec<&'a str> {
    let requested = events.iter().rev().filter_map(|event| match client_event(event)? {
        ClientEvent::Invoked(invocation) => Some(invocation.key.text()),
        _ => None,
    });
    let stores = nodes.nodes().filter_map(|node| records(nodes, node));
    let stored = stores.flat_map(CowMap::iter).map(|record| record.key.text());
    first_distinct(preferred.iter().copied().chain(requested).chain(stored), MAX_KEYS + 1)
}

fn written_values(events: &Events<'_>) -> Vec<String> {
    let values = events.iter().filter_map(|event| match client_event(event)? {
        ClientEvent::Invoked(invocation) => invocation.value.as_ref(),
        _ => None,
    });
    let values = values.filter(|value| **value != Value::Tombstone);
    first_distinct(values.map(wording::value), MAX_LISTED_VALUES)
}

fn message_labels(session: &Session, nodes: Nodes<'_>) -> BTreeMap<u32, String> {
    let in_flight = session.playback_run().world.in_flight();
    let labels = in_flight.filter(|sent| nodes.contains(sent.from)).filter_map(|sent| {
        Some((sent.send_seq, wording::message(sent.message.get::<Process>()?, nodes)))
    });
    labels.take(MAX_LABELLED_MESSAGES).collect()
}

fn stored_cells<'w>(nodes: Nodes<'w>, node: NodeId, key: &Key) -> Option<&'w Cells> {
    Some(&records(nodes, node)?.get(key).filter(|record| record.key == *key)?.cells)
}

fn key_copies(
    nodes: Nodes<'_>,
    text: &str,
    events: &Events<'_>,
    writes: &SentWrites<'_>,
) -> Option<KeyCopies> {
    let (key, empty) = (Key::new(text), Cells::default());
    let holders = inspect::key_replicas(nodes, text)?.copies;
    let replicas = holders.iter().filter(|holder| holder.preference_rank.is_some());
    let all_cells =
        Vec::from_iter(holders.iter().filter_map(|holder| stored_cells(nodes, holder.node, &key)));
    let copies = replicas.map(|replica| {
        let stored = stored_cells(nodes, replica.node, &key);
        let cells = stored.unwrap_or(&empty);
        let copy = StoredCopy {
            siblings: writes.siblings(cells),
            is_behind: all_cells.iter().any(|other| versions::is_behind(cells, other)),
            digest: stored.map(digest),
            origin: origin(events, replica.node, &key, cells),
        };
        (replica.node, copy)
    });
    Some(KeyCopies { key: text.into(), copies: copies.collect() })
}

/// The repair mechanism that brought these very `cells` to `node`. The first event that stored them
/// counts, since later ones changed nothing.
fn origin(events: &Events<'_>, node: NodeId, key: &Key, cells: &Cells) -> Option<&'static str> {
    let reason = events.iter().filter(|event| event.node == node).find_map(|event| {
        let SimEventKind::Traced(traced) = &event.kind else { return None };
        let QuorumEvent::Stored(record, reason) = traced.get::<Process>()? else { return None };
        (record.key == *key && *record.cells == *cells).then_some(*reason)
    })?;
    match reason {
        ReplicationReason::Repair => Some("repaired"),
        ReplicationReason::Handoff => Some("from a hint"),
        ReplicationReason::Rebuild => Some("rebuilt"),
        _ => None,
    }
}

fn node_details(nodes: Nodes<'_>, id: NodeId, members: &BTreeSet<NodeId>) -> NodeDetails {
    let hints = hints_on(nodes, id);
    let labels = hints.iter().map(|hint| wording::hint(nodes, hint.target, &hint.payload));
    let beliefs = match nodes.machine(id) {
        Some(Process::Node(node)) => members.iter().map(|peer| node.belief_about(*peer)).collect(),
        _ => Vec::new(),
    };
    let pending = match nodes.machine(id) {
        Some(Process::Node(node)) => node.future_hints(),
        _ => Vec::new(),
    };
    let is_awaited =
        |replica: &NodeId| *replica != id && hints.iter().all(|hint| hint.target != *replica);
    NodeDetails {
        id,
        awaited_replicas: pending.iter().map(|write| write.target).filter(is_awaited).collect(),
        hints: labels.take(MAX_LISTED_HINTS).collect(),
        hint_count: hints.len(),
        beliefs,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Time;
    use shardlab_runtime::lab::Registry;

    static LABS: Registry = Registry::new(&[&crate::LAB]);

    fn cluster_at(millis: u64) -> ClusterCloseup {
        let text = "network latency 10ms\nquorum 3 nodes, lww, no anti-entropy\n\
                    at 100ms c1: put x 0\nat 200ms clock c1 skew 5s\n\
                    at 300ms c1: put x 1\nat 500ms c2: put x 2\nend 1s";
        cluster(&session_at(text, millis), 0, &[], ClearedBy::SameClient).unwrap()
    }

    pub(crate) fn session_at(text: &str, millis: u64) -> Session {
        let mut session = Session::open(LABS, text);
        session.run_to_end();
        session.seek(Time(millis * 1_000));
        session
    }

    #[test]
    fn a_write_set_stays_while_the_write_of_another_client_travels() {
        assert_eq!(cluster_at(505).write.unwrap().value.as_deref(), Some("1"));
    }

    #[test]
    fn the_write_set_grows_to_the_quorum_and_stays() {
        let [early, late] = [119, 190].map(|millis| cluster_at(millis).write.unwrap());
        assert_eq!((early.state, early.answers.len()), (TallyState::Waiting, 1));
        assert_eq!((late.state, late.answers.len()), (TallyState::Reached, 2));
    }

    #[test]
    fn a_coordinator_awaits_a_silent_replica_until_it_has_stored_a_hint() {
        let text = "network latency 10ms\nquorum 3 nodes, no anti-entropy\n\
                    at 100ms c1: put x 0\nat 290ms crash n3\nat 300ms c1: put x 1\nend 2s";
        let awaited_at = |millis| {
            let closeup = cluster(&session_at(text, millis), 0, &[], ClearedBy::SameClient);
            closeup.unwrap().nodes.iter().map(|node| node.awaited_replicas.len()).sum::<usize>()
        };
        assert_eq!([345, 1_900].map(awaited_at), [1, 0]);
    }

    #[test]
    fn the_previous_write_set_is_gone_once_the_next_write_is_sent() {
        assert_eq!(cluster_at(305).write, None);
    }

    #[test]
    fn a_write_that_loses_to_a_fast_clock_is_reported_once_acknowledged() {
        assert_eq!(cluster_at(515).lost_write, None);
        assert!(cluster_at(600).lost_write.unwrap().contains("x = 2"));
    }
}
