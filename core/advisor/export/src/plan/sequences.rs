//! Gives each serial column its sequence, and reports the sequences that the target cannot keep.
//!
//! A serial column needs one counter for all shards. With MySQL's AUTO_INCREMENT, for example,
//! every shard would hand out the ID 1. The column therefore gets a named, central sequence if the
//! target has sequences. Otherwise the application must generate the values.
//!
//! A target that speaks PostgreSQL's dialect gets each *declared* sequence, which is one that the
//! schema defines by name, with its options. Two columns that share one thus keep sharing it, and a
//! sequence without a column still exists. Vitess only has a counter for each table.

use super::{Names, Plan, PlannedTable, is_relational, speaks_postgres};
use crate::fragment;
use crate::quote::join;
use crate::types::base_name;
use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use shardlab_advisor_model::{Column, RefusedConstraint, Target};
use shardlab_sql::parse::scanner::has_phrase;

/// The values that a sequence returns.
#[derive(Clone, Copy)]
pub(crate) struct Progression {
    pub start: i64,
    pub increment: i64,
    /// The last possible value; `None` if only the range of `bigint` limits the sequence.
    pub end: Option<i64>,
    pub is_cyclic: bool,
}

impl Default for Progression {
    fn default() -> Self {
        Self { start: 1, increment: 1, end: None, is_cyclic: false }
    }
}

/// The sequences of a schema, by name.
pub(crate) type Sequences = BTreeMap<String, Progression>;

/// The sequences that the checked `prerequisites` create.
pub(super) fn declared(prerequisites: &[String]) -> Sequences {
    let read = |sql: &String| {
        let definition = fragment::sequence_definition(sql)?;
        let options = definition.options;
        // PostgreSQL refuses an increment of zero when the sequence is created.
        let increment = options.increment.filter(|step| *step != 0).unwrap_or(1);
        let (min, max) = (options.min.flatten(), options.max.flatten());
        let (first, end) = if increment > 0 {
            (min.unwrap_or(1), max.or(type_maximum(sql)))
        } else {
            (max.unwrap_or(-1), min.or(type_maximum(sql).map(|maximum| -maximum - 1)))
        };
        let (start, is_cyclic) = (options.start.unwrap_or(first), options.cycle == Some(true));
        Some((definition.name.text, Progression { start, increment, end, is_cyclic }))
    };
    prerequisites.iter().filter_map(read).collect()
}

/// The largest value of a sequence's type, if that is narrower than `bigint`.
fn type_maximum(definition: &str) -> Option<i64> {
    let is_one_of = |names: &[&str]| names.iter().any(|name| has_phrase(definition, &["as", name]));
    if is_one_of(&["smallint", "int2"]) {
        Some(i16::MAX.into())
    } else {
        is_one_of(&["integer", "int", "int4"]).then_some(i32::MAX.into())
    }
}

/// Gives each serial column a sequence if the target has one for it, and reports any restriction.
pub(super) fn assign(
    table: &mut PlannedTable,
    declared: &Sequences,
    target: Target,
    names: &mut Names,
) {
    const GENERATE: &str = "Generate the values in the application, for example as Snowflake IDs. \
                            They are no longer consecutive.";
    let serials: Vec<_> = table.columns.iter().filter(|column| column.is_serial).cloned().collect();
    for column in serials {
        let constraint = format!("Sequence of {}", column.name);
        if !is_relational(target) {
            table.record_repair(&constraint, "The target has no sequences.", GENERATE);
        } else if target == Target::Vitess && !table.sequences.is_empty() {
            table.record_repair(&constraint, "Vitess allows one sequence per table.", GENERATE);
        } else {
            let default_name = format!("{}_{}_seq", table.name, column.name);
            let wanted = column.sequence.as_ref().unwrap_or(&default_name);
            let is_exported = speaks_postgres(target) && declared.contains_key(wanted);
            let name = if is_exported { wanted.clone() } else { names.allocate(&default_name) };
            report_restriction(table, &column, &name, target);
            table.sequences.insert(column.name, name);
        }
    }
}

fn report_restriction(table: &mut PlannedTable, column: &Column, sequence: &str, target: Target) {
    let constraint = format!("Sequence of {}", column.name);
    match target {
        // A table that is written on one server can use its sequence as before.
        _ if !table.is_sharded() => {}
        Target::Vitess => table.record_repair(
            &constraint,
            "AUTO_INCREMENT would generate the same values on every shard.",
            &format!(
                "Use the Vitess sequence {sequence}. Inserts then depend on the unsharded keyspace."
            ),
        ),
        Target::Citus if base_name(&column.sql_type) != "bigint" => table.record_repair(
            &constraint,
            "Citus workers can draw only from bigint sequences.",
            "Keep it on the coordinator. Inserts cannot be sent directly to a worker.",
        ),
        _ => {}
    }
}

/// Reports the declared sequences that are more than one column's counter, if the target does not
/// get their definitions.
pub(super) fn report_losses(plan: &mut Plan) {
    if speaks_postgres(plan.target) {
        return;
    }
    let mut users: BTreeMap<&String, Vec<&String>> = BTreeMap::new();
    for table in &plan.source.tables {
        for sequence in table.columns.iter().filter_map(|column| column.sequence.as_ref()) {
            users.entry(sequence).or_default().push(&table.name);
        }
    }
    for (name, progression) in &plan.sequences {
        let tables = users.remove(name).unwrap_or_default();
        let repair = match tables[..] {
            [] => "Leave it out. The application must generate its values.".into(),
            [_] if progression.increment == 1 && !progression.is_cyclic => continue,
            [_] => "Leave out its options. The application must not rely on its increment or its \
                    cycle."
                .into(),
            _ => format!(
                "Leave it out. The same value can then occur in several of {}, unless the \
                 application generates the values.",
                join(tables, ", ", String::clone)
            ),
        };
        plan.common_repairs.push(RefusedConstraint {
            table: "Types and sequences".into(),
            constraint: format!("Sequence {name}"),
            reason: "The target does not have PostgreSQL's sequences.".into(),
            repair,
        });
    }
}
