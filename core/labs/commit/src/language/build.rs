//! Connects the lab to the runtime, by implementing the runtime's hooks for `Spec`. The hooks parse
//! a `transfers` statement, create the bank's nodes, deliver the scenario's commands and keep the
//! metrics informed of faults. The crate root defines the terms.
//!
//! For example, `2 shards, 3 replicas, two-phase` creates the shards `n1` and `n2`, a
//! `coordinator`, two more replicas for each of these three (`n3` to `n8`), and the clients' node
//! `c`.

use super::command::{self, BankCommand};
use super::keywords;
use super::spec::PROTOCOLS;
use crate::check::metrics::BankMetrics;
use crate::system::bugs::Bug;
use crate::system::clients;
use crate::system::clock::TimestampSource;
use crate::system::escrow::SHARED_ACCOUNT;
use crate::system::machine::ProcessConfig;
use crate::system::message::TransferPattern;
use crate::system::settings::BankSettings;
use crate::system::wal::DurableState;
use crate::{Process, Request, Spec};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::{KeywordDoc, ReferenceSection};
use shardlab_base::{NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::hooks::{ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, NoMode, Setup};
use shardlab_runtime::lab::{
    AddressedCommand, BuiltinWorkload, ClusterNames, ClusterUsage, ClusterView, CommandInfo,
    CommandOptions, GroupName, GroupStatus, MetricInput, ParsedCluster, ReplicaClaim, WallClockUse,
};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_sim::Fault;

impl Spec {
    /// Registers the remaining replicas and returns the Raft groups; empty without replication.
    /// `first_replicas` has one node for each shard, then for the coordinator and oracle, if any.
    fn register_replicas(
        &self,
        first_replicas: &[NodeId],
        builder: &mut Builder<'_, Process>,
    ) -> Vec<Vec<NodeId>> {
        if self.replicas == 1 {
            return Vec::new();
        }
        let mut groups = Vec::new();
        let mut node_number = self.shards;
        for (index, first) in (0..).zip(first_replicas) {
            let role = if index < self.shards { Role::Storage } else { Role::Controller };
            let mut group = Vec::from([*first]);
            for _ in 1..self.replicas {
                node_number += 1;
                group.push(builder.register_node(&format!("n{node_number}"), role));
            }
            groups.push(group);
        }
        groups
    }

    /// Initial balances of shard `index`. Indexes beyond the shards are the coordinator and oracle.
    fn initial_state(&self, index: u32, initial_shared_balance: i64) -> DurableState {
        let shards = i64::from(self.shards);
        let share = if self.protocol.has_shared_account() {
            // The shares are equal, except that the first shards take the remainder.
            let takes_remainder = i64::from(index) < initial_shared_balance % shards;
            Some(initial_shared_balance / shards + i64::from(takes_remainder))
        } else {
            // The other protocols keep the account whole on the first shard.
            (index == 0).then_some(initial_shared_balance)
        };
        let accounts = (1..self.accounts).filter(|account| account % self.shards == index);
        let mut balances: BTreeMap<u32, i64> =
            accounts.map(|account| (account, self.initial_balance)).collect();
        if let Some(share) = share {
            balances.insert(SHARED_ACCOUNT, share);
        }
        DurableState::with_balances(balances)
    }

    /// Installs all replicas in node ID order.
    fn install(
        &self,
        first_replicas: &[NodeId],
        settings: &Rc<BankSettings>,
        builder: &mut Builder<'_, Process>,
    ) {
        let other_replicas = (0..).zip(&settings.groups);
        let other_replicas = other_replicas
            .flat_map(|(index, group)| group[1..].iter().map(move |node| (index, node)));
        for (index, node) in (0..).zip(first_replicas).chain(other_replicas) {
            let state = self.initial_state(index, settings.initial_shared_balance);
            if self.replicas > 1 {
                builder.install(*node, ProcessConfig::Replica(settings.clone(), Rc::new(state)));
                // Start with an empty Raft log, since `None` would denote a wiped disk.
                builder.preload(*node, |disk| disk.log = Some(Box::default()));
            } else {
                builder.install(*node, ProcessConfig::Node(settings.clone()));
                builder.preload(*node, |disk| disk.state = state);
            }
        }
    }
}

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
    plural_noun: "banks",
    max_clusters: 12,
    supports_join: false,
    named_nodes: &["coordinator", "oracle", "c"],
    ..LabInfo::DEFAULT
};

impl Setup for Spec {
    type Built = ();
    type Process = Process;
    type Mode = NoMode;
    type Command = BankCommand;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        Capabilities {
            has_leader: self.replicas > 1,
            workload: if self.clients > 0 {
                BuiltinWorkload::Continuous
            } else {
                BuiltinWorkload::Scripted
            },
            has_adjustable_rate: self.clients > 0,
            client_metrics: keywords::CLIENT_METRICS,
            wall_clock: WallClockUse::only_if(self.timestamp_source != TimestampSource::Oracle),
            // The protocols assume that whatever a node has logged survives.
            tolerated_disk_losses: Some(0),
            ..Capabilities::new(common)
        }
    }

    fn names(&self) -> ClusterNames<'_> {
        let candidates = [
            ("coordinator", self.has_coordinator()),
            ("oracle", self.has_oracle()),
            ("c", self.client_coordinates),
        ];
        let existing = candidates.into_iter().filter(|(_, exists)| *exists);
        let servers = existing.map(|(name, _)| String::from(name)).collect();
        ClusterNames { servers, ..ClusterNames::default() }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) {
        // The generic timeout limits a protocol wait here, and the generic deadline one attempt.
        let timeouts = builder.cluster().common.timeouts;
        let (protocol_timeout, attempt_timeout) = (timeouts.attempt, timeouts.deadline);
        let bugs = builder.bugs().collect::<Vec<Bug>>();
        let shards: Vec<NodeId> = (1..=self.shards)
            .map(|number| builder.register_node(&format!("n{number}"), Role::Storage))
            .collect();
        let coordinator =
            self.has_coordinator().then(|| builder.register_node("coordinator", Role::Controller));
        let oracle = self.has_oracle().then(|| builder.register_node("oracle", Role::Controller));
        let first_replicas: Vec<NodeId> =
            shards.iter().copied().chain(coordinator).chain(oracle).collect();
        let groups = self.register_replicas(&first_replicas, builder);
        let initial_shared_balance = self.initial_shared_balance.unwrap_or(self.initial_balance);
        let client_node = builder.register_node("c", Role::Client);
        let settings = Rc::new(BankSettings {
            protocol: self.protocol,
            shards: shards.as_slice().into(),
            coordinator: coordinator.or(self.client_coordinates.then_some(client_node)),
            oracle,
            clock: self.timestamp_source,
            locking: self.locking,
            groups,
            client_node,
            initial_shared_balance,
            initial_total: i64::from(self.accounts - 1) * self.initial_balance
                + initial_shared_balance,
            timeout: protocol_timeout,
            attempt_timeout,
            bugs: bugs.into(),
        });
        self.install(&first_replicas, &settings, builder);
        // Audits take their snapshot from the oracle, or else from the coordinator, which under
        // Calvin is the sequencer.
        let timestamp_node = if self.snapshot_reads { oracle.or(coordinator) } else { None };
        let config = clients::ClientsConfig {
            settings,
            clients: self.clients,
            auditors: self.auditors,
            timestamp_node,
            pattern: if self.debits_shared_account() {
                TransferPattern::Stock
            } else {
                TransferPattern::Across(self.shards_per_txn)
            },
            accounts: self.accounts,
            workload_end: self.workload_end,
        };
        builder.install(client_node, ProcessConfig::Clients(Rc::new(config)));
    }
}

impl ClusterSyntax for Spec {
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        // The placement strategy is required but unused: accounts are placed by ID.
        let (mut spec, mut common) = (Self::default(), CommonConfig::new(Strategy::Directory));
        while reader.peek().is_some() {
            spec.parse_option(reader, &mut common)?;
            if !reader.accept(",") {
                break;
            }
        }
        if let Some(reason) = spec.option_conflict(&common) {
            return reader.fail(String::from(reason));
        }
        // Only nodes named `n1`, `n2` and so on count, not `coordinator`, `oracle` or `c`.
        common.nodes = spec.numbered_node_count();
        Ok(ParsedCluster { spec, common })
    }

    fn reference_sections() -> Vec<ReferenceSection> {
        let entries: Vec<KeywordDoc> = PROTOCOLS.iter().map(|(_, entry)| *entry).collect();
        let mut options = keywords::OPTIONS.to_vec();
        options.retain(|option| entries.iter().all(|protocol| protocol.keyword != option.keyword));
        Vec::from([
            ReferenceSection::new(
                "Commit protocols",
                &entries,
                |KeywordDoc { keyword, .. }| {
                    format!("transfers a: 3 shards, 12 accounts, 4 clients, {keyword}")
                },
            ),
            ReferenceSection::new("Transfer options", &options, |entry| {
                format!("transfers {}", entry.example)
            }),
        ])
    }

    fn usage_warning(&self, usage: ClusterUsage<'_, Self>) -> Option<String> {
        let ClusterUsage::Command(command) = usage else { return None };
        // A payment has one leg per account that it debits or credits, starting with the payer.
        let highest_account = match command {
            BankCommand::Pay(legs)
                if self.protocol.has_shared_account()
                    && !matches!(**legs, [from, _] if from.account == SHARED_ACCOUNT) =>
            {
                return Some(String::from(
                    "`escrow` and `counters` only support payments from account 1 to one other \
                     account",
                ));
            }
            BankCommand::Pay(legs) => legs.iter().map(|leg| leg.account + 1).max()?,
            BankCommand::ChangeWorkload(_) if self.clients == 0 => {
                return Some("there is no workload to change; add one, such as `4 clients`".into());
            }
            BankCommand::ChangeWorkload(TransferPattern::Across(shards)) => {
                if self.protocol.has_shared_account() {
                    return Some("`across` cannot be combined with `escrow` or `counters`".into());
                }
                return self.across_conflict(*shards).map(String::from);
            }
            BankCommand::ChangeWorkload(TransferPattern::Stock)
            | BankCommand::Resolve { .. }
            | BankCommand::Audit => return None,
        };
        let account_count = pluralize(self.accounts as usize, "account");
        (highest_account > self.accounts).then(|| {
            format!("account {highest_account} does not exist; the bank has {account_count}")
        })
    }
}

impl CommandHooks for Spec {
    fn rate_request(config: &ProcessConfig, rate_millionths: Option<u64>) -> Option<Request> {
        matches!(config, ProcessConfig::Clients(_)).then_some(Request::SetRate(rate_millionths))
    }

    fn describe_command(command: &BankCommand) -> CommandInfo<'_> {
        let is_intervention = matches!(command, BankCommand::Resolve { .. });
        let replaces_workload = matches!(command, BankCommand::ChangeWorkload(_));
        let is_query = matches!(command, BankCommand::Audit);
        CommandInfo { is_intervention, replaces_workload, is_query, ..CommandInfo::default() }
    }

    fn parse_command(
        keyword: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<BankCommand>> {
        command::parse(keyword, reader)
    }

    fn command_request(
        command: &BankCommand,
        (): &mut Self::Built,
        cluster: ClusterView<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        let is_client_node = matches!(cluster.config(node)?, ProcessConfig::Clients(_));
        command.request(is_client_node)
    }
}

impl InspectionHooks for Spec {
    fn raft_groups(cluster: ClusterView<'_, Process>) -> Vec<GroupStatus> {
        let member = |node| match cluster.machine(node)? {
            Process::Replica(member) => Some(member),
            _ => None,
        };
        let claim = |node| {
            let replication = &member(node)?.replication;
            let raft = replication.replica().node();
            Some(ReplicaClaim {
                node,
                term: raft.term().0,
                is_leader: replication.primary().is_some(),
                voters: &raft.members().voters,
                outgoing: &raft.members().outgoing,
            })
        };
        let Some(any_member) = cluster.nodes().find_map(member) else { return Vec::new() };
        let statuses = any_member.settings.groups.iter().filter_map(|nodes| {
            let replicas: Vec<_> = nodes.iter().copied().filter_map(claim).collect();
            Some(GroupStatus::new(GroupName::Server(*nodes.first()?), &replicas, &cluster))
        });
        statuses.collect()
    }

    fn leader_rank(process: &Process) -> Option<u32> {
        let Process::Replica(member) = process else { return None };
        // The rank is the number of Raft groups that the node leads, here at most one.
        member.replication.primary().map(|_| 1)
    }
}

impl MetricHooks for Spec {
    #[inline]
    fn measure(metrics: &mut BankMetrics, input: MetricInput<'_, Process>) {
        match input {
            MetricInput::Fault { cluster, node, fault } => {
                record_fault(metrics, &cluster, node, fault);
            }
            MetricInput::Sent { message, .. } => {
                // The initial elections are no cost of a transfer that begins after them.
                let has_transfers = !metrics.timelines.is_empty();
                metrics.replication_messages +=
                    u64::from(has_transfers && message.is_log_replication());
            }
            MetricInput::Checked { monitor, cluster } => {
                // The permanent imbalance is money created or destroyed, allowing for transfers in
                // flight.
                metrics.reconcile_with_state(monitor.permanent_imbalance(), &cluster);
            }
            _ => {}
        }
    }
}

fn record_fault(
    metrics: &mut BankMetrics,
    cluster: &ClusterView<'_, Process>,
    node: NodeId,
    fault: Fault,
) {
    if let Some(ProcessConfig::Clients(config)) = cluster.config(node) {
        match fault {
            Fault::Started => metrics.requests.workload_end = Some(config.workload_end),
            Fault::Crashed | Fault::Halted => {
                metrics.requests.latency.abandon_all(cluster.now());
                metrics.audit_latency.abandon_all(cluster.now());
            }
            _ => {}
        }
    }
    // The metrics track locks through trace events, which a crash can lose. An unreplicated
    // node keeps exactly the locks of its durably prepared transactions, so reset to those.
    // For a Raft group, the next leader's takeover event reports the locks instead.
    if let (Fault::Crashed | Fault::Halted, Some(ProcessConfig::Node(_)), Some(disk)) =
        (fault, cluster.config(node), cluster.durable(node))
    {
        let prepared: Vec<_> = disk.state.prepared.keys().copied().collect();
        metrics.resync_locks(node, &prepared, cluster.now());
    }
}
