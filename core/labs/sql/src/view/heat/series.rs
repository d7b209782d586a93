//! Records the statements of each shard over time, in bounded memory.
//!
//! A cell must later name its hot keys, but cannot keep every statement. It therefore keeps a
//! sample: at first every statement, and whenever the sample grows too large, about half of those.
//! For example, a cell that has counted 800 statements keeps about a quarter. Old cells keep
//! smaller samples, because their text would otherwise be the largest part of a small cluster.
//!
//! A hash of each statement's number decides which ones stay. A fixed stride could fall in step
//! with a transaction's statements, and never see the one that names the hot key.

use crate::system::event::StatementOutcome;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::mix;
use shardlab_base::{Duration, Time};
use shardlab_sharding::configuration::ShardId;
use shardlab_sharding::heat::{HeatSeries, Merge};

/// Beyond this number, neighboring buckets merge.
pub(super) const MAX_BUCKETS: usize = 48;
const MAX_SAMPLES: usize = 256;
/// The limit for a cell whose bucket ended more than `FULL_SAMPLE_RETENTION` ago.
const MAX_OLD_SAMPLES: usize = 64;
const FULL_SAMPLE_RETENTION: Duration = Duration::seconds(30);

/// A statement that a cell has kept.
#[derive(Clone, Debug)]
pub(super) struct Sample {
    pub sql: Rc<str>,
    /// Whether the statement ran inside a transaction block.
    pub in_block: bool,
    /// The number of halvings that the statement survives.
    max_halvings: u32,
}

/// The statements of one shard in one bucket of time.
#[derive(Clone, Debug, Default)]
pub(super) struct Cell {
    pub count: u64,
    /// About one statement in `2^halvings`.
    pub samples: Vec<Sample>,
    halvings: u32,
}

impl Cell {
    fn add(&mut self, sample: &Sample) {
        if sample.max_halvings >= self.halvings {
            self.samples.push(sample.clone());
        }
        self.count += 1;
        self.limit_samples(MAX_SAMPLES);
    }

    fn limit_samples(&mut self, limit: usize) {
        while self.samples.len() > limit {
            self.halve_samples();
        }
    }

    fn halve_samples(&mut self) {
        self.halvings += 1;
        self.samples.retain(|sample| sample.max_halvings >= self.halvings);
    }
}

impl Merge for Cell {
    fn merge(&mut self, other: &Self) {
        // Both samples must have the same rate, or the denser one would weigh too much.
        while self.halvings < other.halvings {
            self.halve_samples();
        }
        let kept = other.samples.iter().filter(|sample| sample.max_halvings >= self.halvings);
        self.samples.extend(kept.cloned());
        self.count += other.count;
        self.limit_samples(MAX_SAMPLES);
    }
}

/// The statements of a cluster, by shard and time.
#[derive(Clone, Debug, Default)]
pub(crate) struct StatementSeries {
    pub(super) series: HeatSeries<ShardId, Cell, MAX_BUCKETS>,
    /// The sequence number of each connection's last result, which may be retransmitted.
    answered: BTreeMap<u32, u64>,
    statement_count: u64,
}

impl StatementSeries {
    /// Counts a statement at the time of its arrival, on every shard that it contacted.
    pub(crate) fn record(
        &mut self,
        connection: u32,
        seq: u64,
        outcome: &StatementOutcome,
        now: Time,
    ) {
        let is_retransmission = self.answered.insert(connection, seq) == Some(seq);
        if is_retransmission {
            return;
        }
        let arrival = Time(now.0.saturating_sub(outcome.latency.0));
        let bucket_count = self.series.len();
        self.series.coarsen(now);
        // The map grows even if the statement contacted no shard.
        self.series.extend_to(arrival);
        if self.series.len() != bucket_count {
            self.thin_old_cells(now);
        }
        self.statement_count += 1;
        let sample = Sample {
            sql: Rc::clone(&outcome.text),
            in_block: outcome.in_block,
            max_halvings: mix(self.statement_count).trailing_zeros(),
        };
        for shard in &outcome.cost.totals.shards {
            self.series.cell_mut(arrival, ShardId(*shard)).add(&sample);
        }
    }

    fn thin_old_cells(&mut self, now: Time) {
        for index in 0..self.series.bucket_at(now - FULL_SAMPLE_RETENTION) {
            // A bucket that needs no change stays shared with the checkpoints.
            let is_oversized = |cell: &Cell| cell.samples.capacity() > MAX_OLD_SAMPLES;
            if !self.series.buckets(index..index + 1).flat_map(BTreeMap::values).any(is_oversized) {
                continue;
            }
            let start = Time(self.series.bucket_width().0 * index as u64);
            for cell in self.series.bucket_mut(start).values_mut() {
                cell.limit_samples(MAX_OLD_SAMPLES);
                cell.samples.shrink_to_fit();
            }
        }
    }
}
