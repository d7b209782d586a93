//! The metrics of a storage engine: amplification, write stalls, latency and violations.
//!
//! The collector sees only the node's trace events. It adds up the bytes and blocks that each
//! completed operation reports, and passes writes, reads and recoveries to the reference model,
//! which says whether they were right. For example, 5 MB of disk writes for 1 MB of puts is a write
//! amplification of 5.
//!
//! A latency is known only once its operation completes, so a hung disk would leave the percentiles
//! looking good. The collector therefore also tracks how long each worker has been waiting.
//!
//! The crate's root defines the terms. `seq` is the sequence number of a trace event.

use super::reference_model::{ReadCheck, ReferenceModel};
use crate::system::message::{CompletedStorageOp, EngineEvent};
use alloc::vec::Vec;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::text::contains_keyword;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::{
    AttemptOutcome, DataCounts, EventEffect, MetricsCollector, RequestCounts,
};
use shardlab_runtime::metric::{Backlog, CommonMetrics, Histogram};
use shardlab_storage::disk::{BackgroundEvent, Entry, StorageResponse};

// `Histogram::quantile` takes thousandths.
const P50: u64 = 500;
const P99: u64 = 990;

/// The statistics of one engine, accumulated over all its restarts.
#[derive(Clone, Debug, Default)]
pub struct EngineMetrics {
    /// The acknowledged writes, against which reads and recovery are checked.
    pub model: ReferenceModel,
    /// Number of times the engine has started, including recoveries.
    pub start_count: u32,
    /// The writes that all restarts together have replayed from the WAL.
    replayed_writes: u64,
    /// The writes that the latest restart replayed; `None` before the first restart.
    pub last_replayed_writes: Option<u64>,
    /// Logical bytes written by workers.
    pub user_bytes: u64,
    pub disk_bytes_written: u64,
    pub disk_bytes_read: u64,
    /// Current total size of the engine's files.
    pub file_bytes: u64,
    /// Includes scans.
    pub read_latency: Histogram,
    /// Includes deletes.
    pub write_latency: Histogram,
    /// Covers both reads and writes, but not the snapshot reader's scans.
    latency: Histogram,
    slowest_write: Duration,
    pub point_reads: u64,
    /// Reads and scans that were compared with an acknowledged write.
    pub(crate) checked_reads: u64,
    /// Reads and scans that overlapped more writes of one key than the reference model retains.
    pub(crate) unchecked_reads: u64,
    /// Whether the workload asks for snapshot reads.
    has_snapshot_window: bool,
    /// Whether some scan of a snapshot was compared with an acknowledged write.
    has_checked_snapshot: bool,
    /// Whether some recovery had a value to restore, or to keep deleted.
    has_recovered_values: bool,
    /// Writes that were acknowledged before a recovery. Preloaded keys are not among them.
    recovered_writes: u64,
    /// Writes acknowledged since the last recovery, which no crash has put to the test.
    pub(crate) writes_since_recovery: u64,
    /// The engine has crashed and not yet restarted.
    is_down: bool,
    /// Blocks accessed by point reads.
    pub point_read_blocks: u64,
    pub block_accesses: u64,
    pub cache_misses: u64,
    pub stalls: u64,
    /// Total duration of the write stalls that have ended.
    pub past_stall_time: Duration,
    /// Start of the current write stall.
    pub stalled_since: Option<Time>,
    /// For each worker, the start of its first operation that has not completed. Empty while the
    /// engine is down. Recovery counts as part of the first operation's wait. The snapshot reader
    /// is left out, because it is idle outside its window.
    next_op_at: Vec<Time>,
    /// How long each blocked worker had waited when a crash ended its operation.
    abandoned_waits: Histogram,
    /// Bytes by which the LSM tree's levels exceed their target sizes.
    pub compaction_debt: u64,
    /// Acknowledged writes that were missing after a recovery.
    pub lost_writes: Violations,
    pub wrong_reads: Violations,
    /// Number of stored versions; `None` without MVCC.
    versions: Option<u64>,
    last_event_seq: Option<u32>,
}

/// The violations of one invariant.
#[derive(Clone, Copy, Debug, Default)]
pub struct Violations {
    pub count: u64,
    /// Sequence number of the first violating trace event.
    pub first_event_seq: Option<u32>,
}

impl Violations {
    fn record(&mut self, count: u64, seq: u32) {
        if count > 0 {
            self.count += count;
            self.first_event_seq.get_or_insert(seq);
        }
    }
}

impl EngineMetrics {
    /// Accounts for a completed operation, and checks it if it is a read.
    fn record_op(
        &mut self,
        now: Time,
        seq: u32,
        completed: &CompletedStorageOp,
        common: &mut CommonMetrics,
    ) {
        if let Some(start) = self.next_op_at.get_mut(completed.worker as usize) {
            *start = now + completed.context.think_time;
        }
        self.disk_bytes_written += completed.bytes_written;
        self.disk_bytes_read += completed.bytes_read;
        self.file_bytes = completed.file_bytes;
        self.versions = completed.context.version_count;
        let accessed_blocks = u64::from(completed.cost.blocks_accessed);
        let cache_misses = u64::from(completed.cost.cache_misses);
        // Hits are computed as accesses minus misses, so there must be at least as many accesses.
        self.block_accesses += accessed_blocks.max(cache_misses);
        self.cache_misses += cache_misses;
        match &completed.response {
            StorageResponse::Written(entry) => {
                self.write_latency.add(completed.latency);
                self.slowest_write = self.slowest_write.max(completed.latency);
                self.user_bytes += entry.bytes();
                self.writes_since_recovery += 1;
                self.model.record_write(*entry);
            }
            StorageResponse::GetResult(_) => {
                self.read_latency.add(completed.latency);
                self.point_reads += 1;
                self.point_read_blocks += accessed_blocks;
            }
            StorageResponse::Scanned(_) => self.read_latency.add(completed.latency),
        }
        self.has_snapshot_window = completed.context.has_snapshot_window;
        match self.model.check_read(completed) {
            ReadCheck::Trivial => {}
            ReadCheck::Correct => {
                self.checked_reads += 1;
                self.has_checked_snapshot |= completed.context.is_snapshot_scan;
            }
            ReadCheck::Unchecked => self.unchecked_reads += 1,
            ReadCheck::Wrong => self.wrong_reads.record(1, seq),
        }
        // The snapshot reader is no part of the load. Counting its scans would make an engine look
        // faster for as long as a snapshot is open.
        if completed.context.is_snapshot_scan {
            return;
        }
        self.latency.add(completed.latency);
        let bucket = common.series.bucket_mut(now);
        bucket.succeeded += 1;
        bucket.latency_sum += completed.latency.0;
        bucket.latency_max = bucket.latency_max.max(completed.latency.0);
    }

    pub(crate) fn on_start(&mut self, worker_count: u32, now: Time) {
        self.next_op_at = alloc::vec![now; worker_count as usize];
    }

    /// A crash ends a write stall, since the stalled writes are gone.
    pub(crate) fn on_crash(&mut self, now: Time) {
        for wait in self.blocked_waits(now) {
            self.abandoned_waits.add(wait);
        }
        self.is_down = true;
        self.next_op_at.clear();
        self.end_stall(now);
    }

    /// The wait of each worker whose operation is taking far longer than any completed one.
    fn blocked_waits(&self, now: Time) -> Vec<Duration> {
        // The waiting operation may be a read or a write, so it is compared with both kinds.
        let threshold = Backlog::stall_threshold(&self.latency);
        let blocked = self.next_op_at.iter().filter(|start| now > **start + threshold);
        blocked.map(|start| now.since(*start)).collect()
    }

    /// The loss of the disk is certain even if the engine never restarts to reveal it.
    pub(crate) fn on_wipe(&mut self) {
        // No event reports the debt again until the next flush.
        self.compaction_debt = 0;
        // An empty disk agrees with any deletes, so a wipe is no evidence that they were durable.
        self.writes_since_recovery = 0;
        self.check_recovery(&[], self.last_event_seq.unwrap_or(0));
    }

    /// Counts the acknowledged writes that are missing from the `recovered` entries.
    fn check_recovery(&mut self, recovered: &[Entry], seq: u32) {
        self.has_recovered_values |= self.model.has_held_values;
        self.recovered_writes += core::mem::take(&mut self.writes_since_recovery);
        let lost = self.model.check_recovery(recovered);
        self.lost_writes.record(lost, seq);
    }

    /// The reason why the absence of lost writes proves nothing, if there is one.
    pub(crate) fn durability_untested_reason(&self) -> Option<&'static str> {
        if self.lost_writes.count > 0 {
            None
        } else if self.start_count < 2 {
            // The engine opens once at the start and once more per restart.
            Some("the engine never restarted")
        } else if self.is_down {
            Some("the engine has not recovered from its last crash")
        } else if self.recovered_writes == 0 {
            Some("no write was acknowledged before a crash that spared the disk")
        } else {
            (!self.has_recovered_values).then_some("no value was stored before a crash")
        }
    }

    /// The reason why the absence of wrong reads proves nothing, if there is one.
    pub(crate) fn reads_untested_reason(&self) -> Option<&'static str> {
        if self.read_latency.sample_count() == 0 {
            return Some("no reads completed");
        }
        if self.wrong_reads.count > 0 {
            None
        } else if self.lost_writes.count > 0 {
            Some("acknowledged writes were lost, and no read happened to ask for them")
        } else {
            (self.checked_reads == 0)
                .then_some("no read could be compared with an acknowledged write")
        }
    }

    /// Whether the workload asks for snapshot reads, but none of them could be checked.
    pub(crate) fn is_snapshot_unchecked(&self) -> bool {
        self.has_snapshot_window && !self.has_checked_snapshot
    }

    fn end_stall(&mut self, now: Time) {
        self.past_stall_time = self.stall_time(now);
        self.stalled_since = None;
    }

    /// The total duration of write stalls, including one that is still going on.
    fn stall_time(&self, now: Time) -> Duration {
        self.past_stall_time + self.stalled_since.map_or(Duration::ZERO, |start| now.since(start))
    }

    /// The value of a metric for this engine; `None` if it is unknown or has no samples.
    fn metric(&self, name: &str, now: Time) -> Option<Number> {
        let ratio = |numerator: u64, denominator: u64| {
            (denominator > 0).then(|| Number::ratio(fraction_millionths(numerator, denominator)))
        };
        let time = |latency: Duration, samples: &Histogram| {
            (samples.sample_count() > 0).then(|| Number::time(latency.0))
        };
        match name {
            "write-amplification" => ratio(self.disk_bytes_written, self.user_bytes),
            "read-amplification" => ratio(self.point_read_blocks, self.point_reads),
            "space-amplification" => ratio(self.file_bytes, self.model.live_bytes),
            "cache-hits" => {
                let (accesses, hits) =
                    (self.block_accesses, self.block_accesses - self.cache_misses);
                (accesses > 0).then(|| Number::fraction(fraction_millionths(hits, accesses)))
            }
            "stalls" => Some(Number::count(self.stalls)),
            "stalled-time" => Some(Number::time(self.stall_time(now).0)),
            "write-p99" => time(self.write_latency.quantile(P99), &self.write_latency),
            "read-p99" => time(self.read_latency.quantile(P99), &self.read_latency),
            "slowest-write" => time(self.slowest_write, &self.write_latency),
            "compaction-debt" => Some(Number::bytes(self.compaction_debt)),
            "retained-versions" => self.versions.map(Number::count),
            "lost-writes" => Some(Number::count(self.lost_writes.count)),
            "wrong-reads" => Some(Number::count(self.wrong_reads.count)),
            "throughput" => {
                let completed_ops = u128::from(self.latency.sample_count());
                // Converts operations per microsecond to millionths of an operation per second.
                Some(Number::rate(completed_ops * 1_000_000_000_000 / u128::from(now.0.max(1))))
            }
            "latency" => time(self.latency.mean(), &self.latency),
            "p50" => time(self.latency.quantile(P50), &self.latency),
            "p99" => time(self.latency.quantile(P99), &self.latency),
            _ => None,
        }
    }
}

impl MetricsCollector for EngineMetrics {
    type Event = EngineEvent;

    fn record_event(
        &mut self,
        _: NodeId,
        now: Time,
        seq: u32,
        event: &EngineEvent,
        common: &mut CommonMetrics,
    ) {
        self.last_event_seq = Some(seq);
        match event {
            EngineEvent::Opened(recovery) => {
                // The first start may replay preloaded keys, but it follows no crash.
                if self.start_count > 0 {
                    self.replayed_writes += recovery.replayed_writes;
                    self.last_replayed_writes = Some(recovery.replayed_writes);
                }
                self.start_count += 1;
                self.is_down = false;
                self.check_recovery(&recovery.entries, seq);
            }
            EngineEvent::Completed(completed) => self.record_op(now, seq, completed, common),
            EngineEvent::Rescheduled { worker, pause } => {
                if let Some(start) = self.next_op_at.get_mut(*worker as usize) {
                    *start = now + *pause;
                }
            }
            // The workload opened (`Some`) or released (`None`) its MVCC snapshot.
            EngineEvent::Snapshot(snapshot_ts) => {
                self.model.set_snapshot_open(snapshot_ts.is_some());
            }
            EngineEvent::Background { event: background, compaction_debt: debt } => {
                self.compaction_debt = *debt;
                match background {
                    BackgroundEvent::WritesStalled => {
                        self.stalls += 1;
                        self.stalled_since = Some(now);
                    }
                    BackgroundEvent::WritesResumed => self.end_stall(now),
                    BackgroundEvent::Flushed { .. }
                    | BackgroundEvent::CompactionStarted { .. }
                    | BackgroundEvent::Compacted { .. }
                    | BackgroundEvent::CheckpointStarted { .. }
                    | BackgroundEvent::Checkpointed { .. } => {}
                }
            }
        }
    }

    fn effect(event: &EngineEvent) -> EventEffect<'_> {
        let completed = Self::attempt_outcome(event).is_some().into();
        let requests = RequestCounts { completed, ..RequestCounts::default() };
        EventEffect { requests, ..EventEffect::default() }
    }

    fn data_counts(&self, shared: DataCounts) -> DataCounts {
        DataCounts {
            lost_writes: self.lost_writes.count,
            replayed_writes: self.replayed_writes,
            ..shared
        }
    }

    /// Adds up the totals of the engines, and takes the maximum of any other metric.
    fn aggregate<'m>(
        name: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let values = clusters.clone().filter_map(|metrics| metrics.metric(name, now));
        values.reduce(Number::combine)
    }

    /// Workers are blocked while writes are stalled, the engine is paused or its disk hangs. A crash
    /// does not excuse such a wait.
    fn backlog(&self, name: &str, _: Option<&str>, now: Time) -> Backlog {
        let (answered, stalled_since) = match name {
            "read-p99" => (&self.read_latency, None),
            "write-p99" | "slowest-write" => (&self.write_latency, self.stalled_since),
            _ => (&self.latency, self.stalled_since),
        };
        let mut waits = self.blocked_waits(now);
        if waits.is_empty() {
            // A stall shows that a write is waiting, even if some read has taken longer.
            waits.extend(stalled_since.map(|start| now.since(start)));
        }
        let threshold = Backlog::stall_threshold(answered);
        let short_waits =
            self.abandoned_waits.cumulative_counts().take_while(|point| point.latency <= threshold);
        let short_count = short_waits.last().map_or(0, |point| point.count);
        let mut backlog = Backlog::new(answered, waits.into_iter());
        backlog.stalled += self.abandoned_waits.sample_count() - short_count;
        backlog
    }

    fn vacuous_reason(&self, name: &str) -> Option<&'static str> {
        match name {
            "lost-writes" => self.durability_untested_reason(),
            "wrong-reads" => self.reads_untested_reason(),
            "stalls" | "stalled-time" | "compaction-debt" => {
                let has_evidence = self.write_latency.sample_count() > 0
                    || self.stalls > 0
                    || self.compaction_debt > 0;
                (!has_evidence).then_some("no write completed")
            }
            // The time matters only for a value, and not for whether there is one.
            _ if self.metric(name, Time::ZERO).is_some() => None,
            "write-amplification" | "write-p99" | "slowest-write" => Some("no write completed"),
            "read-amplification" => Some("no point read completed"),
            "read-p99" => Some("no read completed"),
            "space-amplification" => Some("the engine holds no live data"),
            "cache-hits" => Some("no block was accessed"),
            "latency" | "p50" | "p99" => Some("no operation completed"),
            _ => None,
        }
    }

    fn attempt_outcome(event: &EngineEvent) -> Option<AttemptOutcome> {
        match event {
            EngineEvent::Completed(completed) => (!completed.context.is_snapshot_scan)
                .then_some(AttemptOutcome::Succeeded(completed.latency)),
            EngineEvent::Opened(_)
            | EngineEvent::Background { .. }
            | EngineEvent::Snapshot(_)
            | EngineEvent::Rescheduled { .. } => None,
        }
    }

    /// Sequence number of the trace event that best explains the metric `name`.
    fn evidence(&self, name: &str, _: &CommonMetrics) -> Option<u32> {
        match name {
            "lost-writes" => self.lost_writes.first_event_seq,
            "wrong-reads" => self.wrong_reads.first_event_seq,
            _ if contains_keyword(crate::language::keywords::METRICS, name) => self.last_event_seq,
            _ => None,
        }
    }
}
