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
        // The checker also counts a key that still exists with an older value.
        if operand.keyword == "durable"
            && (finding.ends_with(" keys lost") || finding.ends_with(" key lost"))
        {
            return Self::fill(template, operand, &format!("{finding} a write"));
        }
        Self::fill(template, operand, finding)
    }

    /// States that a metric had `value`, which may also be a bound such as "at most 3".
    pub(super) fn metric(operand: &Operand<'_>, value: &str) -> Self {
        let template = match operand.definition {
            Some(Definition::Metric(metric)) => metric.sentence_for(value),
            _ => "“{keyword}” was {value}",
        };
        Self::fill(template, operand, without_rate(value))
    }

    /// States the values of two metrics. If both measure the same thing, the second is abbreviated:
    /// "… moved 80 % of the keys, versus 20 % for the ring".
    pub(super) fn comparison(
        left: &Operand<'_>,
        left_value: &str,
        right: &Operand<'_>,
        right_value: &str,
    ) -> Self {
        let (first, second) = (Self::metric(left, left_value), Self::metric(right, right_value));
        let is_same_measure =
            left.keyword == right.keyword && left.subject.row == right.subject.row;
        // A measure need not be repeated for a second subject. Otherwise the second clause is given
        // in full, with its scope unless the start of the sentence has already named that.
        let rest = match (right.subject.full_name(), &second.scope) {
            (Some(name), _) if is_same_measure && left_value == right_value => {
                format!(", the same as for {name}")
            }
            (Some(name), _) if is_same_measure => {
                format!(", versus {} for {name}", without_rate(right_value))
            }
            (_, Some(scope)) if left.subject != right.subject => {
                format!(", while for {scope} {}", second.text)
            }
            _ => format!(", and {}", second.text),
        };
        first.suffix(&rest)
    }

    fn fill(template: &str, Operand { keyword, subject, .. }: &Operand<'_>, value: &str) -> Self {
        // `{subject}` names only the most specific part, so a node's cluster is left for the scope.
        let scope = if !template.contains("{subject}") {
            subject.full_name()
        } else if subject.object.is_some() {
            subject.cluster.clone()
        } else {
            None
        };
        // A bound such as "at most 1" is singular too.
        let is_singular = value == "1" || value.ends_with(" 1");
        let text = inflect(template, is_singular)
            .replace("{keyword}", keyword)
            .replace("{subject}", subject.actor())
            .replace("{row}", subject.row.as_deref().unwrap_or("the row"))
            .replace("{count}", if value == "0" { "no" } else { value })
            .replace("{value}", value);
        Self { scope, text }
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

/// Removes `/s` from a value, because templates spell out "per second".
fn without_rate(value: &str) -> &str {
    value.trim_end_matches("/s").trim_end()
}

/// Resolves `key[s]` to `key` or `keys`, and `[entry|entries]` to `entry` or `entries`.
///
/// Splitting at the brackets puts their contents at the odd indexes. A part without `|` counts as a
/// plural with an empty singular. Text outside the brackets always takes the plural, so it stays.
fn inflect(template: &str, is_singular: bool) -> String {
    let parts = template.split(['[', ']']).enumerate().map(|(index, part)| {
        let (singular, plural) = part.split_once('|').unwrap_or(("", part));
        let is_bracketed = index % 2 == 1;
        if is_bracketed && is_singular { singular } else { plural }
    });
    parts.collect()
}
