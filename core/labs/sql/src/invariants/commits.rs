//! Checks that shards and clients agree on the outcome and timestamp of each transaction.

use super::history::History;
use super::{Check, Violations};
use crate::service::AppliedCall;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::cow_log::CowLog;
use shardlab_sql::gateway::TxnTrace;
use shardlab_sql::shard::{Change, ShardRequest, ShardResponse, ShardStore};
use shardlab_sql::txn::{Outcome, Timestamp, TxnId};

/// Records are paged by transaction ID, so that checkpoints share all but the latest.
const PAGE_TICKS: u32 = 256;

type RecordPage = Rc<BTreeMap<TxnId, TxnRecord>>;

#[derive(Clone, Debug)]
struct TxnRecord {
    /// The first outcome reported.
    outcome: Outcome,
    /// The shard that reported it; `None` for the client.
    witness: Option<usize>,
    /// The shards that have applied the commit, with their changes.
    applied: Vec<(usize, Rc<[Rc<Change>]>)>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CommitChecker {
    pub(super) history: History,
    pub(super) violations: Violations,
    pub(super) count: u64,
    records: Rc<BTreeMap<(u32, u32), RecordPage>>,
    /// The shards that have yet to end a prepared or acknowledged transaction.
    in_flight: BTreeSet<(TxnId, usize)>,
    /// Each increase of the highest commit timestamp that a client has been told.
    acknowledged: CowLog<(Time, Timestamp)>,
    /// The two latest transactions that changed rows, by commit timestamp.
    last_writers: BTreeSet<(Timestamp, TxnId)>,
}

fn page_of(txn: TxnId) -> (u32, u32) {
    (txn.term, txn.tick / PAGE_TICKS)
}

fn describe(outcome: Outcome, witness: Option<usize>) -> String {
    let witness = witness.map_or_else(|| "for its client".into(), |shard| format!("on s{shard}"));
    match outcome {
        Outcome::Committed(timestamp) => format!("committed at {timestamp} {witness}"),
        Outcome::Aborted => format!("aborted {witness}"),
    }
}

impl CommitChecker {
    fn record(&self, txn: TxnId) -> Option<&TxnRecord> {
        self.records.get(&page_of(txn))?.get(&txn)
    }

    fn has_applied(&self, txn: TxnId, shard: usize) -> bool {
        self.record(txn).is_some_and(|it| it.applied.iter().any(|(other, _)| *other == shard))
    }

    /// Fails if the transaction already has another outcome.
    fn report(
        &mut self,
        txn: TxnId,
        outcome: Outcome,
        witness: Option<usize>,
    ) -> Result<&mut TxnRecord, String> {
        let page = Rc::make_mut(Rc::make_mut(&mut self.records).entry(page_of(txn)).or_default());
        let record = page.entry(txn).or_insert_with(|| {
            self.count += u64::from(outcome != Outcome::Aborted);
            TxnRecord { outcome, witness, applied: Vec::new() }
        });
        if record.outcome == outcome {
            return Ok(record);
        }
        let (first, second) =
            (describe(record.outcome, record.witness), describe(outcome, witness));
        Err(format!("transaction {txn} {first}, but {second}"))
    }

    pub(super) fn on_applied(&mut self, applied: &AppliedCall) -> Check {
        let AppliedCall { call, response, effects } = applied;
        let (txn, shard) = (call.context.txn.id, call.shard.index());
        if let (ShardRequest::Prepare, ShardResponse::Receipt(receipt)) = (&call.request, response)
            && receipt.outcome.is_none()
        {
            self.in_flight.insert((txn, shard));
        }
        if let ShardRequest::StageSchema { version, .. } = call.request {
            self.history.on_staged(version, call.context.settings.txn_started_at);
        }
        let Some(outcome) = effects.ended else { return Ok(()) };
        // A shard that holds only locks may release them without learning of a commit.
        if !self.in_flight.remove(&(txn, shard)) && outcome == Outcome::Aborted {
            return Ok(());
        }
        let mut writes = Ok(());
        for change in &effects.changes {
            writes = writes.and(self.apply_change(txn, shard, change));
        }
        if self.has_applied(txn, shard) && !effects.changes.is_empty() {
            return Err(format!("s{shard} committed transaction {txn} twice"));
        }
        self.report(txn, outcome, Some(shard))?.applied.push((shard, effects.changes[..].into()));
        writes
    }

    fn apply_change(&mut self, txn: TxnId, shard: usize, change: &Change) -> Check {
        let feed = self.history.current.catalog.feeds.get(&*change.table);
        if feed.is_none_or(|it| !it.is_for_index)
            && self.last_writers.insert((change.timestamp, txn))
            && self.last_writers.len() > 2
        {
            self.last_writers.pop_first();
        }
        self.history.apply(shard, change)
    }

    pub(super) fn on_acknowledged(&mut self, trace: &TxnTrace, now: Time) -> Check {
        let (Some(txn), Some(commit)) = (trace.txn, &trace.commit) else { return Ok(()) };
        if self.acknowledged.last().is_none_or(|(_, last)| *last < commit.timestamp) {
            self.acknowledged.push((now, commit.timestamp));
        }
        self.report(txn, Outcome::Committed(commit.timestamp), None)?;
        for shard in &commit.shards {
            if !self.has_applied(txn, *shard) {
                self.in_flight.insert((txn, *shard));
            }
        }
        Ok(())
    }

    pub(super) fn on_rolled_back(&mut self, txn: TxnId) -> Check {
        self.report(txn, Outcome::Aborted, None).map(|_| ())
    }

    /// Checks that a shard still has the intents of the commits that it has yet to apply.
    pub(super) fn audit_in_flight(&mut self, shard: usize, store: &ShardStore) {
        let is_lost = |(txn, other): &(TxnId, usize)| {
            *other == shard && store.active_txns().all(|it| it.id != *txn)
        };
        for (txn, _) in self.in_flight.extract_if(.., is_lost) {
            let description = format!("s{shard} lost transaction {txn} after acknowledging it");
            self.violations.record(None, Err(description));
        }
    }

    /// The highest commit timestamp acknowledged at or before `time`.
    pub(super) fn acknowledged_by(&self, time: Time) -> Timestamp {
        let latest = self.acknowledged.iter_from(0).rfind(|(at, _)| *at <= time);
        latest.map_or(Timestamp::ZERO, |(_, timestamp)| *timestamp)
    }

    /// Whether a transaction other than `txn` has changed rows after `snapshot`.
    pub(super) fn has_other_writer(&self, txn: Option<TxnId>, snapshot: Timestamp) -> bool {
        self.last_writers.iter().any(|(at, other)| *at > snapshot && Some(*other) != txn)
    }

    /// The earliest commit that some shard has yet to apply. The history is complete below it.
    pub(super) fn first_unapplied(&self) -> Timestamp {
        let commits =
            self.in_flight.iter().filter_map(|(txn, _)| match self.record(*txn)?.outcome {
                Outcome::Committed(timestamp) => Some(timestamp),
                Outcome::Aborted => None,
            });
        commits.min().unwrap_or(Timestamp::MAX)
    }

    /// Whether no commit in flight can change the history up to `snapshot`.
    pub(super) fn is_settled(&self, snapshot: Timestamp) -> bool {
        let mut earlier = self.in_flight.range(..(snapshot, 0));
        earlier.all(|(txn, _)| self.record(*txn).is_some()) && snapshot < self.first_unapplied()
    }

    /// A transaction's committed changes, each with its shard.
    pub(super) fn changes(&self, txn: TxnId) -> impl Iterator<Item = (usize, &Change)> {
        let applied = self.record(txn).into_iter().flat_map(|it| &it.applied);
        applied.flat_map(|(shard, changes)| changes.iter().map(|change| (*shard, &**change)))
    }
}
