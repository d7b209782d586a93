//! Follows the sagas through the rows that the shards commit.
//!
//! A saga's row records its progress, so `atomic-sagas` needs two checks. Every transaction of the
//! worker must change that progress, or a crash could repeat its step. Every such change must move by
//! one step, forward while the saga runs and backward while it is undone.
//!
//! These checks say nothing about a step that never commits. The invariant is therefore untested if a
//! saga is stuck, for example on a compensation that always fails, even while other sagas finish. It
//! is also untested if another writer edits the progress, which skips or repeats steps.

use super::{Progress, SagaSpec, State};
use crate::SqlEvent;
use crate::invariants::Tables;
use crate::parts::feeds::Redirected;
use crate::parts::observer::STALL_TIME;
use crate::parts::{Observation, Observer, Verdict};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::Value;
use shardlab_sql::shard::{Change, RowWrite};
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::Row;

/// One shard's share of a worker's commit.
#[derive(Clone, Debug)]
struct Commit {
    txn: TxnId,
    timestamp: Timestamp,
    seq: u32,
    has_progress: bool,
}

/// A saga that is neither done nor undone.
#[derive(Clone, Copy, Debug)]
struct OpenSaga {
    first_seen: Time,
    progress: Progress,
    /// When the saga was first seen with this progress.
    advanced_at: Time,
}

#[derive(Clone, Debug)]
pub(super) struct SagaObserver {
    spec: Rc<SagaSpec>,
    /// The promoted standby of the table.
    standby: Option<Rc<str>>,
    /// The positions of `step` and `state`.
    columns: Option<(usize, usize)>,
    /// The unfinished sagas by row ID.
    open: Rc<BTreeMap<i64, OpenSaga>>,
    commits: CowLog<Commit>,
    completed: u64,
    compensated: u64,
    /// A step has ended its saga by deleting the row.
    has_deleted_saga: bool,
    has_foreign_progress: bool,
    /// The latest error of a step or compensation that a retry cannot fix.
    failed_at: Option<Time>,
    slowest: Option<Duration>,
    advanced_at: Time,
    violation: Option<Verdict>,
}

fn is_open(progress: Option<Progress>) -> bool {
    progress.is_some_and(|progress| matches!(progress.state, State::Running | State::Undoing))
}

impl SagaObserver {
    pub(super) fn new(spec: Rc<SagaSpec>) -> Self {
        let (columns, open, commits, slowest, violation) = Default::default();
        Self {
            spec,
            columns,
            open,
            commits,
            standby: None,
            completed: 0,
            compensated: 0,
            has_deleted_saga: false,
            has_foreign_progress: false,
            failed_at: None,
            slowest,
            advanced_at: Time::ZERO,
            violation,
        }
    }

    fn is_saga_row(&self, change: &Change) -> bool {
        change.table == self.spec.table || Some(&change.table) == self.standby.as_ref()
    }

    fn progress(&self, row: Option<&Row>) -> Option<Progress> {
        let (step, state) = self.columns?;
        Progress::from_values(row?.get(step)?, row?.get(state)?)
    }

    fn track(&mut self, change: &Change, now: Time) {
        if !self.is_saga_row(change) || matches!(change.after, RowWrite::MoveTo(_)) {
            return;
        }
        let progress = self.progress(change.after.row());
        if let Some(progress) = progress.filter(|progress| is_open(Some(*progress))) {
            self.track_open(change.row_id, progress, now);
        } else if let Some(saga) = Rc::make_mut(&mut self.open).remove(&change.row_id) {
            self.slowest = self.slowest.max(Some(now.since(saga.first_seen)));
        }
    }

    fn track_open(&mut self, row_id: i64, progress: Progress, now: Time) {
        let new = OpenSaga { first_seen: now, progress, advanced_at: now };
        let saga = Rc::make_mut(&mut self.open).entry(row_id).or_insert(new);
        if saga.progress != progress {
            (saga.progress, saga.advanced_at) = (progress, now);
        }
    }

    fn oldest_open(&self) -> Option<Time> {
        self.open.values().map(|saga| saga.first_seen).min()
    }

    /// Whether a change by another writer skips or repeats steps. A cancellation does neither,
    /// because the worker then undoes exactly the steps that are in effect.
    fn overrides_progress(&self, change: &Change) -> bool {
        let (from, to) = (self.progress(change.before.as_ref()), self.progress(change.after.row()));
        self.is_saga_row(change)
            && from.zip(to).is_some_and(|(from, to)| {
                let is_cancellation = matches!(to.state, State::Undoing | State::Undone)
                    && to.step == from.step
                    && (to.state == State::Undoing || to.step == 0);
                from != to && !is_cancellation
            })
    }

    fn is_legal(&self, from: Progress, to: Progress) -> bool {
        let is_adjacent = match (from.state, to.state) {
            (State::Running, State::Running | State::Done) => to.step == from.step + 1,
            (State::Running, State::Undoing | State::Undone) => to.step == from.step,
            (State::Undoing, State::Undoing | State::Undone) => to.step + 1 == from.step,
            _ => false,
        };
        is_adjacent
            && (to.state == State::Done) == (to.step == self.spec.steps.len())
            && (to.state == State::Undone) == (to.step == 0)
    }

    /// Returns whether the change advanced a saga.
    fn check_transition(&mut self, change: &Change, seq: u32) -> bool {
        let from = self.progress(change.before.as_ref());
        if self.is_saga_row(change) && change.after == RowWrite::Delete {
            // A step that deletes its own saga cannot be repeated either.
            self.has_deleted_saga |= is_open(from);
            return is_open(from);
        }
        let to = self.progress(change.after.row()).filter(|_| self.is_saga_row(change));
        let Some(to) = to.filter(|to| Some(*to) != from) else { return false };
        self.completed += u64::from(to.state == State::Done);
        self.compensated += u64::from(to.state == State::Undone);
        if let Some(from) = from.filter(|from| !self.is_legal(*from, to)) {
            let text = format!("a saga went from {} to {}", from.to_sql(", "), to.to_sql(", "));
            self.violation.get_or_insert(Verdict::Violated(text, Some(seq)));
        }
        true
    }

    fn check_commits(&self, tables: Tables<'_>) -> Verdict {
        let settled_before = tables.settled_before();
        let settled = || self.commits.iter_from(0).filter(move |it| it.timestamp < settled_before);
        let recorded: BTreeSet<TxnId> =
            settled().filter(|it| it.has_progress).map(|it| it.txn).collect();
        match settled().find(|it| !recorded.contains(&it.txn)) {
            Some(it) => Verdict::Violated(
                format!("transaction {} ran a step without recording it", it.txn),
                Some(it.seq),
            ),
            None if recorded.is_empty() => Verdict::Untested("no saga step committed"),
            None if self.is_stalled(tables.now()) => {
                Verdict::Untested("unfinished sagas stopped advancing")
            }
            None if self.completed + self.compensated == 0 && !self.has_deleted_saga => {
                Verdict::Untested("no saga finished")
            }
            None if self.open.values().any(|saga| self.is_stuck(saga, tables.now())) => {
                Verdict::Untested("a saga is stuck on a step or compensation")
            }
            None if self.has_foreign_progress => {
                Verdict::Untested("the progress of a saga was changed from outside")
            }
            None => {
                let mut text = format!("{} checked", pluralize(recorded.len(), "transition"));
                if !self.open.is_empty() {
                    text += &format!(", {} unfinished", pluralize(self.open.len(), "saga"));
                }
                Verdict::Holds(text)
            }
        }
    }

    /// The time after which a saga should have made its next move.
    fn patience(&self, saga: &OpenSaga) -> Duration {
        let next = self.spec.next(saga.progress).filter(|_| saga.progress.state == State::Running);
        next.map_or(Duration::ZERO, |(step, _)| step.wait) + self.spec.poll + STALL_TIME
    }

    /// Whether the worker has stopped advancing all sagas.
    fn is_stalled(&self, now: Time) -> bool {
        let mut sagas = self.open.values();
        sagas.any(|saga| now.since(self.advanced_at.max(saga.first_seen)) > self.patience(saga))
    }

    /// Whether a saga remains half done. One that has not begun may merely be waiting for its turn.
    fn is_stuck(&self, saga: &OpenSaga, now: Time) -> bool {
        let may_have_failed = self.failed_at.is_some_and(|failure| failure >= saga.advanced_at);
        saga.progress.step > 0
            && (may_have_failed || now.since(saga.advanced_at) > self.patience(saga))
    }
}

impl Observer for SagaObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Catalog(catalog) => {
                let table = catalog.tables.get(&*self.spec.table);
                self.columns = table
                    .and_then(|it| it.column_position("step").zip(it.column_position("state")));
            }
            Observation::Committed { changes, .. } => {
                // The worker's own commit has just been passed to `on_own_commit`.
                let is_own = self.commits.last().is_some_and(|commit| commit.seq == meta.seq);
                for change in changes {
                    self.has_foreign_progress |= !is_own && self.overrides_progress(change);
                    self.track(change, meta.at);
                }
            }
            Observation::Other(SqlEvent::PartError(message))
                if message.starts_with(&self.spec.message_prefix()) =>
            {
                self.failed_at = Some(meta.at);
            }
            Observation::Other(SqlEvent::Part(_, event)) => {
                if let Some(event) =
                    event.get::<Redirected>().filter(|it| it.from == self.spec.table)
                {
                    self.slowest =
                        self.slowest.max(self.oldest_open().map(|start| meta.at.since(start)));
                    // The copies have other row IDs, so each saga reappears with its next step.
                    (self.standby, self.open) = (Some(Rc::clone(&event.to)), Rc::default());
                }
            }
            _ => {}
        }
    }

    fn on_own_commit(&mut self, meta: EventMeta, txn: TxnId, changes: &[Rc<Change>]) {
        let Some(timestamp) = changes.first().map(|it| it.timestamp) else { return };
        let mut has_progress = false;
        for change in changes {
            has_progress |= self.check_transition(change, meta.seq);
        }
        self.advanced_at = meta.at;
        self.commits.push(Commit { txn, timestamp, seq: meta.seq, has_progress });
    }

    /// Finds the sagas that were started before the deployment.
    fn reload_rows(&mut self, tables: Tables<'_>) {
        if self.standby.is_some() {
            return;
        }
        for (_, row) in tables.rows(&self.spec.table) {
            if let Some(Value::Integer(row_id)) = row.last()
                && let Some(progress) = self.progress(Some(row))
                && is_open(Some(progress))
            {
                self.track_open(*row_id, progress, tables.now());
            }
        }
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        match keyword {
            "sagas-completed" => Some(Number::count(self.completed)),
            "sagas-compensated" => Some(Number::count(self.compensated)),
            "sagas-open" => Some(Number::count(self.open.len() as u64)),
            "saga-time" => {
                let oldest = self.oldest_open().map(|start| now.since(start));
                self.slowest.max(oldest).map(|it| Number::time(it.0))
            }
            _ => None,
        }
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        (keyword == "atomic-sagas")
            .then(|| self.violation.clone().unwrap_or_else(|| self.check_commits(tables)))
    }

    fn status(&self, now: Time) -> Vec<(&'static str, String)> {
        let rows = [
            ("Open", "sagas-open"),
            ("Completed", "sagas-completed"),
            ("Compensated", "sagas-compensated"),
            ("Slowest", "saga-time"),
        ];
        rows.into_iter()
            .filter_map(|(label, it)| Some((label, self.metric(it, now)?.format())))
            .collect()
    }
}
