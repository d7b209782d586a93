//! Follows the sagas through the rows that the shards commit.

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

#[derive(Clone, Debug)]
pub(super) struct SagaObserver {
    spec: Rc<SagaSpec>,
    /// The promoted standby of the table.
    standby: Option<Rc<str>>,
    /// The positions of `step` and `state`.
    columns: Option<(usize, usize)>,
    /// When each unfinished saga was first seen, by row ID.
    open: Rc<BTreeMap<i64, Time>>,
    commits: CowLog<Commit>,
    completed: u64,
    compensated: u64,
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
        let open = Rc::make_mut(&mut self.open);
        if is_open(progress) {
            open.entry(change.row_id).or_insert(now);
        } else {
            self.slowest = self.slowest.max(open.remove(&change.row_id).map(|it| now.since(it)));
        }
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
            None if self.completed + self.compensated == 0 => Verdict::Untested("no saga finished"),
            None => {
                let mut text = format!("{} checked", pluralize(recorded.len(), "transition"));
                if !self.open.is_empty() {
                    text += &format!(", {} unfinished", pluralize(self.open.len(), "saga"));
                }
                Verdict::Holds(text)
            }
        }
    }

    fn is_stalled(&self, now: Time) -> bool {
        let waiting_since = self.open.values().min().map(|oldest| self.advanced_at.max(*oldest));
        waiting_since.is_some_and(|since| now.since(since) > self.spec.poll + STALL_TIME)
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
                changes.iter().for_each(|it| self.track(it, meta.at));
            }
            Observation::Other(SqlEvent::Part(_, event)) => {
                if let Some(event) =
                    event.get::<Redirected>().filter(|it| it.from == self.spec.table)
                {
                    self.slowest =
                        self.slowest.max(self.open.values().min().map(|it| meta.at.since(*it)));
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
                && is_open(self.progress(Some(row)))
            {
                Rc::make_mut(&mut self.open).entry(*row_id).or_insert(tables.now());
            }
        }
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        match keyword {
            "sagas-completed" => Some(Number::count(self.completed)),
            "sagas-compensated" => Some(Number::count(self.compensated)),
            "sagas-open" => Some(Number::count(self.open.len() as u64)),
            "saga-time" => {
                let oldest = self.open.values().min().map(|it| now.since(*it));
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
