//! Checks that each expectation is about something that exists.
//!
//! For example, `expect moved(x) < 20%` is an error if nothing is named `x`, and
//! `expect election-safety` gets a warning if no cluster checks that invariant. The terms are
//! defined in [`crate::scenario`].

use super::{MAX_SUGGESTIONS, unknown_name_error};
use crate::client;
use crate::scenario::ast::{Assertion, Expectation, Expected, MetricName, Scenario};
use crate::scenario::diagnostics::{SourceLocation, report};
use crate::scenario::parse::MAX_DIAGNOSTICS;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::{Diagnostic, Line, Span, contains_keyword, nearest};

/// Checks the subjects, metrics and invariants of expectations. `known` holds the valid subjects
/// other than clusters and declared objects, such as nodes and sessions.
pub(super) fn check_expectations(
    scenario: &Scenario,
    lines: &[Line<'_>],
    known: &BTreeSet<String>,
    diagnostics: &mut Vec<Diagnostic>,
) {
    // An object that a lab's declaration introduces, such as a table, can be a subject too.
    let clusters_and_objects: Vec<&str> =
        scenario.cluster_names().chain(scenario.declared_names()).collect();
    // A lone cluster may be unnamed.
    let suggestion_candidates: Vec<&str> =
        clusters_and_objects.iter().copied().filter(|name| !name.is_empty()).collect();
    for expectation in &scenario.expectations {
        let warning = match &expectation.assertion {
            Assertion::Metric { metric, .. } => inapplicable_metric_warning(scenario, metric),
            Assertion::Invariant(invariant, subject) => {
                inapplicable_invariant_warning(scenario, invariant, subject.as_deref(), known)
            }
        };
        if let Some(message) = warning {
            report(
                diagnostics,
                SourceLocation::of_expectation(lines, expectation).warning(message),
            );
        }

        for name in subjects(&expectation.assertion) {
            if clusters_and_objects.contains(&name)
                || known.contains(name)
                || diagnostics.len() >= MAX_DIAGNOSTICS
            {
                continue;
            }
            let Some(location) = subject_location(lines, expectation, name) else { continue };
            let may_suggest = diagnostics.len() < MAX_SUGGESTIONS;
            let candidates = suggestion_candidates.iter().copied();
            let closest = if may_suggest { nearest(name, candidates) } else { None };
            diagnostics.push(unknown_name_error(location, name, closest));
        }
    }
}

/// The names in parentheses on either side of an assertion: `a` and `b` in `moved(a) < moved(b)`.
fn subjects(assertion: &Assertion) -> impl Iterator<Item = &str> {
    let (left, right) = match assertion {
        Assertion::Invariant(_, subject) => (subject.as_deref(), None),
        Assertion::Metric { metric, expected: Expected::Metric(other), .. } => {
            (metric.subject.as_deref(), other.subject.as_deref())
        }
        Assertion::Metric { metric, .. } => (metric.subject.as_deref(), None),
    };
    left.into_iter().chain(right)
}

/// Where an expectation names `subject`, without the parentheses: the `b` of `moved(b)`.
fn subject_location(
    lines: &[Line<'_>],
    expectation: &Expectation,
    subject: &str,
) -> Option<SourceLocation> {
    let Span { start, end } = expectation.span;
    let suffix = format!("({subject})");
    lines.iter().find_map(|line| {
        let mut tokens = line.tokens.iter().filter(|token| (start..end).contains(&token.start));
        let token = tokens.find(|token| token.raw.ends_with(&suffix))?;
        let closing_parenthesis = token.end() - 1;
        Some(SourceLocation {
            line: line.number,
            start: closing_parenthesis - subject.len() as u32,
            end: closing_parenthesis,
        })
    })
}

/// The indexes of the clusters that an expectation is about: all of them if it has no subject, and
/// none if its subject is not a cluster.
fn target_clusters(scenario: &Scenario, subject: Option<&str>) -> Vec<usize> {
    let clusters = scenario.cluster_names().enumerate();
    let targets = clusters.filter(|(_, name)| subject.is_none_or(|subject| subject == *name));
    targets.map(|(index, _)| index).collect()
}

/// A warning if none of the clusters that an expectation is about checks its invariant.
fn inapplicable_invariant_warning(
    scenario: &Scenario,
    invariant: &str,
    subject: Option<&str>,
    known: &BTreeSet<String>,
) -> Option<String> {
    let targets = target_clusters(scenario, subject);
    if scenario.clusters.is_empty()
        || targets.iter().any(|cluster| scenario.has_invariant(*cluster, invariant))
    {
        return None;
    }
    if let Some(subject) = subject
        && targets.is_empty()
    {
        // Unknown names are reported by the caller.
        return known.contains(subject).then(|| {
            format!("expected a cluster, found `{subject}`; invariants apply to whole clusters")
        });
    }
    let clusters = targets.iter().filter_map(|cluster| scenario.cluster(*cluster));
    let mut invariants = clusters.flat_map(|cluster| cluster.lab_spec.lab().invariants);
    let similar = invariants.find(|other| other.keyword.starts_with(invariant));
    let hint =
        similar.map_or_else(String::new, |other| format!("; did you mean `{}`?", other.keyword));
    Some(format!(
        "invariant `{invariant}` does not apply to this kind of cluster, so the expectation will \
         fail{hint}"
    ))
}

/// A warning if none of the clusters that an expectation is about reports its metric.
fn inapplicable_metric_warning(scenario: &Scenario, metric: &MetricName) -> Option<String> {
    let keyword = metric.keyword.as_str();
    let defining_lab = scenario.labs.metric_owner(keyword);
    let depends_on_cluster_kind =
        defining_lab.is_some() || contains_keyword(client::keywords::METRICS, keyword);
    let targets = target_clusters(scenario, metric.subject.as_deref());
    // A computed lab may answer for metrics that it does not define, which only the run can tell.
    let has_metric = |cluster: usize| {
        let is_computed =
            scenario.cluster(cluster).is_some_and(|spec| !spec.lab_spec.lab().simulates_nodes());
        is_computed || scenario.has_metric(cluster, keyword)
    };
    if !depends_on_cluster_kind || targets.is_empty() || targets.into_iter().any(has_metric) {
        return None;
    }
    let required = defining_lab.map_or_else(
        || String::from("a cluster with clients"),
        |lab| format!("a `{}` cluster", lab.keyword()),
    );
    Some(format!("metric `{keyword}` requires {required}"))
}
