//! Evaluates comparisons in which an operand is the `result` of a query.
//!
//! Numbers are compared exactly. A text or a missing row differs from every number, so `=` and `in`
//! are false for it and `!=` is true. However, it is neither above nor below a bound, so
//! `result <= 5` has no truth value. Such operands are *incomparable*. Two missing rows are
//! incomparable under every operator, like two NULLs in SQL.

use super::assertion::operands;
use crate::metric::QueryResult;
use crate::metric::query_result::Relation;
use crate::scenario::{Assertion, Comparison, Expected, MetricName};
use crate::session::metric_source::MetricSource;
use alloc::vec::Vec;
use core::cmp::Ordering;
use shardlab_base::number::Amount;

/// Whether an operand is the result of a query, so that this module must evaluate the assertion.
pub(super) fn involves_result(source: &MetricSource<'_>, assertion: &Assertion) -> bool {
    operands(assertion).any(|name| source.query_result(name).is_some())
}

/// Whether the assertion has no truth value although all its operands are defined.
pub(super) fn is_incomparable(source: &MetricSource<'_>, assertion: &Assertion) -> bool {
    involves_result(source, assertion)
        && operands(assertion).all(|name| exact_value(source, name).is_some())
        && evaluate(source, assertion).is_none()
}

/// Returns `None` if an operand is undefined, or if the operands are incomparable.
pub(super) fn evaluate(source: &MetricSource<'_>, assertion: &Assertion) -> Option<bool> {
    let Assertion::Metric { metric, comparison, expected } = assertion else { return None };
    let value = exact_value(source, metric)?;
    let relation_to_bound = |bound: i64| value.relation_to(&QueryResult::from_millionths(bound));
    match expected {
        Expected::Number(bound) => satisfies(relation_to_bound(*bound), *comparison),
        Expected::Metric(other) => {
            satisfies(value.relation_to(&exact_value(source, other)?), *comparison)
        }
        Expected::Range(low, high) => Some(
            satisfies(relation_to_bound(*low), Comparison::AtLeast) == Some(true)
                && satisfies(relation_to_bound(*high), Comparison::AtMost) == Some(true),
        ),
    }
}

/// Returns `None` if the comparison needs an order that the operands do not have.
fn satisfies(relation: Relation, comparison: Comparison) -> Option<bool> {
    match (relation, comparison) {
        (Relation::Ordered(ordering), _) => Some(comparison.accepts(ordering)),
        (Relation::Equal, Comparison::Equal | Comparison::NotEqual) => {
            Some(comparison == Comparison::Equal)
        }
        (Relation::Different, Comparison::Equal | Comparison::NotEqual) => {
            Some(comparison == Comparison::NotEqual)
        }
        (Relation::Equal | Relation::Different | Relation::Unknown, _) => None,
    }
}

/// The exact operands, or `None` if their metrics represent them without loss.
pub(super) fn exact_amounts(
    source: &MetricSource<'_>,
    assertion: &Assertion,
) -> Option<Vec<Option<Amount>>> {
    let differs_from_metric = |name: &MetricName| {
        let Some(result) = source.query_result(name) else { return false };
        metric_value(source, name)
            .is_none_or(|metric| result.relation_to(&metric) != Relation::Ordered(Ordering::Equal))
    };
    if !operands(assertion).any(differs_from_metric) {
        return None;
    }
    let amount = |name| Some(Amount { number: None, text: exact_value(source, name)?.describe() });
    Some(operands(assertion).map(amount).collect())
}

/// A query's own result, or the value of any other metric in the same form.
fn exact_value(source: &MetricSource<'_>, name: &MetricName) -> Option<QueryResult> {
    source.query_result(name).or_else(|| metric_value(source, name))
}

fn metric_value(source: &MetricSource<'_>, name: &MetricName) -> Option<QueryResult> {
    source.evaluate(name).map(|number| QueryResult::from_millionths(number.millionths))
}
