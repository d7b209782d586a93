//! Checks `exactly-once-effects`: a consumer applies each change of its source once and only once.
//!
//! The consumer's SQL is arbitrary, so its output cannot be predicted. The observer checks its
//! input instead. A `Checksum` is a sum of row hashes, in which a deleted row counts negatively, so
//! the checksums of all changes to a table add up to that of the table. The committed batches must
//! add up in the same way. For example, if the source receives rows A and B, and a crash repeats
//! the batch with B, the batches add up to A + 2B and the source to A + B.
//!
//! A batch is *in doubt* from the moment that its COMMIT is sent. It is *delivered*, and enters the
//! sum, once the worker gets the reply or the cursor's row names it. There are three checks:
//!
//! 1. The delivered batches add up to the source as of the cursor (see `progress`).
//! 2. Whenever the cursor moves, the batches since its last move add up to the changes that it has
//!    passed. This finds an error that a later one cancels.
//! 3. No batch stays in doubt although its effects have committed. The sum would lack such a batch,
//!    and so would not reveal its repetition.
//!
//! A schema change alters the source's checksum without any batch. The same difference is then
//! added to the sum of the batches, so that the two differ afterwards exactly if they did before.
//!
//! A violation that is reported during a run must never be withdrawn. Until the run ends, a batch
//! may therefore be ahead of the cursor, and a recent commit may still await its reply.
//!
//! The parent module defines *source*, *batch*, *cursor* and *backfill*. The crate root defines
//! *standby*, *settled*, and a shard's *share* of a commit.

use super::consumer::{Consumer, INVARIANT};
use super::cursor::AttemptId;
use super::delta::{Checksum, CountedRow};
use super::progress::Progress;
use super::subscription::Subscription;
use super::{FeedEvent, Redirected};
use crate::pruning::{RecentMap, prune_log};
use crate::{Observation, Observer, Status, Tables, Verdict};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::{Number, pluralize};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::shard::SharedChange;
use shardlab_sql::txn::{Timestamp, TxnId};

/// The number of batches in doubt that survive pruning. A worker that starts over first waits
/// for the lock on the cursor, so only the latest few batches of each can still move it.
const RETAINED_ATTEMPTS: usize = 4 * crate::MAX_PART_NODES as usize;

/// The number of old shares that are kept as evidence for the third check.
const RETAINED_UNRECORDED_SHARES: usize = 16;

/// A batch whose COMMIT has been sent.
#[derive(Clone, Debug)]
struct SentBatch {
    attempt: AttemptId,
    rows: Rc<[CountedRow]>,
}

/// One shard's share of a commit by the consumer.
#[derive(Clone, Copy, Debug)]
struct Commit {
    txn: TxnId,
    timestamp: Timestamp,
    /// The trace event at which the shard applied its share.
    seq: u32,
    /// The attempt whose COMMIT was the last to be sent, to which the share is attributed.
    attempt: AttemptId,
    writes_cursor: bool,
}

/// Derives the metrics of a consumer from the trace, and checks `exactly-once-effects`.
#[derive(Clone, Debug)]
pub(super) struct ConsumerObserver {
    spec: Rc<Consumer>,
    progress: Progress,
    /// The batches in doubt, oldest first. One that was rolled back stays until it is pruned.
    in_doubt: Vec<SentBatch>,
    /// The batches that were delivered since the cursor last changed its position.
    ahead_of_cursor: Vec<SentBatch>,
    /// The trace event that delivered the latest batch.
    delivered_seq: u32,
    /// The sum of the batches that had been delivered when the cursor last changed its position.
    delivered_at_cursor: Checksum,
    /// The first trace event at which a move of the cursor failed the second check.
    wrong_move_seq: Option<u32>,
    /// The latest attempt whose COMMIT was sent.
    latest_attempt: AttemptId,
    commits: CowLog<Commit>,
    /// The transactions of `commits` that are recent or in flight.
    recent_txns: RecentMap<TxnId>,
    /// The violation that was evident when a schema change ended the comparison.
    earlier_violation: Option<Verdict>,
    /// Whether a standby replaced the source before the backfill, which may then have read either
    /// table.
    may_have_read_standby: bool,
    /// The promoted standby of the source. The consumer's feed lacks the changes to it.
    standby: Option<Rc<str>>,
    /// The number of row changes that `standby` has received since its promotion.
    standby_changes: usize,
}

impl ConsumerObserver {
    pub(super) fn new(spec: Rc<Consumer>) -> Self {
        Self {
            progress: Progress::new(&spec.subscription),
            spec,
            in_doubt: Vec::new(),
            recent_txns: RecentMap::default(),
            ahead_of_cursor: Vec::new(),
            delivered_seq: 0,
            delivered_at_cursor: Checksum::default(),
            wrong_move_seq: None,
            latest_attempt: AttemptId::default(),
            commits: CowLog::default(),
            earlier_violation: None,
            may_have_read_standby: false,
            standby: None,
            standby_changes: 0,
        }
    }

    /// The sum of all delivered batches.
    fn delivered(&self) -> Checksum {
        let mut sum = self.delivered_at_cursor;
        self.ahead_of_cursor.iter().for_each(|batch| sum.add(self.progress.checksum(&batch.rows)));
        sum
    }

    /// Counts a batch as delivered, unless it has been counted already.
    fn mark_delivered(&mut self, attempt: AttemptId, seq: u32) {
        for batch in self.in_doubt.extract_if(.., |batch| batch.attempt == attempt) {
            self.ahead_of_cursor.push(batch);
            self.delivered_seq = seq;
        }
    }

    /// Makes the second check, after the trace event `seq` has changed the cursor's position.
    /// `Progress::moves` had `old_move_count` entries before that event.
    fn check_cursor_move(&mut self, old_move_count: usize, seq: u32) {
        // The backfill also sets the position, but `Progress` records no move for it, because the
        // rows that it applies may predate the observer. The first check covers those.
        let has_new_move = self.progress.moves.len() > old_move_count;
        let mut expected = self.delivered_at_cursor;
        for cursor_move in self.progress.moves.iter_from(old_move_count) {
            expected.add(cursor_move.changes);
        }
        self.delivered_at_cursor = self.delivered();
        self.ahead_of_cursor.clear();
        if has_new_move && expected != self.delivered_at_cursor {
            self.wrong_move_seq.get_or_insert(seq);
        }
    }

    /// The first of the three checks that fails. `is_final` says that no later comparison will be
    /// possible.
    fn find_violation(&self, tables: Tables<'_>, is_final: bool) -> Option<Verdict> {
        let Subscription { name, source, .. } = &self.spec.subscription;
        let expected = self.progress.source_at_cursor(tables);
        let may_catch_up = !is_final && expected == self.delivered_at_cursor;
        if expected != self.delivered() && !may_catch_up {
            let rows = pluralize(self.delivered().rows, "row");
            let text =
                format!("{name} applied {rows} that differ from the {} of {source}", expected.rows);
            let latest_seq = self.delivered_seq.max(self.progress.changed_seq);
            return Some(Verdict::Violated(text, self.wrong_move_seq.unwrap_or(latest_seq)));
        }
        if let Some(seq) = self.wrong_move_seq {
            let text = format!(
                "{name} repeated or skipped changes of {source}, which later ones cancelled"
            );
            return Some(Verdict::Violated(text, seq));
        }
        let Commit { txn, seq, .. } = self.unrecorded_commit(tables, is_final)?;
        let text = format!("{name} committed a batch in transaction {txn} without recording it");
        Some(Verdict::Violated(text, *seq))
    }

    /// Makes the third check. Finds a commit of effects that neither the cursor nor a reply
    /// recorded, and that the consumer therefore has no choice but to repeat.
    fn unrecorded_commit(&self, tables: Tables<'_>, is_final: bool) -> Option<&Commit> {
        let settled_before = tables.settled_before();
        // Until a commit is settled, the share that writes the cursor may still arrive.
        self.unrecorded_shares().find(|commit| {
            (is_final && commit.timestamp < settled_before)
                || !self.recent_txns.contains(&commit.txn)
        })
    }

    /// The shares of batches in doubt whose transactions have not written the cursor so far.
    fn unrecorded_shares(&self) -> impl Iterator<Item = &Commit> {
        let cursor_shares = self.commits.iter_from(0).filter(|commit| commit.writes_cursor);
        let cursor_txns: BTreeSet<TxnId> = cursor_shares.map(|commit| commit.txn).collect();
        self.commits.iter_from(0).filter(move |commit| {
            !cursor_txns.contains(&commit.txn)
                && self.in_doubt.iter().any(|batch| batch.attempt == commit.attempt)
        })
    }

    /// The text of the verdict when all checks pass.
    fn describe_match(&self) -> String {
        let Subscription { name, source, .. } = &self.spec.subscription;
        let rows = pluralize(self.delivered().rows, "row");
        let mut text = format!("the batches of {name} add up to the {rows} of {source}");
        if self.progress.applied > 0 {
            text += &format!(" after {}", pluralize(self.progress.applied, "change"));
        }
        if self.standby_changes > 0 {
            let changes = pluralize(self.standby_changes, "change");
            text += &format!(", but its feed lacks {changes} to the promoted standby");
        }
        text
    }
}

impl Observer for ConsumerObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        let old_position = self.progress.cursor.position;
        let old_move_count = self.progress.moves.len();
        self.progress.observe(meta, observation);
        match observation {
            Observation::Own(event) => match event.get::<FeedEvent>().cloned() {
                Some(FeedEvent::Committing { attempt, rows }) => {
                    self.in_doubt.retain(|batch| batch.attempt != attempt);
                    self.in_doubt.push(SentBatch { attempt, rows });
                    self.latest_attempt = attempt;
                }
                Some(FeedEvent::Committed { attempt }) => self.mark_delivered(attempt, meta.seq),
                _ => {}
            },
            Observation::Committed { changes, .. } => {
                if let Some(standby) = &self.standby {
                    let missed = changes.iter().filter(|change| change.table == *standby);
                    self.standby_changes += missed.count();
                }
                // If this commit wrote the cursor's row, that row proves that its batch committed,
                // even if the reply is lost. Any other commit leaves the row naming a batch that
                // has been counted already.
                self.mark_delivered(self.progress.cursor.attempt, meta.seq);
                if self.progress.cursor.position != old_position {
                    self.check_cursor_move(old_move_count, meta.seq);
                }
            }
            Observation::OtherPart(event) => {
                if let Some(event) = event.get::<Redirected>()
                    && *event.from == *self.progress.source
                {
                    self.may_have_read_standby |= !self.progress.cursor.is_backfilled();
                    self.standby = Some(Rc::clone(&event.to));
                }
            }
            _ => {}
        }
    }

    fn on_own_commit(&mut self, meta: EventMeta, txn: TxnId, changes: &[SharedChange]) {
        let Some(first) = changes.first() else { return };
        let cursor_table = &self.progress.cursor_table;
        self.recent_txns.insert(txn, ());
        self.commits.push(Commit {
            txn,
            timestamp: first.timestamp,
            seq: meta.seq,
            attempt: self.latest_attempt,
            writes_cursor: changes.iter().any(|change| *change.table == **cursor_table),
        });
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        let progress = &self.progress;
        if !progress.is_comparable() || !progress.has_altered_rows(tables, &progress.source) {
            return self.progress.on_schema_change(tables);
        }
        let last_violation = self.find_violation(tables, /* is_final */ true);
        self.delivered_at_cursor.subtract(self.progress.source_at_cursor(tables));
        self.progress.on_schema_change(tables);
        self.delivered_at_cursor.add(self.progress.source_at_cursor(tables));
        if !self.progress.is_comparable() {
            self.earlier_violation = last_violation;
        }
    }

    fn prune(&mut self, tables: Tables<'_>) {
        // Each move was checked when it happened.
        self.progress.moves = CowLog::default();
        self.recent_txns.prune(|txn, ()| tables.is_in_flight(*txn));
        let unrecorded = self.unrecorded_shares().map(|commit| commit.txn);
        let evidence: BTreeSet<TxnId> = unrecorded
            .filter(|txn| !self.recent_txns.contains(txn))
            .take(RETAINED_UNRECORDED_SHARES)
            .collect();
        prune_log(&mut self.commits, |commit| {
            self.recent_txns.contains(&commit.txn) || evidence.contains(&commit.txn)
        });

        let latest = self.in_doubt.iter().rev().take(RETAINED_ATTEMPTS);
        let mut needed: BTreeSet<AttemptId> = latest.map(|batch| batch.attempt).collect();
        needed.extend(self.commits.iter_from(0).map(|commit| commit.attempt));
        self.in_doubt.retain(|batch| needed.contains(&batch.attempt));
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        self.progress.metric(keyword, now)
    }

    fn unknown_value_reason(&self, keyword: &str) -> Option<&'static str> {
        match keyword {
            "consumer-lag" | "consumer-backlog" if self.standby_changes > 0 => {
                Some("a consumer's feed lacks the changes to the promoted standby")
            }
            "consumer-lag" | "consumer-backlog" => self.progress.uncounted_work_reason(),
            _ => None,
        }
    }

    fn has_uncounted_work(&self, _: Tables<'_>) -> bool {
        !self.progress.cursor.is_backfilled()
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        if keyword != INVARIANT || self.spec.at_least_once {
            return None;
        }
        if self.may_have_read_standby {
            return Some(Verdict::Untested("a standby replaced the source before the first batch"));
        }
        if let Some(violation) = &self.earlier_violation {
            return Some(violation.clone());
        }
        if let Some(reason) = self.progress.untested_reason(tables) {
            return Some(Verdict::Untested(reason));
        }
        if let Some(violation) = self.find_violation(tables, tables.has_run_ended()) {
            return Some(violation);
        }
        Some(self.progress.verdict_on_match(self.describe_match(), tables.now()))
    }

    fn status(&self, now: Time) -> Status {
        self.progress.status(now)
    }
}
