//! Renders the summary of a sweep as text or JSON, for `shardlab sweep` and `shardlab merge`.
//!
//! A sweep runs one scenario with many seeds, and keeps a JSON record of each run. A seed that
//! neither passed nor failed is undecided or untested (see [`SeedOutcome`]). A *missing* seed is in
//! the sweep's range but has no record.

use std::fmt::Write as _;

use serde_json::{Value, json};
use shardlab::base::number::pluralize;

use super::{
    ExpectationCounts, MAX_LISTED_SEEDS, MetricSample, SeedOutcome, SweepSummary, Warning,
};

const MAX_LISTED_WARNINGS: usize = 20;

impl SweepSummary {
    /// The counts, followed by duplicate and missing seeds.
    #[must_use]
    pub fn render(&self) -> String {
        let (mut text, missing) = (self.render_counts(), self.first_missing_seeds());
        if self.duplicates > 0 {
            let _ = writeln!(text, "  {} ignored", pluralize(self.duplicates, "duplicate record"));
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
                "text": text, "total": total, "passed": passed, "failed": failed,
                "undecided": undecided, "untested": untested,
            })
        };
        let metric = |(name, samples): (String, Vec<MetricSample>)| {
            let [min, median, max] = [0, 50, 100]
                .map(|percent| percentile(&samples, percent).map(|sample| sample.value));
            (name, json!({ "min": min, "median": median, "max": max, "seeds": samples.len() }))
        };
        let warning = |(warning, seeds): (Warning, u64)| {
            let Warning { line, message } = warning;
            json!({ "line": line, "message": message, "seeds": seeds })
        };
        let passed =
            self.seeds_where(|record| SeedOutcome::from_record(record) == SeedOutcome::Passed);
        json!({
            "title": self.title,
            // Despite its name, this field holds only a hash of the scenario's text.
            "text": self.scenario_hash,
            "range": [self.range.start, self.range.end],
            "seeds": self.records_by_seed.len(),
            "duplicates": self.duplicates,
            "passed": passed.len(),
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
        let mut text = format!("{}: {}", self.title, pluralize(self.records_by_seed.len(), "seed"));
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
            let _ = writeln!(
                text,
                "  {count} truncated: {list}; set an earlier `end` or raise --max-events"
            );
        }
        self.write_expectations(&mut text);
        self.write_warnings(&mut text);
        self.write_metrics(&mut text);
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

    fn write_expectations(&self, text: &mut String) {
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
    }

    fn write_warnings(&self, text: &mut String) {
        let warnings = self.warnings();
        for (Warning { line, message }, seed_count) in warnings.iter().take(MAX_LISTED_WARNINGS) {
            let _ = writeln!(
                text,
                "  warning on line {line} ({seed_count} of {}): {message}",
                self.records_by_seed.len()
            );
        }
        if let omitted @ 1.. = warnings.len().saturating_sub(MAX_LISTED_WARNINGS) {
            let _ =
                writeln!(text, "  and {}; --json lists all", pluralize(omitted, "more warning"));
        }
    }

    /// Lists the range of each metric that differs between seeds, and counts the others.
    fn write_metrics(&self, text: &mut String) {
        let seeds = self.records_by_seed.len();
        let mut constant_metrics = 0_usize;
        for (name, samples) in self.metrics() {
            let is_partial = samples.len() < seeds;
            match [0, 50, 100].map(|percent| percentile(&samples, percent)) {
                [Some(min), Some(median), Some(max)] if min.value < max.value || is_partial => {
                    let [min, median, max] = [min, median, max].map(|sample| &sample.formatted);
                    let _ = write!(text, "  {name}: min {min}, median {median}, max {max}");
                    if is_partial {
                        let _ = write!(text, " (reported by {} of {seeds} seeds)", samples.len());
                    }
                    text.push('\n');
                }
                _ => constant_metrics += 1,
            }
        }
        let _ = writeln!(
            text,
            "  {} stayed constant across seeds",
            pluralize(constant_metrics, "metric")
        );
    }
}

/// Returns `None` if there are no samples.
fn percentile(sorted: &[MetricSample], percent: usize) -> Option<&MetricSample> {
    sorted.get(sorted.len().saturating_sub(1) * percent / 100)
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
