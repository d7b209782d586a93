//! Tests a plan's peak load in the SQL lab, on fewer and slower machines.
//!
//! A real peak is far too large to simulate, so the test scales it down twice, in ways that
//! preserve utilization. It runs at most four of the shards with their part of the load. It then
//! divides the arrival rate and the speed of the machines by the same factor.
//!
//! For example, a plan for 80,000 requests a second on 16 shards gives four of them 20,000. The
//! test sends 2,000 a second to machines that are ten times slower, and multiplies the measured
//! throughput by 40.
//!
//! `load_test.template` holds the scenario, which this module fills in and whose run it measures.

use crate::format::{count, percent, rate};
use crate::model::ceil;
use crate::{Plan, Table};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::RangeInclusive;
use serde::{Deserialize, Serialize};
use shardlab_base::number::pluralize;
use shardlab_runtime::session::Session;

const MAX_SHARDS: u32 = 4;
/// The most requests per second that a test sends. A smaller limit would make the run cheaper, but
/// the machines would have to be so slow that queueing trips the protocol timeouts.
const MAX_RATE: f64 = 2_000.0;
/// Below this many requests per second, a run has too few of them to measure.
const MIN_RATE: f64 = 50.0;
/// The highest predicted utilization that is worth simulating.
const MAX_CPU: f64 = 20.0;
/// The time for creating and filling the tables, before the load begins.
const SETUP_SECONDS: u32 = 1;
const LOAD_SECONDS: u32 = 2;
const CLIENTS_PER_SHARD: u32 = 32;
/// One shard needs few keys, which leaves room for many rows per read.
const KEYS_FOR_ONE_SHARD: u32 = 50;
/// Several shards need enough keys for hashing to spread them evenly.
const KEYS_FOR_SEVERAL_SHARDS: u32 = 1_000;
/// The limit on the size of the table that the reads query.
const MAX_LOADED_ROWS: u32 = 16_000;
/// The limit on the rows that one write inserts.
const MAX_WRITTEN_ROWS: u32 = 32;
/// The simulated cost of a read relative to a write must be within 7 % of the plan's.
const ACCEPTED_COST_ERROR: RangeInclusive<f64> = 0.93..=1.07;
/// A leader is charged for an inserted row on receiving it and on applying it.
const CHARGES_PER_WRITTEN_ROW: u32 = 2;
/// A cluster keeps up if it completes this share of the requests; some are always in flight.
const MIN_COMPLETED: f64 = 0.97;

/// A scaled-down version of a plan's peak load, small enough to simulate.
#[derive(Clone, Debug)]
pub struct LoadTest {
    plan: Plan,
    /// The number of the plan's shards that are simulated.
    shards: u32,
    /// The number of distinct keys that reads ask for.
    keys: u32,
    /// The factor by which a simulated machine is slower than a real one.
    slowdown: f64,
    /// Simulated requests per second.
    rate: f64,
    /// Real requests per simulated request.
    factor: f64,
    /// The fraction of the requests that are writes.
    write_share: f64,
    rows: RowCounts,
}

/// The number of rows that each simulated statement touches, which determines its cost.
#[derive(Clone, Copy, Debug)]
struct RowCounts {
    per_read: u32,
    per_write: u32,
}

/// The behavior of a cluster under the peak load, either measured in a run or predicted by the
/// model.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Measurement {
    /// Commits per second, scaled up to the plan.
    pub throughput: f64,
    /// The utilization of the busiest machine.
    pub cpu: f64,
    /// The fraction of the requests that committed.
    pub completed: f64,
}

impl LoadTest {
    /// The error explains why the plan cannot be simulated.
    pub fn new(plan: &Plan) -> Result<Self, &'static str> {
        let design = plan.sizing.design;
        let inputs = &plan.inputs;
        let demand = plan.last_month;
        // The cache is not simulated, so only its misses count.
        let peak = demand.peak_writes + demand.peak_reads * design.miss_rate(inputs);
        let shards = design.shards.min(MAX_SHARDS);
        let sampled_rate = peak * f64::from(shards) / f64::from(design.shards);
        if sampled_rate < MIN_RATE {
            return Err(
                "the simulated shards would get under 50 requests a second, too few to measure",
            );
        }
        if plan.sizing.cpu() > MAX_CPU {
            return Err(
                "the load is over 20 times the capacity; add shards before running the plan",
            );
        }
        let keys = if shards == 1 { KEYS_FOR_ONE_SHARD } else { KEYS_FOR_SEVERAL_SHARDS };
        let cost_ratio = design.read_time(inputs) / design.write_time(inputs);
        let rows = row_counts(cost_ratio, MAX_LOADED_ROWS / keys)
            .ok_or("the costs of a read and a write differ too much to simulate")?;
        // The factor covers both reductions: fewer shards and a lower rate. It is rounded up to a
        // whole number, because reports show it, and the rate and the slowdown follow from it.
        let factor = ceil(peak / sampled_rate.min(MAX_RATE)) as f64;
        let rate = peak / factor;
        Ok(Self {
            plan: plan.clone(),
            shards,
            keys,
            slowdown: sampled_rate / rate,
            rate,
            factor,
            write_share: demand.peak_writes / peak,
            rows,
        })
    }

    /// States the scale factor and what the run leaves out.
    #[must_use]
    pub fn description(&self) -> String {
        let design = self.plan.sizing.design;
        let cache = if design.has_cache { " Only writes and cache misses are sent." } else { "" };
        format!(
            "Scaled down {}×: the run sends {} to {} of {}, on machines {:.1} times slower.{cache} \
             It tests CPU and queueing, not disk or memory.",
            count(self.factor),
            rate(self.rate),
            self.shards,
            pluralize(design.shards, "shard"),
            self.slowdown,
        )
    }

    /// The text of the scenario to run.
    #[must_use]
    pub fn scenario(&self) -> String {
        let Self { plan, shards, keys, rate, rows, .. } = self;
        let design = plan.sizing.design;
        let nodes: Vec<_> =
            (1..=shards * design.replicas).map(|number| format!("n{number}")).collect();
        // The simulated time per row, in seconds, at which a read costs as much as in the plan.
        let row_time = design.read_time(&plan.inputs) * self.slowdown / f64::from(rows.per_read);
        format!(
            include_str!("load_test.template"),
            changes = plan.sizing.changes(),
            description = self.description(),
            shards = pluralize(*shards, "shard"),
            replicas = pluralize(design.replicas, "replica"),
            follower_reads = if design.follower_reads { ", follower-reads 500ms" } else { "" },
            nodes = nodes.join(" "),
            keys = keys,
            clients = shards * CLIENTS_PER_SHARD,
            scale = self.scale_header(),
            rows_per_read = rows.per_read,
            rows_per_write = rows.per_write,
            row_micros = (row_time * 1e6).max(1.0),
            rate = rate,
            write_percent = (self.write_share * 100.0).clamp(0.01, 99.99),
            start = SETUP_SECONDS,
            end = SETUP_SECONDS + LOAD_SECONDS,
            max_backlog = ceil(rate * f64::from(LOAD_SECONDS) * (1.0 - MIN_COMPLETED)),
        )
    }

    /// The `scale` statement, which tells the page that the run stands for a larger load.
    fn scale_header(&self) -> String {
        if self.factor < 2.0 {
            return String::new();
        }
        format!("scale    {}x \"the planned peak\", throughput\n", self.factor)
    }

    /// Reads a finished run of [`Self::scenario`]. Returns `None` if the run is incomplete.
    #[must_use]
    pub fn measure(&self, session: &Session) -> Option<Measurement> {
        let metrics = session.final_metrics();
        let run = session.timeline().frontier();
        // Metrics are stored in millionths.
        let metric = |name: &str| {
            let found = metrics.iter().find(|metric| metric.name == name);
            found.map_or(0.0, |metric| metric.value as f64 / 1e6)
        };
        let outcomes =
            ["commits", "failed", "unknown-commits", "shed-operations", "unfinished-requests"];
        let requests: f64 = outcomes.into_iter().map(metric).sum();
        let loads = run.nodes.data_nodes().filter_map(|node| run.world.cpu_load(node));
        let max_busy_micros = loads.map(|load| load.busy_time.0).max()?;
        let busy_seconds = max_busy_micros as f64 / 1e6;
        (requests > 0.0 && run.truncation.is_none()).then(|| Measurement {
            throughput: metric("throughput") * self.factor,
            cpu: (busy_seconds / f64::from(LOAD_SECONDS)).min(1.0),
            completed: metric("commits") / requests,
        })
    }

    /// The model's expectation: an overloaded machine completes only as many requests as it has CPU
    /// for.
    #[must_use]
    pub fn prediction(&self) -> Measurement {
        let cpu = self.plan.sizing.cpu();
        let completed = 1.0 / cpu.max(1.0);
        Measurement {
            throughput: self.rate * self.factor * completed,
            cpu: cpu.min(1.0),
            completed,
        }
    }

    #[must_use]
    pub fn comparison_table(&self, measured: &Measurement) -> Table {
        let row = |name: &str, cell: fn(&Measurement) -> String| {
            vec![name.into(), cell(&self.prediction()), cell(measured)]
        };
        Table {
            header: ["At peak", "Predicted", "Measured"].map(String::from).into(),
            rows: vec![
                row(&format!("Throughput (run × {})", count(self.factor)), |result| {
                    rate(result.throughput)
                }),
                row("CPU of the busiest machine", |result| percent(result.cpu)),
                row("Requests completed", |result| percent(result.completed)),
            ],
        }
    }

    #[must_use]
    pub fn conclusion(&self, measured: &Measurement) -> &'static str {
        if !measured.keeps_up() {
            "The cluster fell behind the peak load."
        } else if self.plan.fits() {
            "The cluster kept up with the peak load."
        } else {
            "The CPUs kept up, but the plan still exceeds its utilization limit."
        }
    }
}

impl Measurement {
    #[must_use]
    pub fn keeps_up(&self) -> bool {
        self.completed >= MIN_COMPLETED
    }
}

/// The simulator has one price per row, so row counts express the cost of a read relative to a
/// write. Returns the smallest counts that come close enough to `cost_ratio`, if any do.
///
/// For example, a written row is charged twice, so one row read and two written give a ratio of
/// 1/4.
fn row_counts(cost_ratio: f64, max_read_rows: u32) -> Option<RowCounts> {
    (1..=MAX_WRITTEN_ROWS).find_map(|per_write| {
        let exact = cost_ratio * f64::from(per_write * CHARGES_PER_WRITTEN_ROW);
        let per_read = ((exact + 0.5) as u32).clamp(1, max_read_rows);
        let is_close = ACCEPTED_COST_ERROR.contains(&(f64::from(per_read) / exact));
        is_close.then_some(RowCounts { per_read, per_write })
    })
}
