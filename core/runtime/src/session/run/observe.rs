//! Shows a run's events to its observers, and fires the triggers that match them.
//!
//! Each event goes first to the metrics and the invariant monitors, then to the expectations, which
//! read both, and last to the triggers. A trigger without a delay executes its statement at once.
//! The events of that statement are appended to the list being observed, so they may fire further
//! triggers in a *cascade*.
//!
//! For example, one trigger may restart n1 whenever it crashes, and another crash it whenever it
//! starts. After `MAX_CASCADE` triggers in one step, the rest are therefore delayed by a
//! millisecond, so that simulated time advances and the run ends.

use super::{Caption, ExecutionId, ResourceLimit, Run, TriggerState};
use crate::client::Reply;
use crate::lab::{ClusterMonitor, DataCounts, Process, ScriptEvent, TraceEvent, Trigger};
use crate::scenario::When;
use crate::session::activity::Anomalies;
use crate::session::describe::trigger;
use crate::session::metric_source::MetricSource;
use crate::session::script::{PendingTrigger, Script};
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Role, Time};
use shardlab_sim::{Event, Fault, SimEventKind};

/// Limit on statements that one step can trigger without time advancing.
const MAX_CASCADE: u32 = 64;
/// Limit on the triggers that are waiting out their delay.
const MAX_DELAYED_TRIGGERS: usize = 10_000;

/// What the metrics and the invariant monitors made of one event.
#[derive(Clone, Copy)]
struct Observation {
    violated_invariant: bool,
    /// Whether the value of some expectation may have changed.
    affects_expectations: bool,
}

impl Run {
    /// Observes `out[first..]`, including events appended by triggers.
    pub(super) fn observe_events(
        &mut self,
        script: &Script,
        out: &mut Vec<Event<Process>>,
        first: usize,
    ) {
        let (mut cursor, mut cascade_len) = (first, 0);
        while cursor < out.len() {
            self.observe_event(script, out, &mut cursor, &mut cascade_len);
        }
        // After a `stop`, the monitors first have to see the remaining events of the step.
        if let Some(end) = self.ended_at {
            self.check_final_state(script, end);
        } else if self.history.is_active() {
            let (now, next_due) = (self.now(), self.world.next_due());
            self.history_work += self.history.end_step(script, now, next_due);
        }
    }

    /// Feeds `out[*cursor]` to metrics, monitors and triggers, and advances `cursor`. Triggered
    /// statements append to `out` and increment `cascade_len`.
    #[inline]
    pub(in crate::session) fn observe_event(
        &mut self,
        script: &Script,
        out: &mut Vec<Event<Process>>,
        cursor: &mut usize,
        cascade_len: &mut u32,
    ) {
        let event = &out[*cursor];
        *cursor += 1;
        self.record_for_charts(event);
        self.record_if_quoted(script, event);
        if self.backlog.observe(event, &self.world) {
            self.reached_limit = Some(ResourceLimit::Backlog);
        }
        let revision_before = self.metrics.revision();
        let violated = self.observe_in_cluster(event);
        if let SimEventKind::Fault(
            Fault::Partitioned { .. } | Fault::Healed | Fault::LinkRuleAdded { .. },
        ) = event.kind
        {
            self.observe_network_change(event);
        }
        let affects_expectations = self.metrics.revision() != revision_before
            || self.expectation_checker.needs_event(event.seq);
        // Fast path: most messages and timers affect no expectation or trigger.
        let is_routine_io = !matches!(event.kind, SimEventKind::Traced(_) | SimEventKind::Fault(_));
        if !is_routine_io {
            self.history.observe(event, &self.nodes);
        }
        if !is_routine_io || violated || affects_expectations || !script.triggers.is_empty() {
            let observation = Observation { violated_invariant: violated, affects_expectations };
            self.check_and_trigger(script, out, *cursor - 1, observation, cascade_len);
        }
    }

    /// Folds the event into the data of the page's charts and timeline.
    #[inline]
    fn record_for_charts(&mut self, event: &Event<Process>) {
        self.advance_activity(event.at);
        let (world, nodes) = (&self.world, &self.nodes);
        match &event.kind {
            SimEventKind::Delivered { from } => {
                self.time_series.record_delivery(event, *from, world, nodes);
            }
            SimEventKind::Traced(traced) => {
                if nodes.get(event.node).is_some_and(|entry| entry.role == Role::Client) {
                    self.client_trouble.record(event.node, event.at, traced);
                }
                self.markers.record_event(event, world, nodes);
                let effect = traced.effect();
                self.time_series.record_trace_event(event, traced, effect.requests, nodes);
                if let Some(batch) = effect.batch
                    && let Some(entry) = nodes.get(event.node)
                {
                    let failed = effect.requests.failed;
                    self.time_series.record_batch(entry.cluster, batch, failed, event.at);
                }
                if effect.changes_leader {
                    self.track_leaders();
                }
                if let Some(report) = effect.query {
                    self.actions.record_query(event.node, report, event.at);
                }
                if let Some(report) = effect.statement {
                    self.record_answer(event.node, report, traced);
                }
            }
            SimEventKind::Fault(fault) => {
                self.markers.record_event(event, world, nodes);
                self.time_series.record_fault(event, fault, world);
                self.track_leaders();
                if matches!(fault, Fault::Crashed | Fault::Halted) {
                    self.actions.abandon_requests_to(event.node);
                }
            }
            SimEventKind::Replied { id, reply: Reply::Completed(outcome) } => {
                self.actions.record_reply(*id, outcome, event.at);
            }
            _ => {}
        }
    }

    /// Shows the event to the metrics and the invariant monitor of its node's cluster, if it has a
    /// node. Returns whether the event violated an invariant.
    #[inline]
    fn observe_in_cluster(&mut self, event: &Event<Process>) -> bool {
        let Some(node_info) = self.nodes.get(event.node) else { return false };
        let (cluster, role) = (node_info.cluster, node_info.role);
        let holds_data = matches!(role, Role::Storage | Role::Replica);
        if holds_data && matches!(event.kind, SimEventKind::Delivered { .. }) {
            self.record_cpu_usage(cluster, event.node, event.at);
        }
        self.metrics.consume_event(cluster, event);
        if matches!(event.kind, SimEventKind::Traced(_)) {
            let metrics = &self.metrics.clusters()[cluster];
            let totals = match role {
                Role::Client => Some(Anomalies::of_reads(metrics.client.stale_reads)),
                Role::IdGenerator => {
                    Some(Anomalies::of_ids(&metrics.lab.data_counts(DataCounts::default())))
                }
                _ => None,
            };
            if let Some(totals) = totals {
                self.time_series.activity[cluster].record_anomalies(totals, event.at);
            }
        }
        if ClusterMonitor::observes(event)
            && let Some(monitor) = self.monitors.get_mut(cluster).and_then(Option::as_mut)
        {
            return self.metrics.run_monitor(monitor, event, &self.world, &self.nodes, cluster);
        }
        false
    }

    /// Records the service time of the message that `node` has just processed.
    /// The event does not contain it, so it is read from the simulator.
    #[inline]
    fn record_cpu_usage(&mut self, cluster: usize, node: NodeId, now: Time) {
        if let Some(processed) = self.world.last_processed_message(node) {
            self.metrics.record_processing(
                cluster,
                &processed.message,
                processed.service_time,
                now,
            );
        }
    }

    /// Partitions and link rules belong to no node, so every cluster's monitor sees them.
    #[cold]
    fn observe_network_change(&mut self, event: &Event<Process>) {
        for (cluster, monitor) in self.monitors.iter_mut().enumerate() {
            if let Some(monitor) = monitor {
                self.metrics.run_monitor(monitor, event, &self.world, &self.nodes, cluster);
            }
        }
    }

    /// Updates the expectations and fires the triggers for the event `out[index]`.
    #[inline(never)]
    fn check_and_trigger(
        &mut self,
        script: &Script,
        out: &mut Vec<Event<Process>>,
        index: usize,
        observation: Observation,
        cascade_len: &mut u32,
    ) {
        let event = &out[index];
        let (node, seq, now) = (event.node, event.seq, event.at);
        let mut stop = false;
        match &event.kind {
            SimEventKind::Traced(TraceEvent::Script(ScriptEvent::Caption(text))) => {
                self.caption = Some(Caption { at: now, text: text.clone() });
            }
            SimEventKind::Traced(TraceEvent::Script(ScriptEvent::Stopped)) => stop = true,
            // A node's boot is traced as a `Fault` but is not one. The checker needs the time of
            // the last fault because `eventually` expectations measure their deadline from it.
            // An event of the network does not name the nodes that it affects, so its command
            // records the fault instead.
            SimEventKind::Fault(fault) if *fault != Fault::Started && node != NodeId::WORLD => {
                self.record_fault(script, node, now);
            }
            _ => {}
        }
        let mut fired = Vec::new();
        if !script.triggers.is_empty()
            && let Some(trigger_event) = trigger(event)
        {
            fired = self.fire_triggers(script, now, trigger_event);
        }
        if observation.violated_invariant {
            let violation = Trigger { keyword: "violated", node };
            fired.extend(self.fire_triggers(script, now, violation));
        }
        if observation.affects_expectations {
            self.check_expectations(script, now, seq);
        }
        if stop {
            self.ended_at = Some(now);
            self.check_expectations(script, now, seq);
        }
        self.execute_or_queue(script, fired, now, out, cascade_len);
    }

    /// Executes the triggers that have no delay, and queues the others.
    fn execute_or_queue(
        &mut self,
        script: &Script,
        fired: Vec<PendingTrigger>,
        now: Time,
        out: &mut Vec<Event<Process>>,
        cascade_len: &mut u32,
    ) {
        for mut pending in fired {
            *cascade_len += 1;
            if pending.at <= now && *cascade_len > MAX_CASCADE {
                // Delay mutually triggering statements so that time advances.
                pending.at = now + Duration::millis(1);
            }
            if pending.at > now {
                let index = self.delayed_triggers.partition_point(|other| *other <= pending);
                self.delayed_triggers.insert(index, pending);
            } else if let Some(statement) = script.trigger_statement(pending.trigger) {
                let execution = ExecutionId::Triggered(pending.trigger);
                self.execute_statement(script, &statement.command, execution, out);
            }
        }
    }

    /// Tells the expectations that a fault has affected `node`, which may be the whole world.
    pub(in crate::session) fn record_fault(&mut self, script: &Script, node: NodeId, now: Time) {
        let cluster = self.nodes.all().get(node.0 as usize).map(|entry| entry.cluster);
        self.expectation_checker.record_fault(&script.scenario, cluster, now);
    }

    fn check_expectations(&mut self, script: &Script, now: Time, seq: u32) {
        let (metrics, monitors, nodes) = (&self.metrics, &self.monitors[..], &self.nodes);
        let world = &self.world;
        self.expectation_checker.observe(
            MetricSource {
                metrics,
                monitors,
                latencies: &self.time_series.clusters,
                nodes,
                world,
                scenario: &script.scenario,
                planned_operations: &script.planned_operations,
                now,
            },
            seq,
        );
    }

    /// Lets the expectations see the time that passes before the next event, which is at `until`.
    #[inline]
    pub(super) fn check_expectations_until(&mut self, script: &Script, until: Time) {
        self.expectation_checker.record_step(until, self.world.next_event_seq());
        if self.expectation_checker.follows_clock() {
            let (metrics, monitors, nodes) = (&self.metrics, &self.monitors[..], &self.nodes);
            let (world, now) = (&self.world, self.last_step_at);
            self.expectation_checker.observe_gap(
                MetricSource {
                    metrics,
                    monitors,
                    latencies: &self.time_series.clusters,
                    nodes,
                    world,
                    scenario: &script.scenario,
                    planned_operations: &script.planned_operations,
                    now,
                },
                until,
                world.next_event_seq().saturating_sub(1),
            );
        }
    }

    /// Lets the monitors audit the final state, and then updates the expectations a last time.
    #[cold]
    pub(super) fn check_final_state(&mut self, script: &Script, end: Time) {
        for (cluster, monitor) in self.monitors.iter_mut().enumerate() {
            if let Some(monitor) = monitor {
                self.metrics.finish_monitor(monitor, &self.world, &self.nodes, cluster);
            }
        }
        self.metrics.record_end();
        self.history.finish(end);
        self.expectation_checker.require_next_state();
        self.check_expectations(script, end, self.world.next_event_seq());
    }

    #[must_use]
    pub fn trigger_state(&self) -> TriggerState<'_> {
        TriggerState { delayed: &self.delayed_triggers, fired: &self.fired_triggers }
    }

    /// Whether the `when` statement with this index has fired.
    #[must_use]
    pub fn has_fired(&self, script: &Script, statement: u32) -> bool {
        let trigger =
            script.triggers.iter().position(|statement_index| *statement_index == statement);
        trigger.is_some_and(|trigger| self.fired_triggers.contains(&(trigger as u32)))
    }

    /// Marks the triggers that match an event as fired and returns their pending executions.
    fn fire_triggers(&mut self, script: &Script, at: Time, event: Trigger) -> Vec<PendingTrigger> {
        let mut fired = Vec::new();
        for (trigger, statement_index) in (0..).zip(&script.triggers) {
            let Some(statement) = script.statement(*statement_index) else { continue };
            let When::On { node, event: expected, repeats, from, delay } = &statement.when else {
                continue;
            };
            let is_match = expected == event.keyword
                && at >= *from
                && node.as_ref().is_none_or(|name| self.nodes.resolve(name).contains(&event.node));
            if is_match && (*repeats || !self.fired_triggers.contains(&trigger)) {
                if !self.fired_triggers.contains(&trigger) {
                    self.fired_triggers.push(trigger);
                }
                // Bound the backlog that a burst of events can create, without silencing the
                // triggers that have no part in it.
                if self.delayed_triggers.len() < MAX_DELAYED_TRIGGERS
                    || self.delayed_triggers.iter().all(|pending| pending.trigger != trigger)
                {
                    fired.push(PendingTrigger { at: at + *delay, trigger });
                }
            }
        }
        fired
    }
}
