//! The interface between the runtime and the labs.
//!
//! A lab's crate implements [`Lab`] for a typed state machine and exports a [`Registration`]. The
//! runtime finds labs in a [`Registry`] and runs them through type-erased handles such as
//! [`Process`], so one scenario can mix several labs.
//!
//! # Terms
//!
//! The crate root defines the general terms, such as *lab*, *cluster* and *ledger*. This module
//! adds these:
//!
//! - A *cluster statement* is the scenario line that declares a cluster, such as `raft 3 nodes`.
//!   Parsing it yields the lab's *spec*, [`Lab::Spec`], and the [`CommonConfig`] that all labs
//!   share.
//! - A *hook* is a method by which a lab customizes the runtime. The spec implements most of them,
//!   through [`Setup`] and the traits in [`hooks`].
//! - A *process* is the state machine of one node.
//! - An *operation mode* is a choice of protocol for one client operation, such as `by lease`.
//! - A node's *short name*, such as `n1`, is unique in its cluster. Its *full name*, such as
//!   `a.n1`, adds the cluster's name if the scenario has several.
//! - A `KeywordDoc` pairs a keyword with one line of help.

mod admin;
mod capabilities;
mod cluster_view;
mod computed;
mod declarations;
mod definition;
mod effects;
mod erased;
mod explanation;
pub mod hooks;
mod invariants;
mod key_value;
mod lookahead;
pub mod metrics;
mod placement_view;
mod precompute;
pub mod read_cost;
mod registry;
pub mod setup;
pub mod shared_keywords;
pub mod strategy;

pub use admin::{AdminCommand, CommandGoal};
pub use capabilities::{BuiltinWorkload, Capabilities, ClusterNames, WallClockUse};
pub use cluster_view::{ClusterView, LabView};
pub use computed::ComputedInfo;
pub use declarations::{DeclarationInfo, Declarations};
pub use definition::{
    BugDoc, CommandOptions, Field, Formatters, Invariant, Lab, LabInfo, LabKind, Monitor, Observed,
    Trigger,
};
pub use effects::{
    DataCounts, EventEffect, GroupName, GroupStatus, QueryReport, QueryStage, ReplicaClaim,
    ReportedResult, RequestCounts, RequestGroup, StatementReport,
};
pub use erased::*;
pub use explanation::{ExplanationStep, TraceView};
pub use hooks::{
    AddressedCommand, ClusterSyntax, ClusterUsage, CommandHooks, CommandInfo, CommandKind,
    InspectionHooks, MetricHooks, MetricInput, OfferedLoad, ParsedCluster, ReferencedNodes,
};
pub use invariants::{
    CheckInput, Coverage, ErasedCheckInput, EventMeta, InvariantKind, MonitorResult, NoInvariant,
    NoMonitor, Observation, Unsettled,
};
pub use key_value::{DriftRange, KeyValueHooks, KeyValueInfo};
pub use lookahead::Lookahead;
pub use metrics::{Alert, AttemptOutcome, LeadershipChange, MetricSubject, MetricsCollector};
pub use placement_view::{
    ComputedMember, KeyLocation, MemberStatus, MemberView, PlacementView, StreamView,
};
pub use precompute::{Precomputation, PrecomputeHooks, WorkLimit};
pub use read_cost::{MessageRole, ReadAttribution, TimerRole};
pub(crate) use registry::ParsedCommand;
pub use registry::{Bug, Registration, Registry};
pub use setup::{
    BuildContext, Builder, ClientOperation, ClusterSpec, CommonConfig, JoiningNode,
    PlannedOperation, Setup, TopologyChange,
};

use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::hash::tagged;
use shardlab_base::number::pluralize;
use shardlab_storage::Batch;

/// Limit on a cluster's initial size, to keep the browser responsive.
pub const MAX_NODES: u64 = 1_000;

/// A trace event caused by a statement of the scenario (the script), not by a simulated node.
#[derive(Clone, Debug)]
pub enum ScriptEvent {
    /// Items preloaded onto the node.
    Loaded(Rc<Batch>),
    /// The result of an `explain` statement: its query reads `touched` of `total` partitions.
    Explained {
        touched: u32,
        total: u32,
        /// The pruning decisions, rendered as a tree.
        tree: Rc<str>,
    },
    /// Narration from a `caption` statement, shown during playback.
    Caption(Rc<str>),
    /// The scenario stopped the run here.
    Stopped,
}

// Implements `Hash` with fixed variant tags, so that trace hashes survive changes to the enum.
tagged!(ScriptEvent {
    4 Loaded(payload),
    15 Explained { touched, total, tree },
    16 Caption(payload),
    17 Stopped,
});

impl ScriptEvent {
    fn describe(&self) -> EventDescription {
        match self {
            Self::Loaded(batch) => {
                let text = format!("preloaded {}", pluralize(batch.items.len(), "key"));
                EventDescription::new(TimelineLane::Network, "loaded", text)
            }
            Self::Explained { tree, .. } => EventDescription::new(
                TimelineLane::Protocol,
                "explained",
                String::from(tree.trim_end()),
            ),
            Self::Caption(text) => {
                EventDescription::new(TimelineLane::Protocol, "caption", String::from(&**text))
            }
            Self::Stopped => EventDescription::new(
                TimelineLane::Protocol,
                "stopped",
                String::from("run stopped by the scenario"),
            ),
        }
    }

    fn marker(&self) -> TimelineMarker {
        match self {
            Self::Loaded(_) => TimelineMarker::Hidden,
            Self::Explained { .. } | Self::Caption(_) | Self::Stopped => TimelineMarker::Plain,
        }
    }
}
