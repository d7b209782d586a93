//! Warns about the chosen keys, and about attractive keys that were passed over.
//!
//! `risks` assesses each column, and this module turns the assessment into messages for the given
//! number of shards. For example, a tenant with 30 % of the rows is a hot value on four shards,
//! because it exceeds a shard's fair share of 25 %.
//!
//! A column by which most lookups filter, such as an e-mail address, looks like the obvious key. If
//! the design uses another key, the column's flaws are reported too, since the user may be tempted
//! to choose it.

use super::{decimal, list, percent};
use crate::Advisor;
use crate::access::{Binding, Operation};
use crate::model::{Design, KeyCandidate, KeyWarning};
use crate::risks::{KeyRisk, assess};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, string::String, vec::Vec};

/// Hashing spreads fewer values unevenly.
const MIN_VALUES_PER_SHARD: f64 = 10.0;
const MAX_NULL_SHARE: f64 = 0.01;
/// The reader would consider a column by which this share of a table's lookups filter.
const MIN_ATTRACTIVE_SHARE: f64 = 0.5;
/// Skew within a smaller table cannot unbalance a shard.
const MIN_SKEWED_ROWS: u64 = 100;

const EMAIL: &str = "An e-mail address is a poor key for five reasons: it changes, which moves \
    the rows; it clusters by domain, which skews any placement by range or domain; it is personal \
    data, which keys spread to logs and other tables; it varies in case, so one address can hash \
    to two shards; and it is reused by other people. Shard by a surrogate ID, and look it up by \
    the lowercase address.";
const PERSONAL: &str = "The name suggests personal data. Keys spread to logs and other tables, \
    where they are hard to erase. Prefer a surrogate ID.";
const MUTABLE: &str = "The workload updates this column. Changing a key moves the row to another \
    shard, which several databases refuse. Prefer a column that never changes.";
const RISING: &str = "Values rise over time. Hashing spreads them, but sharding by range would \
    send every insert to the last shard.";
const RISING_IN_RUNS: &str = "Values rise over time and repeat, so current inserts go to one \
    shard even under hashing. Use a column that varies between concurrent inserts.";

/// The kind and the message.
type Flaw = (&'static str, String);

/// Judges possible shard keys against a design, from the risks of their columns.
pub(super) struct Keys<'a> {
    advisor: &'a Advisor,
    design: &'a Design,
    /// The risks of each column, by table position and then by column position.
    risks: Vec<Vec<KeyRisk>>,
    /// The position of each table, by name.
    positions: BTreeMap<&'a str, usize>,
}

/// The risks of a composite key, with upper bounds for its figures.
fn combine(a: &KeyRisk, b: &KeyRisk) -> KeyRisk {
    let smaller = |a: Option<f64>, b: Option<f64>| Some(a?.min(b?));
    KeyRisk {
        distinct: a.distinct.zip(b.distinct).map(|(a, b)| a * b),
        largest_row_share: smaller(a.largest_row_share, b.largest_row_share),
        largest_call_share: smaller(a.largest_call_share, b.largest_call_share),
        null_share: a.null_share.min(b.null_share),
        is_mutable: a.is_mutable || b.is_mutable,
        is_personal: a.is_personal || b.is_personal,
        is_email: a.is_email || b.is_email,
        is_category: a.is_category && b.is_category,
        is_monotonic: a.is_monotonic && b.is_monotonic,
        repeats: a.repeats && b.repeats,
    }
}

fn low_cardinality(risk: &KeyRisk, shards: f64) -> Option<String> {
    if risk.is_category {
        return Some("The name suggests few distinct values. Check with pg_stats.".into());
    }
    let distinct = risk.distinct.filter(|it| *it < MIN_VALUES_PER_SHARD * shards)?;
    Some(format!(
        "The number of distinct values, {distinct:.0}, is too small to spread evenly over {shards} \
         shards. Unless it will grow, place the values by hand or add a second key column."
    ))
}

/// A value is hot if it fills half a shard and stands out among the values.
fn hot_value(risk: &KeyRisk, shards: f64) -> Option<String> {
    let shares =
        [(risk.largest_row_share, "rows"), (risk.largest_call_share, "logged transactions")];
    let (share, unit) = shares
        .into_iter()
        .filter_map(|it| Some((it.0?, it.1)))
        .max_by(|a, b| a.0.total_cmp(&b.0))?;
    let remedy = if share * shards > 1.0 {
        "More shards will not help; give it a larger server, or split it by a second column"
    } else {
        "Give it its own shard if it grows"
    };
    (share * shards > 0.5 && risk.distinct.is_none_or(|it| share * it > 2.0)).then(|| {
        format!(
            "One value has {} of the table's {unit}, {} times a shard's fair share. {remedy}.",
            percent(share),
            decimal(share * shards)
        )
    })
}

impl<'a> Keys<'a> {
    pub(super) fn new(advisor: &'a Advisor, design: &'a Design) -> Self {
        let positions =
            advisor.input.schema.tables.iter().map(|it| it.name.as_str()).zip(0..).collect();
        Self { advisor, design, risks: assess(&advisor.input, &advisor.analysis), positions }
    }

    /// The combined risk of a key's columns. It is `None` for a backfilled key, whose risks are
    /// reported for the table that it comes from.
    fn risk(&self, table: &str, key: &[String]) -> Option<KeyRisk> {
        let position = *self.positions.get(table)?;
        let table = &self.advisor.input.schema.tables[position];
        let risks = key.iter().map(|it| Some(self.risks[position][table.position(it)?].clone()));
        let mut risk = risks.reduce(|a, b| Some(combine(&a?, &b?)))??;
        risk.largest_row_share.take_if(|_| table.rows.is_some_and(|it| it < MIN_SKEWED_ROWS));
        Some(risk)
    }

    fn flaws(&self, risk: &KeyRisk) -> impl Iterator<Item = Flaw> + use<> {
        let shards = self.advisor.options.shards as f64;
        let nulls = || {
            format!(
                "The key is NULL in {} of the rows. Fill it in first.",
                percent(risk.null_share)
            )
        };
        let flaws = [
            ("mutable", risk.is_mutable.then(|| MUTABLE.into())),
            (
                "personal",
                risk.is_personal.then(|| if risk.is_email { EMAIL } else { PERSONAL }.into()),
            ),
            ("hot", hot_value(risk, shards)),
            ("low-cardinality", low_cardinality(risk, shards)),
            (
                "monotonic",
                risk.is_monotonic
                    .then(|| if risk.repeats { RISING_IN_RUNS } else { RISING }.into()),
            ),
            ("nullable", (risk.null_share > MAX_NULL_SHARE).then(nulls)),
        ];
        flaws.into_iter().filter_map(|(kind, message)| Some((kind, message?)))
    }

    /// The ranking's possible keys, each labeled with the kinds of its flaws.
    pub(super) fn candidates(&self) -> Vec<KeyCandidate> {
        let mut candidates = self.advisor.ranking.keys.clone();
        for candidate in &mut candidates {
            if let Some(risk) = self.risk(&candidate.table, &candidate.key) {
                candidate.risks = self.flaws(&risk).map(|it| it.0.into()).collect();
            }
        }
        candidates
    }

    pub(super) fn warnings(&self) -> Vec<KeyWarning> {
        let mut warnings = [self.chosen(), self.passed_over()].concat();
        // A rising key does no harm under the recommended hashing.
        warnings.sort_by_key(|it| it.message.starts_with(RISING));
        warnings
    }

    fn chosen(&self) -> Vec<KeyWarning> {
        let keyed =
            self.design.tables.iter().filter_map(|it| Some((it, self.risk(&it.table, &it.key)?)));
        // A table that uses few of its group's values does not make the key a coarse one.
        let enough = Some(MIN_VALUES_PER_SHARD * self.advisor.options.shards as f64);
        let fine_groups: BTreeSet<_> =
            keyed.clone().filter(|it| it.1.distinct >= enough).map(|it| &it.0.group).collect();
        let mut warnings = Warnings::default();
        for (table, risk) in keyed {
            let applies =
                |it: &Flaw| it.0 != "low-cardinality" || !fine_groups.contains(&table.group);
            for flaw in self.flaws(&risk).filter(applies) {
                let subject = if flaw.1 == RISING { "" } else { &table.group };
                warnings.add(subject, &table.table, &table.key, flaw);
            }
        }
        warnings.finish()
    }

    /// For each table, the number of its reads, updates and deletes, and of those that give each
    /// column. Inserts are left out because they give every column.
    fn lookups(&self) -> Vec<(f64, Vec<f64>)> {
        let mut lookups: Vec<_> =
            self.risks.iter().map(|it| (0.0, alloc::vec![0.0; it.len()])).collect();
        for (template, shape) in
            self.advisor.input.workload.templates.iter().zip(&self.advisor.analysis.shapes)
        {
            let Ok(shape) = shape else { continue };
            for access in shape.accesses.iter().filter(|it| it.operation != Operation::Insert) {
                let (total, columns) = &mut lookups[access.table];
                *total += template.calls as f64;
                for (column, _) in
                    access.equalities.iter().filter(|it| shape.classes[it.1] != Binding::Free)
                {
                    columns[*column] += template.calls as f64;
                }
            }
        }
        lookups
    }

    /// Warnings about columns that many of a table's lookups give, and more than give its shard
    /// key.
    fn passed_over(&self) -> Vec<KeyWarning> {
        let mut warnings = Warnings::default();
        let tables = self.advisor.input.schema.tables.iter().zip(&self.design.tables);
        for ((table, design), (total, given)) in tables.zip(self.lookups()) {
            let key = design.key.iter().map(|it| table.position(it).map_or(0.0, |it| given[it]));
            let Some(chosen) = key.reduce(f64::min) else { continue };
            for (column, calls) in table.columns.iter().zip(given) {
                let key = core::slice::from_ref(&column.name);
                if calls <= chosen || calls < total * MIN_ATTRACTIVE_SHARE {
                    continue;
                }
                let flaws = self.risk(&table.name, key).into_iter().flat_map(|it| self.flaws(&it));
                for (kind, message) in flaws.filter(|it| it.1 != RISING) {
                    let share = percent(calls / total);
                    let message =
                        format!("Not chosen, although {share} of the lookups give it. {message}");
                    warnings.add(&column.name, &table.name, key, (kind, message));
                }
            }
        }
        warnings.finish()
    }
}

/// One warning for each kind and subject, with the further tables to which it applies.
#[derive(Default)]
struct Warnings<'a>(BTreeMap<(&'static str, &'a str), (KeyWarning, Vec<&'a str>)>);

impl<'a> Warnings<'a> {
    fn add(&mut self, subject: &'a str, table: &'a str, key: &[String], (kind, message): Flaw) {
        let warning =
            KeyWarning { table: table.into(), column: key.join(", "), kind: kind.into(), message };
        self.0
            .entry((kind, subject))
            .and_modify(|it| it.1.push(table))
            .or_insert((warning, Vec::new()));
    }

    fn finish(self) -> Vec<KeyWarning> {
        let warnings = self.0.into_values().map(|(mut warning, others)| {
            if !others.is_empty() {
                warning.message += &format!(" This also affects {}.", list(others));
            }
            warning
        });
        warnings.collect()
    }
}
