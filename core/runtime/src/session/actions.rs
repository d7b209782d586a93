//! Measures what each action of a scenario did to its clusters.
//!
//! An *action* is the commands that run at one instant after the start, such as the statements of
//! one click. Its effects are those of its *window*, which lasts until the cluster has settled or
//! the next change is made. A client's request is an action too, but it changes nothing, so it does
//! not end the window of the fault that it probes. Nor does a command that had nothing to do.
//!
//! For example, n1 crashes at 5 s, a client reads a key at 6 s, and n1 restarts at 9 s. The requests
//! that fail from 5 s to 9 s belong to the crash, and later ones to the restart. Each action also
//! notes the traffic and the outages that preceded it, so that it is not blamed for older damage.
//!
//! The log is part of a run, so rewinding the playhead also rewinds the measurements.
//!
//! Invariant: at most three windows are open. They belong, in this order, to the latest change, to
//! a later command that had nothing to do, and to a later request.

mod answers;
mod outages;
mod setup;
pub(super) mod view_model;
mod window;

use self::view_model::{ActionView, ExecutedCommand, LeaderOutage};
use self::window::Window;
use super::Session;
use super::execute::resolved_targets;
use super::markers::SharedList;
use super::run::{ExecutionId, Run};
use super::script::Script;
use crate::lab::{GroupStatus, Process};
use crate::scenario::{Command, Statement, When};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_sim::Event;

/// Beyond this count, old actions are forgotten.
const MAX_ACTIONS: usize = 64;
/// Further commands of the same instant are measured but not listed.
const MAX_COMMANDS: usize = 256;
/// A statement that repeats faster than this leaves no time to measure one execution.
const MIN_REPEAT_INTERVAL: Duration = Duration::millis(250);

/// The latest actions of a run.
#[derive(Clone, Debug)]
pub(super) struct ActionLog {
    /// Oldest first. The measurements of an action are incomplete until its window closes.
    actions: SharedList<ActionView>,
    windows: Vec<Window>,
    /// The window that the command in progress has closed. It reopens if the command does nothing.
    superseded: Option<Window>,
    /// The Raft groups of each cluster. They are up to date only while a window is open.
    groups: Vec<Rc<[GroupStatus]>>,
}

impl ActionLog {
    pub(super) fn new(cluster_count: usize) -> Self {
        let groups = (0..cluster_count).map(|_| Rc::default()).collect();
        Self { actions: Rc::default(), windows: Vec::new(), superseded: None, groups }
    }

    fn action(&self, number: u32) -> Option<&ActionView> {
        self.actions.iter().rfind(|action| action.number == number).map(Rc::as_ref)
    }

    fn action_mut(&mut self, number: u32) -> Option<&mut ActionView> {
        let mut actions = Rc::make_mut(&mut self.actions).iter_mut();
        actions.rfind(|action| action.number == number).map(Rc::make_mut)
    }

    fn push(&mut self, action: ActionView) {
        let actions = Rc::make_mut(&mut self.actions);
        if actions.len() >= MAX_ACTIONS {
            // A long series of requests must not displace the faults before it.
            let older_half = &actions[..MAX_ACTIONS / 2];
            let oldest_request = older_half.iter().position(|action| action.is_request);
            actions.remove(oldest_request.unwrap_or(0));
        }
        actions.push(Rc::new(action));
    }
}

/// Whether a client issues the command, and the cluster stays as it is.
fn is_request(command: &Command) -> bool {
    match command {
        Command::Get { .. }
        | Command::Put { .. }
        | Command::Delete { .. }
        | Command::Batch { .. } => true,
        Command::Lab(targeted) => {
            let info = targeted.command.info();
            info.is_query || (command.is_session_step() && !info.changes_schema)
        }
        _ => false,
    }
}

/// Whether the command leaves the capacity of the cluster as it is.
fn keeps_capacity(command: &Command) -> bool {
    match command {
        Command::ChangeTraffic(_) | Command::ChangeRate { .. } | Command::StopTraffic(_) => true,
        _ => is_request(command),
    }
}

/// Set-up, narration and repeated requests, which amount to traffic, are not actions.
pub(super) fn is_action(statement: &Statement) -> bool {
    let command = &statement.command;
    if matches!(command, Command::Caption(_) | Command::Stop | Command::Nemesis(_))
        || command.is_report()
    {
        return false;
    }
    match statement.when {
        When::Start => false,
        When::At(at) => at > Time::ZERO,
        When::Every { interval, .. } => interval >= MIN_REPEAT_INTERVAL && !is_request(command),
        When::On { repeats, .. } => !(repeats && is_request(command)),
    }
}

/// A command that has just been executed.
#[derive(Clone, Copy)]
pub(super) struct Execution<'e> {
    pub(super) command: &'e Command,
    pub(super) id: Option<ExecutionId>,
    pub(super) is_no_op: bool,
    pub(super) events: &'e [Event<Process>],
}

impl Run {
    /// Notes the state of the clusters just before `command` is executed.
    pub(super) fn begin_action(&mut self, command: &Command) {
        let (now, is_request) = (self.now(), is_request(command));
        self.advance_activity(now);
        if !is_request {
            self.time_series.record_disturbance(now);
        }
        let latest = self.actions.actions.last();
        // A change that follows a request of the same instant needs a window of its own.
        let joins_latest =
            latest.is_some_and(|latest| latest.at == now && (is_request || !latest.is_request));
        if !joins_latest {
            self.open_window(is_request);
        }
        self.close_superseded_windows(is_request);
    }

    /// Adds a command to the action that `begin_action` has prepared.
    pub(super) fn record_command(&mut self, script: &Script, execution: Execution<'_>) {
        let Execution { command, id, is_no_op, events } = execution;
        if let Some(window) = self.actions.superseded.take().filter(|_| is_no_op) {
            self.actions.windows.insert(0, window);
        }
        if !is_no_op && !keeps_capacity(command) {
            self.forget_capacity();
        }
        let expects_answer = is_request(command) || command.is_session_step();
        let executed = ExecutedCommand {
            command: Rc::new(command.clone()),
            targets: resolved_targets(self, &script.scenario, command),
            is_no_op,
            answers: BTreeMap::new(),
            execution: id,
            pending: if expects_answer { self.delivered_requests(events) } else { Vec::new() },
        };
        let latest = Rc::make_mut(&mut self.actions.actions).last_mut();
        if let Some(action) = latest.filter(|action| action.commands.len() < MAX_COMMANDS) {
            Rc::make_mut(action).commands.push(executed);
            self.actions.number_latest(script);
        }
    }

    fn action_views(&self) -> Vec<ActionView> {
        let view = |action: &Rc<ActionView>| {
            let window = self.actions.windows.iter().find(|window| window.number == action.number);
            let measured = window.and_then(|window| self.measure_window(window));
            measured.unwrap_or_else(|| ActionView::clone(action))
        };
        self.actions.actions.iter().map(view).collect()
    }
}

impl Script {
    /// The timed or triggered statement that `execution` identifies.
    pub(super) fn executed_statement(&self, execution: ExecutionId) -> Option<&Statement> {
        match execution {
            ExecutionId::Start(_) => None,
            ExecutionId::Scheduled(rank) => {
                let timing = self.schedule.timings.iter().find(|timing| timing.rank == rank)?;
                self.statement(timing.statement)
            }
            ExecutionId::Triggered(trigger) => self.trigger_statement(trigger),
        }
    }
}

impl Session {
    /// The latest actions and their effects up to the playhead, oldest first.
    #[must_use]
    pub fn actions(&self) -> Vec<ActionView> {
        self.playback_run().action_views()
    }

    /// Like `actions`, but up to the frontier.
    #[must_use]
    pub fn frontier_actions(&self) -> Vec<ActionView> {
        self.timeline.frontier().action_views()
    }

    /// The text of the first rejection of an administrative command in the action's window.
    #[must_use]
    pub fn rejection_during(&self, action: &ActionView) -> Option<&str> {
        let mut rejections = self.timeline.rejected_commands().iter();
        let first =
            rejections.find(|rejection| (action.at..action.until).contains(&rejection.at))?;
        Some(&first.text)
    }

    /// The statement that a command came from; `None` if a nemesis drew it during the run.
    #[must_use]
    pub fn statement_of(&self, command: &ExecutedCommand) -> Option<&Statement> {
        self.script.executed_statement(command.execution?)
    }
}
