//! Decides whether to shard at all, according to the capacity planner.
//!
//! Sharding is needed only when larger servers and read replicas are not enough. This module
//! derives the data size and the rates of reads and writes from the input, scales them by the
//! expected growth, and asks the planner for the remedy. Logged execution times lower the assumed
//! throughput: for example, 16 cores complete at most 1,600 calls a second if each takes 10 ms.
//!
//! Either the size or the traffic alone can show that sharding is needed, but the verdict not to
//! shard requires both to be known.

use super::{decimal, list, percent};
use crate::Advisor;
use crate::access::Operation;
use crate::model::{Table, Verdict};
use alloc::{format, string::String, string::ToString, vec::Vec};
use shardlab_capacity::{FIELDS, Inputs, Plan, Remedy, SECONDS_PER_MONTH, format_bytes};

/// A log that spans more than this is taken to show the average load, not the peak.
const MAX_PEAK_SECONDS: f64 = 3600.0;
const PEAK_TO_AVERAGE: f64 = 3.0;
/// The number of statements that the assumed server executes at once.
const CORES: f64 = 16.0;
/// Stands in for columns without statistics, including their share of headers and indexes.
const COLUMN_BYTES: u32 = 24;
/// Rows that amount to more than this are taken for real data, not for a schema's seed rows.
const MAX_SEED_BYTES: f64 = 1e9;
const MAX_GROWTH: f64 = 1e6;

/// The reads or the writes of the workload.
#[derive(Default)]
struct Calls {
    count: f64,
    milliseconds: f64,
}

/// The size of the data and the traffic that the input shows.
#[derive(Default)]
struct Load {
    bytes: Option<f64>,
    /// The time that the calls span, without which their rate is unknown.
    seconds: Option<f64>,
    reads: Calls,
    writes: Calls,
}

/// The capacity planner's default value for the input named `key`.
fn default_input(key: &str) -> f64 {
    let field = FIELDS.iter().find(|it| it.key == key);
    field.and_then(|it| it.parse(it.default).ok()).unwrap_or_default()
}

fn table_bytes(table: &Table) -> Option<f64> {
    let widths = table
        .columns
        .iter()
        .map(|it| it.stats.as_ref().map_or(COLUMN_BYTES, |it| it.average_bytes.max(COLUMN_BYTES)));
    table
        .bytes
        .map(|it| it as f64)
        .or_else(|| Some(table.rows? as f64 * widths.map(f64::from).sum::<f64>()))
}

/// The size of the database, if most tables have a size or the known ones are large. The seed rows
/// of a few tables say nothing about the whole.
fn total_bytes(tables: &[Table]) -> Option<f64> {
    let sizes: Vec<f64> = tables.iter().filter_map(table_bytes).collect();
    Some(sizes.iter().sum()).filter(|it| sizes.len() * 2 > tables.len() || *it > MAX_SEED_BYTES)
}

impl Calls {
    /// Calls per second and server: the planner's default, or less if the logged calls are slow.
    fn capacity(&self, key: &str) -> f64 {
        let timed = if self.milliseconds > 0.0 {
            CORES * 1e3 * self.count / self.milliseconds
        } else {
            f64::MAX
        };
        timed.min(default_input(key))
    }
}

impl Load {
    fn of(advisor: &Advisor) -> Self {
        let (tables, workload) = (&advisor.input.schema.tables, &advisor.input.workload);
        let mut load = Self {
            bytes: total_bytes(tables),
            seconds: workload.seconds.filter(|it| *it >= 1.0 && !workload.templates.is_empty()),
            ..Self::default()
        };
        for (template, shape) in workload.templates.iter().zip(&advisor.analysis.shapes) {
            // A statement that was not understood counts as the more expensive kind.
            let is_read = shape
                .as_ref()
                .is_ok_and(|it| it.accesses.iter().all(|it| it.operation == Operation::Read));
            let calls = if is_read { &mut load.reads } else { &mut load.writes };
            calls.count += template.calls as f64;
            calls.milliseconds += template.total_ms.unwrap_or(0.0);
        }
        load
    }

    fn rate(&self, calls: &Calls) -> f64 {
        self.seconds.map_or(0.0, |it| calls.count / it)
    }

    fn is_average(&self) -> bool {
        self.seconds.is_some_and(|it| it > MAX_PEAK_SECONDS)
    }

    /// Plans one month without further growth. `None` if the load exceeds the planner's ranges.
    fn plan(&self, growth: f64) -> Option<Plan> {
        // A slow call counts as several of the planner's requests.
        let monthly = |calls: &Calls, key| {
            self.rate(calls) * growth * SECONDS_PER_MONTH * default_input(key)
                / calls.capacity(key).max(1e-9)
        };
        let reads = monthly(&self.reads, "machine-reads");
        // The planner expresses reads per write, so a read-only load needs a few writes.
        let writes = monthly(&self.writes, "machine-writes").max(reads / 5e4).max(1.0);
        let inputs = [
            ("writes", writes),
            ("reads", reads / writes),
            ("peak", if self.is_average() { PEAK_TO_AVERAGE } else { 1.0 }),
            ("existing", self.bytes.unwrap_or(0.0) * growth / 1e9),
            ("row-size", 0.001),
            ("overhead", 0.0),
            ("months", 1.0),
            ("cache-hits", 0.0),
        ]
        .map(|(key, value)| (key, value.to_string()));
        Inputs::parse(inputs.iter().map(|(key, value)| (*key, value.as_str()))).ok().map(Plan::new)
    }

    /// The growth at which sharding becomes necessary, to within 10 %.
    fn growth_limit(&self) -> Option<f64> {
        let steps = core::iter::successors(Some(1e-3), |it| Some(it * 1.1));
        let limit = steps
            .take_while(|it| *it < MAX_GROWTH)
            .find(|it| self.plan(*it).is_none_or(|it| it.remedy == Remedy::Shards))?;
        format!("{limit:.1e}").parse().ok()
    }

    fn observations(&self, tables: &[Table]) -> String {
        let sized = tables.iter().filter_map(table_bytes).count();
        let is_estimate = tables.iter().any(|it| it.bytes.is_none() && it.rows.is_some());
        let size = self.bytes.map(|bytes| {
            let basis = if is_estimate { " (estimated from row counts)" } else { "" };
            let scope = if sized < tables.len() {
                format!(" in {sized} of {} tables", tables.len())
            } else {
                String::new()
            };
            format!("{}{basis}{scope}", format_bytes(bytes))
        });
        let rates = self.seconds.map(|_| {
            [
                format!("{} reads/s", decimal(self.rate(&self.reads))),
                format!("{} writes/s", decimal(self.rate(&self.writes))),
            ]
        });
        format!("The input shows {}.", list(size.into_iter().chain(rates.into_iter().flatten())))
    }

    fn assumptions(&self) -> String {
        let peak = match self.seconds {
            None => String::new(),
            Some(_) if self.is_average() => {
                format!(" The peak is taken as {PEAK_TO_AVERAGE} times the logged rate.")
            }
            Some(_) => " The log is taken to hold all traffic of a peak period.".into(),
        };
        format!(
            "This assumes servers with {} of disk that handle {} reads/s or {} writes/s, are at most \
             {} % full, and can be made {} times larger.{peak}",
            format_bytes(default_input("disk") * 1e9),
            decimal(self.reads.capacity("machine-reads")),
            decimal(self.writes.capacity("machine-writes")),
            default_input("target"),
            default_input("max-size")
        )
    }

    fn missing_input(&self) -> Option<&'static str> {
        match (self.bytes, self.seconds) {
            (Some(_), Some(_)) => None,
            (Some(_), None) => Some("Add a log with timestamps to judge the traffic."),
            (None, Some(_)) => Some("Add table sizes to judge the storage."),
            (None, None) => Some("Add table sizes and a log with timestamps to find out."),
        }
    }
}

pub(super) fn verdict(advisor: &Advisor) -> Verdict {
    let (load, growth) = (Load::of(advisor), advisor.options.growth);
    let plan = load.plan(growth);
    let is_known = load.bytes.is_some() || load.seconds.is_some();
    let (should_shard, headline) = match &plan {
        _ if !is_known => (None, "The input cannot tell whether to shard".into()),
        Some(plan) if plan.remedy != Remedy::Shards => match (load.bytes, load.seconds) {
            (_, None) => {
                (None, "The data size is no reason to shard; the traffic is unknown".into())
            }
            (None, _) => {
                (None, "The traffic is no reason to shard; the data size is unknown".into())
            }
            _ => (Some(false), plan.headline()),
        },
        _ => (Some(true), "Shard: one server is not enough".into()),
    };
    let mut sentences = Vec::new();
    if is_known {
        sentences.push(load.observations(&advisor.input.schema.tables));
        sentences.extend(
            (growth != 1.0).then(|| format!("The plan is for {} times that.", decimal(growth))),
        );
        sentences.extend(plan.map(|it| outlook(&load, &it, advisor.options.shards)));
        sentences.push(load.assumptions());
    } else {
        sentences.push("Shard only if the data or the writes outgrow the largest server.".into());
    }
    sentences.extend(load.missing_input().map(String::from));
    Verdict { should_shard, headline, explanation: sentences.join(" ") }
}

/// Sentences on how full a single server would be, and on what follows from that.
fn outlook(load: &Load, plan: &Plan, compared_shards: usize) -> String {
    let (_, single) = plan.alternatives[0];
    let consequence = match (plan.remedy, load.growth_limit()) {
        (Remedy::Shards, _) => format!(
            " It takes {} shards if every call needs only one; the designs are compared on \
             {compared_shards}.",
            plan.sizing.design.shards
        ),
        (_, Some(limit)) if load.missing_input().is_none() => format!(
            " Larger servers and read replicas last until about {} times the present load.",
            decimal(limit)
        ),
        _ if single.utilization() * 100.0 > default_input("target") => {
            " A larger server or read replicas would be enough.".into()
        }
        _ => String::new(),
    };
    format!(
        "One server would be at {} of its capacity, limited by {}.{consequence}",
        percent(single.utilization()),
        single.bottleneck().name()
    )
}
