//! Storage engine metrics: amplification, write stalls and latency.

use super::message::{CompletedStorageOp, EngineEvent};
use super::reference_model::ReferenceModel;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::{AttemptOutcome, MetricsCollector};
use shardlab_runtime::metric::{CommonMetrics, Histogram};
use shardlab_storage::disk::{BackgroundEvent, StorageResponse};

#[derive(Clone, Debug, Default)]
pub struct EngineMetrics {
    pub model: ReferenceModel,
    pub open_count: u32,
    /// Logical bytes written by workers.
    pub user_bytes: u64,
    /// Bytes written and read.
    pub disk_io: (u64, u64),
    pub file_bytes: u64,
    /// Includes scans.
    pub read_latency: Histogram,
    /// Includes deletes.
    pub write_latency: Histogram,
    latency: Histogram,
    slowest_write: Duration,
    /// Point reads and the blocks that they accessed.
    pub gets: (u64, u64),
    /// Block accesses and cache misses.
    pub blocks: (u64, u64),
    /// Stall count, total duration of finished stalls, and start of the current one.
    pub stalls: (u64, Duration, Option<Time>),
    /// Bytes by which levels exceed their targets.
    pub compaction_debt: u64,
    /// Count and first violating event.
    pub lost_writes: (u64, Option<u32>),
    /// Count and first violating event.
    pub wrong_reads: (u64, Option<u32>),
    /// Number of stored versions; `None` without MVCC.
    versions: Option<u64>,
    last_event: Option<u32>,
}

fn record_violations(violations: &mut (u64, Option<u32>), count: u64, seq: u32) {
    if count > 0 {
        violations.0 += count;
        violations.1.get_or_insert(seq);
    }
}

impl EngineMetrics {
    fn completed(
        &mut self,
        at: Time,
        seq: u32,
        completed: &CompletedStorageOp,
        common: &mut CommonMetrics,
    ) {
        self.latency.add(completed.latency);
        self.disk_io =
            (self.disk_io.0 + completed.bytes_written, self.disk_io.1 + completed.bytes_read);
        (self.file_bytes, self.versions) = (completed.file_bytes, completed.mvcc.version_count);
        let (accessed, fetched) =
            (u64::from(completed.cost.blocks_accessed), u64::from(completed.cost.blocks_read));
        self.blocks = (self.blocks.0 + accessed.max(fetched), self.blocks.1 + fetched);
        match &completed.response {
            StorageResponse::Written(entry) => {
                self.write_latency.add(completed.latency);
                self.slowest_write = self.slowest_write.max(completed.latency);
                self.user_bytes += entry.bytes();
            }
            StorageResponse::Found(_) => {
                self.read_latency.add(completed.latency);
                self.gets = (self.gets.0 + 1, self.gets.1 + accessed);
            }
            StorageResponse::Scanned(_) => self.read_latency.add(completed.latency),
        }
        let is_correct = self.model.completed(at, completed);
        record_violations(&mut self.wrong_reads, u64::from(!is_correct), seq);
        let bucket = common.series.bucket_mut(at);
        bucket.succeeded += 1;
        bucket.latency_sum += completed.latency.0;
        bucket.latency_max = bucket.latency_max.max(completed.latency.0);
    }

    fn stall_time(&self, now: Time) -> Duration {
        let (_, before, since) = self.stalls;
        before + since.map_or(Duration::ZERO, |since| now.since(since))
    }

    fn metric(&self, name: &str, now: Time) -> Option<Number> {
        let ratio =
            |of: u64, all: u64| (all > 0).then(|| Number::ratio(fraction_millionths(of, all)));
        let time = |span: Duration, of: &Histogram| (of.total() > 0).then(|| Number::time(span.0));
        match name {
            "write-amplification" => ratio(self.disk_io.0, self.user_bytes),
            "read-amplification" => ratio(self.gets.1, self.gets.0),
            "space-amplification" => ratio(self.file_bytes, self.model.live_bytes),
            "cache-hits" => {
                let (all, fetched) = self.blocks;
                (all > 0).then(|| Number::share(fraction_millionths(all - fetched, all)))
            }
            "stalls" => Some(Number::count(self.stalls.0)),
            "stalled-time" => Some(Number::time(self.stall_time(now).0)),
            "write-p99" => time(self.write_latency.quantile(990), &self.write_latency),
            "read-p99" => time(self.read_latency.quantile(990), &self.read_latency),
            "slowest-write" => time(self.slowest_write, &self.write_latency),
            "compaction-debt" => Some(Number::bytes(self.compaction_debt)),
            "kept-versions" => self.versions.map(Number::count),
            "lost-writes" => Some(Number::count(self.lost_writes.0)),
            "wrong-reads" => Some(Number::count(self.wrong_reads.0)),
            "throughput" => {
                let done = u128::from(self.latency.total());
                Some(Number::rate(done * 1_000_000_000_000 / u128::from(now.0.max(1))))
            }
            "latency" => time(self.latency.mean(), &self.latency),
            "p50" => time(self.latency.quantile(500), &self.latency),
            "p99" => time(self.latency.quantile(990), &self.latency),
            _ => None,
        }
    }
}

impl MetricsCollector for EngineMetrics {
    type Event = EngineEvent;

    fn record_event(
        &mut self,
        _: NodeId,
        at: Time,
        seq: u32,
        event: &EngineEvent,
        common: &mut CommonMetrics,
    ) {
        self.last_event = Some(seq);
        match event {
            EngineEvent::Opened(recovery) => {
                self.open_count += 1;
                let lost = self.model.recovered(at, recovery);
                record_violations(&mut self.lost_writes, lost, seq);
            }
            EngineEvent::Completed(completed) => self.completed(at, seq, completed, common),
            EngineEvent::Snapshot(at) => self.model.set_snapshot(at.is_some()),
            EngineEvent::Background(work, debt) => {
                self.compaction_debt = *debt;
                match work {
                    BackgroundEvent::Stalled => {
                        self.stalls.0 += 1;
                        self.stalls.2 = Some(at);
                    }
                    BackgroundEvent::Resumed => {
                        self.stalls.1 = self.stall_time(at);
                        self.stalls.2 = None;
                    }
                    BackgroundEvent::Flushed(_)
                    | BackgroundEvent::CompactionStarted(..)
                    | BackgroundEvent::Compacted(..)
                    | BackgroundEvent::CheckpointStarted(_)
                    | BackgroundEvent::Checkpointed(_) => {}
                }
            }
        }
    }

    /// The maximum across engines.
    fn aggregate<'m>(
        name: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let all = clusters.clone().filter_map(|metrics| metrics.metric(name, now));
        all.reduce(
            |largest, other| if other.millionths > largest.millionths { other } else { largest },
        )
    }

    fn attempt_outcome(event: &EngineEvent) -> Option<AttemptOutcome> {
        match event {
            EngineEvent::Completed(completed) => Some(AttemptOutcome::Succeeded(completed.latency)),
            EngineEvent::Opened(_) | EngineEvent::Background(..) | EngineEvent::Snapshot(_) => None,
        }
    }

    fn evidence(&self, name: &str, _: &CommonMetrics) -> Option<u32> {
        match name {
            "lost-writes" => self.lost_writes.1,
            "wrong-reads" => self.wrong_reads.1,
            _ => self
                .last_event
                .filter(|_| super::keywords::METRICS.iter().any(|(it, _)| *it == name)),
        }
    }
}
