//! The interface between the application and the views of a lab: stage layers, panels and legend.

use crate::player::fact::{Form, NodeFact, Session};
use crate::player::{Chosen, Player};
use crate::views::action::Action;
use crate::widgets::notice::Notice;
use leptos::prelude::*;
use shardlab_layout::point::Frame;
use shardlab_layout::timeline::Scale;
use shardlab_layout::yardstick::Yardstick;
use shardlab_runtime::lab::Registry;

/// The labs that the application offers.
pub struct Labs {
    /// Their engines.
    pub engines: Registry,
    /// Their views, in the order in which layers and panels appear.
    pub views: &'static [&'static Bench],
}

impl Labs {
    /// The views of the labs that a scenario uses.
    pub fn used_by(&self, session: &Session) -> impl Iterator<Item = &'static Bench> {
        self.views.iter().copied().filter(|bench| bench.is_in(session))
    }

    /// The HTML overlays of a stage, converted to SVG for export.
    #[must_use]
    pub fn overlay_svg(&self, stage: &web_sys::Element) -> String {
        self.views.iter().map(|bench| (bench.picture)(stage)).collect()
    }
}

/// The labs that the application provides as context.
#[must_use]
pub fn use_labs() -> &'static Labs {
    expect_context()
}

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
    pub inspect: fn(Player, &Chosen) -> Option<AnyView>,
    /// What it adds to the inspector of a node, if the node is one of its own.
    pub node: fn(Player, &NodeFact) -> Option<NodeDetails>,
    /// Its charts among the results.
    pub charts: fn(Player) -> AnyView,
    /// Lays one of its parties out as a sheet, if it has no place in the drawing.
    pub sheet: Option<fn(Player, usize, bool) -> AnyView>,
    /// Says why a run halts and what can be done, if an event of its own may take too long for the page.
    pub halted: Option<fn(Player) -> AnyView>,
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
    pub const PLAIN: Self = Self {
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
        charts: |_| ().into_any(),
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
    pub view: fn(Player, usize, Memo<Scale>, Memo<u64>) -> AnyView,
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
    pub view: fn(Player, RwSignal<Option<Notice>>) -> AnyView,
}

/// The ground that a stage gives a tenant.
#[derive(Clone, Copy)]
pub struct Ground {
    /// The run.
    pub player: Player,
    /// A small stage has no titles, no words at the nodes, and cannot be touched.
    pub small: bool,
    /// The tenant's parties that the stage has room for.
    pub parties: Memo<Vec<usize>>,
    /// The boxes of all parties.
    pub frames: Memo<Vec<Frame>>,
}

impl Ground {
    /// The box of a party.
    #[must_use]
    pub fn frame(self, party: usize) -> Memo<Frame> {
        let frames = self.frames;
        Memo::new(move |_| frames.with(|frames| frames.get(party).copied().unwrap_or_default()))
    }
}

/// What a tenant draws, from the ground up.
pub struct Layers {
    /// Under the drawing.
    pub under: AnyView,
    /// In the drawing.
    pub drawing: AnyView,
    /// Over the drawing.
    pub over: AnyView,
}

impl Default for Layers {
    fn default() -> Self {
        Self { under: ().into_any(), drawing: ().into_any(), over: ().into_any() }
    }
}
