//! A run for a screen: open a text, move through time, act, look.
//!
//! ```text
//! text ─parse─▶ script ─▶ timeline (trace, checkpoints, front) ─▶ facts
//!                              ▲                    │
//!                      view: a run at some moment ◀─┘ seek, step, advance
//! ```
//!
//! The *front* is the furthest moment that has been worked out; the *view* is the moment that is
//! looked at. Both are runs of the same script, so looking back costs a checkpoint and a short walk.
//! Every change is a change of the text: [`Session::act`] writes a statement at the present moment.
//!
//! **Invariant:** a session knows no screen, no signal, and no callback but the clock of who waits for it. [`Session::revision`] goes up
//! whenever a fact may have changed.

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

/// A text and its run.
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
    /// What charts show, as far as it has been read off the trace.
    study: Study,
    /// What the clients saw, judged when somebody asks after the run has ended.
    judged: Option<Rc<Vec<Judged>>>,
    /// What is still being judged.
    judging: Option<history::Judging>,
    /// True once a screen has asked for it.
    judges: bool,
    /// Whether long work is done in steps, between which a screen can be drawn.
    stepwise: bool,
    /// What is made ready for the run, if that is not done yet.
    filling: Option<Filling>,
    /// The moment to go to, if it is not reached yet.
    wanted: Option<Time>,
    /// The moment that was asked for last, if it lies behind a halt.
    denied: Option<Time>,
}

/// The text that a link carries, or what can be saved of it and what is wrong.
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

    /// The text.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Whether the text says captions.
    #[must_use]
    pub fn has_captions(&self) -> bool {
        self.scenario().statements.iter().any(|it| matches!(it.what, scenario::Command::Say(_)))
    }

    /// The first party or node of which the text expects a number.
    #[must_use]
    pub fn first_expected(&self) -> Option<&str> {
        self.scenario().expectations.iter().find_map(|it| match &it.claim {
            scenario::Claim::Measure { metric, .. } => metric.of.as_deref(),
            scenario::Claim::Law(..) => None,
        })
    }

    /// The text in its canonical form.
    #[must_use]
    pub fn printed(&self) -> String {
        scenario::print(&self.script.scenario)
    }

    /// What was understood.
    #[must_use]
    pub fn scenario(&self) -> &Scenario {
        &self.script.scenario
    }

    /// What was not understood.
    #[must_use]
    pub fn diagnostics(&self) -> Vec<Diagnostic> {
        self.problems.clone()
    }

    /// Files that the text reads and that were not given.
    #[must_use]
    pub fn missing_files(&self) -> Vec<String> {
        source::missing(&self.script.scenario, &self.script.files)
    }

    /// The files that were given, by name.
    #[must_use]
    pub fn files(&self) -> Rc<source::Files> {
        self.script.files.clone()
    }

    /// Files that are there, each with a column that the text names and that has nothing in it.
    #[must_use]
    pub fn missing_columns(&self) -> Vec<(String, String)> {
        source::missing_columns(&self.script.scenario, &self.script.files)
    }

    /// The tables whose columns are weighed on paper.
    #[must_use]
    pub fn tables(&self) -> Vec<TableFact> {
        column::tables(&self.script)
    }

    /// How many parties have all of their keys placed before the run begins.
    #[must_use]
    pub fn surveyed(&self) -> usize {
        key_cache::surveys(&self.script.scenario).count()
    }

    /// Where a key goes at this moment: in every cluster, and by the rules of products.
    #[must_use]
    pub fn where_is(&self, key: &str) -> Vec<WhereFact> {
        whereis::where_is(&self.view, &self.script, key)
    }

    /// The title, or a stand-in.
    #[must_use]
    pub fn title(&self) -> String {
        match self.script.scenario.title.as_str() {
            "" => String::from("Untitled"),
            title => String::from(title),
        }
    }

    /// What the scenario shows, in a line.
    #[must_use]
    pub fn summary(&self) -> String {
        self.script.scenario.summary.clone()
    }

    /// The link that carries the text.
    #[must_use]
    pub fn link(&self) -> String {
        link_of(&self.text)
    }

    /// The link that carries the text with another seed.
    #[must_use]
    pub fn link_with_seed(&self, seed: u64) -> String {
        link_of(&self.text_with_seed(seed))
    }

    // --- Facts -----------------------------------------------------------------------------------

    /// The facts of the moment.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot {
        snapshot::snapshot(&self.view, &self.script)
    }

    /// Where the messages on their way are at this moment, for who draws a great many of them.
    #[must_use]
    pub fn paths(&self) -> Vec<PathFact> {
        snapshot::paths(&self.view)
    }

    /// The places of the parties whose nodes are such machines.
    #[must_use]
    pub fn of<P: Lab>(&self) -> Vec<usize> {
        let scenario = &self.script.scenario;
        let all = 0..scenario.parties().count();
        all.filter(|at| scenario.party(*at).is_some_and(|spec| spec.kind.get::<P>().is_some()))
            .collect()
    }

    /// The party of that number, at the moment, as one with such machines.
    #[must_use]
    pub fn site<P: Lab>(&self, party: usize) -> Site<'_, P> {
        Site::new(&self.view.world, &self.view.nodes, party)
    }

    /// The parties with such machines, at the moment, with what was counted of them.
    pub fn views<P: Lab>(&self) -> impl Iterator<Item = View<'_, P>> {
        self.views_of(&self.view)
    }

    /// The same at the furthest moment that is known.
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

    /// The parties whose nodes are such machines, at the moment.
    pub fn sites<P: Lab>(&self) -> impl Iterator<Item = Site<'_, P>> {
        let (world, nodes) = (&self.view.world, &self.view.nodes);
        self.of::<P>().into_iter().map(move |party| Site::new(world, nodes, party))
    }

    /// Up to so many keys of a cluster with their holders, evenly picked along the circle.
    #[must_use]
    pub fn keys(&self, cluster: u32, most: usize) -> Vec<KeyFact> {
        snapshot::keys(&self.view, cluster as usize, most)
    }

    /// How many keys lie in each of so many equal stretches of the circle.
    #[must_use]
    pub fn density(&self, cluster: u32, stretches: usize) -> Vec<u32> {
        let measures = self.view.measures.clusters().get(cluster as usize);
        measures.map(|measures| measures.common.ledger.density(stretches)).unwrap_or_default()
    }

    /// The name of a node.
    #[must_use]
    pub fn name(&self, node: NodeId) -> String {
        self.timeline.front().nodes.name(node)
    }

    // --- The editor ------------------------------------------------------------------------------

    /// The kinds of the words of a text.
    #[must_use]
    pub fn highlight(&self, text: &str) -> Vec<(u32, u32, &'static str)> {
        scenario::highlight(self.labs(), text)
    }

    /// Words that could stand at a place of a text.
    #[must_use]
    pub fn complete(&self, text: &str, cursor: u32) -> Vec<Completion> {
        scenario::complete(self.labs(), text, cursor)
    }

    /// The line of the last statement that has happened, from one.
    #[must_use]
    pub fn line_at_now(&self) -> Option<u32> {
        let happened = self.script.schedule.partition_point(|due| due.at <= self.now());
        let timed = happened.checked_sub(1).and_then(|at| self.script.schedule.get(at));
        let last = timed.and_then(|due| self.script.statement(due.statement))?;
        (!matches!(last.when, When::Start)).then_some(last.line)
    }
}
