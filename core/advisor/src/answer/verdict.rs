//! Decides whether to shard at all, according to the capacity planner.
//!
//! Sharding is needed only when larger servers and read replicas are not enough. This module
//! derives the data size and the rates of reads and writes from the input, scales them by the
//! expected growth, and asks the planner, `shardlab_capacity`, for the remedy. Logged execution
//! times lower the assumed throughput: for example, 16 cores complete at most 1,600 calls a second
//! if each takes 10 ms.
//!
//! Either the size or the traffic alone can show that sharding is needed, but the verdict not to
//! shard requires both to be known. The sizes of only some tables are a lower bound, so they too
//! can show only that sharding is needed.
//!
//! A log may report the times of only some statements. The others may be just as slow, or the log
//! may have timed only the slow ones. A definite verdict must hold in both cases.

use super::{decimal, list, percent};
use crate::Advisor;
use crate::access::Operation;
use crate::model::{Column, Table, Verdict};
use alloc::{format, string::String, string::ToString, vec::Vec};
use shardlab_capacity::{FIELDS, Inputs, Plan, Remedy, SECONDS_PER_MONTH, format_bytes};

/// A log that spans more than this is taken to show the average load, not the peak.
const MAX_PEAK_SECONDS: f64 = 3600.0;
/// The assumed ratio of the peak load to such an average.
const PEAK_TO_AVERAGE: f64 = 3.0;
/// The number of statements that the assumed server executes at once.
const CORES: f64 = 16.0;
/// The least width of a column, including its share of headers and indexes. It is also assumed for
/// columns without statistics.
const COLUMN_BYTES: u32 = 24;
/// Rows that amount to more than this are taken for real data, not for a schema's seed rows.
const MAX_SEED_BYTES: f64 = 1e9;

/// The search for the growth at which sharding becomes necessary tries this geometric series.
const MIN_GROWTH: f64 = 1e-3;
const GROWTH_STEP: f64 = 1.1;
const MAX_GROWTH: f64 = 1e6;

/// The keys of the planner's inputs for the reads and the writes that a server handles per second.
const SERVER_READS: &str = "machine-reads";
const SERVER_WRITES: &str = "machine-writes";
/// The planner takes reads as a multiple of the writes, and this multiple is within its range.
const MAX_READS_PER_WRITE: f64 = 5e4;
/// Avoids a division by zero if the log reports time but no calls.
const MIN_CAPACITY: f64 = 1e-9;
const BYTES_PER_GB: f64 = 1e9;
const MILLISECONDS_PER_SECOND: f64 = 1e3;

/// The reads or the writes of the workload.
#[derive(Clone, Copy, Default)]
struct Calls {
    count: f64,
    /// The calls of the statements whose execution time the input reports.
    timed_count: f64,
    /// The total execution time of those calls.
    milliseconds: f64,
}

/// The size of the data and the traffic that the input shows.
#[derive(Default)]
struct Load {
    /// The total size of the tables that have one; see `total_bytes`.
    bytes: Option<f64>,
    /// Whether `bytes` leaves out some table, and so is only a lower bound.
    has_unsized_tables: bool,
    /// The time that the calls span, without which their rate is unknown.
    seconds: Option<f64>,
    reads: Calls,
    writes: Calls,
}

/// The capacity planner's default value for the input named `key`.
fn default_input(key: &str) -> f64 {
    let field = FIELDS.iter().find(|field| field.key == key);
    field.and_then(|field| field.parse(field.default).ok()).unwrap_or_default()
}

/// A table's size, as given or as estimated from its number of rows.
fn table_bytes(table: &Table) -> Option<f64> {
    if let Some(bytes) = table.bytes {
        return Some(bytes as f64);
    }
    let width = |column: &Column| {
        let measured = column.stats.as_ref().map_or(0, |stats| stats.average_bytes);
        f64::from(measured.max(COLUMN_BYTES))
    };
    let row_bytes: f64 = table.columns.iter().map(width).sum();
    table.rows.map(|rows| rows as f64 * row_bytes)
}

/// The sum of the known sizes, if most tables have one or the sum is large. The seed rows
/// of a few tables say nothing about the whole.
fn total_bytes(tables: &[Table]) -> Option<f64> {
    let sizes: Vec<f64> = tables.iter().filter_map(table_bytes).collect();
    let total: f64 = sizes.iter().sum();
    let covers_most_tables = sizes.len() * 2 > tables.len();
    (covers_most_tables || total > MAX_SEED_BYTES).then_some(total)
}

impl Calls {
    /// Whether `capacity` applies the mean time of slow calls to others that have no time.
    fn is_extrapolated(&self, key: &str) -> bool {
        self.timed_count < self.count && self.capacity(key) < default_input(key)
    }

    /// These calls, if those without a time run at the default rate of the planner's input `key`.
    fn with_default_times(self, key: &str) -> Self {
        if !self.is_extrapolated(key) {
            return self;
        }
        let default_milliseconds = CORES * MILLISECONDS_PER_SECOND / default_input(key);
        let untimed_milliseconds = (self.count - self.timed_count) * default_milliseconds;
        let milliseconds = self.milliseconds + untimed_milliseconds;
        Self { count: self.count, timed_count: self.count, milliseconds }
    }

    /// The calls that one server handles per second. This is the default of the planner's input
    /// `key`, or less if the logged calls are slow.
    fn capacity(&self, key: &str) -> f64 {
        let default = default_input(key);
        if self.milliseconds > 0.0 {
            (CORES * MILLISECONDS_PER_SECOND * self.timed_count / self.milliseconds).min(default)
        } else {
            default
        }
    }
}

impl Load {
    fn of(advisor: &Advisor) -> Self {
        let (tables, workload) = (&advisor.input.schema.tables, &advisor.input.workload);
        let has_calls = !workload.templates.is_empty();
        let mut load = Self {
            bytes: total_bytes(tables),
            has_unsized_tables: tables.iter().any(|table| table_bytes(table).is_none()),
            // A rate cannot be told from less than a second.
            seconds: workload.seconds.filter(|&seconds| has_calls && seconds >= 1.0),
            ..Self::default()
        };
        for (template, shape) in workload.templates.iter().zip(&advisor.analysis.shapes) {
            // A statement that was not understood counts as the more expensive kind.
            let is_read = shape.as_ref().is_ok_and(|shape| {
                shape.accesses.iter().all(|access| access.operation == Operation::Read)
            });
            let calls = if is_read { &mut load.reads } else { &mut load.writes };
            calls.count += template.calls as f64;
            if let Some(milliseconds) = template.total_ms {
                calls.timed_count += template.calls as f64;
                calls.milliseconds += milliseconds;
            }
        }
        load
    }

    /// This load, if the calls without a time are ordinary ones and not as slow as the timed ones.
    fn with_default_times(&self) -> Self {
        Self {
            reads: self.reads.with_default_times(SERVER_READS),
            writes: self.writes.with_default_times(SERVER_WRITES),
            ..*self
        }
    }

    /// The size of the whole database, if every table has a size.
    fn complete_bytes(&self) -> Option<f64> {
        self.bytes.filter(|_| !self.has_unsized_tables)
    }

    fn needs_shards(&self, growth: f64) -> bool {
        self.plan(growth).is_none_or(|plan| plan.remedy == Remedy::Shards)
    }

    /// Whether the input shows at least one of the size and the traffic.
    fn is_partly_known(&self) -> bool {
        self.bytes.is_some() || self.seconds.is_some()
    }

    /// Calls per second; zero if the time span is unknown.
    fn rate(&self, calls: &Calls) -> f64 {
        self.seconds.map_or(0.0, |seconds| calls.count / seconds)
    }

    /// Whether the log is so long that it shows the average load and not the peak.
    fn is_average(&self) -> bool {
        self.seconds.is_some_and(|seconds| seconds > MAX_PEAK_SECONDS)
    }

    /// Plans for `growth` times this load. Returns `None` if that exceeds the planner's ranges.
    fn plan(&self, growth: f64) -> Option<Plan> {
        // The planner keeps its default server, so a slow call counts as several of its requests.
        // If the logged reads allow a quarter of the default throughput, each counts as four.
        let monthly_requests = |calls: &Calls, key: &str| {
            let monthly_calls = self.rate(calls) * growth * SECONDS_PER_MONTH;
            monthly_calls * default_input(key) / calls.capacity(key).max(MIN_CAPACITY)
        };
        let reads = monthly_requests(&self.reads, SERVER_READS);
        // The planner expresses reads per write, so a read-only load needs a few writes.
        let min_writes = (reads / MAX_READS_PER_WRITE).max(1.0);
        let writes = monthly_requests(&self.writes, SERVER_WRITES).max(min_writes);
        let inputs = [
            // The planner takes the writes per month, and the reads per write.
            ("writes", writes),
            ("reads", reads / writes),
            ("peak", if self.is_average() { PEAK_TO_AVERAGE } else { 1.0 }),
            ("existing", self.bytes.unwrap_or(0.0) * growth / BYTES_PER_GB),
            // The planner would add the rows of future writes to the size, but `growth` already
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

    /// The growth at which sharding becomes necessary, to within one `GROWTH_STEP`. Returns `None`
    /// if it is beyond `MAX_GROWTH`.
    fn growth_limit(&self) -> Option<f64> {
        let needs_shards = |&growth: &f64| self.needs_shards(growth);
        let series = core::iter::successors(Some(MIN_GROWTH), |growth| Some(growth * GROWTH_STEP));
        let limit = series.take_while(|&growth| growth < MAX_GROWTH).find(needs_shards)?;
        // Printing and parsing rounds to two significant digits, which is all that the step allows.
        format!("{limit:.1e}").parse().ok()
    }

    /// A sentence on the size and the rates that the input shows.
    fn observations(&self, tables: &[Table]) -> String {
        let mut quantities: Vec<String> = Vec::new();
        if let Some(bytes) = self.bytes {
            let mut size = format_bytes(bytes);
            if tables.iter().any(|table| table.bytes.is_none() && table.rows.is_some()) {
                size += " (estimated from row counts)";
            }
            let sized = tables.iter().filter_map(table_bytes).count();
            if sized < tables.len() {
                size += &format!(" in {sized} of {} tables", tables.len());
            }
            quantities.push(size);
        }
        if self.seconds.is_some() {
            quantities.push(format!("{} reads/s", decimal(self.rate(&self.reads))));
            quantities.push(format!("{} writes/s", decimal(self.rate(&self.writes))));
        }
        format!("The input shows {}.", list(quantities))
    }

    /// Sentences on the assumed server and the assumed peak.
    fn assumptions(&self) -> String {
        let peak = match self.seconds {
            None => String::new(),
            Some(_) if self.is_average() => {
                format!(" The peak is taken as {PEAK_TO_AVERAGE} times the logged rate.")
            }
            Some(_) => " The log is taken to hold all traffic of a peak period.".into(),
        };
        let is_extrapolated =
            self.reads.is_extrapolated(SERVER_READS) || self.writes.is_extrapolated(SERVER_WRITES);
        let untimed = if is_extrapolated {
            " Untimed calls are taken to be as slow as the rest."
        } else {
            ""
        };
        let has_times = self.reads.milliseconds + self.writes.milliseconds > 0.0;
        let waits = if has_times { " Logged times count as CPU time, even waits." } else { "" };
        format!(
            "This assumes servers with {} of disk that handle {} reads/s or {} writes/s, are at \
             most {} % full, and can be made {} times larger.{waits}{untimed}{peak}",
            format_bytes(default_input("disk") * BYTES_PER_GB),
            decimal(self.reads.capacity(SERVER_READS)),
            decimal(self.writes.capacity(SERVER_WRITES)),
            default_input("target"),
            default_input("max-size")
        )
    }

    /// A sentence that asks for the size or the traffic, unless both are known.
    fn missing_input(&self) -> Option<&'static str> {
        match (self.complete_bytes(), self.seconds) {
            (Some(_), Some(_)) => None,
            (Some(_), None) => Some("Add a log with timestamps to judge the traffic."),
            (None, Some(_)) => Some("Add table sizes to judge the storage."),
            (None, None) => Some("Add table sizes and a log with timestamps to find out."),
        }
    }
}

/// The answer to the question whether to shard.
struct Decision {
    /// `None` if the input cannot tell.
    should_shard: Option<bool>,
    headline: String,
}

/// `plan` is `None` if the load exceeds the planner's ranges, and so certainly needs shards.
fn decide(load: &Load, plan: Option<&Plan>) -> Decision {
    let undecided = |headline: &str| Decision { should_shard: None, headline: headline.into() };
    if !load.is_partly_known() {
        return undecided("The input cannot tell whether to shard");
    }
    let Some(unsharded) = plan.filter(|plan| plan.remedy != Remedy::Shards) else {
        let headline = "Shard: one server is not enough".into();
        return Decision { should_shard: Some(true), headline };
    };
    // The plan took any unknown quantity for zero, so it rules sharding out only if both are known.
    if load.seconds.is_none() && load.has_unsized_tables {
        undecided("The input cannot tell whether to shard")
    } else if load.seconds.is_none() {
        undecided("The data size is no reason to shard; the traffic is unknown")
    } else if load.complete_bytes().is_none() {
        undecided("The traffic is no reason to shard; the data size is unknown")
    } else {
        Decision { should_shard: Some(false), headline: unsharded.headline() }
    }
}

/// Decides whether to shard, and explains the numbers and assumptions behind the decision.
pub(super) fn verdict(advisor: &Advisor) -> Verdict {
    let mut load = Load::of(advisor);
    let growth = advisor.options.growth;
    if load.needs_shards(growth) {
        // The advice to shard must not rest on times that were only extrapolated.
        load = load.with_default_times();
        if !load.needs_shards(growth) {
            return depends_on_untimed_calls(&load, &advisor.input.schema.tables);
        }
    }
    let plan = load.plan(growth);
    let Decision { should_shard, headline } = decide(&load, plan.as_ref());

    let mut sentences: Vec<String> = Vec::new();
    if load.is_partly_known() {
        sentences.push(load.observations(&advisor.input.schema.tables));
        if growth != 1.0 {
            sentences.push(format!("The plan is for {} times that.", decimal(growth)));
        }
        if let Some(plan) = &plan {
            sentences.push(outlook(&load, plan, advisor.options.shards));
        }
        sentences.push(load.assumptions());
    } else {
        sentences.push("Shard only if the data or the writes outgrow the largest server.".into());
    }
    sentences.extend(load.missing_input().map(String::from));
    Verdict { should_shard, headline, explanation: sentences.join(" ") }
}

/// The verdict on a load that needs shards only if its untimed calls are slow.
fn depends_on_untimed_calls(load: &Load, tables: &[Table]) -> Verdict {
    let mut sentences = Vec::from([
        load.observations(tables),
        "The traffic needs shards if the untimed calls are as slow as the timed ones, but not if \
         they are ordinary. Add execution times for all statements to find out."
            .into(),
    ]);
    sentences.extend(load.missing_input().map(String::from));
    let headline = "Whether to shard depends on the calls that have no execution time".into();
    Verdict { should_shard: None, headline, explanation: sentences.join(" ") }
}

/// Sentences on how full a single server would be, and on what follows from that.
fn outlook(load: &Load, plan: &Plan, compared_shards: usize) -> String {
    // The planner's first alternative is always one server of the default size.
    let one_server = plan.alternatives[0].sizing;
    let consequence = if plan.remedy == Remedy::Shards {
        format!(
            " It takes {} shards if every call needs only one; the designs are compared on \
             {compared_shards}.",
            plan.sizing.design.shards
        )
    } else if load.missing_input().is_none()
        && let Some(limit) = load.growth_limit()
    {
        format!(
            " Larger servers and read replicas last until about {} times the present load.",
            decimal(limit)
        )
    } else if one_server.utilization() * 100.0 > default_input("target") {
        " A larger server or read replicas would be enough.".into()
    } else {
        String::new()
    };
    format!(
        "One server would be at {} of its capacity, limited by {}.{consequence}",
        percent(one_server.utilization()),
        one_server.bottleneck().name()
    )
}
