//! Connects the lab to the runtime, by implementing the runtime's hooks for `Spec`. The hooks parse
//! a `database` statement, create its nodes, deliver the steps and keep the metrics informed of
//! faults. The crate root defines the terms.
//!
//! The database runs on `n1`, or on the replicas `n1`, `n2` and so on. The workload's clients run
//! on node `c`. An unreplicated database hosts the sessions itself, whereas a replicated one gets a
//! separate client node for them, `s`.

use super::keywords;
use crate::check::metrics::DatabaseMetrics;
use crate::system::bugs::{self, Bug};
use crate::system::clients;
use crate::system::level::DatabaseProduct;
use crate::system::machine::{Config, DatabaseConfig, DatabaseDisk};
use crate::system::message::{Message, WorkloadOp};
use crate::system::replica;
use crate::system::step::{self, SessionCommand, SessionStep};
use crate::system::workload::{TxnWorkload, WorkloadChange};
use crate::system::{level, workload};
use crate::view::inspect;
use crate::{Process, Request, Spec};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::keyword_doc;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::{KeywordDoc, ReferenceSection};
use shardlab_base::{Duration, NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_raft::{self as raft, Membership, Role as RaftRole};
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_runtime::lab::hooks::{ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, NoMode, Setup};
use shardlab_runtime::lab::{
    AddressedCommand, BuiltinWorkload, ClusterNames, ClusterUsage, ClusterView, CommandGoal,
    CommandInfo, CommandOptions, GroupName, GroupStatus, MetricInput, ParsedCluster, ReplicaClaim,
    WallClockUse,
};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_sim::Fault;

/// Heartbeats scale with the election timeout, so that a few lost ones cause no election.
const HEARTBEATS_PER_ELECTION_TIMEOUT: u64 = 5;

/// The lab's keywords and limits, for the scenario parser and the reference.
pub(crate) const INFO: LabInfo = LabInfo {
    cluster_keywords: keywords::STATEMENTS,
    options: keywords::OPTIONS,
    invariants: keywords::INVARIANTS,
    events: keywords::EVENTS,
    examples: keywords::EXAMPLES,
    metrics: keywords::METRICS,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    commands: keywords::COMMANDS,
    command_options: &[CommandOptions {
        command: "change-workload",
        options: keywords::CHANGE_OPTIONS,
    }],
    plural_noun: "databases",
    max_clusters: 16,
    supports_join: false,
    ..LabInfo::DEFAULT
};

/// An action that a scenario asks a database to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatabaseCommand {
    Step(SessionCommand),
    ChangeWorkload(WorkloadChange),
}

impl Spec {
    fn database_config(&self, enabled_bugs: &[Bug]) -> DatabaseConfig {
        DatabaseConfig {
            product: self.product,
            level: self.level,
            bugs: bugs::engine_bugs(enabled_bugs),
            early_ack: enabled_bugs.contains(&Bug::AckBeforeSync),
            rows: self.rows.as_slice().into(),
            has_workload: self.workload.is_some(),
            // Otherwise a deposed leader could commit a transaction that read stale data.
            replicate_read_only: self.replicas > 1,
            deadlock_policy: self.deadlock_policy,
            hybrid_clock: self.hybrid_clock,
        }
    }

    fn raft_config(&self, replicas: &[NodeId]) -> raft::Config {
        let min_election_timeout = self.election_timeout.min;
        raft::Config {
            initial_members: Rc::new(Membership::from_voters(replicas.to_vec())),
            election_timeout: self.election_timeout,
            heartbeat_interval: Duration(min_election_timeout.0 / HEARTBEATS_PER_ELECTION_TIMEOUT),
            ..raft::Config::default()
        }
    }
}

impl Setup for Spec {
    /// The workload in force.
    type Built = Option<TxnWorkload>;
    type Process = Process;
    type Mode = NoMode;
    type Command = DatabaseCommand;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        let has_workload = self.workload.is_some();
        Capabilities {
            has_leader: self.replicas > 1,
            workload: if has_workload {
                BuiltinWorkload::Continuous
            } else {
                BuiltinWorkload::None
            },
            has_adjustable_rate: has_workload,
            client_metrics: if has_workload { keywords::CLIENT_METRICS } else { &[] },
            wall_clock: WallClockUse::only_if(self.hybrid_clock),
            // Every commit is on a majority of the disks, so it survives the loss of any minority.
            tolerated_disk_losses: Some(self.replicas.saturating_sub(1) / 2),
            ..Capabilities::new(common)
        }
    }

    fn names(&self) -> ClusterNames<'_> {
        let objects = self.rows.iter().map(|row| &*row.name).collect();
        let workload_node = self.workload.is_some().then_some("c");
        let session_node = (self.replicas > 1).then_some("s");
        let client_nodes = workload_node.into_iter().chain(session_node).collect();
        ClusterNames { client_nodes, objects, ..ClusterNames::default() }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Self::Built {
        let role = if self.replicas > 1 { Role::Replica } else { Role::Storage };
        let nodes: Rc<[NodeId]> = (1..=self.replicas)
            .map(|number| builder.register_node(&format!("n{number}"), role))
            .collect();
        let enabled_bugs: Vec<Bug> = builder.bugs().collect();
        let db_config = Rc::new(self.database_config(&enabled_bugs));
        let session_node = (self.replicas > 1).then(|| builder.register_node("s", Role::Client));
        let client_node = self.workload.is_some().then(|| builder.register_node("c", Role::Client));
        match session_node {
            None => builder.install(nodes[0], Config::Database(db_config)),
            Some(session_node) => {
                let raft = Rc::new(self.raft_config(&nodes));
                let config = Rc::new(replica::Config { raft, db_config });
                for node in nodes.iter() {
                    builder.install(*node, Config::Replica(config.clone()));
                }
                builder.install(session_node, Config::SessionClients(nodes.clone()));
            }
        }
        if let (Some(client_node), Some(workload)) = (client_node, self.workload) {
            let row_names = self.rows.iter().map(|row| row.name.clone()).collect();
            let config = clients::Config { replicas: nodes.clone(), workload, row_names };
            builder.install(client_node, Config::Clients(Rc::new(config)));
        }
        self.workload
    }
}

impl ClusterSyntax for Spec {
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        let mut spec = Self::default();
        while reader.peek().is_some() {
            spec.parse_option(reader)?;
            if !reader.accept(",") {
                break;
            }
        }
        if spec.workload.is_some() && spec.rows.is_empty() {
            return reader.fail(String::from(
                "a workload requires rows; add an option such as `100 rows = 10`",
            ));
        }
        // `CommonConfig` requires a placement strategy, which this unsharded database ignores.
        let common =
            CommonConfig { nodes: spec.replicas, ..CommonConfig::new(Strategy::Directory) };
        Ok(ParsedCluster { spec, common })
    }

    fn completions(preceding: &[&str]) -> Vec<KeywordDoc> {
        let levels = || level::LEVEL_KEYWORDS.to_vec();
        let products = || level::PRODUCTS.iter().map(|(_, entry)| *entry).collect();
        let like =
            keyword_doc!("like", "the database product to emulate", "like mysql repeatable-read");
        match preceding {
            [] => levels().into_iter().chain([like]).collect(),
            // Only the cluster's name has been typed, as in `database a:`.
            [name] if name.ends_with(':') => levels().into_iter().chain([like]).collect(),
            [.., "like"] => products(),
            [.., "like", _] => levels(),
            [.., "clients"] => workload::WORKLOADS.to_vec(),
            _ => Vec::new(),
        }
    }

    fn reference_sections() -> Vec<ReferenceSection> {
        let example = |KeywordDoc { keyword, .. }| {
            let mut products = level::PRODUCTS.iter().map(|(product, _)| *product);
            let product = products.find(|product| product.level(keyword).is_some());
            let product = product.map_or("", DatabaseProduct::keyword);
            format!("database a: like {product} {keyword}, x = 10, y = 20")
        };
        let products: Vec<KeywordDoc> = level::PRODUCTS.iter().map(|(_, entry)| *entry).collect();
        Vec::from([
            ReferenceSection::new("Isolation levels", level::LEVEL_KEYWORDS, example),
            ReferenceSection::new(
                "Database workloads",
                workload::WORKLOADS,
                |KeywordDoc { keyword, .. }| {
                    format!("database a: like locking, 100 rows = 10, 32 clients {keyword}")
                },
            ),
            ReferenceSection::new(
                "Emulated database products",
                &products,
                |KeywordDoc { keyword, .. }| format!("database a: like {keyword}, x = 10, y = 20"),
            ),
        ])
    }

    fn usage_warning(&self, usage: ClusterUsage<'_, Self>) -> Option<String> {
        let ClusterUsage::Command(DatabaseCommand::ChangeWorkload(change)) = usage else {
            return None;
        };
        if self.workload.is_none() {
            return Some("there is no workload to change; add one, such as `8 clients add`".into());
        }
        let (active, declared) = (change.active_rows? as usize, self.rows.len());
        (active > declared)
            .then(|| format!("cannot use {active} rows; the database declares only {declared}"))
    }
}

impl CommandHooks for Spec {
    fn restore_client(restarted: &mut Process, crashed: &Process) {
        if let (Process::Clients(restarted), Process::Clients(crashed)) = (restarted, crashed) {
            restarted.restore(crashed);
        }
    }

    fn rate_request(config: &Config, rate_millionths: Option<u64>) -> Option<Request> {
        matches!(config, Config::Clients(_)).then_some(Request::SetRate(rate_millionths))
    }

    fn parse_command(
        keyword: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<DatabaseCommand>> {
        if keyword == "change-workload" {
            let change = WorkloadChange::parse(reader)?;
            return Ok(AddressedCommand::untargeted(DatabaseCommand::ChangeWorkload(change)));
        }
        let step = step::parse(keyword, reader)?;
        // The command is offered to all nodes, and `command_request` picks the one
        // that hosts the sessions. `set_session` fills in the session name.
        let command = SessionCommand { session: Arc::default(), step };
        Ok(AddressedCommand::untargeted(DatabaseCommand::Step(command)))
    }

    fn describe_command(command: &DatabaseCommand) -> CommandInfo<'_> {
        let DatabaseCommand::Step(command) = command else {
            return CommandInfo { replaces_workload: true, ..CommandInfo::default() };
        };
        let declared_objects = match &command.step {
            SessionStep::Insert { row, .. } => Vec::from([&**row]),
            _ => Vec::new(),
        };
        CommandInfo { session: Some(&*command.session), declared_objects, ..CommandInfo::default() }
    }

    fn set_session(command: &mut DatabaseCommand, session: &str) {
        if let DatabaseCommand::Step(command) = command {
            command.session = session.into();
        }
    }

    fn command_request(
        command: &DatabaseCommand,
        workload: &mut Self::Built,
        cluster: ClusterView<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        match (command, cluster.config(node)?) {
            (DatabaseCommand::Step(step), Config::Database(_) | Config::SessionClients(_)) => {
                Some(Request::Execute(step.clone()))
            }
            (DatabaseCommand::ChangeWorkload(change), Config::Clients(_)) => {
                let workload = workload.as_mut()?;
                change.apply(workload);
                Some(Request::SetWorkload(*workload))
            }
            _ => None,
        }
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
                is_leader: raft.role() == RaftRole::Leader,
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

    fn waiting_statements(process: &Process) -> usize {
        match process {
            Process::Database(database) => database.queued_steps(),
            Process::SessionClients(clients) => clients.pending_steps(),
            Process::Clients(_) | Process::Replica(_) => 0,
        }
    }

    fn pending_reason(
        cluster: ClusterView<'_, Process>,
        _: &Option<TxnWorkload>,
        metrics: &DatabaseMetrics,
        goal: &CommandGoal,
    ) -> Option<String> {
        let CommandGoal::Lab(_) = goal else { return None };
        inspect::describe_pending_commits(cluster, metrics)
    }

    /// A leader's term. In a scenario, `leader` names the node with the highest rank.
    fn leader_rank(process: &Process) -> Option<u32> {
        let Process::Replica(replica) = process else { return None };
        let node = replica.raft();
        (node.role() == RaftRole::Leader).then(|| node.term().0)
    }
}

impl MetricHooks for Spec {
    #[inline]
    fn measure(metrics: &mut DatabaseMetrics, input: MetricInput<'_, Process>) {
        match input {
            MetricInput::Sent { message, transmission } => {
                record_sent(metrics, message, transmission);
            }
            MetricInput::Fault { cluster, node, fault } => {
                record_fault(metrics, &cluster, node, fault);
            }
            _ => {}
        }
    }
}

fn record_sent(metrics: &mut DatabaseMetrics, message: &Message, transmission: Transmission) {
    let Message::Request(request) = message else { return };
    // A transaction begins with its first request, since `change-rate` makes clients pause.
    metrics.workload.latency.begin(request.client, transmission.sent.at);
    if matches!(request.op, WorkloadOp::Insert { .. }) {
        metrics.workload.record_insert(transmission.sent.at);
    }
}

fn record_fault(
    metrics: &mut DatabaseMetrics,
    cluster: &ClusterView<'_, Process>,
    node: NodeId,
    fault: Fault,
) {
    if matches!(fault, Fault::Crashed | Fault::Halted | Fault::Wiped) {
        metrics.on_crash(node);
    }
    if let Some(Config::Replica(config)) = cluster.config(node) {
        metrics.acknowledges_early = config.db_config.early_ack;
        let is_replica = |node: &NodeId| matches!(cluster.config(*node), Some(Config::Replica(_)));
        metrics.replica_count = cluster.nodes().filter(is_replica).count();
        match fault {
            Fault::Corrupted | Fault::Wiped => {
                metrics.damaged_disks.insert(node);
            }
            Fault::Started => {
                metrics.damaged_disks.remove(&node);
            }
            _ => {}
        }
    }
    if let Some(Config::Clients(_)) = cluster.config(node) {
        metrics.has_workload = true;
        if matches!(fault, Fault::Crashed | Fault::Halted) {
            metrics.workload.latency.abandon_all(cluster.now());
        }
    }
    // An unreplicated database stores `rows`. A replica stores only its durable Raft state,
    // `log`, whose entries are in `log.log`; a last index of 0 means that there are none.
    let is_empty =
        |durable: &DatabaseDisk| durable.rows.is_empty() && durable.log.log.last().index.0 == 0;
    if fault == Fault::Wiped
        && cluster.nodes().filter_map(|node| cluster.durable(node)).all(is_empty)
    {
        metrics.on_all_disks_wiped();
    }
}
