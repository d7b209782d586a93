//! The results view: a one-sentence summary, followed by the charts that support it.

use leptos::prelude::*;

use super::curves::Curves;
use super::halves::Halves;
use super::load::Load;
use super::luck::{Luck, Reach, TryLuck, reaches};
use super::metrics::{bands, compared_by, figures};
use super::stage::Stage;
use crate::panels::verdicts::Verdicts;
use shardlab_layout::answer::{self, Answered};
use shardlab_layout::beside::{Cell, Figure, Mark};
use shardlab_layout::chart::{Band, Line, Measure, Plot};
use shardlab_layout::places::moved;
use shardlab_layout::point::short;
use shardlab_layout::unit;
use shardlab_layout::yardstick::Asked;
use shardlab_ui::player::fact::{LatencyFact, MetricFact, Outcome, Session, Span, TroubleFact};
use shardlab_ui::player::{Player, link_of};
use shardlab_ui::views::chart::{Chart, Tables};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::term::Term;
use shardlab_worker::family::Member;

const SLICE: u32 = 60_000;
const QUANTILES: [&str; 3] = ["p50", "p99", "p99.9"];
/// The latency axis is logarithmic when max/min exceeds this ratio.
const FAR: f64 = 30.0;

/// With more clusters, the small stage next to the summary would be illegible.
const FEW: usize = 4;

const FORK: &str = "fork";

const TIME: Measure = Measure { title: "time", unit: "us", log: false };

/// Aggregates one batch of events per frame until it catches up with the simulation.
fn read_on(player: Player, read: RwSignal<u64>, busy: StoredValue<bool>) {
    if read.try_get_untracked().is_none() {
        return;
    }
    let mut done = true;
    player.quietly(|session| done = session.study(SLICE));
    busy.set_value(!done);
    read.update(|count| *count += 1);
    if !done {
        request_animation_frame(move || read_on(player, read, busy));
    }
}

/// Keeps the chart data up to date. The returned signal changes after each batch.
fn reader(player: Player) -> RwSignal<u64> {
    let read = RwSignal::new(0_u64);
    let busy = StoredValue::new(false);
    Effect::new(move || {
        player.slow.track();
        if !busy.get_value() {
            untrack(|| read_on(player, read, busy));
        }
    });
    read
}

fn answers(facts: &[LatencyFact], whole: &[MetricFact]) -> Vec<Answered> {
    let wrong = |name: &str| {
        let of = whole.iter().find(|one| one.is("wrong", name));
        (of.map_or(0, |one| one.value) / 1_000_000) as u64
    };
    facts.iter().map(|fact| answered(fact, wrong(&fact.name))).collect()
}

/// Latencies, summary and name of the run that is overlaid on the charts.
type Laid = RwSignal<Option<(Vec<LatencyFact>, String, String)>>;

/// Runs a saved branch or another seed and publishes the result in `laid`.
#[component]
fn Overlay(player: Player, name: String, text: String, laid: Laid) -> impl IntoView {
    let other = player.beside(&text);
    let read = reader(other);
    Effect::new(move || {
        read.track();
        let (facts, whole) = other.read(|it| (it.latencies(), it.final_metrics()));
        let mut said = answer::of_answers(&answers(&facts, &whole));
        if let Some(halt) = other.halted.get() {
            said += &format!(
                " That is up to {}, where it waits before what takes long.",
                unit::moment(halt.0)
            );
        }
        laid.set(Some((facts, said, name.clone())));
    });
    on_cleanup(move || {
        laid.try_set(None);
    });
    other.nudge();
}

/// Offers the saved branches and the next two seeds as overlays.
#[component]
fn Kept(player: Player, laid: Laid) -> impl IntoView {
    let branches = player.watch_slowly(Session::branches);
    let seeds = player.watch_text(|session| {
        let seeds = [1, 2].map(|more| session.scenario().seed.wrapping_add(more));
        seeds.map(|seed| (format!("seed {seed}"), session.text_with_seed(seed)))
    });
    let chosen = RwSignal::new(None::<(String, String)>);
    Effect::new(move || {
        // An edit invalidates a selected seed overlay.
        let is_offered = |it: &(String, String)| it.0 == FORK || seeds.get().contains(it);
        seeds.with(|_| ());
        if chosen.with_untracked(|it| it.as_ref().is_some_and(|it| !is_offered(it))) {
            chosen.set(None);
        }
    });
    let button = move |(name, text): (String, String), is_fork: bool| {
        let label = format!("Lay over: {name}");
        let own = (if is_fork { FORK.to_owned() } else { name }, text);
        let pressed = {
            let own = own.clone();
            Memo::new(move |_| chosen.with(|it| it.as_ref() == Some(&own)))
        };
        let press = move |()| chosen.set((!pressed.get_untracked()).then(|| own.clone()));
        let role = if is_fork { "lay-over" } else { "lay-seed" };
        view! { <Button label=label class="small" role_name=role pressed=pressed on_press=press /> }
    };
    view! {
        <div class="button-row">
            <For each=move || branches.get().into_iter().enumerate() key=Clone::clone children=move |(_, branch)| button(branch, true) />
            <For each=move || seeds.get() key=Clone::clone children=move |seed| button(seed, false) />
        </div>
        {move || chosen.get().map(|(name, text)| view! { <Overlay player=player name=name text=text laid=laid /> })}
    }
}

#[component]
pub fn Results(player: Player, luck: Luck) -> impl IntoView {
    let read = reader(player);
    let laid: Laid = RwSignal::new(None);
    let own = Memo::new(move |_| {
        read.track();
        player.read(Session::latencies)
    });
    let facts = Memo::new(move |_| {
        let mut facts = own.get();
        laid.with(|laid| {
            let Some((others, _, other)) = laid else { return };
            if let [only] = &mut facts[..] {
                only.name = "here".to_owned();
            }
            let alone = others.len() == 1;
            facts.extend(others.iter().map(|it| {
                let name = if alone { other.clone() } else { format!("{}, {other}", it.name) };
                LatencyFact { name, ..it.clone() }
            }));
        });
        facts
    });
    let shades = Memo::new(move |_| {
        read.track();
        player.read(|session| {
            let end = session.front().0;
            let span =
                |it: &TroubleFact| (it.from.0 as f64, it.until.map_or(end, |until| until.0) as f64);
            session.troubles().iter().map(span).collect::<Vec<_>>()
        })
    });
    let by = Memo::new(move |_| {
        player.text.track();
        player.read(|session| compared_by(player.labs, session))
    });
    let names = player.watch_text(|session| {
        session.scenario().parties().map(String::from).collect::<Vec<String>>()
    });
    let whole = player.final_metrics();
    let wanted = player.watch_text(|session| session.scenario().expected_numbers());
    let heads = Memo::new(move |_| {
        let of = |metrics: &Vec<MetricFact>, names: &Vec<String>| {
            wanted.with(|wanted| figures(metrics, names, by.get(), wanted).0)
        };
        whole.with(|metrics| names.with(|names| of(metrics, names)))
    });
    let caught = player.watch_slowly(|session| {
        let mut verdicts = session.verdicts().into_iter();
        let found = verdicts.find(|verdict| verdict.outcome() == Outcome::Caught)?;
        Some((found.text, found.reason))
    });
    let held = player.watch_slowly(|session| {
        let verdicts = session.verdicts();
        !verdicts.is_empty() && verdicts.iter().all(|it| it.outcome() == Outcome::Held)
    });
    let complete = player.watch_slowly(Session::is_complete);
    let answer = Memo::new(move |_| {
        let (heads, names, wanted) = (&heads.get(), &names.get(), &wanted.get());
        // The scenario's expectations take precedence over the default summary.
        let expected = answer::of_expected(heads, names, wanted);
        let (is_told, is_laid) = (!expected.is_empty(), laid.with(Option::is_some));
        let asked =
            Asked { heads, names, wanted, is_told, is_laid, is_caught: caught.get().is_some() };
        if let Some(own) = (by.get().answer)(&asked) {
            return own;
        }
        if is_told && !is_laid {
            let claim = caught.get().map(|(claim, _)| format!("Caught: {claim}. "));
            return claim.unwrap_or_default() + &expected;
        }
        // An expected violation is the point of its scenario.
        if let Some((claim, reason)) = caught.get().filter(|_| laid.with(Option::is_none)) {
            return answer::of_caught(&claim, &reason);
        }
        let heard = own.with(|own| whole.with(|whole| answers(own, whole)));
        // With too few responses for latency statistics, use the last caption, provided that all
        // expectations hold.
        let told = player.lanes.with(|lanes| lanes.captions.last().map(|last| last.text.clone()));
        let few = heard.iter().map(|one| one.answered + one.failed).sum::<u64>() < answer::FEW;
        if let Some(told) = told.filter(|_| few && held.get() && laid.with(Option::is_none)) {
            return told;
        }
        // Clusters look alike before the first fault, so a partial comparison would mislead.
        if !complete.get() && heard.len() > 1 {
            return "Measuring…".to_owned();
        }
        let said = answer::of_answers(&heard);
        laid.with(|laid| match laid {
            Some((_, other, name)) if !other.is_empty() => match name == FORK {
                true => format!("{said} In the fork: {other}"),
                false => format!("{said} With {name}: {other}"),
            },
            _ => said,
        })
    });
    let quantile = RwSignal::new(1_usize);
    let several = Memo::new(move |_| facts.with(Vec::len) > 1);
    let expected =
        move |word: &str, scale: f64| names.with(|names| bands(player, names, word, scale));
    let latency = Memo::new(move |_| {
        let bands = expected(
            &QUANTILES[if several.get() { quantile.get() } else { 1 }].replace('.', ""),
            1e6,
        );
        facts.with(|facts| latency(facts, quantile.get(), shades.get(), bands))
    });
    let rate = Memo::new(move |_| {
        let bands = expected("throughput", 1.0);
        let plot =
            facts.with(|facts| rates(facts, shades.get(), |it| &it.answered, "Answers a second"));
        Plot { bands, ..plot }
    });
    let failures = Memo::new(move |_| {
        facts.with(|facts| rates(facts, shades.get(), |it| &it.failed, "Failures a second"))
    });
    let failed = Memo::new(move |_| {
        facts.with(|facts| facts.iter().any(|it| it.failed.iter().any(|count| *count > 0)))
    });
    let spread = Memo::new(move |_| facts.with(|facts| spread(facts)));
    let asked = Memo::new(move |_| !facts.with(Vec::is_empty));
    // A handful of responses is not worth charting.
    let charted = Memo::new(move |_| {
        let count = |fact: &LatencyFact| fact.steps.last().map_or(0, |step| step.1);
        facts.with(|facts| facts.iter().any(|fact| count(fact) >= answer::FEW))
    });
    let moved = Memo::new(move |_| heads.with(|heads| names.with(|names| moved(heads, names))));
    // Label partial results as such.
    let so_far = player.watch_slowly(|session| {
        let [known, end] = [session.front().0, session.end().0].map(|at| unit::time(at as f64));
        (!session.is_complete()).then(|| format!("So far, from the first {known} of {end}."))
    });
    // The last caption explains an expected violation.
    let moral = Memo::new(move |_| {
        let last = player.lanes.with(|lanes| lanes.captions.last().map(|last| last.text.clone()));
        last.filter(|_| complete.get() && caught.with(Option::is_some) && names.with(Vec::len) == 1)
    });
    let machines = player
        .watch_text(|session| session.scenario().stores().any(|spec| spec.kind.lab().has_machines));
    // Sheets do not fit next to the summary.
    let drawn = player
        .watch_text(move |session| player.labs.used_by(session).all(|bench| bench.sheet.is_none()));
    let sampled = player.watch_text(|session| session.scenario().sampled());
    let varies = player.watch_text(|session| session.scenario().vary.is_some());
    let lab_indices = player.watch_text(move |session| {
        let has_clusters = |index: &usize| !(player.labs.views[*index].parties)(session).is_empty();
        (0..player.labs.views.len()).filter(has_clusters).collect::<Vec<_>>()
    });
    let few = Memo::new(move |_| {
        names.with(Vec::len) <= FEW && machines.get() && drawn.get() && !varies.get()
    });
    let compared =
        Memo::new(move |_| names.with(|names| names.len() > 1) && !heads.with(Vec::is_empty));
    // Bars of expected metrics precede the latency charts, unless those metrics are latencies.
    let leads = Memo::new(move |_| {
        let first = heads.with(|heads| heads.first().map(|figure| figure.word.clone()));
        compared.get()
            && first.is_some_and(|word| {
                wanted.with(|wanted| wanted.contains(&word))
                    && !word.contains("p50")
                    && !word.contains("p99")
            })
    });
    view! {
        <div class="results" data-role="results" tabindex="-1">
            <div class="results-head">
                <Show when=move || !varies.get() fallback=move || view! { <Curves player=player /> }>
                    <p class="answer" data-role="answer">
                        {move || answer.get()}
                        {move || moral.get().map(|words| view! { <small class="quiet">{words}</small> })}
                        {move || so_far.get().map(|words| view! { <small class="quiet">{words}</small> })}
                    </p>
                </Show>
                <Show when=move || few.get()>
                    <div class="results-stage"><Stage player=player small=true label="The clusters, small" /></div>
                </Show>
            </div>
            {move || sampled.get().map(|words| view! { <p class="quiet" data-role="sampled">{words}</p> })}
            <Show when=move || !asked.get() && machines.get() && !varies.get()>
                <p class="quiet" data-role="results-empty">"Nobody has asked anything so far. A line such as traffic puts clients to work."</p>
            </Show>
            <Show when=move || charted.get() || laid.with(Option::is_some)><Kept player=player laid=laid /></Show>
            <Show when=move || !compared.get()><Verdicts player=player /></Show>
            <Show when=move || charted.get() && !leads.get()><Latencies player=player latency=latency spread=spread quantile=quantile several=several /></Show>
            <Show when=move || compared.get()>
                <TryLuck luck=luck role_name="luck" told="The lines at the bars reach from the least to the most over all seeds, with the median between; the best is marked where they do not meet." />
                <Tables title="Side by side, with the mean dashed">
                    <div class="bars" data-role="bars">{move || luck.seeds.members.with(|members| {
                        let figures = names.with(|names| luck.sure(heads.get(), names));
                        let told = figures.iter().filter(|figure| figure.cells.iter().any(|cell| cell.value != 0));
                        told.map(|figure| names.with(|names| bars(figure, names, members))).collect_view()
                    })}</div>
                </Tables>
            </Show>
            <Show when=move || charted.get() && leads.get()><Latencies player=player latency=latency spread=spread quantile=quantile several=several /></Show>
            <div class="charts">
                <Show when=move || moved.with(Option::is_some)>
                    <Chart player=player plot=Memo::new(move |_| moved.get().unwrap_or_default()) />
                </Show>
                <For each=move || lab_indices.get() key=|index| *index children=move |index| untrack(|| (player.labs.views[index].charts)(player)) />
                <Show when=move || charted.get()><Chart player=player plot=rate timed=true /></Show>
                <Show when=move || failed.get()><Chart player=player plot=failures timed=true /></Show>
                <Load player=player read=read />
                <Show when=move || charted.get()><Halves player=player read=read /></Show>
            </div>
        </div>
    }
}

/// Latency over time, and its cumulative distribution.
#[component]
fn Latencies(
    player: Player,
    latency: Memo<Plot>,
    spread: Memo<Plot>,
    quantile: RwSignal<usize>,
    several: Memo<bool>,
) -> impl IntoView {
    view! {
        <Show when=move || several.get()>
            <div class="switch quantiles" role="group" aria-label="Quantile of the latency">
                {QUANTILES.iter().enumerate().map(|(at, word)| view! {
                    <button type="button" data-quantile=*word aria-pressed=move || (quantile.get() == at).to_string() on:click=move |_| quantile.set(at)>{*word}</button>
                }).collect_view()}
            </div>
        </Show>
        <div class="charts">
            <Chart player=player plot=latency timed=true />
            <Chart player=player plot=spread />
        </div>
    }
}

/// The latency at a quantile, in microseconds.
fn within(fact: &LatencyFact, per_mille: u64) -> f64 {
    let all = fact.steps.last().map_or(0, |step| step.1);
    let step = fact.steps.iter().find(|step| step.1 * 1_000 >= all * per_mille);
    step.map_or(0.0, |step| step.0.0 as f64)
}

fn answered(fact: &LatencyFact, wrong: u64) -> Answered {
    Answered {
        name: fact.name.clone(),
        answered: fact.steps.last().map_or(0, |step| step.1),
        failed: fact.failed.iter().map(|count| u64::from(*count)).sum::<u64>() + fact.overdue,
        wrong,
        p50: within(fact, 500),
        p99: within(fact, 990),
        closed: fact.closed,
        waited: fact.waited.map(|time| time.0 as f64),
    }
}

fn middle(stretch: Span, at: usize) -> f64 {
    (at as f64 + 0.5) * stretch.0 as f64
}

/// Latency over time: one quantile for several clusters, or all quantiles for one.
fn latency(
    facts: &[LatencyFact],
    quantile: usize,
    shades: Vec<(f64, f64)>,
    bands: Vec<Band>,
) -> Plot {
    let line = |name: &str, color: usize, fact: &LatencyFact, quantile: usize| {
        let of = |(at, times): (usize, &Option<[Span; 3]>)| {
            (middle(fact.stretch, at), times.map(|times| times[quantile].0 as f64))
        };
        Line {
            name: name.to_owned(),
            color,
            points: fact.times.iter().enumerate().map(of).collect(),
        }
    };
    let (title, lines): (String, Vec<Line>) = match facts {
        [one] => {
            // Highest quantile first, to match the order of the lines.
            let all = QUANTILES.iter().enumerate().rev();
            ("Latency".to_owned(), all.map(|(at, name)| line(name, at, one, at)).collect())
        }
        many => {
            let all = many.iter().enumerate();
            let lines = all.map(|(at, fact)| line(&fact.name, at, fact, quantile)).collect();
            (format!("Latency, {}", QUANTILES[quantile]), lines)
        }
    };
    let known = || lines.iter().flat_map(|line| &line.points).filter_map(|point| point.1);
    let ends = known().fold((f64::MAX, 0.0_f64), |ends, it| (ends.0.min(it), ends.1.max(it)));
    let up = Measure { title: "latency", unit: "us", log: ends.1 > ends.0 * FAR };
    Plot { title, across: TIME, up, lines, shades, bands }
}

/// Requests per second over time.
fn rates(
    facts: &[LatencyFact],
    shades: Vec<(f64, f64)>,
    of: fn(&LatencyFact) -> &Vec<u32>,
    title: &str,
) -> Plot {
    let line = |(color, fact): (usize, &LatencyFact)| {
        let rate = |count: &u32| Some(f64::from(*count) * 1e6 / fact.stretch.0.max(1) as f64);
        let points = of(fact).iter().enumerate();
        let points = points.map(|(at, count)| (middle(fact.stretch, at), rate(count))).collect();
        Line { name: fact.name.clone(), color, points }
    };
    let lines = facts.iter().enumerate().map(line).collect();
    let up = Measure { title: "requests", unit: "/s", log: false };
    Plot { title: title.to_owned(), across: TIME, up, lines, shades, bands: Vec::new() }
}

fn spread(facts: &[LatencyFact]) -> Plot {
    let line = |(color, fact): (usize, &LatencyFact)| {
        let all = fact.steps.last().map_or(1, |step| step.1) as f64;
        let points = fact
            .steps
            .iter()
            .map(|(time, count)| (time.0.max(1) as f64, Some(*count as f64 / all)));
        Line { name: fact.name.clone(), color, points: points.collect() }
    };
    Plot {
        title: "Share of requests answered within a time".to_owned(),
        across: Measure { title: "latency", unit: "us", log: true },
        up: Measure { title: "answered", unit: "%", log: false },
        lines: facts.iter().enumerate().map(line).collect(),
        shades: Vec::new(),
        bands: Vec::new(),
    }
}

/// A bar per cluster for one metric, with whiskers for its range across seeds.
fn bars(figure: &Figure, names: &[String], seeds: &[Member]) -> impl IntoView + use<> {
    let spans = reaches(figure, names, seeds);
    let most_seen = spans.iter().flatten().map(|ends| ends[2].0).fold(0.0, f64::max);
    let most =
        figure.cells.iter().map(Cell::number).fold(most_seen, f64::max).max(f64::MIN_POSITIVE);
    let mean = figure.cells.iter().map(Cell::number).sum::<f64>() / names.len().max(1) as f64;
    let bar = |((name, cell), span): ((&String, &Cell), &Option<Reach<'_>>)| {
        let marked = cell.mark == Some(Mark::Best);
        let (class, sign, said) =
            if marked { ("bar best", "★", " (best)") } else { ("bar", "", "") };
        let wide = |value: f64| format!("{}%", short(value / most * 100.0));
        let whisker = span.as_ref().map(|[low, _, high]| {
            let (left, room) = (wide(low.0), wide(high.0 - low.0));
            view! { <span class="bar-span" style:left=left style:width=room></span> }
        });
        let ends = span.as_ref().map(|ends| {
            let end = |(at, (_, seed)): (usize, &(f64, &Member))| {
                let shown = seed.metric(&figure.word, name).map(|metric| metric.formatted.clone());
                let title = format!("The {}: open seed {}", ["least", "median", "most"][at], seed.value);
                view! { <a href=format!("#{}", link_of(&seed.scenario)) title=title>{shown}</a>{(at < 2).then_some(" – ")} }
            };
            let ends = ends.iter().enumerate().map(end).collect_view();
            view! { <td class="bar-ends">{ends}</td> }
        });
        view! {
            <tr class=class data-cluster=name.clone() data-value=cell.number().to_string()>
                <th scope="row">{name.clone()}</th>
                <td class="bar-room"><span class="bar-fill" style:width=wide(cell.number())></span><span class="bar-mean" style:left=wide(mean)></span>{whisker}</td>
                <td><span class="rank" aria-hidden="true">{sign}</span>{cell.shown.clone()}<span class="hidden-words">{said}</span></td>
                {ends}
            </tr>
        }
    };
    let rows = names.iter().zip(&figure.cells).zip(&spans).map(bar).collect_view();
    view! {
        <table class="bar-table" data-metric=figure.word.clone()>
            <caption><Term word=figure.title() means=figure.means /></caption>
            <tbody>{rows}</tbody>
        </table>
    }
}
