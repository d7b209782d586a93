//! Explains a ranking: whether to shard, how, at what risk, and what must change.
//!
//! The search produces designs and costs, and this module turns them into the sentences of a
//! `Report`. `verdict` decides whether to shard at all, `summary` describes the best design, and
//! `reversal` says what would put the runner-up first. `queries` and `warnings` list the statements
//! and keys that need attention, the latter with the messages of `flaws`. `coverage` states the
//! limits of the input. `reasons` marks each choice as supported or guessed, `questions` asks what
//! would settle the close ones, in the words of `ties`, and `isolation` offers a server of its own
//! to a large tenant. `overload` says why no design is viable, if none is. The crate's
//! documentation defines the terms that these modules share.

mod coverage;
mod flaws;
mod isolation;
mod overload;
mod queries;
mod questions;
mod reasons;
mod reversal;
mod summary;
#[cfg(test)]
mod tests;
mod ties;
mod verdict;
mod warnings;

use crate::Advisor;
use crate::export::{refused_constraints, report::percent};
use crate::model::{Report, Template};
use alloc::{format, string::String, vec::Vec};
use shardlab_base::number::Number;

/// A longer list of names ends with a count, as in "a, b, c, d and 3 more".
const MAX_LISTED_NAMES: usize = 5;

/// The report on the advisor's current ranking; empty if the ranking has no candidates.
#[must_use]
pub fn report(advisor: &Advisor) -> Report {
    let Advisor { input, options, analysis, ranking, .. } = advisor;
    let (Some(best), Some(evaluation)) = (ranking.candidates.first(), ranking.evaluations.first())
    else {
        return Report::default();
    };
    let keys = warnings::KeyReview::new(advisor, &best.design);
    let ties = questions::Ties::find(ranking);
    Report {
        options: options.clone(),
        verdict: verdict::verdict(advisor),
        summary: summary::summary(advisor, best),
        reasons: reasons::reasons(advisor, &best.design, &evaluation.grounds, &ties),
        questions: questions::questions(advisor, &best.design, &evaluation.grounds, &ties),
        isolation: isolation::advice(advisor),
        candidates: ranking.candidates.clone(),
        reversal: reversal::reversal(advisor, &ties),
        relations: analysis.relations.clone(),
        queries: queries::queries(advisor, &best.design),
        constraints: refused_constraints(&input.schema, &best.design, options),
        warnings: keys.warnings(),
        columns: keys.candidates(),
        coverage: coverage::coverage(advisor),
    }
}

/// The sum saturates, because the counts come from an untrusted input.
fn total_calls<'a>(templates: impl IntoIterator<Item = &'a Template>) -> u64 {
    templates.into_iter().fold(0, |sum, template| sum.saturating_add(template.calls))
}

/// The calls of the templates that the analysis understood.
fn understood_calls(advisor: &Advisor) -> u64 {
    let templates = advisor.input.workload.templates.iter().zip(&advisor.analysis.shapes);
    total_calls(templates.filter(|(_, shape)| shape.is_ok()).map(|(template, _)| template))
}

/// Formats a number for a sentence, as the simulator's metrics are formatted.
fn decimal(value: f64) -> String {
    let millionths = (value * 1e6) as i64;
    Number::ratio(millionths).format()
}

/// Joins names as in "a, b and c". The result is empty if there are none.
fn list<T: AsRef<str>>(names: impl IntoIterator<Item = T>) -> String {
    let mut names: Vec<String> = names.into_iter().map(|name| name.as_ref().into()).collect();
    if names.len() > MAX_LISTED_NAMES {
        let omitted = names.drain(MAX_LISTED_NAMES - 1..).count();
        names.push(format!("{omitted} more"));
    }
    let last = names.pop().unwrap_or_default();
    if names.is_empty() { last } else { format!("{} and {last}", names.join(", ")) }
}
