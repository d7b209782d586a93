//! Edits the scenario's source text, with undo and redo.
//!
//! The text is a run's only input, so every action on the page ends up here. For example, the
//! button that crashes a node inserts a `crash` statement at the playback position. Undo therefore
//! only has to keep the earlier texts.

use super::Session;
use crate::scenario::nemesis::expand_source_until;
use crate::scenario::what_if::{WhatIf, side_of};
use crate::scenario::{Edit, LoadSource, Scenario, When, apply_edit, parse, rewrite};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::token::Side;
use shardlab_base::{Duration, Time};

const MAX_UNDO_DEPTH: usize = 200;
/// Time added to a run when a statement is inserted at its end.
const RUN_EXTENSION: Duration = Duration::seconds(5);

/// A command that is to be inserted into a scenario, timed relative to the playback position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedStatement {
    /// The command without a timing clause, such as `crash n3`.
    pub command: String,
    pub delay: Duration,
    /// If set, the command waits for the first such event after the delay.
    pub trigger: Option<String>,
}

impl PlannedStatement {
    #[must_use]
    pub fn now(command: impl Into<String>) -> Self {
        Self::after(Duration::ZERO, command)
    }

    #[must_use]
    pub fn after(delay: Duration, command: impl Into<String>) -> Self {
        Self { command: command.into(), delay, trigger: None }
    }

    /// `event` is written as in a `when` statement, such as `prepared`.
    #[must_use]
    pub fn on_next(event: impl Into<String>, command: impl Into<String>) -> Self {
        Self { trigger: Some(event.into()), ..Self::now(command) }
    }

    fn source_line(&self, start: Time) -> String {
        let time = start + self.delay;
        let timing = match &self.trigger {
            Some(event) => format!("when {event} from {time}"),
            None => format!("at {time}"),
        };
        format!("{timing:<8} {}\n", self.command)
    }
}

/// Returns `text` with its `seed` statement set to `seed`.
#[must_use]
pub fn with_seed(text: &str, seed: u64) -> String {
    // Only other kinds of edit depend on the end of the run.
    let unused_run_end = Time::ZERO;
    apply_edit(text, &Edit::Seed(seed), unused_run_end)
}

impl Session {
    #[must_use]
    pub fn text_with_seed(&self, seed: u64) -> String {
        with_seed(&self.text, seed)
    }

    /// The source with `end never` replaced by the time reached, or by a later one if the run or a
    /// nemesis has only just begun. That text reproduces the run so far.
    #[must_use]
    pub fn finite_text(&self) -> String {
        if !self.scenario().is_endless() {
            return self.text.clone();
        }
        let end = self.scenario().substitute_end(self.end());
        apply_edit(&self.text, &Edit::End(end), end)
    }

    /// Applies a structured edit to the source.
    pub fn rewrite(&mut self, edit: &Edit<'_>) {
        let end = if self.scenario().is_endless() { self.seek_target() } else { self.end() };
        // Both runs of a what-if have the same length, seed and faults.
        if matches!(edit, Edit::End(_) | Edit::Seed(_) | Edit::Nemesis(_)) {
            return self.edit(&apply_edit(&self.text, edit, end));
        }
        self.change_design(&apply_edit(&self.text, edit, end));
    }

    /// Like `edit`, for a control that has edited the source. During a what-if, the edit applies only
    /// to the changed run, even if it concerns a statement that both runs had.
    pub fn change_design(&mut self, text: &str) {
        match WhatIf::read(self.labs(), &self.text) {
            Some(open) => {
                self.edit(&WhatIf { changed: side_of(text, Side::WhatIf), ..open }.to_text());
            }
            None => self.edit(text),
        }
    }

    /// The fault list of the scenario's `nemesis` (random fault injection) statements, if any.
    #[must_use]
    pub fn nemesis_faults(&self) -> Option<String> {
        rewrite::nemesis_faults(&self.text)
    }

    /// The number before `option` in the first `keyword` statement that has one. In `raft 3 nodes`,
    /// the keyword is `raft` and the option `nodes` has the value 3.
    #[must_use]
    pub fn option_value(&self, keyword: &str, option: &str) -> Option<u32> {
        rewrite::option_value(&self.text, keyword, option)
    }

    /// The column of the data file `file` from which a `load` statement takes its keys.
    #[must_use]
    pub fn requested_column(&self, file: &str) -> Option<String> {
        self.script.scenario.loads.iter().find_map(|load| match &load.source {
            LoadSource::File { name, column } if name == file => Some(column.clone()),
            _ => None,
        })
    }

    /// Joins the last edit to the one before it, so that one undo reverts both.
    pub fn merge_last_edits(&mut self) {
        if self.undo_stack.len() > 1 {
            self.undo_stack.pop();
        }
    }

    /// Replaces the source and reruns from the point at which the old and new scenarios diverge.
    pub fn edit(&mut self, text: &str) {
        if text == self.text {
            return;
        }
        self.undo_stack.push(core::mem::take(&mut self.text));
        if self.undo_stack.len() > MAX_UNDO_DEPTH {
            self.undo_stack.remove(0);
        }
        self.redo_stack.clear();
        self.set_source(String::from(text));
    }

    /// Inserts a statement at the playback position. At the end of a simulated run, also extends
    /// the run so that the effect is visible.
    pub fn insert_statement(&mut self, statement: &str) {
        self.insert_statements(&[PlannedStatement::now(statement)]);
    }

    /// Inserts several statements as one edit, so that one undo removes them all.
    pub fn insert_statements(&mut self, statements: &[PlannedStatement]) {
        let time = self.seek_target();
        // A statement runs before the events of its instant. If those have happened at the live
        // edge, taking the next microsecond leaves the past as the user has seen it.
        let is_instant_over = self.is_endless()
            && self.is_at_live_edge()
            && time > Time::ZERO
            && time == self.playback_run().last_step_at();
        if is_instant_over {
            let next = time + Duration::micros(1);
            self.insert_statements_at(next, statements);
            self.seek(next);
        } else {
            self.insert_statements_at(time, statements);
        }
    }

    /// Inserts a statement at `time`. If that is after the playback position, no past event is
    /// recomputed.
    pub fn insert_statement_at(&mut self, time: Time, statement: &str) {
        self.insert_statements_at(time, &[PlannedStatement::now(statement)]);
    }

    fn insert_statements_at(&mut self, start: Time, statements: &[PlannedStatement]) {
        let times = statements.iter().map(|statement| start + statement.delay);
        let Some(last_time) = times.max() else { return };
        let mut text = self.text.clone();
        if !text.is_empty() && !text.ends_with('\n') {
            text.push('\n');
        }
        let lines: String =
            statements.iter().map(|statement| statement.source_line(start)).collect();
        text.insert_str(self.insertion_offset(&text), &lines);
        // A cluster that only computes key placement simulates no machines and needs no more time.
        let has_machines =
            self.scenario().clusters.iter().any(|spec| spec.lab_spec.lab().simulates_nodes());
        if has_machines && !self.script.is_endless() && last_time >= self.end() {
            text = apply_edit(&text, &Edit::End(last_time + RUN_EXTENSION), last_time);
        }
        self.edit(&text);
    }

    /// The byte offset in `text` for a new statement: before the expectations if they come last, so
    /// that they stay there, and otherwise at the end.
    fn insertion_offset(&self, text: &str) -> usize {
        let Scenario { statements, expectations, .. } = self.scenario();
        let Some(first_expectation) = expectations.first() else { return text.len() };
        let offset = first_expectation.span.start;
        let expectations_are_last =
            statements.iter().all(|statement| statement.span.start < offset)
                && expectations.iter().all(|expectation| expectation.span.start >= offset);
        // A marker may precede the expectation on its line.
        let earlier_text = text.get(..offset as usize).filter(|_| expectations_are_last);
        earlier_text.map_or(text.len(), |earlier| earlier.rfind('\n').map_or(0, |end| end + 1))
    }

    /// Removes statements scheduled after the playback position and triggers that have not fired,
    /// so that the user can continue manually. A nemesis is replaced by its past faults.
    pub fn discard_future_statements(&mut self) {
        let now = self.now();
        let mut trigger_has_fired = (0..)
            .zip(&self.script.scenario.statements)
            .filter(|(_, statement)| matches!(statement.when, When::On { .. }))
            .map(|(index, _)| self.playback_run().has_fired(&self.script, index));
        // The expansion renumbers the statements, but has the same triggers in the same order.
        let expanded = expand_source_until(self.scenario(), &self.text, now)
            .unwrap_or_else(|| self.text.clone());
        let mut future_lines = Vec::new();
        for statement in parse(self.labs(), &expanded).scenario.statements {
            let is_future = match statement.when {
                When::Start => false,
                When::At(first) | When::Every { from: first, .. } => first > now,
                When::On { .. } => trigger_has_fired.next() != Some(true),
            };
            if is_future {
                future_lines.push(statement.line);
            }
        }
        // The expansion of a long nemesis has already left out its future.
        if !future_lines.is_empty() || self.scenario().later_faults.is_some() {
            let sources = rewrite::source_statements(&expanded).into_iter();
            let retained = sources.filter(|source| !future_lines.contains(&source.line.number));
            let text: String = retained.map(|source| &expanded[source.bytes]).collect();
            self.edit(&text);
        }
    }

    /// The one-based line that contains this byte of the source.
    pub(super) fn line_at(&self, offset: u32) -> u32 {
        let before = self.text.bytes().take(offset as usize);
        before.filter(|byte| *byte == b'\n').count() as u32 + 1
    }

    pub fn undo(&mut self) {
        if let Some(text) = self.undo_stack.pop() {
            let current = core::mem::take(&mut self.text);
            self.redo_stack.push(current);
            self.set_source(text);
        }
    }

    pub fn redo(&mut self) {
        if let Some(text) = self.redo_stack.pop() {
            let current = core::mem::take(&mut self.text);
            self.undo_stack.push(current);
            self.set_source(text);
        }
    }

    #[must_use]
    pub fn can_undo(&self) -> bool {
        !self.undo_stack.is_empty()
    }

    #[must_use]
    pub fn can_redo(&self) -> bool {
        !self.redo_stack.is_empty()
    }
}
