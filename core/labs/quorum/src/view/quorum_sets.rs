//! Finds the nodes that answered a read and the preceding write of its key, so that the page can
//! show how the two quorums overlap.
//!
//! A request goes to every replica, but its *set* holds only the nodes whose responses the
//! coordinator had when it answered the client. No node records that, so `operations` recovers it
//! from the trace. This module chooses the requests to show, and describes each node's part.
//!
//! For example, n1 coordinates a write and answers once n2 has acknowledged, so the set is
//! {n1, n2}, although n3 acknowledges later. A read with the set {n2, n3} overlaps it in n2.
//!
//! The [crate documentation](crate) defines the terms.

pub(crate) mod operations;

use crate::system::record::{Cell, Cells, newest};
use crate::system::replication::ConsistencyLevel;
use crate::view::display::format_values;
use crate::view::inspect::{hints_on, records};
use crate::view::view_model;
use crate::{Message, Process};
use alloc::string::String;
use alloc::vec::Vec;
use operations::{Operation, Operations};
use serde::Serialize;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::session::Session;
use shardlab_storage::{Key, Value};

/// A read and write of one key are shown in preference to a lone operation at most this much newer.
const PAIR_LIFETIME: Duration = Duration::millis(500);
/// Under traffic, an unusual request is shown for this long, because others would replace it at once.
/// The time counts from the reply, since a request may take longer than this to fail.
const UNUSUAL_LIFETIME: Duration = Duration::seconds(2);
/// With more recent operations than this, a viewer cannot follow each of them.
const BUSY_OPERATION_COUNT: usize = 40;
/// The length of [`QuorumSetsView::recent_reads`].
pub const MAX_RECENT_READS: usize = 100;

/// The sets of one read and one write of a key, either of which may be missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct QuorumSetsView {
    /// N, and the R and W in force.
    pub replicas: u32,
    pub read_quorum: u32,
    pub write_quorum: u32,
    pub is_sloppy: bool,
    pub key: String,
    /// The key's replicas, and the other nodes that store it or are in either set.
    pub nodes: Vec<Participant>,
    pub write: Option<QuorumSet>,
    pub read: Option<QuorumSet>,
    /// The read's causal context includes the write.
    pub read_covers_write: bool,
    /// Present if the checker has counted the read as stale.
    pub stale_cause: Option<StaleCause>,
    /// Whether there are too many recent operations for a viewer to follow each of them.
    pub is_busy: bool,
    /// The results of the latest reads, oldest first. Empty unless there is steady traffic.
    pub recent_reads: Vec<ReadResult>,
    /// The cluster's stale reads since the start of the run.
    pub stale_read_count: u64,
    pub last_stale_read_at: Option<Time>,
}

impl QuorumSetsView {
    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.stale_cause.is_some()
    }
}

/// The reason why a read missed a write that had been acknowledged before the read began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum StaleCause {
    /// No node that answered the read had the write. Larger quorums prevent this.
    ReplicasLackedWrite,
    /// An earlier write has a higher timestamp, because the writers' clocks disagree, and so wins
    /// under last-write-wins. No quorum prevents this.
    EarlierWriteWon,
    /// The store returned the write among its siblings, and the client chose by timestamp.
    ClientKeptOlderSibling,
    /// The write is older than the part of the trace that the picture reads.
    Unknown,
}

/// What became of one attempt to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ReadResult {
    Fresh,
    Stale,
    NoQuorum,
}

/// The nodes whose responses decided one operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct QuorumSet {
    pub members: Vec<NodeId>,
    /// The value written or returned; `None` if the operation missed its quorum.
    pub value: Option<ValueView>,
    /// The consistency level, if the request overrode R or W.
    pub level: Option<&'static str>,
    pub client: NodeId,
    /// When the coordinator received the request.
    pub started_at: Time,
}

/// The value of a key in a request or on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum ValueView {
    Absent,
    Deleted,
    /// A value that the scenario spells out. Siblings are separated by `|`.
    Text(String),
    /// A workload's value, of which only the age matters. Of siblings, this is the newest.
    Generated {
        version: u64,
    },
}

impl ValueView {
    fn of_cell(cell: &Cell) -> Self {
        match cell.value {
            Value::Tombstone => Self::Deleted,
            Value::Filler { .. } => Self::Generated { version: cell.version.0 },
            Value::Text(_) => Self::Text(cell.value.format()),
        }
    }

    pub(crate) fn of_cells(cells: &Cells) -> Self {
        if cells.iter().any(|cell| matches!(cell.value, Value::Text(_))) {
            return Self::Text(format_values(cells));
        }
        newest(cells).map_or(Self::Absent, Self::of_cell)
    }
}

/// One node's part in the write and the read, and its present copy of their key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Participant {
    pub node: NodeId,
    pub name: String,
    /// False for a fallback.
    pub is_replica: bool,
    /// When the write arrived from its coordinator. A later repair or handoff does not count.
    pub write_arrived_at: Option<Time>,
    pub read_arrived_at: Option<Time>,
    /// The value that the node contributed to the read, if that is known.
    pub answer: Option<ValueView>,
    /// A replica's record, or a fallback's latest hint.
    pub stored: ValueView,
    pub is_up_to_date: bool,
    /// This fallback acknowledged the write, but neither has it nor has passed it to a replica.
    pub has_lost_hint: bool,
}

/// The operations to show. If there are both, the write finished before the read began.
#[derive(Default)]
struct Selection<'a, 't> {
    write: Option<&'a Operation<'t>>,
    read: Option<&'a Operation<'t>>,
}

impl<'a, 't> Selection<'a, 't> {
    /// The latest read that follows a write of its key, if it began less than `PAIR_LIFETIME`
    /// before the latest operation. Otherwise, the latest operation alone.
    fn latest(operations: &'a [Operation<'t>]) -> Self {
        let Some(latest) = operations.last() else { return Self::default() };
        let newest_first = operations.iter().rev();
        let recent = newest_first
            .filter(|operation| operation.started_at + PAIR_LIFETIME > latest.started_at);
        for read in recent.filter(|operation| operation.is_read()) {
            if read.is_stale {
                return Self::stale(read, operations);
            }
            let preceding_write = operations.iter().rfind(|write| {
                !write.is_read()
                    && write.key == read.key
                    && write.reply.is_some_and(|reply| reply.sent_seq < read.start_seq)
            });
            if preceding_write.is_some() {
                return Self { write: preceding_write, read: Some(read) };
            }
        }
        Self::alone(latest)
    }

    /// A recent stale read with the write that it missed, or else a write that needed a fallback,
    /// or else a request that failed.
    fn latest_unusual(operations: &'a [Operation<'t>], now: Time) -> Option<Self> {
        let recent = || {
            operations.iter().rev().filter(|operation| {
                operation.reply.is_some_and(|reply| reply.sent_at + UNUSUAL_LIFETIME > now)
            })
        };
        let stale = recent().find(|read| read.is_stale);
        stale
            .map(|read| Self::stale(read, operations))
            .or_else(|| recent().find(|write| write.is_sloppy()).map(Self::alone))
            .or_else(|| recent().find(|operation| operation.has_failed()).map(Self::alone))
    }

    fn stale(read: &'a Operation<'t>, operations: &'a [Operation<'t>]) -> Self {
        Self { write: read.missed_write(operations), read: Some(read) }
    }

    fn alone(operation: &'a Operation<'t>) -> Self {
        if operation.is_read() {
            Self { write: None, read: Some(operation) }
        } else {
            Self { write: Some(operation), read: None }
        }
    }

    fn stale_cause(&self) -> Option<StaleCause> {
        self.read.filter(|read| read.is_stale).map(|read| read.stale_cause(self.write))
    }

    fn read_covers_write(&self) -> bool {
        let request = self.write.map(|write| write.request);
        let reply = self.read.and_then(|read| read.reply).map(|reply| reply.message);
        match (request, reply) {
            (Some(Message::Put(put)), Some(Message::GetReply { cells, .. })) => {
                cells.context().covers(put.dot)
            }
            _ => false,
        }
    }
}

fn recent_reads(operations: &[Operation<'_>]) -> Vec<ReadResult> {
    let reads: Vec<_> = operations.iter().filter(|operation| operation.is_read()).collect();
    let recent = &reads[reads.len().saturating_sub(MAX_RECENT_READS)..];
    recent.iter().map(|read| read.read_result()).collect()
}

/// The R or W that results from a default level, or else the `declared` one.
fn quorum_in_force(level: Option<ConsistencyLevel>, declared: u32, replicas: u32) -> u32 {
    let replicas = replicas as usize;
    level.map_or(declared, |level| level.required_responses(replicas, replicas) as u32)
}

/// The sets of `key`, or of the latest key if `key` is empty.
#[must_use]
pub fn quorum_sets(session: &Session, cluster: usize, key: &str) -> Option<QuorumSetsView> {
    let spec = session.lab_view::<Process>(cluster)?.spec.lab_spec.get::<Process>()?;
    let mut operations = Operations::scan(session, cluster);
    let levels = session.cluster_state::<Process>(cluster)?.levels;
    let client_metrics = &session.playback_run().metrics.clusters().get(cluster)?.client;
    let is_busy = operations.len() > BUSY_OPERATION_COUNT;
    let recent_reads = if is_busy { recent_reads(&operations) } else { Vec::new() };
    operations.retain(|operation| key.is_empty() || operation.key.text() == key);
    let unusual =
        if is_busy { Selection::latest_unusual(&operations, session.now()) } else { None };
    let selection = unusual.unwrap_or_else(|| Selection::latest(&operations));
    let key = selection.read.or(selection.write).map_or(key, |operation| operation.key.text());
    let read_covers_write = selection.read_covers_write();
    let write = selection.write.and_then(|write| write.to_set(levels));
    let read = selection.read.and_then(|read| read.to_set(levels));
    let mut sets = QuorumSetsView {
        replicas: spec.replicas,
        read_quorum: quorum_in_force(levels.read, spec.read_quorum(), spec.replicas),
        write_quorum: quorum_in_force(levels.write, spec.write_quorum(), spec.replicas),
        is_sloppy: levels.write.map_or(spec.sloppy, |level| level == ConsistencyLevel::Any),
        key: key.into(),
        nodes: Vec::new(),
        write,
        read,
        read_covers_write,
        stale_cause: selection.stale_cause(),
        is_busy,
        recent_reads,
        stale_read_count: client_metrics.stale_reads,
        last_stale_read_at: client_metrics.last_stale_read_start,
    };
    if !key.is_empty() {
        sets.nodes = participants(session, cluster, &sets, &selection)?;
    }
    Some(sets)
}

fn participants(
    session: &Session,
    cluster: usize,
    sets: &QuorumSetsView,
    selection: &Selection<'_, '_>,
) -> Option<Vec<Participant>> {
    let copies = view_model::key_replicas(session, cluster, &sets.key)?.copies;
    let nodes = session.cluster_nodes::<Process>(cluster);
    let key = Key::new(sets.key.as_str());
    let copy_on = |node: NodeId| copies.iter().find(|copy| copy.node == node);
    let is_replica =
        |node: NodeId| copy_on(node).is_some_and(|copy| copy.preference_rank.is_some());
    let record_on = |node: NodeId| {
        let record = records(nodes, node)?.get(&key).filter(|record| record.key == key);
        let hint = hints_on(nodes, node).into_iter().rfind(|hint| hint.payload.key == key);
        record.or(hint.map(|hint| &hint.payload))
    };
    // A tombstone is exempt, because it is rightly purged in the end.
    let lacks_write = |node: NodeId| match selection.write.map(|write| write.request) {
        Some(Message::Put(put)) if put.cell.value != Value::Tombstone => {
            record_on(node).is_none_or(|record| !record.cells.context().covers(put.dot))
        }
        _ => false,
    };
    let acknowledged = |node: NodeId| sets.write.iter().any(|set| set.members.contains(&node));
    let answered = |node: NodeId| sets.read.iter().any(|set| set.members.contains(&node));
    let was_handed_off =
        nodes.nodes().any(|node| is_replica(node) && !acknowledged(node) && !lacks_write(node));
    let describe = |node: NodeId| {
        let record = record_on(node);
        let owes_hint = !is_replica(node) && acknowledged(node) && !was_handed_off;
        Participant {
            node,
            name: session.node_name(node),
            is_replica: is_replica(node),
            write_arrived_at: selection.write.and_then(|write| write.arrival_at(node)),
            read_arrived_at: selection.read.and_then(|read| read.arrival_at(node)),
            answer: selection.read.filter(|_| answered(node)).and_then(|read| read.answer_of(node)),
            stored: record.map_or(ValueView::Absent, |record| ValueView::of_cells(&record.cells)),
            is_up_to_date: copy_on(node).is_some_and(|copy| copy.is_up_to_date),
            has_lost_hint: owes_hint && record.is_none() && lacks_write(node),
        }
    };
    let takes_part =
        |node: &NodeId| copy_on(*node).is_some() || acknowledged(*node) || answered(*node);
    Some(nodes.nodes().filter(takes_part).map(describe).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_runtime::lab::Registry;

    static LABS: Registry = Registry::new(&[&crate::LAB]);

    #[test]
    fn replica_that_responds_replaces_its_fallback() {
        // The read makes n4 suspect n2, so the write also places a hint on n1, which answers first.
        let text = "network latency 1ms\nquorum 4 nodes, write 3, sloppy, no anti-entropy\n\
                    link n4 | n3 latency 10ms\nlink n4 | n2 latency 5ms\n\
                    at 100ms partition c1 | n1 n2 n3\nat 100ms crash n2\nat 200ms c1: get x\n\
                    at 1500ms restart n2\nat 2s c1: put x 1\nend 3s";
        let mut session = Session::open(LABS, text);
        session.run_to_end();
        session.seek(Time(2_900_000));
        let members = quorum_sets(&session, 0, "x").unwrap().write.unwrap().members;
        let names: Vec<String> = members.iter().map(|node| session.node_name(*node)).collect();
        assert_eq!(names, ["n2", "n3", "n4"]);
    }

    #[test]
    fn only_a_dropped_hint_counts_as_lost() {
        for (bug, is_lost) in [("", false), ("bug drop-hints", true)] {
            let text = alloc::format!(
                "quorum 6 nodes, 3 replicas, sloppy, no anti-entropy\n{bug}\n\
                 traffic c: 80/s, 100% put, keys uniform of 80, 4 clients\n\
                 at 1s crash n1 n2 n3\nend 3s"
            );
            let mut session = Session::open(LABS, text.as_str());
            session.run_to_end();
            session.seek(Time(2_900_000));
            let nodes = quorum_sets(&session, 0, "user:5").unwrap().nodes;
            assert!(nodes.iter().any(|node| !node.is_replica));
            assert_eq!(nodes.iter().any(|node| node.has_lost_hint), is_lost);
        }
    }

    #[test]
    fn no_replica_of_an_unwritten_key_is_stale() {
        let mut session = Session::open(LABS, "quorum 3 nodes\nend 1s");
        session.run_to_end();
        session.seek(Time(500_000));
        let nodes = quorum_sets(&session, 0, "x").unwrap().nodes;
        assert_eq!(nodes.iter().filter(|node| node.is_up_to_date).count(), 3);
    }

    #[test]
    fn consistency_command_starts_and_ends_stale_reads() {
        let text = "quorum 3 nodes, lww\nlink n1 n2 n3 | n1 n2 n3 latency 10ms..20ms\nload 1 keys\n\
                    traffic c: 100/s, 70% get 30% put, 2 clients\n\
                    at 1s consistency read ONE, write ONE\nat 3s consistency read ALL\n\
                    at 4s change-traffic c: 4 clients\nend 7s";
        let mut session = Session::open(LABS, text);
        let [before, weak, cured, later] = [990, 2_990, 3_200, 6_900].map(|millis| {
            session.seek(Time(millis * 1_000));
            quorum_sets(&session, 0, "").unwrap()
        });
        assert_eq!((before.read_quorum, before.stale_read_count), (2, 0));
        assert!(weak.is_stale() && weak.recent_reads.contains(&ReadResult::Stale));
        assert!(weak.stale_read_count > 0);
        let behind = weak.nodes.iter().find(|node| node.answer.is_some()).unwrap();
        assert!(behind.write_arrived_at.is_none_or(|at| Some(at) >= behind.read_arrived_at));
        assert_eq!((later.read_quorum, later.write_quorum), (3, 1));
        assert_eq!(later.stale_read_count, cured.stale_read_count);
        assert_eq!(later.recent_reads, [ReadResult::Fresh; MAX_RECENT_READS]);
    }

    #[test]
    fn majority_sets_always_overlap() {
        let text = "network latency 1ms..20ms\nquorum 5 nodes, 3 replicas, read 2, write 2\n\
                    load 4 keys\ntraffic c: 100/s, 50% get 50% put\nend 3s";
        let mut session = Session::open(LABS, text);
        session.run_to_end();
        for tenths in 10..30 {
            session.seek(Time(tenths * 100_000));
            let sets = quorum_sets(&session, 0, "").unwrap();
            let (write, read) = (sets.write.unwrap().members, sets.read.unwrap().members);
            assert_eq!((write.len(), read.len(), sets.nodes.len()), (2, 2, 3));
            assert!(sets.read_covers_write && write.iter().any(|node| read.contains(node)));
        }
    }
}
