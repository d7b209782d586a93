//! The interface between the application and the views of a lab: stage layers and panels.
//!
//! The application depends on no lab. Each lab's view crate instead exports a static [`LabUi`],
//! which overrides some fields of [`LabUi::DEFAULT`], and the entry point lists them in [`Labs`].
//! The application calls on the labs that the open scenario uses, and downloads those first. The
//! crate root defines the terms.

use crate::download::Download;
use crate::player::session::{NodeSnapshot, Session, Time};
use crate::player::{Player, SelectedItem};
use crate::views::action::ScenarioAction;
use crate::widgets::notice::Notice;
use leptos::prelude::*;
use shardlab_layout::comparison_spec::ComparisonSpec;
use shardlab_layout::point::{Rect, Size};
use shardlab_layout::timeline::TimeScale;
use shardlab_runtime::lab::{Registration, Registry};
use shardlab_runtime::scenario::required_labs;

/// The labs that the application offers, whether or not they have been downloaded yet.
pub struct Labs {
    /// The labs' simulation code, as opposed to their views.
    pub simulation_registry: Registry,
    /// In the order in which layers and panels appear.
    pub entries: &'static [&'static LabEntry],
}

/// A lab's metadata, which is available before its download.
pub struct LabEntry {
    /// The lab's entry in [`Labs::simulation_registry`].
    pub registration: Registration,
    /// Fetches the lab's simulation and views.
    pub download: Download,
    /// Fetches the lab's close-up and load picture, if they are large enough to load separately.
    pub pictures: Option<Download>,
    /// `None` until `download` has completed.
    pub views: fn() -> Option<&'static LabUi>,
    /// A line that declares a cluster of this lab, offered when the scenario has none.
    pub starter_declaration: &'static str,
}

impl LabEntry {
    /// The next file without which the lab cannot run: its own, and then any that it depends on.
    fn missing_download(&self) -> Option<Download> {
        let Some(views) = (self.views)() else { return Some(self.download) };
        views.download.and_then(Download::if_missing)
    }
}

impl Labs {
    /// The views of the lab with this index in `entries`. A lab that has not been downloaded
    /// contributes nothing. This is not reactive. A scenario comes to need another lab only through
    /// an edit, so read it in a closure that tracks the player's text.
    #[must_use]
    pub fn view(&self, index: usize) -> &'static LabUi {
        (self.entries[index].views)().unwrap_or(&LabUi::DEFAULT)
    }

    /// The [`view`](Self::view) of every lab, in the order of `entries`.
    pub fn views(&self) -> impl Iterator<Item = &'static LabUi> {
        (0..self.entries.len()).map(|index| self.view(index))
    }

    /// The indices of the labs that have been downloaded.
    #[must_use]
    pub fn loaded(&self) -> Vec<usize> {
        (0..self.entries.len()).filter(|index| (self.entries[*index].views)().is_some()).collect()
    }

    /// The views of the labs that a scenario uses.
    pub fn used_by(&self, session: &Session) -> impl Iterator<Item = &'static LabUi> {
        self.views().filter(|ui| ui.is_used_by(session))
    }

    /// The statements view, if one of the scenario's labs has it.
    #[must_use]
    pub fn statements_view(&self, session: &Session) -> Option<StatementsView> {
        self.used_by(session).find_map(|ui| ui.statements)
    }

    /// A download without which the scenario `text` cannot run, if one is still missing.
    #[must_use]
    pub fn missing_download(&self, text: &str) -> Option<Download> {
        self.required_by(text).find_map(LabEntry::missing_download)
    }

    /// A download without which the scenario `text` has no close-up, if one is still missing.
    #[must_use]
    pub fn missing_pictures(&self, text: &str) -> Option<Download> {
        self.required_by(text).find_map(|entry| entry.pictures?.if_missing())
    }

    fn required_by(&self, text: &str) -> impl Iterator<Item = &'static LabEntry> {
        let required = required_labs(self.simulation_registry, text);
        self.entries.iter().copied().filter(move |entry| required.contains(&&entry.registration))
    }

    /// Downloads whatever the scenario `text` still needs.
    ///
    /// # Errors
    /// Returns the message of the first download that fails.
    pub async fn load_for(&self, text: &str) -> Result<(), String> {
        while let Some(download) = self.missing_download(text) {
            download.run().await?;
        }
        Ok(())
    }
}

/// The labs that the application provides as context.
#[must_use]
pub fn use_labs() -> &'static Labs {
    expect_context()
}

/// Takes the sequence number of a send event, and returns a label for its message, or `None` if the
/// message is to be left out.
pub type MessageLabeler = fn(&Session, u32) -> Option<String>;

/// The views and UI settings that a lab contributes.
pub struct LabUi {
    /// Indices of the session's clusters that belong to this lab.
    pub clusters: fn(&Session) -> Vec<usize>,
    /// Called once per stage, even if the lab has no cluster, since an edit may add one.
    pub stage: fn(StageContext) -> StageLayers,
    /// Label of the button that switches the stage to this lab's drawing. Defaults to "Nodes".
    pub stage_label: Option<&'static str>,
    /// Whether to offer the Messages view even if no cluster holds keys.
    pub has_messages: bool,
    /// Makes the Messages view show a few labelled messages instead of many bare ones.
    pub message_label: Option<MessageLabeler>,
    /// Panels in the inspector.
    pub inspector_panels: &'static [Panel],
    /// Panels shown above the verdicts, which are the results of the scenario's `expect` lines.
    pub result_panels: &'static [Panel],
    /// The inspector for a selection, if this lab handles it.
    pub inspect: fn(Player, &SelectedItem) -> Option<AnyView>,
    /// A further section of the generic inspector for a message or an event, if this lab has one.
    pub message_details: fn(Player, &SelectedItem) -> Option<AnyView>,
    /// Returns `None` for nodes of other labs.
    pub node_details: fn(Player, &NodeSnapshot) -> Option<NodeDetails>,
    /// Rewords the actions whose consequence only the lab can tell, up to the frontier.
    pub narrate: fn(&Session) -> Vec<ActionWording>,
    /// When the user last started afresh within the run, if nothing has gone wrong since.
    pub clean_attempt_since: fn(&Session) -> Option<Time>,
    /// Charts in the results view.
    pub charts: fn(Player) -> AnyView,
    /// Metrics that the results view plots over time, besides those of client requests.
    pub time_series_metrics: &'static [PlottedMetric],
    /// Renders a cluster as an HTML "sheet" instead of an SVG drawing. Takes the cluster index and
    /// whether to render a thumbnail.
    pub sheet: Option<fn(Player, usize, bool) -> AnyView>,
    /// Renders only the picture of the cluster with this index, for the start page.
    pub picture: Option<fn(Player, usize) -> AnyView>,
    /// Renders the [close-up](crate::closeup) of the cluster with this index.
    pub closeup: Option<fn(Player, usize) -> AnyView>,
    /// Renders the load on the machines of the cluster with this index.
    pub load_picture: Option<fn(Player, usize) -> AnyView>,
    pub statements: Option<StatementsView>,
    /// Renders the objects that the lab's declarations introduce, which need no cluster. Takes
    /// whether to render a thumbnail.
    pub declaration_sheets: Option<fn(Player, bool) -> AnyView>,
    /// Shown when the run halts before an event so expensive that it would freeze the page.
    pub halted_view: Option<fn(Player) -> AnyView>,
    /// Clusters are whole systems: the results begin with a scorecard, and the stage shows one
    /// cluster at a time if there are more than [`MAX_STACKED_DESIGNS`].
    pub compares_designs: bool,
    /// A part of the lab's sheets that opens on demand.
    pub console: Option<Console>,
    /// A further file that the page fetches when a scenario first uses the lab.
    pub download: Option<Download>,
    /// The Program panel, which edits the source code in the scenario's blocks.
    pub program_panel: Option<fn(Player) -> AnyView>,
    /// Further sections of the settings form.
    pub builder: Option<fn(Player) -> AnyView>,
    /// The forms of the lab's parts, for a text other than the open scenario.
    pub part_forms: Option<fn(Player, PartDraft) -> AnyView>,
    /// An extra row of the playback timeline, drawn once for each of the lab's clusters.
    pub timeline_lane: Option<TimelineLane>,
    /// Suggested queries for the "Run until" field, most useful first.
    pub run_until_suggestions: &'static [&'static str],
    /// "Run until" plays the run up to the next event whose text matches a query. These queries,
    /// such as `leader`, match the event's kind instead, because unrelated events mention them too.
    pub run_until_event_kinds: &'static [&'static str],
    /// Whether to offer the tool that looks up which nodes own a key.
    pub supports_key_lookup: bool,
    /// Whether metrics default to their values at the playback position, not over the whole run.
    pub has_live_metrics: bool,
    /// The end of the scenario's set-up, which playback skips.
    pub setup_end: fn(&Session) -> Time,
    /// The metrics by which this lab's clusters are compared side by side. By default, clusters
    /// with a workload are compared by request latency.
    pub comparison: Option<&'static ComparisonSpec>,
}

impl LabUi {
    /// A lab that contributes nothing.
    pub const DEFAULT: Self = Self {
        clusters: |_| Vec::new(),
        stage: |_| StageLayers::default(),
        stage_label: None,
        has_messages: false,
        message_label: None,
        inspector_panels: &[],
        result_panels: &[],
        inspect: |_, _| None,
        message_details: |_, _| None,
        node_details: |_, _| None,
        narrate: |_| Vec::new(),
        clean_attempt_since: |_| None,
        charts: |_| ().into_any(),
        time_series_metrics: &[],
        sheet: None,
        picture: None,
        closeup: None,
        load_picture: None,
        statements: None,
        declaration_sheets: None,
        halted_view: None,
        console: None,
        download: None,
        program_panel: None,
        builder: None,
        part_forms: None,
        compares_designs: false,
        timeline_lane: None,
        run_until_suggestions: &[],
        run_until_event_kinds: &[],
        supports_key_lookup: false,
        has_live_metrics: false,
        setup_end: |_| Time::ZERO,
        comparison: None,
    };

    #[must_use]
    pub fn is_used_by(&self, session: &Session) -> bool {
        !(self.clusters)(session).is_empty()
    }
}

/// Scenario text that declares only a cluster and its parts, such as caches and consumers. Its
/// owner decides which edits are allowed, and how the text enters a run.
#[derive(Clone, Copy)]
pub struct PartDraft {
    pub text: Memo<String>,
    /// The initial statement of each kind of part that can be added.
    pub offers: StoredValue<Vec<String>>,
    /// Adopts the edited text, or explains why it is refused.
    pub submit: Callback<String, Result<(), String>>,
}

/// A lab's own entry in "What happened" for the request that was sent at the time `at`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActionWording {
    pub at: Time,
    pub title: String,
    pub sentence: String,
    /// The index of the color in which the lab draws the request's sender.
    pub hue: Option<usize>,
}

/// A metric for which `Session::series` has values, and the title of its chart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PlottedMetric {
    pub keyword: &'static str,
    pub title: &'static str,
}

/// The view of where the statements of a scenario go, and what they cost.
#[derive(Clone, Copy)]
pub struct StatementsView {
    pub view: fn(Player) -> AnyView,
    /// Whether the scenario is about its statements, and so opens on this view.
    pub opens_first: fn(&Session) -> bool,
}

/// A page provides this as context if it shows the result of a what-if, so that a view may open one.
#[derive(Clone, Copy)]
pub struct OffersWhatIf;

/// Describes a part of a sheet that the stage's toolbar opens and closes, so that the cluster has
/// the room until the user asks for more.
#[derive(Clone, Copy)]
pub struct Console {
    pub label: &'static str,
    /// Whether the scenario cannot be followed without the console.
    pub starts_open: fn(&Session) -> bool,
}

/// Whether the [`Console`] is open. A page that has a button for it provides this as context.
/// Elsewhere, as in a lesson, the console is always open.
#[derive(Clone, Copy)]
pub struct ConsoleOpen(pub RwSignal<bool>);

/// A place in the source code that a scenario embeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CodeLocation {
    /// The index among the scenario's blocks.
    pub block: usize,
    /// One-based, and relative to the block.
    pub line: u32,
    /// One-based.
    pub column: u32,
}

/// A page with a Program panel provides this as context. Setting it opens the panel at that place.
#[derive(Clone, Copy)]
pub struct RequestedCodeLocation(pub RwSignal<Option<CodeLocation>>);

/// Lab-specific additions to the node inspector.
#[derive(Clone, PartialEq)]
pub struct NodeDetails {
    pub status_badge: StatusBadge,
    /// Offered in addition to the generic node actions.
    pub actions: Vec<ScenarioAction>,
}

/// A node's status in a word or two, with the CSS class that colors it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StatusBadge {
    pub class: &'static str,
    pub label: &'static str,
}

/// A row that a lab adds to the playback timeline, such as Raft's leader terms.
#[derive(Clone, Copy)]
pub struct TimelineLane {
    pub title: &'static str,
    /// Takes the cluster index, the time-to-pixel scale and the microseconds simulated so far.
    pub view: fn(Player, usize, Memo<TimeScale>, Memo<u64>) -> AnyView,
}

/// A collapsible panel.
pub struct Panel {
    /// Identifies the panel in the browser's local storage.
    pub name: &'static str,
    pub title: &'static str,
    /// Whether the panel is initially expanded.
    pub initially_open: bool,
    /// Renders the contents, which may set the signal to show a message to the user.
    pub view: fn(Player, RwSignal<Option<Notice>>) -> AnyView,
}

/// The input from which a lab draws its clusters on the stage.
#[derive(Clone, Copy)]
pub struct StageContext {
    pub player: Player,
    /// A non-interactive thumbnail without titles or labels.
    pub thumbnail: bool,
    /// The lab's clusters that fit on the stage.
    pub clusters: Memo<Vec<usize>>,
    /// Bounds of all clusters, by cluster index.
    pub cluster_bounds: Memo<Vec<Rect>>,
    /// The size of the whole stage.
    pub size: Memo<Size>,
}

impl StageContext {
    /// The rectangle of the stage in which `cluster` is drawn.
    #[must_use]
    pub fn frame(self, cluster: usize) -> Memo<Rect> {
        let bounds = self.cluster_bounds;
        Memo::new(move |_| bounds.with(|bounds| bounds.get(cluster).copied().unwrap_or_default()))
    }
}

/// A lab's contribution to the stage, back to front.
pub struct StageLayers {
    /// The contents of the SVG element.
    pub drawing: AnyView,
    /// HTML in front of it, such as a lab's own controls.
    pub overlay: AnyView,
}

impl Default for StageLayers {
    fn default() -> Self {
        Self { drawing: ().into_any(), overlay: ().into_any() }
    }
}

/// The most clusters that the stage shows together if [`LabUi::compares_designs`] is set.
pub const MAX_STACKED_DESIGNS: usize = 2;
