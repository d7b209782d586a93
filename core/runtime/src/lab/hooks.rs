//! The traits that a lab's spec implements in addition to [`Setup`], one per responsibility. Only
//! [`ClusterSyntax::parse`] has no default, so a lab implements just the hooks that it needs.
//!
//! The terms are defined in [`super`]. In the signatures, `Self::Process` is the state machine of
//! one node, and `Self::Built` is the cluster's state outside its nodes.

use super::{
    Bug, Builder, ClusterSpec, ClusterView, CommandGoal, CommonConfig, DriftRange, GroupStatus,
    KeyLocation, Lab, ScriptEvent, Setup,
};
use crate::client::metrics::CompletedOp;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::machine::Machine;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::{KeywordDoc, ReferenceSection};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sim::Fault;

/// The node names among a command's arguments.
#[derive(Clone, Debug, Default)]
pub struct ReferencedNodes<'c> {
    pub names: Vec<&'c str>,
    /// Whether a name must denote exactly one node. Otherwise it may denote a set, such as a rack.
    pub requires_single_node: bool,
}

impl<'c> ReferencedNodes<'c> {
    /// One argument that must name exactly one node.
    #[must_use]
    pub fn single(name: &'c str) -> Self {
        Self { names: Vec::from([name]), requires_single_node: true }
    }
}

/// The contents of a cluster statement after its keyword and name.
#[derive(Clone, Debug)]
pub struct ParsedCluster<S> {
    /// The lab's own options.
    pub spec: S,
    /// The options that all labs share.
    pub common: CommonConfig,
}

/// One way in which a scenario uses a cluster with the spec `S`. An usage_warning to it is an error,
/// unless the variant says otherwise.
pub enum ClusterUsage<'a, S: Setup> {
    /// The cluster is declared after these others of its lab, with which it may share a limit.
    Alongside(&'a [&'a S]),
    /// The cluster runs with these planted bugs, or with none. A lab objects to unsafe options,
    /// such as an overlong lease, unless a bug shows that the scenario intends them.
    WithBugs(&'a [Bug]),
    /// The cluster receives a command, which its options may rule out.
    Command(&'a S::Command),
    /// A command follows those that may run before it. For example, a change needs something to
    /// change.
    Sequence { command: &'a S::Command, earlier: Box<dyn Iterator<Item = &'a S::Command> + 'a> },
    /// A client's operation asks for this mode.
    Mode(S::Mode),
    /// The clocks drift, in a scenario whose operations ask for `modes`. An usage_warning is a warning.
    Drift { drift: DriftRange, modes: &'a [S::Mode] },
}

/// Parses, validates and documents the cluster statement.
pub trait ClusterSyntax: Setup {
    /// Parses the cluster statement after its keyword and name.
    fn parse(keyword: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>>;

    /// Editor completions for a cluster statement that begins with `words`. Empty if no specific
    /// keyword is required next, so that any of the cluster's options may follow.
    fn completions(_words: &[&str]) -> Vec<KeywordDoc> {
        Vec::new()
    }

    /// Additional chapters of the language reference.
    fn reference_sections() -> Vec<ReferenceSection> {
        Vec::new()
    }

    /// The reason why this cluster cannot be used in the given way, if any. The parser asks before
    /// the run, and reports the answer at the line that is responsible.
    fn usage_warning(&self, _usage: ClusterUsage<'_, Self>) -> Option<String> {
        None
    }
}

/// How the runtime carries out a lab's command, and what the command's target nodes mean.
#[derive(Clone, Copy, Debug, Default)]
pub enum CommandKind {
    /// Sends a request to each target node or, without targets, to every node of the cluster.
    #[default]
    Request,
    /// Adds the targets to the cluster. Like the nodes of a `join`, other statements can name them.
    AddNodes,
    /// Injects a fault by altering an in-flight message. The two targets are its sender and its
    /// receiver.
    EditMessage {
        /// Which of the link's in-flight messages: 1 is the next to arrive.
        arrival_rank: u32,
    },
    /// Records a trace event about each cluster and changes nothing. The event depends only on the
    /// cluster's statement, so the command also works on the clusters of other labs.
    Report {
        applies_to: fn(&ClusterSpec) -> bool,
        /// The advice to give if the command applies to none of the clusters that it addresses.
        advice: &'static str,
    },
}

/// What the runtime needs to know about a lab's command. The default describes a plain request.
#[derive(Clone, Debug, Default)]
pub struct CommandInfo<'c> {
    /// Selects the hook that carries the command out: `command_request`, `add_node`, `edit_message`
    /// or `report`.
    pub kind: CommandKind,
    /// The command is an operator's intervention, such as a change of membership, rather than a
    /// client's work. The cluster needs time to settle after one, as it does after a fault, so the
    /// deadline of `eventually` counts from it.
    pub is_intervention: bool,
    /// The command's request holds all settings of a workload that is declared with its cluster.
    /// A crash loses them, so a node receives its latest such request again when it restarts.
    pub replaces_workload: bool,
    /// The command names all members, and so overrides every earlier `join` and `leave`.
    pub replaces_membership: bool,
    /// How long the command keeps running, if it says so. Postpones the default end of the run.
    pub duration: Option<Duration>,
    /// The load that the command's workload offers from then on. `change-workload` must accept a
    /// rate if this can be one, because a nemesis sends it that command for a burst.
    pub offered_load: OfferedLoad,
    /// The client session that runs the command, such as `t1` in `t1: commit`. Unless the scenario
    /// gives a time, such a command runs one second after the previous one of any session.
    pub session: Option<&'c str>,
    /// The SQL that the session runs, if any.
    pub sql: Option<&'c str>,
    /// The session's step alters tables or their placement, rather than rows.
    pub changes_schema: bool,
    /// The command is a read outside any session, whose result `EventEffect::query` reports.
    pub is_query: bool,
    /// Names that the command introduces, other than nodes, such as that of an inserted row.
    pub declared_objects: Vec<&'c str>,
    /// The node names among the command's arguments, which the parser checks.
    pub referenced_nodes: ReferencedNodes<'c>,
}

/// The effect of a command on the rate at which a lab's own workload sends requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OfferedLoad {
    #[default]
    Unchanged,
    /// Requests per second, in millionths.
    Rate(u64),
    /// The workload stops, or runs in a closed loop.
    NoRate,
}

impl From<Option<u64>> for OfferedLoad {
    fn from(rate_millionths: Option<u64>) -> Self {
        rate_millionths.map_or(Self::NoRate, Self::Rate)
    }
}

/// One of a lab's own commands, with the nodes that it addresses.
#[derive(Clone, Debug)]
pub struct AddressedCommand<C> {
    /// The names of nodes or node sets. Their meaning depends on the [`CommandKind`].
    pub targets: Vec<String>,
    pub command: C,
}

impl<C> AddressedCommand<C> {
    /// A command that names no targets. As a request, it is offered to every node of the cluster.
    #[must_use]
    pub fn untargeted(command: C) -> Self {
        Self { targets: Vec::new(), command }
    }
}

/// Parses, analyzes and dispatches a lab's own scenario commands.
pub trait CommandHooks: Setup {
    /// Parses a command after its keyword.
    fn parse_command(
        keyword: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<Self::Command>> {
        reader.fail(alloc::format!("unknown command `{keyword}`"))
    }

    /// The properties by which the runtime checks, schedules and dispatches the command.
    fn describe_command(_command: &Self::Command) -> CommandInfo<'_> {
        CommandInfo::default()
    }

    /// Translates a command into a request; `None` if it does not apply to the node.
    ///
    /// Called once per command and node, even if the node is down. State kept between calls belongs
    /// in `Built`, which is restored along with the nodes when the run is rewound.
    fn command_request(
        _command: &Self::Command,
        _built: &mut Self::Built,
        _cluster: ClusterView<'_, Self::Process>,
        _node: NodeId,
    ) -> Option<<Self::Process as Machine>::Request> {
        None
    }

    /// Adds the node for a command of the kind [`CommandKind::AddNodes`]. Its short name lacks the
    /// cluster: `n1`, not `a.n1`.
    fn add_node(
        &self,
        _command: &Self::Command,
        _short_name: &str,
        _built: &Self::Built,
        _builder: &mut Builder<'_, Self::Process>,
    ) {
    }

    /// The message that replaces `message`, for a command of the kind [`CommandKind::EditMessage`].
    /// Returns `None` if the edit does not apply to it.
    fn edit_message(
        _command: &Self::Command,
        _message: &<Self::Process as Machine>::Message,
    ) -> Option<<Self::Process as Machine>::Message> {
        None
    }

    /// The event to record about `cluster`, for a command of the kind [`CommandKind::Report`].
    /// Returns `None` if the command does not apply to it.
    fn report(_command: &Self::Command, _cluster: &ClusterSpec) -> Option<ScriptEvent> {
        None
    }

    /// Translates `change-rate` into a request; `None` if the node generates no load. The rate is
    /// `None` for `change-rate off`.
    fn rate_request(
        _config: &<Self::Process as Machine>::Config,
        _rate_millionths: Option<u64>,
    ) -> Option<<Self::Process as Machine>::Request> {
        None
    }

    /// Gives a client that has just restarted the state that outlives a crash, such as its count of
    /// inserted keys. This stands for a reliable local store whose writes take no time.
    fn restore_client(_restarted: &mut Self::Process, _crashed: &Self::Process) {}

    /// Assigns the command to a session. The parser calls this only if the command has one.
    fn set_session(_command: &mut Self::Command, _session: &str) {}

    /// `Some(false)` if the command moves a setting, such as Raft's membership, away from its
    /// initial value, `Some(true)` if it moves the setting back, and `None` otherwise. Lets the
    /// shrinker keep a change together with its reversal. `resolve_name` expands a name
    /// to plain node names: `n1`, not the cluster-qualified `a.n1`.
    fn restores_initial_state(
        _command: &Self::Command,
        _common: &CommonConfig,
        _resolve_name: &dyn Fn(&str) -> Vec<String>,
    ) -> Option<bool> {
        None
    }
}

/// Read-only queries on a running cluster, for the UI and name resolution.
pub trait InspectionHooks: Setup {
    /// Where the cluster stores a key, for the page's key lookup; `None` if the lab cannot tell.
    fn locate_key(
        _cluster: ClusterView<'_, Self::Process>,
        _built: &Self::Built,
        _key: &str,
    ) -> Option<KeyLocation> {
        None
    }

    /// Decides which node a scenario means by `leader`: the one with the highest rank. The rank is
    /// the term in which the node leads or, with several Raft groups, how many of them it leads.
    fn leader_rank(_process: &Self::Process) -> Option<u32> {
        None
    }

    /// The term in which this node leads the named Raft group; `None` if it does not lead it.
    fn group_leader_term(_process: &Self::Process, _group: &str) -> Option<u32> {
        None
    }

    /// The cluster's Raft groups, from which the runtime measures how long each had no leader.
    fn raft_groups(_cluster: ClusterView<'_, Self::Process>) -> Vec<GroupStatus> {
        Vec::new()
    }

    /// Whether the lab's own clients on this node issue requests however slowly they are answered.
    fn runs_open_loop(_process: &Self::Process) -> bool {
        false
    }

    /// The reason why a command's intended result, such as a node having joined, is still pending
    /// at the end of the run; `None` if it was reached, was refused or does not apply.
    fn pending_reason(
        _cluster: ClusterView<'_, Self::Process>,
        _built: &Self::Built,
        _metrics: &<Self::Process as Lab>::Metrics,
        _goal: &CommandGoal,
    ) -> Option<String> {
        None
    }

    /// The number of the scenario's statements that the node has queued. The run limits it.
    fn waiting_statements(_process: &Self::Process) -> usize {
        0
    }
}

/// The sender, receiver and size of a message.
#[derive(Clone, Copy, Debug)]
pub struct Transmission {
    /// The send event, whose node is the sender.
    pub sent: super::EventMeta,
    pub to: NodeId,
    pub bytes: u32,
}

/// Something that may affect the metrics of lab `L`, but is not one of its trace events.
pub enum MetricInput<'a, L: Lab> {
    /// A node sent a message.
    Sent { message: &'a L::Message, transmission: Transmission },
    /// A node spent `elapsed` on processing a message.
    Processed { message: &'a L::Message, elapsed: Duration, at: Time },
    /// An operation of the shared client ended.
    Completed { operation: &'a CompletedOp, at: Time },
    /// A fault occurred. A crash can lose the trace event of a write that is nonetheless durable.
    /// Network faults are reported for the pseudo-node `NodeId::WORLD`.
    Fault { cluster: ClusterView<'a, L>, node: NodeId, fault: Fault },
    /// The invariant checker may have new findings to copy. This follows each trace event of the
    /// lab or its clients, each request to the lab, and each fault of a node.
    Checked { monitor: &'a L::Monitor, cluster: ClusterView<'a, L> },
    /// The run has ended. This may be reported more than once.
    Ended,
}

/// Updates the metrics that trace events alone cannot determine.
pub trait MetricHooks: Setup {
    /// Records the inputs that concern the lab. Each caller passes a fixed variant, so the `match`
    /// of an inlined implementation is resolved at compile time.
    fn measure(
        _metrics: &mut <Self::Process as Lab>::Metrics,
        _input: MetricInput<'_, Self::Process>,
    ) {
    }
}
