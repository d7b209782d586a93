//! An interactive simulation: open a scenario, seek through time, edit it and inspect its state.
//!
//! A simulation only runs forward, but a user wants to scrub back and forth as in a video. A
//! [`Session`] therefore holds up to two instances of it. The *frontier* is the furthest state, and
//! records the trace and occasional *checkpoints*, which are copies of its state. The *view* is the
//! instance at the playback position, or *playhead*. To seek backward, the view restores an earlier
//! checkpoint and replays from there, which gives the same events because runs are deterministic.
//! When the playhead is at the frontier, which is called the *live edge*, one instance serves as both.
//!
//! Every user action is an edit of the scenario's text. For example, crashing n3 at 2.4 s inserts
//! `at 2.4s crash n3`. The session keeps what it has computed before that time, and recomputes the
//! rest.
//!
//! Invariant: a session does not depend on the UI, and calls into it only to check the execution
//! budget. The UI instead polls [`Session::revision`], which increases whenever its data may have
//! changed. That data has types named `...View`, which are unrelated to the view above.
//!
//! # Terms
//!
//! The [crate root](crate) defines the terms that the whole runtime shares. Sessions add these:
//!
//! - A [`Script`] is a scenario compiled for execution, and a [`Run`] is one state of that
//!   execution. `run.world` is the simulator, and a parameter named `out` collects its events.
//! - A statement is *timed* (`at`, `every`), a *trigger* that waits for an event (`when`), or
//!   *untimed*, in which case it runs at the start.
//! - [`crate::lab`] defines a node's *short name* (`n1`) and *full name* (`a.n1`). A name in a
//!   statement may stand for several nodes, such as a rack, or `n1` in every cluster.
//! - *Work units* estimate the computation that an event count misses, such as placing keys.
//! - An *incremental* session divides long work into steps, between which the page can render.
//! - The *execution budget* limits the wall-clock time of one event. The run *halts* before an
//!   event that exceeds it, until the user lifts the limit.
//! - An *endless* run has `end never`, and is simulated only as far as it is played.
//! - A run is *truncated* if a limit on its events or work units ends it early for good.
//! - A *lane* is a row of the page's timeline, and a *marker* is a labelled point in a lane.

mod actions;
mod activity;
pub mod benchmark;
pub mod build;
mod client_trouble;
pub mod comparison;
pub mod describe;
mod edit;
mod events;
mod evidence;
mod execute;
pub mod expectations;
mod fault_intervals;
mod halt;
mod hardware_fault;
pub mod history;
mod key_lookup;
pub mod key_source;
pub mod lifecycle;
mod limits;
mod markers;
pub mod metric_source;
mod metrics;
mod name;
mod planned_operations;
mod playback;
pub mod precomputed;
pub mod probe;
pub(crate) mod recovery;
mod repair;
mod round_trip;
pub mod run;
mod schedule;
pub mod script;
pub mod shrink;
pub mod snapshot;
pub mod startup;
mod stream;
pub mod sweep;
mod terms;
pub(crate) mod time_series;
pub mod timeline;
mod verdicts;
pub mod view_model;
mod warnings;

pub use crate::scenario::parse::MAX_SOURCE_BYTES;
pub use crate::scenario::reference::search_reference;
pub use crate::scenario::rewrite::append_line;
pub use crate::scenario::what_if::{EarlierAction, WhatIf};
pub use crate::scenario::{
    Completion, Diagnostic, Edit, Interleavings, LinkError, decode_link, encode_link,
};
pub use actions::view_model::{
    ActionEffect, ActionView, Answer, AnswerResult, ClusterCondition, ExecutedCommand, LeaderOutage,
};
pub use activity::{ActivityBucket, ActivityView, MachineLoad, TrafficPeriod};
pub use client_trouble::{ClientTrouble, TroubleCounts};
pub use edit::{PlannedStatement, with_seed};
pub use evidence::Measurement;
pub use hardware_fault::HardwareFault;
pub use history::consistency::{ConsistencyView, Linearizability};
pub use history::file_check::{HistoryFileCheck, format_names as history_format_names};
pub use history::view_model::{
    HistoryBarView, HistoryKeyView, MAX_HISTORY_BARS, OperationHistoryView,
};
pub use key_lookup::{ClusterLocation, KeyLookupView};
pub use key_source::{MAX_FILE_KEYS, MissingColumn};
pub use limits::{BATCH_EVENT_BUDGET, Limits, MemoryBudget, MemoryPause};
pub use metric_source::Number;
pub use precomputed::Progress;
pub use run::Truncation;
pub use shardlab_base::text::{ReferenceEntry, ReferenceSection, csv, quote_if_needed, quoted};
pub use shardlab_base::{Duration, ExecutionBudget, MessageClass, NodeId, Time};
pub use stream::{EventStream, StreamStatus};
pub use timeline::TraceReader;
pub use view_model::*;

use crate::lab::{ClusterView, Lab, LabView, Registry, Setup};
use crate::scenario::{self, Scenario, When};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::RefCell;
use history::CheckedHistory;
use precomputed::Precomputed;
use run::Run;
use script::Script;
use shardlab_base::NodeTable;
use timeline::Timeline;

/// A scenario's source, simulation and playback position.
#[derive(Clone, Debug)]
pub struct Session {
    text: String,
    script: Script,
    diagnostics: Vec<Diagnostic>,
    timeline: Timeline,
    /// The simulation state at the playback position, or `None` if that is the frontier.
    view: Option<Run>,
    revision: u64,
    /// Earlier versions of `text`, oldest first.
    undo_stack: Vec<String>,
    redo_stack: Vec<String>,
    /// Linearizability results, computed on demand after the run ends.
    checked_histories: Option<Vec<CheckedHistory>>,
    live_verdicts: RefCell<Option<verdicts::LiveVerdicts>>,
    /// The linearizability check in progress.
    history_checker: Option<history::HistoryChecker>,
    /// Whether long work is split up so that the UI can render in between.
    incremental: bool,
    /// The labs' work before the run, while it is unfinished. It then moves into `script`.
    pending_precomputation: Option<Precomputed>,
    /// A seek target that has not been reached yet.
    pending_seek: Option<Time>,
    /// Where the replay toward `pending_seek` began, from which its progress is measured.
    seek_origin: Time,
    /// The last seek target, if the run halted before it at an event that took too long to compute.
    seek_beyond_halt: Option<Time>,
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
    pub fn playback_run(&self) -> &Run {
        self.view.as_ref().unwrap_or_else(|| self.timeline.frontier())
    }

    /// The scenario source.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Whether the scenario has `caption` statements, which narrate the run during playback.
    #[must_use]
    pub fn has_captions(&self) -> bool {
        let mut statements = self.scenario().statements.iter();
        statements.any(|statement| matches!(statement.command, scenario::Command::Caption(_)))
    }

    /// The source as reprinted from the parsed scenario, in the standard format.
    #[must_use]
    pub fn canonical_text(&self) -> String {
        scenario::print(&self.script.scenario)
    }

    #[must_use]
    pub fn scenario(&self) -> &Scenario {
        &self.script.scenario
    }

    /// Errors and warnings from parsing and static checks.
    #[must_use]
    pub fn diagnostics(&self) -> Vec<Diagnostic> {
        self.diagnostics.clone()
    }

    /// Files that the scenario loads but that have not been supplied.
    #[must_use]
    pub fn missing_files(&self) -> Vec<String> {
        key_source::missing_files(&self.script.scenario, &self.script.files)
    }

    /// The supplied input files.
    #[must_use]
    pub fn files(&self) -> Rc<key_source::Files> {
        self.script.files.clone()
    }

    /// The columns that the scenario loads but the supplied files lack.
    #[must_use]
    pub fn missing_columns(&self) -> Vec<MissingColumn> {
        key_source::missing_columns(&self.script.scenario, &self.script.files)
    }

    /// Locates `key` in each cluster at the playback position. For comparison, also reports where
    /// the hash functions of real databases would put it.
    #[must_use]
    pub fn locate_key(&self, key: &str) -> Vec<KeyLookupView> {
        key_lookup::locate_key(self.playback_run(), &self.script, key)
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
    pub fn share_link(&self) -> String {
        encode_link(&self.text)
    }

    /// The state at the playback position.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot {
        snapshot::snapshot(self.playback_run(), &self.script)
    }

    /// Indexes of the clusters of lab `L`.
    #[must_use]
    pub fn clusters_of<L: Lab>(&self) -> Vec<usize> {
        let scenario = &self.script.scenario;
        let all = 0..scenario.cluster_names().count();
        all.filter(|index| {
            scenario.cluster(*index).is_some_and(|spec| spec.lab_spec.get::<L>().is_some())
        })
        .collect()
    }

    /// The nodes of the cluster with this index at the playback position, as processes of lab `L`.
    #[must_use]
    pub fn cluster_nodes<L: Lab>(&self, cluster: usize) -> ClusterView<'_, L> {
        ClusterView::new(&self.playback_run().world, &self.playback_run().nodes, cluster)
    }

    /// The state that a cluster of lab `L` keeps outside its nodes, at the playback position.
    #[must_use]
    pub fn cluster_state<L: Lab>(&self, cluster: usize) -> Option<&<L::Spec as Setup>::Built> {
        self.playback_run().clusters.get(cluster)?.get::<L>()
    }

    /// The clusters of lab `L` with their metrics, at the playback position.
    pub fn lab_views<L: Lab>(&self) -> impl Iterator<Item = LabView<'_, L>> {
        self.views_of(self.playback_run())
    }

    /// Like `lab_views`, but at the frontier, which is the final state once the run has finished.
    pub fn final_lab_views<L: Lab>(&self) -> impl Iterator<Item = LabView<'_, L>> {
        self.views_of(self.timeline.frontier())
    }

    /// The current state of one cluster, or `None` if it belongs to another lab.
    #[must_use]
    pub fn lab_view<L: Lab>(&self, cluster: usize) -> Option<LabView<'_, L>> {
        let position_in_lab = self.clusters_of::<L>().iter().position(|index| *index == cluster)?;
        self.lab_views().nth(position_in_lab)
    }

    /// The message of lab `L` that event `send_seq` sent, while it is in flight.
    #[must_use]
    pub fn message_in_flight<L: Lab>(&self, send_seq: u32) -> Option<&L::Message> {
        let mut in_flight = self.playback_run().world.in_flight();
        in_flight.find(|envelope| envelope.send_seq == send_seq)?.message.get::<L>()
    }

    fn views_of<'s, L: Lab>(&'s self, run: &'s Run) -> impl Iterator<Item = LabView<'s, L>> {
        let Run { world, nodes, metrics, .. } = run;
        self.clusters_of::<L>().into_iter().filter_map(move |index| {
            let spec = self.script.scenario.cluster(index)?;
            let metrics = metrics.clusters().get(index)?;
            Some(LabView { cluster: ClusterView::new(world, nodes, index), spec, metrics })
        })
    }

    /// Like `cluster_nodes`, for every cluster of lab `L`.
    pub fn lab_clusters<L: Lab>(&self) -> impl Iterator<Item = ClusterView<'_, L>> {
        let (world, nodes) = (&self.playback_run().world, &self.playback_run().nodes);
        self.clusters_of::<L>()
            .into_iter()
            .map(move |cluster| ClusterView::new(world, nodes, cluster))
    }

    /// The node's name in the scenario, such as `n1`.
    #[must_use]
    pub fn node_name(&self, node: NodeId) -> String {
        self.timeline.frontier().nodes.name(node)
    }

    /// The names, clusters and roles of all nodes up to the frontier.
    #[must_use]
    pub fn node_table(&self) -> &NodeTable {
        &self.timeline.frontier().nodes
    }

    /// The syntax highlighting of `text`, in source order.
    #[must_use]
    pub fn highlight(&self, text: &str) -> Vec<scenario::Highlight> {
        scenario::highlight(self.labs(), text)
    }

    /// Completions at byte offset `cursor`.
    #[must_use]
    pub fn complete(&self, text: &str, cursor: u32) -> Vec<Completion> {
        scenario::complete(self.labs(), text, cursor)
    }

    /// One-based line of the last scheduled statement up to the playback position. `None` if that
    /// statement has no time of its own and ran at the start.
    #[must_use]
    pub fn current_line(&self) -> Option<u32> {
        let last_scheduled = self.script.schedule.last_until(self.now())?;
        let last = self.script.statement(last_scheduled.statement)?;
        (!matches!(last.when, When::Start)).then_some(last.line)
    }
}
