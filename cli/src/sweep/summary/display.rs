//! Renders a sweep summary as text or JSON.

use std::fmt::Write as _;

use serde_json::{Value, json};

use super::{ExpectationCounts, MAX_LISTED_SEEDS, SeedOutcome, SweepSummary};

const MAX_LISTED_REMARKS: usize = 20;

impl SweepSummary {
    /// The counts, followed by duplicate and missing seeds.
    #[must_use]
    pub fn render(&self) -> String {
        let (mut text, missing) = (self.render_counts(), self.missing());
        if self.duplicates > 0 {
            let _ = writeln!(text, "  {} duplicate records ignored", self.duplicates);
        }
        if !missing.is_empty() {
            let more = self.missing_count() - missing.len() as u64;
            let _ = writeln!(text, "  missing seeds: {}", format_list(&missing, more));
        }
        text
    }

    /// The summary as JSON. The `missing` list is capped; `missing_count` is the full count.
    #[must_use]
    pub fn json(&self) -> Value {
        let expectations = self.expectations();
        let expectation = |(text, count): (&String, &ExpectationCounts)| {
            let ExpectationCounts { held, undecided, untested, total } = *count;
            let failed = total - held - undecided - untested;
            json!({
                "text": text, "all": total, "held": held, "failed": failed, "undecided": undecided,
                "untested": untested,
            })
        };
        let metric = |(name, mut values): (String, Vec<(f64, String)>)| {
            values.sort_by(|one, two| one.0.total_cmp(&two.0));
            let at = |percentile: usize| {
                values.get((values.len().max(1) - 1) * percentile / 100).map(|it| it.0)
            };
            (name, json!({ "least": at(0), "median": at(50), "most": at(100) }))
        };
        let remark = |((line, message), seeds): ((u64, String), u64)| json!({ "line": line, "message": message, "seeds": seeds });
        json!({
            "title": self.title,
            "text": self.digest,
            "range": [self.range.start, self.range.end],
            "seeds": self.seeds.len(),
            "repeated": self.duplicates,
            "held": self.seeds_where(|value| SeedOutcome::of(value) == SeedOutcome::Passed).len(),
            "failing": self.failing(),
            "undecided": self.undecided(),
            "untested": self.untested(),
            "truncated": self.truncated(),
            "missing_count": self.missing_count(),
            "missing": self.missing(),
            "expectations": expectations.iter().map(expectation).collect::<Vec<_>>(),
            "remarks": self.remarks().into_iter().map(remark).collect::<Vec<_>>(),
            "metrics": self.metrics().into_iter().map(metric).collect::<serde_json::Map<_, _>>(),
        })
    }

    #[must_use]
    pub fn render_counts(&self) -> String {
        let mut text = format!("{}: {} seeds", self.title, self.seeds.len());
        let (failing, undecided, untested) = (self.failing(), self.undecided(), self.untested());
        let held = self.seeds.len() - failing.len() - undecided.len() - untested.len();
        let _ = write!(text, ", {held} passed, {} failed", failing.len());
        for (seeds, word) in
            [(&undecided, "undecided"), (&untested, "untested")]
        {
            if !seeds.is_empty() {
                let _ = write!(text, ", {} {word}", seeds.len());
            }
        }
        text.push('\n');
        let truncated = self.truncated();
        if !truncated.is_empty() {
            let (count, list) = (truncated.len(), format_seeds(&truncated));
            let _ = writeln!(text, "  {count} truncated: {list}");
        }
        for (expectation, ExpectationCounts { held, undecided, untested, total }) in
            self.expectations()
        {
            let _ = write!(text, "  {held:>8} of {total}  {expectation}");
            for (count, word) in [(undecided, "undecided"), (untested, "untested")] {
                if count > 0 {
                    let _ = write!(text, " ({count} {word})");
                }
            }
            text.push('\n');
        }
        let remarks = self.remarks();
        for ((line, message), seeds) in remarks.iter().take(MAX_LISTED_REMARKS) {
            let _ = writeln!(
                text,
                "  warning on line {line} ({seeds} of {}): {message}",
                self.seeds.len()
            );
        }
        if let more @ 1.. = remarks.len().saturating_sub(MAX_LISTED_REMARKS) {
            let _ = writeln!(text, "  and {more} more warnings; --json lists all");
        }
        let mut constant_metrics = 0;
        for (name, mut values) in self.metrics() {
            values.sort_by(|one, two| one.0.total_cmp(&two.0));
            let at = |percentile: usize| &values[(values.len() - 1) * percentile / 100];
            if at(0).0 < at(100).0 {
                let (min, median, max) = (&at(0).1, &at(50).1, &at(100).1);
                let _ = writeln!(text, "  {name}: min {min}, median {median}, max {max}");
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
fn format_seeds(numbers: &[u64]) -> String {
    let first = &numbers[..numbers.len().min(MAX_LISTED_SEEDS)];
    format_list(first, (numbers.len() - first.len()) as u64)
}

fn format_list(numbers: &[u64], more: u64) -> String {
    let first: Vec<String> = numbers.iter().map(u64::to_string).collect();
    let rest = if more > 0 { format!(" and {more} more") } else { String::new() };
    first.join(" ") + &rest
}
