//! Reads two things from the run that the state of the bank as a whole does not show: what each
//! shard has told an audit, and which of the coordinator's replicas have logged the decision.
//!
//! An audit leaves nothing on a shard, so its progress is read from the recent messages. A decision
//! is read from each replica's own disk, because the picture must show the moment at which only the
//! leader has it.

use crate::display::txn_name;
use crate::group::ReplicatedWal;
use crate::ledger::GlobalLedger;
use crate::message::{AttemptId, BankEventKind};
use crate::wal::WalRecord;
use crate::{Message, Process};
use alloc::collections::BTreeMap;
use alloc::string::String;
use serde::Serialize;
use shardlab_base::Duration;
use shardlab_raft::{Durable, EntryData, Index};
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;

/// An older audit is no longer drawn.
const AUDIT_HISTORY: Duration = Duration(1_000_000);
const MAX_SCANNED_EVENTS: u32 = 500;
/// Only the end of a replica's log is searched, since the picture follows a recent transfer.
const MAX_SCANNED_ENTRIES: u64 = 500;

/// How far the latest audit has come on one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum AuditProgress {
    Asked,
    /// The shard found a commit in the audit's uncertainty interval.
    Uncertain,
    /// The sum of the shard's balances at the audit's timestamp.
    Read(i64),
}

/// The progress of the latest audit, by the name of each node that it has asked.
#[must_use]
pub fn audit_progress(session: &Session, cluster: usize) -> BTreeMap<String, AuditProgress> {
    let seqs = session.seqs_of_last(AUDIT_HISTORY, MAX_SCANNED_EVENTS);
    let nodes = session.cluster_nodes::<Process>(cluster);
    let events = session.trace().since(seqs.start).take(seqs.len());
    let updates = events.filter(|event| nodes.contains(event.node)).filter_map(|event| {
        let SimEventKind::Sent { to, message, .. } = &event.kind else { return None };
        match message.get::<Process>()? {
            Message::Read(_) => Some((*to, AuditProgress::Asked)),
            Message::Sum(reply) if reply.subtotal.uncertain_ts != 0 => {
                Some((event.node, AuditProgress::Uncertain))
            }
            Message::Sum(reply) => Some((event.node, AuditProgress::Read(reply.subtotal.sum))),
            _ => None,
        }
    });
    let mut latest = BTreeMap::new();
    for (node, progress) in updates {
        latest.insert(session.node_name(node), progress);
    }
    latest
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

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use shardlab_runtime::lab::Registry;

    static LABS: Registry = Registry::new(&[&crate::LAB]);

    /// The copies of the first of twelve payments. The others push it out of the entries that
    /// compaction retains, and a log is compacted once it is a minute old.
    fn copies_at(end: &str, amount: u32) -> Vec<DecisionCopy> {
        let payments =
            (1..=12).map(|second| alloc::format!("at {second}s pay {amount} from 1 to 2"));
        let text = alloc::format!(
            "transfers 2 shards, 2 accounts = 100, two-phase, 3 replicas\n{}\nend {end}",
            Vec::from_iter(payments).join("\n")
        );
        let mut session = Session::open(LABS, &text);
        session.run_to_end();
        session.seek(session.end());
        decision_copies(&session, 0, "transfer 1.1").unwrap().into_values().collect()
    }

    #[test]
    fn compacted_decision_is_not_mistaken_for_no_decision() {
        assert_eq!(copies_at("1500ms", 1), [DecisionCopy::OnDisk; 3]);
        assert_eq!(copies_at("70s", 1), [DecisionCopy::Compacted; 3]);
    }

    #[test]
    fn refused_transfer_has_no_decision() {
        assert!(copies_at("1500ms", 130).is_empty());
    }
}
