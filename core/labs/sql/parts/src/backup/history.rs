//! Searches the history of some tables for a state that equals a restored backup.
//!
//! A backup is consistent if the tables had exactly its rows at some moment while it was taken.
//! Keeping every state would be too expensive, so states are compared by a checksum. The checksum
//! is a sum of row hashes, so a commit can be undone by subtracting its effect. The search starts
//! from the latest rows, and undoes one commit after another back to the start of the backup. Only
//! the states between the backup's start and its end count as a match. For example, a backup with
//! the debit of a transfer but not its credit matches neither the state after that commit nor the
//! one before it.
//!
//! A schema change can alter rows without a commit, so it cannot be undone in this way. Such
//! changes divide the history into *epochs*, and each epoch of the backup is searched separately,
//! starting from its last rows. Other changes, such as a new index, must not end an epoch, because
//! one shard may apply a commit before them and another afterwards.
//!
//! Commits can be undone in two orders, and a match in either is accepted. One is the order in
//! which the shards first applied them. The other is that of their timestamps, which yields the
//! states that a snapshot can see.
//!
//! The order of timestamps needs one precaution. Timestamps normally come from a central oracle,
//! but a *local* transaction skips the oracle, and can get a lower timestamp than an earlier
//! commit. For example, A commits at timestamp 20, and afterwards the local B commits at 15. A
//! snapshot at 17 has B without A, although the tables were never in that state. This anomaly is
//! called *causal reverse*, and such a snapshot is no match.
//!
//! The crate root defines a shard's *share* of a commit.

use crate::Tables;
use crate::pruning::prune_log;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::num::Wrapping;
use core::ops::RangeInclusive;
use shardlab_base::cow_log::CowLog;
use shardlab_base::hash::StableHasher;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::Row;

/// A sum of row hashes, from which a commit can be subtracted.
pub(super) type Checksum = Wrapping<u64>;

/// Each hash includes the name of the table, so that equal rows of two tables differ.
pub(super) fn checksum<'r>(table: &str, rows: impl IntoIterator<Item = &'r Row>) -> Checksum {
    rows.into_iter().map(|row| Wrapping(StableHasher::of(&(table, row)))).sum()
}

/// A point of the run, in both orders of commits.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Moment {
    /// The highest commit timestamp so far.
    pub(super) last_commit: Timestamp,
    /// The current trace event.
    pub(super) seq: u32,
}

/// The span of the run in which a backup was taken.
#[derive(Clone, Debug)]
pub(super) struct Period {
    pub(super) start: Moment,
    pub(super) end: Moment,
    /// The versions of the catalog that were current in between.
    pub(super) catalog_versions: Vec<Timestamp>,
}

/// The effect of one row change, or of a whole commit, on the checksum.
#[derive(Clone, Copy, Debug)]
struct ChecksumChange {
    timestamp: Timestamp,
    catalog_version: Timestamp,
    difference: Checksum,
    txn: TxnId,
    /// The first trace event at which a shard applied any of it.
    seq: u32,
}

/// How the search treats a commit that some shard has yet to apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UnappliedShares {
    /// The missing shares do not concern the backup's tables.
    AreIrrelevant,
    /// The missing shares change these tables in an unknown way, so no state with the commit
    /// matches.
    AreUnknown,
}

/// Whether a snapshot includes a local transaction that followed one which it excludes.
fn has_causal_reverse(included: &[ChecksumChange], excluded: &[ChecksumChange]) -> bool {
    let Some(first_excluded) = excluded.iter().map(|commit| commit.seq).min() else { return false };
    included.iter().any(|commit| commit.txn.is_local() && commit.seq > first_excluded)
}

/// The committed changes to the tables of a backup that a search may have to undo.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    table_names: Vec<String>,
    changes: CowLog<ChecksumChange>,
    /// The catalog versions of each epoch, oldest first.
    epochs: Vec<RangeInclusive<Timestamp>>,
}

impl History {
    pub(super) fn new(table_names: Vec<String>) -> Self {
        Self { table_names, ..Self::default() }
    }

    /// Adds a catalog version, which continues the last epoch if it `keeps_rows` as they were.
    pub(super) fn add_version(&mut self, version: Timestamp, keeps_rows: bool) {
        match self.epochs.last_mut() {
            Some(epoch) if keeps_rows => *epoch = *epoch.start()..=version,
            _ => self.epochs.push(version..=version),
        }
    }

    /// Forgets the epochs that ended before the catalog `version`.
    pub(super) fn prune_epochs(&mut self, version: Timestamp) {
        self.epochs.retain(|epoch| *epoch.end() >= version);
    }

    /// Records a change that a shard applied at the trace event `seq`, if it concerns the tables.
    pub(super) fn record(
        &mut self,
        change: &Change,
        txn: TxnId,
        seq: u32,
        catalog_version: Timestamp,
    ) {
        let Change { timestamp, table, before, after, .. } = change;
        if self.table_names.iter().any(|name| **name == **table) {
            self.changes.push(ChecksumChange {
                timestamp: *timestamp,
                catalog_version,
                difference: checksum(table, after.row()) - checksum(table, before),
                txn,
                seq,
            });
        }
    }

    /// Forgets the commits that all shards had applied before the trace event `start`. In both
    /// orders, they precede any backup that began then or later, so no search undoes them.
    pub(super) fn prune(&mut self, start: u32, tables: Tables<'_>) {
        let later = self.changes.iter_from(0).filter(|change| change.seq >= start);
        let needed: BTreeSet<TxnId> = later.map(|change| change.txn).collect();
        prune_log(&mut self.changes, |change| {
            needed.contains(&change.txn) || tables.is_in_flight(change.txn)
        });
    }

    /// Whether a shard applied a change to the tables during `period`.
    pub(super) fn has_write_during(&self, period: &Period) -> bool {
        self.changes
            .iter_from(0)
            .any(|change| (period.start.seq..period.end.seq).contains(&change.seq))
    }

    /// Whether the tables had the checksum `wanted` at some time in `period`.
    pub(super) fn had_state(
        &self,
        wanted: Checksum,
        period: &Period,
        shares: UnappliedShares,
        tables: Tables<'_>,
    ) -> bool {
        period.catalog_versions.iter().any(|version| {
            let mut timeline = self.timeline_under(*version, shares, tables);
            timeline.had_applied_state(wanted, period) || timeline.had_snapshot(wanted, period)
        })
    }

    /// The commits in the epoch of the catalog `version`, and the state to which they led.
    fn timeline_under(
        &self,
        version: Timestamp,
        shares: UnappliedShares,
        tables: Tables<'_>,
    ) -> Timeline {
        let known = self.epochs.iter().find(|epoch| epoch.contains(&version));
        let epoch = known.cloned().unwrap_or(version..=version);
        let last_rows = |table: &String| checksum(table, tables.rows_under(table, *epoch.end()));
        let mut last_state: Checksum = self.table_names.iter().map(last_rows).sum();
        let mut commits = self.commits_in(&epoch);
        for commit in &mut commits {
            if shares == UnappliedShares::AreUnknown && tables.is_in_flight(commit.txn) {
                // An arbitrary hash stands in for the missing rows. No backup contains it, and
                // undoing the commit removes it, so it spoils exactly the states with the commit.
                let missing_share = Wrapping(StableHasher::of(&commit.txn));
                commit.difference += missing_share;
                last_state += missing_share;
            }
        }
        Timeline { commits, last_state }
    }

    /// The net change of each transaction in `epoch`, at its first trace event.
    fn commits_in(&self, epoch: &RangeInclusive<Timestamp>) -> Vec<ChecksumChange> {
        let mut commits = BTreeMap::<TxnId, ChecksumChange>::new();
        for change in
            self.changes.iter_from(0).filter(|change| epoch.contains(&change.catalog_version))
        {
            let commit = commits.entry(change.txn);
            commit.and_modify(|commit| commit.difference += change.difference).or_insert(*change);
        }
        commits.into_values().filter(|commit| commit.difference != Wrapping(0)).collect()
    }
}

/// The commits of one epoch, and the state of the tables after all of them.
///
/// Once the commits are sorted, a *cut* `n` denotes the state after the first `n` of them.
struct Timeline {
    commits: Vec<ChecksumChange>,
    last_state: Checksum,
}

impl Timeline {
    /// Searches the states in the order in which the shards applied the commits.
    fn had_applied_state(&mut self, wanted: Checksum, period: &Period) -> bool {
        self.commits.sort_by_key(|commit| commit.seq);
        let cut_at =
            |moment: Moment| self.commits.partition_point(|commit| commit.seq < moment.seq);
        !self.cuts_with_state(wanted, cut_at(period.start), cut_at(period.end)).is_empty()
    }

    /// Searches the states that a snapshot could have seen, in the order of the commit timestamps.
    fn had_snapshot(&mut self, wanted: Checksum, period: &Period) -> bool {
        self.commits.sort_by_key(|commit| (commit.timestamp, commit.seq));
        let cut_at = |moment: Moment| {
            self.commits.partition_point(|commit| commit.timestamp <= moment.last_commit)
        };
        let cuts = self.cuts_with_state(wanted, cut_at(period.start), cut_at(period.end));
        cuts.into_iter().any(|cut| !has_causal_reverse(&self.commits[..cut], &self.commits[cut..]))
    }

    /// The cuts from `first` to `last`, inclusive, whose state is `wanted`.
    fn cuts_with_state(&self, wanted: Checksum, first: usize, last: usize) -> Vec<usize> {
        let mut cuts = Vec::new();
        let mut state = self.last_state;
        for cut in (first..=self.commits.len()).rev() {
            // Moving the cut back undoes the commit that now follows it.
            if let Some(undone) = self.commits.get(cut) {
                state -= undone.difference;
            }
            if cut <= last && state == wanted {
                cuts.push(cut);
            }
        }
        cuts
    }
}
