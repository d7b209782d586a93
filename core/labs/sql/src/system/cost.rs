//! The cost of a statement, by shard and by plan stage.
//!
//! A gateway adds each round of requests when it ends (rounds and stages are defined in `lib.rs`).
//! Rows, bytes and messages add up. Latencies add up only from round to round, because the requests
//! within a round overlap: replies after 3 ms and 5 ms cost their stage 5 ms.

use crate::system::gateway::RequestSlot;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::Serialize;
use shardlab_base::Duration;
use shardlab_sql::shard::{ShardRequest, ShardResponse, TableWrite, WireSize};

/// The work and the network traffic that one statement caused.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatementCost {
    /// The number of shards in the cluster, whether or not they were contacted.
    pub shard_count: u32,
    /// Recorded for every statement. The fields below are only recorded for scripted statements.
    pub totals: shardlab_workload::RequestCost,
    /// Number of request rounds between the gateway and the shards.
    pub rounds: u32,
    /// Totals for each shard contacted, sorted by shard index.
    pub shards: Vec<CostEntry>,
    /// Totals for each plan stage that contacts shards.
    pub stages: Vec<CostEntry>,
    /// Per-shard costs, indexed by stage. Here `rows` counts only the rows returned.
    pub stage_shards: Vec<Vec<CostEntry>>,
}

/// Feeds the trace hash, the run's determinism fingerprint. `totals` and `stage_shards` are left
/// out, because they derive from requests and replies that the trace contains anyway.
impl Hash for StatementCost {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.shard_count, self.rounds, &self.shards, &self.stages).hash(state);
    }
}

/// The cost incurred by one shard or one plan stage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub struct CostEntry {
    /// Shard index or stage number.
    pub index: u32,
    /// Requests plus responses. A request counts once, however often it was sent.
    pub messages: u32,
    /// Rows transferred in both directions. Like `bytes`, this includes every copy of a request.
    pub rows: u64,
    /// Bytes transferred in both directions.
    pub bytes: u64,
    pub rows_scanned: u64,
    /// Time from request to last response, summed over rounds.
    pub latency: Duration,
}

/// The cost of one shard request, counting both directions.
struct RequestCost {
    rows: u64,
    bytes: u64,
    rows_scanned: u64,
    latency: Duration,
}

impl RequestCost {
    /// An unanswered request is charged a latency of `round_duration`.
    fn of(slot: &RequestSlot, round_duration: Duration) -> Self {
        let (copies, sent) = (slot.sent_to.len() as u64, slot.call.size);
        let reply = slot.reply.as_deref();
        let received = reply.map_or(WireSize::default(), |reply| reply.size);
        Self {
            rows: copies * sent.rows + received.rows,
            bytes: copies * sent.bytes + received.bytes,
            rows_scanned: reply.map_or(0, |reply| reply.rows_scanned),
            latency: slot.latency.unwrap_or(round_duration),
        }
    }
}

/// The rows that a write changes. An update is sent as a deletion and an insertion with the same
/// row ID, and counts once.
fn distinct_rows(write: &TableWrite) -> u64 {
    write.rows.iter().map(|written| written.row_id).collect::<BTreeSet<_>>().len() as u64
}

/// Finds or inserts the entry for `index` in a list that is sorted by index.
fn entry_mut(entries: &mut Vec<CostEntry>, index: u32) -> &mut CostEntry {
    let position = entries.partition_point(|entry| entry.index < index);
    if entries.get(position).is_none_or(|entry| entry.index != index) {
        entries.insert(position, CostEntry { index, ..CostEntry::default() });
    }
    &mut entries[position]
}

/// Adds one round to `totals`. `index_of` gives the shard or stage under which a request counts, if
/// any.
fn add_grouped(
    totals: &mut Vec<CostEntry>,
    slots: &[RequestSlot],
    round_duration: Duration,
    index_of: fn(&RequestSlot) -> Option<u32>,
) {
    // All requests of a round are sent at once, so the last response determines the latency.
    let mut round_entries: Vec<CostEntry> = Vec::new();
    for slot in slots {
        let Some(index) = index_of(slot) else { continue };
        let cost = RequestCost::of(slot, round_duration);
        let round_entry = entry_mut(&mut round_entries, index);
        round_entry.messages += 1 + u32::from(slot.reply.is_some());
        round_entry.rows += cost.rows;
        round_entry.bytes += cost.bytes;
        round_entry.rows_scanned += cost.rows_scanned;
        round_entry.latency = round_entry.latency.max(cost.latency);
    }
    for round_entry in round_entries {
        let entry = entry_mut(totals, round_entry.index);
        entry.messages += round_entry.messages;
        entry.rows += round_entry.rows;
        entry.bytes += round_entry.bytes;
        entry.rows_scanned += round_entry.rows_scanned;
        entry.latency = entry.latency + round_entry.latency;
    }
}

impl StatementCost {
    /// Adds a request to `totals`. A row that an UPDATE or DELETE scans and then changes counts
    /// only as written.
    pub(crate) fn add_to_totals(&mut self, slot: &RequestSlot) {
        self.totals.add_shard(slot.call.shard.0);
        let usage = &mut self.totals.usage.0;
        usage.rows_shipped += slot.call.size.rows;
        usage.has_prepared |= matches!(slot.call.request, ShardRequest::Prepare);
        let Some(reply) = &slot.reply else { return };
        usage.rows_shipped += reply.size.rows;
        self.add_cpu_time(reply.cpu_nanos);
        let (processed, written) = match (&slot.call.request, &reply.response) {
            (ShardRequest::Modify(_), ShardResponse::Receipt(receipt)) => {
                (reply.rows_scanned, receipt.modified_rows as u64)
            }
            (ShardRequest::Write { writes, .. }, ShardResponse::Receipt(_)) => {
                (0, writes.iter().map(distinct_rows).sum())
            }
            (request, _) if request.is_read() => (reply.rows_scanned, 0),
            _ => return,
        };
        self.totals.rows_read += processed.saturating_sub(written);
        self.totals.rows_written += written;
    }

    pub(crate) fn add_cpu_time(&mut self, nanos: u64) {
        let total = &mut self.totals.usage.0.cpu_nanos;
        *total = total.saturating_add(nanos);
    }

    /// Adds a round that has ended to the breakdowns by shard and by stage.
    pub(crate) fn add_round(&mut self, slots: &[RequestSlot], round_duration: Duration) {
        self.rounds += 1;
        for slot in slots {
            self.add_to_stage_shards(slot, round_duration);
        }
        add_grouped(&mut self.shards, slots, round_duration, |slot| Some(slot.call.shard.0.into()));
        add_grouped(&mut self.stages, slots, round_duration, |slot| slot.stage);
    }

    fn add_to_stage_shards(&mut self, slot: &RequestSlot, round_duration: Duration) {
        let Some(stage) = slot.stage.map(|stage| stage as usize) else { return };
        while self.stage_shards.len() <= stage {
            self.stage_shards.push(Vec::new());
        }
        let cost = RequestCost::of(slot, round_duration);
        let entry = entry_mut(&mut self.stage_shards[stage], slot.call.shard.0.into());
        entry.rows += slot.reply.as_ref().map_or(0, |reply| reply.size.rows);
        entry.bytes += cost.bytes;
        entry.rows_scanned += cost.rows_scanned;
        entry.latency = entry.latency + cost.latency;
    }

    /// The sum over all shards.
    #[must_use]
    pub fn sum(&self, field: fn(&CostEntry) -> u64) -> u64 {
        self.shards.iter().map(field).sum()
    }

    /// The shard that took longest, if several were contacted.
    #[must_use]
    pub fn slowest(&self) -> Option<&CostEntry> {
        if self.shards.len() < 2 {
            return None;
        }
        self.shards.iter().max_by_key(|entry| entry.latency)
    }
}
