//! Keeps old snapshots away from the keys that resharding has brought to a shard.
//!
//! Rows arrive without their version history, so a snapshot from before the cut-over cannot read
//! them. It can still read the keys that the shard had all along. To tell the two apart, the shard
//! prunes each scan with the sharding rule from before the cut-over, as the planner would have.
//!
//! For example, s1 with the keys from 10 on is merged into s0. A scan for `k < 5` would not have
//! visited s1, and is served. One for `k = 15` is refused even if there is no such row, because s1
//! may have deleted it after the snapshot.

use super::{ShardRequest, ShardStore};
use crate::txn::{Timestamp, TxnContext};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::distributed_planner::prune_shards;
use shardlab_sql_query::executor::{ColumnSlot, PhysicalExpr};
use shardlab_sql_query::storage::ShardingRule;
use shardlab_sql_value::Row;

/// Where the keys that a shard receives were stored before the cut-over.
#[derive(Clone, Debug)]
pub struct KeyOrigin {
    pub(crate) rule: ShardingRule,
    pub(crate) shard_count: usize,
    /// The shards that may have given keys to this one.
    pub(crate) sources: Vec<usize>,
}

/// The latest cut-over that brought keys of one table to a shard.
#[derive(Clone, Debug)]
pub(super) struct Arrival {
    pub(super) timestamp: Timestamp,
    pub(super) origin: Rc<KeyOrigin>,
}

impl ShardStore {
    /// The origin of the table's keys that have arrived since the transaction's snapshot, if any.
    fn arrived_since(&self, context: &TxnContext, table: &str) -> Option<&KeyOrigin> {
        let arrival = self.state.arrivals.get(table)?;
        (context.conflict_snapshot < arrival.timestamp && !arrival.origin.sources.is_empty())
            .then_some(&arrival.origin)
    }

    fn shard_key(&self, table: &str) -> &[usize] {
        self.partition(table).map_or(&[], |stored| &stored.table().sharding.columns)
    }

    /// Whether the row's key was on another shard at the transaction's snapshot.
    pub(super) fn has_arrived(&self, context: &TxnContext, table: &str, row: &Row) -> bool {
        self.arrived_since(context, table).is_some_and(|origin| {
            let key: Vec<_> = self
                .shard_key(table)
                .iter()
                .filter_map(|column| row.get(*column))
                .cloned()
                .collect();
            origin.sources.contains(&origin.rule.shard(&key, origin.shard_count))
        })
    }

    fn may_scan_arrivals(&self, origin: &KeyOrigin, table: &str, filter: &[PhysicalExpr]) -> bool {
        let key: Vec<_> = self.shard_key(table).iter().copied().map(ColumnSlot::Local).collect();
        !origin.rule.has_key()
            || prune_shards(&origin.rule, &key, origin.shard_count, filter)
                .is_none_or(|shards| shards.iter().any(|shard| origin.sources.contains(shard)))
    }

    /// Whether the request may need old versions of keys that arrived after its snapshot.
    pub(super) fn lacks_history_for(&self, context: &TxnContext, request: &ShardRequest) -> bool {
        if self.state.arrivals.is_empty() {
            return false;
        }
        let mut lacks_history = false;
        let mut check_scan = |table: &str, filter: &[PhysicalExpr]| {
            lacks_history |= self
                .arrived_since(context, table)
                .is_some_and(|origin| self.may_scan_arrivals(origin, table, filter));
        };
        match request {
            ShardRequest::Run { fragment, .. } => fragment.for_each_scan(&mut check_scan),
            ShardRequest::Modify(modify) => modify.fragment.for_each_scan(&mut check_scan),
            // These concern the latest rows. A probe reports a row that has arrived as changed.
            ShardRequest::Lock { .. } | ShardRequest::Write { .. } | ShardRequest::Probe { .. } => {
            }
            _ => request.for_each_table(&mut |table| check_scan(table, &[])),
        }
        lacks_history
    }
}
