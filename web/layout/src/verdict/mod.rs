//! Turns the result of an `expect` statement into a sentence: "Modulo moved 80 % of the keys."
//!
//! An expectation asserts either an invariant or a [`Condition`] on a metric, at the times that its
//! [`Quantifier`] selects. The core of its sentence is a template from the [`Definition`] of the
//! metric or invariant. This module chooses the value to fill in, and adds words for the
//! quantifier, such as "in the end".
//!
//! A sentence reports what happened in the run. After a failure it also says what was expected: if
//! `moved < 20%` fails, the sentence above continues with a semicolon and that bound.

mod clause;
pub mod subject;
#[cfg(test)]
mod tests;

use clause::Clause;
use shardlab_base::Duration;
use shardlab_base::number::{Amount, Number};
use shardlab_base::text::{InvariantDoc, MetricDoc};
use subject::Subject;

/// An expectation and its result.
#[derive(Clone, Debug)]
pub struct Check<'a> {
    /// The source text, such as `always moved(a) < 20%`.
    pub text: &'a str,
    pub operand: Operand<'a>,
    /// `None` for an invariant.
    pub condition: Option<Condition<'a>>,
    pub quantifier: Quantifier,
    /// Whether the scenario expects the assertion to be false.
    pub negated: bool,
    pub status: Status,
    /// The finding of an invariant's checker.
    pub finding: &'a str,
    /// The value of each compared metric, if all have one.
    pub values: &'a [Amount],
    /// Anything that the measurement of a metric has left out.
    pub remarks: &'a [String],
}

/// A metric or invariant with its subject.
#[derive(Clone, Debug)]
pub struct Operand<'a> {
    pub keyword: &'a str,
    /// `None` if no lab defines the keyword, in which case the sentence merely quotes it.
    pub definition: Option<Definition>,
    pub subject: Subject,
}

/// The source of an operand's templates.
#[derive(Clone, Copy, Debug)]
pub enum Definition {
    Metric(&'static MetricDoc),
    Invariant(InvariantDoc),
}

/// The comparison that an expectation applies to a metric, such as `< 20%`.
#[derive(Clone, Debug)]
pub struct Condition<'a> {
    /// The operator in words, such as "at most"; `None` for equality.
    pub relation: Option<&'static str>,
    /// The right-hand side, unless it is a constant.
    pub other: Option<Operand<'a>>,
    /// The constant on the right-hand side, or the two ends of a range.
    pub bounds: Vec<Number>,
}

/// The times at which an assertion must be true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantifier {
    /// At the end of the run, which is the default.
    AtEnd,
    Always,
    /// At one or more moments of the run.
    Sometimes,
    /// In the end, and by the deadline if the expectation has a `within` clause.
    Eventually(Option<Duration>),
}

/// The outcome of an expectation, after any negation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    AsExpected,
    Failed,
    /// The run never exercised the assertion, so it held only vacuously.
    Untested,
    /// The run or its checker ended without an answer.
    Undecided,
    /// The scenario has no such metric, invariant or subject.
    Undefined,
}

impl Check<'_> {
    /// Reports the result in one complete sentence.
    #[must_use]
    pub fn sentence(&self) -> String {
        let clause = match (self.status, &self.condition) {
            (Status::Undefined, _) => {
                return format!("“{}” cannot be checked in this scenario.", self.text);
            }
            (Status::Untested, _) => self.timed_claim().prefix("the run did not test whether"),
            (Status::Undecided, _) => self.timed_claim().prefix("it is still open whether"),
            (_, None) => self.invariant_result(),
            (Status::AsExpected, Some(condition)) => self.metric_result(condition),
            (Status::Failed, Some(condition)) => {
                self.metric_result(condition).suffix(&self.unmet_condition(condition))
            }
        };
        clause.into_sentence()
    }

    /// Whether the assertion was true, before negation. Meaningful only if the status is
    /// `AsExpected` or `Failed`.
    fn is_true(&self) -> bool {
        (self.status == Status::AsExpected) != self.negated
    }

    /// States the assertion without any measurement.
    fn claim(&self) -> Clause {
        match &self.condition {
            None => Clause::invariant(&self.operand, /* holds */ true, /* finding */ ""),
            Some(Condition { other: Some(_), .. }) => Clause::new(format!("“{}” holds", self.text)),
            Some(condition) => Clause::bound(&self.operand, &Self::bound(condition)),
        }
    }

    /// The claim with its deadline, which may be the only part that the run left open.
    fn timed_claim(&self) -> Clause {
        // A comparison of two metrics is quoted from the source, which includes the deadline.
        let quotes_text = matches!(self.condition, Some(Condition { other: Some(_), .. }));
        match self.deadline() {
            Some(deadline) if !quotes_text => self.claim().suffix(&format!(" within {deadline}")),
            _ => self.claim(),
        }
    }

    fn invariant_result(&self) -> Clause {
        let observation = Clause::invariant(&self.operand, self.is_true(), self.finding);
        let clause = match self.quantifier {
            Quantifier::AtEnd | Quantifier::Always => observation,
            // The checker's finding describes the end of the run, which may contradict the claim.
            Quantifier::Sometimes => self.sometimes_result(),
            Quantifier::Eventually(_) => match self.deadline() {
                Some(deadline) if !self.is_true() => {
                    observation.prefix(&format!("past the deadline of {deadline},"))
                }
                _ => observation.prefix("in the end"),
            },
        };
        if self.negated && self.is_true() {
            return clause.suffix(", but a violation was expected");
        }
        clause
    }

    fn sometimes_result(&self) -> Clause {
        self.claim().prefix(if self.is_true() { "at one point" } else { "it was never true that" })
    }

    /// A value is the final one, or the first violation of `always`. It is therefore no
    /// evidence for `sometimes` or a satisfied `always`, which are stated by their bound.
    fn metric_result(&self, condition: &Condition<'_>) -> Clause {
        let observation = match (&condition.other, self.values) {
            (Some(other), [value, other_value]) => {
                Clause::comparison(&self.operand, value, other, other_value)
            }
            (None, [value]) => Clause::metric(&self.operand, value),
            _ => Clause::new(format!("“{}” had no value", self.operand.keyword)),
        };
        let observation = self
            .remarks
            .iter()
            .fold(observation, |clause, remark| clause.suffix(&format!("; {remark}")));
        match self.quantifier {
            Quantifier::AtEnd => observation,
            Quantifier::Eventually(_) => observation.prefix("in the end"),
            Quantifier::Always if !self.is_true() => observation.prefix("at one point"),
            // A comparison of two metrics has no constant bound to state.
            _ if condition.other.is_some() => observation.prefix("in the end"),
            Quantifier::Always => self.claim().suffix(" throughout the run"),
            Quantifier::Sometimes => self.sometimes_result(),
        }
    }

    /// The end of a failure's sentence, such as "; expected at most 3".
    fn unmet_condition(&self, condition: &Condition<'_>) -> String {
        // A negated expectation wanted the bound to be missed, and the sentence for `sometimes`
        // already states it. Both quote the source instead.
        if self.negated || self.quantifier == Quantifier::Sometimes {
            return format!("; expected “{}”", self.text);
        }
        let deadline = self.deadline().map_or_default(|time| format!(" within {time}"));
        format!("; expected {}{deadline}", Self::bound(condition).text)
    }

    /// The condition in words: "between 18 % and 22 %".
    fn bound(condition: &Condition<'_>) -> Amount {
        let constant =
            Vec::from_iter(condition.bounds.iter().map(Number::format_exactly)).join(" and ");
        let text = match (&condition.other, condition.relation) {
            (Some(_), relation) => {
                format!("the first to be {} the second", relation.unwrap_or("equal to"))
            }
            (None, Some(relation)) => format!("{relation} {constant}"),
            (None, None) => constant,
        };
        // "At most 1" takes the singular, but "more than 0" must not turn into "no".
        let number = condition
            .bounds
            .last()
            .filter(|bound| condition.relation.is_none() || bound.millionths != 0);
        Amount { number: number.copied(), text }
    }

    fn deadline(&self) -> Option<String> {
        let Quantifier::Eventually(within) = self.quantifier else { return None };
        Some(Number::time(within?.0).format_exactly())
    }
}
