//! Tells the learner, in a plain sentence, what a run measured for a goal.
//!
//! A verdict speaks the scenario language, as in `commits(star) = 54`. Every metric and invariant
//! has a sentence that avoids its keyword, here "Committed 54 transactions." That sentence knows
//! nothing of the task's story, so a goal can replace it with a `report` of its own, such as
//! "54 fans were served."

use shardlab_base::number::{Amount, Number};
use shardlab_base::text::metric::fill_amount;
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::keywords::{find_invariant, find_metric};
use shardlab_runtime::scenario::{
    Assertion, Comparison, Expectation, Expected, TemporalQuantifier,
};
use shardlab_runtime::session::{Outcome, Session, Verdict, VerdictBasis};

use crate::grade::is_met;

/// A goal together with its verdict in a finished run.
pub(crate) struct CheckedGoal<'a> {
    pub(crate) session: &'a Session,
    pub(crate) expectation: &'a Expectation,
    pub(crate) verdict: &'a Verdict,
    /// The author's template for the measurement, if the goal has one.
    pub(crate) report: Option<&'a str>,
}

impl CheckedGoal<'_> {
    /// The sentence for the learner, which is empty if a measurement would tell them nothing.
    pub(crate) fn feedback(&self, labs: Registry) -> String {
        // The author's `failure` says why an attack failed. That the invariant held adds only jargon.
        let is_invariant = matches!(self.expectation.assertion, Assertion::Invariant(..));
        let has_no_value = self.verdict.basis == VerdictBasis::UnknownName
            || (!is_invariant && self.verdict.operands.values.is_empty());
        let is_failed_attack = is_invariant && self.expectation.negated && !is_met(self.verdict);
        if self.report == Some("") || has_no_value || is_failed_attack {
            String::new()
        } else if matches!(self.verdict.outcome(), Outcome::Untested | Outcome::Undecided) {
            "Too little happened in the run to confirm this goal.".to_owned()
        } else if let Assertion::Invariant(keyword, _) = &self.expectation.assertion {
            self.describe_invariant(labs, keyword).unwrap_or_default()
        } else {
            self.describe_metric(labs).unwrap_or_default()
        }
    }

    fn describe_invariant(&self, labs: Registry, keyword: &str) -> Option<String> {
        let invariant = find_invariant(labs, keyword)?;
        // A goal such as `not linearizable` is met by a violation.
        let has_held = is_met(self.verdict) != self.expectation.negated;
        let template = if has_held { invariant.held } else { invariant.violated };
        let finding = Amount { number: None, text: self.verdict.measured.clone() };
        Some(fill_sentence(template, "the run", &finding))
    }

    fn describe_metric(&self, labs: Registry) -> Option<String> {
        let Assertion::Metric { metric, comparison, expected } = &self.expectation.assertion else {
            return None;
        };
        let definition = find_metric(labs, &metric.keyword)?;
        let repeats_goal = *comparison == Comparison::Equal && is_met(self.verdict);
        // A query's result is a flag or a checksum that only the task's author can interpret.
        if definition.is_query_result || repeats_goal || matches!(expected, Expected::Metric(_)) {
            return None;
        }
        let value = self.verdict.operands.values.first()?;
        let source = self.session.metric_source(self.session.timeline().frontier());
        let final_value = source.evaluate(metric);

        // A report may be written with its full stop, which `fill_sentence` would repeat.
        let report = self.report.map(|report| report.trim_end_matches('.'));
        let mut template = report.unwrap_or(definition.sentence_for(value.number?)).to_owned();
        if template.contains("{margin}") {
            let margin = margin_below(expected, final_value?)?;
            template = template.replace("{margin}", &margin.format());
        }
        // The verdict of a missed `always` goal holds the value at the first violation.
        let is_always = self.expectation.quantifier == TemporalQuantifier::Always;
        let changed_later = final_value.is_some_and(|number| number.format() != value.text);
        if is_always && !is_met(self.verdict) && changed_later {
            template.push_str(" when the goal was first missed");
        }
        Some(fill_sentence(&template, metric.subject.as_deref().unwrap_or("the run"), value))
    }
}

/// How far a value stays below its bound, or `None` if it does not.
fn margin_below(bound: &Expected, value: Number) -> Option<Number> {
    let Expected::Number(bound) = bound else { return None };
    let millionths = bound.saturating_sub(value.millionths);
    (millionths > 0).then_some(Number { millionths, unit: value.unit })
}

/// Fills in a template, so that `{subject} lost {count} key[s]` becomes "Lost 2 keys."
/// A leading subject is left out, because the goal names it in the learner's terms.
fn fill_sentence(template: &str, subject: &str, value: &Amount) -> String {
    let template = template
        .trim_start_matches("{subject} ")
        .replace("{subject}", subject)
        .replace("{row}", subject.rsplit('.').next().unwrap_or(subject));
    let mut sentence = fill_amount(&template, value) + ".";
    if let Some(initial) = sentence.get_mut(..1) {
        initial.make_ascii_uppercase();
    }
    sentence
}

#[cfg(test)]
mod tests {
    use super::{Expected, Number, fill_sentence, margin_below};

    #[test]
    fn sentence_leaves_out_its_leading_subject() {
        let sentence =
            fill_sentence("{subject} lost {count} key[s]", "a", &Number::count(0).into());
        assert_eq!(sentence, "Lost no keys.");
    }

    #[test]
    fn margin_exists_only_below_the_bound() {
        let margin = |micros| margin_below(&Expected::Number(800_000), Number::time(micros));
        assert_eq!(margin(140_000).unwrap().format(), "660 ms");
        assert!(margin(1_510_000).is_none());
    }
}
