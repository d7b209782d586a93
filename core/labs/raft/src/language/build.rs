//! Builds a Raft cluster from a scenario: initial replicas, clients and nodes that join later.
//!
//! `Spec` holds the parsed options of a `raft` statement. It implements the hooks through which the
//! runtime builds, drives and inspects the cluster. The [crate documentation](crate) defines the
//! terms.

use super::keywords::READ_MODES;
use super::spec::ReplicaBootstrap;
use super::{admin, keywords};
use crate::check::metrics::RaftMetrics;
use crate::system::bugs::Bug;
use crate::system::mutation;
use crate::system::read_mode::ReadMode;
use crate::system::replica::{MemberRole, ReplicaConfig};
use crate::view::inspect;
use crate::{Config, Message, Process, Request, Spec};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::{KeywordDoc, ReferenceSection};
use shardlab_base::{Duration, NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_raft::config::RaftConfigError;
use shardlab_raft::{self as raft, Membership};
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::lab::hooks::{ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, Setup, TopologyChange};
use shardlab_runtime::lab::{
    AddressedCommand, ClusterUsage, CommandGoal, CommandInfo, GroupName, GroupStatus, MetricInput,
    ParsedCluster, ReplicaClaim, WallClockUse,
};
use shardlab_runtime::lab::{Capabilities, LabInfo, LabKind};
use shardlab_sim::Fault;
use shardlab_sim::PowerState;
use shardlab_storage::Item;

/// Every replica holds all preloaded keys, so their number is bounded.
const MAX_PRELOADED_KEYS: usize = 100_000;
/// Time allowed for a replica that lost its disk to be added back as a voter and catch up.
const READMISSION_TIME: Duration = Duration::seconds(8);

/// Cluster-wide settings needed to configure replicas that join later.
#[derive(Clone, Debug)]
pub struct RaftCluster {
    pub initial_voters: Rc<[NodeId]>,
    /// The state of every replica before the first log entry.
    pub preloaded: Rc<[Item]>,
}

pub(crate) const INFO: LabInfo = LabInfo {
    kind: LabKind::KeyValueStore(&super::key_value::INFO),
    cluster_keywords: keywords::STATEMENTS,
    options: keywords::OPTIONS,
    negatable_options: keywords::NEGATABLE_OPTIONS,
    events: keywords::EVENTS,
    examples: keywords::EXAMPLES,
    invariants: keywords::INVARIANTS,
    // `expect agreement` checks all of this lab's other invariants.
    combined_invariant: Some("agreement"),
    metrics: keywords::METRICS,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    commands: keywords::COMMANDS,
    // Random fault schedules may also transfer leadership, change members, snapshot or campaign.
    faults: &["transfer", "members", "snapshot", "campaign"],
    ..LabInfo::DEFAULT
};

impl Setup for Spec {
    type Built = RaftCluster;
    type Process = Process;
    type Mode = ReadMode;
    type Command = admin::RaftCommand;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        Capabilities {
            nodes: common.nodes + self.learners,
            has_leader: true,
            wall_clock: WallClockUse::Never,
            repair_time: Some(READMISSION_TIME),
            tolerated_disk_losses: Some(common.nodes.saturating_sub(1) / 2),
            ..Capabilities::new(common)
        }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> RaftCluster {
        let voters = builder.cluster().common.nodes;
        let nodes: Vec<NodeId> = (1..=voters + self.learners)
            .map(|number| builder.register_node(&format!("n{number}"), Role::Replica))
            .collect();
        let initial_voters: Vec<NodeId> = nodes.iter().copied().take(voters as usize).collect();
        let mut members = Membership::from_voters(initial_voters.clone());
        members.learners = nodes.iter().copied().filter(|node| !members.is_voter(*node)).collect();
        let preloaded = builder.items(MAX_PRELOADED_KEYS).into();
        let state = RaftCluster { initial_voters: initial_voters.into(), preloaded };
        let config = replica_config(self, &state, members, /* joins_as */ None, builder);
        for node in nodes {
            builder.install(node, Config::Replica(config.clone()));
        }
        state
    }

    fn apply_changes(
        &self,
        state: &RaftCluster,
        changes: &[TopologyChange],
        builder: &mut Builder<'_, Process>,
    ) {
        // Raft has no weights or key ranges. For `Leave`, the runtime also sends the replica a
        // request, which `admin_request` builds.
        for change in changes {
            if let TopologyChange::Join(joining) = change {
                join(self, state, &joining.short_name, MemberRole::Voter, builder);
            }
        }
    }
}

impl ClusterSyntax for Spec {
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        // Every replica holds every key, so the placement strategy is only a placeholder.
        let mut common = CommonConfig::new(Strategy::ring(/* vnodes */ 128));
        let mut spec = Self::default();
        common
            .parse_options(reader, |reader, common| spec.parse_option(reader, &mut common.nodes))?;
        spec.validate(reader)?;
        common.replicas = common.nodes;
        Ok(ParsedCluster { spec, common })
    }

    fn reference_sections() -> Vec<ReferenceSection> {
        let read_example = |KeywordDoc { keyword, .. }| {
            // `within` is the bounded-staleness mode, which takes the bound as an argument.
            let bound = if keyword == "within" { " 500ms" } else { "" };
            format!("at 1s    c1: get x by {keyword}{bound}")
        };
        let option_example = |KeywordDoc { keyword, example, .. }| match keyword {
            "nodes" => format!("raft     {example}"),
            _ => format!("raft     5 nodes, {example}"),
        };
        Vec::from([
            ReferenceSection::new("Read modes", READ_MODES, read_example),
            ReferenceSection::new("Raft cluster options", keywords::OPTIONS, option_example),
        ])
    }

    fn usage_warning(&self, usage: ClusterUsage<'_, Self>) -> Option<String> {
        match usage {
            ClusterUsage::WithBugs(bugs) => {
                // A scenario that enables this planted bug wants a lease that outlasts the
                // election timeout.
                let bug_enabled =
                    bugs.iter().any(|bug| bug.get::<Process>() == Some(Bug::LongLease));
                (self.is_lease_too_long() && !bug_enabled)
                    .then(|| RaftConfigError::LeaseTooLong.message().into())
            }
            ClusterUsage::Drift { drift, modes } => {
                let uses_leases =
                    self.read_mode == ReadMode::Lease || modes.contains(&ReadMode::Lease);
                if uses_leases { self.lease_drift_warning(drift) } else { None }
            }
            _ => None,
        }
    }
}

impl CommandHooks for Spec {
    fn restore_client(restarted: &mut Process, crashed: &Process) {
        if let (Process::Client(restarted), Process::Client(crashed)) = (restarted, crashed) {
            restarted.restore(crashed);
        }
    }

    fn parse_command(
        keyword: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<admin::RaftCommand>> {
        admin::parse(keyword, reader)
    }

    fn describe_command(command: &admin::RaftCommand) -> CommandInfo<'_> {
        CommandInfo {
            kind: admin::kind(command),
            // Compaction disturbs neither the members nor the leader.
            is_intervention: !matches!(command, admin::RaftCommand::Compact),
            replaces_membership: matches!(command, admin::RaftCommand::ChangeMembers { .. }),
            referenced_nodes: admin::referenced_nodes(command),
            ..CommandInfo::default()
        }
    }

    /// `learner` is the only command that adds nodes.
    fn add_node(
        &self,
        _: &admin::RaftCommand,
        short_name: &str,
        state: &RaftCluster,
        builder: &mut Builder<'_, Process>,
    ) {
        join(self, state, short_name, MemberRole::Learner, builder);
    }

    fn edit_message(command: &admin::RaftCommand, message: &Message) -> Option<Message> {
        let admin::RaftCommand::EditMessage { mutation, .. } = command else { return None };
        mutation::mutate(message, mutation)
    }

    fn command_request(
        command: &admin::RaftCommand,
        _: &mut Self::Built,
        cluster: ClusterView<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        admin::command_request(command, cluster, node)
    }

    /// For a membership change, whether it returns to the initial members; otherwise `None`.
    /// `expand_name` lists the nodes of a named set.
    fn restores_initial_state(
        command: &admin::RaftCommand,
        common: &CommonConfig,
        expand_name: &dyn Fn(&str) -> Vec<String>,
    ) -> Option<bool> {
        admin::restores_initial_members(command, common, expand_name)
    }
}

impl InspectionHooks for Spec {
    fn raft_groups(cluster: ClusterView<'_, Process>) -> Vec<GroupStatus> {
        let claim = |node| {
            let Process::Replica(replica) = cluster.machine(node)? else { return None };
            let raft = replica.raft();
            Some(ReplicaClaim {
                node,
                term: raft.term().0,
                is_leader: raft.role() == raft::Role::Leader,
                voters: &raft.members().voters,
                outgoing: &raft.members().outgoing,
            })
        };
        let replicas: Vec<_> = cluster.nodes().filter_map(claim).collect();
        if replicas.is_empty() {
            return Vec::new();
        }
        Vec::from([GroupStatus::new(GroupName::Sole, &replicas, &cluster)])
    }

    /// If several nodes claim to lead, the name `leader` in a scenario selects the highest term.
    fn leader_rank(process: &Process) -> Option<u32> {
        let Process::Replica(replica) = process else { return None };
        let node = replica.raft();
        (node.role() == raft::Role::Leader).then(|| node.term().0)
    }

    fn pending_reason(
        cluster: ClusterView<'_, Process>,
        _: &RaftCluster,
        _: &RaftMetrics,
        goal: &CommandGoal,
    ) -> Option<String> {
        inspect::pending_reason(cluster, goal)
    }
}

impl MetricHooks for Spec {
    #[inline]
    fn measure(metrics: &mut RaftMetrics, input: MetricInput<'_, Process>) {
        if let MetricInput::Fault { cluster, node, fault: Fault::Wiped } = input {
            metrics.record_wipe(node, cluster.now());
        }
    }
}

/// `joins_as` is `None` for an initial member.
fn replica_config(
    spec: &Spec,
    state: &RaftCluster,
    members: Membership,
    joins_as: Option<MemberRole>,
    builder: &Builder<'_, Process>,
) -> Rc<ReplicaConfig> {
    let bugs: Vec<_> = builder.bugs().collect();
    let (initial_voters, preloaded) = (state.initial_voters.clone(), state.preloaded.clone());
    let bootstrap = ReplicaBootstrap { initial_voters, members, preloaded, joins_as };
    Rc::new(spec.replica_config(bootstrap, &bugs))
}

/// Starts a new node that requests membership, or restarts the existing node of that name.
fn join(
    spec: &Spec,
    state: &RaftCluster,
    short_name: &str,
    role: MemberRole,
    builder: &mut Builder<'_, Process>,
) {
    if let Some(node) = builder.find(short_name) {
        if builder.world().power(node) == PowerState::Down {
            builder.start(node);
        }
        return;
    }
    let node = builder.register_node(short_name, Role::Replica);
    let config = replica_config(spec, state, Membership::default(), Some(role), builder);
    builder.install(node, Config::Replica(config));
    builder.start(node);
}
