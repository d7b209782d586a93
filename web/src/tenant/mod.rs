//! What each tenant brings to the page, a folder for each: how its parties are drawn on the stage, its panels, its
//! legend. Stage and lab compose what the tenants of a text bring, and know none of them by name.

pub mod commit;
pub mod ids;
pub mod paper;
pub mod quorum;
pub mod replicated;
pub mod ring;
pub mod shards;
pub mod sql;
pub mod storage;
pub mod transactions;

use crate::layout::point::Frame;
use crate::layout::timeline::Scale;
use crate::layout::yardstick::Yardstick;
use crate::player::fact::{Form, NodeFact, Session};
use crate::player::{Chosen, Player};
use crate::views::action::Action;
use crate::widgets::notice::Notice;
use shardlab_view::prelude::*;

/// The tenants of the page, in the order in which their layers and panels stand.
pub const TENANTS: [&Bench; 10] = [
    &paper::BENCH,
    &ring::BENCH,
    &quorum::BENCH,
    &replicated::BENCH,
    &ids::BENCH,
    &transactions::BENCH,
    &storage::BENCH,
    &sql::BENCH,
    &shards::BENCH,
    &commit::BENCH,
];

/// What a tenant brings.
pub struct Bench {
    /// The parties of a run that are its own.
    pub parties: fn(&Session) -> Vec<usize>,
    /// Draws them; nobody asks unless there are some.
    pub stage: fn(Ground) -> Layers,
    /// The height that it needs under the drawings of a stage of that width.
    pub foot: fn(f64) -> f64,
    /// The word on the switch for a stage that shows it, if there is a better one than "Nodes".
    pub word: Option<&'static str>,
    /// A line with which one may begin.
    pub first: &'static str,
    /// Which form of a message carries what.
    pub legend: &'static [(Form, &'static str)],
    /// The figures whose course it shows, the first one first; none if it takes no time.
    pub courses: &'static [&'static str],
    /// Its panels in the inspector.
    pub panels: &'static [Panel],
    /// Its panels before the verdicts.
    pub results: &'static [Panel],
    /// Its panels that help with keys in any run, also without a party of its own.
    pub tools: &'static [Panel],
    /// The inspector of a chosen thing, if that is one of its own kind.
    pub inspect: fn(Player, &Chosen) -> Option<View>,
    /// What it adds to the inspector of a node, if the node is one of its own.
    pub node: fn(Player, &NodeFact) -> Option<NodeDetails>,
    /// Its charts among the results.
    pub charts: fn(Player) -> View,
    /// Lays one of its parties out as a sheet, if it has no place in the drawing.
    pub sheet: Option<fn(Player, usize, bool) -> View>,
    /// Says why a run halts and what can be done, if an event of its own may take too long for the page.
    pub halted: Option<fn(Player) -> View>,
    /// What it has over the drawing of a stage, as SVG for an exported picture.
    pub picture: fn(&web_sys::Element) -> String,
    /// A lane of the timeline for each of its parties.
    pub lane: Option<Lane>,
    /// Words that one may run until, the best ones first.
    pub until: &'static [&'static str],
    /// Words of which every line may speak: who waits for one waits for an event of that kind.
    pub roles: &'static [&'static str],
    /// Keys of the reader's own can be looked up in it.
    pub places: bool,
    /// Its figures are read while it runs, not as a whole.
    pub runs_on: bool,
    /// What its parties are compared by whose clients work by themselves, if not by how they answer.
    pub yardstick: Option<&'static Yardstick>,
}

impl Bench {
    /// Nothing but its parties.
    const PLAIN: Self = Self {
        parties: |_| Vec::new(),
        stage: |_| Layers::default(),
        foot: |_| 0.0,
        word: None,
        first: "",
        legend: &[],
        courses: &[],
        panels: &[],
        results: &[],
        tools: &[],
        inspect: |_, _| None,
        node: |_, _| None,
        charts: |_| View::Empty,
        sheet: None,
        halted: None,
        picture: |_| String::new(),
        lane: None,
        until: &[],
        roles: &[],
        places: false,
        runs_on: false,
        yardstick: None,
    };

    /// True if some of them are in that run.
    #[must_use]
    pub fn is_in(&self, session: &Session) -> bool {
        !(self.parties)(session).is_empty()
    }
}

/// What only its tenant knows of a node.
#[derive(Clone, PartialEq)]
pub struct NodeDetails {
    /// Its state: the class that colours it, and its word.
    pub state: (&'static str, &'static str),
    /// What can be done to it beside what can be done to any node.
    pub actions: Vec<Action>,
}

/// A lane of the timeline.
#[derive(Clone, Copy)]
pub struct Lane {
    /// What it shows, in a word.
    pub title: &'static str,
    /// That of a party, on a scale, as far as the run is known.
    pub view: fn(Player, usize, Signal<Scale>, Signal<u64>) -> View,
}

/// A panel that folds.
pub struct Panel {
    /// The name that it is remembered under.
    pub name: &'static str,
    /// Its heading.
    pub title: &'static str,
    /// Whether it begins open.
    pub open: bool,
    /// What stands in it.
    pub view: fn(Player, RwSignal<Option<Notice>>) -> View,
}

/// The ground that a stage gives a tenant.
#[derive(Clone, Copy)]
pub struct Ground {
    /// The run.
    pub player: Player,
    /// A small stage has no titles, no words at the nodes, and cannot be touched.
    pub small: bool,
    /// The tenant's parties that the stage has room for.
    pub parties: Signal<Vec<usize>>,
    /// The boxes of all parties.
    pub frames: Signal<Vec<Frame>>,
}

impl Ground {
    /// The box of a party.
    #[must_use]
    pub fn frame(self, party: usize) -> Signal<Frame> {
        let frames = self.frames;
        Signal::memo(move || frames.with(|frames| frames.get(party).copied().unwrap_or_default()))
    }
}

/// What a tenant draws, from the ground up.
pub struct Layers {
    /// Under the drawing.
    pub under: View,
    /// In the drawing.
    pub drawing: View,
    /// Over the drawing.
    pub over: View,
}

impl Default for Layers {
    fn default() -> Self {
        Self { under: View::Empty, drawing: View::Empty, over: View::Empty }
    }
}

/// The tenants of a run.
pub fn of(session: &Session) -> impl Iterator<Item = &'static Bench> {
    TENANTS.into_iter().filter(|bench| bench.is_in(session))
}

/// What all tenants have over the drawing of a stage, as SVG.
#[must_use]
pub fn over(stage: &web_sys::Element) -> String {
    TENANTS.iter().map(|bench| (bench.picture)(stage)).collect()
}
