//! Checks `atomic-sagas`: each step of a saga takes effect once, and in order.
//!
//! The observer cannot tell from a step's writes which step has run. It relies on the progress in
//! the saga's row instead. Two checks on the worker's commits make that progress trustworthy:
//!
//! - Every transaction must change the progress (see `commits`). For example, charging the rider
//!   while the row stays at step 1 is a violation, because a crash at that moment would make the
//!   worker charge again.
//! - Every change must be a legal transition: one step forward while the saga runs, one step back
//!   while it is undone, or a switch to undoing. Going from step 0 to step 2 is a violation.
//!
//! # When legal transitions prove nothing
//!
//! A saga can stay half done without any illegal commit. Its compensation may always fail, or its
//! row or table may be deleted. Another writer, such as a script or a schema change, can also edit
//! the progress, and so make a correct worker skip or repeat steps. The observer therefore follows
//! every open saga through the commits of all writers. In these cases the verdict is untested, and
//! `untested_reason` lists them.
//!
//! # Failover
//!
//! When a standby replaces the saga table, the worker continues on the standby's rows, which have
//! other row IDs. The observer then empties `open`, and each saga enters it again with its next
//! change. Until then, `inherited` keeps the saga in the metrics. The module `failover` checks that
//! the standby had the latest progress.
//!
//! The parent module explains sagas and their *progress*. The crate root defines *untested*,
//! *standby*, *row ID* and a shard's *share* of a commit.

use super::commits::{Share, WorkerCommits};
use super::execution::StepFailed;
use super::failover::Failover;
use super::{Progress, ProgressColumns, SagaSpec, State};
use crate::observer::{MetricLine, STALL_TIME, status_of_metrics};
use crate::tables::is_repeated_report;
use crate::{Observation, Observer, Redirected, Status, StoredRow, Tables, Verdict};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::Value;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::{Change, RowWrite, SharedChange};
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::Row;

/// The effect of a change by the worker on the progress of a saga.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Transition {
    Unchanged,
    /// The progress changed, but no step is known to have been run or undone.
    StateOnly,
    /// A step was run or undone.
    Advanced,
}

/// A saga that is neither done nor undone.
#[derive(Clone, Copy, Debug)]
struct OpenSaga {
    first_seen: Time,
    progress: Progress,
    /// When the saga was first seen with this progress.
    advanced_at: Time,
    /// Identifies the table that had the saga's row.
    table_created_at: Option<Timestamp>,
}

/// The results of the sagas that have ended, for the metrics.
#[derive(Clone, Debug, Default)]
struct Outcomes {
    completed: u64,
    compensated: u64,
    /// The longest duration of a saga that is no longer followed.
    slowest: Option<Duration>,
}

impl Outcomes {
    /// Counts a saga if `progress` ends it. Its row need not show that progress, because the last
    /// step or compensation may delete the row or give it a state of its own.
    fn count(&mut self, progress: Progress) {
        self.completed += u64::from(progress.state == State::Done);
        self.compensated += u64::from(progress.state == State::Undone);
    }

    fn record_duration(&mut self, duration: Duration) {
        self.slowest = self.slowest.max(Some(duration));
    }
}

/// The actions that have disturbed the sagas, and so limit what their transitions prove.
#[derive(Clone, Debug, Default)]
struct Interference {
    /// Whether a half-done saga was deleted or given an unknown state.
    has_abandoned_saga: bool,
    /// Whether something other than the worker changed a saga's progress, except to cancel it.
    has_foreign_progress: bool,
    /// The sagas that claimed to have run some steps when they were first seen.
    begun_midway: u64,
}

/// Checks `atomic-sagas` for one saga table, and counts its open and finished sagas.
#[derive(Clone, Debug)]
pub(super) struct SagaObserver {
    spec: Rc<SagaSpec>,
    catalog: Rc<Catalog>,
    /// The table that stores the sagas. The scenario may have named one of its partitions.
    table: Option<Rc<Table>>,
    columns: Option<ProgressColumns>,
    failover: Option<Failover>,
    /// The highest timestamp of any commit or schema change so far.
    last_commit: Timestamp,
    /// The unfinished sagas by row ID.
    open: Rc<BTreeMap<i64, OpenSaga>>,
    /// The sagas that were open in the source at a failover, until `inherited` has been loaded.
    handed_over: Option<Rc<BTreeMap<i64, OpenSaga>>>,
    /// When each unfinished saga that the promoted standby took over was first seen, by its row ID
    /// there. Such a saga enters `open` only with its next step, but counts in the metrics at once.
    inherited: Rc<BTreeMap<i64, Time>>,
    /// The row IDs of the finished sagas in `table`.
    finished: Rc<BTreeSet<i64>>,
    commits: WorkerCommits,
    outcomes: Outcomes,
    interference: Interference,
    /// The latest error of a step or compensation that a retry cannot fix.
    failed_at: Option<Time>,
    /// The time of the worker's latest commit for any saga.
    advanced_at: Time,
    violation: Option<Verdict>,
}

impl SagaObserver {
    pub(super) fn new(spec: Rc<SagaSpec>) -> Self {
        Self {
            spec,
            columns: None,
            open: Rc::default(),
            commits: WorkerCommits::default(),
            catalog: Rc::default(),
            handed_over: None,
            inherited: Rc::default(),
            finished: Rc::default(),
            table: None,
            failover: None,
            last_commit: Timestamp::ZERO,
            outcomes: Outcomes::default(),
            interference: Interference::default(),
            failed_at: None,
            advanced_at: Time::ZERO,
            violation: None,
        }
    }

    /// Whether the change concerns the saga table or its promoted standby. A row that moves to
    /// another shard is checked only where it arrives.
    fn is_saga_row(&self, change: &Change) -> bool {
        let is_source = self.table.as_ref().is_some_and(|table| *table.name == *change.table);
        (is_source || self.is_on_standby(change)) && !matches!(change.after, RowWrite::MoveTo(_))
    }

    fn is_on_standby(&self, change: &Change) -> bool {
        self.failover.as_ref().is_some_and(|failover| failover.copy == change.table)
    }

    fn progress(&self, row: Option<&Row>) -> Option<Progress> {
        self.columns?.progress(row?)
    }

    /// The progress of a saga before the change. A row that arrives from another shard has no
    /// earlier image, so it is looked up by its row ID, which it keeps.
    fn progress_before(&self, change: &Change) -> Option<Progress> {
        match &change.before {
            Some(row) => self.progress(Some(row)),
            None => self.open.get(&change.row_id).map(|saga| saga.progress),
        }
    }

    /// Finds the saga table and its columns in a new version of the catalog.
    fn on_catalog(&mut self, catalog: &Rc<Catalog>) {
        self.last_commit = self.last_commit.max(catalog.version);
        let table = catalog.table(&self.spec.table);
        let identity = |table: &Rc<Table>| table.created_at;
        if table.as_ref().map(identity) != self.table.as_ref().map(identity) {
            self.finished = Rc::default();
        }
        self.catalog = Rc::clone(catalog);
        self.table = table;
        self.columns = self.table.as_deref().and_then(ProgressColumns::of);
    }

    /// Follows the sagas through a shard's share of any writer's commit.
    fn on_committed(&mut self, meta: EventMeta, shard: usize, changes: &[SharedChange]) {
        if self.table.as_ref().is_some_and(|table| is_repeated_report(table, shard)) {
            return;
        }
        // A commit of the worker has just been passed to `on_own_commit`, under the same event.
        let is_own = self.commits.last_seq() == Some(meta.seq);
        for change in changes {
            self.last_commit = self.last_commit.max(change.timestamp);
            if !self.is_saga_row(change) {
                continue;
            }
            if !is_own {
                self.check_foreign_change(change);
            }
            self.track(change, meta.at);
        }
    }

    /// Updates the open and finished sagas after a change to a saga's row.
    fn track(&mut self, change: &Change, now: Time) {
        let progress = self.progress(change.after.row());
        if let Some(progress) = progress.filter(|progress| progress.is_open()) {
            return self.track_open(change.row_id, progress, now);
        }
        if change.after == RowWrite::Delete {
            Rc::make_mut(&mut self.finished).remove(&change.row_id);
        }
        // The saga has ended, has been deleted, or has been given an unknown state.
        if self.is_on_standby(change)
            && let Some(first_seen) = Rc::make_mut(&mut self.inherited).remove(&change.row_id)
        {
            self.outcomes.record_duration(now.since(first_seen));
        }
        if let Some(saga) = Rc::make_mut(&mut self.open).remove(&change.row_id) {
            self.outcomes.record_duration(now.since(saga.first_seen));
            if progress.is_some() {
                Rc::make_mut(&mut self.finished).insert(change.row_id);
            }
        }
    }

    /// Records the progress of an open saga, which may be new.
    fn track_open(&mut self, row_id: i64, progress: Progress, now: Time) {
        // After a failover, every saga reappears under a new row ID, so none counts as new.
        let is_new = self.failover.is_none() && !self.open.contains_key(&row_id);
        if is_new && self.finished.contains(&row_id) {
            // A finished saga may still be undone, but one that runs again repeats its steps.
            self.interference.has_foreign_progress |= progress.state == State::Running;
        } else if is_new && progress.step > 0 {
            self.interference.begun_midway += 1;
        }
        let table_created_at = self.table.as_ref().map(|table| table.created_at);
        let new = OpenSaga { first_seen: now, progress, advanced_at: now, table_created_at };
        let saga = Rc::make_mut(&mut self.open).entry(row_id).or_insert(new);
        if saga.progress != progress {
            saga.progress = progress;
            saga.advanced_at = now;
        }
    }

    fn oldest_open(&self) -> Option<Time> {
        let inherited = self.inherited.values().copied();
        self.open.values().map(|saga| saga.first_seen).chain(inherited).min()
    }

    fn open_count(&self) -> usize {
        let waiting = self.inherited.keys().filter(|row_id| !self.open.contains_key(*row_id));
        self.open.len() + waiting.count()
    }

    /// Switches to the promoted standby, if it has replaced the saga table.
    fn on_redirected(&mut self, redirected: &Redirected, now: Time) {
        if redirected.from != self.spec.table || self.failover.is_some() {
            return;
        }
        if let Some(start) = self.oldest_open() {
            self.outcomes.record_duration(now.since(start));
        }
        // The copies have other row IDs, so each saga reappears with its next step.
        self.handed_over = Some(core::mem::take(&mut self.open));
        self.failover =
            Some(Failover { copy: Rc::clone(&redirected.to), snapshot: self.last_commit });
    }

    /// Finds the sagas that the promoted standby has taken over, once after the failover.
    fn load_inherited(&mut self, tables: Tables<'_>) {
        let Some(failover) = &self.failover else { return };
        let Some(originals) = self.handed_over.take() else { return };
        let mut inherited = BTreeMap::new();
        for saga in failover.open_sagas(&self.spec, tables) {
            let original = saga.source_row_id.and_then(|row_id| originals.get(&row_id));
            let first_seen = original.map_or(tables.now(), |original| original.first_seen);
            inherited.insert(saga.row_id, first_seen);
        }
        self.inherited = Rc::new(inherited);
    }

    /// Notes whether a change by another writer skips or repeats steps.
    fn check_foreign_change(&mut self, change: &Change) {
        let (from, to) = (self.progress_before(change), self.progress(change.after.row()));
        if let Some((from, to)) = from.zip(to) {
            self.interference.has_foreign_progress |= from != to && !from.is_cancelled_by(to);
            return;
        }
        self.interference.has_abandoned_saga |= from.is_some_and(Progress::is_half_done);
        // The step still counts while the row has a state that the worker does not know.
        let step = |row: Option<&Row>| self.columns?.step(row?);
        let steps = step(change.before.as_ref()).zip(step(change.after.row()));
        self.interference.has_foreign_progress |= steps.is_some_and(|(old, new)| old != new);
    }

    /// Classifies a change that the worker made to a saga's row, and records a violation if it is
    /// illegal.
    fn check_transition(&mut self, change: &Change, seq: u32) -> Transition {
        let (from, to) = (self.progress_before(change), self.progress(change.after.row()));
        let Some(to) = to else { return self.on_removed_by_worker(from) };
        // A row without earlier progress is a new saga, which records no step. After a failover,
        // though, it may be an inherited saga whose step has moved it to another shard.
        let is_new_saga = from.is_none() && self.failover.is_none();
        if from == Some(to) || is_new_saga {
            return Transition::Unchanged;
        }
        self.outcomes.count(to);
        let Some(from) = from else { return Transition::StateOnly };
        if !self.spec.is_legal(from, to) {
            let text = format!("a saga went from {} to {}", from.to_sql(", "), to.to_sql(", "));
            self.violation.get_or_insert(Verdict::Violated(text, seq));
        }
        if from.step == to.step { Transition::StateOnly } else { Transition::Advanced }
    }

    /// Classifies a change by which the worker has deleted a saga, or given it an unknown state.
    /// The step that was due at `from` has then run, and no poll can find the saga to repeat it.
    fn on_removed_by_worker(&mut self, from: Option<Progress>) -> Transition {
        let next = from.and_then(|from| self.spec.next(from));
        let Some(target) = next.map(|next| next.target) else { return Transition::Unchanged };
        // If that was not the last step, the later ones never run.
        self.interference.has_abandoned_saga |= target.is_open();
        self.outcomes.count(target);
        Transition::Advanced
    }

    /// Whether a half-done saga has vanished with its table, which no row event shows. A table that
    /// was created since then has other sagas, even if it has the same name.
    fn has_dropped_saga(&self) -> bool {
        let created_at = self.table.as_ref().map(|table| table.created_at);
        let is_dropped = |saga: &OpenSaga| saga.table_created_at != created_at;
        self.failover.is_none()
            && self.open.values().any(|saga| saga.progress.is_half_done() && is_dropped(saga))
    }

    /// Whether a failover lost progress, or left a half-done saga that has not moved since.
    fn is_broken_by_failover(&self, tables: Tables<'_>) -> bool {
        // A saga of the copy enters `open` with its first step there. A row's last value is its ID.
        let is_forgotten = |row: &Row| {
            self.progress(Some(row)).is_some_and(Progress::is_half_done)
                && matches!(row.last(), Some(Value::Integer(id)) if !self.open.contains_key(id))
        };
        self.failover.as_ref().is_some_and(|failover| {
            !failover.has_kept_progress(&self.spec, tables)
                || tables.rows(&failover.copy).any(|stored| is_forgotten(stored.row))
        })
    }

    /// Requires every transaction of the worker to have recorded its progress, and then looks for
    /// reasons why the run proves nothing.
    fn check_commits(&self, tables: Tables<'_>) -> Verdict {
        let transitions = match self.commits.count_transitions(tables.settled_before()) {
            Ok(0) => return Verdict::Untested("no saga step committed"),
            Ok(count) => count,
            Err(Share { txn, seq, .. }) => {
                let text = format!("transaction {txn} ran a step without recording it");
                return Verdict::Violated(text, *seq);
            }
        };
        match self.untested_reason(tables) {
            Some(reason) => Verdict::Untested(reason),
            None => Verdict::Holds(self.describe_checked(transitions)),
        }
    }

    /// The reason why legal transitions do not show that the sagas were atomic, if there is one.
    fn untested_reason(&self, tables: Tables<'_>) -> Option<&'static str> {
        if self.is_stalled(tables.now()) {
            Some("unfinished sagas stopped advancing")
        } else if self.interference.has_abandoned_saga {
            Some("a half-done saga was deleted or given an unknown state")
        } else if self.outcomes.completed + self.outcomes.compensated == 0 {
            Some("no saga finished")
        } else if self.open.values().any(|saga| self.is_stuck(saga, tables.now())) {
            Some("a saga is stuck on a step or compensation")
        } else if self.has_dropped_saga() {
            Some("the table of a half-done saga was dropped or renamed")
        } else if self.is_broken_by_failover(tables) {
            Some("the promoted standby lacked the progress of a saga, or never resumed one")
        } else if self.interference.has_foreign_progress || self.commits.has_advanced_two_sagas() {
            Some("the progress of a saga was changed from outside")
        } else {
            None
        }
    }

    fn describe_checked(&self, transitions: usize) -> String {
        let mut text = format!("{} checked", pluralize(transitions, "transition"));
        if !self.open.is_empty() {
            text += &format!(", {} unfinished", pluralize(self.open.len(), "saga"));
        }
        if self.interference.begun_midway > 0 {
            let sagas = pluralize(self.interference.begun_midway, "saga");
            text += &format!("; the earlier steps of {sagas} that began midway unchecked");
        }
        text
    }

    /// The time after which a saga should have made its next move.
    fn patience(&self, saga: &OpenSaga) -> Duration {
        // Only a step has a delay, and a compensation has none.
        let delay = match self.spec.next(saga.progress) {
            Some(next) if saga.progress.state == State::Running => next.step.wait,
            _ => Duration::ZERO,
        };
        delay + self.spec.poll + STALL_TIME
    }

    /// Whether the worker has stopped advancing all sagas.
    fn is_stalled(&self, now: Time) -> bool {
        self.open.values().any(|saga| {
            // A saga may wait while the worker advances others, so any commit restarts its clock.
            let waiting_since = self.advanced_at.max(saga.first_seen);
            now.since(waiting_since) > self.patience(saga)
        })
    }

    /// Whether a saga remains half done. One that has not begun may merely be waiting for its turn.
    fn is_stuck(&self, saga: &OpenSaga, now: Time) -> bool {
        // `StepFailed` does not name its saga, so any saga that has not moved since is suspect.
        let may_have_failed = self.failed_at.is_some_and(|failure| failure >= saga.advanced_at);
        saga.progress.step > 0
            && (may_have_failed || now.since(saga.advanced_at) > self.patience(saga))
    }
}

impl Observer for SagaObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Catalog(catalog) => self.on_catalog(catalog),
            Observation::Committed { shard, changes, .. } => {
                self.on_committed(meta, shard, changes);
            }
            Observation::Own(event) if event.get::<StepFailed>().is_some() => {
                self.failed_at = Some(meta.at);
            }
            Observation::OtherPart(event) => {
                if let Some(redirected) = event.get::<Redirected>() {
                    self.on_redirected(redirected, meta.at);
                }
            }
            _ => {}
        }
    }

    fn on_own_commit(&mut self, meta: EventMeta, txn: TxnId, changes: &[SharedChange]) {
        let Some(timestamp) = changes.first().map(|change| change.timestamp) else { return };
        let is_other_table = |name: &str| {
            self.catalog.tables.contains_key(name)
                && self.table.as_ref().is_some_and(|table| table.name != name)
        };
        // After a failover, a saga's earlier progress may be unknown, and so may its advance.
        let has_effects =
            self.failover.is_none() && changes.iter().any(|change| is_other_table(&change.table));
        let mut share =
            Share { txn, timestamp, seq: meta.seq, has_progress: false, has_effects, advances: 0 };
        for change in changes {
            if self.is_saga_row(change) {
                let transition = self.check_transition(change, meta.seq);
                share.has_progress |= transition != Transition::Unchanged;
                share.advances += usize::from(transition == Transition::Advanced);
            }
        }
        self.advanced_at = meta.at;
        self.commits.push(share);
    }

    /// Finds the sagas that were started before the deployment, and the progress that a schema
    /// change has rewritten.
    fn reload_rows(&mut self, tables: Tables<'_>) {
        self.load_inherited(tables);
        // After a failover, `open` holds row IDs of the standby, which the source's do not match.
        if self.failover.is_some() {
            return;
        }
        let Some(table) = self.table.clone() else { return };
        let has_worker_begun = self.commits.last_seq().is_some();
        let finished = core::mem::take(&mut self.finished);
        let mut vanished = BTreeMap::clone(&self.open);
        for StoredRow { row, .. } in tables.rows(&table.name) {
            let Some(Value::Integer(row_id)) = row.last() else { continue };
            vanished.remove(row_id);
            if finished.contains(row_id) {
                Rc::make_mut(&mut self.finished).insert(*row_id);
            }
            let progress = self.progress(Some(row)).filter(|progress| progress.is_open());
            let known = self.open.get(row_id).map(|saga| saga.progress);
            // Before the worker's first commit, an unknown saga merely predates the deployment.
            // Later, a difference means that the schema change has edited the row.
            self.interference.has_foreign_progress |= has_worker_begun && progress != known;
            if let Some(progress) = progress {
                self.track_open(*row_id, progress, tables.now());
            }
        }
        // Dropping a partition deletes its sagas without a row event.
        self.interference.has_abandoned_saga |= vanished.values().any(|saga| {
            saga.progress.is_half_done() && saga.table_created_at == Some(table.created_at)
        });
    }

    fn prune(&mut self, tables: Tables<'_>) {
        self.commits.prune(tables);
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        match keyword {
            "sagas-completed" => Some(Number::count(self.outcomes.completed)),
            "sagas-compensated" => Some(Number::count(self.outcomes.compensated)),
            "sagas-open" => Some(Number::count(self.open_count() as u64)),
            "saga-time" => {
                let oldest = self.oldest_open().map(|start| now.since(start));
                self.outcomes.slowest.max(oldest).map(|duration| Number::time(duration.0))
            }
            _ => None,
        }
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        (keyword == "atomic-sagas")
            .then(|| self.violation.clone().unwrap_or_else(|| self.check_commits(tables)))
    }

    fn status(&self, now: Time) -> Status {
        let lines = [
            MetricLine { label: "Open", keyword: "sagas-open" },
            MetricLine { label: "Completed", keyword: "sagas-completed" },
            MetricLine { label: "Compensated", keyword: "sagas-compensated" },
            MetricLine { label: "Slowest", keyword: "saga-time" },
        ];
        status_of_metrics(self, &lines, now)
    }
}
