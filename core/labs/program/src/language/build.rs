//! Builds a cluster from its `program` statement, and connects it to the runtime's hooks.

use crate::check::metrics::ProgramMetrics;
use crate::language::keywords;
use crate::language::spec::CLIENT_NAMES;
use crate::system::config::{Config, Member, ProgramRole, Topology};
use crate::system::message::Request;
use crate::{Process, Spec};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::{KeywordDoc, ParseResult, Reader, ReferenceSection};
use shardlab_base::{Duration, NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_raft as raft;
use shardlab_runtime::lab::setup::NoMode;
use shardlab_runtime::lab::{
    AddressedCommand, Builder, BuiltinWorkload, Capabilities, ClusterNames, ClusterSyntax,
    ClusterUsage, ClusterView, CommandHooks, CommandInfo, CommonConfig, GroupName, GroupStatus,
    InspectionHooks, LabInfo, MetricHooks, MetricInput, ParsedCluster, ReplicaClaim, Setup,
};

pub(crate) const INFO: LabInfo = LabInfo {
    cluster_keywords: keywords::STATEMENTS,
    examples: keywords::EXAMPLES,
    options: keywords::OPTIONS,
    commands: keywords::COMMANDS,
    events: keywords::EVENTS,
    invariants: keywords::INVARIANTS,
    implicit_invariants: &[keywords::NO_PROGRAM_ERRORS, keywords::CORRECT_REPLIES],
    metrics: keywords::METRICS,
    suggested_expectation: "expect no-program-errors",
    plural_noun: "program clusters",
    // The limits on memory and on WebAssembly instances apply to one cluster.
    max_clusters: 1,
    unsupported_traffic_hint: Some("give the `program` statement `clients` with a program"),
    reports_history: true,
    supports_join: false,
    has_heavy_events: true,
    background_messages: &["heartbeat", "heartbeat ack"],
    ..LabInfo::DEFAULT
};

impl Spec {
    /// Registers the numbered nodes, then the services, then the clients.
    fn register_members(&self, builder: &mut Builder<'_, Process>) -> Vec<Member> {
        let node_count = builder.cluster().common.nodes;
        let mut members = Vec::new();
        let mut register = |name: &str, role, group| {
            let simulator_role = match role {
                ProgramRole::Node => Role::Storage,
                ProgramRole::Client => Role::Client,
                ProgramRole::Service => Role::Controller,
            };
            let id = builder.register_node(name, simulator_role);
            members.push(Member { id, name: name.into(), role, group });
        };
        for index in 0..node_count {
            let group = node_count.checked_div(self.groups).map(|group_size| index / group_size);
            register(&format!("n{}", index + 1), ProgramRole::Node, group);
        }
        for service in &self.services {
            register(&service.name, ProgramRole::Service, None);
        }
        for name in &CLIENT_NAMES[..self.client_count] {
            register(name, ProgramRole::Client, None);
        }
        members
    }

    fn source_of(&self, member: &Member) -> &Rc<str> {
        match self.services.iter().find(|service| *service.name == *member.name) {
            Some(service) => &service.source,
            None if member.role == ProgramRole::Client => &self.client_source,
            None => &self.source,
        }
    }
}

impl Setup for Spec {
    type Built = ();
    type Process = Process;
    type Mode = NoMode;
    /// The lab's only command is `stall-apply`, which has this duration.
    type Command = Duration;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        let has_several_groups = self.groups > 1;
        Capabilities {
            // A program can act without clients, on its timers alone.
            workload: BuiltinWorkload::Scripted,
            client_metrics: keywords::CLIENT_METRICS,
            has_leader: self.groups > 0,
            initial_groups: if has_several_groups { self.groups } else { 0 },
            is_group: if has_several_groups {
                |name| group_index(name).is_some()
            } else {
                |_| false
            },
            ..Capabilities::new(common)
        }
    }

    fn names(&self) -> ClusterNames<'_> {
        ClusterNames {
            servers: self.services.iter().map(|service| service.name.clone()).collect(),
            client_nodes: CLIENT_NAMES[..self.client_count].into(),
            ..ClusterNames::default()
        }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) {
        let members = self.register_members(builder);
        let topology =
            Rc::new(Topology { members, group_count: self.groups, isolation: self.isolation });
        for member in &topology.members {
            let config = Config {
                member: member.clone(),
                source: self.source_of(member).clone(),
                topology: topology.clone(),
                budget: builder.budget(),
            };
            builder.install(member.id, Rc::new(config));
        }
    }
}

/// Returns 0 for `g1`, and so on.
fn group_index(name: &str) -> Option<u32> {
    name.strip_prefix('g')?.parse::<u32>().ok()?.checked_sub(1)
}

impl ClusterSyntax for Spec {
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        // The strategy is unused, because the program decides where its data goes.
        let mut common = CommonConfig::new(Strategy::Directory);
        let spec = Self::parse_parts(reader, &mut common.nodes)?;
        Ok(ParsedCluster { spec, common })
    }

    fn reference_sections() -> Vec<ReferenceSection> {
        // An example is a single line, so the options that need a block appear in a comment.
        let option_example = |KeywordDoc { keyword, example, .. }| match keyword {
            "nodes" => format!("program  {example}"),
            "clients" | "service" => format!("program  3 nodes  # after its block: {example}"),
            _ => format!("program  9 nodes, {example}"),
        };
        let title = "Program cluster options";
        Vec::from([ReferenceSection::new(title, keywords::OPTIONS, option_example)])
    }

    fn usage_warning(&self, usage: ClusterUsage<'_, Self>) -> Option<String> {
        (matches!(usage, ClusterUsage::Command(_)) && self.groups == 0).then(|| {
            String::from("`stall-apply` needs a cluster with the option `raft` or `groups`")
        })
    }
}

impl CommandHooks for Spec {
    fn parse_command(
        _: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<Duration>> {
        let targets = reader.names("a node name")?;
        Ok(AddressedCommand { targets, command: reader.duration("a duration")? })
    }

    fn describe_command(duration: &Duration) -> CommandInfo<'_> {
        CommandInfo { is_intervention: true, duration: Some(*duration), ..CommandInfo::default() }
    }

    fn command_request(
        duration: &Duration,
        (): &mut (),
        cluster: ClusterView<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        cluster.config(node)?.member.group.map(|_| Request::StallApply(*duration))
    }
}

impl InspectionHooks for Spec {
    fn leader_rank(process: &Process) -> Option<u32> {
        let node = process.raft()?;
        (node.role() == raft::Role::Leader).then(|| node.term().0)
    }

    fn group_leader_term(process: &Process, group: &str) -> Option<u32> {
        Self::leader_rank(process).filter(|_| process.config().member.group == group_index(group))
    }

    fn raft_groups(cluster: ClusterView<'_, Process>) -> Vec<GroupStatus> {
        let Some(config) = cluster.nodes().find_map(|node| cluster.config(node)) else {
            return Vec::new();
        };
        let topology = &config.topology;
        let claim = |member: &Member| {
            let node = cluster.machine(member.id)?.raft()?;
            Some(ReplicaClaim {
                node: member.id,
                term: node.term().0,
                is_leader: node.role() == raft::Role::Leader,
                voters: &node.members().voters,
                outgoing: &[],
            })
        };
        let status = |group: u32| {
            let claims: Vec<_> = topology.in_group(group).filter_map(claim).collect();
            let is_sole = topology.group_count == 1;
            let name = if is_sole { GroupName::Sole } else { GroupName::Numbered(group + 1) };
            GroupStatus::new(name, &claims, &cluster)
        };
        (0..topology.group_count).map(status).collect()
    }
}

impl MetricHooks for Spec {
    fn measure(metrics: &mut ProgramMetrics, input: MetricInput<'_, Process>) {
        if let MetricInput::Sent { message, transmission } = input {
            metrics.record_message(message, transmission.bytes);
        }
    }
}
