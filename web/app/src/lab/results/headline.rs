//! Chooses the sentence at the top of the results view.
//!
//! A run can be summed up in many ways, so the most specific one that applies is used:
//!
//! 1. The lab's own summary of its comparison.
//! 2. The violation that the scenario expects, since it exists to demonstrate that.
//! 3. How the clusters differ in the metrics that the scenario's expectations mention. If 2 also
//!    applies, both are shown.
//! 4. The verdicts on the metrics that the scenario names as its evidence. These replace 3 if
//!    the evidence is about part of a cluster, because the totals would seem to contradict it.
//! 5. The last caption, if there are too few requests for statistics.
//! 6. The throughput and latency of the requests.
//!
//! A scenario with the tag `design` has a headline of its own, `DesignHeadline`.

use leptos::prelude::*;

use super::model::RunResults;
use super::stats::request_stats_by_cluster;
use crate::panels::evidence::{claimed_metrics, claims_summary};
use crate::panels::verdicts::{DesignHeadline, findings, is_design};
use shardlab_layout::comparison_spec::SummaryInput;
use shardlab_layout::{summary, unit};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Outcome, Session};

/// What the verdicts say about the run.
#[derive(Clone, Copy)]
struct RunStatus {
    /// The sentence of the first invariant that was violated as the scenario expects.
    expected_violation: Memo<Option<String>>,
    /// Whether there are expectations, and all of them held.
    all_passed: Memo<bool>,
    /// Whether there is no end to wait for, because the run is complete or endless.
    is_ready: Memo<bool>,
    claims: Memo<Option<String>>,
    has_narrow_claims: Memo<bool>,
}

impl RunStatus {
    fn watch(player: Player) -> Self {
        let expected_violation = player.watch_whole_run(|session| {
            let mut all = findings(session).into_iter();
            let violation =
                all.find(|finding| finding.verdict.outcome() == Outcome::ExpectedViolation);
            violation.map(|finding| finding.sentence)
        });
        let all_passed = player.watch_whole_run(|session| {
            let verdicts = session.verdicts();
            !verdicts.is_empty()
                && verdicts.iter().all(|verdict| verdict.outcome() == Outcome::Held)
        });
        let is_ready =
            player.watch_whole_run(|session| session.is_complete() || session.is_endless());
        Self {
            expected_violation,
            all_passed,
            is_ready,
            claims: player.watch_whole_run(claims_summary),
            has_narrow_claims: player.watch_text(has_narrow_claims),
        }
    }
}

/// Whether the evidence measures part of a cluster, as `commits(one.peak)` does.
pub(super) fn has_narrow_claims(session: &Session) -> bool {
    claimed_metrics(session.scenario())
        .any(|metric| metric.subject.as_deref().is_some_and(|subject| subject.contains('.')))
}

#[component]
pub(super) fn Headline(results: RunResults) -> impl IntoView {
    let RunResults { player, cluster_names, .. } = results;
    let status = RunStatus::watch(player);
    let sentence = Memo::new(move |_| choose_sentence(results, status));
    let is_design = player.watch_text(is_design);
    // The last caption explains an expected violation.
    let conclusion = Memo::new(move |_| {
        let caption = last_caption(player)?;
        let explains_violation = status.is_ready.get()
            && status.expected_violation.with(Option::is_some)
            && cluster_names.with(Vec::len) == 1;
        explains_violation.then_some(caption)
    });
    let partial_notice = player.watch_whole_run(partial_notice);
    view! {
        <p class="results-summary" data-role="results-summary">
            <Show
                when=move || is_design.get()
                fallback=move || move || sentence.get()
            >
                <DesignHeadline player />
            </Show>
            {move || conclusion.get().map(|text| view! { <small class="muted">{text}</small> })}
            {move || partial_notice.get().map(|text| view! { <small class="muted">{text}</small> })}
        </p>
    }
}

fn choose_sentence(results: RunResults, status: RunStatus) -> String {
    let primary = results.primary.get();
    let cluster_names = results.cluster_names.get();
    let expected_metrics = results.expected_metrics.get();
    let expectation_summary =
        summary::summarize_metrics_in_expectations(&primary, &cluster_names, &expected_metrics);
    let has_expectation_summary = !expectation_summary.is_empty();
    let expected_violation = status.expected_violation.get();
    let input = SummaryInput {
        primary: &primary,
        cluster_names: &cluster_names,
        expectation_metrics: &expected_metrics,
        has_expectation_summary,
        has_expected_violation: expected_violation.is_some(),
    };
    if let Some(lab_summary) = (results.comparison_spec.get().summarize)(&input) {
        return lab_summary;
    }
    match expected_violation {
        Some(violation) if has_expectation_summary => format!("{violation} {expectation_summary}"),
        Some(violation) => violation,
        None if has_expectation_summary => status
            .claims
            .get()
            .filter(|_| status.has_narrow_claims.get())
            .unwrap_or(expectation_summary),
        None => status.claims.get().unwrap_or_else(|| request_sentence(results, status)),
    }
}

/// Sums up the client requests of the run.
fn request_sentence(results: RunResults, status: RunStatus) -> String {
    let RunResults { player, latencies, final_metrics, .. } = results;
    let cluster_stats = latencies.with(|latencies| {
        final_metrics.with(|metrics| request_stats_by_cluster(latencies, metrics))
    });
    let request_count: u64 = cluster_stats.iter().map(|stats| stats.succeeded + stats.failed).sum();
    // A caption describes the intended outcome, so it is used only if all expectations hold.
    if let Some(caption) = last_caption(player)
        && request_count < summary::MIN_QUANTILE_SAMPLES
        && status.all_passed.get()
    {
        return caption;
    }
    // Clusters look alike before the first fault, so a partial comparison would mislead.
    if !status.is_ready.get() && cluster_stats.len() > 1 {
        return "Measuring…".to_owned();
    }
    summary::summarize_requests(&cluster_stats)
}

fn last_caption(player: Player) -> Option<String> {
    player.timeline_lanes.with(|lanes| lanes.captions.last().map(|last| last.text.clone()))
}

/// Says how much of the run the results cover, or `None` once they cover all of it.
fn partial_notice(session: &Session) -> Option<String> {
    let simulated = unit::time(session.frontier_time().0 as f64);
    if session.is_endless() {
        return Some(format!("Results so far, after {simulated}."));
    }
    let end = unit::time(session.end().0 as f64);
    (!session.is_complete())
        .then(|| format!("Partial results from the first {simulated} of {end}."))
}
