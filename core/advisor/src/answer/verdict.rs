//! Decides whether to shard at all, and explains the decision.
//!
//! `sizing` finds the remedy for the load at the planning horizon. This module judges how far the
//! input supports that result. Either the size or the traffic alone can show that sharding is
//! needed, but the verdict not to shard requires both to be known. The sizes of only some tables
//! are a lower bound, so they too can show only that sharding is needed.
//!
//! A log may report the times of only some statements. The others may be just as slow, or the log
//! may have timed only the slow ones. A definite verdict must hold in both cases.

use super::{decimal, list, overload, percent};
use crate::Advisor;
use crate::model::{Options, Table, Verdict};
use crate::sizing::{BYTES_PER_GB, Load, PEAK_TO_AVERAGE, default_input};
use alloc::{format, string::String, vec::Vec};
use shardlab_base::number::pluralize;
use shardlab_capacity::{Plan, Remedy, format_bytes};

/// A migration takes months, so it is time to prepare one if the load at the horizon could not grow
/// by this factor without shards.
const MIN_HEADROOM: f64 = 1.5;
const NO_VIABLE_DESIGN: &str = "One server is not enough, but no viable design was found";

/// The answer to the question whether to shard.
struct Decision {
    /// `None` if the input cannot tell.
    should_shard: Option<bool>,
    headline: String,
}

/// Decides whether to shard, and explains the numbers and assumptions behind the decision.
pub(super) fn verdict(advisor: &Advisor) -> Verdict {
    let (mut load, tables) = (advisor.load, &advisor.input.schema.tables);
    let growth = load.assumptions.growth;
    if load.needs_shards(growth) {
        // The advice to shard must not rest on times that were only extrapolated.
        load = load.with_default_times();
        if !load.needs_shards(growth) {
            return depends_on_untimed_calls(&load, tables);
        }
    }
    let plan = load.plan(growth);
    let Decision { should_shard, headline } = decide(&load, plan.as_ref());

    let mut sentences: Vec<String> = Vec::new();
    if load.is_partly_known() {
        sentences.push(observations(&load, tables));
        sentences.push(horizon(&load, &advisor.options));
        sentences.extend(plan.as_ref().map(utilization));
        sentences.extend(time_left(&load));
        sentences.extend(shard_count(&load, advisor.options.shards));
        sentences.extend(overfull_first_shard(advisor).filter(|_| should_shard == Some(true)));
        sentences.push(assumptions(&load));
    } else {
        sentences.push("Shard only if the data or the writes outgrow the largest server.".into());
    }
    sentences.extend(missing_input(&load).map(String::from));
    let summary = summary(advisor, &load, plan.as_ref(), should_shard);
    let obstacle = overload::explanation(advisor);
    let headline = if obstacle.is_some() { NO_VIABLE_DESIGN.into() } else { headline };
    Verdict { should_shard, headline, summary, obstacle, explanation: sentences.join(" ") }
}

/// The line below the headline. It warns if the design would not bear the load.
fn summary(
    advisor: &Advisor,
    load: &Load,
    plan: Option<&Plan>,
    should_shard: Option<bool>,
) -> String {
    let mut sentences: Vec<String> = Vec::new();
    if load.is_partly_known() {
        let horizon = months(load.assumptions.horizon_months);
        sentences.extend(
            plan.map(|plan| {
                format!("In {horizon}, one server would be {}.", one_server_load(plan))
            }),
        );
        let shards = advisor.options.shards;
        if load.required_shards().is_none_or(|required| shards < required) {
            sentences.extend(shard_count(load, shards));
        }
        sentences.extend(overfull_first_shard(advisor).filter(|_| should_shard == Some(true)));
    }
    if should_shard.is_none() {
        sentences.extend(missing_input(load).map(String::from));
    }
    sentences.join(" ")
}

/// `plan` is `None` if the load exceeds the planner's ranges, and so certainly needs shards.
fn decide(load: &Load, plan: Option<&Plan>) -> Decision {
    let undecided = |headline: &str| Decision { should_shard: None, headline: headline.into() };
    if !load.is_partly_known() {
        return undecided("The input cannot tell whether to shard");
    }
    let Some(unsharded) = plan.filter(|plan| plan.remedy != Remedy::Shards) else {
        return Decision { should_shard: Some(true), headline: reason_to_shard(load) };
    };
    if load.with_default_times().needs_shards(load.assumptions.growth * MIN_HEADROOM) {
        let headline = "Prepare to shard: the largest server has little room left".into();
        return Decision { should_shard: load.is_known().then_some(false), headline };
    }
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

/// The headline for a load that needs shards by the horizon.
fn reason_to_shard(load: &Load) -> String {
    match load.growth_limit().and_then(|limit| load.assumptions.months_until(limit)) {
        Some(left) => {
            format!("Shard: the largest server reaches its limit in about {}", months(left))
        }
        None => "Shard: one server is not enough".into(),
    }
}

/// The verdict on a load that needs shards only if its untimed calls are slow.
fn depends_on_untimed_calls(load: &Load, tables: &[Table]) -> Verdict {
    let summary = String::from(
        "The traffic needs shards if the untimed calls are as slow as the timed ones, but not if \
         they are ordinary. Add execution times for all statements to find out.",
    );
    let mut sentences = Vec::from([observations(load, tables), summary.clone()]);
    sentences.extend(missing_input(load).map(String::from));
    let headline = "Whether to shard depends on the calls that have no execution time".into();
    Verdict {
        should_shard: None,
        headline,
        summary,
        obstacle: None,
        explanation: sentences.join(" "),
    }
}

fn months(count: f64) -> String {
    pluralize(libm::round(count).max(1.0) as usize, "month")
}

/// A sentence on the size and the rates that the input shows.
fn observations(load: &Load, tables: &[Table]) -> String {
    let mut quantities: Vec<String> = Vec::new();
    if let Some(bytes) = load.bytes {
        let mut size = format_bytes(bytes);
        if tables.iter().any(|table| table.bytes.is_none() && table.rows.is_some()) {
            size += " (estimated from row counts)";
        }
        let sized = tables.iter().filter_map(Table::estimated_bytes).count();
        if sized < tables.len() {
            size += &format!(" in {sized} of {} tables", tables.len());
        }
        quantities.push(size);
    }
    if load.seconds.is_some() {
        quantities.push(format!("{} reads/s", decimal(load.rate(&load.reads))));
        quantities.push(format!("{} writes/s", decimal(load.rate(&load.writes))));
    }
    format!("The input shows {}.", list(quantities))
}

/// A sentence on the load for which the plan is made.
fn horizon(load: &Load, options: &Options) -> String {
    if options.growth.is_some_and(|growth| growth <= 1.0) {
        return "The plan is for that load, since the given growth is a multiple of at most 1."
            .into();
    }
    let origin = match options.growth {
        Some(_) => String::new(),
        None => format!(", at an assumed growth of {} % a month", default_input("growth")),
    };
    let (growth, horizon) = (load.assumptions.growth, load.assumptions.horizon_months);
    format!("The plan is for {} times that in {}{origin}.", decimal(growth), months(horizon))
}

/// A sentence on how full a single server would be at the horizon.
fn utilization(plan: &Plan) -> String {
    // The planner's first alternative is always one server of the given size.
    let one_server = plan.alternatives[0].sizing;
    let is_overloaded = one_server.utilization() * 100.0 > default_input("target");
    let can_scale_up = is_overloaded && plan.remedy != Remedy::Shards;
    format!(
        "One server would then be {}.{}",
        one_server_load(plan),
        if can_scale_up { " A larger server or read replicas would be enough." } else { "" }
    )
}

/// A phrase such as "at 80.0 % of its capacity, limited by storage".
fn one_server_load(plan: &Plan) -> String {
    let one_server = plan.alternatives[0].sizing;
    let (used, limit) = (one_server.utilization(), one_server.bottleneck().name());
    let amount = if used < 2.0 {
        format!("{} of", percent(used))
    } else {
        format!("{} times", decimal(used))
    };
    format!("at {amount} its capacity, limited by {limit}")
}

/// A sentence on how long the database can do without shards, if it still can.
fn time_left(load: &Load) -> Option<String> {
    let limit = load.growth_limit().filter(|&limit| limit > 1.0 && load.is_known())?;
    Some(format!("Without shards, the limit is about {} times the present load.", decimal(limit)))
}

/// Relates the number of `shards` in the designs and the export to the number that the load needs.
fn shard_count(load: &Load, shards: usize) -> Option<String> {
    let Some(required) = load.required_shards() else {
        return Some(format!(
            "That load is beyond the planner's range, so the {shards} shards of the designs and \
             the export may be too few."
        ));
    };
    let need = format!("It takes {required} shards if the load spreads evenly");
    if shards < required {
        Some(format!("{need}, so the {shards} of the designs and the export are too few."))
    } else if !load.needs_shards(load.assumptions.growth) {
        None
    } else if shards == required {
        Some(format!("{need}, and the designs and the export use that number."))
    } else {
        Some(format!("{need}; the designs and the export use the {shards} that you chose."))
    }
}

/// A sentence that warns if the tables without a key are too much for the first shard, which holds
/// all of them. No number of shards helps then.
fn overfull_first_shard(advisor: &Advisor) -> Option<String> {
    let design = &advisor.ranking.candidates.first()?.design;
    let tables = advisor.input.schema.tables.iter().zip(&design.tables);
    let whole_tables = tables.filter(|(_, placed)| !placed.placement.has_key());
    let present_bytes: f64 = whole_tables.filter_map(|(table, _)| table.estimated_bytes()).sum();
    let assumptions = advisor.load.assumptions;
    let bytes = present_bytes * assumptions.growth;
    let usable_bytes = assumptions.disk_gb * BYTES_PER_GB * default_input("target") / 100.0;
    (bytes > usable_bytes).then(|| {
        format!(
            "However, the design does not spread the load evenly: its copied and unsharded tables \
             will have {}, which is too much for one shard. Give the largest of them a key.",
            format_bytes(bytes)
        )
    })
}

/// Sentences on the assumed server and the assumed peak.
fn assumptions(load: &Load) -> String {
    let Load { assumptions: server, reads, writes, .. } = load;
    let scaling = if server.max_scale > 1.0 {
        format!("can be made {} times larger", server.max_scale)
    } else {
        "cannot be made larger".into()
    };
    let mut text = format!(
        "This assumes servers with {} cores, {} of memory and {} of disk that handle {} reads/s or \
         {} writes/s, are at most {} % full, and {scaling}.",
        server.cores,
        format_bytes(server.memory_gb * BYTES_PER_GB),
        format_bytes(server.disk_gb * BYTES_PER_GB),
        decimal(reads.capacity(server.cores)),
        decimal(writes.capacity(server.cores)),
        default_input("target"),
    );
    if reads.milliseconds + writes.milliseconds > 0.0 {
        text += " Logged times count as CPU time, even waits.";
    }
    if reads.is_extrapolated() || writes.is_extrapolated() {
        text += " Untimed calls are taken to be as slow as the rest.";
    }
    if load.is_average() {
        text += &format!(" The peak is taken as {PEAK_TO_AVERAGE} times the logged rate.");
    } else if load.seconds.is_some() {
        text += " The log is taken to hold all traffic of a peak period.";
    }
    text
}

/// A sentence that asks for the size or the traffic, unless both are known.
pub(super) fn missing_input(load: &Load) -> Option<&'static str> {
    match (load.complete_bytes(), load.seconds) {
        (Some(_), Some(_)) => None,
        (Some(_), None) => Some("Add a log with timestamps to judge the traffic."),
        (None, Some(_)) => Some("Add table sizes to judge the storage."),
        (None, None) => Some("Add table sizes and a log with timestamps to find out."),
    }
}
