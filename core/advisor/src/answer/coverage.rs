//! Reports the share of the workload that was understood, and the limits of the input.
//!
//! A recommendation is only as good as the files behind it. This module lists the statements that
//! the ranking left out, and the *blind spots*: questions that the input cannot answer, each with
//! the file that would answer it.

use super::{list, total_calls, understood_calls};
use crate::Advisor;
use crate::model::{Coverage, Input, QueryAdvice, Table};
use alloc::{collections::BTreeSet, format, string::String, vec::Vec};

pub(super) fn coverage(advisor: &Advisor) -> Coverage {
    let templates = &advisor.input.workload.templates;
    let calls = total_calls(templates);
    let failures =
        templates.iter().zip(&advisor.analysis.shapes).filter_map(|(template, shape)| {
            Some(QueryAdvice {
                problem: format!("Left out of the ranking: {}.", shape.as_ref().err()?),
                sql: template.sql.clone(),
                share: template.calls as f64 / calls.max(1) as f64,
                change: "Check by hand that it gives the shard key of each table that it uses."
                    .into(),
            })
        });
    let mut not_understood: Vec<_> = failures.collect();
    not_understood.sort_by(|a, b| b.share.total_cmp(&a.share));
    Coverage {
        sources: advisor.input.sources.clone(),
        calls,
        understood_calls: understood_calls(advisor),
        not_understood,
        blind_spots: blind_spots(&advisor.input).chain(unused_tables(advisor)).collect(),
    }
}

fn blind_spots(Input { schema, workload, .. }: &Input) -> impl Iterator<Item = String> {
    let has_queries = !workload.templates.is_empty();
    let most = |test: fn(&Table) -> bool| {
        schema.tables.iter().filter(|it| test(it)).count() * 2 >= schema.tables.len()
    };
    let spots = [
        (
            !has_queries,
            "Without queries, routing and updates of the keys are unknown. Add pg_stat_statements \
             or a query log.",
        ),
        (
            has_queries && !workload.is_traced,
            "Statement counts show neither hot keys nor cross-shard transactions. Add a csvlog or \
             a MySQL general log.",
        ),
        (
            workload.templates.len() > 1 && workload.templates.iter().all(|it| it.calls == 1),
            "Every statement occurs once, so rare and frequent ones weigh the same. Add \
             pg_stat_statements.",
        ),
        (
            most(|it| it.rows.is_none() && it.bytes.is_none()),
            "Without sizes, it is a guess which tables are small enough to copy or to leave \
             unsharded. Add table sizes.",
        ),
        (
            most(|table| {
                table.rows != Some(0) && table.columns.iter().all(|it| it.stats.is_none())
            }),
            "Without column statistics, large tenants and keys with few values can go unnoticed. \
             Add pg_stats or CSV rows.",
        ),
        (
            has_queries,
            "Statements inside triggers and functions count only if they were logged. Set \
             pg_stat_statements.track to all to include them.",
        ),
    ];
    spots.into_iter().filter(|it| it.0).map(|it| it.1.into())
}

fn unused_tables(advisor: &Advisor) -> Option<String> {
    let used: BTreeSet<usize> = advisor
        .analysis
        .shapes
        .iter()
        .flatten()
        .flat_map(|it| &it.accesses)
        .map(|it| it.table)
        .collect();
    let tables = advisor.input.schema.tables.iter().zip(0..);
    let unused = list(tables.filter(|it| !used.contains(&it.1)).map(|it| &it.0.name));
    (!used.is_empty() && !unused.is_empty()).then(|| {
        format!("No understood statement uses {unused}. A longer log could change their placement.")
    })
}
