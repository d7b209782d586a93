//! Opens, extends and closes the windows in which actions are measured.
//!
//! A fixed length would cut a migration short, whereas an unlimited one would blame an action for
//! whatever happens an hour later. A window therefore has a minimum length, and then stays open
//! while the cluster is *unsettled*: a group has no leader, data moves, a backlog drains, or a kind
//! of damage that began with the action goes on.
//!
//! For example, if a new machine receives data for 20 s, the window of its `join` closes after
//! 23 s, and its last two seconds show the cluster at rest.

use super::ActionLog;
use super::outages::MAX_OUTAGES;
use super::view_model::{ActionEffect, ActionView, ClusterCondition};
use crate::lab::DataCounts;
use crate::session::activity::{PeriodRecorder, RECENT_SPAN};
use crate::session::run::Run;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

/// Long enough for the requests that a fault has stalled to reach their deadlines.
const MIN_WINDOW: Duration = Duration::seconds(8);
/// A window closes once its clusters have been settled for this long.
const SETTLING_TIME: Duration = Duration::seconds(3);
/// The period before an action reaches back at least this far, even past the previous action.
const MIN_BASELINE: Duration = Duration::seconds(1);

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

impl ActionLog {
    pub(in crate::session) fn record_slice(&mut self, cluster: usize, slice: &PeriodRecorder) {
        for window in &mut self.windows {
            window.traffic[cluster].extend(slice);
        }
    }
}

impl ActionEffect {
    /// Takes the next periodic sample, and returns whether the cluster is unsettled.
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
        let mut outages = self.outages.iter().chain(&self.inherited_outages);
        let is_leaderless = outages.any(|outage| outage.until.is_none());
        has_moved
            || has_new_stale_reads
            || has_new_failures
            || is_leaderless
            || data.in_doubt > self.before.data.in_doubt
    }

    /// Whether the list of outages is full, and none of them still has to be followed.
    fn is_full(&self) -> bool {
        let is_over = || self.outages.iter().all(|outage| outage.until.is_some());
        self.outages.len() >= 2 * MAX_OUTAGES || (self.outages.len() >= MAX_OUTAGES && is_over())
    }
}

impl Run {
    /// Adds an action without commands, and closes the windows that it supersedes.
    pub(super) fn open_window(&mut self, is_request: bool) {
        let (now, clusters) = (self.now(), 0..self.actions.groups.len());
        self.cut_slices();
        self.refresh_groups();
        while let Some(window) = self.actions.windows.pop_if(|open| open.is_request || !is_request)
        {
            self.close_window(&window);
        }
        let last_change = self.actions.actions.iter().rfind(|action| !action.is_request);
        let last_change_at = last_change.map_or(Time::ZERO, |action| action.at);
        let baseline_from = last_change_at.clamp(now - RECENT_SPAN, now - MIN_BASELINE);
        let initial_effect = |cluster: usize| {
            let before = self.condition(cluster, baseline_from);
            let inherited_outages = self.actions.ongoing_outages(cluster);
            ActionEffect { after: before.clone(), before, inherited_outages, ..Default::default() }
        };
        let number = self.actions.actions.last().map_or(1, |last| last.number.wrapping_add(1));
        let action = ActionView {
            number,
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

    /// Samples the clusters, and closes the windows in which they have settled.
    pub(in crate::session) fn review_actions(&mut self) {
        self.track_leaders();
        let now = self.now();
        for mut window in core::mem::take(&mut self.actions.windows) {
            let clusters = 0..window.traffic.len();
            if clusters
                .clone()
                .any(|cluster| self.traffic_since(cluster, now - RECENT_SPAN).is_catching_up())
            {
                window.last_unsettled_at = now;
            }
            let data: Vec<DataCounts> = clusters.map(|cluster| self.data_counts(cluster)).collect();
            let Some(action) = self.actions.action_mut(window.number) else { continue };
            for (cluster, effect) in action.effects.iter_mut().enumerate() {
                if effect.sample(data[cluster], &window.traffic[cluster], now) {
                    window.last_unsettled_at = now;
                }
            }
            let has_settled = now.since(action.at) >= MIN_WINDOW
                && now.since(window.last_unsettled_at) >= SETTLING_TIME;
            if has_settled || action.effects.iter().any(ActionEffect::is_full) {
                self.close_window(&window);
            } else {
                self.actions.windows.push(window);
            }
        }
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
            effect.during = self.measure(cluster, &window.traffic[cluster]);
            effect.after = self.condition(cluster, recent_from);
            effect.peak_in_doubt = effect.peak_in_doubt.max(effect.after.data.in_doubt);
        }
        Some(action)
    }

    fn condition(&self, cluster: usize, traffic_from: Time) -> ClusterCondition {
        ClusterCondition {
            traffic: self.traffic_since(cluster, traffic_from),
            data: self.data_counts(cluster),
            groups: self.actions.groups[cluster].clone(),
        }
    }

    fn data_counts(&self, cluster: usize) -> DataCounts {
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
