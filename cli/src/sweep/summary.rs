//! Aggregates the results of one scenario over many seeds, counting each seed once.
//!
//! The input is the output of `shardlab sweep --json`, which has one JSON record per seed. Each
//! record becomes a summary of one seed, and summaries are then merged. Runs are deterministic, so
//! a second record of a seed must equal the first. If it does not, two versions of the simulator
//! were mixed.
//!
//! These fields of a record matter here:
//!
//! | Field | Meaning |
//! | --- | --- |
//! | `text` | A hash of the scenario without its seed, and of its key files |
//! | `range` | The seeds of the whole sweep, from which the missing ones follow |
//! | `holds` | Whether the run passed |
//! | `verdicts` | The `text`, `holds` (null if unknown) and `outcome` of each `expect` line |
//! | `truncated` | The reason why the run stopped early, or null |
//! | `hash` | A hash of the run's events |
//!
//! An untested or undecided verdict is neither a pass nor a failure, so each is counted separately.
//!
//! The crate root defines *verdict*, *untested* and *undecided*.

mod display;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::seed::SeedRange;
use crate::scenario::report::{UNDECIDED, UNTESTED};

/// Sweep results could not be combined.
#[derive(Debug, thiserror::Error)]
pub enum SummaryError {
    #[error("no results to merge")]
    Empty,
    #[error("expected a line of `shardlab sweep --json`, found `{0}`")]
    InvalidLine(String),
    #[error("the results come from two versions of the scenario `{title}`")]
    DifferentVersions { title: String },
    #[error("the results come from two scenarios, `{0}` and `{1}`")]
    DifferentScenarios(String, String),
    #[error(
        "seed {seed} has conflicting results (traces {}); run all parts with the same version",
        hashes.join(" and ")
    )]
    ConflictingSeed { seed: u64, hashes: [String; 2] },
}

/// The records of some or all seeds of one sweep.
#[derive(Debug, Clone, PartialEq)]
pub struct SweepSummary {
    title: String,
    /// Hash of the scenario source, ignoring the seed. Stored under `text` in JSON records.
    scenario_hash: String,
    /// The seeds that the whole sweep should cover; the end is exclusive.
    range: SeedRange,
    /// The JSON record of each seed.
    pub(super) records_by_seed: BTreeMap<u64, Value>,
    /// Number of records that repeated a seed with an identical result.
    duplicates: u64,
}

/// The verdicts of one `expect` line over all seeds. Those that are not counted separately failed.
#[derive(Debug, Clone, Copy, Default)]
struct ExpectationCounts {
    passed: u64,
    undecided: u64,
    untested: u64,
    total: u64,
}

/// A warning, which many seeds may raise.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Warning {
    line: u64,
    message: String,
}

/// The value of a metric in one seed.
struct MetricSample {
    value: f64,
    /// The value with its unit, for display.
    formatted: String,
}

/// How much of an invalid line is quoted in the error.
const MAX_EXCERPT_CHARS: usize = 60;

const MAX_LISTED_SEEDS: usize = 20;

impl SweepSummary {
    /// Rejects mixed scenarios and conflicting results for a seed.
    pub fn from_lines<'a>(lines: impl IntoIterator<Item = &'a str>) -> Result<Self, SummaryError> {
        let lines = lines.into_iter().filter(|line| !line.trim().is_empty());
        Self::merge_all(lines.map(|line| Self::parse_line(line.as_bytes())))
    }

    pub(super) fn merge_all(
        summaries: impl IntoIterator<Item = Result<Self, SummaryError>>,
    ) -> Result<Self, SummaryError> {
        let mut merged: Option<Self> = None;
        for summary in summaries {
            match &mut merged {
                None => merged = Some(summary?),
                Some(accumulated) => accumulated.merge(summary?)?,
            }
        }
        merged.ok_or(SummaryError::Empty)
    }

    /// Parses one record as the summary of a single seed.
    pub(super) fn parse_line(line: &[u8]) -> Result<Self, SummaryError> {
        let invalid = || {
            let excerpt: String =
                String::from_utf8_lossy(line).chars().take(MAX_EXCERPT_CHARS).collect();
            SummaryError::InvalidLine(excerpt)
        };
        let mut value: Value = serde_json::from_slice(line).map_err(|_| invalid())?;
        // Accept the keys that earlier versions wrote.
        for (old, new) in [("remarks", "warnings"), ("shown", "formatted")] {
            if let Some(field) = value.as_object_mut().and_then(|record| record.remove(old)) {
                value[new] = field;
            }
        }
        let number = |value: &Value| value.as_u64().ok_or_else(invalid);
        let string_field = |name: &str| value[name].as_str().unwrap_or_default().to_owned();
        let range =
            SeedRange { start: number(&value["range"][0])?, end: number(&value["range"][1])? };
        if range.start >= range.end {
            return Err(invalid());
        }
        let (title, scenario_hash) = (string_field("title"), string_field("text"));
        let records_by_seed = BTreeMap::from([(number(&value["seed"])?, value)]);
        Ok(Self { title, scenario_hash, range, records_by_seed, duplicates: 0 })
    }

    /// Adds the records of `other`, and widens the range to span both summaries. A seed in a gap
    /// between the two ranges then counts as missing.
    pub(super) fn merge(&mut self, other: Self) -> Result<(), SummaryError> {
        if other.scenario_hash != self.scenario_hash {
            if self.title == other.title {
                return Err(SummaryError::DifferentVersions { title: other.title });
            }
            return Err(SummaryError::DifferentScenarios(self.title.clone(), other.title));
        }
        self.range.start = self.range.start.min(other.range.start);
        self.range.end = self.range.end.max(other.range.end);
        for (seed, value) in other.records_by_seed {
            match self.records_by_seed.get(&seed) {
                None => {
                    self.records_by_seed.insert(seed, value);
                }
                Some(existing) if same_result(existing, &value) => self.duplicates += 1,
                Some(existing) => {
                    let hashes = [existing, &value].map(|record| record["hash"].to_string());
                    return Err(SummaryError::ConflictingSeed { seed, hashes });
                }
            }
        }
        Ok(())
    }

    /// Number of seeds in the range without a result.
    #[must_use]
    pub fn missing_count(&self) -> u64 {
        let present = self.records_by_seed.range(self.range.start..self.range.end).count();
        self.range.end - self.range.start - present as u64
    }

    /// The first `MAX_LISTED_SEEDS` missing seeds.
    #[must_use]
    pub fn first_missing_seeds(&self) -> Vec<u64> {
        let range = self.range.start..self.range.end;
        range
            .filter(|seed| !self.records_by_seed.contains_key(seed))
            .take(MAX_LISTED_SEEDS)
            .collect()
    }

    /// The seeds with a violated expectation.
    #[must_use]
    pub fn failing(&self) -> Vec<u64> {
        self.seeds_where(|value| SeedOutcome::from_record(value) == SeedOutcome::Failed)
    }

    /// The seeds without a failure whose run was truncated or has an undecided verdict.
    #[must_use]
    pub fn undecided(&self) -> Vec<u64> {
        self.seeds_where(|value| SeedOutcome::from_record(value) == SeedOutcome::Undecided)
    }

    /// The seeds that would have passed, had they exercised every invariant.
    #[must_use]
    pub fn untested(&self) -> Vec<u64> {
        self.seeds_where(|value| SeedOutcome::from_record(value) == SeedOutcome::Untested)
    }

    fn seeds_where(&self, predicate: impl Fn(&Value) -> bool) -> Vec<u64> {
        self.records_by_seed
            .iter()
            .filter(|(_, value)| predicate(value))
            .map(|(seed, _)| *seed)
            .collect()
    }

    /// Seeds whose run stopped early, regardless of outcome.
    #[must_use]
    pub fn seeds_stopped_early(&self) -> Vec<u64> {
        self.seeds_where(is_truncated)
    }

    /// Whether every seed that has a record passed. Seeds may still be missing.
    #[must_use]
    pub fn all_recorded_passed(&self) -> bool {
        self.records_by_seed
            .values()
            .all(|value| SeedOutcome::from_record(value) == SeedOutcome::Passed)
    }

    fn counts_by_expectation(&self) -> BTreeMap<String, ExpectationCounts> {
        let mut counts: BTreeMap<String, ExpectationCounts> = BTreeMap::new();
        for verdict in self.records_by_seed.values().flat_map(distinct_verdicts) {
            let text = verdict["text"].as_str().unwrap_or_default().to_owned();
            let entry = counts.entry(text).or_default();
            entry.passed += u64::from(verdict["holds"] == true);
            entry.undecided += u64::from(is_undecided(verdict));
            entry.untested += u64::from(verdict["outcome"] == UNTESTED);
            entry.total += 1;
        }
        counts
    }

    /// The number of seeds that raised each warning.
    fn warnings(&self) -> BTreeMap<Warning, u64> {
        let mut counts = BTreeMap::new();
        for record in self.records_by_seed.values() {
            // A line that runs repeatedly may raise the same warning several times in one seed.
            let mut distinct = BTreeSet::new();
            for warning in record["warnings"].as_array().into_iter().flatten() {
                let message = warning["message"].as_str().unwrap_or_default().to_owned();
                let line = warning["line"].as_u64().unwrap_or_default();
                distinct.insert(Warning { line, message });
            }
            for warning in distinct {
                *counts.entry(warning).or_default() += 1;
            }
        }
        counts
    }

    /// For each metric, its values in ascending order. A run omits a metric that it could not
    /// measure, and some metrics when they are zero, so there may be fewer values than seeds.
    fn metrics(&self) -> BTreeMap<String, Vec<MetricSample>> {
        let mut metrics: BTreeMap<String, Vec<MetricSample>> = BTreeMap::new();
        for record in self.records_by_seed.values() {
            for (name, value) in record["metrics"].as_object().into_iter().flatten() {
                let formatted = record["formatted"][name].as_str().map(str::to_owned);
                let formatted = formatted.unwrap_or_else(|| value.to_string());
                let sample = value.as_f64().map(|value| MetricSample { value, formatted });
                metrics.entry(name.clone()).or_default().extend(sample);
            }
        }
        for samples in metrics.values_mut() {
            samples.sort_by(|left, right| left.value.total_cmp(&right.value));
        }
        metrics
    }
}

/// The overall result of one seed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SeedOutcome {
    Passed,
    Failed,
    /// Nothing failed, but the run was truncated or a verdict is unknown.
    Undecided,
    /// Nothing failed, but some invariant was never exercised.
    Untested,
}

impl SeedOutcome {
    /// The worst verdict decides: a failure outranks an undecided verdict, which outranks an
    /// untested one.
    fn from_record(record: &Value) -> Self {
        let verdicts = || record["verdicts"].as_array().into_iter().flatten();
        let untested = |verdict: &Value| verdict["outcome"] == UNTESTED;
        // `holds` can also be false for an untested or undecided verdict, which violates nothing.
        let fails = |verdict: &Value| {
            verdict["holds"] == false && !untested(verdict) && !is_undecided(verdict)
        };
        if record["holds"] == true {
            Self::Passed
        } else if verdicts().any(fails) {
            Self::Failed
        } else if is_truncated(record) || verdicts().any(is_undecided) {
            Self::Undecided
        } else if verdicts().any(untested) {
            Self::Untested
        } else {
            // No verdict explains why the run did not pass.
            Self::Failed
        }
    }
}

/// A scenario may repeat an `expect` line, and a seed must still count only once for it.
fn distinct_verdicts(record: &Value) -> Vec<&Value> {
    let mut seen = BTreeSet::new();
    let verdicts = record["verdicts"].as_array().into_iter().flatten();
    verdicts.filter(|verdict| seen.insert(verdict["text"].to_string())).collect()
}

fn is_truncated(record: &Value) -> bool {
    record["truncated"].is_string()
}

/// An untested verdict may have a null `holds` too. It counts only as untested, as it does in the
/// report of a single run.
fn is_undecided(verdict: &Value) -> bool {
    let is_unknown = verdict["holds"].is_null() || verdict["outcome"] == UNDECIDED;
    is_unknown && verdict["outcome"] != UNTESTED
}

/// Ignores `range`, which may differ between sweeps.
fn same_result(left: &Value, right: &Value) -> bool {
    let without_range = |value: &Value| {
        let mut value = value.clone();
        value["range"] = Value::Null;
        value
    };
    without_range(left) == without_range(right)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::error::format_chain;
    use serde_json::json;

    /// A minimal record for one seed of a sweep over seeds 1 to 4. The scenario's hash is "a1".
    pub(in crate::sweep) fn seed_record(seed: u64, holds: bool) -> String {
        json!({
            "title": "t", "text": "a1", "range": [1, 5], "seed": seed, "holds": holds,
            "verdicts": [{ "text": "expect lost = 0", "holds": holds }], "metrics": { "lost": seed },
        })
        .to_string()
    }

    #[test]
    fn merges_parts_and_reports_missing_seeds() {
        let lines = [seed_record(1, true), seed_record(4, false), seed_record(2, true)];
        let summary = SweepSummary::from_lines(lines.iter().map(String::as_str)).unwrap();
        assert_eq!((summary.failing(), summary.first_missing_seeds()), (vec![4], vec![3]));
        assert!(summary.render().contains("2 of 3  expect lost = 0"), "{}", summary.render());
        assert!(summary.render().contains("lost: min 1, median 2, max 4"), "{}", summary.render());
    }

    #[test]
    fn repeated_expectation_counts_once_per_seed() {
        let verdict = json!({ "text": "expect lost = 0", "holds": true });
        let mut record: Value = serde_json::from_str(&seed_record(1, true)).unwrap();
        record["verdicts"] = json!([verdict, verdict]);
        let summary = SweepSummary::from_lines([record.to_string().as_str()]).unwrap();
        assert!(summary.render().contains("1 of 1  expect lost = 0"), "{}", summary.render());
    }

    #[test]
    fn untested_invariant_neither_passes_nor_fails() {
        let record_with_untested = |seed, other_outcome: &str| {
            json!({
                "title": "t", "text": "a1", "range": [1, 5], "seed": seed, "holds": false,
                "truncated": null,
                "verdicts": [
                    {
                        "text": "expect lost = 0",
                        "holds": other_outcome == "holds",
                        "outcome": other_outcome,
                    },
                    { "text": "expect fresh", "holds": false, "outcome": "untested" },
                ],
            })
            .to_string()
        };
        let lines = [
            seed_record(1, true),
            record_with_untested(2, "holds"),
            record_with_untested(3, "fails"),
            seed_record(4, true),
        ];
        let summary = SweepSummary::from_lines(lines.iter().map(String::as_str)).unwrap();
        assert_eq!((summary.failing(), summary.untested()), (vec![3], vec![2]));
        let formatted = summary.render();
        assert!(formatted.contains("4 seeds, 2 passed, 1 failed, 1 untested"), "{formatted}");
        assert!(formatted.contains("0 of 2  expect fresh (2 untested)"), "{formatted}");
        assert!(
            formatted.contains("failing seeds: 3") && formatted.contains("untested invariant: 2"),
            "{formatted}"
        );
        assert!(formatted.contains("3 of 4  expect lost = 0\n"), "{formatted}");
    }

    #[test]
    fn untested_verdict_without_a_result_counts_once() {
        let mut record: Value = serde_json::from_str(&seed_record(1, false)).unwrap();
        record["verdicts"] = json!([{ "text": "fresh", "holds": null, "outcome": UNTESTED }]);
        let summary = SweepSummary::from_lines([record.to_string().as_str()]).unwrap();
        let output = summary.json();
        let counts = &output["expectations"][0];
        assert_eq!(counts["untested"], 1);
        assert_eq!(counts["undecided"], 0);
        assert_eq!(counts["failed"], 0);
    }

    #[test]
    fn truncated_run_is_undecided() {
        let truncated = seed_record(3, true).replace(r#""holds":true"#, r#""holds":null"#);
        let truncated = truncated.replacen('{', r#"{"truncated":"event limit reached","#, 1);
        let lines = [seed_record(1, true), truncated];
        let summary = SweepSummary::from_lines(lines.iter().map(String::as_str)).unwrap();
        assert_eq!((summary.undecided(), summary.seeds_stopped_early()), (vec![3], vec![3]));
        assert!(summary.failing().is_empty() && !summary.all_recorded_passed());
        let formatted = summary.render();
        assert!(formatted.contains("2 seeds, 1 passed, 0 failed, 1 undecided\n"), "{formatted}");
        assert!(formatted.contains("1 truncated: 3"), "{formatted}");
        assert!(formatted.contains("undecided seeds: 3"), "{formatted}");
        assert!(formatted.contains("1 of 2  expect lost = 0 (1 undecided)"), "{formatted}");
    }

    #[test]
    fn rejects_a_reversed_seed_range() {
        let record = seed_record(1, true).replace("[1,5]", "[5,1]");
        let result = SweepSummary::from_lines([record.as_str()]);
        assert!(matches!(result, Err(SummaryError::InvalidLine(_))), "{result:?}");
    }

    #[test]
    fn serializes_to_json() {
        let lines = [seed_record(1, true), seed_record(3, false)];
        let summary = SweepSummary::from_lines(lines.iter().map(String::as_str)).unwrap();
        let output = summary.json();
        assert_eq!((&output["seeds"], &output["passed"]), (&json!(2), &json!(1)));
        assert_eq!((&output["failing"], &output["undecided"]), (&json!([3]), &json!([])));
        assert_eq!((&output["missing"], &output["missing_count"]), (&json!([2, 4]), &json!(2)));
        assert_eq!(output["expectations"][0]["failed"], 1);
        assert_eq!(
            output["metrics"]["lost"],
            json!({ "min": 1.0, "median": 1.0, "max": 3.0, "seeds": 2 })
        );
    }

    #[test]
    fn rejects_different_scenario_versions() {
        let other = seed_record(2, true).replace("a1", "b2");
        let output = format_chain(
            &SweepSummary::from_lines([seed_record(1, true).as_str(), &other]).unwrap_err(),
        );
        assert_eq!(output, "the results come from two versions of the scenario `t`");
    }

    #[test]
    fn truncated_run_can_fail_but_undecided_verdict_is_not_a_failure() {
        let truncated =
            seed_record(3, false).replacen('{', r#"{"truncated":"event limit reached","#, 1);
        let undecided = serde_json::json!({
            "title": "t", "text": "a1", "range": [1, 5], "seed": 2, "holds": false,
            "verdicts": [{ "text": "expect linearizable", "holds": false, "outcome": UNDECIDED }],
        });
        let summary =
            SweepSummary::from_lines([truncated.as_str(), &undecided.to_string()]).unwrap();
        assert_eq!((summary.failing(), summary.seeds_stopped_early()), (vec![3], vec![3]));
        // Seed 2 has `holds: false`, but only because its checker gave up, which is not a failure.
        assert_eq!(summary.undecided(), [2]);
    }

    #[test]
    fn rejects_conflicting_or_invalid_records() {
        let conflicting = [seed_record(1, true), seed_record(1, false)];
        let output = format_chain(
            &SweepSummary::from_lines(conflicting.iter().map(String::as_str)).unwrap_err(),
        );
        assert!(output.contains("seed 1 has conflicting results"), "{output}");
        let other = seed_record(2, true).replace("a1", "b2");
        assert!(SweepSummary::from_lines([seed_record(1, true).as_str(), other.as_str()]).is_err());
        assert!(SweepSummary::from_lines(["{}"]).is_err() && SweepSummary::from_lines([]).is_err());
        let output = format_chain(&SweepSummary::from_lines(["title  Four shards"]).unwrap_err());
        assert!(output.contains("sweep --json`, found `title  Four shards"), "{output}");
    }

    #[test]
    fn metrics_and_warnings_count_the_seeds_that_report_them() {
        let mut record: Value = serde_json::from_str(&seed_record(1, true)).unwrap();
        record["metrics"]["shed"] = json!(7);
        let warning = json!({ "line": 3, "message": "m" });
        record["warnings"] = json!([warning, warning]);
        let lines = [record.to_string(), seed_record(2, true)];
        let text = SweepSummary::from_lines(lines.iter().map(String::as_str)).unwrap().render();
        assert!(text.contains("max 7 (reported by 1 of 2 seeds)"), "{text}");
        assert!(text.contains("warning on line 3 (1 of 2)"), "{text}");
    }
}
