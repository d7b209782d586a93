//! One run of a scenario: the simulated world, its position in the script, and its observers.
//!
//! The simulator knows nothing of scenarios. A [`Run`] merges the script's statements with the
//! simulator's event queue: each [`Run::step`] executes whichever is due first, and a statement
//! wins a tie. Every resulting event then goes to the metrics, the invariant monitors, the
//! expectations and the triggers. A trigger may execute its statement at once, whose events are
//! observed in turn (see `observe`).
//!
//! For example, with `at 1s crash n1` and `when n1 crashed restart n1`, one step at 1 s executes
//! the crash, observes its event, executes the restart, and observes that too.
//!
//! A node can need longer than a browser frame to handle one request. It then *prepares* the
//! request over several steps, while simulated time stands still. The [crate root](crate) and the
//! [`session`](crate::session) module define *trigger* and *work units*.
//!
//! Invariant: a clone of a `Run` is a checkpoint and continues exactly as the original would.

mod backlog;
mod observe;

use self::backlog::{MAX_WAITING_STATEMENTS, StatementBacklog};
use super::actions::{ActionLog, Execution, is_action};
use super::build;
use super::client_trouble::TroubleTracker;
use super::evidence::EvidenceRecord;
use super::execute::execute;
use super::expectations::ExpectationChecker;
use super::history::HistoryMonitor;
use super::markers::Markers;
use super::precomputed::Progress;
use super::probe::Sampler;
use super::schedule::{ScheduleCursor, ScheduledStatement};
use super::script::{PendingTrigger, Script};
use super::time_series::TimeSeries;
use crate::client::workload::Workload;
use crate::lab::metrics::RunMetrics;
use crate::lab::{
    ClusterMonitor, ClusterState, CommandKind, Process, Request, ScriptEvent, TraceEvent, WorkLimit,
};
use crate::scenario::{Command, TrafficSpec};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::{Duration, NodeId, NodeSet, Time};
use shardlab_sim::{Event, LinkProfile, PowerState, World};
use shardlab_storage::Key;

/// Identifies the statement being executed. Indexes into the scenario's statements would not do: a
/// run is kept across some edits of the scenario text, which can shift them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExecutionId {
    /// Index into `Script::initial_statements`.
    Start(u32),
    /// The rank of a timed statement in the order of first executions.
    Scheduled(u32),
    /// Index into `Script::triggers`.
    Triggered(u32),
}

/// How often a statement has been executed.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExecutionCounts {
    pub executions: u32,
    /// The executions that had no effect, such as crashing a node that was already down.
    pub no_ops: u32,
}

/// The executions of one trigger. Every checkpoint copies this, so it does not list all times.
#[derive(Clone, Copy, Debug)]
pub(super) struct TriggerExecutions {
    count: u32,
    pub(super) first_at: Time,
    pub(super) last_at: Time,
}

/// The progress of a run's triggers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TriggerState<'r> {
    /// The triggers that have fired and are waiting out their delay, earliest first.
    pub delayed: &'r [PendingTrigger],
    /// The triggers that have fired at least once, as indexes into `Script::triggers`.
    pub fired: &'r [u32],
}

/// The statement that is due next.
#[derive(Clone, Copy, Debug)]
enum NextStatement {
    Scheduled(ScheduledStatement),
    /// A step of the faults that a long nemesis draws during the run.
    LaterFault(Time),
    /// The earliest delayed trigger.
    Delayed(PendingTrigger),
}

impl NextStatement {
    fn at(self) -> Time {
        match self {
            Self::Scheduled(due) => due.at,
            Self::LaterFault(at) => at,
            Self::Delayed(pending) => pending.at,
        }
    }
}

/// Work units of request preparation per call to `Run::step`, chosen to take less than a frame.
const WORK_PER_STEP: u64 = 250_000;
/// Work units that take about as long as one event.
pub(super) const WORK_PER_EVENT: u64 = 64;
/// Work units that take about as long as processing one SQL row.
const WORK_PER_ROW: u64 = 8;

/// A limit on the resources of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ResourceLimit {
    /// A lab's limit on preparing requests.
    Preparation(WorkLimit),
    /// `Limits::max_events`, which has this value.
    Events(u32),
    /// The limit on the statements that wait at one node.
    Backlog,
}

/// Records that a run hit a resource limit before its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Truncation {
    limit: ResourceLimit,
    pub events: u32,
    pub at: Time,
}

impl Truncation {
    #[must_use]
    pub fn message(&self) -> String {
        let (events, at) = (self.events, Duration(self.at.0));
        match self.limit {
            ResourceLimit::Preparation(WorkLimit { units, subject }) => format!(
                "The run was truncated at {at}, after {events} events: {subject} are \
                 limited to {units} work units in total."
            ),
            ResourceLimit::Backlog => format!(
                "The run was truncated at {at}, after {events} events: more than \
                 {MAX_WAITING_STATEMENTS} statements were waiting at one node. Resume the paused \
                 node or unblock the session earlier, or repeat the statements less often."
            ),
            ResourceLimit::Events(limit) => format!(
                "The run was truncated at {at}, after {events} events: the limit is {limit} \
                 events. Set an earlier `end` or lower the load. In `shardlab sweep`, \
                 `--max-events` raises the limit."
            ),
        }
    }
}

/// Accumulated `skew` and `drift` settings for a list of node names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClockOverride {
    names: Rc<[String]>,
    /// Wall clock offset in microseconds.
    skew: i64,
    /// Clock drift in ppm, if set.
    drift: Option<i32>,
}

/// A node to which a name such as `g1.leader` was resolved. The name has one in each cluster.
#[derive(Clone, Debug)]
pub(super) struct GroupLeader {
    pub(super) name: String,
    pub(super) node: NodeId,
}

/// The complete state of a simulation at one point in time.
#[derive(Clone, Debug)]
pub struct Run {
    pub world: World<Process>,
    pub nodes: NodeTable,
    /// What each lab remembers of its cluster outside the nodes, such as the initial placement.
    pub clusters: Rc<Vec<ClusterState>>,
    pub metrics: RunMetrics,
    pub(super) time_series: TimeSeries,
    pub(super) actions: ActionLog,
    pub(super) markers: Markers,
    pub(super) sampler: Sampler,
    pub(super) evidence: EvidenceRecord,
    pub(super) client_trouble: TroubleTracker,
    /// Invariant monitors by cluster; `None` for a cluster without nodes.
    pub monitors: Vec<Option<ClusterMonitor>>,
    pub expectation_checker: ExpectationChecker,
    pub(super) history: HistoryMonitor,
    /// Kept for nodes that join later.
    pub clock_overrides: Vec<ClockOverride>,
    /// Set by the latest `caption` statement.
    pub caption: Option<Caption>,
    /// Set once the run has ended.
    pub ended_at: Option<Time>,
    /// Set if a limit ended the run. Expectations without a verdict then remain undecided.
    pub truncation: Option<Truncation>,
    /// The first of the keys that a lab last took from `BuildContext::items`. Clients share them
    /// instead of allocating copies.
    pub(super) loaded_keys: Rc<[Key]>,
    /// The number of keys loaded, by cluster index, where a size limit kept further keys out.
    pub(super) truncated_loads: BTreeMap<usize, usize>,
    /// The nodes that the scenario's node alias `leader` last resolved to, by cluster index.
    pub(super) resolved_leaders: BTreeMap<usize, NodeId>,
    /// The nodes that names such as `g1.leader` last resolved to.
    pub(super) resolved_group_leaders: Vec<GroupLeader>,
    /// Whether a command other than `restart` and `resume` has named a leader.
    pub(super) has_targeted_leader: bool,
    /// The name of the traffic that last gave each client a workload.
    pub(super) traffic_by_client: BTreeMap<NodeId, String>,
    /// The workloads in force. A client is given its own again when it restarts.
    pub(super) client_workloads: BTreeMap<NodeId, Rc<Workload>>,
    /// The last state of each client that is down, of which its lab restores a part on restart.
    pub(super) crashed_clients: BTreeMap<NodeId, Rc<Process>>,
    /// The settings in force of each running traffic, by its cluster's index and its name.
    pub(super) running_traffic: BTreeMap<(usize, String), TrafficSpec>,
    /// The rates that `change-rate` has set, in millionths. A node is told again when it restarts.
    pub(super) changed_rates: BTreeMap<NodeId, u64>,
    /// Each node's latest request from a command that replaces its workload, for the same purpose.
    pub(super) changed_workloads: BTreeMap<NodeId, Request>,
    /// For each statement, the number of its executions that had no effect.
    no_ops: BTreeMap<ExecutionId, u32>,
    /// The steps of the schedule that left no event. They count as progress and against the event
    /// budget, or a statement that repeats without effect could compute for hours.
    eventless_steps: u64,
    /// Indexed like `Script::triggers`; `None` until the trigger's statement has been executed.
    pub(super) trigger_executions: Vec<Option<TriggerExecutions>>,
    cursor: ScheduleCursor,
    /// Triggers that have fired and are waiting out their delay, earliest first.
    delayed_triggers: Vec<PendingTrigger>,
    /// The triggers that have fired at least once, as indexes into `Script::triggers`.
    fired_triggers: Vec<u32>,
    /// Requests awaiting incremental preparation. The first is in progress.
    deferred_requests: VecDeque<(NodeId, Request)>,
    /// Work units spent on preparing requests.
    preparation_work: u64,
    backlog: StatementBacklog,
    /// Set once `preparation_work` or `backlog` has reached its limit.
    reached_limit: Option<ResourceLimit>,
    /// Work units spent on SQL rows. Only interactive sessions count rows, as a by-product of their
    /// wall-clock limit per event (`Script::event_time_budget`). Affects only how the computation
    /// is sliced into frames, never its results.
    row_work: u64,
    /// Work units spent on checking windows of the history. Like `row_work`, they affect no result.
    history_work: u64,
    /// The time of the latest step. Playback may have moved the clock on since; see `idle_until`.
    last_step_at: Time,
}

/// The narration that a `caption` statement has set.
#[derive(Clone, Debug)]
pub struct Caption {
    /// When the statement ran.
    pub at: Time,
    pub text: Rc<str>,
}

impl Run {
    /// Builds the world with all nodes powered off. `Startup` starts them.
    #[must_use]
    pub fn new(script: &Script, out: &mut Vec<Event<Process>>) -> Self {
        let scenario = &script.scenario;
        let locations = scenario.locations.iter().map(|location| NodeSet {
            name: location.name.clone(),
            members: location.nodes.clone(),
        });
        let mut run = Self {
            world: World::new(scenario.seed, LinkProfile::default()),
            nodes: NodeTable::new(scenario.cluster_names(), &scenario.groups, locations.collect()),
            clusters: Rc::default(),
            metrics: RunMetrics::new(scenario.clusters.iter().map(|spec| &spec.lab_spec)),
            time_series: TimeSeries::new(scenario.clusters.len()),
            actions: ActionLog::new(scenario.clusters.len()),
            client_trouble: TroubleTracker::default(),
            markers: Markers::default(),
            sampler: Sampler::default(),
            evidence: EvidenceRecord::default(),
            monitors: Vec::new(),
            expectation_checker: ExpectationChecker::new(scenario),
            history: HistoryMonitor::new(script),
            clock_overrides: Vec::new(),
            caption: None,
            ended_at: None,
            truncation: None,
            loaded_keys: Rc::default(),
            truncated_loads: BTreeMap::new(),
            resolved_leaders: BTreeMap::new(),
            resolved_group_leaders: Vec::new(),
            has_targeted_leader: false,
            traffic_by_client: BTreeMap::new(),
            client_workloads: BTreeMap::new(),
            crashed_clients: BTreeMap::new(),
            running_traffic: BTreeMap::new(),
            changed_rates: BTreeMap::new(),
            changed_workloads: BTreeMap::new(),
            no_ops: BTreeMap::new(),
            eventless_steps: 0,
            trigger_executions: alloc::vec![None; script.triggers.len()],
            cursor: ScheduleCursor::new(script),
            delayed_triggers: Vec::new(),
            fired_triggers: Vec::new(),
            deferred_requests: VecDeque::new(),
            preparation_work: 0,
            backlog: StatementBacklog::default(),
            reached_limit: None,
            row_work: 0,
            history_work: 0,
            last_step_at: Time::ZERO,
        };
        build::build(&mut run, script, out);
        // A node's configuration knows its lab, so any node can create the cluster's monitor.
        let new_monitor = |cluster: usize| {
            let first_node = run.nodes.all().iter().position(|entry| entry.cluster == cluster)?;
            run.world.config(NodeId(first_node as u32)).map(|config| config.new_monitor())
        };
        run.monitors = (0..scenario.cluster_names().count()).map(new_monitor).collect();
        run
    }

    #[must_use]
    pub fn now(&self) -> Time {
        self.world.now()
    }

    /// The number of events so far, which is also the sequence number of the next one.
    #[must_use]
    pub fn event_count(&self) -> u32 {
        self.world.next_event_seq()
    }

    pub(super) fn last_step_at(&self) -> Time {
        self.last_step_at
    }

    /// Moves the clock to `time`, before which no step may be due. Playback stops between events,
    /// and where it stops must not affect the run, so only the probe observes this.
    pub(super) fn idle_until(&mut self, script: &Script, time: Time) {
        if self.ended_at.is_none() && self.now() < time {
            self.sample_until(script, time);
            self.world.advance_to(time);
        }
    }

    /// Whether this is also a state of a run of `script`, which differs from `time` on.
    pub(super) fn precedes(&self, time: Time, script: &Script) -> bool {
        self.ended_at.is_none() && self.last_step_at < time && self.now() <= time.min(script.end)
    }

    /// A run that has ended cannot continue, and one that is preparing a request is mid-event.
    pub(super) fn is_resumable(&self) -> bool {
        self.ended_at.is_none() && !self.is_preparing_request()
    }

    /// The time of the next step; `None` if nothing more is due before the end of the run.
    #[must_use]
    #[inline]
    pub fn next_event_time(&self, script: &Script) -> Option<Time> {
        if self.ended_at.is_some() {
            return None;
        }
        // At a limit, the next step truncates the run.
        if !self.deferred_requests.is_empty() || self.is_at_limit(script) {
            return Some(self.now());
        }
        let next = Time::earlier(
            self.next_statement(script).map(NextStatement::at),
            self.world.next_due(),
        )?;
        (next <= script.end).then_some(next)
    }

    /// At equal times, timed statements come first, then later faults, then delayed triggers.
    fn next_statement(&self, script: &Script) -> Option<NextStatement> {
        let mut next = self.cursor.next_statement(script).map(NextStatement::Scheduled);
        if let Some(at) = self.cursor.next_fault_at(script)
            && next.is_none_or(|next| at < next.at())
        {
            next = Some(NextStatement::LaterFault(at));
        }
        if let Some(delayed) = self.delayed_triggers.first()
            && next.is_none_or(|next| delayed.at < next.at())
        {
            next = Some(NextStatement::Delayed(*delayed));
        }
        next
    }

    /// Executes the next statement or event, appending to `out`. Returns false if the run has
    /// ended.
    pub fn step(&mut self, script: &Script, out: &mut Vec<Event<Process>>) -> bool {
        let first_new_event = out.len();
        self.cursor.refresh(script);
        let next_at = if self.is_at_limit(script) { None } else { self.next_event_time(script) };
        let Some(next_at) = next_at else {
            self.finish(script);
            return false;
        };
        self.check_expectations_until(script, next_at);
        self.sample_until(script, next_at);
        self.last_step_at = next_at;
        if !self.deferred_requests.is_empty() {
            self.step_preparation(out);
            self.observe_events(script, out, first_new_event);
            return true;
        }
        let upcoming = self.next_statement(script);
        let is_due_first =
            |upcoming: &NextStatement| self.world.next_due().is_none_or(|due| upcoming.at() <= due);
        match upcoming.filter(is_due_first) {
            Some(upcoming) => {
                self.execute_next_statement(script, upcoming, out);
                self.eventless_steps += u64::from(out.len() == first_new_event);
            }
            None => {
                self.world.step(out);
            }
        }
        self.observe_events(script, out, first_new_event);
        if let Some(budget) = script.event_time_budget {
            self.row_work += u64::from(budget.take_rows()) * WORK_PER_ROW;
        }
        true
    }

    /// Advances the clock to `next`, removes it from its queue and executes it.
    fn execute_next_statement(
        &mut self,
        script: &Script,
        next: NextStatement,
        out: &mut Vec<Event<Process>>,
    ) {
        self.world.advance_to(next.at());
        let (statement, execution) = match next {
            NextStatement::Scheduled(due) => {
                self.cursor.advance(due.at);
                (script.statement(due.statement), ExecutionId::Scheduled(due.rank))
            }
            NextStatement::LaterFault(_) => {
                for command in self.cursor.take_fault_commands(script) {
                    let first_new_event = out.len();
                    self.begin_action(&command);
                    execute(self, script, &command, out);
                    let events = &out[first_new_event..];
                    let is_no_op = events.is_empty();
                    self.record_command(
                        script,
                        Execution { command: &command, id: None, is_no_op, events },
                    );
                }
                return;
            }
            NextStatement::Delayed(PendingTrigger { trigger, .. }) => {
                self.delayed_triggers.remove(0);
                (script.trigger_statement(trigger), ExecutionId::Triggered(trigger))
            }
        };
        if let Some(statement) = statement {
            self.execute_statement(script, &statement.command, execution, out);
        }
    }

    /// Executes a command and records whether it was a no-op.
    #[cold]
    pub(super) fn execute_statement(
        &mut self,
        script: &Script,
        command: &Command,
        execution: ExecutionId,
        out: &mut Vec<Event<Process>>,
    ) {
        let first_new_event = out.len();
        let was_connected = self.world.network().partitions().is_empty();
        let is_measured = script.executed_statement(execution).is_some_and(is_action);
        if is_measured {
            self.begin_action(command);
        }
        execute(self, script, command, out);
        // An edit may have added triggers since the run began.
        self.trigger_executions.resize(script.triggers.len(), None);
        if let ExecutionId::Triggered(trigger) = execution
            && let Some(executions) = self.trigger_executions.get_mut(trigger as usize)
        {
            let now = self.world.now();
            let executions = executions.get_or_insert(TriggerExecutions {
                count: 0,
                first_at: now,
                last_at: now,
            });
            executions.count = executions.count.saturating_add(1);
            executions.last_at = now;
        }
        let was_received =
            |event: &Event<Process>| self.world.power(event.node) != PowerState::Down;
        let has_new_events = out.len() > first_new_event;
        // A command has had an effect if it left an event or a request to prepare, except as noted.
        let changed = match command {
            Command::Lab(targeted)
                if !matches!(targeted.command.info().kind, CommandKind::Request) =>
            {
                has_new_events || self.is_preparing_request()
            }
            // A crashed node receives the new workload when it restarts.
            Command::Lab(targeted) if targeted.command.info().replaces_workload => has_new_events,
            // A request to a crashed node is traced but has no effect.
            Command::Lab(_)
            | Command::Split { .. }
            | Command::Merge { .. }
            | Command::Move { .. } => {
                out[first_new_event..].iter().any(was_received) || self.is_preparing_request()
            }
            // A heal is traced even if there was no partition.
            Command::Heal => !was_connected,
            // A nemesis (random faults) acts through the statements that it was expanded into.
            Command::Nemesis(_) => true,
            _ => has_new_events || self.is_preparing_request(),
        };
        if is_measured {
            let (id, events) = (Some(execution), &out[first_new_event..]);
            self.record_command(script, Execution { command, id, is_no_op: !changed, events });
        }
        if !changed {
            let count = self.no_ops.entry(execution).or_default();
            *count = count.saturating_add(1);
        }
    }

    /// The counts so far for each of the scenario's statements, in source order.
    #[must_use]
    pub fn execution_counts(&self, script: &Script) -> Vec<ExecutionCounts> {
        let mut counts = alloc::vec![ExecutionCounts::default(); script.scenario.statements.len()];
        let mut record = |statement: u32, execution: ExecutionId, executions: u32| {
            let no_ops = self.no_ops.get(&execution).copied().unwrap_or(0);
            counts[statement as usize] = ExecutionCounts { executions, no_ops };
        };
        for (index, statement) in (0..).zip(script.initial_statements()) {
            record(statement.index, ExecutionId::Start(index), 1);
        }
        let next = self.cursor.next_statement(script);
        for timing in &script.schedule.timings {
            let executions = self.cursor.execution_count(timing, next);
            record(timing.statement, ExecutionId::Scheduled(timing.rank), executions);
        }
        let triggers = script.triggers.iter().zip(&self.trigger_executions);
        for (trigger, (statement, executions)) in (0..).zip(triggers) {
            let executions = executions.map_or(0, |executions| executions.count);
            record(*statement, ExecutionId::Triggered(trigger), executions);
        }
        counts
    }

    /// Records a clock setting for nodes that later join under one of `names`. `skew` is in
    /// microseconds and adds to earlier skews, whereas `drift`, in ppm, replaces an earlier drift.
    pub(super) fn record_clock_override(
        &mut self,
        names: &[String],
        skew: i64,
        drift: Option<i32>,
    ) {
        let known = self.clock_overrides.iter().position(|clock| *clock.names == *names);
        let mut clock = match known {
            Some(index) => self.clock_overrides.remove(index),
            None => ClockOverride { names: names.into(), skew: 0, drift: None },
        };
        clock.skew = clock.skew.saturating_add(skew);
        clock.drift = drift.or(clock.drift);
        // Overrides are applied in order and the latest drift must win, so an entry whose drift was
        // just set moves to the end.
        match known {
            Some(index) if drift.is_none() => self.clock_overrides.insert(index, clock),
            _ => self.clock_overrides.push(clock),
        }
    }

    /// Applies matching clock overrides to a new node.
    pub(super) fn apply_clock_overrides(&mut self, node: NodeId) {
        for clock in &self.clock_overrides {
            if clock.names.iter().any(|name| self.nodes.resolves_to(name, node)) {
                self.world.preset_clock(node, clock.skew, clock.drift);
            }
        }
    }

    fn is_at_limit(&self, script: &Script) -> bool {
        let steps = self.eventless_steps.max(self.event_count().into());
        steps >= u64::from(script.limits.max_events) || self.reached_limit.is_some()
    }

    /// Work units spent so far. Interactive sessions add `WORK_PER_ROW` per SQL row.
    #[must_use]
    pub fn work(&self) -> u64 {
        self.preparation_work + self.row_work + self.history_work
    }

    /// Computation so far: events and eventless steps, plus one per `WORK_PER_EVENT` work units.
    #[must_use]
    pub fn progress(&self) -> u64 {
        u64::from(self.world.next_event_seq()) + self.eventless_steps + self.work() / WORK_PER_EVENT
    }

    /// Whether a node is preparing a request. Simulated time does not advance meanwhile.
    #[must_use]
    pub fn is_preparing_request(&self) -> bool {
        !self.deferred_requests.is_empty()
    }

    /// The progress of the request that is being prepared.
    #[must_use]
    pub fn prepare_progress(&self) -> Option<Progress> {
        let (node, _) = self.deferred_requests.front()?;
        self.world.machine(*node)?.precompute_progress()
    }

    /// Queues a request to be prepared incrementally and delivered before any other event.
    pub(super) fn defer_request(&mut self, node: NodeId, request: Request) {
        self.deferred_requests.push_back((node, request));
    }

    /// Advances preparation of the first deferred request and delivers it when ready.
    #[cold]
    fn step_preparation(&mut self, out: &mut Vec<Event<Process>>) {
        let Some((node, request)) = self.deferred_requests.front() else { return };
        if let Some(machine) = self.world.machine_mut(*node) {
            let mut remaining = WORK_PER_STEP;
            let ready = machine.precompute_request(request, &mut remaining);
            self.preparation_work += WORK_PER_STEP - remaining;
            let spent = self.preparation_work;
            if let Some(limit) = machine.work_limit().filter(|limit| spent >= limit.units) {
                self.reached_limit = Some(ResourceLimit::Preparation(limit));
            }
            if !ready {
                return;
            }
        }
        if let Some((node, request)) = self.deferred_requests.pop_front() {
            self.world.request(node, request, out);
        }
    }

    /// Ends the run, either because nothing more is due or because it has reached a limit.
    #[cold]
    fn finish(&mut self, script: &Script) {
        if self.ended_at.is_none() {
            let at_limit = self.is_at_limit(script);
            let end = if at_limit { self.now() } else { script.end.max(self.now()) };
            if !at_limit {
                self.check_expectations_until(script, end);
                self.sample_until(script, end);
                // Nothing is due before the end, so nothing is skipped.
                self.world.advance_to(end.min(self.world.next_due().unwrap_or(end)));
            }
            self.ended_at = Some(end);
            let event_limit = ResourceLimit::Events(script.limits.max_events);
            let limit = self.reached_limit.unwrap_or(event_limit);
            let events = self.world.next_event_seq();
            self.truncation = at_limit.then_some(Truncation { limit, events, at: end });
            self.check_final_state(script, end);
        }
    }

    pub(super) fn emit_caption(&mut self, text: &str, out: &mut Vec<Event<Process>>) {
        self.world.record_event(
            NodeId::WORLD,
            TraceEvent::Script(ScriptEvent::Caption(text.into())),
            out,
        );
    }

    /// Traces a `Stopped` event. The run ends when `observe` sees that event.
    pub(super) fn stop(&mut self, out: &mut Vec<Event<Process>>) {
        self.world.record_event(NodeId::WORLD, TraceEvent::Script(ScriptEvent::Stopped), out);
    }
}
