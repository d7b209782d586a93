//! Reports the share of the workload that was understood, and the limits of the input.
//!
//! A recommendation is only as good as the files behind it. This module lists the statements that
//! the ranking left out, and the *blind spots*: questions that the input cannot answer, each with
//! the file that would answer it.

use super::{list, total_calls, understood_calls};
use crate::Advisor;
use crate::access::RoutedDesign;
use crate::model::{Coverage, Input, QueryAdvice, Table};
use alloc::{collections::BTreeSet, format, string::String, vec::Vec};

pub(super) fn coverage(advisor: &Advisor) -> Coverage {
    let calls = total_calls(&advisor.input.workload.templates);
    let mut blind_spots = blind_spots(&advisor.input);
    blind_spots.extend(unused_tables(advisor));
    Coverage {
        sources: advisor.input.sources.clone(),
        calls,
        understood_calls: understood_calls(advisor),
        not_understood: not_understood(advisor, calls),
        blind_spots,
    }
}

/// The statements that could not be analyzed, most frequent first.
fn not_understood(advisor: &Advisor, all_calls: u64) -> Vec<QueryAdvice> {
    let design = &advisor.ranking.candidates[0].design;
    let routed = RoutedDesign::new(&advisor.input.schema, design, advisor.options.target).ok();
    let mut statements: Vec<QueryAdvice> = Vec::new();
    for (template, shape) in advisor.input.workload.templates.iter().zip(&advisor.analysis.shapes) {
        let Err(reason) = shape else { continue };
        let uses_new_key =
            routed.as_ref().is_some_and(|routed| routed.route(&template.sql).is_some());
        let change = if uses_new_key {
            "It already gives a key that this design adds. Dump the schema again after the backfill."
        } else {
            "Check by hand that it gives the shard key of each table that it uses."
        };
        statements.push(QueryAdvice {
            route: None,
            sql: template.sql.clone(),
            share: template.calls as f64 / all_calls.max(1) as f64,
            problem: format!("Left out of the ranking: {reason}."),
            change: change.into(),
        });
    }
    statements.sort_by(|left, right| right.share.total_cmp(&left.share));
    statements
}

fn blind_spots(Input { schema, workload, .. }: &Input) -> Vec<String> {
    let has_queries = !workload.templates.is_empty();
    let lacks_counts = workload.templates.len() > 1
        && workload.templates.iter().all(|template| template.calls == 1);
    let lacks_sizes =
        holds_for_half(&schema.tables, |table| table.rows.is_none() && table.bytes.is_none());
    // An empty table cannot have statistics, so it does not lack them.
    let lacks_statistics = holds_for_half(&schema.tables, |table| {
        table.rows != Some(0) && table.columns.iter().all(|column| column.stats.is_none())
    });

    let mut spots: Vec<&str> = Vec::new();
    if !has_queries {
        spots.push(
            "Without queries, routing and updates of the keys are unknown. Add pg_stat_statements \
             or a query log.",
        );
    } else if !workload.is_traced {
        spots.push(
            "Statement counts show neither hot keys nor cross-shard transactions. Add a csvlog or \
             a MySQL general log.",
        );
    } else if workload.has_recorded_sample {
        spots.push(
            "A recording may show tests, so it cannot tell which key values are busy in \
             production. Add a csvlog from production.",
        );
    }
    if lacks_counts {
        spots.push(
            "Every statement occurs once, so rare and frequent ones weigh the same. Add \
             pg_stat_statements.",
        );
    }
    if lacks_sizes {
        spots.push(
            "Without sizes, it is a guess which tables are small enough to copy or to leave \
             unsharded. Add table sizes.",
        );
    }
    if lacks_statistics {
        spots.push(
            "Without column statistics, large tenants and keys with few values can go unnoticed. \
             Add pg_stats or CSV rows.",
        );
    }
    if has_queries {
        spots.push(
            "Statements inside triggers and functions count only if they were logged. In \
             PostgreSQL, set pg_stat_statements.track to all to include them.",
        );
    }
    spots.into_iter().map(String::from).collect()
}

/// Whether at least half of the tables pass the test. A few tables without data are normal,
/// whereas this many suggest that a file is missing.
fn holds_for_half(tables: &[Table], test: fn(&Table) -> bool) -> bool {
    !tables.is_empty() && tables.iter().filter(|table| test(table)).count() * 2 >= tables.len()
}

/// The blind spot of the tables that no statement uses. If no table is used at all, naming them
/// adds nothing: `blind_spots` reports an empty workload, and `not_understood` an unreadable one.
fn unused_tables(advisor: &Advisor) -> Option<String> {
    let accesses = advisor.analysis.shapes.iter().flatten().flat_map(|shape| &shape.accesses);
    let used: BTreeSet<usize> = accesses.map(|access| access.table).collect();
    let tables = &advisor.input.schema.tables;
    let unused_positions = (0..tables.len()).filter(|table| !used.contains(table));
    let unused = list(unused_positions.map(|table| &tables[table].name));
    (!used.is_empty() && !unused.is_empty()).then(|| {
        format!("No understood statement uses {unused}. A longer log could change their placement.")
    })
}

#[cfg(test)]
mod tests {
    use super::holds_for_half;

    #[test]
    fn an_empty_schema_lacks_no_table_data() {
        assert!(!holds_for_half(&[], |_| true));
    }
}
