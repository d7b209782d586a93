//! How a benchmark reports its results to `cargo xtask bench`.
//!
//! Benchmarks run in several programs, but their results end up in one document. A benchmark
//! therefore formats nothing itself. It prints each [`Report`] as a line of JSON, and the task
//! turns those lines into tables and a chart.
//!
//! ```text
//! Measurement::new("Lookup by key", our_micros, "µs")
//!     .against(&Peer::project("SQLite", "3.50.2"), sqlite_micros)
//!     .ratio_at_most(0.5)
//!     .report();
//! ```
//!
//! A *peer* is what a measurement is compared with, and the *ratio* is our value divided by the
//! peer's. Only costs are compared, so a lower ratio is always better.
//!
//! A missed target is an ordinary result, because it depends on the machine. A wrong answer is not:
//! the benchmark must then exit with an error, and its reports are discarded.

use serde::{Deserialize, Serialize};

/// One line of a benchmark's output.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Report {
    Measured(Measurement),
    /// A sentence that says what could not be measured, and why.
    Skipped(String),
}

impl Report {
    fn print(&self) {
        println!("{}", serde_json::to_string(self).expect("a report has only string keys"));
    }
}

/// Reports that a peer or some data is missing. The sentence is published, so it names no path.
pub fn report_skipped(sentence: &str) {
    Report::Skipped(sentence.to_owned()).print();
}

/// One row of a benchmark's table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[must_use = "a measurement must be reported"]
pub struct Measurement {
    pub name: String,
    pub value: f64,
    /// The unit of our value and of the peer's. It is empty for a count or a factor.
    pub unit: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comparison: Option<Comparison>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<Target>,
}

/// A peer's result for the same work.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Comparison {
    pub peer: Peer,
    pub value: f64,
}

/// Another project, or a baseline such as our own native build.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    pub name: String,
    /// Only another project that took part in the run has a version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

impl Peer {
    pub fn project(name: &str, version: &str) -> Self {
        Self { name: name.to_owned(), version: Some(version.to_owned()) }
    }

    pub fn baseline(name: &str) -> Self {
        Self { name: name.to_owned(), version: None }
    }
}

/// The bound that a measurement should keep. The first two are in the measurement's unit.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Target {
    AtMost(f64),
    AtLeast(f64),
    RatioAtMost(f64),
}

impl Measurement {
    /// # Panics
    ///
    /// Panics unless `value` is finite. Anything else means that the benchmark is broken.
    pub fn new(name: impl Into<String>, value: f64, unit: &str) -> Self {
        let name = name.into();
        assert!(value.is_finite(), "`{name}` was not measured");
        Self { name, value, unit: unit.to_owned(), comparison: None, target: None }
    }

    /// # Panics
    ///
    /// Panics unless `value` is finite.
    pub fn against(self, peer: &Peer, value: f64) -> Self {
        assert!(value.is_finite(), "`{}` was not measured for {}", self.name, peer.name);
        Self { comparison: Some(Comparison { peer: peer.clone(), value }), ..self }
    }

    pub fn at_most(self, limit: f64) -> Self {
        Self { target: Some(Target::AtMost(limit)), ..self }
    }

    pub fn at_least(self, limit: f64) -> Self {
        Self { target: Some(Target::AtLeast(limit)), ..self }
    }

    pub fn ratio_at_most(self, limit: f64) -> Self {
        Self { target: Some(Target::RatioAtMost(limit)), ..self }
    }

    pub fn report(self) {
        Report::Measured(self).print();
    }

    /// Our value divided by the peer's, unless there is no peer or its value is zero.
    pub fn ratio(&self) -> Option<f64> {
        let ratio = self.value / self.comparison.as_ref()?.value;
        ratio.is_finite().then_some(ratio)
    }

    /// Whether there is a target that was not met. A ratio that is unknown meets no target.
    pub fn misses_target(&self) -> bool {
        self.target.is_some_and(|target| match target {
            Target::AtMost(limit) => self.value > limit,
            Target::AtLeast(limit) => self.value < limit,
            Target::RatioAtMost(limit) => self.ratio().is_none_or(|ratio| ratio > limit),
        })
    }
}

/// The middle sample, or the greater of the two in the middle.
///
/// # Panics
///
/// Panics if there are no samples.
pub fn median(samples: impl IntoIterator<Item = f64>) -> f64 {
    let mut samples: Vec<f64> = samples.into_iter().collect();
    samples.sort_by(f64::total_cmp);
    samples[samples.len() / 2]
}

/// The geometric mean, in which a short query has as much weight as a long one.
pub fn geometric_mean(samples: impl IntoIterator<Item = f64>) -> f64 {
    let logarithms: Vec<f64> = samples.into_iter().map(f64::ln).collect();
    (logarithms.iter().sum::<f64>() / logarithms.len() as f64).exp()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_bounds_either_the_value_or_the_ratio() {
        let alone = Measurement::new("Lookup", 3.0, "µs");
        let compared = alone.clone().against(&Peer::baseline("Scan"), 6.0);
        assert!(!compared.misses_target());
        assert!(!compared.clone().ratio_at_most(0.5).misses_target());
        assert!(compared.clone().ratio_at_most(0.4).misses_target());
        assert!(compared.clone().at_most(0.5).misses_target());
        assert!(!compared.clone().at_least(3.0).misses_target());
        assert!(compared.at_least(4.0).misses_target());
        assert!(alone.ratio_at_most(0.5).misses_target());
    }

    #[test]
    fn summaries_of_samples() {
        assert_eq!(median([9.0, 1.0, 2.0]), 2.0);
        assert!((geometric_mean([1.0, 100.0]) - 10.0).abs() < 1e-9);
    }
}
