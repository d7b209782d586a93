//! Moves hot keys to the side table while the workload keeps running. Only `clients` does this.
//!
//! If a key's side rows were simply created, a write that was already in flight would miss them.
//! For example, an UPDATE of the original row could commit just after the row was copied, and leave
//! the copy stale. A switch therefore has three steps:
//!
//! 1. The key enters `Phase::Transition`, in which new statements take the side table into account.
//! 2. The router waits until the earlier writes that bypass the side table have ended. The other
//!    application nodes confirm this for their own writes in a handshake.
//! 3. One transaction creates the side rows, and the key becomes `Phase::Active`.
//!
//! The parent module defines *base table*, *side table* and *side rows*.

use super::event::{Handshake, HotEvent};
use super::job::Job;
use super::router::{Owner, Router, TICK_TIMER, WINDOW_TIMER};
use super::statement::{TablePair, key_column, to_key};
use super::{MAX_HOT_KEYS, Mode, copy, salt};
use crate::bugs::PartBug;
use crate::{Part, PartContext, Proposal};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::Time;
use shardlab_sql::Value;
use shardlab_sql::catalog::{Column, Table};

/// The progress of one hot key's move to the side table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The side rows may or may not exist. Reads of a salted counter add up any sub-keys, and
    /// writes maintain any copy, but nothing is redirected to the side table yet. No attempt to
    /// create the rows begins before `not_before`, because an earlier write may commit until then,
    /// or because an attempt has just been made.
    Transition { not_before: Time },
    /// The side table has the key's rows.
    Active,
}

impl Router {
    /// The column of the side table that holds the hot keys.
    pub(super) fn side_key(&self) -> Option<&Column> {
        let side = self.side.table.as_ref()?;
        let primary_key = side.indexes.iter().find(|index| index.primary)?;
        side.columns.get(*primary_key.columns.first()?)
    }

    /// The reason why the side rows can no longer be matched with their originals.
    pub(super) fn key_mismatch(&self) -> Option<String> {
        let (base, key) = (self.base.table.as_ref()?, self.side_key()?);
        // The types may differ, as after a change from INT to BIGINT, unless only one is a string.
        let is_alike = |position: usize| {
            base.columns[position].data_type.is_string() == key.data_type.is_string()
        };
        (!base.column_position(&key.name).is_some_and(is_alike)).then(|| {
            let (side, key, base) = (self.side.name(), &key.name, &base.name);
            format!("{side}.{key} matches no column of {base}; alter both tables alike")
        })
    }

    /// Pairs the base table with the side table, if both exist and their keys still match.
    pub(super) fn find_tables(&self) -> Option<TablePair> {
        if self.key_mismatch().is_some() {
            return None;
        }
        let side = self.side.table.as_ref()?;
        // A new shard key must not change how the existing side rows are matched.
        let mut base = self.base.table.clone()?;
        let key = base.column_position(&self.side_key()?.name)?;
        Rc::make_mut(&mut base).sharding.columns = vec![key];
        Some(TablePair { base, side: Rc::clone(side) })
    }

    pub(super) fn on_tick(&mut self, cx: &mut PartContext<'_>) {
        cx.set_timer(TICK_TIMER, cx.config.tick);
        if self.catalog.is_none() {
            self.refresh_catalog(cx);
        }
        self.advance(cx);
    }

    /// Fetches the catalog with a trivial query, since every successful result carries it.
    pub(super) fn refresh_catalog(&mut self, cx: &mut PartContext<'_>) {
        if !self.is_busy() {
            self.start_job(Job::new(Owner::Setup, vec!["select 1".into()]), cx);
        }
    }

    /// Whether a job of the router's own is running. It runs only one of those at a time.
    fn is_busy(&self) -> bool {
        self.jobs
            .values()
            .any(|job| matches!(job.owner, Owner::Setup | Owner::Define | Owner::Prepare(_)))
    }

    /// Ends a detection window: takes its hot keys, and starts the next with an empty detector.
    pub(super) fn close_window(&mut self, cx: &mut PartContext<'_>) {
        cx.set_timer(WINDOW_TIMER, self.spec.window);
        let detector = core::mem::take(&mut self.detector);
        let ignores_error = cx.config.has_bug(PartBug::IgnoreSketchError);
        let hot = detector.hot_keys(self.spec.threshold, ignores_error);
        for new in hot.iter().filter(|new| self.hot.iter().all(|old| old.key != new.key)) {
            cx.trace(HotEvent::Detected(new.clone()));
        }
        cx.trace(HotEvent::WindowClosed(hot.clone()));
        self.hot = hot;
        self.advance(cx);
    }

    /// Takes the next step towards switching the hot keys.
    pub(super) fn advance(&mut self, cx: &mut PartContext<'_>) {
        if !cx.is_client() {
            return;
        }
        let Some(base) = self.base.table.clone() else { return };
        let obstacle = self.spec.mode.obstacle(&base, self.counter.as_deref());
        let obstacle = obstacle.or_else(|| {
            let counter = self.counter.as_deref().filter(|_| self.spec.mode == Mode::Salt)?;
            salt::type_obstacle(&base, counter, self.side.table.is_some())
        });
        let obstacle = obstacle.or_else(|| self.key_mismatch());
        if let Some(obstacle) = obstacle.or_else(|| self.inferred_counter_conflict(cx)) {
            return self.report(&obstacle, cx);
        }
        let Some(side) = self.spec.mode.side_table(&self.spec.table) else { return };
        self.choose_keys(&base, cx);
        if !self.is_busy() {
            self.rebuild_copies(cx);
        }
        if self.is_busy() {
            return;
        }
        // The side table must exist, and every node must use it, before a key gets side rows.
        match self.tables.clone() {
            None => self.create_side_table(&base, &side, cx),
            Some(tables) if self.unready.is_empty() => self.prepare_next_key(&tables, cx),
            Some(_) => self.unready.iter().for_each(|node| cx.send(*node, Handshake::Ask)),
        }
    }

    /// The reason why the counter that the first increment has chosen cannot be salted beside the
    /// other parts. Admission could not check that, because the command named no counter.
    fn inferred_counter_conflict(&self, cx: &PartContext<'_>) -> Option<String> {
        let counter = self.counter.as_ref()?;
        cx.deployments.iter().find_map(|other| {
            let conflict =
                other.describe_as_conflict(&self.objection(Proposal::Part { other, after: None })?);
            Some(format!("its counter would be `{counter}`, and {conflict}"))
        })
    }

    /// Raises an alert for the first problem that keeps the part from working.
    pub(super) fn report(&mut self, problem: &str, cx: &mut PartContext<'_>) {
        if !self.has_reported {
            self.has_reported = true;
            let keyword = self.spec.mode.kind().command.keyword;
            cx.report_error(format!("`{keyword} {}` cannot work: {problem}", self.spec.table));
        }
    }

    /// Begins the transition of each new key that the scenario named or the detector found.
    fn choose_keys(&mut self, base: &Table, cx: &mut PartContext<'_>) {
        let chosen = self.spec.keys.iter().chain(self.hot.iter().map(|hot| &hot.key));
        for text in chosen.cloned().collect::<Vec<String>>() {
            match to_key(&Value::text(&text), base) {
                Some(key) if self.keys.len() == MAX_HOT_KEYS || self.keys.contains_key(&key) => {}
                Some(key) => self.begin_transition(key, cx),
                None => self
                    .report(&format!("`{text}` is not a value of `{}`", key_column(base).name), cx),
            }
        }
    }

    /// Takes the first step of a switch, from which on new statements allow for the key's side
    /// rows.
    pub(super) fn begin_transition(&mut self, key: Value, cx: &mut PartContext<'_>) {
        cx.trace(HotEvent::Switching(key.clone()));
        self.keys.insert(key, Phase::Transition { not_before: self.in_doubt_until });
    }

    fn create_side_table(&mut self, base: &Table, side: &str, cx: &mut PartContext<'_>) {
        let catalog = self.catalog.as_ref();
        if catalog.is_some_and(|catalog| catalog.relation_names().any(|name| name == side)) {
            return self.report(&format!("the name `{side}` is taken"), cx);
        }
        let sql = match (self.spec.mode, &self.counter) {
            // The table needs the counter's name, which the first increment will supply.
            (Mode::Salt, None) => return,
            (Mode::Salt, Some(counter)) => salt::create_table(base, side, counter),
            _ => copy::create_table(base, side),
        };
        self.define_side_table(vec![sql.into()], cx);
    }

    /// Whether a write that ignores the side rows of `key`, or of any key, may be in flight.
    pub(super) fn has_direct_write(&self, key: Option<&Value>, cx: &PartContext<'_>) -> bool {
        cx.has_unseen_statement()
            || self.jobs.values().any(|job| match &job.owner {
                Owner::Request(request) => request.bypasses_side_rows(key),
                _ => false,
            })
    }

    /// Creates the side rows of one key in transition that no earlier write can still touch.
    fn prepare_next_key(&mut self, tables: &TablePair, cx: &mut PartContext<'_>) {
        let is_salt = self.spec.mode == Mode::Salt;
        if !is_salt && !copy::is_complete(&tables.base, &tables.side) {
            return;
        }
        let waiting = self.keys.iter().filter_map(|(key, phase)| match phase {
            Phase::Transition { not_before } if *not_before <= cx.now() => Some((*not_before, key)),
            _ => None,
        });
        // The key that has been due for longest goes first.
        let next = waiting.filter(|(_, key)| !self.has_direct_write(Some(key), cx)).min();
        let Some(key) = next.map(|(_, key)| key.clone()) else { return };
        let steps = if is_salt {
            salt::prepare(tables, &key, self.spec.ways)
        } else {
            copy::prepare(tables, &key)
        };
        // If the job fails, the key is tried again a tick later, after the others that are due.
        self.keys.insert(key.clone(), Phase::Transition { not_before: cx.now() + cx.config.tick });
        let steps = steps.into_iter().map(Into::into).collect();
        self.start_job(Job::transaction(Owner::Prepare(key), steps), cx);
    }
}
