//! An interactive simulation: open a scenario, seek through time, edit it and inspect its state.
//!
//! The source is parsed into a `Script`, which a `Timeline` simulates while recording the trace and
//! checkpoints. The *frontier* is the furthest state computed; the *view* is the state at the
//! playback position. Both are runs of the same script, so seeking backward restores a checkpoint
//! and replays from it. Every user action is an edit of the source.
//!
//! Invariant: a session has no UI dependency and no callback except the execution budget's clock.
//! `Session::revision` increases whenever a view model may have changed.

mod branch;
pub mod build;
pub mod column;
pub mod describe;
mod edit;
mod events;
pub mod fact;
pub mod family;
mod halt;
mod halves;
pub mod history;
pub mod judge;
pub mod key_cache;
pub mod measure;
mod metrics;
mod name;
pub mod number;
pub mod opening;
mod perform;
mod remarks;
pub mod run;
pub mod script;
pub mod shrink;
pub mod snapshot;
pub mod source;
pub mod start;
mod study;
mod terms;
pub mod timeline;
mod travel;
mod trouble;
mod verdicts;
mod whereis;

pub use crate::scenario::book::book_on;
pub use crate::scenario::parse::TEXT_MAX;
pub use crate::scenario::rewrite::{placing, with_line};
pub use crate::scenario::{Completion, Diagnostic, Edit, Interleavings, link_of};
pub use branch::{Compared, Comparison};
pub use column::{GroupFact, QueryFact, TableFact};
pub use edit::with_seed;
pub use fact::*;
pub use history::fact::{BARS_MAX, BarFact, HistoryFact};
pub use history::trial::{Trial, kinds as history_kinds};
pub use key_cache::Progress;
pub use number::Number;
pub use run::Truncation;
pub use shardlab_base::text::{BookEntry, Chapter, csv, quoted, spelled};
pub use shardlab_base::{Form, NodeId, Patience, Span, Time};
pub use shardlab_ids::{
    Kind as IdKind, Part as IdPart, Reading as IdReading, Unreadable as IdUnreadable,
    civil::text as moment_of, decode as decode_id,
};
pub use shardlab_placement::choice;
pub use source::FILE_KEYS_MAX;
pub use whereis::WhereFact;

use crate::lab::{Lab, Registry, Site, View};
use crate::scenario::{self, Scenario, When};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use history::Judged;
use key_cache::Filling;
use run::Run;
use script::Script;
use study::Study;
use timeline::Timeline;

/// A scenario's source, simulation and playback position.
#[derive(Clone, Debug)]
pub struct Session {
    text: String,
    script: Script,
    problems: Vec<Diagnostic>,
    timeline: Timeline,
    view: Run,
    revision: u64,
    past: Vec<String>,
    future: Vec<String>,
    branches: Vec<(String, String)>,
    /// Chart data, derived lazily from the trace.
    study: Study,
    /// Linearizability results, computed on demand after the run ends.
    judged: Option<Rc<Vec<Judged>>>,
    /// The linearizability check in progress.
    judging: Option<history::Judging>,
    /// Whether the UI has requested the check.
    judges: bool,
    /// Whether long work is split up so that the UI can render in between.
    stepwise: bool,
    /// Present until the key cache is complete.
    filling: Option<Filling>,
    /// A seek target that has not been reached yet.
    wanted: Option<Time>,
    /// The last seek target, if it lies beyond a halt.
    denied: Option<Time>,
}

/// Decodes a share link. Errors are `(recovered source, message)`.
pub fn text_of(link: &str) -> Result<String, (String, String)> {
    scenario::text_of(link).map_err(|error| (error.saved, error.message))
}

impl Session {
    /// The labs that the session was opened with.
    #[must_use]
    pub fn labs(&self) -> Registry {
        self.script.scenario.labs
    }

    /// The scenario with its schedule and input files.
    #[must_use]
    pub fn script(&self) -> &Script {
        &self.script
    }

    /// The trace and checkpoints computed so far.
    #[must_use]
    pub fn timeline(&self) -> &Timeline {
        &self.timeline
    }

    /// The simulation state at the current playback position.
    #[must_use]
    pub fn view(&self) -> &Run {
        &self.view
    }

    /// The scenario source.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    #[must_use]
    pub fn has_captions(&self) -> bool {
        self.scenario().statements.iter().any(|it| matches!(it.what, scenario::Command::Say(_)))
    }

    /// The first cluster or node named by a metric expectation.
    #[must_use]
    pub fn first_expected(&self) -> Option<&str> {
        self.scenario().expectations.iter().find_map(|it| match &it.claim {
            scenario::Claim::Measure { metric, .. } => metric.of.as_deref(),
            scenario::Claim::Law(..) => None,
        })
    }

    #[must_use]
    pub fn printed(&self) -> String {
        scenario::print(&self.script.scenario)
    }

    #[must_use]
    pub fn scenario(&self) -> &Scenario {
        &self.script.scenario
    }

    /// Errors and warnings from parsing and static checks.
    #[must_use]
    pub fn diagnostics(&self) -> Vec<Diagnostic> {
        self.problems.clone()
    }

    /// Files that the scenario loads but that have not been supplied.
    #[must_use]
    pub fn missing_files(&self) -> Vec<String> {
        source::missing(&self.script.scenario, &self.script.files)
    }

    /// The supplied input files.
    #[must_use]
    pub fn files(&self) -> Rc<source::Files> {
        self.script.files.clone()
    }

    /// Each `(file, column)` that the scenario loads but the supplied file lacks.
    #[must_use]
    pub fn missing_columns(&self) -> Vec<(String, String)> {
        source::missing_columns(&self.script.scenario, &self.script.files)
    }

    /// Cost estimates for the scenario's vertically partitioned tables.
    #[must_use]
    pub fn tables(&self) -> Vec<TableFact> {
        column::tables(&self.script)
    }

    /// Number of clusters whose keys are placed before the run starts.
    #[must_use]
    pub fn surveyed(&self) -> usize {
        key_cache::surveys(&self.script.scenario).count()
    }

    /// Locates `key` in each cluster at the playback position, and under real systems' hash
    /// functions.
    #[must_use]
    pub fn where_is(&self, key: &str) -> Vec<WhereFact> {
        whereis::where_is(&self.view, &self.script, key)
    }

    /// The title, or "Untitled".
    #[must_use]
    pub fn title(&self) -> String {
        match self.script.scenario.title.as_str() {
            "" => String::from("Untitled"),
            title => String::from(title),
        }
    }

    /// The scenario's one-line summary.
    #[must_use]
    pub fn summary(&self) -> String {
        self.script.scenario.summary.clone()
    }

    /// A share link that encodes the source.
    #[must_use]
    pub fn link(&self) -> String {
        link_of(&self.text)
    }

    #[must_use]
    pub fn link_with_seed(&self, seed: u64) -> String {
        link_of(&self.text_with_seed(seed))
    }

    /// The state at the playback position.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot {
        snapshot::snapshot(&self.view, &self.script)
    }

    /// In-flight messages without payloads. Cheaper than `snapshot` when there are many.
    #[must_use]
    pub fn paths(&self) -> Vec<PathFact> {
        snapshot::paths(&self.view)
    }

    /// Indexes of the clusters of lab `P`.
    #[must_use]
    pub fn of<P: Lab>(&self) -> Vec<usize> {
        let scenario = &self.script.scenario;
        let all = 0..scenario.parties().count();
        all.filter(|at| scenario.party(*at).is_some_and(|spec| spec.kind.get::<P>().is_some()))
            .collect()
    }

    /// One cluster at the playback position, typed as lab `P`.
    #[must_use]
    pub fn site<P: Lab>(&self, party: usize) -> Site<'_, P> {
        Site::new(&self.view.world, &self.view.nodes, party)
    }

    /// The clusters of lab `P` with their metrics, at the playback position.
    pub fn views<P: Lab>(&self) -> impl Iterator<Item = View<'_, P>> {
        self.views_of(&self.view)
    }

    /// Like `views`, but at the frontier.
    pub fn final_views<P: Lab>(&self) -> impl Iterator<Item = View<'_, P>> {
        self.views_of(self.timeline.front())
    }

    /// The current state of one cluster, or `None` if it belongs to another lab.
    #[must_use]
    pub fn cluster_view<P: Lab>(&self, cluster: usize) -> Option<View<'_, P>> {
        self.views().nth(self.of::<P>().iter().position(|index| *index == cluster)?)
    }

    fn views_of<'s, P: Lab>(&'s self, run: &'s Run) -> impl Iterator<Item = View<'s, P>> {
        let Run { world, nodes, measures, .. } = run;
        self.of::<P>().into_iter().filter_map(move |at| {
            let (spec, measures) = (self.script.scenario.party(at)?, measures.clusters().get(at)?);
            Some(View { site: Site::new(world, nodes, at), spec, measures })
        })
    }

    /// The clusters of lab `P` at the playback position.
    pub fn sites<P: Lab>(&self) -> impl Iterator<Item = Site<'_, P>> {
        let (world, nodes) = (&self.view.world, &self.view.nodes);
        self.of::<P>().into_iter().map(move |party| Site::new(world, nodes, party))
    }

    /// Up to `limit` keys with their replicas, sampled evenly in ring order.
    #[must_use]
    pub fn keys(&self, cluster: u32, most: usize) -> Vec<KeyFact> {
        snapshot::keys(&self.view, cluster as usize, most)
    }

    /// Key counts in `buckets` equal arcs of the ring.
    #[must_use]
    pub fn density(&self, cluster: u32, stretches: usize) -> Vec<u32> {
        let measures = self.view.measures.clusters().get(cluster as usize);
        measures.map(|measures| measures.common.ledger.density(stretches)).unwrap_or_default()
    }

    #[must_use]
    pub fn name(&self, node: NodeId) -> String {
        self.timeline.front().nodes.name(node)
    }

    /// Syntax highlighting as `(start, end, token class)`.
    #[must_use]
    pub fn highlight(&self, text: &str) -> Vec<(u32, u32, &'static str)> {
        scenario::highlight(self.labs(), text)
    }

    /// Completions at byte offset `cursor`.
    #[must_use]
    pub fn complete(&self, text: &str, cursor: u32) -> Vec<Completion> {
        scenario::complete(self.labs(), text, cursor)
    }

    /// One-based line of the last scheduled statement up to the playback position.
    #[must_use]
    pub fn line_at_now(&self) -> Option<u32> {
        let happened = self.script.schedule.partition_point(|due| due.at <= self.now());
        let timed = happened.checked_sub(1).and_then(|at| self.script.schedule.get(at));
        let last = timed.and_then(|due| self.script.statement(due.statement))?;
        (!matches!(last.when, When::Start)).then_some(last.line)
    }
}
