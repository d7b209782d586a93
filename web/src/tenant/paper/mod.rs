//! Keys on paper: each survey in its own box, with the picture that fits its strategy, what a change
//! moved, and the figures of the bill.

pub mod bench;
pub mod compare;
pub mod hand;
pub mod key;
pub mod moves;
pub mod panel;
pub mod picture;
pub mod plan;
pub mod walk;

use shardlab_view::prelude::*;
use std::rc::Rc;
use std::time::Duration;
use web_sys::{KeyboardEvent, MouseEvent, PointerEvent};

use crate::layout::point::{Frame, short};
use crate::layout::survey::Lens;
use crate::layout::{sorted, unit};
use crate::player::fact::Session;
use crate::player::{Chosen, Player};
use crate::tenant::{Bench, Ground, Layers, Panel};
use crate::views::chart::Chart;
use hand::Hand;
use plan::Plan;
use shardlab::labs::placement::{self, screen::SurveyFact};

/// What placing on paper brings to the page. It takes no time and sends nothing.
pub const BENCH: Bench = Bench {
    parties: Session::of::<placement::Process>,
    stage,
    foot: |width| if width < 560.0 { FOOT * 2.0 } else { FOOT },
    results: &[
        Panel {
            name: "compare",
            title: "Compare",
            open: true,
            view: |player, _| view! { <compare::Compare player=player /> },
        },
        Panel {
            name: "moves",
            title: "Who gives keys to whom",
            open: false,
            view: |player, _| view! { <moves::Moves player=player /> },
        },
    ],
    inspect: |player, chosen| match chosen {
        Chosen::Node(name) if panel::is_on_paper(player, name) => {
            Some(view! { <panel::HoldingPanel player=player name=name.clone() /> })
        }
        _ => None,
    },
    charts: |player| view! { {sorted_load(player)}{moves::at_last(player)} },
    places: true,
    first: "place a: jump, 10 nodes",
    ..Bench::PLAIN
};

/// The keys on paper at the present moment, with their places in the text.
fn surveys(player: Player) -> Signal<Vec<(usize, SurveyFact)>> {
    player.shared(|player| {
        let parties = |session: &Session| session.of::<placement::Process>().into_iter();
        // To lay out a hundred thousand keys takes a moment, so it is done when they differ.
        let stamps = player.watch(move |session| {
            parties(session)
                .map(|at| placement::screen::stamp(session.site(at)))
                .collect::<Vec<_>>()
        });
        player.watch_text(move |session| {
            stamps.with(|_| ());
            let survey = |at| Some((at, placement::screen::survey_of(session.site(at))?));
            parties(session).filter_map(survey).collect()
        })
    })
}

/// The chart of the nodes' loads, the fullest first.
fn sorted_load(player: Player) -> View {
    let sorted = Signal::memo(move || {
        surveys(player).with(|all| {
            let placed = all.iter().map(|(_, fact)| sorted::Placement {
                name: if fact.name.is_empty() { fact.strategy } else { &fact.name }.to_owned(),
                keys: fact.nodes.iter().map(|node| node.keys).collect(),
                bound: fact.bound,
            });
            sorted::plot(&placed.collect::<Vec<_>>())
        })
    });
    view! {
        <Show when=move || sorted.with(Option::is_some)>
            <Chart player=player plot=Signal::memo(move || sorted.get().unwrap_or_default()) />
        </Show>
    }
}

/// The height of the bench under surveys; on a narrow stage it takes two lines.
const FOOT: f64 = 44.0;

/// Its surveys on a stage, with their bench below.
fn stage(ground: Ground) -> Layers {
    let Ground { player, small, parties, .. } = ground;
    let desk = Desk::new(player, small);
    let some = Signal::memo(move || !small && parties.with(|parties| !parties.is_empty()));
    Layers {
        drawing: view! {
            <For each=move || parties.get() key=|party| *party let:party>
                <SurveyView desk=desk cluster=party frame=ground.frame(party) />
            </For>
        },
        over: view! { <Show when=move || some.get()><bench::Bench desk=desk /></Show> },
        ..Layers::default()
    }
}

/// Nodes of one survey that have marks of their own, at most; more are drawn together.
const MARKS_MAX: usize = 128;
/// The same of all surveys of a stage.
const ALL_MARKS_MAX: usize = 256;

/// What the surveys of one stage share.
#[derive(Clone, Copy)]
pub struct Desk {
    /// The run.
    pub player: Player,
    /// What a hand drags.
    pub hand: Hand,
    /// The lens over the rings.
    pub lens: RwSignal<Lens>,
    /// Fingers on a ring: the number of each, and where it is.
    pub fingers: RwSignal<Vec<(i32, f64, f64)>>,
    /// Whether it is a miniature.
    pub small: bool,
}

impl Desk {
    /// The desk of a stage.
    #[must_use]
    pub fn new(player: Player, small: bool) -> Self {
        Self {
            player,
            hand: Hand::new(),
            lens: RwSignal::new(Lens::default()),
            fingers: RwSignal::new(Vec::new()),
            small,
        }
    }

    /// Whether a survey has more nodes than have room for marks of their own beside those of the others.
    fn is_crowded(self, fact: &SurveyFact) -> bool {
        let surveys = surveys(self.player).with_untracked(Vec::len).max(1);
        fact.nodes.len() > MARKS_MAX.min(ALL_MARKS_MAX / surveys)
    }
}

/// One survey.
#[component]
pub fn SurveyView(
    /// What it shares with others.
    desk: Desk,
    /// Its place in the text.
    cluster: usize,
    /// The box it has.
    frame: Signal<Frame>,
) -> View {
    let all = surveys(desk.player);
    let own = Signal::memo(move || {
        all.with(|all| all.iter().find(|one| one.0 == cluster).map(|one| Rc::new(one.1.clone())))
    });
    // Many surveys that change at once are drawn in a task each, so that the page hears in between.
    let is_late = Signal::memo(move || all.with(Vec::len) > AT_ONCE_MAX);
    let late = RwSignal::new(None);
    effect(move || {
        let fact = own.get().filter(|_| is_late.get());
        let show = move || {
            if late.try_get_untracked().is_some() {
                late.set(fact);
            }
        };
        set_timeout(show, Duration::ZERO);
    });
    let planned = move || {
        let fact = if is_late.get() { late.get() } else { own.get() };
        let fact: Rc<SurveyFact> = fact.filter(|_| own.with_untracked(Option::is_some))?;
        let plan = Plan::of(&fact, frame.get(), desk.small, desk.lens.get());
        Some((fact, plan))
    };
    view! {
        <g class="survey" data-role="survey" data-cluster=cluster>
            {move || planned().map(|(fact, plan)| draw(desk, cluster, &fact, &plan))}
            {move || planned().map(|(fact, plan)| key::mark(desk.player, cluster, &fact, &plan))}
        </g>
    }
}

/// So many surveys are drawn in one task.
const AT_ONCE_MAX: usize = 6;

/// A terse survey of less height has no room for a picture beside its words.
const PICTURED: f64 = 124.0;

fn draw(desk: Desk, cluster: usize, fact: &SurveyFact, plan: &Plan) -> View {
    let (worded, terse) = (plan.worded, plan.terse);
    if terse && plan.frame.height < PICTURED {
        return terse_words(fact, plan);
    }
    view! {
        {worded.then(|| title(fact, plan))}
        {terse.then(|| terse_words(fact, plan))}
        {walk::walk(desk, cluster, fact, plan)}
        {picture::draw(desk, cluster, fact, plan)}
        {if desk.is_crowded(fact) {
            picture::crowd(desk, fact, plan)
        } else {
            (0..plan.marks.len()).map(|index| node(desk, fact, plan, index)).collect_view()
        }}
        {worded.then(|| figures(fact, plan))}
    }
}

/// Words of a class at a place.
fn words(class: &'static str, x: f64, y: f64, text: String) -> View {
    view! { <text class=class text-anchor="middle" x=short(x) y=short(y)>{text}</text> }
}

/// The name and what was moved, where there is room for no more.
fn terse_words(fact: &SurveyFact, plan: &Plan) -> View {
    let x = plan.frame.center().x;
    let moved = fact.moved_all as f64 / f64::from(fact.keys.max(1));
    let name = if fact.name.is_empty() { fact.strategy } else { &fact.name };
    view! {
        {words("survey-label", x, plan.frame.y + 14.0, name.to_owned())}
        <text class="survey-note strong" text-anchor="middle" x=short(x) y=short(plan.frame.y + plan.frame.height - 7.0)
            data-role="survey-moved" data-moved=fact.moved_all data-expected=fact.expected_all>{format!("moved {}", unit::percent(moved))}</text>
    }
}

fn title(fact: &SurveyFact, plan: &Plan) -> View {
    let (x, y) = (plan.frame.center().x, plan.frame.y);
    let mut first = fact.strategy.to_owned();
    if !fact.name.is_empty() && fact.name != fact.strategy {
        first = format!("{} · {first}", fact.name);
    }
    let mut second = format!(
        "{} keys · {} nodes",
        unit::count(f64::from(fact.keys)),
        unit::grouped(fact.nodes.len() as u64)
    );
    let mut parts = |count: usize, word: &str| {
        if count > 0 {
            second += &format!(" · {} {word}", unit::grouped(count as u64));
        }
    };
    parts(fact.points.len(), "points");
    parts(fact.pieces.len(), "pieces");
    parts(fact.ranges.len(), "ranges");
    view! {
        {words("ring-title", x, y + 18.0, first)}
        {words("ring-second", x, y + 35.0, fit(second, plan.frame.width))}
    }
}

/// What was moved beside what theory expects, and the rest of the bill.
fn figures(fact: &SurveyFact, plan: &Plan) -> View {
    let x = plan.frame.center().x;
    let y = plan.frame.y + plan.frame.height;
    let all = f64::from(fact.keys.max(1));
    let moved = fact.moved_all as f64 / all;
    let expected = fact.expected_all as f64 / 1e6;
    let (bar, most) = ((plan.frame.width - 60.0).min(220.0), moved.max(expected).max(1.0));
    let left = x - bar / 2.0;
    let mut told = format!("moved {}", unit::percent(moved));
    if fact.expected_all > 0 {
        let both = format!("{told}, expected {}", unit::percent(expected));
        // These letters are larger.
        if both.chars().count() as f64 * 8.0 < plan.frame.width {
            told = both;
        }
    }
    let load = format!("max/mean {}×", fact.balance.shown());
    let asked = unit::digits(f64::from(fact.fan_out) / 1e3);
    let bytes = unit::bytes(fact.bytes as f64);
    let bill = [
        format!("{load} · {asked} nodes per range query · {bytes}"),
        format!("{load} · {asked} nodes/query · {bytes}"),
        format!("{load} · {asked} nodes/query"),
        load,
    ];
    let change = &fact.change;
    let last = [format!("variation {} · {change}", fact.spread.shown()), change.to_owned()];
    view! {
        <rect class="survey-bed" x=short(left) y=short(y - 62.0) width=short(bar) height="5"></rect>
        <rect class="survey-moved" x=short(left) y=short(y - 62.0) width=short(bar * moved / most) height="5"></rect>
        <path class="survey-expected" d=format!("M{} {}v11", short(left + bar * expected / most), short(y - 65.0))></path>
        <text class="survey-figure" text-anchor="middle" x=short(x) y=short(y - 42.0) data-role="survey-moved"
            data-moved=fact.moved_all data-expected=fact.expected_all>{told}</text>
        {words("ring-second", x, y - 25.0, fit(roomy(&bill, plan.frame.width), plan.frame.width))}
        {words("ring-second", x, y - 9.0, fit(roomy(&last, plan.frame.width), plan.frame.width))}
    }
}

/// How many letters a line of a width holds.
fn room(width: f64) -> f64 {
    (width - 20.0) / 6.9
}

/// A line cut to what a width holds.
fn fit(words: String, width: f64) -> String {
    unit::cut(words, room(width))
}

/// The first of some lines, the fullest first, that a width holds; else the last.
fn roomy(lines: &[String], width: f64) -> String {
    let whole = lines.iter().find(|line| line.chars().count() as f64 <= room(width));
    whole.or(lines.last()).cloned().unwrap_or_default()
}

/// The name of a node of a survey, as the text means that one alone.
#[must_use]
pub fn full_name(fact: &SurveyFact, node: &str) -> String {
    if fact.name.is_empty() { node.to_owned() } else { format!("{}.{node}", fact.name) }
}

/// A node: to choose, to drag out, and to read.
fn node(desk: Desk, fact: &SurveyFact, plan: &Plan, index: usize) -> View {
    let (Some(holding), Some(frame)) = (fact.nodes.get(index), plan.marks.get(index)) else {
        return View::Empty;
    };
    if plan.zoom > 1.0 {
        return View::Empty;
    }
    let Desk { player, hand, small, .. } = desk;
    let thing = Chosen::Node(full_name(fact, &holding.name));
    let chosen = player.is_chosen(&thing);
    let gained = fact.pairs.iter().any(|pair| pair.1 == holding.name);
    let sentence = format!(
        "{}, {} keys, {} of all places",
        thing.write(),
        unit::grouped(u64::from(holding.keys)),
        unit::percent(f64::from(holding.share) / 1e6)
    );
    let name = thing.write();
    let leave = format!("leave {}", holding.name);
    let choose = move |beside: bool| player.choose(thing.clone(), beside);
    let press = choose.clone();
    let class = format!(
        "node survey-node{}{}",
        if chosen { " chosen" } else { "" },
        if gained && frame.width > 14.0 { " moved" } else { "" }
    );
    let inside = picture::node(fact, plan, index, *frame);
    if small {
        return view! { <g class=class style=("--hue", plan::hue(holding.node))>{inside}</g> };
    }
    view! {
        <g
            class=class
            data-role="survey-node"
            data-node=name
            role="button"
            tabindex="0"
            aria-pressed=chosen.to_string()
            style=("--hue", plan::hue(holding.node))
            on:click=move |event: MouseEvent| {
                event.stop_propagation();
                if !hand.was_drag() {
                    choose(event.shift_key() || event.ctrl_key() || event.meta_key());
                }
            }
            on:keydown=move |event: KeyboardEvent| {
                if matches!(event.key().as_str(), "Enter" | " ") {
                    event.prevent_default();
                    event.stop_propagation();
                    press(event.shift_key());
                }
            }
            on:pointerdown=move |event: PointerEvent| hand.take(&event, leave.clone(), true)
            on:pointermove=move |event: PointerEvent| hand.follow(&event)
            on:pointerup=move |_: PointerEvent| hand.drop(player)
        >
            <title>{sentence}</title>
            {inside}
        </g>
    }
}
