//! Opens, extends and closes the windows in which actions are measured.
//!
//! A fixed length would cut a migration short, whereas an unlimited one would blame an action for
//! whatever happens an hour later. A window therefore has a minimum length, and then stays open
//! while the cluster is *unsettled*: a group has no leader, data moves, a backlog drains, or a kind
//! of damage that began with the action goes on.
//!
//! For example, if a new machine receives data for 20 s, the window of its `join` closes after
//! 23 s, and its last two seconds show the cluster at rest.
//!
//! Only events drive the sampling, since a run must not depend on where playback stops. The window
//! of a cluster without events therefore stays in the log, but is reported as closed once it is due.

use super::ActionLog;
use super::outages::MAX_OUTAGES;
use super::view_model::{ActionEffect, ActionView, ClusterCondition};
use crate::lab::DataCounts;
use crate::metric::buckets::RECENT_BUCKET_WIDTH;
use crate::session::activity::{PeriodRecorder, RECENT_SPAN};
use crate::session::run::Run;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sim::PowerState;

/// Long enough for the requests that a fault has stalled to reach their deadlines.
const MIN_WINDOW: Duration = Duration::seconds(8);
/// A window closes once its clusters have been settled for this long.
const SETTLING_TIME: Duration = Duration::seconds(3);
/// The period before an action reaches back at least this far, even past the previous action.
const MIN_BASELINE: Duration = Duration::seconds(1);
/// The first requests of a run wait for elections, so a baseline leaves them out if it can.
const WARM_UP_END: Time = Time(1_000_000);

/// The measurement in progress of one action.
#[derive(Clone, Debug)]
pub(super) struct Window {
    /// The number of the action.
    pub(super) number: u32,
    is_request: bool,
    pub(super) last_unsettled_at: Time,
    /// Indexed by cluster.
    traffic: Vec<PeriodRecorder>,
}

impl Window {
    /// The time at which the window closes, unless something unsettles a cluster before then.
    fn due_at(&self, action: &ActionView) -> Time {
        (action.at + MIN_WINDOW).max(self.last_unsettled_at + SETTLING_TIME)
    }
}

impl ActionLog {
    /// Adds a finished slice of traffic to every open window.
    pub(in crate::session) fn record_slice(&mut self, cluster: usize, slice: &PeriodRecorder) {
        for window in &mut self.windows {
            window.traffic[cluster].extend(slice);
        }
    }
}

impl ActionEffect {
    /// Takes the next periodic sample, and returns whether data has moved or new damage was done.
    fn sample(&mut self, data: DataCounts, traffic: &PeriodRecorder, now: Time) -> bool {
        let has_moved = data.moved_bytes > self.after.data.moved_bytes;
        let has_new_failures = self.before.traffic.requests.failed == 0
            && traffic.requests().failed > self.during.requests.failed;
        let has_new_stale_reads =
            self.before.data.stale_reads == 0 && data.stale_reads > self.after.data.stale_reads;
        if has_moved {
            self.last_move_at = Some(now);
        }
        self.peak_in_doubt = self.peak_in_doubt.max(data.in_doubt);
        self.after.data = data;
        self.during.requests = traffic.requests();
        has_moved || has_new_stale_reads || has_new_failures
    }

    /// Whether the cluster waits for a leader or for the outcome of a transaction.
    fn is_blocked(&self) -> bool {
        let mut outages = self.outages.iter().chain(&self.inherited_outages);
        outages.any(|outage| outage.until.is_none())
            || self.after.data.in_doubt > self.before.data.in_doubt
    }

    /// Whether the list of outages is full, and none of them still has to be followed.
    fn is_full(&self) -> bool {
        let is_over = || self.outages.iter().all(|outage| outage.until.is_some());
        self.outages.len() >= 2 * MAX_OUTAGES || (self.outages.len() >= MAX_OUTAGES && is_over())
    }
}

impl Run {
    /// Adds an action without commands, and notes the condition of the clusters before it.
    pub(super) fn open_window(&mut self, is_request: bool) {
        let (now, clusters) = (self.now(), 0..self.actions.groups.len());
        self.cut_slices();
        self.refresh_groups();
        let last_change = self.actions.actions.iter().rfind(|action| !action.is_request);
        let last_change_at = last_change.map_or(Time::ZERO, |action| action.at).max(WARM_UP_END);
        let baseline_from = last_change_at.clamp(now - RECENT_SPAN, now - MIN_BASELINE);
        let initial_effect = |cluster: usize| {
            let before = self.condition(cluster, baseline_from);
            let inherited_outages = self.actions.ongoing_outages(cluster);
            ActionEffect { after: before.clone(), before, inherited_outages, ..Default::default() }
        };
        let number = self.actions.actions.last().map_or(1, |last| last.number.wrapping_add(1));
        let action = ActionView {
            number,
            display_number: 0,
            is_setup: false,
            at: now,
            commands: Vec::new(),
            is_request,
            until: now,
            is_measuring: true,
            effects: clusters.clone().map(initial_effect).collect(),
        };
        let traffic = clusters.map(|cluster| self.begin_period(cluster)).collect();
        self.actions.push(action);
        self.actions.windows.push(Window { number, is_request, last_unsettled_at: now, traffic });
    }

    /// Closes the earlier windows before a command runs. A request closes only that of a request.
    pub(super) fn close_superseded_windows(&mut self, is_request: bool) {
        let latest = self.actions.windows.pop();
        while let Some(window) = self.actions.windows.pop_if(|open| open.is_request || !is_request)
        {
            self.close_window(&window);
            if !window.is_request {
                self.actions.superseded = Some(window);
            }
        }
        self.actions.windows.extend(latest);
    }

    /// Samples the clusters, and closes the windows in which they have settled.
    pub(in crate::session) fn review_actions(&mut self) {
        self.track_leaders();
        for mut window in core::mem::take(&mut self.actions.windows) {
            for cluster in 0..window.traffic.len() {
                self.sample_cluster(&mut window, cluster);
            }
            let Some(action) = self.actions.action(window.number) else { continue };
            let is_full = action.effects.iter().any(ActionEffect::is_full);
            if is_full || self.now() >= window.due_at(action) {
                self.close_window(&window);
            } else {
                self.actions.windows.push(window);
            }
        }
    }

    /// Prolongs the window if the cluster is unsettled.
    fn sample_cluster(&mut self, window: &mut Window, cluster: usize) {
        let (now, sample_time) = (self.now(), self.sample_time());
        let is_draining = self.traffic_since(cluster, now - RECENT_SPAN).is_catching_up();
        let data = self.data_counts(cluster);
        let Some(action) = self.actions.action_mut(window.number) else { return };
        let effect = &mut action.effects[cluster];
        let has_changed = effect.sample(data, &window.traffic[cluster], sample_time);
        if effect.is_blocked() {
            window.last_unsettled_at = now;
        } else if has_changed || is_draining {
            window.last_unsettled_at = window.last_unsettled_at.max(sample_time);
        }
    }

    /// The time by which all events since the previous sample had happened. In an idle cluster,
    /// that can be long ago.
    fn sample_time(&self) -> Time {
        self.now().min(self.time_series.narrow_bucket_start + RECENT_BUCKET_WIDTH)
    }

    fn close_window(&mut self, window: &Window) {
        if let Some(measured) = self.measure_window(window)
            && let Some(action) = self.actions.action_mut(window.number)
        {
            *action = ActionView { is_measuring: false, ..measured };
        }
    }

    /// The window's action, with its effects until now.
    pub(super) fn measure_window(&self, window: &Window) -> Option<ActionView> {
        let mut action = self.actions.action(window.number)?.clone();
        action.until = self.now();
        action.is_measuring = self.ended_at.is_none();
        let recent_from = action.at.max(self.now() - RECENT_SPAN);
        for (cluster, effect) in action.effects.iter_mut().enumerate() {
            let sampled_bytes = effect.after.data.moved_bytes;
            effect.during = self.measure(cluster, &window.traffic[cluster]);
            effect.after = self.condition(cluster, recent_from);
            effect.peak_in_doubt = effect.peak_in_doubt.max(effect.after.data.in_doubt);
            if effect.after.data.moved_bytes > sampled_bytes {
                effect.last_move_at = Some(self.sample_time());
            }
        }
        self.end_if_overdue(window, &mut action);
        Some(action)
    }

    /// Ends a measurement at the time at which an event, had there been one, would have ended it.
    fn end_if_overdue(&self, window: &Window, action: &mut ActionView) {
        let due_at = window.due_at(action).max(self.sample_time());
        let is_overdue = self.now().since(due_at) > RECENT_BUCKET_WIDTH;
        if is_overdue && !action.effects.iter().any(ActionEffect::is_blocked) {
            action.until = due_at;
            action.is_measuring = false;
            for effect in &mut action.effects {
                effect.during.duration = due_at.since(action.at);
            }
        }
    }

    fn condition(&self, cluster: usize, traffic_from: Time) -> ClusterCondition {
        let is_stopped = |node: &NodeId| self.world.power(*node) != PowerState::Up;
        ClusterCondition {
            traffic: self.traffic_since(cluster, traffic_from),
            data: self.data_counts(cluster),
            last_stale_read_at: self.time_series.activity[cluster].last_stale_read_at,
            stopped_nodes: self.nodes_in(cluster).filter(is_stopped).collect(),
            groups: self.actions.groups[cluster].clone(),
        }
    }

    pub(in crate::session) fn data_counts(&self, cluster: usize) -> DataCounts {
        let metrics = &self.metrics.clusters()[cluster];
        let ledger = &metrics.common.ledger;
        metrics.lab.data_counts(DataCounts {
            stale_reads: metrics.client.stale_reads,
            lost_writes: ledger.lost(),
            moved_bytes: ledger.total_transferred().bytes,
            unavailable_keys: ledger.unavailable(),
            ..DataCounts::default()
        })
    }
}
