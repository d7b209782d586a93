//! Aggregates the results of one scenario over many seeds, counting each seed once.

mod display;

use std::collections::BTreeMap;

use serde_json::Value;

use super::seed::SeedRange;
use crate::scenario::report::{OPEN, UNTESTED};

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
    #[error("seed {seed} has conflicting results (traces {}); run all parts with the same version", hashes.join(" and "))]
    ConflictingSeed { seed: u64, hashes: [String; 2] },
}

#[derive(Debug, Clone, PartialEq)]
pub struct SweepSummary {
    title: String,
    /// Hash of the scenario source, ignoring the seed. Stored under `text` in JSON records.
    digest: String,
    range: SeedRange,
    /// The JSON record of each seed.
    pub(super) seeds: BTreeMap<u64, Value>,
    duplicates: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct ExpectationCounts {
    held: u64,
    undecided: u64,
    untested: u64,
    total: u64,
}

const MAX_EXCERPT_CHARS: usize = 60;

const MAX_LISTED_SEEDS: usize = 20;

impl SweepSummary {
    /// Rejects mixed scenarios and conflicting results for a seed.
    pub fn from_lines<'a>(lines: impl IntoIterator<Item = &'a str>) -> Result<Self, SummaryError> {
        let lines = lines.into_iter().filter(|line| !line.trim().is_empty());
        Self::merge_all(lines.map(|line| Self::parse_line(line.as_bytes())))
    }

    pub(super) fn merge_all(
        lines: impl IntoIterator<Item = Result<Self, SummaryError>>,
    ) -> Result<Self, SummaryError> {
        let mut joined: Option<Self> = None;
        for one in lines {
            match &mut joined {
                None => joined = Some(one?),
                Some(all) => all.merge(one?)?,
            }
        }
        joined.ok_or(SummaryError::Empty)
    }

    pub(super) fn parse_line(line: &[u8]) -> Result<Self, SummaryError> {
        let invalid = || {
            let start: String =
                String::from_utf8_lossy(line).chars().take(MAX_EXCERPT_CHARS).collect();
            SummaryError::InvalidLine(start)
        };
        let value: Value = serde_json::from_slice(line).map_err(|_| invalid())?;
        let number = |value: &Value| value.as_u64().ok_or_else(invalid);
        let word = |name: &str| value[name].as_str().unwrap_or_default().to_owned();
        let range =
            SeedRange { start: number(&value["range"][0])?, end: number(&value["range"][1])? };
        let (title, digest) = (word("title"), word("text"));
        let seeds = BTreeMap::from([(number(&value["seed"])?, value)]);
        Ok(Self { title, digest, range, seeds, duplicates: 0 })
    }

    pub(super) fn merge(&mut self, one: Self) -> Result<(), SummaryError> {
        if one.digest != self.digest {
            return Err(match self.title == one.title {
                true => SummaryError::DifferentVersions { title: one.title },
                false => SummaryError::DifferentScenarios(self.title.clone(), one.title),
            });
        }
        self.range.start = self.range.start.min(one.range.start);
        self.range.end = self.range.end.max(one.range.end);
        for (seed, value) in one.seeds {
            match self.seeds.get(&seed) {
                None => drop(self.seeds.insert(seed, value)),
                Some(before) if same_result(before, &value) => self.duplicates += 1,
                Some(before) => {
                    let hashes = [before, &value].map(|it| it["hash"].to_string());
                    return Err(SummaryError::ConflictingSeed { seed, hashes });
                }
            }
        }
        Ok(())
    }

    /// Number of seeds in the range without a result.
    #[must_use]
    pub fn missing_count(&self) -> u64 {
        let inside = self.seeds.range(self.range.start..self.range.end).count();
        self.range.end - self.range.start - inside as u64
    }

    /// The first `MAX_LISTED_SEEDS` missing seeds.
    #[must_use]
    pub fn missing(&self) -> Vec<u64> {
        let range = self.range.start..self.range.end;
        range.filter(|seed| !self.seeds.contains_key(seed)).take(MAX_LISTED_SEEDS).collect()
    }

    #[must_use]
    pub fn failing(&self) -> Vec<u64> {
        self.seeds_where(|value| SeedOutcome::of(value) == SeedOutcome::Failed)
    }

    #[must_use]
    pub fn undecided(&self) -> Vec<u64> {
        self.seeds_where(|value| SeedOutcome::of(value) == SeedOutcome::Undecided)
    }

    #[must_use]
    pub fn untested(&self) -> Vec<u64> {
        self.seeds_where(|value| SeedOutcome::of(value) == SeedOutcome::Untested)
    }

    fn seeds_where(&self, predicate: impl Fn(&Value) -> bool) -> Vec<u64> {
        self.seeds.iter().filter(|(_, value)| predicate(value)).map(|(seed, _)| *seed).collect()
    }

    /// Seeds whose run stopped early, regardless of outcome.
    #[must_use]
    pub fn truncated(&self) -> Vec<u64> {
        self.seeds_where(is_truncated)
    }

    /// Ignores missing seeds.
    #[must_use]
    pub fn all_passed(&self) -> bool {
        self.seeds.values().all(|value| SeedOutcome::of(value) == SeedOutcome::Passed)
    }

    fn expectations(&self) -> BTreeMap<String, ExpectationCounts> {
        let mut found: BTreeMap<String, ExpectationCounts> = BTreeMap::new();
        for verdict in self.seeds.values().flat_map(|value| value["verdicts"].as_array()).flatten()
        {
            let text = verdict["text"].as_str().unwrap_or_default().to_owned();
            let entry = found.entry(text).or_default();
            entry.held += u64::from(verdict["holds"] == true);
            entry.undecided += u64::from(is_undecided(verdict));
            entry.untested += u64::from(verdict["outcome"] == UNTESTED);
            entry.total += 1;
        }
        found
    }

    /// The number of seeds that raised each warning, keyed by line number and message.
    fn remarks(&self) -> BTreeMap<(u64, String), u64> {
        let mut found = BTreeMap::new();
        for line in self.seeds.values() {
            for remark in line["remarks"].as_array().into_iter().flatten() {
                let message = remark["message"].as_str().unwrap_or_default().to_owned();
                let line_number = remark["line"].as_u64().unwrap_or_default();
                *found.entry((line_number, message)).or_default() += 1;
            }
        }
        found
    }

    /// Each metric's values, raw and formatted.
    fn metrics(&self) -> BTreeMap<String, Vec<(f64, String)>> {
        let mut found: BTreeMap<String, Vec<(f64, String)>> = BTreeMap::new();
        for line in self.seeds.values() {
            for (name, value) in line["metrics"].as_object().into_iter().flatten() {
                let shown = line["shown"][name].as_str().map(str::to_owned);
                let shown = shown.unwrap_or_else(|| value.to_string());
                let value = value.as_f64().map(|value| (value, shown));
                found.entry(name.clone()).or_default().extend(value);
            }
        }
        found
    }
}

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
    fn of(seed: &Value) -> Self {
        let verdicts = || seed["verdicts"].as_array().into_iter().flatten();
        let untested = |verdict: &Value| verdict["outcome"] == UNTESTED;
        let fails = |verdict: &Value| {
            verdict["holds"] == false && !untested(verdict) && !is_undecided(verdict)
        };
        match seed["holds"] == true {
            true => Self::Passed,
            false if verdicts().any(fails) => Self::Failed,
            false if is_truncated(seed) || verdicts().any(is_undecided) => Self::Undecided,
            false if verdicts().any(untested) => Self::Untested,
            // No verdict explains the failure.
            false => Self::Failed,
        }
    }
}

fn is_truncated(seed: &Value) -> bool {
    seed["truncated"].is_string()
}

fn is_undecided(verdict: &Value) -> bool {
    verdict["holds"].is_null() || verdict["outcome"] == OPEN
}

/// Ignores `range`, which may differ between sweeps.
fn same_result(one: &Value, other: &Value) -> bool {
    let without_range = |value: &Value| {
        let mut value = value.clone();
        value["range"] = Value::Null;
        value
    };
    without_range(one) == without_range(other)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::error::describe;
    use serde_json::json;

    /// A minimal `sweep --json` record for one seed.
    pub(in crate::sweep) fn line(seed: u64, holds: bool) -> String {
        json!({
            "title": "t", "text": "a1", "range": [1, 5], "seed": seed, "holds": holds,
            "verdicts": [{ "text": "expect lost = 0", "holds": holds }], "metrics": { "lost": seed },
        })
        .to_string()
    }

    #[test]
    fn merges_parts_and_reports_missing_seeds() {
        let lines = [line(1, true), line(4, false), line(2, true)];
        let summary = SweepSummary::from_lines(lines.iter().map(String::as_str)).unwrap();
        assert_eq!((summary.failing(), summary.missing()), (vec![4], vec![3]));
        assert!(summary.render().contains("2 of 3  expect lost = 0"), "{}", summary.render());
        assert!(
            summary.render().contains("lost: min 1, median 2, max 4"),
            "{}",
            summary.render()
        );
    }

    #[test]
    fn untested_invariant_neither_passes_nor_fails() {
        let untested = |seed, other: &str| {
            json!({
                "title": "t", "text": "a1", "range": [1, 5], "seed": seed, "holds": false, "truncated": null,
                "verdicts": [
                    { "text": "expect lost = 0", "holds": other == "holds", "outcome": other },
                    { "text": "expect fresh", "holds": false, "outcome": "untested" },
                ],
            })
            .to_string()
        };
        let lines = [line(1, true), untested(2, "holds"), untested(3, "fails"), line(4, true)];
        let summary = SweepSummary::from_lines(lines.iter().map(String::as_str)).unwrap();
        assert_eq!((summary.failing(), summary.untested()), (vec![3], vec![2]));
        let shown = summary.render();
        assert!(shown.contains("4 seeds, 2 passed, 1 failed, 1 untested"), "{shown}");
        assert!(shown.contains("0 of 2  expect fresh (2 untested)"), "{shown}");
        assert!(shown.contains("failing seeds: 3") && shown.contains("untested invariant: 2"), "{shown}");
        assert!(shown.contains("3 of 4  expect lost = 0\n"), "{shown}");
    }

    #[test]
    fn truncated_run_is_undecided() {
        let truncated = line(3, true).replace(r#""holds":true"#, r#""holds":null"#);
        let truncated = truncated.replacen('{', r#"{"truncated":"event limit reached","#, 1);
        let lines = [line(1, true), truncated];
        let summary = SweepSummary::from_lines(lines.iter().map(String::as_str)).unwrap();
        assert_eq!((summary.undecided(), summary.truncated()), (vec![3], vec![3]));
        assert!(summary.failing().is_empty() && !summary.all_passed());
        let shown = summary.render();
        assert!(shown.contains("2 seeds, 1 passed, 0 failed, 1 undecided\n"), "{shown}");
        assert!(shown.contains("1 truncated: 3"), "{shown}");
        assert!(shown.contains("undecided seeds: 3"), "{shown}");
        assert!(shown.contains("1 of 2  expect lost = 0 (1 undecided)"), "{shown}");
    }

    #[test]
    fn serializes_to_json() {
        let lines = [line(1, true), line(3, false)];
        let summary = SweepSummary::from_lines(lines.iter().map(String::as_str)).unwrap();
        let output = summary.json();
        assert_eq!((&output["seeds"], &output["held"]), (&json!(2), &json!(1)));
        assert_eq!((&output["failing"], &output["undecided"]), (&json!([3]), &json!([])));
        assert_eq!((&output["missing"], &output["missing_count"]), (&json!([2, 4]), &json!(2)));
        assert_eq!(output["expectations"][0]["failed"], 1);
        assert_eq!(output["metrics"]["lost"], json!({ "least": 1.0, "median": 1.0, "most": 3.0 }));
    }

    #[test]
    fn rejects_different_scenario_versions() {
        let other = line(2, true).replace("a1", "b2");
        let output =
            describe(&SweepSummary::from_lines([line(1, true).as_str(), &other]).unwrap_err());
        assert_eq!(output, "the results come from two versions of the scenario `t`");
    }

    #[test]
    fn failure_before_truncation_counts() {
        let truncated = line(3, false).replacen('{', r#"{"truncated":"event limit reached","#, 1);
        let open = serde_json::json!({
            "title": "t", "text": "a1", "range": [1, 5], "seed": 2, "holds": false,
            "verdicts": [{ "text": "expect linearizable", "holds": false, "outcome": OPEN }],
        });
        let summary = SweepSummary::from_lines([truncated.as_str(), &open.to_string()]).unwrap();
        assert_eq!((summary.failing(), summary.truncated()), (vec![3], vec![3]));
        // An exhausted checker budget is not a failure.
        assert_eq!(summary.undecided(), [2]);
    }

    #[test]
    fn rejects_conflicting_or_invalid_records() {
        let twice = [line(1, true), line(1, false)];
        let output =
            describe(&SweepSummary::from_lines(twice.iter().map(String::as_str)).unwrap_err());
        assert!(output.contains("seed 1 has conflicting results"), "{output}");
        let other = line(2, true).replace("a1", "b2");
        assert!(SweepSummary::from_lines([line(1, true).as_str(), other.as_str()]).is_err());
        assert!(SweepSummary::from_lines(["{}"]).is_err() && SweepSummary::from_lines([]).is_err());
        let output = describe(&SweepSummary::from_lines(["title  Four shards"]).unwrap_err());
        assert!(output.contains("sweep --json`, found `title  Four shards"), "{output}");
    }
}
