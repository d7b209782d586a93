//! Compares the database's load with the capacity of the user's servers.
//!
//! Sharding is needed only when larger servers and read replicas are not enough. This module
//! derives the data size and the rates of reads and writes from the input, scales them by the
//! growth until the planning horizon, and asks the planner, `shardlab_capacity`, for the remedy.
//!
//! For example, 20 TB that grow by 3 % a month are 28.5 TB after a year. Even a server with four
//! disks of 8 TB would then be more than 70 % full, so the plan is to shard. Six servers with one
//! such disk each are enough.
//!
//! The result serves the verdict, the number of shards, and the search, which needs to know whether
//! a large tenant would fit on one server.

mod assumptions;
mod calls;

use crate::access::{Analysis, Operation};
use crate::model::{Input, Options, Table};
use alloc::{format, string::ToString, vec::Vec};
pub(crate) use assumptions::{Assumptions, default_input};
use calls::Calls;
use shardlab_capacity::{Inputs, Plan, Remedy, SECONDS_PER_MONTH};

/// A log that spans more than this is taken to show the average load, not the peak.
const MAX_PEAK_SECONDS: f64 = 3600.0;
/// The assumed ratio of the peak load to such an average.
pub(crate) const PEAK_TO_AVERAGE: f64 = 3.0;
/// Rows that amount to more than this are taken for real data, not for a schema's seed rows.
const MAX_SEED_BYTES: f64 = 1e9;

/// The search for the growth at which sharding becomes necessary tries this geometric series.
const MIN_GROWTH: f64 = 1e-3;
const GROWTH_STEP: f64 = 1.02;
const MAX_GROWTH: f64 = 1e6;

/// The planner takes reads as a multiple of the writes, and this multiple is within its range.
const MAX_READS_PER_WRITE: f64 = 5e4;
pub(crate) const BYTES_PER_GB: f64 = 1e9;

/// The size of the data and the traffic that the input shows, and the servers that must bear them.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    pub assumptions: Assumptions,
    /// The total size of the tables that have one; see `total_bytes`.
    pub bytes: Option<f64>,
    /// Whether `bytes` leaves out some table, and so is only a lower bound.
    pub has_unsized_tables: bool,
    /// The time that the calls span, without which their rate is unknown.
    pub seconds: Option<f64>,
    pub reads: Calls,
    pub writes: Calls,
}

/// A part of the database's load. The data and the traffic are counted apart, because a tenant may
/// have many of the calls but few of the bytes.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoadShare {
    pub data: f64,
    pub traffic: f64,
}

impl LoadShare {
    /// The load of the hashed shard that holds this part, and its even share of the rest.
    pub(crate) fn with_rest_spread(self, shards: usize) -> Self {
        let on_shard = |share: f64| share + (1.0 - share) / shards as f64;
        Self { data: on_shard(self.data), traffic: on_shard(self.traffic) }
    }
}

/// The conclusions about the load that affect the search.
#[derive(Clone, Copy)]
pub(crate) struct Outlook {
    /// The multiple of the present data and traffic at the horizon.
    pub growth: f64,
    /// The share of the load at the horizon that the largest server is known to bear. It is zero
    /// unless the input shows both the size and the traffic.
    pub one_server_share: f64,
}

/// The sum of the known sizes, if most tables have one or the sum is large. The seed rows
/// of a few tables say nothing about the whole.
pub(crate) fn total_bytes(tables: &[Table]) -> Option<f64> {
    let sizes: Vec<f64> = tables.iter().filter_map(Table::estimated_bytes).collect();
    let total: f64 = sizes.iter().sum();
    let covers_most_tables = sizes.len() * 2 > tables.len();
    (covers_most_tables || total > MAX_SEED_BYTES).then_some(total)
}

impl Load {
    pub(crate) fn new(input: &Input, analysis: &Analysis, assumptions: Assumptions) -> Self {
        let (tables, workload) = (&input.schema.tables, &input.workload);
        let has_calls = !workload.templates.is_empty();
        let mut load = Self {
            assumptions,
            bytes: total_bytes(tables),
            has_unsized_tables: tables.iter().any(|table| table.estimated_bytes().is_none()),
            // A rate cannot be told from less than a second.
            seconds: workload.seconds.filter(|&seconds| has_calls && seconds >= 1.0),
            reads: Calls::new("machine-reads"),
            writes: Calls::new("machine-writes"),
        };
        for (template, shape) in workload.templates.iter().zip(&analysis.shapes) {
            // A statement that was not understood counts as the more expensive kind.
            let is_read = shape.as_ref().is_ok_and(|shape| {
                shape.accesses.iter().all(|access| access.operation == Operation::Read)
            });
            let calls = if is_read { &mut load.reads } else { &mut load.writes };
            calls.add(template);
        }
        load
    }

    /// This load, if the calls without a time are ordinary ones and not as slow as the timed ones.
    pub(crate) fn with_default_times(&self) -> Self {
        Self {
            reads: self.reads.with_default_times(),
            writes: self.writes.with_default_times(),
            ..*self
        }
    }

    /// The load that remains of this one if only `share` of it counts.
    pub(crate) fn part(&self, share: LoadShare) -> Self {
        Self {
            bytes: self.bytes.map(|bytes| bytes * share.data),
            reads: self.reads.part(share.traffic),
            writes: self.writes.part(share.traffic),
            ..*self
        }
    }

    /// Whether `multiple` times a `share` of this load is certainly too much for the largest
    /// server. Unknown quantities count as zero, and calls without a time as ordinary ones.
    pub(crate) fn overloads_server(&self, share: LoadShare, multiple: f64) -> bool {
        self.with_default_times().part(share).needs_shards(multiple)
    }

    /// The size of the whole database, if every table has a size.
    pub(crate) fn complete_bytes(&self) -> Option<f64> {
        self.bytes.filter(|_| !self.has_unsized_tables)
    }

    /// Whether the input shows at least one of the size and the traffic.
    pub(crate) fn is_partly_known(&self) -> bool {
        self.bytes.is_some() || self.seconds.is_some()
    }

    /// Whether the input shows both the size and the traffic.
    pub(crate) fn is_known(&self) -> bool {
        self.complete_bytes().is_some() && self.seconds.is_some()
    }

    /// Calls per second; zero if the time span is unknown.
    pub(crate) fn rate(&self, calls: &Calls) -> f64 {
        self.seconds.map_or(0.0, |seconds| calls.count / seconds)
    }

    /// Whether the log is so long that it shows the average load and not the peak.
    pub(crate) fn is_average(&self) -> bool {
        self.seconds.is_some_and(|seconds| seconds > MAX_PEAK_SECONDS)
    }

    /// Plans for `multiple` times this load. Returns `None` if that exceeds the planner's ranges.
    pub(crate) fn plan(&self, multiple: f64) -> Option<Plan> {
        let Assumptions { cores, memory_gb, disk_gb, max_scale, .. } = self.assumptions;
        let monthly_requests = |calls: &Calls| {
            self.rate(calls) * multiple * SECONDS_PER_MONTH * calls.requests_per_call(cores)
        };
        let reads = monthly_requests(&self.reads);
        // The planner expresses reads per write, so a read-only load needs a few writes.
        let min_writes = (reads / MAX_READS_PER_WRITE).max(1.0);
        let writes = monthly_requests(&self.writes).max(min_writes);
        let inputs = [
            // The planner takes the writes per month, and the reads per write.
            ("writes", writes),
            ("reads", reads / writes),
            ("peak", if self.is_average() { PEAK_TO_AVERAGE } else { 1.0 }),
            ("existing", self.bytes.unwrap_or(0.0) * multiple / BYTES_PER_GB),
            ("memory", memory_gb),
            ("disk", disk_gb),
            ("max-size", max_scale),
            // The planner would add the rows of future writes to the size, but `multiple` already
            // covers the future. One month and rows of almost no size make that term negligible.
            ("months", 1.0),
            ("row-size", 0.001),
            // The size already includes the overhead, and the logged calls have passed any cache.
            ("overhead", 0.0),
            ("cache-hits", 0.0),
        ];
        let texts = inputs.map(|(key, value)| (key, value.to_string()));
        let parsed = Inputs::parse(texts.iter().map(|(key, text)| (*key, text.as_str())));
        parsed.ok().map(Plan::new)
    }

    /// Whether `multiple` times this load is too much for the largest server with read replicas.
    pub(crate) fn needs_shards(&self, multiple: f64) -> bool {
        self.plan(multiple).is_none_or(|plan| plan.remedy == Remedy::Shards)
    }

    /// The growth at which sharding becomes necessary, to within one `GROWTH_STEP`. Returns `None`
    /// if it is beyond `MAX_GROWTH`.
    fn first_growth_with_shards(&self) -> Option<f64> {
        let series = core::iter::successors(Some(MIN_GROWTH), |growth| Some(growth * GROWTH_STEP));
        let series: Vec<f64> = series.take_while(|&growth| growth < MAX_GROWTH).collect();
        series.get(series.partition_point(|&growth| !self.needs_shards(growth))).copied()
    }

    /// The growth at which sharding becomes necessary, rounded for a sentence.
    pub(crate) fn growth_limit(&self) -> Option<f64> {
        let limit = self.first_growth_with_shards()?;
        // Printing and parsing rounds to two significant digits, which is all that the step allows.
        format!("{limit:.1e}").parse().ok()
    }

    /// The fewest shards that bear the load at the horizon, if it is spread evenly. Returns `None`
    /// if the load exceeds the planner's ranges.
    pub(crate) fn required_shards(&self) -> Option<usize> {
        // The number must not rest on times that were only extrapolated.
        let plan = self.with_default_times().plan(self.assumptions.growth)?;
        // The planner's last alternative is always the sharded one.
        Some(plan.alternatives.last()?.sizing.design.shards as usize)
    }

    /// The number of shards on which designs are compared and exported, unless the user sets one.
    pub(crate) fn recommended_shards(&self) -> usize {
        let required = self.required_shards().unwrap_or(usize::MAX).min(Options::MAX_SHARDS);
        if self.with_default_times().needs_shards(self.assumptions.growth) {
            required
        } else {
            required.max(Options::FALLBACK_SHARDS)
        }
    }

    pub(crate) fn outlook(&self) -> Outlook {
        let growth = self.assumptions.growth;
        // `growth_limit` is rounded, and might promise a little more than the server bears.
        let limit = self.first_growth_with_shards().map_or(MAX_GROWTH, |limit| limit / GROWTH_STEP);
        Outlook { growth, one_server_share: if self.is_known() { limit / growth } else { 0.0 } }
    }
}
