//! Reads two things from the run that the state of the bank as a whole does not show: what each
//! shard has told an audit, and which of the coordinator's replicas have logged the decision.
//!
//! An audit leaves nothing on a shard, so its progress is read from the recent messages. A decision
//! is read from each replica's own disk, because the picture must show the moment at which only the
//! leader has it.

use crate::check::ledger::GlobalLedger;
use crate::system::group::ReplicatedWal;
use crate::system::message::{AttemptId, BankEventKind};
use crate::system::snapshot::LATEST;
use crate::system::wal::WalRecord;
use crate::view::display::txn_name;
use crate::{Message, Process};
use alloc::collections::BTreeMap;
use alloc::string::String;
use serde::Serialize;
use shardlab_base::Duration;
use shardlab_raft::{Durable, EntryData, Index};
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;

/// An older audit is no longer drawn.
const AUDIT_HISTORY: Duration = Duration::seconds(1);
const MAX_SCANNED_EVENTS: u32 = 500;
/// Only the end of a replica's log is searched, since the picture follows a recent transfer.
const MAX_SCANNED_ENTRIES: u64 = 500;

/// How far the latest audit has come on one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum AuditProgress {
    Asked,
    /// The request has arrived, but the shard holds its answer back, usually because of a lock.
    Waiting,
    /// The shard found a commit in the audit's uncertainty interval.
    Uncertain,
    /// The sum of the shard's balances at the audit's timestamp.
    Read(i64),
}

/// The latest audit, which may still be running.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct AuditView {
    /// `None` if the audit reads each shard's current state instead of a snapshot.
    pub read_ts: Option<u64>,
    /// By the name of each node that the audit has asked. Empty if there is no recent audit.
    pub progress: BTreeMap<String, AuditProgress>,
}

/// The latest audit at the playback position.
#[must_use]
pub fn latest_audit(session: &Session, cluster: usize) -> AuditView {
    let seqs = session.seqs_of_last(AUDIT_HISTORY, MAX_SCANNED_EVENTS);
    let nodes = session.cluster_nodes::<Process>(cluster);
    let events = session.trace().since(seqs.start).take(seqs.len());
    let mut audit = AuditView::default();
    // The event that sent the latest request to each node.
    let mut requests = BTreeMap::new();
    for event in events.filter(|event| nodes.contains(event.node)) {
        let (node, progress) = match &event.kind {
            SimEventKind::Sent { to, message, .. } => match message.get::<Process>() {
                Some(Message::Read(read)) => {
                    requests.insert(*to, event.seq);
                    audit.read_ts = (read.read_ts != LATEST).then_some(read.read_ts);
                    (*to, AuditProgress::Asked)
                }
                Some(Message::Sum(reply)) => {
                    // A duplicate of the request must not hide the answer.
                    requests.remove(&event.node);
                    if reply.subtotal.uncertain_ts == 0 {
                        (event.node, AuditProgress::Read(reply.subtotal.sum))
                    } else {
                        (event.node, AuditProgress::Uncertain)
                    }
                }
                _ => continue,
            },
            SimEventKind::Delivered { .. } if requests.get(&event.node) == Some(&event.cause) => {
                (event.node, AuditProgress::Waiting)
            }
            _ => continue,
        };
        audit.progress.insert(session.node_name(node), progress);
    }
    audit
}

/// The state of a commit decision that a replica of the coordinator has logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum DecisionCopy {
    /// Recovery would find the decision in the replica's log or snapshot.
    OnDisk,
    /// Every shard has acknowledged the decision, and log compaction has since discarded it.
    Compacted,
}

/// The copies of the decision to commit `transfer`, by the name of each replica that has logged it.
/// `None` unless the transfer is a recent one.
#[must_use]
pub fn decision_copies(
    session: &Session,
    cluster: usize,
    transfer: &str,
) -> Option<BTreeMap<String, DecisionCopy>> {
    let view = session.lab_view::<Process>(cluster)?;
    let ledger = GlobalLedger::from_cluster(&view.cluster)?;
    let timelines = &view.lab_metrics()?.timelines;
    let timeline =
        timelines.iter().rfind(|timeline| txn_name(timeline.transfer.txn) == transfer)?;
    let txn = timeline.transfer.txn;
    let decision =
        timeline.steps.iter().find(|step| step.kind == BankEventKind::Decided { commit: true });
    let deciding_group = decision.map(|step| ledger.settings.group_address(step.node));
    let copies = view.cluster.nodes().filter_map(|node| {
        let disk = view.cluster.durable(node)?.log.as_ref()?;
        let has_group_decided = deciding_group == Some(ledger.settings.group_address(node));
        let copy = if holds_decision(disk, txn) {
            DecisionCopy::OnDisk
        } else if has_group_decided && snapshot_covers(disk, txn) {
            DecisionCopy::Compacted
        } else {
            return None;
        };
        Some((session.node_name(node), copy))
    });
    Some(copies.collect())
}

fn holds_decision(disk: &Durable<ReplicatedWal>, txn: AttemptId) -> bool {
    let start = Index(disk.log.last().index.0.saturating_sub(MAX_SCANNED_ENTRIES));
    let is_in_log = disk.log.iter_from(start).any(|indexed| {
        let EntryData::Command(entry) = &indexed.entry.data else { return false };
        matches!(&entry.record, WalRecord::CommitDecision(decided, _) if *decided == txn)
    });
    is_in_log
        || disk.snapshot.iter().any(|snapshot| snapshot.state.unacked_commits.contains_key(&txn))
}

/// Whether the snapshot has reached the attempt. An acknowledged decision leaves only its client's
/// attempt number in the state, so the snapshot alone cannot say whether the attempt committed.
fn snapshot_covers(disk: &Durable<ReplicatedWal>, txn: AttemptId) -> bool {
    let Some(snapshot) = &disk.snapshot else { return false };
    snapshot.state.last_begun_attempt.get(&txn.client).is_some_and(|last| *last >= txn.attempt)
}
