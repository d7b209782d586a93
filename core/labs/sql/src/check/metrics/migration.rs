//! The cost of moving shards between groups, and of resharding, which moves rows between shards.
//!
//! Both copy rows in the background and then pause briefly. A moving shard is down from when its
//! old group stops serving it until the new one has installed it. A resharding holds back
//! the moving keys from the start of its cut-over until that succeeds or is given up.
//! This module counts the copied rows, and finds the longest pause of each kind from the log
//! entries that begin and end it.

use super::SqlMetrics;
use crate::system::service::{AppliedCall, LogOutput, SqlService};
use crate::view::inspect::FinishedMove;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{Duration, Time};
use shardlab_runtime::metric::Series;
use shardlab_sharding::app::ApplyResult;
use shardlab_sharding::configuration::ShardId;
use shardlab_sql::gateway::JobSummary;
use shardlab_sql::metadata::{JobId, Metadata};
use shardlab_sql::shard::{ShardRequest, ShardResponse};

/// The rows copied and the pauses caused by all moves and reshardings so far.
#[derive(Clone, Debug, Default)]
pub(super) struct MigrationMetrics {
    shard_count: Option<usize>,
    /// Committed rows by table and shard.
    row_counts: BTreeMap<Rc<str>, BTreeMap<ShardId, u64>>,
    moves: u64,
    pub(super) moved_bytes: u64,
    migrated_rows: u64,
    /// The sum of each copy's share of the rows stored at its time, in millionths.
    migrated_millionths: i64,
    /// The rows that each unfinished resharding has reported as copied.
    reshardings: BTreeMap<JobId, u64>,
    /// The shards that a group is waiting to install.
    moving_shards: BTreeSet<ShardId>,
    downtime: Pauses<ShardId>,
    cut_overs: Pauses<JobId>,
    last_moves: BTreeMap<ShardId, FinishedMove>,
}

impl SqlMetrics {
    /// The latest move that the shard has completed.
    pub(crate) fn last_move(&self, shard: ShardId) -> Option<FinishedMove> {
        self.migration.last_moves.get(&shard).copied()
    }
}

/// Tracks the longest of several pauses, finished or not.
#[derive(Clone, Debug)]
struct Pauses<K> {
    started: BTreeMap<K, Time>,
    longest: Option<Duration>,
}

impl<K> Default for Pauses<K> {
    fn default() -> Self {
        Self { started: BTreeMap::new(), longest: None }
    }
}

impl<K: Ord> Pauses<K> {
    fn begin(&mut self, key: K, at: Time) {
        self.started.entry(key).or_insert(at);
    }

    fn end(&mut self, key: &K, at: Time) {
        if let Some(start) = self.started.remove(key) {
            self.longest = self.longest.max(Some(at.since(start)));
        }
    }

    fn longest(&self, now: Time) -> Option<Number> {
        let ongoing = self.started.values().map(|start| now.since(*start));
        ongoing.chain(self.longest).max().map(|pause| Number::time(pause.0))
    }
}

impl MigrationMetrics {
    /// Follows shard moves through the log entries of their groups.
    pub(super) fn on_applied(
        &mut self,
        result: &ApplyResult<SqlService>,
        at: Time,
        series: &mut Series,
    ) {
        let bytes = copied_bytes(result);
        self.moved_bytes += bytes;
        series.bucket_mut(at).moved_bytes += bytes;
        match result {
            ApplyResult::Bootstrapped(bootstrap) => {
                self.shard_count.get_or_insert(bootstrap.initial_config.owners.len());
            }
            ApplyResult::Adopted(transition) => {
                self.moving_shards.extend(transition.awaited.iter().map(|moving| moving.shard));
                transition.stopped.iter().for_each(|shard| self.downtime.begin(*shard, at));
                transition.started.iter().for_each(|shard| self.downtime.end(shard, at));
            }
            ApplyResult::Installed(installed) => {
                self.moves += 1;
                let shard = installed.chunk.shard;
                let downtime = self.downtime.started.get(&shard).map(|start| at.since(*start));
                self.last_moves.insert(shard, FinishedMove { at, downtime });
                self.moving_shards.remove(&shard);
                self.downtime.end(&shard, at);
                self.add_migrated(installed.data.row_count());
            }
            ApplyResult::IncomingAborted { shard, .. } => {
                self.moving_shards.remove(shard);
            }
            ApplyResult::OutgoingAborted { shard, resumes_serving: true, .. } => {
                self.downtime.end(shard, at);
            }
            _ => {}
        }
    }

    /// Updates a shard's row counts from the receipt of a transaction that has ended.
    pub(super) fn on_call(&mut self, AppliedCall { call, response, effects, .. }: &AppliedCall) {
        let ShardResponse::Receipt(receipt) = response else { return };
        if effects.ended.is_none() {
            return;
        }
        for size in &receipt.row_counts.tables {
            self.row_counts
                .entry(Rc::clone(&size.table))
                .or_default()
                .insert(call.shard, size.count);
        }
    }

    pub(super) fn on_metadata(&mut self, metadata: &Metadata, at: Time) {
        let catalog = &metadata.catalog;
        self.shard_count = Some(catalog.layout.shard_count());
        self.row_counts
            .retain(|name, _| catalog.stored_tables().any(|table| *table.name == **name));
        for job in metadata.jobs().filter(|job| job.is_resharding()) {
            self.reshardings.entry(job.id).or_default();
        }
        self.reshardings.retain(|id, _| {
            let job = metadata.jobs().find(|job| job.id == *id);
            // A hold does not outlast its step.
            if job.is_none_or(|job| job.step.is_none()) {
                self.cut_overs.end(id, at);
            }
            job.is_some()
        });
    }

    pub(super) fn on_progress(&mut self, progress: &JobSummary, at: Time) {
        let Some(reported) = self.reshardings.get_mut(&progress.id) else { return };
        // A step that is repeated reports the same rows again.
        let added = progress.copied_rows.saturating_sub(*reported);
        *reported += added;
        self.add_migrated(added);
        if progress.is_holding {
            self.cut_overs.begin(progress.id, at);
        } else {
            self.cut_overs.end(&progress.id, at);
        }
    }

    /// Whether a move or a resharding may still add to the migrated rows.
    pub(super) fn is_unfinished(&self) -> bool {
        !self.reshardings.is_empty() || !self.moving_shards.is_empty()
    }

    fn add_migrated(&mut self, rows: u64) {
        let stored = self.row_counts.values().flat_map(BTreeMap::values).sum();
        self.migrated_rows += rows;
        // The counts may lag, so the maximum keeps one copy's share at or below 100 %.
        self.migrated_millionths += fraction_millionths(rows, rows.max(stored));
    }

    pub(super) fn get(&self, keyword: &str, now: Time) -> Option<Number> {
        match keyword {
            "shard-count" => Some(Number::count(self.shard_count? as u64)),
            "shard-moves" => Some(Number::count(self.moves)),
            "rows-migrated" => Some(Number::count(self.migrated_rows)),
            "migrated-share" => Some(Number::fraction(self.migrated_millionths)),
            "shard-downtime" => self.downtime.longest(now),
            "cut-over-pause" => self.cut_overs.longest(now),
            _ => None,
        }
    }
}

/// The bytes that a log entry has brought to a shard for a move or a resharding.
fn copied_bytes(result: &ApplyResult<SqlService>) -> u64 {
    match result {
        ApplyResult::Copied(chunk) => chunk.bytes(),
        ApplyResult::Installed(installed) => installed.chunk.bytes(),
        ApplyResult::Service(LogOutput::Shard(applied))
            if matches!(applied.call.request, ShardRequest::Import(_)) =>
        {
            applied.call.size.bytes
        }
        _ => 0,
    }
}
