//! Attributes operations and CPU time to keys. A message's time is divided evenly among its
//! entries.

use super::{ShardMetrics, ledger_id};
use crate::chunk::MigrationChunk;
use crate::configuration::ShardId;
use crate::{Message, ShardCommand};
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_raft::host::{GroupId, GroupMessage};
use shardlab_raft::{Body, EntryData};
use shardlab_runtime::client::Outcome;
use shardlab_runtime::metric::CommonMetrics;
use shardlab_storage::Key;

/// One element per unit of work; `None` for an entry without a key.
fn keys(message: &Message) -> Vec<Option<&Key>> {
    fn chunk_keys(chunk: &MigrationChunk) -> impl Iterator<Item = Option<&Key>> {
        chunk.items.iter().map(|item| Some(&item.key))
    }
    let mut keys = Vec::new();
    match message {
        Message::Request(_, call) => keys.push(Some(&call.operation.key)),
        Message::Forward(it) => keys.push(Some(&it.request.operation.key)),
        Message::Fetch { key, .. } => keys.push(Some(key)),
        Message::Chunk(chunk) => keys.extend(chunk_keys(chunk)),
        Message::Raft(envelope) => {
            for (_, item) in envelope.items.iter() {
                let GroupMessage::Raft(message) = item else { continue };
                let Body::Append { entries, .. } = &message.body else { continue };
                keys.extend(entries.iter().map(|entry| match &entry.data {
                    EntryData::Command(ShardCommand::Client(call)) => Some(&call.operation.key),
                    EntryData::Command(ShardCommand::Install(chunk)) => {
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
    pub(super) fn record_operation(
        &mut self,
        (group, shard): (GroupId, ShardId),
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
                for part in &rows.parts {
                    self.heat.record_access(
                        at,
                        ShardId(*part as u16),
                        false,
                        bytes / rows.parts.len() as u64,
                    );
                }
            }
            _ => self.heat.record_access(at, shard, written.is_some(), bytes),
        }
        self.record_key_access(shard, outcome, at);
        if let Some(item) = written {
            self.on_written(&item.key, at);
            common.ledger.record_replica(ledger_id(group), item, at);
        }
    }

    pub fn record_cpu(&mut self, message: &Message, elapsed: Duration, at: Time) {
        let (keys, mut rest) = (keys(message), elapsed.0);
        for (left, key) in (1..=keys.len() as u64).rev().zip(keys) {
            let part = Duration(rest / left);
            rest -= part.0;
            let Some((key, last)) = key.zip(self.latest_config()) else {
                self.overhead.0 += part.0;
                continue;
            };
            let (shard, by_range) = (last.shard(key), last.regions.is_some());
            self.heat.record_cpu(at, shard, part);
            if by_range {
                self.key_heat.record_cpu(at, key.text().into(), part);
            }
        }
        self.overhead.0 += rest;
    }
}
