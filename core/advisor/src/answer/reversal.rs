//! Computes the change that would put the runner-up first, to show how firm the ranking is.
//!
//! The runner-up usually serves some statements better than the winner does. If their share of the
//! calls grew, the gap in cost would shrink linearly, so the break-even share can be solved for.
//! For example, suppose that the runner-up saves 1 per call on 20 % of the calls and loses 1 on the
//! rest. The gap is 0.6, and it closes when those calls reach 50 %.
//!
//! If no mix of statements closes the gap, the answer is the factor by which the runner-up's best
//! part of the cost would have to count more.

use super::{decimal, list, percent, understood_calls};
use crate::Advisor;
use crate::model::{Candidate, TableDesign};
use crate::search::Evaluation;
use alloc::{format, string::String, vec::Vec};

const EPSILON: f64 = 1e-9;
/// A smaller relative difference in cost is within the model's error.
const TIE_MARGIN: f64 = 0.01;
const MAX_EXCERPT_CHARS: usize = 120;

/// A paragraph on how the runner-up differs from the best design, and when it would win.
pub(super) fn reversal(advisor: &Advisor) -> String {
    let ranking = &advisor.ranking;
    let ([best, second, ..], [ours, theirs, ..]) =
        (&ranking.candidates[..], &ranking.evaluations[..])
    else {
        return "The search found no other design to compare.".into();
    };
    let gap = second.cost - best.cost;
    let condition = if !theirs.obeys_pins && gap < -EPSILON {
        "It costs less, and is second only because it does not follow your pins.".into()
    } else if gap < -EPSILON {
        "The cost model prefers it, but it did worse in the simulation.".into()
    } else if gap <= EPSILON {
        "The cost model cannot tell the two apart on this input.".into()
    } else {
        let tie = if gap < TIE_MARGIN * best.cost { "The two are nearly tied. " } else { "" };
        let change =
            by_query_mix(advisor, ours, theirs, gap).or_else(|| by_weight(ours, theirs, gap));
        format!("{tie}{}", change.unwrap_or_else(|| by_new_queries(best, second)))
    };
    format!(
        "The runner-up is “{}”, which differs in {}.{} {condition}",
        second.name,
        list(differences(best, second).map(|it| &it.1.table)),
        weakness(ours, theirs)
    )
}

fn differences<'a>(
    best: &'a Candidate,
    second: &'a Candidate,
) -> impl Iterator<Item = (&'a TableDesign, &'a TableDesign)> {
    let choices = |it: &'a TableDesign| (it.placement, &it.key, &it.global_indexes);
    best.design
        .tables
        .iter()
        .zip(&second.design.tables)
        .filter(move |(a, b)| choices(a) != choices(b))
}

/// The part of the cost in which `worse` exceeds `better` the most, and by how much.
pub(super) fn largest_excess(
    better: &Evaluation,
    worse: &Evaluation,
) -> Option<(&'static str, f64)> {
    let excesses = better.costs.iter().zip(&worse.costs).map(|(a, b)| (a.0, b.1 - a.1));
    excesses.filter(|it| it.1 > EPSILON).max_by(|a, b| a.1.total_cmp(&b.1))
}

fn weakness(ours: &Evaluation, theirs: &Evaluation) -> String {
    largest_excess(ours, theirs)
        .map(|(part, _)| format!(" Its main drawback is the cost of {part}."))
        .unwrap_or_default()
}

/// Describes the share of the calls at which the statements that favor the runner-up close `gap`.
///
/// The gap is linear in that share, if the mix among those statements, the mix among the others and
/// all remaining costs stay the same. `ours` evaluates the best design, and `theirs` the runner-up.
fn by_query_mix(
    advisor: &Advisor,
    ours: &Evaluation,
    theirs: &Evaluation,
    gap: f64,
) -> Option<String> {
    let calls = understood_calls(advisor).max(1) as f64;
    let (mut share, mut loss, mut gains) = (0.0, 0.0, Vec::new());
    for (template, plans) in
        advisor.input.workload.templates.iter().zip(ours.plans.iter().zip(&theirs.plans))
    {
        let (Some(ours), Some(theirs)) = plans else { continue };
        let weight = template.calls as f64 / calls;
        let gain = weight * (ours.cost - theirs.cost);
        if gain > 0.0 {
            share += weight;
            gains.push((gain, &template.sql));
        } else {
            loss -= gain;
        }
    }
    let (_, example) = gains.iter().max_by(|a, b| a.0.total_cmp(&b.0))?;
    // Moving a call from the other statements to the favorable ones adds the mean gain of the
    // latter and removes the mean loss of the former.
    let slope =
        gains.iter().map(|it| it.0).sum::<f64>() / share + loss / (1.0 - share).max(EPSILON);
    let break_even = share + gap / slope;
    (break_even < 1.0).then(|| {
        format!(
            "Other costs being equal, it would win if the statements that it serves better grew \
             from {} to {} of the calls. The main one is: {}",
            percent(share),
            percent(break_even),
            excerpt(example)
        )
    })
}

/// Shortens the middle, because the filter at the end matters most.
fn excerpt(sql: &str) -> String {
    let mut characters: Vec<char> =
        sql.split_whitespace().collect::<Vec<_>>().join(" ").chars().collect();
    if characters.len() > MAX_EXCERPT_CHARS {
        characters
            .splice(MAX_EXCERPT_CHARS / 4..characters.len() - MAX_EXCERPT_CHARS * 3 / 4, ['…']);
    }
    characters.into_iter().collect()
}

/// Describes the weight at which the runner-up's largest advantage would close `gap`.
fn by_weight(ours: &Evaluation, theirs: &Evaluation, gap: f64) -> Option<String> {
    let (part, advantage) = largest_excess(theirs, ours)?;
    Some(format!(
        "It would win if the cost of {part} counted {} times as much.",
        decimal(1.0 + gap / advantage)
    ))
}

/// The explanation for a runner-up that is better in no part of the cost.
fn by_new_queries(best: &Candidate, second: &Candidate) -> String {
    let rekeyed = differences(best, second)
        .find(|(a, b)| a.key != b.key && a.placement.has_key() && b.placement.has_key());
    let example = rekeyed.map(|(_, it)| {
        format!(", such as frequent lookups of {} by {} alone", it.table, list(&it.key))
    });
    format!(
        "It is better in no part of the cost, so it would take a different workload{}.",
        example.unwrap_or_default()
    )
}
