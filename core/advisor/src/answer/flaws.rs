//! Puts the risks of one shard key into words.
//!
//! `risks` assesses each column regardless of the cluster. This module combines the assessments of
//! a key's columns, and decides which findings are *flaws* on a given number of shards. For
//! example, one of 100 tenants with 30 % of the rows is a hot value on four shards, because it
//! exceeds both half of a shard's fair share of 25 % and twice the mean tenant's share. `warnings`
//! chooses the keys whose flaws are reported.

use super::{decimal, percent};
use crate::risks::KeyRisk;
use alloc::{format, string::String, vec::Vec};

/// With fewer distinct key values than this for each shard, hashing fills the shards unevenly.
pub(super) const MIN_VALUES_PER_SHARD: f64 = 10.0;
/// A key is reported as nullable if a larger share of the rows lack it.
const MAX_NULL_SHARE: f64 = 0.01;
/// A hot value fills more than this part of a shard's fair share.
const MIN_HOT_SHARD_FILL: f64 = 0.5;
/// A hot value also has more than this multiple of the mean value's share.
const MIN_HOT_TO_MEAN: f64 = 2.0;

const EMAIL: &str = "An e-mail address is a poor key for five reasons: it changes, which moves \
    the rows; it clusters by domain, which skews any placement by range or domain; it is personal \
    data, which keys spread to logs and other tables; it varies in case, so one address can hash \
    to two shards; and it is reused by other people. Shard by a surrogate ID, and look it up by \
    the lowercase address.";
const PERSONAL: &str = "The name suggests personal data. Keys spread to logs and other tables, \
    where they are hard to erase. Prefer a surrogate ID.";
const MUTABLE: &str = "The workload updates this column. Changing a key moves the row to another \
    shard, which several databases refuse. Prefer a column that never changes.";
const UNCHECKED_NULLS: &str = "The shard key depends on this column, but the schema allows NULL \
    in it, and a row without a key cannot be placed. Count such rows, and declare the column NOT \
    NULL before you migrate.";
const SMALL_TYPE: &str = "The type is smallint, which suggests few distinct values. Check with \
    pg_stats that there are at least ten for each shard.";
const RISING: &str = "Values rise over time. Hashing spreads them, but sharding by range would \
    send every insert to the last shard.";
const RISING_IN_RUNS: &str = "Values rise over time and repeat, so current inserts go to one \
    shard even under hashing. Use a column that varies between concurrent inserts.";

/// The kinds of flaw. Warnings are sorted in this order, which is that of their keywords.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FlawKind {
    Hot,
    LowCardinality,
    Monotonic,
    Mutable,
    Nullable,
    Personal,
}

impl FlawKind {
    /// The value for `KeyWarning::kind`.
    pub(super) fn keyword(self) -> &'static str {
        match self {
            Self::Hot => "hot",
            Self::LowCardinality => "low-cardinality",
            Self::Monotonic => "monotonic",
            Self::Mutable => "mutable",
            Self::Nullable => "nullable",
            Self::Personal => "personal",
        }
    }
}

/// A reason not to shard by a key.
pub(super) struct Flaw {
    pub kind: FlawKind,
    pub message: String,
    /// Whether the flaw does no harm under the recommended hashing, and would only under ranges.
    pub is_harmless: bool,
}

impl Flaw {
    /// The flaw of a `smallint` key whose number of values is unknown.
    pub(super) fn small_type() -> Self {
        Self::harmful(FlawKind::LowCardinality, SMALL_TYPE)
    }

    /// The flaw of a nullable column without statistics, on which a shard key depends.
    pub(super) fn unchecked_nulls() -> Self {
        Self::harmful(FlawKind::Nullable, UNCHECKED_NULLS)
    }

    fn harmful(kind: FlawKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), is_harmless: false }
    }
}

/// The risks of a key of two columns.
///
/// One mutable or personal column taints the whole key, whereas the key is monotonic only if both
/// columns are. A category stays one if the other column also has few values. The key counts as
/// NULL only where both columns are, since either value alone still spreads the rows. All counts
/// and shares assume that the columns are independent.
pub(super) fn combine(left: &KeyRisk, right: &KeyRisk) -> KeyRisk {
    let product = |first: Option<f64>, second: Option<f64>| Some(first? * second?);
    let has_few_values = |risk: &KeyRisk| {
        risk.is_category || risk.distinct.is_some_and(|count| count < MIN_VALUES_PER_SHARD)
    };
    KeyRisk {
        distinct: product(left.distinct, right.distinct),
        largest_row_share: product(left.largest_row_share, right.largest_row_share),
        largest_call_share: product(left.largest_call_share, right.largest_call_share),
        largest_recorded_share: product(left.largest_recorded_share, right.largest_recorded_share),
        null_share: left.null_share * right.null_share,
        is_mutable: left.is_mutable || right.is_mutable,
        is_written_back: left.is_written_back || right.is_written_back,
        is_personal: left.is_personal || right.is_personal,
        is_email: left.is_email || right.is_email,
        is_category: (left.is_category || right.is_category)
            && has_few_values(left)
            && has_few_values(right),
        is_monotonic: left.is_monotonic && right.is_monotonic,
        repeats: left.repeats && right.repeats,
    }
}

/// The flaws of a key with these risks, on a number of shards.
pub(super) fn flaws(risk: &KeyRisk, shards: f64) -> Vec<Flaw> {
    let mut flaws = Vec::new();
    if risk.is_mutable {
        flaws.push(Flaw::harmful(FlawKind::Mutable, MUTABLE));
    }
    if risk.is_personal {
        flaws.push(Flaw::harmful(FlawKind::Personal, if risk.is_email { EMAIL } else { PERSONAL }));
    }
    if let Some(message) = hot_value(risk, shards) {
        flaws.push(Flaw::harmful(FlawKind::Hot, message));
    }
    if let Some(message) = few_values(risk, shards) {
        flaws.push(Flaw::harmful(FlawKind::LowCardinality, message));
    }
    if risk.is_monotonic {
        let message = if risk.repeats { RISING_IN_RUNS } else { RISING };
        flaws.push(Flaw {
            kind: FlawKind::Monotonic,
            message: message.into(),
            is_harmless: !risk.repeats,
        });
    }
    if risk.null_share > MAX_NULL_SHARE {
        let share = percent(risk.null_share);
        let message = format!("The key is NULL in {share} of the rows. Fill it in first.");
        flaws.push(Flaw::harmful(FlawKind::Nullable, message));
    }
    flaws
}

fn few_values(risk: &KeyRisk, shards: f64) -> Option<String> {
    if risk.is_category {
        return Some("The name suggests few distinct values. Check with pg_stats.".into());
    }
    let distinct = risk.distinct.filter(|&distinct| distinct < MIN_VALUES_PER_SHARD * shards)?;
    Some(format!(
        "The number of distinct values, {distinct:.0}, is too small to spread evenly over {shards} \
         shards. Unless it will grow, place the values by hand or add a second key column."
    ))
}

/// Describes the largest value, by rows or by transactions, if it fills much of a shard. A value
/// that is large only because all are is left to `few_values`.
fn hot_value(risk: &KeyRisk, shards: f64) -> Option<String> {
    // `None` is less than any known share.
    let (share, unit) = if risk.largest_row_share > risk.largest_call_share {
        (risk.largest_row_share?, "rows")
    } else {
        (risk.largest_call_share?, "logged transactions")
    };
    let shard_fill = share * shards;
    let stands_out = risk.distinct.is_none_or(|distinct| share * distinct > MIN_HOT_TO_MEAN);
    let remedy = if shard_fill > 1.0 {
        "More shards will not help; isolate it on a larger server, or split it by a second column"
    } else {
        "Give it its own shard if it grows"
    };
    (shard_fill > MIN_HOT_SHARD_FILL && stands_out).then(|| {
        format!(
            "One value has {} of the table's {unit}, {} times a shard's fair share. {remedy}.",
            percent(share),
            decimal(shard_fill)
        )
    })
}
