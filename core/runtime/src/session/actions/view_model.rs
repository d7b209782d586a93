//! The actions of a run and their measured effects. [`super`] defines *action* and *window*.

use super::answers::PendingRequest;
use crate::client::Outcome;
use crate::lab::{DataCounts, GroupStatus};
use crate::scenario::Command;
use crate::session::TrafficPeriod;
use crate::session::run::ExecutionId;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};

/// The commands of one instant, and what followed them.
#[derive(Clone, Debug, PartialEq)]
pub struct ActionView {
    /// Counts from 1, and includes the actions that have been forgotten.
    pub number: u32,
    /// The number that the user sees. Unlike `number`, it does not advance for set-up.
    pub display_number: u32,
    /// Whether the action only prepares the scenario, and is therefore not shown.
    pub is_setup: bool,
    pub at: Time,
    /// Never empty.
    pub commands: Vec<ExecutedCommand>,
    /// Whether all commands are requests of a client, which leave the cluster as it is.
    pub is_request: bool,
    /// The end of the window so far.
    pub until: Time,
    /// Whether the window is still open.
    pub is_measuring: bool,
    /// Indexed by cluster.
    pub effects: Vec<ActionEffect>,
}

/// One command of an action.
#[derive(Clone, Debug, PartialEq)]
pub struct ExecutedCommand {
    pub command: Rc<Command>,
    /// The nodes for which each name in the command, such as `leader`, stood at the time.
    pub targets: BTreeMap<String, Vec<NodeId>>,
    /// Whether the command did nothing, as when it crashed a node that was already down.
    pub is_no_op: bool,
    /// The result of a client's request in each cluster that has answered.
    pub answers: BTreeMap<usize, Answer>,
    /// `None` for a fault that a nemesis drew during the run.
    pub(super) execution: Option<ExecutionId>,
    pub(super) pending: Vec<PendingRequest>,
}

impl ExecutedCommand {
    /// Whether an answer may still arrive, or replace one that reports a wait for a lock.
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        !self.pending.is_empty()
    }
}

/// The result of a client's request.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    pub at: Time,
    pub result: AnswerResult,
}

/// The contents of an [`Answer`].
#[derive(Clone, Debug, PartialEq)]
pub enum AnswerResult {
    KeyValue(Outcome),
    /// The result of a statement or a query, in the words of its lab.
    Described {
        text: String,
        has_failed: bool,
    },
}

/// The measurements of one cluster around an action. They say what happened, and leave it to the
/// reader to decide which differences exceed the noise.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ActionEffect {
    /// The cluster at the action, with the traffic of the one or two seconds before it.
    pub before: ClusterCondition,
    /// The cluster at the end of the window, with the traffic of at most its last two seconds.
    pub after: ClusterCondition,
    /// The traffic of the whole window.
    pub during: TrafficPeriod,
    /// The outages that began in the window. Each is followed to its end, even beyond the window.
    pub outages: Vec<LeaderOutage>,
    /// The outages that were already in progress at the action.
    pub inherited_outages: Vec<LeaderOutage>,
    /// The most transactions in doubt at once, sampled every 250 ms.
    pub peak_in_doubt: u64,
    /// When data last moved, to the next 250 ms.
    pub last_move_at: Option<Time>,
}

/// The state of a cluster at one time, and its traffic just before.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterCondition {
    pub traffic: TrafficPeriod,
    pub data: DataCounts,
    /// When a read last returned stale data.
    pub last_stale_read_at: Option<Time>,
    /// The nodes that are down or paused.
    pub stopped_nodes: Vec<NodeId>,
    /// Empty if the cluster does not use Raft.
    pub groups: Rc<[GroupStatus]>,
}

/// An interval in which a Raft group had no leader that could commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderOutage {
    /// The group just before the outage.
    pub group: GroupStatus,
    pub from: Time,
    /// `None` while the outage lasts.
    pub until: Option<Time>,
    /// The leader that ended the outage, which may be the old one.
    pub successor: Option<NodeId>,
}
