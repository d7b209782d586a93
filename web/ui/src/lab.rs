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
    pub engines: Registry,
    /// In the order in which layers and panels appear.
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

/// The views and UI settings that a lab contributes.
pub struct Bench {
    /// Indices of the session's clusters that belong to this lab.
    pub parties: fn(&Session) -> Vec<usize>,
    /// Called only if the lab has a cluster in the session.
    pub stage: fn(Ground) -> Layers,
    /// Height needed below the drawings, given the stage width.
    pub foot: fn(f64) -> f64,
    /// Replaces "Nodes" on the stage mode switch.
    pub word: Option<&'static str>,
    /// A scenario line suggested as a starting point.
    pub first: &'static str,
    pub legend: &'static [(Form, &'static str)],
    /// Metrics plotted over time, default first. Empty if the lab does not simulate time.
    pub courses: &'static [&'static str],
    /// Panels in the inspector.
    pub panels: &'static [Panel],
    /// Panels shown above the verdicts.
    pub results: &'static [Panel],
    /// Key tools, offered even if the lab has no cluster in the session.
    pub tools: &'static [Panel],
    /// The inspector for a selection, if this lab handles it.
    pub inspect: fn(Player, &Chosen) -> Option<AnyView>,
    /// Returns `None` for nodes of other labs.
    pub node: fn(Player, &NodeFact) -> Option<NodeDetails>,
    /// Charts in the results view.
    pub charts: fn(Player) -> AnyView,
    /// Renders a cluster as HTML instead of drawing it on the stage.
    pub sheet: Option<fn(Player, usize, bool) -> AnyView>,
    /// Explains a halt before an event that would block the page, and offers ways to continue.
    pub halted: Option<fn(Player) -> AnyView>,
    /// Converts the lab's HTML overlay to SVG for export.
    pub picture: fn(&web_sys::Element) -> String,
    /// A timeline lane per cluster.
    pub lane: Option<Lane>,
    /// Most useful first.
    pub until: &'static [&'static str],
    /// "Run until" terms that must match the event's kind, because any event's text may mention
    /// them.
    pub roles: &'static [&'static str],
    pub places: bool,
    /// Metrics are read at the current time rather than over the whole run.
    pub runs_on: bool,
    /// Overrides the default latency comparison for clusters with a workload.
    pub yardstick: Option<&'static Yardstick>,
}

impl Bench {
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

    #[must_use]
    pub fn is_in(&self, session: &Session) -> bool {
        !(self.parties)(session).is_empty()
    }
}

/// Lab-specific additions to the node inspector.
#[derive(Clone, PartialEq)]
pub struct NodeDetails {
    /// CSS class and label.
    pub state: (&'static str, &'static str),
    /// Offered in addition to the generic node actions.
    pub actions: Vec<Action>,
}

#[derive(Clone, Copy)]
pub struct Lane {
    pub title: &'static str,
    /// Takes the cluster index, the scale and the time simulated so far.
    pub view: fn(Player, usize, Memo<Scale>, Memo<u64>) -> AnyView,
}

/// A collapsible panel.
pub struct Panel {
    /// Local storage key.
    pub name: &'static str,
    pub title: &'static str,
    /// Whether the panel is initially expanded.
    pub open: bool,
    pub view: fn(Player, RwSignal<Option<Notice>>) -> AnyView,
}

#[derive(Clone, Copy)]
pub struct Ground {
    pub player: Player,
    /// A non-interactive thumbnail without titles or labels.
    pub small: bool,
    /// The lab's clusters that fit on the stage.
    pub parties: Memo<Vec<usize>>,
    /// Bounds of all clusters, by cluster index.
    pub frames: Memo<Vec<Frame>>,
}

impl Ground {
    #[must_use]
    pub fn frame(self, party: usize) -> Memo<Frame> {
        let frames = self.frames;
        Memo::new(move |_| frames.with(|frames| frames.get(party).copied().unwrap_or_default()))
    }
}

/// A lab's contribution to the stage, back to front.
pub struct Layers {
    pub under: AnyView,
    pub drawing: AnyView,
    pub over: AnyView,
}

impl Default for Layers {
    fn default() -> Self {
        Self { under: ().into_any(), drawing: ().into_any(), over: ().into_any() }
    }
}
