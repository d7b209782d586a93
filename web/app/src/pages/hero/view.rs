//! The picture, the figures and the sentence that the start page shows of its run.

use leptos::prelude::*;
use shardlab_builder::action_sentence::{ActionKind, ActionReport, Voice, reports};
use shardlab_layout::strip::{self, Measure, ROW_HEIGHT, Sample};
use shardlab_layout::timeline::TimeScale;
use shardlab_layout::unit;
use shardlab_ui::player::Player;

use super::action::DOWNTIME;
use crate::lab::strip::samples;
use crate::lab::timeline::coarse_time;

/// The index of the scenario's only cluster.
const CLUSTER: usize = 0;
/// The period that a sparkline spans.
const WINDOW_MICROS: u64 = 15_000_000;
/// The width of a sparkline in the units of its paths. The style sheet stretches it to fit.
const SPARKLINE_WIDTH: f64 = 240.0;

/// The traffic of the last [`WINDOW_MICROS`].
#[derive(Clone, PartialEq)]
struct RecentTraffic {
    samples: Vec<Sample>,
    scale: TimeScale,
    latest: Option<Sample>,
}

impl RecentTraffic {
    fn at_playhead(player: Player) -> Self {
        let now = coarse_time(player);
        let start = now.saturating_sub(WINDOW_MICROS);
        let end = start + WINDOW_MICROS;
        let scale = TimeScale { start: start as f64, end: end as f64, width: SPARKLINE_WIDTH };
        let samples = samples(player, CLUSTER, TimeScale { end: now as f64, ..scale });
        Self { latest: strip::sample_at(&samples, now), samples, scale }
    }
}

/// The cluster above its figures.
#[component]
pub(super) fn RunView(player: Player) -> impl IntoView {
    let draw = player.read(|session| player.labs.used_by(session).find_map(|lab| lab.picture));
    let traffic = Memo::new(move |_| RecentTraffic::at_playhead(player));
    view! {
        <div class="hero-run">
            <div class="hero-picture" role="img"
                aria-label="The database's machines, with the leader and followers of each shard">
                <div inert=true>{draw.map(|draw| draw(player, CLUSTER))}</div>
            </div>
            <dl class="hero-metrics">
                {metric("Throughput", Measure::Throughput, traffic)}
                {metric("p99 latency", Measure::Latency, traffic)}
                {metric("Failed requests", Measure::Failures, traffic)}
            </dl>
        </div>
    }
}

fn metric(name: &'static str, measure: Measure, traffic: Memo<RecentTraffic>) -> impl IntoView {
    let plot = Memo::new(move |_| {
        traffic.with(|traffic| strip::plot(measure, &[&traffic.samples], CLUSTER, traffic.scale))
    });
    let curve = move || plot.read().curves.first().cloned().unwrap_or_default();
    let is_alarming =
        move || traffic.read().latest.is_some_and(|sample| measure.is_alarming(sample));
    let is_degraded = move || {
        let recent = traffic.read();
        measure == Measure::Latency
            && recent.latest.is_some_and(|sample| strip::is_degraded(sample, &recent.samples))
    };
    view! {
        <div class="hero-metric" class:alarming=is_alarming class:degraded=is_degraded
            data-hero-metric=name>
            <dt>{name}</dt>
            <dd>{move || measure.readout(traffic.read().latest)}</dd>
            <dd class="hero-sparkline" aria-hidden="true">
                <svg viewBox=format!("0 0 {SPARKLINE_WIDTH} {ROW_HEIGHT}") preserveAspectRatio="none">
                    <path class="hero-area" d=move || curve().area></path>
                    <path class="hero-line" d=move || curve().line></path>
                </svg>
            </dd>
        </div>
    }
}

/// The measured effect of the visitor's last action.
#[component]
pub(super) fn LatestReport(player: Player) -> impl IntoView {
    let latest = Memo::new(move |_| {
        player.coarse_revision.track();
        let all = player.read(|session| reports(session, Voice::User));
        // The only cures are the automatic restarts, which the visitor did not ask for.
        all.into_iter().rfind(|report| report.kind != ActionKind::Cure)
    });
    let title = Memo::new(move |_| latest.get().map(|report| format!("{}. ", report.title)));
    let sentence = move || latest.get().map_or_else(invitation, |report| report.sentence);
    // A sentence changes several times a second while it is measured, which is too often to speak.
    let is_measuring =
        move || matches!(*latest.read(), Some(ActionReport { is_measuring: true, .. }));
    view! {
        <p class="hero-report" role="status" data-role="hero-report"
            aria-busy=move || is_measuring().to_string()>
            <strong>{move || title.get()}</strong>{sentence}
        </p>
    }
}

fn invitation() -> String {
    let downtime = unit::time(DOWNTIME.0 as f64);
    format!(
        "Each shard has one leader, which serves its requests. Kill one to see how long the \
         followers need to replace it. The machine restarts after {downtime}."
    )
}
