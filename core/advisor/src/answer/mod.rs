//! Explains a ranking: whether to shard, how, at what risk, and what must change.
//!
//! The search produces designs and costs, and this module turns them into the sentences of a
//! `Report`. `verdict` decides whether to shard at all, `summary` describes the best design, and
//! `reversal` says what would put the runner-up first. `queries` and `warnings` list the statements
//! and keys that need attention, and `coverage` states the limits of the input.

mod coverage;
mod queries;
mod reversal;
mod summary;
mod verdict;
mod warnings;

use crate::Advisor;
use crate::export::{refused_constraints, report::percent};
use crate::model::{Report, Template};
use alloc::{format, string::String, vec::Vec};
use shardlab_base::number::Number;

const MAX_LISTED_NAMES: usize = 5;

/// The report on the advisor's current ranking; empty if the ranking has no candidates.
#[must_use]
pub fn report(advisor: &Advisor) -> Report {
    let Advisor { input, options, analysis, ranking, .. } = advisor;
    let (Some(best), Some(evaluation)) = (ranking.candidates.first(), ranking.evaluations.first())
    else {
        return Report::default();
    };
    let keys = warnings::Keys::new(advisor, &best.design);
    Report {
        options: options.clone(),
        verdict: verdict::verdict(advisor),
        summary: summary::summary(advisor, best),
        candidates: ranking.candidates.clone(),
        reversal: reversal::reversal(advisor),
        relations: analysis.relations.clone(),
        queries: queries::queries(advisor, &best.design, evaluation),
        constraints: refused_constraints(&input.schema, &best.design, options),
        warnings: keys.warnings(),
        columns: keys.candidates(),
        coverage: coverage::coverage(advisor),
    }
}

fn total_calls<'a>(templates: impl IntoIterator<Item = &'a Template>) -> u64 {
    templates.into_iter().fold(0, |sum, it| sum.saturating_add(it.calls))
}

fn understood_calls(advisor: &Advisor) -> u64 {
    let templates = advisor.input.workload.templates.iter().zip(&advisor.analysis.shapes);
    total_calls(templates.filter(|it| it.1.is_ok()).map(|it| it.0))
}

fn decimal(value: f64) -> String {
    Number::ratio((value * 1e6) as i64).format()
}

/// `a, b and c`, shortened if there are many.
fn list<T: AsRef<str>>(names: impl IntoIterator<Item = T>) -> String {
    let mut names: Vec<String> = names.into_iter().map(|it| it.as_ref().into()).collect();
    if names.len() > MAX_LISTED_NAMES {
        let omitted = names.drain(MAX_LISTED_NAMES - 1..).count();
        names.push(format!("{omitted} more"));
    }
    let last = names.pop().unwrap_or_default();
    if names.is_empty() { last } else { format!("{} and {last}", names.join(", ")) }
}
