//! Attributes operations and CPU time to shards and keys, for the heat map.
//!
//! The simulator reports only the time spent on a whole message. That time is divided evenly among
//! the message's units of work: requests, migrated items or Raft log entries. For example, if an
//! append of three entries takes 90 µs, the key of each is charged 30 µs. Time that belongs to no
//! key, such as that of a heartbeat, goes to `unattributed_cpu_time`.

use super::{ShardMetrics, ledger_id};
use crate::configuration::ShardId;
use crate::system::app::KvCommand;
use crate::system::chunk::MigrationChunk;
use crate::system::message::ShardingMessage;
use crate::{Message, ShardCommand};
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_raft::host::{GroupId, GroupMessage};
use shardlab_raft::{Body, EntryData};
use shardlab_runtime::client::Outcome;
use shardlab_runtime::metric::CommonMetrics;
use shardlab_storage::Key;

/// The key of each unit of work in `message`; `None` for a log entry without a key.
fn keys(message: &Message) -> Vec<Option<&Key>> {
    fn chunk_keys(chunk: &MigrationChunk) -> impl Iterator<Item = Option<&Key>> {
        chunk.batch.items.iter().map(|item| Some(&item.key))
    }
    let mut keys = Vec::new();
    match message {
        Message::Request(_, request) => keys.push(Some(&request.operation.key)),
        Message::Forward(forwarded) => keys.push(Some(&forwarded.request.operation.key)),
        Message::RequestWork { held, .. } => keys.push(Some(&held.request.operation.key)),
        Message::Fetch { key, .. } => keys.push(Some(key)),
        Message::Sharding(ShardingMessage::Chunk(chunk)) => keys.extend(chunk_keys(chunk)),
        Message::Sharding(ShardingMessage::Raft(envelope)) => {
            for item in envelope.items.iter() {
                let GroupMessage::Raft(message) = &item.message else { continue };
                let Body::Append { entries, .. } = &message.body else { continue };
                keys.extend(entries.iter().map(|entry| match &entry.data {
                    EntryData::Command(ShardCommand::Service(KvCommand::Client(request))) => {
                        Some(&request.operation.key)
                    }
                    EntryData::Command(ShardCommand::Install(chunk)) => {
                        // A logged migration chunk is one unit, charged to its first key.
                        chunk_keys(chunk).next().flatten()
                    }
                    _ => None,
                }));
            }
        }
        _ => {}
    }
    keys
}

impl ShardMetrics {
    /// Records an operation that `group` has executed, in the heat map and in the ledger.
    pub(super) fn record_operation(
        &mut self,
        group: GroupId,
        shard: ShardId,
        outcome: &Outcome,
        at: Time,
        common: &mut CommonMetrics,
    ) {
        let written = if let Outcome::Written(item) = outcome { Some(item) } else { None };
        let bytes = match outcome {
            Outcome::Written(item) | Outcome::Found(item) => item.bytes(),
            Outcome::Rows(rows) => rows.bytes(),
            _ => 0,
        };
        match outcome {
            // Divide the bytes among the scanned shards.
            Outcome::Rows(rows) => {
                let is_write = false;
                for shard_index in &rows.partitions {
                    self.record_shard_access(
                        at,
                        ShardId(*shard_index as u16),
                        is_write,
                        bytes / rows.partitions.len() as u64,
                    );
                }
            }
            _ => self.record_shard_access(at, shard, written.is_some(), bytes),
        }
        self.record_key_access(shard, outcome, at);
        if let Some(item) = written {
            // If a migration was blocking writes to this key, this success ends the measured wait.
            self.end_migration_wait(&item.key, at);
            // The ledger tracks which nodes store each key. It treats a whole Raft group as one
            // node, whose ID is `ledger_id(group)`. A delete is lost if a migration leaves its
            // tombstone behind, because the target then keeps the value that it had copied.
            common.ledger.record_versioned_replica(ledger_id(group), item, at);
        }
    }

    /// Divides the time spent handling `message` among its keys.
    pub fn record_cpu(&mut self, message: &Message, elapsed: Duration, at: Time) {
        let (keys, mut remaining_micros) = (keys(message), elapsed.0);
        // Dividing what remains, rather than the total, loses nothing to rounding.
        for (remaining_units, key) in (1..=keys.len() as u64).rev().zip(keys) {
            let share = Duration(remaining_micros / remaining_units);
            remaining_micros -= share.0;
            let Some((key, config)) = key.zip(self.latest_config()) else {
                self.unattributed_cpu_time.0 += share.0;
                continue;
            };
            // `regions` holds the key ranges, and is `None` under hash sharding.
            let (shard, is_range_sharded) = (config.shard(key), config.regions.is_some());
            self.heat.record_cpu(at, shard, share);
            if is_range_sharded {
                self.key_heat.record_cpu(at, key.text().into(), share);
            }
        }
        self.unattributed_cpu_time.0 += remaining_micros;
    }
}
