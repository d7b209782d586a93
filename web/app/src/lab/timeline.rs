//! The timeline: faults, annotations, operations, a metric and verdicts on a shared time axis.

use crate::panels::verdicts;
use leptos::html;
use leptos::prelude::*;
use web_sys::WheelEvent;

use super::metrics::{Course, courses};
use shardlab_layout::point::short;
use shardlab_layout::timeline::{Crowd, Scale, crowds, fitting, ticks};
use shardlab_layout::unit;
use shardlab_ui::lab::{Labs, Lane};
use shardlab_ui::player::fact::{Lanes, MarkFact, OperationBar, Outcome, SeriesFact, Session};
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::widgets::measure::size_of;
use shardlab_ui::widgets::scrubber::{Scrub, Scrubber};

const BARS: f64 = 26.0;
const COURSE: f64 = 40.0;
const LINES_MAX: usize = 8;

/// Lab-specific lanes, each with its cluster index.
fn lanes_of(labs: &'static Labs, session: &Session) -> impl Iterator<Item = (usize, Lane)> {
    let lanes = labs.views.iter().copied().filter_map(|bench| Some((bench.parties, bench.lane?)));
    lanes.flat_map(|(parties, lane)| parties(session).into_iter().map(move |at| (at, lane)))
}

#[component]
pub fn Timeline(
    player: Player,
    /// The name of the metric to draw.
    picked: RwSignal<String>,
) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let size = size_of(node);
    let lanes = player.lanes;
    let end = player.watch_slowly(|session| (session.end().0, session.front().0));
    let computed_until = Memo::new(move |_| end.get().1);
    let names = player.watch_text(move |session| courses(player.labs, session));
    let series = Memo::new(move |_| {
        player.slow.track();
        player.read(|session| session.series(&picked.get()).unwrap_or_default())
    });
    let shown = RwSignal::new(None::<(u64, u64)>);
    let scale = Memo::new(move |_| {
        let (start, last) = shown.get().unwrap_or((0, end.get().0));
        Scale::new(start, last, size.get().0)
    });
    let share = Memo::new(move |_| scale.get().x(player.scene_time()) / scale.get().width);
    let said = Memo::new(move |_| unit::clock(player.scene_time()));
    let values = Memo::new(move |_| (player.scene_time() as f64 / 1e3, end.get().0 as f64 / 1e3));
    let scrub = move |wish: Scrub| {
        let scale = scale.get_untracked();
        let now = player.clock.get_untracked() as f64;
        match wish {
            Scrub::To(share) => player.seek(scale.time(share * scale.width)),
            Scrub::By(share) => {
                player.seek((now + share * (scale.end - scale.start)).max(0.0) as u64);
            }
            Scrub::Start => player.seek(0),
            Scrub::End => player.seek(end.get_untracked().0),
            Scrub::Done => {}
        }
    };
    let wheel = move |event: WheelEvent| {
        if !(event.ctrl_key() || event.meta_key() || event.shift_key()) {
            return;
        }
        event.prevent_default();
        let now = scale.get_untracked();
        let turn = if event.delta_y() == 0.0 { event.delta_x() } else { event.delta_y() };
        let x = node.get_untracked().map_or(0.0, |element| {
            f64::from(event.client_x()) - element.get_bounding_client_rect().left()
        });
        let whole = end.get_untracked().0;
        let (start, last) = now.zoom(x, f64::exp(-turn / 400.0), whole);
        shown.set(if start == 0 && last >= whole { None } else { Some((start, last)) });
    };
    let groups = player.watch_text(move |session| {
        lanes_of(player.labs, session).map(|(at, _)| at).collect::<Vec<_>>()
    });
    // A single lane is titled by its content, several by their cluster names.
    let titles = player.watch_text(move |session| {
        let clusters = &session.scenario().clusters;
        let name = |at: usize| clusters.get(at).map_or_else(String::new, |one| one.name.clone());
        let alone = lanes_of(player.labs, session).count() == 1;
        let title = |(at, lane): (usize, Lane)| match alone {
            true => lane.title.to_owned(),
            false => name(at),
        };
        lanes_of(player.labs, session).map(title).collect::<Vec<String>>()
    });
    let bad_count =
        move || lanes.with(|lanes| lanes.operations.iter().map(|bar| bar.bad).sum::<u32>());
    view! {
        <section class="timeline" aria-label="Timeline" data-role="timeline" class:many=move || { groups.with(Vec::len) > 3 } style=("--terms", move || groups.with(Vec::len).to_string())>
            <ul class="lane-names" aria-hidden="true">
                <li class="lane-axis"></li>
                <li>"Faults"</li>
                <li>"Notes"</li>
                {move || titles.get().into_iter().map(|name| view! { <li class="lane-terms">{name}</li> }).collect_view()}
                <li class="lane-operations" title=move || format!("{} ended badly", unit::count(f64::from(bad_count())))>"Operations"</li>
                <li class="lane-course">" "</li>
                <li>"Verdicts"</li>
            </ul>
            <label class="course-pick" hidden=move || names.with(Vec::is_empty)>
                <span class="hidden-words">"Number to draw over time"</span>
                <select
                    data-role="course"
                    on:change=move |event| picked.set(event_target_value(&event))
                    on:keydown=|event| event.stop_propagation()
                >
                    {move || {
                        names
                            .get()
                            .into_iter()
                            .map(|name| {
                                let chosen = name == picked.get();
                                view! { <option value=name.clone() prop:selected=chosen>{name.clone()}</option> }
                            })
                            .collect_view()
                    }}
                </select>
            </label>
            <div class="lanes" node_ref=node on:wheel=wheel>
                <Scrubber share=share said=said values=values on_scrub=scrub>
                    <Axis scale=scale />
                    <Marks player=player scale=scale class="fault" marks=Memo::new(move |_| lanes.with(|lanes| lanes.faults.clone())) />
                    <Marks player=player scale=scale class="note" marks=Memo::new(move |_| lanes.with(notes)) />
                    <For each=move || groups.get() key=|at| *at let:cluster>
                        {player.read(|session| lanes_of(player.labs, session).find(|(at, _)| *at == cluster)).map(|(_, lane)| {
                            untrack(|| (lane.view)(player, cluster, scale, computed_until))
                        })}
                    </For>
                    <Operations scale=scale stretch=Memo::new(move |_| lanes.with(|lanes| lanes.stretch.0)) bars=Memo::new(move |_| lanes.with(|lanes| lanes.operations.clone())) />
                    <div class="lane lane-course"><Course series=series scale=scale height=COURSE /></div>
                    <VerdictMarks player=player scale=scale lanes=lanes />
                    <div
                        class="unknown"
                        aria-hidden="true"
                        title="Not computed yet"
                        style:left=move || format!("{}px", short(scale.get().x(end.get().1).clamp(0.0, scale.get().width)))
                        style:display=move || if end.get().1 < end.get().0 { "block" } else { "none" }
                    ></div>
                </Scrubber>
            </div>
            <Show when=move || shown.get().is_some()>
                <button type="button" class="button small timeline-whole" on:click=move |_| shown.set(None)>"Show the whole run"</button>
            </Show>
            <p class="hidden-words">{move || { player.beat.track(); series.with(|series| tell(series, player.clock.get_untracked())) }}</p>
        </section>
    }
}

/// Merges annotations and captions into one lane, ordered by time.
fn notes(lanes: &Lanes) -> Vec<MarkFact> {
    let mut marks = lanes.notes.clone();
    for mark in &lanes.captions {
        let place = marks.partition_point(|other| other.at <= mark.at);
        marks.insert(place, MarkFact { text: format!("“{}”", mark.text), ..mark.clone() });
    }
    marks
}

/// The value of the series at `now`, for screen readers.
fn tell(series: &SeriesFact, now: u64) -> String {
    let points = super::metrics::points(series);
    shardlab_layout::series::value_at(&points, now)
        .map(|value| format!("{}: {}", series.name, unit::amount(value, series.unit)))
        .unwrap_or_default()
}

#[component]
fn Axis(scale: Memo<Scale>) -> impl IntoView {
    view! {
        <div class="lane lane-axis" aria-hidden="true">
            {move || {
                let scale = scale.get();
                ticks(scale, 92.0)
                    .into_iter()
                    .map(|tick| {
                        let class = if tick.x > scale.width - 40.0 { "tick last" } else { "tick" };
                        view! { <span class=class style:left=format!("{}px", short(tick.x))>{tick.label}</span> }
                    })
                    .collect_view()
            }}
        </div>
    }
}

/// Minimum distance between markers in pixels; larger on narrow screens, for touch input.
fn apart(scale: Scale) -> f64 {
    if scale.width < 800.0 { 24.0 } else { 7.0 }
}

/// A lane of markers, labeled where there is room. Nearby markers are grouped.
#[component]
fn Marks(
    player: Player,
    scale: Memo<Scale>,
    class: &'static str,
    marks: Memo<Vec<MarkFact>>,
) -> impl IntoView {
    let drawn = Memo::new(move |_| {
        let scale = scale.get();
        marks.with(|marks| {
            let times: Vec<u64> = marks.iter().map(|mark| mark.at.0).collect();
            let crowds = crowds(&times, scale, apart(scale));
            let words: Vec<String> = crowds.iter().map(|crowd| words(crowd, marks)).collect();
            let xs: Vec<f64> = crowds.iter().map(|crowd| crowd.x).collect();
            let widths: Vec<f64> =
                words.iter().map(|words| 16.0 + words.chars().count() as f64 * 6.4).collect();
            let fits = fitting(&xs, &widths, scale.width);
            crowds
                .iter()
                .enumerate()
                .map(|(index, crowd)| {
                    let mark = &marks[crowd.first];
                    let shown = (words[index].clone(), fits[index], mends(crowd, marks));
                    (xs[index], shown, mark.at.0, mark.seq, all(crowd, marks))
                })
                .collect::<Vec<_>>()
        })
    });
    // Faults and recoveries differ in shape as well as color.
    let sign = move |mends: bool| match class {
        "fault" if mends => "△",
        "fault" => "▲",
        _ => "●",
    };
    view! {
        <div class=format!("lane marks {class}")>
            {move || {
                drawn
                    .get()
                    .into_iter()
                    .map(|(x, (words, room, mends), at, seq, title)| {
                        let go = move |_| {
                            player.pause();
                            player.seek(at);
                            if let Some(seq) = seq {
                                player.chosen.set(vec![Chosen::Event(seq)]);
                            }
                        };
                        view! {
                            <button
                                type="button"
                                class=if mends { "mark mends" } else { "mark" }
                                data-mark=class
                                data-at=at
                                tabindex="-1"
                                title=title
                                style:left=format!("{}px", short(x))
                                on:click=go
                            >
                                <span class="mark-sign" aria-hidden="true">{sign(mends)}</span>
                                <span class=if room { "" } else { "hidden-words" }>{words}</span>
                            </button>
                        }
                    })
                    .collect_view()
            }}
        </div>
    }
}

/// The first marker's text and the number of others.
fn words(crowd: &Crowd, marks: &[MarkFact]) -> String {
    let first = &marks[crowd.first].text;
    match crowd.count {
        1 => first.clone(),
        many => format!("{first} (+{})", many - 1),
    }
}

fn mends(crowd: &Crowd, marks: &[MarkFact]) -> bool {
    marks[crowd.first..crowd.first + crowd.count].iter().all(|mark| mark.mends)
}

fn all(crowd: &Crowd, marks: &[MarkFact]) -> String {
    let of = &marks[crowd.first..crowd.first + crowd.count];
    let line = |mark: &MarkFact| format!("{}: {}", unit::time(mark.at.0 as f64), mark.text);
    let mut lines: Vec<String> = of.iter().take(LINES_MAX).map(line).collect();
    if of.len() > LINES_MAX {
        lines.push(format!("and {} more", of.len() - LINES_MAX));
    }
    lines.join("\n")
}

/// Stacked bars of successful and failed operations per time bucket.
#[component]
fn Operations(
    scale: Memo<Scale>,
    stretch: Memo<u64>,
    bars: Memo<Vec<OperationBar>>,
) -> impl IntoView {
    let paths = Memo::new(move |_| {
        let scale = scale.get();
        bars.with(|bars| {
            let most = bars.iter().map(|bar| bar.good + bar.bad).max().unwrap_or(0).max(1);
            let stretch = stretch.get();
            let (mut good, mut bad) = (String::new(), String::new());
            for (index, bar) in bars.iter().enumerate() {
                let left = scale.x(index as u64 * stretch);
                let right = scale.x((index as u64 + 1) * stretch);
                if right < 0.0 || left > scale.width || bar.good + bar.bad == 0 {
                    continue;
                }
                let tall = |count: u32| {
                    if count == 0 {
                        0.0
                    } else {
                        (f64::from(count) / f64::from(most) * (BARS - 2.0)).max(1.5)
                    }
                };
                let (up, down) = (tall(bar.good), tall(bar.bad));
                let wide = (right - left - 0.4).max(0.6);
                good.push_str(&format!(
                    "M{} {}v-{}h{}v{}z",
                    short(left),
                    short(BARS),
                    short(up),
                    short(wide),
                    short(up)
                ));
                bad.push_str(&format!(
                    "M{} {}v-{}h{}v{}z",
                    short(left),
                    short(BARS - up),
                    short(down),
                    short(wide),
                    short(down)
                ));
            }
            (good, bad)
        })
    });
    view! {
        <div class="lane lane-operations">
            <svg width=move || short(scale.get().width) height=short(BARS) role="img" aria-label="Client operations over time: those that ended well, and those that did not">
                <path class="operations-good" d=move || paths.with(|paths| paths.0.clone())></path>
                <path class="operations-bad" d=move || paths.with(|paths| paths.1.clone())></path>
            </svg>
        </div>
    }
}

const SIGN: f64 = 10.0;

/// Stands for verdicts with the same outcome at about the same time.
struct Decided {
    x: f64,
    outcome: Outcome,
    at: u64,
    seq: Option<u32>,
    words: String,
}

/// Lays out verdict markers, shifting overlapping ones to the left.
fn decided(verdicts: &[(MarkFact, Outcome)], scale: Scale) -> Vec<Decided> {
    let mut signs: Vec<Decided> = Vec::new();
    // Verdicts arrive in source order.
    let mut verdicts: Vec<_> = verdicts.iter().filter(|(mark, _)| scale.holds(mark.at.0)).collect();
    verdicts.sort_by_key(|(mark, _)| mark.at);
    for (mark, outcome) in verdicts {
        let (at, outcome) = (mark.at.0, *outcome);
        let x = scale.x(at).min(scale.width - SIGN);
        let (.., holds) = verdicts::state(outcome);
        let words = format!("{}: {} {holds}", unit::time(at as f64), mark.text);
        let same = |it: &&mut Decided| it.outcome == outcome && (x - it.x).abs() < SIGN;
        match signs.iter_mut().find(same) {
            Some(it) => it.words += &format!("\n{words}"),
            None => signs.push(Decided { x, outcome, at, seq: mark.seq, words }),
        }
    }
    let mut next = scale.width;
    for it in signs.iter_mut().rev() {
        it.x = it.x.min(next - SIGN);
        next = it.x;
    }
    signs
}

#[component]
fn VerdictMarks(player: Player, scale: Memo<Scale>, lanes: Memo<Lanes>) -> impl IntoView {
    let (quiet, untold) = (Memo::new(move |_| player.keeps_quiet()), player.untold());
    let one = move |it: Decided| {
        let (class, sign, _) = verdicts::state(it.outcome);
        let class = format!("mark {class}");
        let Decided { at, seq, words, .. } = it;
        let go = move |_| {
            player.pause();
            player.seek(at);
            if let Some(seq) = seq {
                player.chosen.set(vec![Chosen::Event(seq)]);
            }
        };
        view! {
            <button type="button" class=class data-mark="verdict" data-at=at tabindex="-1" title=words.clone()
                style:left=format!("{}px", short(it.x)) on:click=go>
                <span class="mark-sign" aria-hidden="true">{sign}</span>
                <span class="hidden-words">{words.clone()}</span>
            </button>
        }
    };
    view! {
        <div class="lane marks verdict-marks">
            {move || lanes.with(|lanes| {
                let (quiet, untold) = (quiet.get(), untold.get());
                let told = lanes.verdicts.iter().filter(|it| !quiet && untold.is_none_or(|from| it.0.at < from));
                decided(&told.cloned().collect::<Vec<_>>(), scale.get()).into_iter().map(one).collect_view()
            })}
        </div>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::fact::Time;

    #[test]
    fn signs_of_verdicts_do_not_cover_each_other() {
        let mark = |at, text: &str| MarkFact {
            at: Time(at),
            text: text.to_owned(),
            seq: None,
            mends: false,
        };
        let all = [
            (mark(100, "d"), Outcome::Held),
            (mark(10, "a"), Outcome::Held),
            (mark(90, "b"), Outcome::Held),
            (mark(98, "c"), Outcome::Failed),
        ];
        let signs = decided(&all, Scale::new(0, 100, 300.0));
        let seen: Vec<_> = signs.iter().map(|it| (it.x, it.outcome == Outcome::Held)).collect();
        assert_eq!(seen, [(30.0, true), (270.0, true), (280.0, false), (290.0, true)]);
        let signs = decided(&all, Scale::new(0, 100, 100.0));
        assert_eq!(signs.len(), 3);
        assert!(signs[1].words.ends_with("d holds") && signs[1].words.contains("b holds"));
        assert!(signs.windows(2).all(|pair| pair[1].x - pair[0].x >= SIGN));
    }
}
