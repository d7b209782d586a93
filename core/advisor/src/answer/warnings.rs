//! Warns about the chosen keys, and about attractive keys that were passed over.
//!
//! `flaws` says what is wrong with a key, and this module decides for which keys the user needs to
//! hear it. Those are first the keys of the recommended design. A flaw that several tables of a
//! co-location group share is reported once, with a list of the other tables.
//!
//! A column by which most lookups filter, such as an e-mail address, looks like the obvious key. If
//! the design uses another key, the column's flaws are reported too, since the user may be tempted
//! to choose it. The crate's documentation defines calls, co-location groups and backfills.

use super::flaws::{Flaw, FlawKind, MIN_VALUES_PER_SHARD, combine, flaws};
use super::isolation::describe_tenant;
use super::{list, percent};
use crate::Advisor;
use crate::access::{Binding, Operation};
use crate::model::{Column, Design, KeyCandidate, KeyWarning, Table, TableDesign};
use crate::risks::{KeyRisk, assess};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, string::String, vec, vec::Vec};

/// The user would consider a column by which this share of a table's lookups filter.
const MIN_ATTRACTIVE_SHARE: f64 = 0.5;
/// Skew within a smaller table cannot unbalance a shard.
const MIN_SKEWED_ROWS: u64 = 100;

/// Finds the flaws of a design's shard keys and of their alternatives, from the risks of each
/// column.
pub(super) struct KeyReview<'a> {
    advisor: &'a Advisor,
    design: &'a Design,
    /// The risks of each column, by table position and then by column position.
    risks: Vec<Vec<KeyRisk>>,
    /// The position of each table, by name.
    positions: BTreeMap<&'a str, usize>,
}

/// The reads, updates and deletes of one table. Inserts are left out because they give every
/// column.
struct Lookups {
    calls: f64,
    /// By column, the calls that give it a value.
    giving: Vec<f64>,
}

/// The warnings about the design's own keys, divided by `Flaw::is_harmless`.
struct ChosenKeyWarnings {
    harmful: Vec<KeyWarning>,
    harmless: Vec<KeyWarning>,
}

impl<'a> KeyReview<'a> {
    pub(super) fn new(advisor: &'a Advisor, design: &'a Design) -> Self {
        let names = advisor.input.schema.tables.iter().map(|table| table.name.as_str());
        let risks = assess(&advisor.input, &advisor.analysis);
        Self { advisor, design, risks, positions: names.zip(0..).collect() }
    }

    /// The ranking's possible keys, each labeled with the kinds of its flaws. A backfilled key
    /// keeps the labels that the search gave it.
    pub(super) fn candidates(&self) -> Vec<KeyCandidate> {
        let mut candidates = self.advisor.ranking.keys.clone();
        for candidate in &mut candidates {
            if let Some(risk) = self.risk(&candidate.table, &candidate.key) {
                let found = flaws(&risk, self.shards());
                candidate.risks = found.iter().map(|flaw| flaw.kind.keyword().into()).collect();
            }
        }
        candidates
    }

    /// All warnings, with the harmless ones last.
    pub(super) fn warnings(&self) -> Vec<KeyWarning> {
        let ChosenKeyWarnings { harmful, harmless } = self.about_chosen_keys();
        harmful.into_iter().chain(self.about_passed_over_keys()).chain(harmless).collect()
    }

    fn shards(&self) -> f64 {
        self.advisor.options.shards as f64
    }

    /// The combined risk of a key's columns. It is `None` for an empty key, and for a backfilled
    /// one, whose risks are reported for the table that it comes from.
    fn risk(&self, table_name: &str, key: &[String]) -> Option<KeyRisk> {
        let position = *self.positions.get(table_name)?;
        let table = &self.advisor.input.schema.tables[position];
        let column_risks = &self.risks[position];
        let (first, rest) = key.split_first()?;
        let mut risk = column_risks[table.position(first)?].clone();
        for name in rest {
            risk = combine(&risk, &column_risks[table.position(name)?]);
        }
        if table.rows.is_some_and(|rows| rows < MIN_SKEWED_ROWS) {
            risk.largest_row_share = None;
        }
        Some(risk)
    }

    fn about_chosen_keys(&self) -> ChosenKeyWarnings {
        let groups_with_enough_values = self.groups_with_enough_values();
        let (mut harmful, mut harmless) = (Warnings::default(), Warnings::default());
        let grounds = &self.advisor.ranking.evaluations[0].grounds;
        for (placed, grounds) in self.design.tables.iter().zip(grounds) {
            let group = placed.group.as_str();
            if let Some(column) = &grounds.unchecked_column {
                let column = core::slice::from_ref(column);
                harmful.add(Subject::Group(group), &placed.table, column, Flaw::unchecked_nulls());
            }
            let Some(risk) = self.risk(&placed.table, &placed.key) else { continue };
            let mut found = flaws(&risk, self.shards());
            if risk.distinct.is_none() && !risk.is_category && self.has_small_type(placed) {
                found.push(Flaw::small_type());
            }
            for mut flaw in found {
                if flaw.kind == FlawKind::Hot
                    && let Some(message) = self.about_large_tenant(group)
                {
                    flaw.message = message;
                }
                // A table that uses few of its group's values does not make the key a coarse one.
                if flaw.kind == FlawKind::LowCardinality
                    && groups_with_enough_values.contains(group)
                {
                    continue;
                }
                // A harmless flaw is mentioned once for the whole design, and not for each group.
                if flaw.is_harmless {
                    harmless.add(Subject::Design, &placed.table, &placed.key, flaw);
                } else {
                    harmful.add(Subject::Group(group), &placed.table, &placed.key, flaw);
                }
            }
        }
        ChosenKeyWarnings { harmful: harmful.finish(), harmless: harmless.finish() }
    }

    /// The warning about the tenant that the design isolates, if it is in this group. It repeats
    /// the estimate for the whole group, since a figure for one table would seem to conflict.
    fn about_large_tenant(&self, group: &str) -> Option<String> {
        let tenant = self.advisor.ranking.evaluations[0].large_tenant?;
        (self.design.tables[tenant.table].group == group).then(|| {
            format!(
                "The largest tenant has {}. More shards will not divide it; give it a server of \
                 its own, or split it by a second column.",
                describe_tenant(tenant.relief)
            )
        })
    }

    /// Whether a table's key is a single column of type `smallint`.
    fn has_small_type(&self, placed: &TableDesign) -> bool {
        let table = &self.advisor.input.schema.tables[self.positions[placed.table.as_str()]];
        matches!(&placed.key[..], [name] if table.column(name).is_some_and(Column::is_smallint))
    }

    /// The co-location groups in which some table is known to have enough key values.
    fn groups_with_enough_values(&self) -> BTreeSet<&str> {
        let enough = MIN_VALUES_PER_SHARD * self.shards();
        let mut groups = BTreeSet::new();
        for placed in &self.design.tables {
            let distinct = self.risk(&placed.table, &placed.key).and_then(|risk| risk.distinct);
            if distinct.is_some_and(|distinct| distinct >= enough) {
                groups.insert(placed.group.as_str());
            }
        }
        groups
    }

    /// Warnings about the columns that the user might prefer to a table's shard key, because its
    /// lookups give them more often than the key, and at least half of the time.
    fn about_passed_over_keys(&self) -> Vec<KeyWarning> {
        let mut warnings = Warnings::default();
        let tables = self.advisor.input.schema.tables.iter().zip(&self.design.tables);
        for ((table, placed), lookups) in tables.zip(self.lookups()) {
            let Some(giving_key) = lookups.giving_key(table, &placed.key) else { continue };
            for (column, &calls) in table.columns.iter().zip(&lookups.giving) {
                if calls <= giving_key || calls < lookups.calls * MIN_ATTRACTIVE_SHARE {
                    continue;
                }
                let key = core::slice::from_ref(&column.name);
                let Some(risk) = self.risk(&table.name, key) else { continue };
                let share = percent(calls / lookups.calls);
                for mut flaw in flaws(&risk, self.shards()) {
                    // A harmless flaw is no reason to pass a column over.
                    if flaw.is_harmless {
                        continue;
                    }
                    let preface = format!("Not chosen, although {share} of the lookups give it. ");
                    flaw.message.insert_str(0, &preface);
                    warnings.add(Subject::Column(&column.name), &table.name, key, flaw);
                }
            }
        }
        warnings.finish()
    }

    /// The lookups of each table.
    fn lookups(&self) -> Vec<Lookups> {
        let Advisor { input, analysis, .. } = self.advisor;
        let unused = |table: &Table| Lookups { calls: 0.0, giving: vec![0.0; table.columns.len()] };
        let mut by_table: Vec<Lookups> = input.schema.tables.iter().map(unused).collect();
        for (template, shape) in input.workload.templates.iter().zip(&analysis.shapes) {
            let Ok(shape) = shape else { continue };
            let calls = template.calls as f64;
            for access in
                shape.accesses.iter().filter(|access| access.operation != Operation::Insert)
            {
                let lookups = &mut by_table[access.table];
                lookups.calls += calls;
                for equality in &access.equalities {
                    if shape.classes[equality.class] != Binding::Free {
                        lookups.giving[equality.column] += calls;
                    }
                }
            }
        }
        by_table
    }
}

impl Lookups {
    /// An upper bound for the calls that give every column of `key`; `None` if the key is empty. No
    /// call gives a backfilled column.
    fn giving_key(&self, table: &Table, key: &[String]) -> Option<f64> {
        let giving = |name: &String| table.position(name).map_or(0.0, |column| self.giving[column]);
        key.iter().map(giving).reduce(f64::min)
    }
}

/// Collects warnings, and merges those with the same topic.
#[derive(Default)]
struct Warnings<'a> {
    by_topic: BTreeMap<Topic<'a>, MergedWarning<'a>>,
}

/// The properties that two warnings must share to be merged.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Topic<'a> {
    kind: FlawKind,
    subject: Subject<'a>,
}

/// The range of tables across which one kind of flaw is reported only once.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Subject<'a> {
    Design,
    /// The co-location group of this name.
    Group(&'a str),
    /// The tables that have a column of this name.
    Column(&'a str),
}

/// The warning for the first table with a flaw, and the further tables that have it too.
struct MergedWarning<'a> {
    warning: KeyWarning,
    other_tables: Vec<&'a str>,
}

impl<'a> Warnings<'a> {
    fn add(&mut self, subject: Subject<'a>, table: &'a str, key: &[String], flaw: Flaw) {
        let Flaw { kind, message, .. } = flaw;
        let warning = KeyWarning {
            table: table.into(),
            column: key.join(", "),
            kind: kind.keyword().into(),
            message,
        };
        self.by_topic
            .entry(Topic { kind, subject })
            .and_modify(|merged| merged.other_tables.push(table))
            .or_insert(MergedWarning { warning, other_tables: Vec::new() });
    }

    fn finish(self) -> Vec<KeyWarning> {
        let mut warnings = Vec::new();
        for MergedWarning { mut warning, other_tables } in self.by_topic.into_values() {
            if !other_tables.is_empty() {
                warning.message += &format!(" This also affects {}.", list(other_tables));
            }
            warnings.push(warning);
        }
        warnings
    }
}
