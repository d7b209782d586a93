//! Connects the quorum store to the runtime's key-value client, to the `load` statement, and to the
//! ledger, which is the runtime's record of the nodes that hold each key. The [crate
//! documentation](crate) defines the terms.

use super::build::{QuorumCluster, node_location};
use super::keywords;
use crate::check::invariants::QuorumMonitor;
use crate::system::layout::NODE_WEIGHT;
use crate::system::record::Record;
use crate::system::replication::ConsistencyLevel;
use crate::system::router::{ClientConfig, QuorumRouterConfig};
use crate::{Config, Durable, Process, Request, Spec};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::text::{ParseResult, Reader};
use shardlab_placement::Owners;
use shardlab_runtime::client::{Op, OpKind};
use shardlab_runtime::lab::{
    AdminCommand, Builder, ClientOperation, ClusterView, KeyValueHooks, KeyValueInfo, MemberStatus,
    MemberView, PlacementView, PlannedOperation,
};
use shardlab_runtime::metric::ReplicaLedger;
use shardlab_storage::{Batch, Key, Value};

pub(crate) const INFO: KeyValueInfo = KeyValueInfo {
    operation_modes: keywords::CONSISTENCY_LEVELS,
    counts_keys_per_node: true,
    ..KeyValueInfo::DEFAULT
};

/// This lab's implementation of the hooks that only key-value stores have.
pub(crate) struct Hooks;

impl KeyValueHooks<Process> for Hooks {
    fn client_config(
        &self,
        spec: &Spec,
        short_name: &str,
        state: &QuorumCluster,
        builder: &Builder<'_, Process>,
    ) -> Config {
        let router_config = QuorumRouterConfig {
            layout: state.layout.clone(),
            lww: spec.lww,
            sloppy: spec.sloppy,
            region: node_location(short_name, builder).region,
            read_quorum: spec.read_quorum(),
            write_quorum: spec.write_quorum(),
            coordinator_deadline: spec.coordinator_deadline(),
            levels: state.levels,
        };
        let config = ClientConfig::new(builder.cluster().common.timeouts, router_config);
        Config::Client(Rc::new(config))
    }

    fn client_request(&self, operation: &ClientOperation) -> Option<Request> {
        let default_level = None;
        let request = match operation {
            ClientOperation::Get(key) => Request::Get(key.clone(), default_level),
            ClientOperation::Put(key, value) => {
                Request::Put(key.clone(), Box::new(value.clone()), default_level)
            }
            // Scans and operations with a `mode` (here, a consistency level) arrive as batches of
            // one. Any other batch is unsupported, which is reported by returning `None`.
            ClientOperation::Batch(ops, mode) => {
                let [Op { kind, key, value, .. }] = &**ops else { return None };
                if let (OpKind::Scan(count), None) = (kind, mode) {
                    return Some(Request::Scan { from: key.clone(), count: *count });
                }
                // The mode is type-erased; `get` downcasts it to this lab's `ConsistencyLevel`.
                let level = Some(*mode.as_ref()?.get::<Process>()?);
                match kind {
                    // `ANY` applies only to writes: hints do not serve reads.
                    OpKind::Get if level == Some(ConsistencyLevel::Any) => return None,
                    OpKind::Get => Request::Get(key.clone(), level),
                    OpKind::Put | OpKind::Delete => {
                        let value = value.clone().unwrap_or(Value::Tombstone);
                        Request::Put(key.clone(), Box::new(value), level)
                    }
                    OpKind::Append | OpKind::Cas | OpKind::Scan(_) => return None,
                }
            }
        };
        Some(request)
    }

    fn admin_request(&self, command: &AdminCommand) -> Option<Request> {
        Some(match command {
            AdminCommand::SetWorkload(workload) => Request::SetWorkload(workload.clone()),
            AdminCommand::Leave | AdminCommand::Weight(_) => return None,
        })
    }

    fn queued_count(&self, process: &Process) -> u64 {
        if let Process::Client(client) = process { client.queued_op_count() } else { 0 }
    }

    fn initial_replicas(&self, state: &QuorumCluster, key: &Key) -> Owners {
        let mut owners = Owners::NONE;
        for replica in state.layout.preference_list(key).replicas {
            owners.add(replica);
        }
        owners
    }

    fn preload(&self, durable: &mut Durable, batch: &Rc<Batch>) {
        for item in &batch.items {
            // As in the other labs, a key that is loaded twice keeps its first value.
            if durable.records.get(&item.key).is_none() {
                durable.records.put(Record::preloaded(item.clone()));
            }
        }
    }

    /// The ring as the page draws it: its tokens (`points`), and the fraction of it for which each
    /// node is the first replica (`share`, in parts per million).
    fn placement_view(
        &self,
        _: ClusterView<'_, Process>,
        state: &QuorumCluster,
    ) -> Option<PlacementView> {
        let mut members = BTreeMap::new();
        for (node, share) in state.layout.primary_shares_ppm().iter() {
            let status = MemberStatus::Serving;
            members.insert(
                *node,
                MemberView { status, may_leave: false, weight: NODE_WEIGHT, key_space_ppm: *share },
            );
        }
        Some(PlacementView { members, ..PlacementView::default() })
    }

    fn is_replicating(
        &self,
        monitor: &QuorumMonitor,
        cluster: ClusterView<'_, Process>,
        ledger: &ReplicaLedger,
        replicas: usize,
    ) -> bool {
        monitor.is_replicating(cluster, ledger.under_replicated_keys(replicas))
    }

    fn outage(
        &self,
        _: &QuorumMonitor,
        cluster: ClusterView<'_, Process>,
        ledger: &ReplicaLedger,
        planned: &[PlannedOperation],
    ) -> Option<&'static str> {
        crate::check::availability::outage(cluster, ledger, planned)
    }

    fn parse_mode(&self, reader: &mut Reader<'_, '_>) -> ParseResult<ConsistencyLevel> {
        let Some(token) = reader.next_token() else {
            return reader.expected_next("a consistency level, such as `QUORUM`");
        };
        match ConsistencyLevel::from_keyword(token.raw) {
            Some(level) => Ok(level),
            None => reader.fail_unknown_keyword(
                "consistency level",
                token,
                keywords::CONSISTENCY_LEVELS,
            ),
        }
    }
}
