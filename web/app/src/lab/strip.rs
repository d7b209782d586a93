//! The *strip*: throughput, p99 latency and failed requests, drawn on the timeline's axis.
//!
//! Each measure has a row, with its value at the playhead beside it. Compared clusters have one
//! line each, and their legend chooses the cluster whose values are shown. The earlier run of a
//! what-if is a dashed line. The geometry is in [`shardlab_layout::strip`].

use leptos::prelude::*;
use shardlab_layout::palette::hue_color;

use super::timeline::actions::watch_actions;
use super::timeline::coarse_time;
use super::what_if::WhatIfState;
use shardlab_layout::point::format_px;
use shardlab_layout::strip::{self, Bucket, Curve, MAX_PERIOD_MICROS, Measure, ROW_HEIGHT, Sample};
use shardlab_layout::timeline::TimeScale;
use shardlab_runtime::scenario::vary;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{ActivityBucket, Session, Time};
use shardlab_ui::widgets::transient_list::positional_list;

/// An example with fewer requests is about the single ones, and their rate would mean nothing.
const MIN_SCRIPTED_REQUESTS: u64 = 40;
/// The room that the label of the offered load needs after the end of its line, in pixels.
const OFFERED_LABEL_WIDTH: f64 = 60.0;

/// A cluster that has traffic.
#[derive(Clone, PartialEq, Eq, Hash, serde::Serialize)]
struct PlottedCluster {
    /// The cluster's position in the scenario, which also gives it its color in other charts.
    index: usize,
    name: String,
}

impl PlottedCluster {
    fn color(&self) -> String {
        hue_color(self.index)
    }
}

fn plotted_clusters(session: &Session) -> Vec<PlottedCluster> {
    let names = session.scenario().cluster_names().enumerate();
    let all =
        Vec::from_iter(names.map(|(index, name)| PlottedCluster { index, name: name.to_owned() }));
    let mut plotted = all.clone();
    plotted.retain(|cluster| has_traffic(session, cluster.index));
    // Appearing only with the first requests, the strip would resize the stage.
    if plotted.is_empty() && session.scenario().declares_traffic() { all } else { plotted }
}

fn has_traffic(session: &Session, cluster: usize) -> bool {
    let buckets_since = |from| session.activity(cluster, from, Time::NEVER).buckets;
    if session.is_endless() || session.scenario().declares_traffic() {
        // Once a cluster has had a request, it has buckets up to the frontier.
        return !buckets_since(Time(session.frontier_time().0.saturating_sub(1))).is_empty();
    }
    let requests =
        buckets_since(Time::ZERO).into_iter().map(|bucket| bucket.completed + bucket.failed);
    requests.sum::<u64>() >= MIN_SCRIPTED_REQUESTS
}

/// The samples of `cluster` that `scale` shows.
pub(crate) fn samples(player: Player, cluster: usize, scale: TimeScale) -> Vec<Sample> {
    // The first sample needs a whole period before it.
    let from = Time((scale.start as u64).saturating_sub(2 * MAX_PERIOD_MICROS));
    let activity = player.read(|session| session.activity(cluster, from, Time(scale.end as u64)));
    samples_of(activity.buckets, scale)
}

fn samples_of(buckets: Vec<ActivityBucket>, scale: TimeScale) -> Vec<Sample> {
    let to_layout = |bucket: ActivityBucket| Bucket {
        from: bucket.from,
        until: bucket.until,
        offered: bucket.offered,
        completed: bucket.completed,
        failed: bucket.failed,
        stale_reads: bucket.stale_reads,
        out_of_order_ids: bucket.out_of_order_ids,
        duplicate_ids: bucket.duplicate_ids,
        p99: bucket.p99,
        is_saturated: bucket.is_saturated,
    };
    let buckets: Vec<Bucket> = buckets.into_iter().map(to_layout).collect();
    strip::samples(&buckets, scale)
}

/// The row for the kind of bad answer that the scenario's lab is about, if there is one.
fn lab_measure(session: &Session) -> Option<Measure> {
    session.scenario().clusters.iter().find_map(|cluster| match cluster.lab_spec.lab().keyword() {
        "ids" => Some(Measure::OutOfOrderIds),
        "quorum" => Some(Measure::StaleReads),
        _ => None,
    })
}

/// The data that the strip's rows, values and legend share.
#[derive(Clone, Copy)]
pub struct Traffic {
    scale: Memo<TimeScale>,
    clusters: Memo<Vec<PlottedCluster>>,
    /// The visible samples of each of `clusters`, followed by those of the chosen one's earlier run
    /// if there is a what-if.
    samples: Memo<Vec<Vec<Sample>>>,
    /// The scenario's index of the cluster that was last pressed in the legend.
    pressed: RwSignal<usize>,
    measures: Memo<Vec<Measure>>,
    /// The row that was last pressed on a phone.
    pressed_measure: RwSignal<Option<Measure>>,
}

impl Traffic {
    pub fn watch(player: Player, scale: Memo<TimeScale>) -> Self {
        let clusters = player.watch_whole_run(plotted_clusters);
        let actions = watch_actions(player);
        let (pressed, what_if) = (RwSignal::new(0), use_context::<WhatIfState>());
        let earlier_buckets = Memo::new(move |_| {
            let clusters = clusters.read();
            let chosen = clusters.iter().find(|cluster| cluster.index == pressed.get());
            let name = &chosen.or(clusters.first())?.name;
            what_if?.with_earlier_run(|run| {
                let earlier = run.clusters.iter().find(|cluster| cluster.name == *name);
                earlier.map(|cluster| cluster.buckets.clone())
            })?
        });
        let samples = Memo::new(move |_| {
            player.run_revision.track();
            let scale = scale.get();
            let first_action = actions.read().first().map_or(Time::NEVER, |action| action.at);
            let mut all = Vec::from_iter(
                clusters.read().iter().map(|cluster| samples(player, cluster.index, scale)),
            );
            all.extend(earlier_buckets.get().map(|buckets| samples_of(buckets, scale)));
            for samples in &mut all {
                strip::mark_start_up(samples, first_action);
            }
            all
        });
        let measures = Memo::new(move |_| {
            player.text.track();
            // Duplicates are rare, so they take room only while there are some to show.
            let has_duplicates = samples
                .read()
                .iter()
                .flatten()
                .any(|sample| Measure::DuplicateIds.is_alarming(*sample));
            let mut measures = Measure::COMMON.to_vec();
            measures.extend(player.read(lab_measure));
            measures.extend(has_duplicates.then_some(Measure::DuplicateIds));
            measures
        });
        Self { scale, clusters, samples, pressed, measures, pressed_measure: RwSignal::new(None) }
    }

    pub fn exists(self) -> bool {
        !self.clusters.with(Vec::is_empty)
    }

    pub fn is_comparison(self) -> bool {
        self.clusters.with(Vec::len) > 1
    }

    /// The position of the earlier run in `samples`, if there is one.
    fn earlier(self) -> Option<usize> {
        Some(self.clusters.with(Vec::len))
            .filter(|position| *position < self.samples.with(Vec::len))
    }

    /// The only row that a phone has room to plot. By default it is the lab's own.
    fn featured(self) -> Measure {
        let measures = self.measures.get();
        let own = measures.last().copied().filter(|last| !Measure::COMMON.contains(last));
        let pressed = self.pressed_measure.get().filter(|pressed| measures.contains(pressed));
        pressed.or(own).unwrap_or(Measure::Throughput)
    }

    /// Whether the row has no errors to show, and so leaves most of its height to the others.
    fn is_slim(self, measure: Measure) -> bool {
        let has_errors = |sample: &Sample| measure.is_alarming(*sample);
        measure.counts_errors() && !self.samples.with(|all| all.iter().flatten().any(has_errors))
    }

    /// The width in pixels of the longest start-up among the clusters.
    fn start_up_width(self) -> f64 {
        let scale = self.scale.get();
        let end = self
            .samples
            .with(|all| all.iter().map(Vec::as_slice).filter_map(strip::start_up_end).max());
        end.map_or(0.0, |end| scale.x(end).clamp(0.0, scale.width))
    }

    fn row_count(self) -> String {
        self.measures.with(Vec::len).to_string()
    }

    /// The position in `clusters` of the one whose values are shown.
    fn chosen(self) -> usize {
        let pressed = self.pressed.get();
        self.clusters.read().iter().position(|cluster| cluster.index == pressed).unwrap_or(0)
    }
}

/// The words for a row of the strip.
struct RowText {
    id: &'static str,
    label: &'static str,
    explanation: &'static str,
}

fn row_text(measure: Measure) -> RowText {
    let text = |id, label, explanation| RowText { id, label, explanation };
    match measure {
        Measure::Throughput => text(
            "throughput",
            "Throughput",
            "Requests completed per second. The dashed line is the load that the clients offer.",
        ),
        Measure::Latency => text(
            "latency",
            "p99 latency",
            "At least 99 % of the completed requests took at most this long. \
             Failed ones do not count, so a result that includes timeouts can be higher.",
        ),
        Measure::Failures => text(
            "failures",
            "Failed requests",
            "Requests per second that timed out, were refused or ended in an error.",
        ),
        Measure::StaleReads => text(
            "stale",
            "Stale reads",
            "Reads per second that missed a write which had already been acknowledged.",
        ),
        Measure::OutOfOrderIds => text(
            "disorder",
            "Out of order",
            "IDs per second that are smaller than one issued earlier.",
        ),
        Measure::DuplicateIds => {
            text("duplicates", "Duplicates", "IDs per second that had been issued before.")
        }
    }
}

/// The name of each row, and its value at the playhead.
#[component]
pub fn StripValues(player: Player, traffic: Traffic) -> impl IntoView {
    let current = Memo::new(move |_| {
        let (now, chosen) = (coarse_time(player), traffic.chosen());
        // Zooming can leave the playhead outside the samples.
        let is_visible = traffic.scale.get().contains(now);
        traffic.samples.with(|all| strip::sample_at(all.get(chosen)?, now)).filter(|_| is_visible)
    });
    let earlier = Memo::new(move |_| {
        let (now, earlier) = (coarse_time(player), traffic.earlier()?);
        let all = traffic.samples.read();
        let is_compared = traffic.scale.get().contains(now) && strip::covers(&all[earlier], now);
        strip::sample_at(&all[earlier], now).filter(|_| is_compared)
    });
    let is_slow = Memo::new(move |_| {
        let (sample, chosen) = (current.get(), traffic.chosen());
        let all = traffic.samples.read();
        sample
            .zip(all.get(chosen))
            .is_some_and(|(sample, samples)| strip::is_degraded(sample, samples))
    });
    let row = move |measure: Measure| {
        let RowText { id, label, explanation } = row_text(measure);
        let is_alarming = move || current.get().is_some_and(|sample| measure.is_alarming(sample));
        let is_degraded = move || measure == Measure::Latency && is_slow.get();
        let is_catching_up = move || {
            measure == Measure::Throughput
                && current.get().is_some_and(|sample| sample.is_catching_up)
        };
        view! {
            <div data-measure=id title=explanation class:slim=move || traffic.is_slim(measure)>
                <dt>
                    {label}
                    <button type="button" aria-label=format!("Plot {label}")
                        aria-pressed=move || (traffic.featured() == measure).to_string()
                        on:click=move |_| traffic.pressed_measure.set(Some(measure))></button>
                </dt>
                <dd class:alarming=is_alarming class:degraded=is_degraded
                    data-note=move || is_catching_up().then_some("catching up")>
                    {move || earlier.get().map(|sample| view! { <small>"was "{measure.readout(Some(sample))}</small> })}
                    {move || measure.readout(current.get())}
                </dd>
            </div>
        }
    };
    view! {
        <dl class="strip-values" style=("--rows", move || traffic.row_count())>
            <For each=move || traffic.measures.get() key=|measure| *measure children=row />
        </dl>
    }
}

#[component]
pub fn Strip(traffic: Traffic) -> impl IntoView {
    let start_up_width = Memo::new(move |_| traffic.start_up_width());
    let has_start_up = move || start_up_width.get() > 0.0;
    view! {
        <div class="strip" class:comparison=move || traffic.is_comparison() data-role="strip"
            style=("--rows", move || traffic.row_count())
            role="img" aria-label="Throughput, p99 latency and failed requests over time">
            <For each=move || traffic.measures.get() key=|measure| *measure
                children=move |measure| row(traffic, measure) />
            <div class="strip-start-up" hidden=move || !has_start_up()
                title="The first requests waited for the cluster to start. Their peak is cut off."
                style:width=move || format!("{}px", format_px(start_up_width.get()))>
                "start-up"
            </div>
        </div>
    }
}

/// One cluster's curve in a row.
#[derive(Clone, PartialEq)]
struct ClusterCurve {
    curve: Curve,
    color: String,
    is_chosen: bool,
    is_earlier: bool,
}

fn cluster_curve(state: ReadSignal<ClusterCurve>) -> AnyView {
    view! {
        <g class:chosen=move || state.read().is_chosen class:earlier=move || state.read().is_earlier
            style=("--hue", move || state.read().color.clone())>
            <path class="strip-area" d=move || state.read().curve.area.clone()></path>
            <path class="strip-line" d=move || state.read().curve.line.clone()></path>
        </g>
    }
    .into_any()
}

fn row(traffic: Traffic, measure: Measure) -> impl IntoView {
    let plot = Memo::new(move |_| {
        let (scale, chosen) = (traffic.scale.get(), traffic.chosen());
        traffic.samples.with(|all| {
            let clusters: Vec<&[Sample]> = all.iter().map(Vec::as_slice).collect();
            strip::plot(measure, &clusters, chosen, scale)
        })
    });
    let curves = move || {
        let (clusters, chosen) = (traffic.clusters.get(), traffic.chosen());
        let styled = |(position, curve): (usize, Curve)| {
            let color = clusters.get(position).map_or_default(PlottedCluster::color);
            ClusterCurve {
                curve,
                color,
                is_chosen: position == chosen,
                is_earlier: position >= clusters.len(),
            }
        };
        plot.get().curves.into_iter().enumerate().map(styled).collect::<Vec<_>>()
    };
    let label_at = move || plot.read().offered_end.unwrap_or_default();
    let label_fits = move || {
        let last_x = traffic.scale.get().width - OFFERED_LABEL_WIDTH;
        traffic.earlier().is_none()
            && plot.with(|plot| plot.offered_end.is_some_and(|end| end.x <= last_x))
    };
    let view_box =
        move || format!("0 0 {} {}", format_px(traffic.scale.get().width), format_px(ROW_HEIGHT));
    view! {
        <div class="strip-row" data-measure=row_text(measure).id
            class:featured=move || traffic.featured() == measure
            class:slim=move || traffic.is_slim(measure)
            class:flat=move || plot.read().top_label.is_none()>
            <svg viewBox=view_box preserveAspectRatio="none">
                <path class="strip-unserved" d=move || plot.read().offered_area.clone()></path>
                {positional_list(curves, cluster_curve)}
                <path class="strip-offered" d=move || plot.read().offered.clone()></path>
            </svg>
            <span class="strip-top">{move || plot.read().top_label.clone()}</span>
            <span class="strip-key" hidden=move || !label_fits()
                style=("--x", move || format_px(label_at().x))
                style=("--y", move || format_px(label_at().y))>"offered"</span>
        </div>
    }
}

/// Describes the plotted run of a parameter sweep, which is the scenario as written.
fn plotted_run(session: &Session) -> Option<String> {
    let sweep = session.scenario().vary.as_ref()?;
    // A variant lacks the `vary` line.
    let numbered = session.text().lines().zip(1_u32..);
    let written = numbered.filter(|(_, number)| *number != sweep.line).map(|(line, _)| line);
    let variants = vary::variants(session.labs(), session.text());
    let same = variants.iter().find(|variant| variant.text.lines().eq(written.clone()));
    Some(match same {
        Some(variant) => format!("The run with {} = {}", sweep.parameter, variant.value),
        None => "The run as written in the script".to_owned(),
    })
}

/// Says which run the strip plots, if the scenario has several.
#[component]
pub fn StripTitle(player: Player) -> impl IntoView {
    let title = player.watch_text(plotted_run);
    move || title.get().map(|text| view! { <p class="strip-title">{text}</p> })
}

/// Names the two lines of a what-if.
#[component]
pub fn WhatIfKey(traffic: Traffic) -> impl IntoView {
    view! {
        <Show when=move || traffic.earlier().is_some()>
            <p class="what-if-key"><span>"before"</span><span>"what if"</span></p>
        </Show>
    }
}

/// Names the lines of compared clusters.
#[component]
pub fn StripLegend(traffic: Traffic) -> impl IntoView {
    let button = move |cluster: PlottedCluster| {
        let (index, color) = (cluster.index, cluster.color());
        let is_chosen = move || {
            let position = traffic.chosen();
            traffic.clusters.read().get(position).is_some_and(|chosen| chosen.index == index)
        };
        view! {
            <button type="button" style=("--hue", color) title="Show the values of this cluster"
                aria-pressed=move || is_chosen().to_string()
                on:click=move |_| traffic.pressed.set(index)>{cluster.name}</button>
        }
    };
    view! {
        <div class="strip-legend" role="group" aria-label="Cluster" data-role="strip-legend">
            <span>"Figures for"</span>
            <For each=move || traffic.clusters.get() key=PlottedCluster::clone children=button />
        </div>
    }
}
