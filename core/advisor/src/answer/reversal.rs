//! Computes the change that would put the runner-up first, to show how firm the ranking is.
//!
//! The *gap* is the amount by which the runner-up's mean cost per call exceeds the winner's. The
//! runner-up usually serves some statements better than the winner does. If their share of the
//! calls grew, the gap would shrink linearly, so the break-even share can be solved for. For
//! example, suppose that the runner-up saves 1 per call on 20 % of the calls and loses 1 on the
//! rest. The gap is 0.6, and it closes when those calls reach 50 %.
//!
//! If no mix of statements closes the gap, the cost model's weights are varied instead. A design's
//! cost is a sum of named parts (`search::CostPart`). If the gap is 0.6 and the runner-up saves 0.2
//! in one part, it would break even if that part counted four times as much.
//!
//! The gap can also be negative. The runner-up is then cheaper, but it ignores a pin, or it
//! overloads a server.
//!
//! The crate root defines *pin*.

use super::questions::Ties;
use super::{decimal, list, percent, understood_calls};
use crate::Advisor;
use crate::model::{Candidate, TableDesign};
use crate::search::{CostPart, Evaluation};
use alloc::{format, string::String, vec::Vec};

/// Smaller differences in cost are rounding errors.
const EPSILON: f64 = 1e-9;
/// No reasonable user would disagree with a weight of the cost model by more than this factor.
const MAX_PLAUSIBLE_FACTOR: f64 = 10.0;
/// A long statement is shown by this many of its first and last characters. The end gets more,
/// because the filter is there.
const EXCERPT_HEAD_CHARS: usize = 30;
const EXCERPT_TAIL_CHARS: usize = 90;

/// One of the two compared designs.
struct Finalist<'a> {
    candidate: &'a Candidate,
    evaluation: &'a Evaluation,
}

/// The recommended design and its closest rival.
struct Contest<'a> {
    advisor: &'a Advisor,
    winner: Finalist<'a>,
    runner_up: Finalist<'a>,
    is_nearly_tied: bool,
}

/// A table that the two designs place differently.
struct Difference<'a> {
    winner: &'a TableDesign,
    runner_up: &'a TableDesign,
}

/// A statement that costs less under the runner-up.
struct Gain<'a> {
    sql: &'a str,
    /// The saving per call, multiplied by the statement's share of the calls.
    amount: f64,
}

/// A paragraph on how the runner-up differs from the best design, and when it would win.
pub(super) fn reversal(advisor: &Advisor, ties: &Ties) -> String {
    let finalist = |position: usize| {
        let candidate = advisor.ranking.candidates.get(position)?;
        let evaluation = advisor.ranking.evaluations.get(position)?;
        Some(Finalist { candidate, evaluation })
    };
    let (Some(winner), Some(runner_up)) = (finalist(0), finalist(1)) else {
        return "The search found no other design to compare.".into();
    };
    let contest = Contest { advisor, winner, runner_up, is_nearly_tied: ties.has_tied_runner_up() };
    let tables = list(contest.differences().iter().map(|difference| &difference.runner_up.table));
    let drawback = largest_excess(contest.winner.evaluation, contest.runner_up.evaluation)
        .map_or_default(|part| format!(" Its main drawback is the cost of {}.", part.name));
    format!(
        "The runner-up is “{}”, which differs in {tables}.{drawback} {}",
        contest.runner_up.candidate.name,
        contest.condition()
    )
}

/// The part of the cost in which `other` exceeds `base` the most, with the excess as its cost.
/// Returns `None` if `other` costs no more in any part.
pub(super) fn largest_excess(base: &Evaluation, other: &Evaluation) -> Option<CostPart> {
    let parts = base.costs.iter().zip(&other.costs);
    parts
        .map(|(base, other)| CostPart { name: base.name, cost: other.cost - base.cost })
        .filter(|excess| excess.cost > EPSILON)
        .max_by(|left, right| left.cost.total_cmp(&right.cost))
}

impl<'a> Contest<'a> {
    /// The runner-up's extra cost. It is negative if a pin or an overload overruled the model.
    fn gap(&self) -> f64 {
        self.runner_up.candidate.cost - self.winner.candidate.cost
    }

    fn differences(&self) -> Vec<Difference<'a>> {
        let (first, second) = (self.winner.candidate, self.runner_up.candidate);
        let mut differences = Vec::new();
        for (winner, runner_up) in first.design.tables.iter().zip(&second.design.tables) {
            if winner.placement != runner_up.placement
                || winner.key != runner_up.key
                || winner.backfill != runner_up.backfill
                || winner.global_indexes != runner_up.global_indexes
            {
                differences.push(Difference { winner, runner_up });
            }
        }
        differences
    }

    /// Says why the runner-up is second, or what would make it win.
    fn condition(&self) -> String {
        let (gap, options) = (self.gap(), &self.advisor.options);
        // A target that shards every table acts as a pin on each of them; see `search::choices`.
        let leaves_table_whole =
            self.differences().iter().any(|difference| !difference.runner_up.placement.has_key());
        if leaves_table_whole && !options.target.abilities().keeps_tables_whole {
            return format!("It cannot win, because {} shards every table.", options.target.name());
        }
        if gap < -EPSILON && !self.runner_up.evaluation.obeys_pins {
            return "It costs less, and is second only because it does not follow your pins."
                .into();
        }
        if !self.runner_up.evaluation.obeys_pins {
            return "It cannot win, because it does not follow your pins.".into();
        }
        if self.runner_up.evaluation.overload.is_some() && self.winner.evaluation.overload.is_none()
        {
            return "It cannot win, because it would overload even the largest server.".into();
        }
        if gap <= EPSILON {
            return "The cost model cannot tell the two apart on this input.".into();
        }
        let tie = if self.is_nearly_tied { "The two are nearly tied. " } else { "" };
        let change = self
            .by_query_mix()
            .or_else(|| self.by_weight())
            .unwrap_or_else(|| self.by_new_queries());
        format!("{tie}{change}")
    }

    /// Describes the share of the calls at which the statements that favor the runner-up close the
    /// gap. Returns `None` if no share would.
    ///
    /// The gap is linear in that share, if the mix among those statements, the mix among the others
    /// and all remaining costs stay the same.
    fn by_query_mix(&self) -> Option<String> {
        let all_calls = understood_calls(self.advisor).max(1) as f64;
        let templates = &self.advisor.input.workload.templates;
        let plans = self.winner.evaluation.plans.iter().zip(&self.runner_up.evaluation.plans);
        let mut gains: Vec<Gain<'_>> = Vec::new();
        let mut favorable_share: f64 = 0.0;
        let mut total_loss: f64 = 0.0;
        for (template, plans) in templates.iter().zip(plans) {
            let (Some(winner), Some(runner_up)) = plans else { continue };
            let share = template.calls as f64 / all_calls;
            let amount = share * (winner.cost - runner_up.cost);
            if amount > 0.0 {
                favorable_share += share;
                gains.push(Gain { sql: &template.sql, amount });
            } else {
                total_loss -= amount;
            }
        }
        let main_gain = gains.iter().max_by(|left, right| left.amount.total_cmp(&right.amount))?;

        // Moving a call from the other statements to the favorable ones adds the mean gain of the
        // latter and removes the mean loss of the former.
        let mean_gain = gains.iter().map(|gain| gain.amount).sum::<f64>() / favorable_share;
        let mean_loss = total_loss / (1.0 - favorable_share).max(EPSILON);
        let break_even = favorable_share + self.gap() / (mean_gain + mean_loss);
        (break_even < 1.0).then(|| {
            format!(
                "Other costs being equal, it would win if the statements that it serves better \
                 grew from {} to {} of the calls. The main one is: {}",
                percent(favorable_share),
                percent(break_even),
                excerpt(main_gain.sql)
            )
        })
    }

    /// Describes the weight at which the runner-up's largest advantage would close the gap. Returns
    /// `None` if it has no advantage that a plausible weight would make decisive.
    fn by_weight(&self) -> Option<String> {
        let advantage = largest_excess(self.runner_up.evaluation, self.winner.evaluation)?;
        let factor = 1.0 + self.gap() / advantage.cost;
        (factor <= MAX_PLAUSIBLE_FACTOR).then(|| {
            let (part, factor) = (advantage.name, decimal(factor));
            format!("It would win if the cost of {part} counted {factor} times as much.")
        })
    }

    /// The explanation for a runner-up that is much better in no part of the cost.
    fn by_new_queries(&self) -> String {
        let rekeyed = self.differences().into_iter().find(|Difference { winner, runner_up }| {
            winner.key != runner_up.key
                && winner.placement.has_key()
                && runner_up.placement.has_key()
        });
        let example = rekeyed.map(|Difference { runner_up, .. }| {
            let (table, key) = (&runner_up.table, list(&runner_up.key));
            format!(", such as frequent lookups of {table} by {key} alone")
        });
        format!(
            "It has no large advantage, so it would take a different workload{}.",
            example.unwrap_or_default()
        )
    }
}

/// Puts a statement on one line, and leaves out its middle if it is long.
fn excerpt(sql: &str) -> String {
    let line = sql.split_whitespace().collect::<Vec<_>>().join(" ");
    let length = line.chars().count();
    if length <= EXCERPT_HEAD_CHARS + EXCERPT_TAIL_CHARS {
        return line;
    }
    let head: String = line.chars().take(EXCERPT_HEAD_CHARS).collect();
    let tail: String = line.chars().skip(length - EXCERPT_TAIL_CHARS).collect();
    format!("{head}…{tail}")
}
