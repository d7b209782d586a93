//! Builds the sentence that reports the result of an `expect` statement, by filling in a template.
//!
//! Each metric and invariant defines its own templates, so that its result reads naturally. For
//! example, `{subject} lost {count} key[s]` becomes "n1 lost 1 key" or "n1 lost no keys". Braces
//! mark a placeholder, and brackets mark an ending that depends on the number.
//! [`shardlab_base::text::metric`] describes the full syntax.
//!
//! An [`Operand`] is a metric or invariant together with its *subject*, the cluster, node or row
//! that it is about. A template may name only part of the subject, or none of it. The rest is the
//! clause's *scope*, which opens the sentence: "For the ring, n1 lost 1 key."

use super::subject::is_numbered;
use super::{Definition, Operand};
use shardlab_base::number::Amount;
use shardlab_base::text::metric::fill_amount;

/// A longer finding would bury the sentence that it supports.
const MAX_FINDING_CHARS: usize = 40;

/// A sentence under construction. It has no capital or full stop yet, so that words can be added
/// at either end.
pub(super) struct Clause {
    /// The part of the subject that `text` does not name. It becomes a prefix, "For the ring, …".
    scope: Option<String>,
    text: String,
}

impl Clause {
    pub(super) fn new(text: String) -> Self {
        Self { scope: None, text }
    }

    /// States that an invariant held or was violated. `finding` is the checker's own short account,
    /// which is appended in parentheses if the template allows it.
    pub(super) fn invariant(operand: &Operand<'_>, holds: bool, finding: &str) -> Self {
        let (held, violated) = match operand.definition {
            Some(Definition::Invariant(invariant)) => (invariant.held, invariant.violated),
            _ => ("“{keyword}” held", "“{keyword}” was violated"),
        };
        let template = if holds { held } else { violated };
        // A template quotes the finding by ending in exactly " ({value})". That suffix is dropped
        // if the finding is empty or too long.
        let fits = (1..=MAX_FINDING_CHARS).contains(&finding.chars().count());
        let template = if fits { template } else { template.trim_end_matches(" ({value})") };
        Self::fill(template, operand, &Amount { number: None, text: finding.into() })
    }

    /// States that a metric had `value`.
    pub(super) fn metric(operand: &Operand<'_>, value: &Amount) -> Self {
        match (operand.definition, value.number) {
            (Some(Definition::Metric(metric)), Some(number)) => {
                Self::fill(metric.sentence_for(number), operand, value)
            }
            _ => Self::bound(operand, value),
        }
    }

    /// States that a metric met a bound, such as "at most 3".
    pub(super) fn bound(operand: &Operand<'_>, bound: &Amount) -> Self {
        let template = match operand.definition {
            Some(Definition::Metric(metric)) => metric.sentence,
            _ => "“{keyword}” was {value}",
        };
        Self::fill(template, operand, bound)
    }

    /// States the values of two metrics. If both measure the same thing, the second is abbreviated:
    /// "… moved 80 % of the keys, versus 20 % for the ring".
    pub(super) fn comparison(
        left: &Operand<'_>,
        left_value: &Amount,
        right: &Operand<'_>,
        right_value: &Amount,
    ) -> Self {
        let (first, second) = (Self::metric(left, left_value), Self::metric(right, right_value));
        let is_same_measure =
            left.keyword == right.keyword && left.subject.row == right.subject.row;
        // A measure need not be repeated for a second subject. Otherwise the second clause is given
        // in full, with its scope unless the start of the sentence has already named that.
        let rest = match (right.subject.full_name(), &second.scope) {
            (Some(name), _) if is_same_measure && left_value.text == right_value.text => {
                format!(", the same as for {name}")
            }
            (Some(name), _) if is_same_measure => {
                format!(", versus {} for {name}", fill_amount("{value}", right_value))
            }
            (_, Some(scope)) if left.subject != right.subject => {
                format!(", while for {scope} {}", second.text)
            }
            _ => format!(", and {}", second.text),
        };
        first.suffix(&rest)
    }

    fn fill(
        template: &str,
        Operand { keyword, subject, .. }: &Operand<'_>,
        value: &Amount,
    ) -> Self {
        // `{subject}` names only the most specific part, so a node's cluster is left for the scope.
        let scope = if !template.contains("{subject}") {
            subject.full_name()
        } else if subject.object.is_some() {
            subject.cluster.clone()
        } else {
            None
        };
        let template = template
            .replace("{keyword}", keyword)
            .replace("{subject}", subject.actor())
            .replace("{row}", subject.row.as_deref().unwrap_or("the row"));
        Self { scope, text: fill_amount(&template, value) }
    }

    pub(super) fn prefix(self, words: &str) -> Self {
        Self { text: format!("{words} {}", self.text), ..self }
    }

    pub(super) fn suffix(self, words: &str) -> Self {
        Self { text: self.text + words, ..self }
    }

    pub(super) fn into_sentence(self) -> String {
        let Self { scope, mut text } = self;
        if let Some(scope) = scope {
            return format!("For {scope}, {text}.");
        }
        let starts_with_identifier = text.split(' ').next().is_some_and(is_numbered);
        if !starts_with_identifier && let Some(initial) = text.get_mut(..1) {
            initial.make_ascii_uppercase();
        }
        text + "."
    }
}
