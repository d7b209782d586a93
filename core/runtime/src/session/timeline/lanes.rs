//! Presents the frontier's markers and operation counts as the lanes of the page's timeline.
//!
//! A *lane* is one row of that timeline. The *frontier*, the furthest state computed, has collected
//! their contents as the events occurred, so drawing them needs no replay.

use super::Timeline;
use crate::lab::{Alert, Process};
use crate::metric::{Merge, OperationBar, Series, SeriesBucket};
use crate::session::describe::event_view;
use crate::session::markers::Rejection;
use crate::session::view_model::{EventView, MarkerView, TimelineLanes};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::text::bidi::isolate_rtl;
use shardlab_sim::Event;

impl Timeline {
    /// The view model of an event. A network change has the text that was recorded for it.
    #[must_use]
    pub fn describe_event(&self, event: &Event<Process>) -> EventView {
        let view = event_view(event, &self.frontier.nodes);
        match self.frontier.markers.network_description(event.seq) {
            Some(text) => EventView { text: isolate_rtl(text.into()), ..view },
            None => view,
        }
    }

    /// Timeline lanes up to the frontier. `verdicts`, the results of `expect` lines, is left empty.
    #[must_use]
    pub fn lanes(&self) -> TimelineLanes {
        let run = &self.frontier;
        let now = run.ended_at.unwrap_or(run.now());
        let mut protocol_events = run.markers.protocol_events.to_views();
        for alert in self.alerts() {
            let index = protocol_events.partition_point(|marker| marker.at <= alert.at);
            protocol_events.insert(index, alert);
        }
        let mut operations = Vec::new();
        for metrics in run.metrics.clusters() {
            let series = &metrics.common.series;
            add_bars(&mut operations, series.until(now).iter().map(SeriesBucket::operations));
        }
        TimelineLanes {
            faults: run.markers.faults.to_views(),
            protocol_events,
            captions: run.markers.captions.to_views(),
            terms: run.markers.terms.to_views(&run.nodes),
            operations,
            bucket_width: Series::bucket_width_at(now),
            until: now,
            verdicts: Vec::new(),
        }
    }

    /// The alerts that the labs have raised up to the frontier, labelled with their cluster's name.
    pub(in crate::session) fn alerts(&self) -> Vec<MarkerView> {
        let mut markers = Vec::new();
        for (cluster, metrics) in self.frontier.metrics.clusters().iter().enumerate() {
            let name = self.frontier.nodes.cluster_name(cluster);
            for Alert { at, text, is_resolved } in metrics.lab.alerts(self.frontier.now()) {
                let text = if name.is_empty() { text } else { alloc::format!("{name}: {text}") };
                markers.push(MarkerView { at, seq: None, text, is_recovery: is_resolved });
            }
        }
        markers
    }

    /// Rejected administrative commands, with reasons.
    #[must_use]
    pub fn rejected_commands(&self) -> &[Rc<Rejection>] {
        &self.frontier.markers.rejections
    }

    /// The latest fault, protocol event or caption marker at or before `time`.
    #[must_use]
    pub fn last_marker(&self, time: Time) -> Option<&MarkerView> {
        let markers = &self.frontier.markers;
        let lanes = [&markers.faults, &markers.protocol_events, &markers.captions];
        lanes.into_iter().filter_map(|lane| lane.last_until(time)).max_by_key(|marker| marker.seq)
    }
}

/// Adds one cluster's bars to the totals of all clusters.
fn add_bars(totals: &mut Vec<OperationBar>, bars: impl IntoIterator<Item = OperationBar>) {
    for (index, bar) in bars.into_iter().enumerate() {
        match totals.get_mut(index) {
            Some(total) => total.merge(&bar),
            None => totals.push(bar),
        }
    }
}
