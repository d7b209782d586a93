//! Checks `exact-flushes`: each flush commits the sum of its batch, and does so once.
//!
//! A write buffer holds each batch on a worker until its flush. It could lose increments, or add a
//! sum twice. The worker's own sums cannot be trusted, so the observer rebuilds each batch from the
//! trace. The `ledger` then looks for a committed change of that row by that sum (see
//! `row_change`).
//!
//! For example, if the worker accepts three likes of a post that has 5 likes, and reports a
//! successful flush, some shard must change that post from 5 to 8. A change to 7 is a violation. So
//! is a second change from 8 to 11, because there are then more matching commits than flushes.
//!
//! The events themselves must be in order too. An increment is accepted only once, and is
//! acknowledged only after it was accepted. With `ack-after-flush`, it must also have been flushed
//! by then. Without that option a crash may lose acknowledged increments, which is measured as
//! `lost-increments` and is no violation.
//!
//! A two-phase commit is acknowledged before all of its shards apply it, so the run may end before
//! the change of a correct flush appears. The observer counts the worker's commits that are in that
//! state at the end, and allows as many changes to be missing.
//!
//! A pass needs a flush that altered its row. After adding to NULL, for example, any sum would have
//! looked the same. Without such a flush the invariant is untested, as it is if the buffer has
//! stopped flushing or the database has rejected increments that were already acknowledged.
//!
//! The parent module defines *counter*, *batch* and *flush*, and the crate root defines *untested*,
//! *standby* and *sub-key*.

use super::ledger::{Batch, InFlight, Ledger, Unapplied};
use super::protocol::{Counter, Event, FlushOutcome, Increment};
use super::row_change::{Moves, RowChange};
use super::write_cost::WriteCosts;
use super::{BufferSpec, INVARIANT};
use crate::hot::salted_counter;
use crate::observer::{MetricLine, STALL_TIME, status_of_metrics};
use crate::pruning::{IN_DOUBT_RETENTION, RecentMap, prune_log};
use crate::shape::predicate;
use crate::tables::is_repeated_report;
use crate::{Observation, Observer, ObserverView, Redirected, Status, Tables, Verdict};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::{format, vec};
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::{Number, fraction_millionths, pluralize};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sim::Fault;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::shard::{RowWrite, SharedChange};
use shardlab_sql::txn::TxnId;
use shardlab_workload::TrafficEvent;

/// How long past its interval a batch may wait at an idle worker before its flush is missed.
const TIMER_SLACK: Duration = Duration::millis(200);

/// The number of wrong flushes beyond which only the violation is remembered.
const MAX_WRONG_FLUSHES: usize = 64;

/// The latest step that the trace has shown for an increment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    Accepted,
    Flushed,
    Acknowledged,
}

/// Derives the metrics of a write buffer from the trace, and checks `exact-flushes`.
#[derive(Clone, Debug, Default)]
pub(super) struct BufferObserver {
    acks_after_flush: bool,
    interval: Duration,
    table: Rc<str>,
    /// The standby that has replaced the table, if there is one.
    standby: Option<Rc<str>>,
    catalog: Rc<Catalog>,
    worker: Option<NodeId>,
    /// The recent and the unfinished increments, by their IDs.
    progress: RecentMap<u64, Progress>,
    accepted: u64,
    /// The highest ID that has been pruned from `progress`.
    pruned_through: Option<u64>,
    /// The events that could not be checked, because their increment may have been pruned.
    late_events: u64,
    /// The batches that the worker should be holding, rebuilt from its `Accepted` events.
    waiting: BTreeMap<Rc<Counter>, Batch>,
    ledger: Ledger,
    /// The increments that a crash destroyed before their flush, or that the database rejected.
    dropped: CowLog<u64>,
    /// The number of acknowledged increments that have been pruned from `dropped`.
    pruned_losses: usize,
    costs: WriteCosts,
    /// The flushes that succeeded, whether or not they found their row.
    flushes: u64,
    /// The flushes that found their row.
    committed_flushes: u64,
    /// The flushes that were sent and are not known to have had no effect.
    possible_commits: usize,
    /// The transactions that committed the sum of a batch. Each needs a flush of its own.
    commits: RecentMap<TxnId>,
    /// The number of `commits`, including the pruned ones.
    commit_count: usize,
    /// The trace event since which `commit_count` has exceeded `possible_commits`, if it does.
    excess_commit_seq: Option<u32>,
    /// The transactions of which a change has been credited to a batch. A flush may write several
    /// rows, and its second row must not pass for the commit of another batch.
    credited: RecentMap<TxnId>,
    /// The transactions whose commit was acknowledged to the worker.
    acknowledged: RecentMap<TxnId>,
    moves: Moves,
    /// Whether any flush has altered a row's values, without which the invariant is untested.
    has_changed_row: bool,
    /// Whether the database has rejected a flush of increments that were acknowledged in advance.
    has_rejected_flush: bool,
    last_flush_ended_at: Time,
    /// The number of increments in all successful flushes.
    flushed_writes: u64,
    /// The longest time from the opening of a batch to the end of a flush with any outcome, or to
    /// the crash that destroyed the batch.
    longest_delay: Duration,
    violation: Option<Verdict>,
}

impl BufferObserver {
    pub(super) fn new(spec: &BufferSpec) -> Self {
        Self {
            acks_after_flush: spec.acks_after_flush,
            interval: spec.interval,
            table: Rc::clone(&spec.table),
            ..Self::default()
        }
    }

    /// Follows one event of the buffer. An error describes a violation of the invariant.
    fn on_event(&mut self, meta: EventMeta, event: &Event) -> Result<(), &'static str> {
        match event {
            Event::Accepted(increment) => self.on_accepted(meta, increment),
            Event::Acknowledged(id) => self.on_acknowledged(*id),
            Event::Flushing(counter) => {
                let batch = self.waiting.remove(counter).ok_or("a flush was repeated")?;
                self.ledger.in_flight.push(InFlight { batch, change: None });
                self.possible_commits += 1;
                Ok(())
            }
            Event::Flushed(counter, result) => {
                self.on_flushed(meta, counter, FlushOutcome::of(result))
            }
        }
    }

    fn on_accepted(
        &mut self,
        meta: EventMeta,
        increment: &Rc<Increment>,
    ) -> Result<(), &'static str> {
        if self.progress.get(&increment.id).is_some() {
            return Err("an increment was buffered twice");
        }
        self.worker = Some(meta.node);
        self.accepted += 1;
        self.late_events += u64::from(Some(increment.id) <= self.pruned_through);
        self.progress.insert(increment.id, Progress::Accepted);
        self.costs.on_accepted(increment);
        let counter = Rc::clone(&increment.counter);
        self.enqueue(Batch { counter, increments: vec![Rc::clone(increment)], opened_at: meta.at });
        Ok(())
    }

    /// Adds increments to the open batch of their counter, or opens one.
    fn enqueue(&mut self, batch: Batch) {
        if let Some(open) = self.waiting.get_mut(&batch.counter) {
            open.increments.extend(batch.increments);
            open.opened_at = open.opened_at.min(batch.opened_at);
        } else {
            self.waiting.insert(Rc::clone(&batch.counter), batch);
        }
    }

    fn on_acknowledged(&mut self, id: u64) -> Result<(), &'static str> {
        if !self.progress.contains(&id) && Some(id) <= self.pruned_through {
            self.late_events += 1;
            return Ok(());
        }
        let progress =
            *self.progress.get(&id).ok_or("an acknowledged increment was never buffered")?;
        self.progress.insert(id, Progress::Acknowledged);
        if self.acks_after_flush && progress != Progress::Flushed {
            return Err("an increment was acknowledged before its flush");
        }
        Ok(())
    }

    /// Files the batch of a finished flush according to its outcome.
    fn on_flushed(
        &mut self,
        meta: EventMeta,
        counter: &Counter,
        outcome: FlushOutcome,
    ) -> Result<(), &'static str> {
        let flush = self.ledger.take_flush(counter).ok_or("a flush ended twice")?;
        self.last_flush_ended_at = meta.at;
        self.longest_delay = self.longest_delay.max(meta.at.since(flush.batch.opened_at));
        match outcome {
            FlushOutcome::Committed { rows } => {
                self.record_success(&flush.batch);
                self.committed_flushes += 1;
                self.costs.on_rows_written(rows, &flush.batch.increments);
                self.ledger.on_committed(flush, meta.seq);
                return Ok(());
            }
            FlushOutcome::Unknown => self.ledger.in_doubt.push(flush.batch),
            FlushOutcome::NoSuchRow => {
                self.possible_commits -= 1;
                self.record_success(&flush.batch);
            }
            FlushOutcome::Retryable => {
                self.possible_commits -= 1;
                self.enqueue(flush.batch);
            }
            FlushOutcome::Rejected => {
                self.possible_commits -= 1;
                self.has_rejected_flush |= !self.acks_after_flush;
                flush.batch.ids().for_each(|id| self.dropped.push(id));
            }
        }
        // The flush reported no commit, so any change that was credited to it is assigned anew. It
        // may belong to another flush with the same sum, or to this one if that is now in doubt.
        if let Some(change) = flush.change {
            self.ledger.credit(change);
        }
        Ok(())
    }

    /// Whether a flush may write to the stored table `name`. Other parts can divert it to the
    /// sub-keys of a salted counter, or to a promoted standby.
    fn is_flush_target(&self, name: &str) -> bool {
        let stored = self.catalog.tables.get(name);
        let is_side_table = stored.is_some_and(|side| salted_counter(side, &self.table).is_some());
        let is_standby = self.standby.as_deref() == Some(name);
        // The buffer may name a partition, which the catalog resolves to the table that stores it.
        let is_own_table = || self.catalog.table(&self.table).is_some_and(|own| own.name == name);
        is_side_table || is_standby || is_own_table()
    }

    /// Credits a change that `txn` has committed to the flush that explains it, if any.
    fn on_change(&mut self, shard: usize, change: &SharedChange, txn: TxnId) {
        let Some(table) = self.catalog.tables.get(&*change.table) else { return };
        if !self.is_flush_target(&table.name) || is_repeated_report(table, shard) {
            return;
        }
        // A row that changes shards is reported in two halves, as a departure and an arrival.
        let is_half = change.before.is_none() || matches!(change.after, RowWrite::MoveTo(_));
        let change = if is_half && self.ledger.may_move_row(table) {
            let Some(whole) = self.moves.join(change, table) else { return };
            whole.into()
        } else {
            change.clone()
        };
        let change = RowChange { table: Rc::clone(table), change };
        let is_expected = self.ledger.expects(&change);
        self.has_changed_row |= is_expected && change.alters_row();
        if is_expected {
            self.commit_count += usize::from(!self.commits.contains(&txn));
            self.commits.insert(txn, ());
        }
        if !self.credited.contains(&txn) && self.ledger.credit(change) {
            self.credited.insert(txn, ());
        }
    }

    fn record_success(&mut self, batch: &Batch) {
        self.flushes += 1;
        self.flushed_writes += batch.increments.len() as u64;
        for increment in &batch.increments {
            self.progress.insert(increment.id, Progress::Flushed);
        }
    }

    /// The age of the oldest batch that is waiting or in flight.
    fn oldest_batch_age(&self, now: Time) -> Duration {
        let in_flight = self.ledger.in_flight.iter().map(|flush| &flush.batch);
        let batches = self.waiting.values().chain(in_flight);
        batches.map(|batch| now.since(batch.opened_at)).max().unwrap_or(Duration::ZERO)
    }

    /// The longest delay of a batch. An unfinished batch counts with its age, so that a stuck
    /// buffer does not seem fast.
    fn flush_delay(&self, now: Time) -> Duration {
        self.longest_delay.max(self.oldest_batch_age(now))
    }

    /// Whether a batch has waited, or has been in flight, for far longer than the flush interval.
    fn is_stalled(&self, now: Time) -> bool {
        self.oldest_batch_age(now) > self.interval + STALL_TIME
    }

    /// Whether a batch is overdue although no flush holds it up. The worker has then lost it or
    /// stopped.
    fn has_missed_flush(&self, now: Time) -> bool {
        self.ledger.in_flight.is_empty()
            && self.waiting.values().any(|batch| {
                let idle_since = batch.opened_at.max(self.last_flush_ended_at);
                now.since(idle_since) > self.interval + TIMER_SLACK
            })
    }

    fn describe_checked(&self, checked: u64) -> String {
        let mut text = format!("{} checked", pluralize(checked, "flush"));
        for (count, label) in [(self.unflushed(), "not yet flushed"), (self.lost(), "lost")] {
            if count > 0 {
                text += &format!(", {} {label}", pluralize(count, "increment"));
            }
        }
        if self.flushes > self.committed_flushes {
            let flushes = pluralize(self.flushes - self.committed_flushes, "flush");
            text += &format!(", {flushes} found no row and committed nothing");
        }
        if self.ledger.forgotten_flushes > 0 {
            let flushes = pluralize(self.ledger.forgotten_flushes, "old flush");
            text += &format!("; {flushes} of unknown outcome assumed lost");
        }
        if self.late_events > 0 {
            text += &format!("; {} unchecked", pluralize(self.late_events, "delayed message"));
        }
        text
    }

    /// The number of acknowledged increments whose batch was dropped or is still in doubt.
    fn lost(&self) -> usize {
        let in_doubt = self.ledger.in_doubt.iter().flat_map(Batch::ids);
        let ids = self.dropped.iter_from(0).copied().chain(in_doubt);
        let lost = ids.filter(|id| self.progress.get(id) == Some(&Progress::Acknowledged));
        self.pruned_losses + self.ledger.written_off_increments + lost.count()
    }

    /// Counts the losses that are final, and forgets the old increments that no batch holds.
    fn prune_increments(&mut self, now: Time) {
        let cutoff = now - self.interval - IN_DOUBT_RETENTION;
        self.ledger.write_off(cutoff, |id| self.progress.get(&id) == Some(&Progress::Acknowledged));
        let lost = prune_log(&mut self.dropped, |id| {
            self.progress.get(id) != Some(&Progress::Acknowledged)
        });
        self.pruned_losses += lost.len();

        let flushed = self.ledger.current_batches().chain(&self.ledger.in_doubt);
        let unfinished: BTreeSet<u64> =
            self.waiting.values().chain(flushed).flat_map(Batch::ids).collect();
        let pruned = self.progress.prune(|id, _| unfinished.contains(id));
        self.pruned_through = self.pruned_through.max(pruned);
        self.costs.prune(&unfinished);
        prune_log(&mut self.dropped, |id| self.progress.contains(id));
    }

    /// The number of increments that are waiting, or whose flush has not committed yet.
    fn unflushed(&self) -> usize {
        let uncommitted = self.ledger.in_flight.iter().filter(|flush| flush.change.is_none());
        let batches = self.waiting.values().chain(uncommitted.map(|flush| &flush.batch));
        batches.map(|batch| batch.increments.len()).sum()
    }

    /// Drops the batches that were only in the worker's memory.
    fn on_worker_lost(&mut self, now: Time) {
        self.longest_delay = self.longest_delay.max(self.oldest_batch_age(now));
        for batch in core::mem::take(&mut self.waiting).into_values() {
            batch.ids().for_each(|id| self.dropped.push(id));
        }
        self.ledger.abandon_flushes();
    }

    /// Checks the flushes so far. Each flush that reported a commit needs a matching
    /// change, and there must be no more matching transactions than flushes that could have
    /// committed.
    fn check_commits(&self, tables: Tables<'_>) -> Verdict {
        let unapplied = &self.ledger.unapplied;
        // Each acknowledged commit that some shard has yet to apply excuses one missing change.
        let excused = self.acknowledged.keys().filter(|txn| tables.is_in_flight(**txn)).count();
        if unapplied.len() > excused {
            let Unapplied { batch, seq } = &unapplied[0];
            let increments = pluralize(batch.increments.len(), "increment");
            let key = predicate(&batch.counter.key);
            let text = format!("a flush of {key} did not commit the sum of its {increments}");
            return Verdict::Violated(text, *seq);
        }
        if let Some(seq) = self.excess_commit_seq {
            let flushes = pluralize(self.possible_commits, "flush");
            let text = format!("{flushes} committed {} times", self.commit_count);
            return Verdict::Violated(text, seq);
        }

        // No flush was wrong, but that means little if the buffer failed to do its work.
        let checked = self.committed_flushes - unapplied.len() as u64;
        if checked == 0 || !self.has_changed_row {
            Verdict::Untested("no flush changed a row")
        } else if self.is_stalled(tables.now()) || self.has_missed_flush(tables.now()) {
            Verdict::Untested("buffered increments stopped being flushed")
        } else if self.has_rejected_flush {
            Verdict::Untested("the database rejected a flush of acknowledged increments")
        } else {
            Verdict::holds_except(self.describe_checked(checked), unapplied.len() as u64, "flush")
        }
    }
}

impl Observer for BufferObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Workload(TrafficEvent::Began { client, kind, .. }) => {
                self.costs.on_request(*client, kind);
            }
            Observation::Acknowledged(trace) if self.worker == Some(meta.node) => {
                if let Some(txn) = trace.txn {
                    self.acknowledged.insert(txn, ());
                }
            }
            Observation::Own(payload) if let Some(event) = payload.get::<Event>() => {
                if let Err(text) = self.on_event(meta, event) {
                    self.violation.get_or_insert(Verdict::Violated(text.into(), meta.seq));
                }
            }
            // A script may add the same sum, so only the parts' own statements count.
            Observation::Committed { shard, changes, part_query: Some(txn), .. } => {
                changes.iter().for_each(|change| self.on_change(shard, change, txn));
            }
            Observation::Catalog(catalog) => self.catalog = Rc::clone(catalog),
            Observation::OtherPart(event) => {
                if let Some(event) = event.get::<Redirected>()
                    && event.from == self.table
                {
                    self.standby = Some(Rc::clone(&event.to));
                }
            }
            Observation::Fault(Fault::Crashed | Fault::Halted | Fault::Started)
                if self.worker == Some(meta.node) =>
            {
                self.on_worker_lost(meta.at);
            }
            _ => {}
        }
        let has_excess = self.commit_count > self.possible_commits;
        self.excess_commit_seq = has_excess.then_some(self.excess_commit_seq.unwrap_or(meta.seq));
    }

    fn prune(&mut self, tables: Tables<'_>) {
        if self.ledger.unapplied.len() > MAX_WRONG_FLUSHES
            && let violation @ Verdict::Violated(..) = self.check_commits(tables)
        {
            self.violation.get_or_insert(violation);
            self.ledger.unapplied.clear();
        }
        self.prune_increments(tables.now());
        self.moves.prune(tables.settled_before());
        for txns in [&mut self.commits, &mut self.credited, &mut self.acknowledged] {
            txns.prune(|txn, ()| tables.is_in_flight(*txn));
        }
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        Some(match keyword {
            "buffered-writes" => Number::count(self.accepted),
            "unflushed-writes" => Number::count(self.unflushed() as u64),
            "writes-per-flush" => {
                Number::ratio(fraction_millionths(self.flushed_writes, self.flushes))
            }
            "flush-delay" => Number::time(self.flush_delay(now).0),
            "lost-increments" => Number::count(self.lost() as u64),
            _ => return None,
        })
    }

    fn view(&self) -> Option<ObserverView<'_>> {
        let deferred_rows = &self.costs.charged_millionths;
        Some(ObserverView::Buffer { worker: self.worker, deferred_rows })
    }

    fn metric_weight(&self, keyword: &str) -> u64 {
        if keyword == "writes-per-flush" { self.flushes } else { 0 }
    }

    fn has_doubt(&self, now: Time) -> bool {
        self.has_rejected_flush || self.is_stalled(now) || self.has_missed_flush(now)
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        (keyword == INVARIANT)
            .then(|| self.violation.clone().unwrap_or_else(|| self.check_commits(tables)))
    }

    fn status(&self, now: Time) -> Status {
        let lines = [
            MetricLine { label: "Accepted", keyword: "buffered-writes" },
            MetricLine { label: "Unflushed", keyword: "unflushed-writes" },
            MetricLine { label: "Writes per flush", keyword: "writes-per-flush" },
            MetricLine { label: "Longest delay", keyword: "flush-delay" },
            MetricLine { label: "Lost", keyword: "lost-increments" },
        ];
        status_of_metrics(self, &lines, now)
    }
}
