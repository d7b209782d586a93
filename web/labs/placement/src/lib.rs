//! Views of the placement lab: one diagram per strategy, with moved keys and cost metrics.

pub mod bench;
pub mod compare;
pub mod hand;
pub mod key;
pub mod moves;
pub mod nodes;
pub mod panel;
pub mod picture;
pub mod plan;
pub mod walk;

use leptos::prelude::*;
use std::sync::Arc;
use std::time::Duration;

use hand::Hand;
use plan::Plan;
use shardlab_lab_placement as placement;
use shardlab_lab_placement::view_model::{self, SurveyFact};
use shardlab_layout::point::{Frame, short};
use shardlab_layout::survey::Lens;
use shardlab_layout::{sorted, unit};
use shardlab_ui::lab::{Bench, Ground, Layers, Panel};
use shardlab_ui::player::fact::Session;
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::views::chart::Chart;

/// Placement is a static analysis: it takes no simulated time and sends no messages.
pub const BENCH: Bench = Bench {
    parties: Session::of::<placement::Process>,
    stage,
    foot: |width| if width < 560.0 { FOOT * 2.0 } else { FOOT },
    results: &[
        Panel {
            name: "compare",
            title: "Compare",
            open: true,
            view: |player, _| view! { <compare::Compare player=player /> }.into_any(),
        },
        Panel {
            name: "moves",
            title: "Who gives keys to whom",
            open: false,
            view: |player, _| view! { <moves::Moves player=player /> }.into_any(),
        },
    ],
    inspect: |player, chosen| match chosen {
        Chosen::Node(name) if panel::is_on_paper(player, name) => {
            Some(view! { <panel::HoldingPanel player=player name=name.clone() /> }.into_any())
        }
        _ => None,
    },
    charts: |player| {
        view! { <SortedLoad player=player /><moves::FinalMoves player=player /> }.into_any()
    },
    places: true,
    first: "place a: jump, 10 nodes",
    ..Bench::PLAIN
};

/// The placements at the current time, with their cluster indices.
fn surveys(player: Player) -> Memo<Vec<(usize, Arc<SurveyFact>)>> {
    player.shared(|player| {
        // A placement is too expensive to rebuild on every revision.
        let fingerprints = player.watch(view_model::fingerprints);
        player.watch_text(move |session| {
            let surveys = fingerprints.with(|_| view_model::surveys(session));
            surveys.into_iter().map(|(cluster, fact)| (cluster, Arc::new(fact))).collect()
        })
    })
}

/// Charts node loads in descending order.
#[component]
fn SortedLoad(player: Player) -> impl IntoView {
    let sorted = Memo::new(move |_| {
        surveys(player).with(|all| {
            let placed = all.iter().map(|(_, fact)| sorted::Placement {
                name: if fact.name.is_empty() { fact.strategy } else { &fact.name }.to_owned(),
                keys: fact.nodes.iter().map(|node| node.keys).collect(),
                bound: fact.bound,
            });
            sorted::plot(&placed.collect::<Vec<_>>())
        })
    });
    let plot = Memo::new(move |_| sorted.get().unwrap_or_default());
    view! {
        <Show when=move || sorted.with(Option::is_some)>
            <Chart player=player plot=plot />
        </Show>
    }
}

/// Height of one toolbar row; a narrow stage needs two.
const FOOT: f64 = 44.0;

fn stage(ground: Ground) -> Layers {
    let Ground { player, small, parties, .. } = ground;
    let desk = Desk::new(player, small);
    let some = Memo::new(move |_| !small && parties.with(|parties| !parties.is_empty()));
    Layers {
        drawing: view! {
            <For each=move || parties.get() key=|party| *party let:party>
                <SurveyView desk=desk cluster=party frame=ground.frame(party) />
            </For>
        }
        .into_any(),
        over: view! { <Show when=move || some.get()><bench::Bench desk=desk /></Show> }.into_any(),
        ..Layers::default()
    }
}

/// Above this count, nodes are merged into one control.
const MARKS_MAX: usize = 128;
const ALL_MARKS_MAX: usize = 256;

/// State shared by all placements on a stage.
#[derive(Clone, Copy)]
pub struct Desk {
    pub player: Player,
    pub hand: Hand,
    pub lens: RwSignal<Lens>,
    /// Active touches on a ring, as (pointer ID, x, y).
    pub fingers: RwSignal<Vec<(i32, f64, f64)>>,
    /// Whether the stage is a thumbnail.
    pub small: bool,
}

impl Desk {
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

    /// Whether a placement has too many nodes to draw individually.
    fn is_crowded(self, fact: &SurveyFact) -> bool {
        let surveys = surveys(self.player).with_untracked(Vec::len).max(1);
        fact.nodes.len() > MARKS_MAX.min(ALL_MARKS_MAX / surveys)
    }
}

#[derive(PartialEq)]
pub struct Layout {
    fact: Arc<SurveyFact>,
    plan: Plan,
}

/// Derives a value from the layout, or the default while there is none.
fn select<T: Default + PartialEq + Send + Sync + 'static>(
    layout: Memo<Option<Layout>>,
    derive: impl Fn(&SurveyFact, &Plan) -> T + Send + Sync + 'static,
) -> Memo<T> {
    Memo::new(move |_| {
        layout.read().as_ref().map(|Layout { fact, plan }| derive(fact, plan)).unwrap_or_default()
    })
}

/// Redraws a view whenever the layout changes. Not for focusable elements, which would lose focus.
fn redraw<V: IntoView + 'static>(
    layout: Memo<Option<Layout>>,
    draw: impl Fn(&SurveyFact, &Plan) -> V + Send + 'static,
) -> impl IntoView {
    move || layout.read().as_ref().map(|Layout { fact, plan }| draw(fact, plan).into_any())
}

#[component]
pub fn SurveyView(desk: Desk, cluster: usize, frame: Memo<Frame>) -> impl IntoView {
    let all = surveys(desk.player);
    let own = Memo::new(move |_| {
        all.with(|all| all.iter().find(|one| one.0 == cluster).map(|one| Arc::clone(&one.1)))
    });
    // With many placements, draw each in its own task to keep the page responsive.
    let is_late = Memo::new(move |_| all.with(Vec::len) > AT_ONCE_MAX);
    let late = RwSignal::new(None);
    Effect::new(move || {
        let fact = own.get().filter(|_| is_late.get());
        set_timeout(move || drop(late.try_set(fact)), Duration::ZERO);
    });
    let layout = Memo::new(move |_| {
        let fact = if is_late.get() { late.get() } else { own.get() };
        let fact = fact.filter(|_| own.with_untracked(Option::is_some))?;
        let plan = Plan::of(&fact, frame.get(), desk.small, desk.lens.get());
        Some(Layout { fact, plan })
    });
    let has_picture = select(layout, |_, plan| !plan.terse || plan.frame.height >= PICTURED);
    let walkable = select(layout, move |fact, _| !desk.small && fact.keys > 0);
    view! {
        <g class="survey" data-role="survey" data-cluster=cluster>
            {redraw(layout, |fact, plan| plan.worded.then(|| title(fact, plan)))}
            {redraw(layout, |fact, plan| plan.terse.then(|| terse_words(fact, plan)))}
            <Show when=move || has_picture.get()>
                <Show when=move || walkable.get()>
                    <walk::KeyWalk player=desk.player cluster=cluster layout=layout />
                </Show>
                {redraw(layout, move |fact, plan| picture::draw(desk, cluster, fact, plan))}
                <nodes::Nodes desk=desk layout=layout />
            </Show>
            {redraw(layout, |fact, plan| plan.worded.then(|| figures(fact, plan)))}
            {redraw(layout, move |fact, plan| key::mark(desk.player, cluster, fact, plan))}
        </g>
    }
}

const AT_ONCE_MAX: usize = 6;

/// A compact placement below this height shows labels only.
const PICTURED: f64 = 124.0;

fn words(class: &'static str, x: f64, y: f64, text: String) -> impl IntoView {
    view! { <text class=class text-anchor="middle" x=short(x) y=short(y)>{text}</text> }
}

fn terse_words(fact: &SurveyFact, plan: &Plan) -> impl IntoView + use<> {
    let x = plan.frame.center().x;
    let moved = fact.moved_all as f64 / f64::from(fact.keys.max(1));
    let name = if fact.name.is_empty() { fact.strategy } else { &fact.name };
    view! {
        {words("survey-label", x, plan.frame.y + 14.0, name.to_owned())}
        <text class="survey-note strong" text-anchor="middle" x=short(x) y=short(plan.frame.y + plan.frame.height - 7.0)
            data-role="survey-moved" data-moved=fact.moved_all data-expected=fact.expected_all>{format!("moved {}", unit::percent(moved))}</text>
    }
}

fn title(fact: &SurveyFact, plan: &Plan) -> impl IntoView + use<> {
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

/// Measured and expected key movement, followed by balance, fan-out and memory.
fn figures(fact: &SurveyFact, plan: &Plan) -> impl IntoView + use<> {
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
        // This line uses a larger font than `max_chars` assumes.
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

fn room(width: f64) -> f64 {
    (width - 20.0) / 6.9
}

fn fit(words: String, width: f64) -> String {
    unit::cut(words, room(width))
}

/// The first of `lines` (ordered longest first) that fits, or else the last.
fn roomy(lines: &[String], width: f64) -> String {
    let whole = lines.iter().find(|line| line.chars().count() as f64 <= room(width));
    whole.or(lines.last()).cloned().unwrap_or_default()
}

/// A node's name, qualified by its placement.
#[must_use]
pub fn full_name(fact: &SurveyFact, node: &str) -> String {
    if fact.name.is_empty() { node.to_owned() } else { format!("{}.{node}", fact.name) }
}
