//! Keeps the checkers' memory bounded, and makes the final checks while a long run goes on.
//!
//! The checkers keep their own *history* of row versions, so that they can repeat a query at its
//! snapshot on an unsharded *reference* database. That history would grow with every commit. It is
//! therefore pruned up to a *horizon*, the oldest snapshot that any reader can rely on finding.
//!
//! A snapshot must include every commit that was acknowledged before its statement began. The
//! horizon can thus be the latest commit that had been acknowledged a few seconds ago or, if that
//! is earlier, when the oldest running statement began. The database's own garbage collection plays
//! no role, so a shard that drops versions too early still gives a result that differs from the
//! reference.
//!
//! A reader that needs an older snapshot *pins* it, which keeps a copy-on-write clone of the
//! tables. For example, Ann opens a REPEATABLE READ transaction and goes to lunch. The horizon
//! moves on and the versions written in that hour are dropped, but her next query can still be
//! checked. An abandoned transaction therefore never holds the horizon back.
//!
//! Transaction records are small, and a delayed message may contradict one much later. A record
//! stays for a minute after its last report, and for as long as a shard has the transaction open.
//!
//! **Invariant:** a check that needs pruned data is counted as unchecked. It neither passes nor
//! fails.

use super::audit::{Audit, Occasion};
use super::final_state::FinalState;
use super::{Checkers, Violation, latest_request};
use crate::Process;
use crate::parts::BackupPeriods;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use shardlab_base::cadence::{Cadence, Ticker};
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::{ClusterView, EventMeta, MonitorResult};
use shardlab_sql::txn::{Timestamp, TxnId};

/// How far the horizon stays behind the present. Every checkpoint keeps the row versions of such a
/// period alive, so it is short.
const VERSION_RETENTION: Duration = Duration::seconds(3);
/// How long a transaction's record stays after the last report of its outcome.
const RECORD_RETENTION: Duration = Duration::seconds(60);
/// Short runs, of which a sweep has thousands, pay for neither pruning nor periodic audits.
const PRUNING: Cadence = Cadence { delay: Duration::seconds(10), interval: Duration::seconds(1) };
/// An audit compares the rows that the shards store with the history.
const AUDITS: Cadence = Cadence { delay: Duration::seconds(30), interval: Duration::seconds(5) };

/// The schedule and the state of the checkers' periodic work.
#[derive(Clone, Debug, Default)]
pub(super) struct Pruning {
    passes: Ticker,
    audits: Ticker,
    audit_round: usize,
    has_failed_last_audit: bool,
    /// The findings of the latest periodic audit.
    pub(super) last_audit: Option<Audit>,
    /// The snapshots that the observers of parts read for their verdicts.
    pub(super) part_snapshots: BTreeSet<Timestamp>,
    pub(super) backups: BackupPeriods,
}

impl Checkers {
    /// Prunes and audits if that is due. This never happens during a server's step, because its
    /// replicas may have applied entries whose trace events the checkers have yet to see.
    pub(super) fn run_periodic_work(
        &mut self,
        meta: EventMeta,
        cluster: &ClusterView<'_, Process>,
    ) -> MonitorResult {
        let is_server = matches!(cluster.machine(meta.node), None | Some(Process::Server(_)));
        if is_server {
            return MonitorResult::default();
        }
        let is_pass_due = self.pruning.passes.tick(meta.at, PRUNING);
        if !is_pass_due && self.indexes.has_seen(&self.commits.history.current.catalog) {
            return MonitorResult::default();
        }
        let flags_before = self.violation_flags();
        if is_pass_due {
            self.advance_horizon(meta.at);
        }
        let is_audit_due = is_pass_due && self.pruning.audits.tick(meta.at, AUDITS);
        self.check_indexes(meta.seq, is_audit_due, cluster);
        if is_audit_due {
            let state = FinalState::collect(cluster, &self.logs.last_indexes());
            self.pruning.last_audit = Some(self.audit_periodically(&state, cluster));
            self.cleanup =
                self.progress.assess(&state, &self.prepared, cluster, /* has_ended */ false);
            self.expire(meta.at - RECORD_RETENTION - self.results.max_staleness, &state, cluster);
        }
        let violated = flags_before != self.violation_flags();
        MonitorResult { violated, metrics_changed: violated || is_audit_due }
    }

    /// Moves the horizon as far as the readers allow, and drops the versions and changes behind it.
    fn advance_horizon(&mut self, now: Time) {
        self.results.prune_queries(now);
        // A statement that has run for longer than `RECORD_RETENTION` stops holding the horizon
        // back. A follower read may use a snapshot from `max_staleness` before its start.
        let oldest_start = self.results.oldest_start(now - RECORD_RETENTION).unwrap_or(now);
        let oldest_read = oldest_start.min(now - VERSION_RETENTION) - self.results.max_staleness;
        let mut pins = self.results.needed_snapshots();
        pins.extend(self.pruning.part_snapshots.iter().copied());
        let horizon = self.commits.acknowledged_by(oldest_read);
        self.commits.prune_versions(horizon, &pins);
        self.commits.prune_changes(&self.results.needed_txns());
        if self.results.violations.count == 0
            && let Some(description) = &self.commits.history.async_duplicate
        {
            self.results.violations.record(None, Err(description.clone()));
        }
    }

    /// Checks `atomic-commits` as if the run ended now. A retransmission may yet restore what a
    /// shard has just lost, so a violation counts only if the previous audit has failed too.
    fn audit_periodically(
        &mut self,
        state: &FinalState,
        cluster: &ClusterView<'_, Process>,
    ) -> Audit {
        // The invariant has already failed, so comparing the rows could not change its verdict.
        if self.commits.violations.count > 0 {
            return Audit::of_availability(
                state,
                &self.commits.history,
                /* initial_shards */ 0,
            );
        }
        self.pruning.audit_round += 1;
        let occasion = if self.pruning.has_failed_last_audit {
            Occasion::Confirmation
        } else {
            Occasion::Periodic { round: self.pruning.audit_round }
        };
        let mut settled = self.settle(state, cluster);
        let mut audit =
            self.audit_shards(state, &mut settled, /* initial_shards */ 0, occasion);
        let mut violations = core::mem::take(&mut settled.commits.violations);
        self.row_locks.check(&settled.commits, &mut violations, &mut audit.damaged_tables);
        let has_failed_before =
            core::mem::replace(&mut self.pruning.has_failed_last_audit, violations.count > 0);
        if has_failed_before && let Some(Violation { description, seq }) = violations.first {
            self.commits.violations.record(seq, Err(description));
            self.commits.damaged_tables.append(&mut audit.damaged_tables);
        }
        audit
    }

    /// Forgets the transactions that began before `cutoff` and are open on no shard or gateway.
    fn expire(&mut self, cutoff: Time, state: &FinalState, cluster: &ClusterView<'_, Process>) {
        let mut needed = BTreeSet::new();
        for store in state.shard_copies().values().flatten() {
            needed.extend(store.active_txns().map(|txn| txn.id));
        }
        let commits = &self.commits;
        needed.extend(commits.history.publications.keys().copied());
        // A transaction's ID is its start timestamp, so it can be compared with a commit's.
        let oldest_recent_txn = commits.acknowledged_by(cutoff);
        let is_over = |txn: TxnId| {
            txn < oldest_recent_txn
                && !needed.contains(&txn)
                && !commits.is_in_flight(txn)
                && !commits.is_reported_since(txn, cutoff)
                && latest_request(cluster, txn).is_none()
        };
        self.logs.expire(cutoff, &is_over, commits);
        self.row_locks.expire(&is_over, commits);
        self.refused_writes.expire(&is_over, commits);
        // A commit that is in flight to a shard that is down holds up the replays after it. They are
        // checked as at the end of a run, or a longer run would lose a violation that a shorter one
        // finds.
        self.results.save_required_snapshots(commits);
        if self.results.has_replay_before(cutoff) {
            let settled = self.settle(state, cluster);
            self.results.expire(cutoff, &is_over, &settled.commits);
        }
        self.prepared.expire(&is_over);
        self.progress.expire(&is_over, state);

        // The other checkers look up outcomes in the commit checker, so its records expire last.
        needed.extend(self.logs.needed_txns());
        needed.extend(self.row_locks.needed_txns());
        needed.extend(self.refused_writes.needed_txns());
        needed.extend(self.results.needed_txns());
        self.commits.expire_records(cutoff, needed);
        // The observer of a backup reads the tables of the epoch in which the backup was taken.
        self.pruning.backups.prune(cluster.now(), |worker| cluster.machine(worker).is_some());
        let backup_start = self.pruning.backups.oldest_start();
        self.commits.history.expire_epochs(backup_start.map_or(cutoff, |start| start.min(cutoff)));
    }

    /// The clauses with which the verdict on `atomic-commits` states what it has not covered.
    pub(super) fn describe_coverage(&self) -> String {
        let mut text = String::new();
        if self.commits.expired_through.is_some() {
            text += &format!(
                "; each outcome was compared with the reports of the next {RECORD_RETENTION}"
            );
        }
        if self.commits.late_commits > 0 {
            let commits = pluralize(self.commits.late_commits, "delayed commit");
            text += &format!("; {commits} checked only in part");
        }
        if self.audit.is_none()
            && let Some(audit) = &self.pruning.last_audit
        {
            let period = Duration(AUDITS.interval.0 * audit.longest_period.max(1) as u64);
            text += &format!("; all stored rows are audited about every {period}");
        }
        text
    }
}
