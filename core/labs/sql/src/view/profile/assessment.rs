//! States the gain and the price of a cure, from a run without it and a run with it.
//!
//! A cure is proposed for one statement, but a design serves all of them. The gain is therefore told
//! for that statement and for the whole workload, and the price names the statement that has suffered
//! most. CPU time is the measure, because unlike latency it does not depend on the queues of the moment.

use super::{Cost, Cure, Profile, StatementId, StatementProfile};
use crate::language::design::Change;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::Number;
use shardlab_runtime::session::comparison::{Effect, Figure};

/// A smaller change of CPU time is not worth a design decision.
const MIN_CHANGE_PERCENT: u64 = 10;
const MIN_FAILURE_RISE_PERCENT: u64 = 5;
/// A rarer request may be missing from a run by chance.
const MIN_EXPECTED_REQUESTS: u64 = 5;
/// A card has room for this many gains.
const MAX_GAINS: usize = 2;

/// The measured effects of a cure, in sentences.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Assessment {
    /// Empty if the cure did not help.
    pub gains: Vec<String>,
    /// Never empty. If nothing got worse, this has the cure's trade-off.
    pub prices: Vec<String>,
}

/// A count with its noun, as in "20,000 rows".
pub(super) fn amount(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(count), if count == 1 { "" } else { "s" })
}

fn grouped(count: u64) -> String {
    match count {
        ..1_000 => format!("{count}"),
        _ => format!("{},{:03}", grouped(count / 1_000), count % 1_000),
    }
}

fn is_clearly_more(value: u64, other: u64) -> bool {
    u128::from(value) * 100 > u128::from(other) * u128::from(100 + MIN_CHANGE_PERCENT)
}

/// Completes "It needs", as in "38 % less CPU" or "2.1 times the CPU".
fn cpu_change(before: u64, after: u64) -> String {
    let percent = u128::from(after) * 100 / u128::from(before.max(1));
    match percent {
        ..100 => format!("{} % less CPU", (100 - percent).min(99)),
        100..200 => format!("{} % more CPU", percent - 100),
        _ => format!("{}.{} times the CPU", percent / 100, percent / 10 % 10),
    }
}

/// Says what a statement does differently, as in "asks 1 shard instead of 4, with 70 % less CPU".
fn describe_change(before: &Cost, after: &Cost) -> String {
    let is_worse = after.cpu_nanos > before.cpu_nanos;
    let has_changed = |old: u64, new: u64, factor: u64| {
        let (low, high) = if is_worse { (old, new) } else { (new, old) };
        high > low.max(1).saturating_mul(factor)
    };
    let instead = |verb: &str, noun: &str, old: u64, new: u64| {
        format!("{verb} {} instead of {} and ", amount(new, noun), grouped(old))
    };
    let cause = if has_changed(before.rows_shipped, after.rows_shipped, 5) {
        instead("ships", "row", before.rows_shipped, after.rows_shipped)
    } else if has_changed(before.shards, after.shards, 1) {
        instead("asks", "shard", before.shards, after.shards)
    } else if has_changed(before.rows_read, after.rows_read, 5) {
        instead("reads", "row", before.rows_read, after.rows_read)
    } else {
        String::new()
    };
    format!("{cause}needs {}", cpu_change(before.cpu_nanos, after.cpu_nanos))
}

fn name(id: &StatementId) -> String {
    match id {
        StatementId::Workload(name) => format!("“{name}”"),
        StatementId::Scripted(sql) => format!("“{}”", crate::view::display::abbreviate(sql)),
    }
}

/// One statement in both runs.
struct Pair<'p> {
    before: &'p StatementProfile,
    after: &'p StatementProfile,
}

impl Pair<'_> {
    /// The CPU time with the cure, as a percentage of that without it.
    fn cpu_percent(&self) -> u128 {
        u128::from(self.after.cost.cpu_nanos) * 100 / u128::from(self.before.cost.cpu_nanos.max(1))
    }

    fn has_begun_to_fail(&self) -> bool {
        self.after.cost.failure_percent
            >= self.before.cost.failure_percent + MIN_FAILURE_RISE_PERCENT
    }
}

impl Cure {
    /// The ID that a statement has in the run with this cure.
    #[must_use]
    pub fn id_after(&self, id: &StatementId) -> StatementId {
        let rewritten = self.changes.iter().find_map(|change| match (change, id) {
            (Change::Rewrite { old, new }, StatementId::Scripted(sql)) if old == sql => Some(new),
            _ => None,
        });
        rewritten.map_or_else(|| id.clone(), |sql| StatementId::Scripted(sql.clone()))
    }
}

/// Assesses a cure for the statement `patient`. `figures` compares the two runs as a whole.
#[must_use]
pub fn assess(
    cure: &Cure,
    patient: &StatementId,
    [before, after]: [&Profile; 2],
    figures: &[Figure],
) -> Assessment {
    let pair_of = |id: &StatementId| {
        Some(Pair { before: before.get(id)?, after: after.get(&cure.id_after(id))? })
    };
    let ids = before.workload.iter().chain(&before.scripted).map(|statement| &statement.id);
    let pairs = Vec::from_iter(ids.filter_map(pair_of));
    // A statement that fails does little work, which must not pass for a gain.
    let failure = pairs.iter().find(|pair| pair.has_begun_to_fail()).map(|pair| {
        let (percent, error) = (pair.after.cost.failure_percent, &pair.after.execution.message);
        let error =
            error.as_ref().filter(|_| percent >= 50).map_or_default(|error| format!(" {error}"));
        format!("{} now fails in {percent} % of its executions.{error}", name(&pair.before.id))
    });
    let is_expected = |statement: &&StatementProfile| {
        statement.count >= MIN_EXPECTED_REQUESTS || statement.id == *patient
    };
    let mut expected = before.workload.iter().chain(&before.scripted).filter(is_expected);
    let missing = expected.find(|statement| pair_of(&statement.id).is_none());
    let missing = missing.map(|statement| format!("{} no longer completes.", name(&statement.id)));
    if let Some(error) = after.setup_error.clone().or(failure).or(missing) {
        return Assessment { gains: Vec::new(), prices: [error].into() };
    }

    let (mut gains, mut prices) = (Vec::new(), Vec::new());
    if let Some(Pair { before, after }) = pair_of(patient) {
        let sentence = format!("It {}.", describe_change(&before.cost, &after.cost));
        if is_clearly_more(before.cost.cpu_nanos, after.cost.cpu_nanos) {
            gains.push(sentence);
        } else if is_clearly_more(after.cost.cpu_nanos, before.cost.cpu_nanos) {
            prices.push(sentence);
        }
    }
    // The scripts that load the tables run once, and say nothing about the design.
    let recurs = |pair: &&Pair<'_>| {
        matches!(pair.before.id, StatementId::Workload(_)) || pair.before.execution.result.is_some()
    };
    let others = pairs.iter().filter(|pair| pair.before.id != *patient).filter(recurs);
    if let Some(Pair { before, after }) = others.max_by_key(|pair| pair.cpu_percent())
        && is_clearly_more(after.cost.cpu_nanos, before.cost.cpu_nanos)
    {
        prices.push(format!(
            "{} {}.",
            name(&before.id),
            describe_change(&before.cost, &after.cost)
        ));
    }
    // Both sums use the counts of one run, since an overloaded run completes fewer requests.
    let workload = pairs.iter().filter(|pair| matches!(pair.before.id, StatementId::Workload(_)));
    let (old, new) = workload.fold((0_u64, 0_u64), |(old, new), Pair { before, after }| {
        let with_cure = before.count.saturating_mul(after.cost.cpu_nanos);
        (old.saturating_add(before.total_cpu_nanos()), new.saturating_add(with_cure))
    });
    let total = format!("The whole workload needs {}.", cpu_change(old, new));
    if is_clearly_more(old, new) {
        gains.push(total);
    } else if is_clearly_more(new, old) {
        prices.push(total);
    }
    // The latency of a few scripted statements says less than their CPU time.
    let figure = |effect| {
        figures.iter().find(|figure| figure.effect == effect && !before.workload.is_empty())
    };
    gains.extend(figure(Effect::Better).map(describe_figure));
    gains.truncate(MAX_GAINS);
    if prices.is_empty() {
        prices.extend(figure(Effect::Worse).map(describe_figure));
    }
    if prices.is_empty() {
        prices.push(cure.trade_off.clone());
    }
    Assessment { gains, prices }
}

fn describe_figure(figure: &Figure) -> String {
    let [before, after] =
        [figure.before.median, figure.changed.median].map(|value: Number| value.format());
    format!("Overall, this takes {} from {before} to {after}.", figure.name)
}
