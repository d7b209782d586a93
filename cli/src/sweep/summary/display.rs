//! Renders the summary of a sweep, which runs one scenario under many seeds, as text or JSON.
//!
//! A seed without failures is *undecided* if its run was truncated (stopped early) or a verdict is
//! unknown, and *untested* if an invariant was never exercised. A *missing* seed is in the sweep's
//! range but has no result.

use std::fmt::Write as _;

use serde_json::{Value, json};

use super::{ExpectationCounts, MAX_LISTED_SEEDS, SeedOutcome, SweepSummary};

const MAX_LISTED_WARNINGS: usize = 20;

impl SweepSummary {
    /// The counts, followed by duplicate and missing seeds.
    #[must_use]
    pub fn render(&self) -> String {
        let (mut text, missing) = (self.render_counts(), self.first_missing_seeds());
        if self.duplicates > 0 {
            let _ = writeln!(text, "  {} duplicate records ignored", self.duplicates);
        }
        if !missing.is_empty() {
            let omitted = self.missing_count() - missing.len() as u64;
            let _ = writeln!(text, "  missing seeds: {}", format_list(&missing, omitted));
        }
        text
    }

    /// The summary as JSON. The `missing` list is capped; `missing_count` is the full count.
    #[must_use]
    pub fn json(&self) -> Value {
        let expectations = self.counts_by_expectation();
        let expectation = |(text, count): (&String, &ExpectationCounts)| {
            let ExpectationCounts { passed, undecided, untested, total } = *count;
            let failed = total - passed - undecided - untested;
            json!({
                "text": text, "total": total, "passed": passed, "failed": failed, "undecided": undecided,
                "untested": untested,
            })
        };
        // Each seed contributes a metric's numeric value and its formatted text.
        let metric = |(name, mut values): (String, Vec<(f64, String)>)| {
            values.sort_by(|(left, _), (right, _)| left.total_cmp(right));
            let at_percentile = |percentile: usize| {
                values.get((values.len().max(1) - 1) * percentile / 100).map(|(value, _)| *value)
            };
            (
                name,
                json!({ "min": at_percentile(0), "median": at_percentile(50), "max": at_percentile(100) }),
            )
        };
        let warning = |((line, message), seed_count): ((u64, String), u64)| json!({ "line": line, "message": message, "seeds": seed_count });
        json!({
            "title": self.title,
            // Despite its name, this field holds only a hash of the scenario's text.
            "text": self.scenario_hash,
            "range": [self.range.start, self.range.end],
            "seeds": self.records_by_seed.len(),
            "duplicates": self.duplicates,
            "passed": self.seeds_where(|record| SeedOutcome::of(record) == SeedOutcome::Passed).len(),
            "failing": self.failing(),
            "undecided": self.undecided(),
            "untested": self.untested(),
            "truncated": self.seeds_stopped_early(),
            "missing_count": self.missing_count(),
            "missing": self.first_missing_seeds(),
            "expectations": expectations.iter().map(expectation).collect::<Vec<_>>(),
            "warnings": self.warnings().into_iter().map(warning).collect::<Vec<_>>(),
            "metrics": self.metrics().into_iter().map(metric).collect::<serde_json::Map<_, _>>(),
        })
    }

    /// Seed counts by outcome and by expectation, then warnings, metric ranges and the seeds that
    /// did not pass.
    #[must_use]
    pub fn render_counts(&self) -> String {
        let mut text = format!("{}: {} seeds", self.title, self.records_by_seed.len());
        let (failing, undecided, untested) = (self.failing(), self.undecided(), self.untested());
        let passed = self.records_by_seed.len() - failing.len() - undecided.len() - untested.len();
        let _ = write!(text, ", {passed} passed, {} failed", failing.len());
        for (seeds, label) in [(&undecided, "undecided"), (&untested, "untested")] {
            if !seeds.is_empty() {
                let _ = write!(text, ", {} {label}", seeds.len());
            }
        }
        text.push('\n');
        let truncated = self.seeds_stopped_early();
        if !truncated.is_empty() {
            let (count, list) = (truncated.len(), format_seeds(&truncated));
            let _ = writeln!(text, "  {count} truncated: {list}");
        }
        for (expectation, ExpectationCounts { passed, undecided, untested, total }) in
            self.counts_by_expectation()
        {
            let _ = write!(text, "  {passed:>8} of {total}  {expectation}");
            for (count, label) in [(undecided, "undecided"), (untested, "untested")] {
                if count > 0 {
                    let _ = write!(text, " ({count} {label})");
                }
            }
            text.push('\n');
        }
        let warnings = self.warnings();
        for ((line, message), seed_count) in warnings.iter().take(MAX_LISTED_WARNINGS) {
            let _ = writeln!(
                text,
                "  warning on line {line} ({seed_count} of {}): {message}",
                self.records_by_seed.len()
            );
        }
        if let omitted @ 1.. = warnings.len().saturating_sub(MAX_LISTED_WARNINGS) {
            let _ = writeln!(text, "  and {omitted} more warnings; --json lists all");
        }
        let mut constant_metrics = 0;
        for (name, mut values) in self.metrics() {
            values.sort_by(|(left, _), (right, _)| left.total_cmp(right));
            let at_percentile = |percentile: usize| &values[(values.len() - 1) * percentile / 100];
            let ((min_value, min_text), (_, median_text), (max_value, max_text)) =
                (at_percentile(0), at_percentile(50), at_percentile(100));
            if min_value < max_value {
                let _ = writeln!(
                    text,
                    "  {name}: min {min_text}, median {median_text}, max {max_text}"
                );
            } else {
                constant_metrics += 1;
            }
        }
        let _ = writeln!(text, "  {constant_metrics} metrics were constant across seeds");
        if !failing.is_empty() {
            let _ = writeln!(text, "  failing seeds: {}", format_seeds(&failing));
        }
        if !undecided.is_empty() {
            let _ = writeln!(text, "  undecided seeds: {}", format_seeds(&undecided));
        }
        if !untested.is_empty() {
            let _ =
                writeln!(text, "  seeds with an untested invariant: {}", format_seeds(&untested));
        }
        text
    }
}

/// Lists up to `MAX_LISTED_SEEDS` seeds, followed by the number omitted.
fn format_seeds(seeds: &[u64]) -> String {
    let listed = &seeds[..seeds.len().min(MAX_LISTED_SEEDS)];
    format_list(listed, (seeds.len() - listed.len()) as u64)
}

fn format_list(seeds: &[u64], omitted: u64) -> String {
    let listed: Vec<String> = seeds.iter().map(u64::to_string).collect();
    let rest = if omitted > 0 { format!(" and {omitted} more") } else { String::new() };
    listed.join(" ") + &rest
}
