//! Warns about an expectation that compares a metric with a bound in the wrong unit.
//!
//! Bounds are parsed into plain numbers, so such a comparison is valid but does not mean what it
//! says. A metric's unit comes with its value, which is why this check needs a run.

use super::push_warning;
use crate::scenario::{Assertion, Diagnostic, Expectation, Expected};
use crate::session::Session;
use crate::session::metric_source::{DisplayUnit, MetricSource};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Span;

/// A metric value of 1, or 100 %. Bounds are in millionths.
const ONE: i64 = 1_000_000;

impl Session {
    pub(super) fn warn_unit_mismatches(&self, warnings: &mut Vec<Diagnostic>) {
        let source = self.metric_source(self.timeline.frontier());
        for expectation in &self.script.scenario.expectations {
            if let Some(message) = unit_mismatch(&source, expectation) {
                let Span { start, end } = expectation.span;
                push_warning(warnings, self.line_at(start), start..end, message);
            }
        }
    }
}

/// Describes a comparison whose two sides have different units. For example, `failed` is a count,
/// so `failed < 100%` means `failed < 1`.
fn unit_mismatch(source: &MetricSource<'_>, expectation: &Expectation) -> Option<String> {
    let Assertion::Metric { metric, expected, .. } = &expectation.assertion else { return None };
    let (keyword, unit) = (&metric.keyword, source.evaluate(metric)?.unit);
    let bound = match expected {
        Expected::Metric(other) => {
            let (other_keyword, other_unit) = (&other.keyword, source.evaluate(other)?.unit);
            let has_one_duration = (unit == DisplayUnit::Time) != (other_unit == DisplayUnit::Time);
            return has_one_duration.then(|| {
                format!(
                    "only one of `{keyword}` and `{other_keyword}` is a duration, so comparing \
                     them is meaningless"
                )
            });
        }
        Expected::Number(bound) | Expected::Range(_, bound) => *bound,
    };
    // The parsed bound has no unit, so look at the text. Splitting at `.` separates the ends of a
    // range such as `1%..5%`.
    let mut tokens = expectation.text.split([' ', '.']);
    let is_written_as_share = tokens.any(|token| token.ends_with('%') || token.ends_with("ppm"));
    if !is_written_as_share {
        // A share of 200% or more almost certainly lacks its `%`.
        let lacks_percent_sign = unit == DisplayUnit::Percent && bound >= 2 * ONE;
        let bound = bound as f64 / ONE as f64;
        return lacks_percent_sign.then(|| {
            format!("`{keyword}` is a fraction, so 1 means 100%; did you mean `{bound}%`?")
        });
    }
    let quantity = match unit {
        DisplayUnit::Count => "a count",
        DisplayUnit::Bytes => "a number of bytes",
        DisplayUnit::Rate => "a rate",
        DisplayUnit::Percent | DisplayUnit::Ratio | DisplayUnit::Time => return None,
    };
    Some(format!(
        "`{keyword}` is {quantity}, not a fraction, so 100% means 1; write the bound without `%`"
    ))
}
