//! The definition of a metric: everything about it except how its value is measured.
//!
//! The crate that measures a metric also lists its [`MetricDoc`]. The parser, completion, the
//! language reference, the list of results and the page's verdicts all read that one definition.
//! The [parent module](super) defines *metric* and *verdict*.
//!
//! # Sentences
//!
//! The page reports a verdict as a sentence, which it builds from a template. For example, the
//! template `{subject} lost {count} key[s]` becomes "The ring lost no keys." A template begins in
//! lower case and has no full stop, because other words may be put around it.
//!
//! - `{subject}` is the cluster or object measured. A template without it gets a prefix, "For …,".
//! - `{value}` is a measurement with its unit, or a bound such as "at most 3". A rate lacks its
//!   unit, so that the template can spell out "per second".
//! - `{count}` is the same, except that zero reads "no".
//! - `{row}` is the row of a subject such as `t1.x`.
//! - `key[s]` and `[entry|entries]` agree in number with the value.

use super::KeywordEntry;
use crate::number::{Amount, DisplayUnit, Number, to_millionths};
use alloc::string::String;

/// A quantity that `expect` can compare, such as `lost` in `expect lost = 0`.
///
/// Each constructor is named after a unit, and takes the keyword, the help text and the sentence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetricDoc {
    pub keyword: &'static str,
    /// The parser requires a time unit in the bound of a duration, and rejects one elsewhere.
    pub unit: DisplayUnit,
    /// One line for completion, tooltips and the reference.
    pub help: &'static str,
    /// The comparison that follows the keyword in the reference's example, such as `< 200ms`.
    pub example: &'static str,
    /// The template of the verdict, which must contain `{value}` or `{count}`.
    pub sentence: &'static str,
    special_sentence: Option<SpecialSentence>,
    pub listing: Listing,
    /// For a latency, its quantile in thousandths, such as 990 for `p99`.
    ///
    /// Only answered requests have a latency, so a run in which the slow requests never finish
    /// would look fast. The quantile says how many stalled requests can be tolerated: with more
    /// than 1 % of them, the run proves no upper bound on `p99`. A mean has no quantile, and is
    /// given the same tolerance as `p99`.
    pub latency_per_mille: Option<u64>,
    /// Whether the value is the upper edge of a histogram bucket, which the reference points out.
    pub is_histogram_estimate: bool,
    /// Whether a lab's metric is meaningless in a run without client operations. The runtime's
    /// own client metrics all are, and leave this unset.
    pub requires_operations: bool,
    /// Whether every cluster must satisfy a comparison by itself, because a sum or maximum would
    /// hide the cluster that did worst.
    pub is_compared_per_cluster: bool,
    /// Whether the metric rises even in an idle cluster, so that a zero is a real measurement
    /// despite `requires_operations`.
    pub rises_when_idle: bool,
    /// Whether the metric is meaningless in a cluster that has never held a key.
    pub requires_keys: bool,
    /// Whether the value comes from a query's result, which the lab also reports exactly.
    pub is_query_result: bool,
    pub precondition: Option<Precondition>,
    pub stall_effect: Option<StallEffect>,
    pub outcome_role: Option<OutcomeRole>,
    /// Only a metric that has a time series needs this.
    pub chart_unit: Option<ChartUnit>,
    /// The term that the Metrics panel shows beside the keyword, such as "data loss" for `lost`.
    pub label: Option<&'static str>,
    /// The words that captions and summaries use instead of the keyword.
    pub title: Option<&'static str>,
}

/// Makes a metric's value unknown while some metric of the same subject is zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Precondition {
    pub nonzero_metric: &'static str,
    /// The explanation that an untested verdict gives.
    pub reason: &'static str,
}

/// The worst that requests which are stalled at the end of a run could still do to a metric. A
/// latency states [`MetricDoc::latency_per_mille`] instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StallEffect {
    /// Each request may add one, for example by failing, timing out or raising an alert.
    RaisesCount,
    /// The metric is a share of all requests, and each stalled one may count toward it.
    RaisesShare,
    /// The metric is the share of answered operations, and each stalled one may fail.
    LowersAvailability,
}

/// The role of a metric in deciding whether any request has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutcomeRole {
    /// The metric stays zero until a request has an outcome, and proves nothing before that.
    AwaitsOutcome,
    /// The metric counts proper answers that `throughput` may omit, such as deliberate rollbacks,
    /// or commits after the workload has stopped.
    CountsSuccesses,
}

/// The unit in which a time series and its expected range are drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChartUnit {
    pub name: &'static str,
    /// The size of this unit in millionths of the metric's base unit, such as a second or a byte.
    pub millionths: u64,
}

impl ChartUnit {
    pub const MILLISECONDS: Self = Self { name: "ms", millionths: 1_000 };
    pub const MEGABYTES: Self = Self { name: "MB", millionths: 1_000_000 * 1_000_000 };
    pub const PER_SECOND: Self = Self::count("/s");

    /// An unscaled number of things, such as `keys`.
    #[must_use]
    pub const fn count(name: &'static str) -> Self {
        Self { name, millionths: 1_000_000 }
    }
}

/// When a metric appears among the results of a run. A scenario can refer to it in any case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listing {
    Always,
    UnlessZero,
    /// For a metric that is informative only for a single node, or would clutter every run.
    Never,
}

/// A template for the values with which a metric's usual sentence would read badly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SpecialSentence {
    /// Applies to one whole number of the metric's unit.
    At { value: u64, sentence: &'static str },
    /// Applies to more than 100 %.
    AboveWhole(&'static str),
}

impl MetricDoc {
    const fn new(
        unit: DisplayUnit,
        keyword: &'static str,
        help: &'static str,
        sentence: &'static str,
    ) -> Self {
        Self {
            keyword,
            unit,
            help,
            example: "= 0",
            sentence,
            special_sentence: None,
            listing: Listing::Always,
            latency_per_mille: None,
            is_histogram_estimate: false,
            requires_operations: false,
            is_compared_per_cluster: false,
            rises_when_idle: false,
            requires_keys: false,
            is_query_result: false,
            precondition: None,
            stall_effect: None,
            outcome_role: None,
            chart_unit: None,
            label: None,
            title: None,
        }
    }

    #[must_use]
    pub const fn count(keyword: &'static str, help: &'static str, sentence: &'static str) -> Self {
        Self::new(DisplayUnit::Count, keyword, help, sentence)
    }

    /// A fraction, displayed as a percentage.
    #[must_use]
    pub const fn fraction(
        keyword: &'static str,
        help: &'static str,
        sentence: &'static str,
    ) -> Self {
        Self::new(DisplayUnit::Percent, keyword, help, sentence)
    }

    /// A plain number that need not be whole, such as a mean.
    #[must_use]
    pub const fn ratio(keyword: &'static str, help: &'static str, sentence: &'static str) -> Self {
        Self::new(DisplayUnit::Ratio, keyword, help, sentence)
    }

    #[must_use]
    pub const fn time(keyword: &'static str, help: &'static str, sentence: &'static str) -> Self {
        Self::new(DisplayUnit::Time, keyword, help, sentence).with_example("< 200ms")
    }

    #[must_use]
    pub const fn bytes(keyword: &'static str, help: &'static str, sentence: &'static str) -> Self {
        Self::new(DisplayUnit::Bytes, keyword, help, sentence)
    }

    /// A number of events per second.
    #[must_use]
    pub const fn rate(keyword: &'static str, help: &'static str, sentence: &'static str) -> Self {
        Self::new(DisplayUnit::Rate, keyword, help, sentence)
    }

    /// Replaces the default example, which is `< 200ms` for a duration and otherwise `= 0`.
    #[must_use]
    pub const fn with_example(self, example: &'static str) -> Self {
        Self { example, ..self }
    }

    /// Uses another template when the value is displayed as `value`, such as `0 ms`. A metric has
    /// at most one such exception.
    #[must_use]
    pub const fn with_sentence_at(self, value: u64, sentence: &'static str) -> Self {
        Self { special_sentence: Some(SpecialSentence::At { value, sentence }), ..self }
    }

    /// Uses another template when a fraction exceeds 100 %.
    #[must_use]
    pub const fn with_sentence_above_whole(self, sentence: &'static str) -> Self {
        Self { special_sentence: Some(SpecialSentence::AboveWhole(sentence)), ..self }
    }

    #[must_use]
    pub const fn with_listing(self, listing: Listing) -> Self {
        Self { listing, ..self }
    }

    #[must_use]
    pub const fn with_latency_per_mille(self, per_mille: u64) -> Self {
        Self { latency_per_mille: Some(per_mille), ..self }
    }

    #[must_use]
    pub const fn estimated_by_histogram(self) -> Self {
        Self { is_histogram_estimate: true, ..self }
    }

    #[must_use]
    pub const fn requiring_operations(self) -> Self {
        Self { requires_operations: true, ..self }
    }

    #[must_use]
    pub const fn compared_per_cluster(self) -> Self {
        Self { is_compared_per_cluster: true, ..self }
    }

    #[must_use]
    pub const fn rising_when_idle(self) -> Self {
        Self { rises_when_idle: true, ..self }
    }

    #[must_use]
    pub const fn requiring_keys(self) -> Self {
        Self { requires_keys: true, ..self }
    }

    #[must_use]
    pub const fn reporting_query_result(self) -> Self {
        Self { is_query_result: true, ..self }
    }

    #[must_use]
    pub const fn with_precondition(self, precondition: Precondition) -> Self {
        Self { precondition: Some(precondition), ..self }
    }

    #[must_use]
    pub const fn with_stall_effect(self, stall_effect: StallEffect) -> Self {
        Self { stall_effect: Some(stall_effect), ..self }
    }

    #[must_use]
    pub const fn with_outcome_role(self, outcome_role: OutcomeRole) -> Self {
        Self { outcome_role: Some(outcome_role), ..self }
    }

    #[must_use]
    pub const fn with_chart_unit(self, chart_unit: ChartUnit) -> Self {
        Self { chart_unit: Some(chart_unit), ..self }
    }

    #[must_use]
    pub const fn with_label(self, label: &'static str) -> Self {
        Self { label: Some(label), ..self }
    }

    /// Names a metric whose keyword does not explain itself. The title also serves as its label.
    #[must_use]
    pub const fn with_title(self, title: &'static str) -> Self {
        Self { title: Some(title), ..self.with_label(title) }
    }

    /// The template that suits a measurement.
    #[must_use]
    pub fn sentence_for(&self, measured: Number) -> &'static str {
        match self.special_sentence {
            Some(SpecialSentence::At { value, sentence })
                if measured.millionths == to_millionths(value) =>
            {
                sentence
            }
            Some(SpecialSentence::AboveWhole(sentence))
                if measured.millionths > to_millionths(1) =>
            {
                sentence
            }
            _ => self.sentence,
        }
    }
}

impl KeywordEntry for MetricDoc {
    #[inline]
    fn keyword(&self) -> &'static str {
        self.keyword
    }

    fn description(&self) -> &'static str {
        self.help
    }
}

/// Fills `amount` into a template, and makes the words agree with it. The caller fills in the subject.
#[must_use]
pub fn fill_amount(template: &str, amount: &Amount) -> String {
    let millionths = amount.number.map(|number| number.millionths);
    let is_singular = millionths == Some(to_millionths(1));
    // Splitting at the brackets puts their contents at the odd indexes.
    let inflected = template.split(['[', ']']).enumerate().map(|(index, part)| {
        let (singular, plural) = part.split_once('|').unwrap_or(("", part));
        if index % 2 == 1 && is_singular { singular } else { plural }
    });
    let value = amount.text.replace(" /s", "");
    let count = if millionths == Some(0) { "no" } else { &value };
    String::from_iter(inflected).replace("{count}", count).replace("{value}", &value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_special_sentence_applies_only_to_its_values() {
        let metric = MetricDoc::fraction("moved", "help", "usual");
        let fractions = [0, 1_000_000, 1_004_000].map(Number::fraction);
        let at_zero = metric.with_sentence_at(0, "none");
        assert_eq!(fractions.map(|value| at_zero.sentence_for(value)), ["none", "usual", "usual"]);
        let above = metric.with_sentence_above_whole("over");
        assert_eq!(fractions.map(|value| above.sentence_for(value)), ["usual", "usual", "over"]);
    }

    #[test]
    fn a_sentence_agrees_with_its_number() {
        let sentence =
            |count| fill_amount("{count} [hit was|hits were] stale", &Number::count(count).into());
        assert_eq!(
            [0, 1, 2].map(sentence),
            ["no hits were stale", "1 hit was stale", "2 hits were stale"]
        );
    }
}
