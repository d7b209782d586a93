//! The measurements that the parts of the results view share.

use leptos::prelude::*;

use crate::lab::comparison::{compare_metrics, select_comparison_spec};
use crate::panels::evidence::claimed_metrics;
use shardlab_layout::comparison::ComparedMetric;
use shardlab_layout::comparison_spec::ComparisonSpec;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{LatencyView, MetricView, Session};

/// The results of the player's run, as far as it has been simulated.
#[derive(Clone, Copy)]
pub struct RunResults {
    pub(super) player: Player,
    /// Changes whenever more of the run has been simulated.
    pub(super) revision: RwSignal<u64>,
    /// The request counts and latencies of each cluster.
    pub(super) latencies: Memo<Vec<LatencyView>>,
    pub(super) comparison_spec: Memo<&'static ComparisonSpec>,
    pub(super) cluster_names: Memo<Vec<String>>,
    pub(super) final_metrics: Memo<Vec<MetricView>>,
    /// The keywords of the metrics that the scenario's expectations mention, its evidence first.
    pub(super) expected_metrics: Memo<Vec<String>>,
    /// The primary metrics, each with its value in every cluster.
    pub(super) primary: Memo<Vec<ComparedMetric>>,
}

impl RunResults {
    pub(super) fn watch(player: Player) -> Self {
        let revision = player.run_revision;
        let latencies = Memo::new(move |_| {
            revision.track();
            player.read(Session::latencies)
        });
        let comparison_spec = Memo::new(move |_| {
            player.text.track();
            player.read(|session| select_comparison_spec(player.labs, session))
        });
        let cluster_names = player.watch_text(|session| {
            session.scenario().cluster_names().map(String::from).collect::<Vec<String>>()
        });
        let final_metrics = player.final_metrics();
        let expected_metrics = player.watch_text(|session| {
            let mut keywords = session.scenario().expected_metrics();
            keywords.sort_by_key(|keyword| {
                let mut claimed = claimed_metrics(session.scenario());
                claimed.position(|metric| metric.keyword == *keyword).unwrap_or(usize::MAX)
            });
            keywords
        });
        let primary = Memo::new(move |_| {
            let metrics = final_metrics.get();
            let names = cluster_names.get();
            let expected = expected_metrics.get();
            compare_metrics(&metrics, &names, comparison_spec.get(), &expected).primary
        });
        Self {
            player,
            revision,
            latencies,
            comparison_spec,
            cluster_names,
            final_metrics,
            expected_metrics,
            primary,
        }
    }
}
