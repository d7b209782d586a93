//! Checks a query's result where SQL leaves the order of rows open.
//!
//! A result is checked against the reference. The two results may differ and both be right: rows
//! that tie under the outermost ORDER BY may come in any order, and LIMIT and OFFSET may choose any
//! of them. The reference therefore runs the query without its LIMIT and OFFSET, and the result is
//! compared with those rows, one group of tied rows at a time. For example, if rows 2 and 3 tie
//! behind row 1, `limit 2` may return rows 1 and 2 or rows 1 and 3, but not rows 2 and 3.
//!
//! If that comparison fails, the cause may be the order of rows inside the query, as with
//! `array_agg`. `variation` finds the columns that this order can affect, which are called
//! *arbitrary*. The comparison is repeated with those columns hidden. If it fails again, the result
//! is wrong, and otherwise it is left unchecked.
//!
//! The parent module defines *reference*.

use super::Check;
use super::compare::{check_count, check_subset};
use super::reference::Finding;
use super::variation::{Analysis, Variation, is_tie};
use alloc::vec::Vec;
use shardlab_sql::bind::Binder;
use shardlab_sql::parse::ast::Query;
use shardlab_sql::plan::{LogicalOp, LogicalPlan};
use shardlab_sql::value::Row;
use shardlab_sql::{Cluster, SqlResult, Value};

/// Checks an `actual` result that is not identical to the reference's, which had `expected_count`
/// rows.
pub(super) fn check_query(
    cluster: &mut Cluster,
    query: &Query,
    actual: &[Row],
    expected_count: usize,
) -> SqlResult<Finding> {
    let catalog = cluster.gateway().catalog().clone();
    let mut binder = Binder::new(&catalog, &cluster.session_settings(/* session */ 0));
    let plan = binder.bind(query)?.plan;
    let mut analysis = Analysis::new(cluster, binder.columns);
    if let Err(mismatch) = check_count(actual.len(), expected_count) {
        let is_fixed = row_count_source(&plan).is_none_or(|source| analysis.has_fixed_rows(source));
        return Ok(if is_fixed { Finding::Incorrect(mismatch) } else { Finding::Unchecked });
    }
    let Unlimited { source, offset } = without_limit(&plan);
    let (rows, width) = (analysis.run(source)?, plan.columns.len());
    if check_page(actual, &rows, &analysis.reliable_sort_positions(source), offset, width).is_ok() {
        return Ok(Finding::Correct);
    }
    // Ties in the outermost order do not explain the difference, so look inside the query.
    if !analysis.has_fixed_rows(source) {
        return Ok(Finding::Unchecked);
    }
    let [actual, rows] = [actual, &rows[..]].map(|rows| hide_arbitrary(rows, source, &analysis));
    let check =
        check_page(&actual, &rows, &analysis.reliable_sort_positions(source), offset, width);
    Ok(check.map_or_else(Finding::Incorrect, |()| Finding::Unchecked))
}

/// Replaces the values in the arbitrary columns of `plan` with a placeholder.
fn hide_arbitrary(rows: &[Row], plan: &LogicalPlan, analysis: &Analysis<'_>) -> Vec<Row> {
    let hide = |row: &Row| -> Row {
        let values = row.iter().zip(&plan.columns);
        values
            .map(|(value, column)| match analysis.variation(*column) {
                Variation::Arbitrary => Value::text("..."),
                Variation::Exact | Variation::Rounded => value.clone(),
            })
            .collect()
    };
    rows.iter().map(hide).collect()
}

/// A query without its outermost LIMIT and OFFSET.
struct Unlimited<'p> {
    /// The plan below the LIMIT, including the columns that only ORDER BY needs.
    source: &'p LogicalPlan,
    /// The number of its rows that the query skips.
    offset: usize,
}

fn without_limit(plan: &LogicalPlan) -> Unlimited<'_> {
    match &plan.operation {
        LogicalOp::Project(input, _) if input.columns.starts_with(&plan.columns) => {
            without_limit(input)
        }
        LogicalOp::Limit { input, offset, .. } => {
            Unlimited { source: input, offset: usize::try_from(*offset).unwrap_or(usize::MAX) }
        }
        _ => Unlimited { source: plan, offset: 0 },
    }
}

/// Skips the operators whose row count depends only on that of their input. `None` if it is fixed.
fn row_count_source(plan: &LogicalPlan) -> Option<&LogicalPlan> {
    match &plan.operation {
        LogicalOp::Project(input, _)
        | LogicalOp::Sort(input, _)
        | LogicalOp::Window(input, _)
        | LogicalOp::Limit { input, .. } => row_count_source(input),
        LogicalOp::Aggregate(aggregation) if aggregation.keys.is_empty() => None,
        _ => Some(plan),
    }
}

/// Checks that `actual` is the first `width` columns of `sorted` from `offset` on, up to ties in
/// `keys`.
fn check_page(
    mut actual: &[Row],
    sorted: &[Row],
    keys: &[usize],
    mut offset: usize,
    width: usize,
) -> Check {
    // Each group of tied rows fills the next positions of the result, with any of its rows.
    for peers in sorted.chunk_by(|left, right| is_tie(left, right, keys)) {
        let skipped = offset.min(peers.len());
        let (chosen, rest) = actual.split_at(actual.len().min(peers.len() - skipped));
        actual = rest;
        offset -= skipped;
        if !chosen.is_empty() {
            check_subset(
                chosen.iter().map(|row| &row[..]).collect(),
                peers.iter().map(|row| &row[..width]).collect(),
            )?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use shardlab_sql::Dialect;
    use shardlab_sql::parse::{parse, statement::Statement};

    /// Whether `values` is accepted as the result of `sql`; `None` if it is left unchecked.
    fn accepts(sql: &str, values: &str) -> Option<bool> {
        let mut cluster = Cluster::new(shardlab_sql::Settings::default());
        cluster.run("create table t (id int, v int)").unwrap();
        cluster.run("insert into t values (1, 10), (2, 20), (3, 20), (4, 30)").unwrap();
        let replies = cluster.run(&format!("values {values}; {sql}")).unwrap();
        let Statement::Query(query) = &parse(sql, Dialect::Postgres).unwrap()[0].statement else {
            panic!("not a query: {sql}")
        };
        match check_query(&mut cluster, query, &replies[0].rows, replies[1].rows.len()).unwrap() {
            Finding::Correct => Some(true),
            Finding::Incorrect(_) => Some(false),
            Finding::Stale | Finding::Unchecked => None,
        }
    }

    #[test]
    fn only_ties_may_differ() {
        for (sql, valid, invalid) in [
            ("select id from t order by v", "(1), (3), (2), (4)", "(2), (1), (3), (4)"),
            ("select id from t order by v limit 2", "(1), (3)", "(2), (3)"),
            ("select id from t order by v offset 2", "(2), (4)", "(1), (4)"),
            ("select id from t limit 2", "(4), (2)", "(4), (4)"),
            ("select rank() over (order by v) from t limit 1", "(4)", "(3)"),
            ("select lag(v) over (order by id) from t limit 1", "(20)", "(30)"),
            ("select sum(id) from (select id from t order by id limit 2) s", "(3)", "(4)"),
        ] {
            assert_eq!(
                [accepts(sql, valid), accepts(sql, invalid)],
                [Some(true), Some(false)],
                "{sql}"
            );
        }
    }

    #[test]
    fn inner_ties_leave_only_the_row_count_checked() {
        for sql in [
            "select sum(id) from (select id from t order by v limit 2) s",
            "select row_number() over (order by v) + 1 from t order by id limit 1 offset 1",
            "select (select id + 1 from t u where u.v = t.v limit 1) from t where id = 2",
        ] {
            assert_eq!(
                [accepts(sql, "(4)"), accepts(sql, "(4), (4)")],
                [None, Some(false)],
                "{sql}"
            );
        }
    }
}
