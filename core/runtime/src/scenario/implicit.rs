//! Implicit expectations: the safety invariants that a lab checks without an `expect` line.
//!
//! A scenario about latency should not pass while its cluster loses data unnoticed. Each lab
//! therefore lists `implicit_invariants`, and the scenario is checked as if it expected those too.
//!
//! A scenario that demonstrates a failure is exempt. If it says `expect not` of one such invariant,
//! that cluster gets no implicit expectations, because the same defect usually violates several.

use super::{Assertion, Expectation, Scenario, TemporalQuantifier};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Span;

impl Scenario {
    /// One expectation for each cluster and implicit invariant that the scenario does not assert
    /// itself. `expect sometimes` does not count as asserting it, because that tolerates any
    /// violation after the first success.
    pub(crate) fn implicit_expectations(&self) -> Vec<Expectation> {
        let mut implicit = Vec::new();
        for cluster in &self.clusters {
            let keywords = cluster.lab_spec.lab().implicit_invariants.iter().copied();
            let explicit = |keyword| self.expectations_of(keyword, &cluster.name);
            let expects_violation =
                keywords.clone().flat_map(explicit).any(|mention| mention.negated);
            if expects_violation {
                continue;
            }
            let subject = (self.clusters.len() > 1).then_some(cluster.name.as_str());
            let unmentioned = keywords.filter(|keyword| {
                explicit(keyword).all(|mention| mention.quantifier == TemporalQuantifier::Sometimes)
            });
            implicit.extend(unmentioned.map(|keyword| expectation(keyword, subject)));
        }
        implicit
    }

    /// The `expect` lines that assert the invariant of this cluster, or of all clusters.
    fn expectations_of(
        &self,
        invariant: &str,
        cluster: &str,
    ) -> impl Iterator<Item = &Expectation> {
        self.expectations.iter().filter(move |written| match &written.assertion {
            Assertion::Invariant(keyword, subject) => {
                keyword == invariant && subject.as_ref().is_none_or(|name| name == cluster)
            }
            Assertion::Metric { .. } => false,
        })
    }
}

/// The equivalent of `expect keyword(subject)`. Its span is empty, because it has no source text.
fn expectation(keyword: &str, subject: Option<&str>) -> Expectation {
    Expectation {
        span: Span::default(),
        text: subject.map_or_else(|| keyword.into(), |name| format!("{keyword}({name})")),
        negated: false,
        quantifier: TemporalQuantifier::AtEnd,
        assertion: Assertion::Invariant(keyword.into(), subject.map(String::from)),
    }
}
