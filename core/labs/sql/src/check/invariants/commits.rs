//! Checks that shards and clients agree on the outcome and timestamp of each transaction.
//!
//! A transaction is atomic only if all of its shards end it in the same way, and as its client was
//! told. The checker records the first outcome that a shard or the client reports, and compares
//! every later report with it. For example, it is a violation if s0 commits a transaction and s1,
//! which had prepared it, aborts it.
//!
//! A client may be told of a commit before every shard has applied it. Such a commit is *in
//! flight*, and the end of the run may interrupt it. `settle` then completes it on a copy of each
//! shard, which reveals a shard that has lost the transaction.
//!
//! The rows that each shard commits are added to the history. Other checkers ask this module how
//! far that copy is complete. `mod.rs` defines the other terms.

mod expiry;

use super::final_state::ShardCopies;
use super::history::History;
use super::logs::ShardCommit;
use super::{Check, Violations};
use crate::system::service::AppliedCall;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::cow_log::CowLog;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::gateway::TxnTrace;
use shardlab_sql::shard::{Change, Effects, ShardRequest, ShardResponse, ShardStore, SharedChange};
use shardlab_sql::txn::{Outcome, Timestamp, TxnContext, TxnId};

/// Records are paged by transaction ID, so that checkpoints share all but the latest.
const PAGE_TICKS: u32 = 256;

/// Stands for the table of a write that was lost before it committed, and so left no row change.
pub(super) const UNKNOWN_TABLE: &str = "its name is unknown";

type RecordPage = Rc<BTreeMap<TxnId, TxnRecord>>;

/// A range of `PAGE_TICKS` transaction IDs within one term of the timestamp oracle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct PageId {
    term: u32,
    number: u32,
}

/// What is known of a transaction that has ended.
#[derive(Clone, Debug)]
struct TxnRecord {
    /// The first outcome reported.
    outcome: Outcome,
    /// The shard that reported it; `None` for the client.
    witness: Option<usize>,
    /// The time of the latest report.
    reported_at: Time,
    /// The shards that have applied the commit, with their changes.
    applied: Vec<AppliedCommit>,
}

/// The changes that a transaction has committed on one shard.
#[derive(Clone, Debug)]
struct AppliedCommit {
    shard: usize,
    /// The shard's number for the last change, if there is one.
    last_change_seq: Option<u64>,
    tables: Box<[Rc<str>]>,
    /// `None` once the horizon has passed the commit.
    changes: Option<Rc<[SharedChange]>>,
}

impl AppliedCommit {
    fn new(shard: usize, changes: &[SharedChange]) -> Self {
        let tables: BTreeSet<&Rc<str>> = changes.iter().map(|change| &change.table).collect();
        Self {
            shard,
            last_change_seq: changes.last().map(|change| change.seq),
            tables: tables.into_iter().cloned().collect(),
            changes: Some(changes.into()),
        }
    }
}

/// The highest transaction ID and commit timestamp among the pruned changes to one table or index.
#[derive(Clone, Copy, Debug, Default)]
struct PrunedChanges {
    txn: TxnId,
    timestamp: Timestamp,
}

/// A client was told at the time `at` of a commit with this timestamp.
#[derive(Clone, Copy, Debug)]
struct Acknowledgement {
    at: Time,
    timestamp: Timestamp,
}

/// A transaction that changed rows, ordered by its commit timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Writer {
    timestamp: Timestamp,
    txn: TxnId,
}

/// A change to a row, and the transaction and shard that committed it.
#[derive(Clone, Copy, Debug)]
pub(super) struct CommittedChange<'a> {
    pub(super) txn: TxnId,
    pub(super) shard: usize,
    pub(super) change: &'a Change,
}

/// The outcomes of recent transactions, and the history that all commits have built.
#[derive(Clone, Debug, Default)]
pub(super) struct CommitChecker {
    pub(super) history: History,
    pub(super) violations: Violations,
    /// The number of committed transactions.
    pub(super) count: u64,
    records: Rc<BTreeMap<PageId, RecordPage>>,
    /// The shards that have yet to end a prepared or acknowledged transaction.
    in_flight: BTreeSet<ShardCommit>,
    /// The commits that the history has and a shard lacks. Either the shard lost them with the end
    /// of its log, or `anticipate` added them before the shard applied them. A shard that still has
    /// the intents can apply them later.
    pub(super) lost: BTreeSet<ShardCommit>,
    /// The tables that have lost a committed write, even if a later write has replaced the row.
    pub(super) damaged_tables: BTreeSet<String>,
    /// Each increase of the highest commit timestamp that a client has been told.
    acknowledged: CowLog<Acknowledgement>,
    /// The two latest transactions that changed rows. Two suffice to find the latest one other than
    /// a given transaction.
    last_writers: BTreeSet<Writer>,
    /// The time of the event that is being checked.
    pub(super) now: Time,
    /// By table or index.
    pruned_changes: BTreeMap<Rc<str>, PrunedChanges>,
    /// The highest ID of a transaction whose record has expired.
    pub(super) expired_through: Option<TxnId>,
    /// The commits that arrived too late for one of their checks.
    pub(super) late_commits: u64,
}

fn page_of(txn: TxnId) -> PageId {
    PageId { term: txn.term, number: txn.tick / PAGE_TICKS }
}

fn describe(outcome: Outcome, witness: Option<usize>) -> String {
    let witness = witness.map_or_else(|| "for its client".into(), |shard| format!("on s{shard}"));
    match outcome {
        Outcome::Committed(timestamp) => format!("committed at {timestamp} {witness}"),
        Outcome::Aborted => format!("aborted {witness}"),
    }
}

/// Ends `txn` on a copy of a shard. `None` if the copy does not know the transaction.
fn finish(store: &mut ShardStore, txn: TxnId, outcome: Outcome) -> Option<Effects> {
    let txn = store.active_txns().find(|active| active.id == txn)?.clone();
    let context = TxnContext { txn, ..TxnContext::default() };
    Some(store.apply(&context, &ShardRequest::Finish(outcome)).effects)
}

impl CommitChecker {
    pub(super) fn has_changed_rows(&self) -> bool {
        !self.last_writers.is_empty()
    }

    fn record(&self, txn: TxnId) -> Option<&TxnRecord> {
        self.records.get(&page_of(txn))?.get(&txn)
    }

    /// `None` until a shard or the client has reported how the transaction ended.
    pub(super) fn outcome(&self, txn: TxnId) -> Option<Outcome> {
        self.record(txn).map(|record| record.outcome)
    }

    pub(super) fn commit_timestamp(&self, txn: TxnId) -> Option<Timestamp> {
        match self.outcome(txn)? {
            Outcome::Committed(timestamp) => Some(timestamp),
            Outcome::Aborted => None,
        }
    }

    fn has_applied(&self, txn: TxnId, shard: usize) -> bool {
        let Some(record) = self.record(txn) else { return false };
        record.applied.iter().any(|applied| applied.shard == shard)
    }

    /// Records the outcome that a shard, or with `None` the client, reports. Fails if the
    /// transaction already has another one.
    fn report(
        &mut self,
        txn: TxnId,
        outcome: Outcome,
        witness: Option<usize>,
    ) -> Result<&mut TxnRecord, String> {
        let page = Rc::make_mut(Rc::make_mut(&mut self.records).entry(page_of(txn)).or_default());
        let record = page.entry(txn).or_insert_with(|| {
            self.count += u64::from(outcome != Outcome::Aborted);
            TxnRecord { outcome, witness, reported_at: self.now, applied: Vec::new() }
        });
        record.reported_at = self.now;
        if record.outcome == outcome {
            return Ok(record);
        }
        // A shard that aborts a committed transaction discards writes that nobody has seen.
        let is_abort_by_shard =
            |outcome, witness: Option<usize>| outcome == Outcome::Aborted && witness.is_some();
        if is_abort_by_shard(record.outcome, record.witness) || is_abort_by_shard(outcome, witness)
        {
            self.damaged_tables.insert(UNKNOWN_TABLE.into());
        }
        let (first, second) =
            (describe(record.outcome, record.witness), describe(outcome, witness));
        Err(format!("transaction {txn} {first}, but {second}"))
    }

    /// Handles a call that a shard has applied. After preparing, the shard owes an outcome.
    pub(super) fn on_applied(&mut self, applied: &AppliedCall) -> Check {
        let AppliedCall { call, response, effects } = applied;
        let (txn, shard) = (call.context.txn.id, call.shard.index());
        if call.request.is_write() {
            self.history.on_write(&call.context);
        }
        if let (ShardRequest::Prepare, ShardResponse::Receipt(receipt)) = (&call.request, response)
            && receipt.outcome.is_none()
        {
            self.in_flight.insert(ShardCommit { txn, shard });
        }
        self.on_effects(txn, shard, effects)
    }

    /// Adds a commit that a shard has acknowledged but not applied to the history, if it precedes
    /// the catalog `version`. The history needs such rows before it changes their schema (see
    /// `early_acks`). The commit is listed in `lost`, so that it is not added a second time when
    /// the shard applies it.
    pub(super) fn anticipate(&mut self, applied: &AppliedCall, version: Timestamp) -> Check {
        let (txn, shard) = (applied.call.context.txn.id, applied.call.shard.index());
        let is_earlier = applied.effects.changes.iter().any(|change| change.timestamp < version);
        if !is_earlier || self.has_applied(txn, shard) {
            return Ok(());
        }
        let check = self.on_effects(txn, shard, &applied.effects);
        self.lost.insert(ShardCommit { txn, shard });
        check
    }

    /// Checks the outcome with which a shard has ended a transaction, if it has, and adds the
    /// changes to the history.
    fn on_effects(&mut self, txn: TxnId, shard: usize, effects: &Effects) -> Check {
        let Some(outcome) = effects.ended else { return Ok(()) };
        let commit = ShardCommit { txn, shard };
        let was_in_flight = self.in_flight.remove(&commit);
        if !effects.changes.is_empty() && self.lost.remove(&commit) {
            // The shard has caught up on a commit that the history has already. Only the record is
            // updated, because `missing_commits` needs the new sequence numbers of the changes.
            let record = self.report(txn, outcome, Some(shard))?;
            if let Some(applied) = record.applied.iter_mut().find(|applied| applied.shard == shard)
            {
                *applied = AppliedCommit::new(shard, &effects.changes);
            }
            return Ok(());
        }
        // An abort says nothing about the outcome if the shard had neither prepared nor
        // acknowledged. A shard that holds only locks may release them although the rest commit.
        if !was_in_flight && outcome == Outcome::Aborted {
            return Ok(());
        }
        let mut writes = Ok(());
        for change in &effects.changes {
            writes = writes.and(self.apply_change(txn, shard, change));
        }
        if !effects.changes.is_empty() {
            self.history.exempt_orphans(txn);
        }
        if self.has_applied(txn, shard) && !effects.changes.is_empty() {
            return Err(format!("s{shard} committed transaction {txn} twice"));
        }
        let record = self.report(txn, outcome, Some(shard))?;
        record.applied.reserve_exact(1);
        record.applied.push(AppliedCommit::new(shard, &effects.changes));
        writes
    }

    fn apply_change(&mut self, txn: TxnId, shard: usize, change: &Change) -> Check {
        // Refreshing an asynchronous index changes no row of a table.
        let feed = self.history.current.catalog.feeds.get(&*change.table);
        if feed.is_none_or(|feed| !feed.is_for_index) {
            self.last_writers.insert(Writer { timestamp: change.timestamp, txn });
            if self.last_writers.len() > 2 {
                self.last_writers.pop_first();
            }
        }
        let check = self.history.apply(shard, change);
        if check.is_err() {
            self.damaged_tables.insert(String::from(&*change.table));
        }
        check
    }

    /// Notes that a client was told of a commit, which is in flight on the shards that lack it.
    pub(super) fn on_acknowledged(&mut self, trace: &TxnTrace, now: Time) -> Check {
        let (Some(txn), Some(commit)) = (trace.txn, &trace.commit) else { return Ok(()) };
        if self.acknowledged.last().is_none_or(|last| last.timestamp < commit.timestamp) {
            self.acknowledged.push(Acknowledgement { at: now, timestamp: commit.timestamp });
        }
        // Without the record, the shards that applied the commit long ago would seem to lack it.
        if self.may_have_expired(txn) {
            self.late_commits += 1;
            return Ok(());
        }
        self.report(txn, Outcome::Committed(commit.timestamp), /* witness */ None)?;
        for shard in &commit.shards {
            if !self.has_applied(txn, *shard) {
                self.in_flight.insert(ShardCommit { txn, shard: *shard });
            }
        }
        Ok(())
    }

    pub(super) fn on_rolled_back(&mut self, txn: TxnId) -> Check {
        self.report(txn, Outcome::Aborted, /* witness */ None).map(|_| ())
    }

    /// The commits that a shard has applied but one of its `copies` lacks, other than those in
    /// `lost`.
    ///
    /// `Logs` notices a loss only at the group's next entry, which an idle shard never writes. The
    /// rows need not show the loss either, for example if one commit undid the other. A shard
    /// numbers its changes, however, so a copy lacks all that are beyond its counter. This must be
    /// checked before `settle`, which advances the counters.
    pub(super) fn missing_commits(&self, copies: &ShardCopies) -> Vec<ShardCommit> {
        let mut missing = Vec::new();
        for (txn, record) in self.records.values().flat_map(|page| page.iter()) {
            for AppliedCommit { shard, last_change_seq, .. } in &record.applied {
                let (Some(last), Some(stores)) = (*last_change_seq, copies.get(shard)) else {
                    continue;
                };
                if stores.iter().any(|store| store.last_change_seq() < last) {
                    missing.push(ShardCommit { txn: *txn, shard: *shard });
                }
            }
        }
        missing.retain(|commit| !self.lost.contains(commit));
        missing
    }

    /// Completes the commits that were in flight at the end of the run, both on `copies` and in the
    /// history, as the shards would have. It is a violation if a shard no longer has the intents of
    /// a transaction that it prepared or acknowledged.
    pub(super) fn settle(&mut self, copies: &mut ShardCopies) {
        // A step has committed with its catalog, even if a shard does not know yet.
        let mut publications = Vec::from_iter(&self.history.publications);
        publications.sort_by_key(|(_, version)| **version);
        for (step, version) in publications {
            for store in copies.values_mut().flatten() {
                finish(store, *step, Outcome::Committed(*version));
            }
        }
        let mut in_flight = core::mem::take(&mut self.in_flight);
        in_flight.extend(self.lost.iter().copied());
        let mut in_flight = Vec::from_iter(in_flight);
        in_flight.sort_by_key(|commit| self.commit_timestamp(commit.txn));
        for ShardCommit { txn, shard } in in_flight {
            let check = self.settle_on_shard(txn, shard, copies);
            // The audit finds the tables of a shard that is gone altogether.
            if check.is_err() && copies.contains_key(&shard) {
                self.note_lost_commit(txn, shard);
            }
            self.violations.record(None, check);
        }
    }

    pub(super) fn changed_tables(&self, txn: TxnId, shard: usize) -> Vec<String> {
        let applied = self.record(txn).into_iter().flat_map(|record| &record.applied);
        let on_shard = applied.filter(|applied| applied.shard == shard);
        on_shard
            .flat_map(|applied| applied.tables.iter())
            .map(|table| String::from(&**table))
            .collect()
    }

    /// Marks the tables that `txn` wrote on `shard` as damaged.
    fn note_lost_commit(&mut self, txn: TxnId, shard: usize) {
        let mut tables = self.changed_tables(txn, shard);
        if tables.is_empty() && self.commit_timestamp(txn).is_some() {
            tables.push(UNKNOWN_TABLE.into());
        }
        self.damaged_tables.extend(tables);
    }

    /// Ends `txn` on every copy of `shard`. Without a known outcome it is aborted, as a resolver
    /// would do.
    fn settle_on_shard(&mut self, txn: TxnId, shard: usize, copies: &mut ShardCopies) -> Check {
        let outcome = self.record(txn).map_or(Outcome::Aborted, |record| record.outcome);
        let stores = copies.get_mut(&shard).into_iter().flatten();
        let effects: Option<Vec<_>> = stores.map(|store| finish(store, txn, outcome)).collect();
        match effects.as_deref() {
            Some([effects, ..]) => self.on_effects(txn, shard, effects),
            _ => Err(format!("s{shard} lost transaction {txn} after acknowledging it")),
        }
    }

    /// The highest commit timestamp acknowledged at or before `time`, or zero if that has expired.
    pub(super) fn acknowledged_by(&self, time: Time) -> Timestamp {
        let latest =
            self.acknowledged.iter_from(0).rfind(|acknowledgement| acknowledgement.at <= time);
        latest.map_or(Timestamp::ZERO, |acknowledgement| acknowledgement.timestamp)
    }

    /// Whether a transaction other than `txn` has changed rows after `snapshot`.
    pub(super) fn has_other_writer(&self, txn: Option<TxnId>, snapshot: Timestamp) -> bool {
        self.last_writers
            .iter()
            .any(|writer| writer.timestamp > snapshot && Some(writer.txn) != txn)
    }

    /// Whether the asynchronous index `index` may lack a change that `snapshot` includes.
    ///
    /// A refresh applies all changes up to its own snapshot, which is no older than its transaction
    /// ID. The index is therefore complete unless an indexed row has changed since the last refresh
    /// began. Other rows, such as those with a NULL key, do not count, because a refresh that finds
    /// only those writes nothing and so cannot be seen here.
    ///
    /// This searches all records, so it is meant for the rare query whose result differs.
    pub(super) fn may_index_lag(
        &self,
        catalog: &Catalog,
        index: &str,
        snapshot: Timestamp,
    ) -> bool {
        let Some(feed) = catalog.feeds.get(index) else { return true };
        let Some((table, definition)) = catalog.tables.get(&feed.table).zip(catalog.index(index))
        else {
            return true;
        };
        let refreshes = self.changes_to(index, snapshot).map(|committed| committed.txn);
        let pruned = |name: &str| self.pruned_changes.get(name).copied().unwrap_or_default();
        let complete_until = refreshes.fold(feed.created_at.max(pruned(index).txn), Timestamp::max);
        // Pruned changes no longer show which rows they wrote, or which of them a snapshot
        // includes.
        if pruned(index).timestamp > snapshot || pruned(&feed.table).timestamp > complete_until {
            return true;
        }
        let may_have_entry = |change: &Change| {
            // A row with other columns than the catalog's has an unknown key.
            let same_columns = table.version.row_format()..=table.version.number;
            !same_columns.contains(&change.table_version)
                || change.images().any(|row| {
                    row.len() != table.columns.len() + 1
                        || definition.global_entry(table, row).is_some()
                })
        };
        self.changes_to(&feed.table, snapshot).any(|CommittedChange { change, .. }| {
            change.timestamp > complete_until && may_have_entry(change)
        })
    }

    /// The committed changes to a table or global index up to `snapshot`.
    fn changes_to(
        &self,
        table: &str,
        snapshot: Timestamp,
    ) -> impl Iterator<Item = CommittedChange<'_>> {
        let txns = self.records.values().flat_map(|page| page.keys().copied());
        let changes = txns.flat_map(move |txn| self.changes(txn));
        changes.filter(move |committed| {
            *committed.change.table == *table && committed.change.timestamp <= snapshot
        })
    }

    /// Whether some shard has yet to end `txn`.
    pub(super) fn is_in_flight(&self, txn: TxnId) -> bool {
        let on_all_shards = ShardCommit { txn, shard: 0 }..=ShardCommit { txn, shard: usize::MAX };
        self.in_flight.range(on_all_shards).next().is_some()
    }

    /// The earliest commit that some shard has yet to apply. The history is complete below it.
    pub(super) fn first_unapplied(&self) -> Timestamp {
        let commits = self.in_flight.iter().filter_map(|commit| self.commit_timestamp(commit.txn));
        commits.min().unwrap_or(Timestamp::MAX)
    }

    /// Whether no commit in flight can change the history up to `snapshot`.
    pub(super) fn is_settled(&self, snapshot: Timestamp) -> bool {
        // A transaction's ID is its start timestamp, so only those below `snapshot` can commit
        // below it.
        let mut earlier = self.in_flight.range(..ShardCommit { txn: snapshot, shard: 0 });
        let are_all_decided = earlier.all(|commit| self.record(commit.txn).is_some());
        are_all_decided && snapshot < self.first_unapplied()
    }

    /// A transaction's committed changes on all shards, unless they have been pruned.
    pub(super) fn changes(&self, txn: TxnId) -> impl Iterator<Item = CommittedChange<'_>> {
        let applied = self.record(txn).into_iter().flat_map(|record| &record.applied);
        applied.flat_map(move |applied| {
            let shard = applied.shard;
            let changes = applied.changes.iter().flat_map(|changes| changes.iter());
            changes.map(move |change| CommittedChange { txn, shard, change })
        })
    }
}
