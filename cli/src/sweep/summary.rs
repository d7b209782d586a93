//! Aggregates the results of one scenario over many seeds, counting each seed once.

mod display;

use std::collections::BTreeMap;

use serde_json::Value;

use super::seed::Range;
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
pub struct Summary {
    title: String,
    digest: String,
    range: Range,
    /// The JSON record of each seed.
    pub(super) seeds: BTreeMap<u64, Value>,
    repeated: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct Count {
    held: u64,
    undecided: u64,
    untested: u64,
    all: u64,
}

const LINE_SHOWN: usize = 60;

const SEEDS_SHOWN: usize = 20;

impl Summary {
    /// Rejects mixed scenarios and conflicting results for a seed.
    pub fn join<'a>(lines: impl IntoIterator<Item = &'a str>) -> Result<Self, SummaryError> {
        let lines = lines.into_iter().filter(|line| !line.trim().is_empty());
        Self::sum(lines.map(|line| Self::read(line.as_bytes())))
    }

    pub(super) fn sum(
        lines: impl IntoIterator<Item = Result<Self, SummaryError>>,
    ) -> Result<Self, SummaryError> {
        let mut joined: Option<Self> = None;
        for one in lines {
            match &mut joined {
                None => joined = Some(one?),
                Some(all) => all.take(one?)?,
            }
        }
        joined.ok_or(SummaryError::Empty)
    }

    pub(super) fn read(line: &[u8]) -> Result<Self, SummaryError> {
        let wrong = || {
            let start: String = String::from_utf8_lossy(line).chars().take(LINE_SHOWN).collect();
            SummaryError::InvalidLine(start)
        };
        let value: Value = serde_json::from_slice(line).map_err(|_| wrong())?;
        let number = |value: &Value| value.as_u64().ok_or_else(wrong);
        let word = |name: &str| value[name].as_str().unwrap_or_default().to_owned();
        let range = Range { start: number(&value["range"][0])?, end: number(&value["range"][1])? };
        let (title, digest) = (word("title"), word("text"));
        let seeds = BTreeMap::from([(number(&value["seed"])?, value)]);
        Ok(Self { title, digest, range, seeds, repeated: 0 })
    }

    pub(super) fn take(&mut self, one: Self) -> Result<(), SummaryError> {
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
                Some(before) if same(before, &value) => self.repeated += 1,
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
        range.filter(|seed| !self.seeds.contains_key(seed)).take(SEEDS_SHOWN).collect()
    }

    #[must_use]
    pub fn failing(&self) -> Vec<u64> {
        self.seeds_where(|value| Fate::of(value) == Fate::Failed)
    }

    #[must_use]
    pub fn undecided(&self) -> Vec<u64> {
        self.seeds_where(|value| Fate::of(value) == Fate::Undecided)
    }

    #[must_use]
    pub fn untested(&self) -> Vec<u64> {
        self.seeds_where(|value| Fate::of(value) == Fate::Untested)
    }

    fn seeds_where(&self, is: impl Fn(&Value) -> bool) -> Vec<u64> {
        self.seeds.iter().filter(|(_, value)| is(value)).map(|(seed, _)| *seed).collect()
    }

    /// Seeds whose run stopped early, regardless of outcome.
    #[must_use]
    pub fn truncated(&self) -> Vec<u64> {
        self.seeds_where(is_cut)
    }

    /// Ignores missing seeds.
    #[must_use]
    pub fn held(&self) -> bool {
        self.seeds.values().all(|value| Fate::of(value) == Fate::Held)
    }

    fn expectations(&self) -> BTreeMap<String, Count> {
        let mut found: BTreeMap<String, Count> = BTreeMap::new();
        for verdict in self.seeds.values().flat_map(|value| value["verdicts"].as_array()).flatten()
        {
            let text = verdict["text"].as_str().unwrap_or_default().to_owned();
            let entry = found.entry(text).or_default();
            entry.held += u64::from(verdict["holds"] == true);
            entry.undecided += u64::from(is_open(verdict));
            entry.untested += u64::from(verdict["outcome"] == UNTESTED);
            entry.all += 1;
        }
        found
    }

    /// Seed counts by line number and message.
    fn remarks(&self) -> BTreeMap<(u64, String), u64> {
        let mut found = BTreeMap::new();
        for line in self.seeds.values() {
            for remark in line["remarks"].as_array().into_iter().flatten() {
                let message = remark["message"].as_str().unwrap_or_default().to_owned();
                let place = remark["line"].as_u64().unwrap_or_default();
                *found.entry((place, message)).or_default() += 1;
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
enum Fate {
    Held,
    Failed,
    /// Nothing failed, but the run was truncated or a verdict is unknown.
    Undecided,
    /// Nothing failed, but some invariant was never exercised.
    Untested,
}

impl Fate {
    fn of(seed: &Value) -> Self {
        let verdicts = || seed["verdicts"].as_array().into_iter().flatten();
        let idle = |verdict: &Value| verdict["outcome"] == UNTESTED;
        let fails =
            |verdict: &Value| verdict["holds"] == false && !idle(verdict) && !is_open(verdict);
        match seed["holds"] == true {
            true => Self::Held,
            false if verdicts().any(fails) => Self::Failed,
            false if is_cut(seed) || verdicts().any(is_open) => Self::Undecided,
            false if verdicts().any(idle) => Self::Untested,
            // No verdict explains the failure.
            false => Self::Failed,
        }
    }
}

fn is_cut(seed: &Value) -> bool {
    seed["truncated"].is_string()
}

fn is_open(verdict: &Value) -> bool {
    verdict["holds"].is_null() || verdict["outcome"] == OPEN
}

/// Ignores `range`, which may differ between sweeps.
fn same(one: &Value, other: &Value) -> bool {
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

    /// The line of a seed.
    pub(in crate::sweep) fn line(seed: u64, holds: bool) -> String {
        json!({
            "title": "t", "text": "a1", "range": [1, 5], "seed": seed, "holds": holds,
            "verdicts": [{ "text": "expect lost = 0", "holds": holds }], "metrics": { "lost": seed },
        })
        .to_string()
    }

    #[test]
    fn parts_join_into_one_summary_that_knows_what_is_missing() {
        let lines = [line(1, true), line(4, false), line(2, true)];
        let summary = Summary::join(lines.iter().map(String::as_str)).unwrap();
        assert_eq!((summary.failing(), summary.missing()), (vec![4], vec![3]));
        assert!(summary.shown().contains("2 of 3  expect lost = 0"), "{}", summary.shown());
        assert!(summary.shown().contains("lost: least 1, median 2, most 4"), "{}", summary.shown());
    }

    #[test]
    fn a_law_without_a_test_is_neither_held_nor_failed() {
        let idle = |seed, other: &str| {
            json!({
                "title": "t", "text": "a1", "range": [1, 5], "seed": seed, "holds": false, "truncated": null,
                "verdicts": [
                    { "text": "expect lost = 0", "holds": other == "holds", "outcome": other },
                    { "text": "expect fresh", "holds": false, "outcome": "untested" },
                ],
            })
            .to_string()
        };
        let lines = [line(1, true), idle(2, "holds"), idle(3, "fails"), line(4, true)];
        let summary = Summary::join(lines.iter().map(String::as_str)).unwrap();
        assert_eq!((summary.failing(), summary.untested()), (vec![3], vec![2]));
        let shown = summary.shown();
        assert!(shown.contains("4 seeds, 2 held, 1 did not, 1 put some law to no test"), "{shown}");
        assert!(shown.contains("0 of 2  expect fresh (2 not put to the test)"), "{shown}");
        assert!(shown.contains("failing seeds: 3") && shown.contains("to no test: 2"), "{shown}");
        assert!(shown.contains("3 of 4  expect lost = 0\n"), "{shown}");
    }

    #[test]
    fn a_run_that_was_cut_is_told_and_held_nothing() {
        let cut = line(3, true).replace(r#""holds":true"#, r#""holds":null"#);
        let cut = cut.replacen('{', r#"{"truncated":"The run was cut.","#, 1);
        let lines = [line(1, true), cut];
        let summary = Summary::join(lines.iter().map(String::as_str)).unwrap();
        assert_eq!((summary.undecided(), summary.truncated()), (vec![3], vec![3]));
        assert!(summary.failing().is_empty() && !summary.held());
        let shown = summary.shown();
        assert!(shown.contains("2 seeds, 1 held, 0 did not, 1 were not decided\n"), "{shown}");
        assert!(shown.contains("1 were cut before their end: 3"), "{shown}");
        assert!(shown.contains("seeds that were not decided: 3"), "{shown}");
        assert!(shown.contains("1 of 2  expect lost = 0 (1 not decided)"), "{shown}");
    }

    #[test]
    fn a_summary_is_had_as_json_too() {
        let lines = [line(1, true), line(3, false)];
        let summary = Summary::join(lines.iter().map(String::as_str)).unwrap();
        let told = summary.json();
        assert_eq!((&told["seeds"], &told["held"]), (&json!(2), &json!(1)));
        assert_eq!((&told["failing"], &told["undecided"]), (&json!([3]), &json!([])));
        assert_eq!((&told["missing"], &told["missing_count"]), (&json!([2, 4]), &json!(2)));
        assert_eq!(told["expectations"][0]["failed"], 1);
        assert_eq!(told["metrics"]["lost"], json!({ "least": 1.0, "median": 1.0, "most": 3.0 }));
    }

    #[test]
    fn parts_of_two_texts_with_one_title_are_refused_as_such() {
        let other = line(2, true).replace("a1", "b2");
        let told = describe(&Summary::join([line(1, true).as_str(), &other]).unwrap_err());
        assert_eq!(told, "the results come from two versions of the scenario `t`");
    }

    #[test]
    fn what_failed_before_a_run_was_cut_has_failed() {
        let cut = line(3, false).replacen('{', r#"{"truncated":"The run was cut.","#, 1);
        let open = serde_json::json!({
            "title": "t", "text": "a1", "range": [1, 5], "seed": 2, "holds": false,
            "verdicts": [{ "text": "expect linearizable", "holds": false, "outcome": OPEN }],
        });
        let summary = Summary::join([cut.as_str(), &open.to_string()]).unwrap();
        assert_eq!((summary.failing(), summary.truncated()), (vec![3], vec![3]));
        // An exhausted checker budget is not a failure.
        assert_eq!(summary.undecided(), [2]);
    }

    #[test]
    fn a_seed_that_came_to_two_ends_and_a_second_scenario_are_refused() {
        let twice = [line(1, true), line(1, false)];
        let told = describe(&Summary::join(twice.iter().map(String::as_str)).unwrap_err());
        assert!(told.contains("seed 1 has conflicting results"), "{told}");
        let other = line(2, true).replace("a1", "b2");
        assert!(Summary::join([line(1, true).as_str(), other.as_str()]).is_err());
        assert!(Summary::join(["{}"]).is_err() && Summary::join([]).is_err());
        let told = describe(&Summary::join(["title  Four shards"]).unwrap_err());
        assert!(told.contains("sweep --json`, found `title  Four shards"), "{told}");
    }
}
