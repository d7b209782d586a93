//! Metric values and series for display.

use super::number;
use super::run::Run;
use super::{MetricFact, SeriesFact, Session};
use crate::client;
use crate::metric::series::STRETCHES;
use crate::scenario::{self, Claim, Comparison, Expected, MetricName};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

impl MetricFact {
    /// The metric's name in scenario syntax, such as `moved(b)`.
    #[must_use]
    pub fn named(word: &str, of: Option<&str>) -> String {
        of.map_or_else(|| word.to_string(), |of| format!("{word}({of})"))
    }

    /// Whether this is metric `keyword` of `cluster`. An unqualified metric matches any cluster.
    #[must_use]
    pub fn is(&self, word: &str, party: &str) -> bool {
        self.word == word && self.of.as_ref().is_none_or(|of| of == party)
    }
}

impl Session {
    /// All metrics at the playback position.
    #[must_use]
    pub fn metrics(&self) -> Vec<MetricFact> {
        self.numbers(&self.view)
    }

    /// All metrics at the frontier.
    #[must_use]
    pub fn final_metrics(&self) -> Vec<MetricFact> {
        self.numbers(self.timeline.front())
    }

    fn numbers(&self, run: &Run) -> Vec<MetricFact> {
        let source = self.source(run);
        let scenario = &self.script.scenario;
        let several = scenario.parties().count() > 1;
        let mut facts = Vec::new();
        for (word, meaning) in scenario::word::metrics(scenario.labs) {
            // Available only by name: a whole cluster's share is always 100%, and every disk has a
            // queue.
            if matches!(word, "share" | "disk-queue" | "card-queue") {
                continue;
            }
            if number::is_of_tables(word) {
                for table in &scenario.tables {
                    let metric =
                        MetricName { word: word.to_string(), of: Some(table.name.clone()) };
                    if let Some(number) = source.number(&metric) {
                        facts.push(MetricFact {
                            name: MetricFact::named(word, Some(&table.name)),
                            word,
                            of: metric.of,
                            shown: number.shown(),
                            value: number.millionths,
                            meaning,
                        });
                    }
                }
                continue;
            }
            for (at, spec) in scenario.clusters.iter().enumerate() {
                // Labs that store no keys report only their own metrics.
                if !spec.kind.lab().holds_keys && !scenario.has_metric(at, word) {
                    continue;
                }
                let of = several.then(|| spec.name.clone());
                let metric = MetricName { word: word.to_string(), of: of.clone() };
                let Some(number) = source.number(&metric) else { continue };
                if number.millionths == 0 && client::words::IF_ANY.contains(&word) {
                    continue;
                }
                facts.push(MetricFact {
                    name: MetricFact::named(word, of.as_deref()),
                    word,
                    of,
                    shown: number.shown(),
                    value: number.millionths,
                    meaning,
                });
            }
        }
        facts
    }

    /// The series `throughput`, `failed`, `unavailable`, `moved-bytes`, `latency`, `committed`,
    /// `log` or `elections`, optionally for one cluster: `latency(b)`.
    #[must_use]
    pub fn series(&self, name: &str) -> Option<SeriesFact> {
        let (word, of) = match name.strip_suffix(')').and_then(|name| name.split_once('(')) {
            Some((word, of)) => (word, Some(of)),
            None => (name, None),
        };
        let front = self.timeline.front();
        let parties = self.script.scenario.parties();
        let chosen: Vec<_> = parties
            .zip(front.measures.clusters())
            .filter(|(party, _)| of.is_none_or(|of| *party == of))
            .map(|(_, measures)| measures.common.series.stretches())
            .collect();
        let stretch = front.measures.clusters().first()?.common.series.stretch();
        let seconds = stretch.0 as f64 / 1e6;
        let len = chosen.iter().map(|stretches| stretches.len()).max()?;
        // Include the empty buckets after the last event.
        let reached = self.front().0.checked_div(stretch.0).unwrap_or(0) as usize;
        let len = len.max(reached).min(STRETCHES as usize);
        let mut carried = 0.0;
        let mut values = Vec::with_capacity(len);
        for at in 0..len {
            let here = || chosen.iter().filter_map(|stretches| stretches.get(at));
            // Gauges keep their last value.
            let held =
                || chosen.iter().filter_map(|stretches| stretches.get(at).or(stretches.last()));
            values.push(match word {
                "throughput" => here().map(|s| f64::from(s.good)).sum::<f64>() / seconds,
                "failed" => here().map(|s| f64::from(s.bad)).sum::<f64>() / seconds,
                "unavailable" => held().map(|s| f64::from(s.unavailable)).sum(),
                "committed" => held().map(|s| s.committed as f64).sum(),
                "log" => held().map(|s| s.log as f64).fold(0.0, f64::max),
                "elections" => {
                    carried += here().map(|s| f64::from(s.elections)).sum::<f64>();
                    carried
                }
                "moved-bytes" => {
                    carried += here().map(|s| s.moved_bytes as f64).sum::<f64>() / 1e6;
                    carried
                }
                "latency" => {
                    // Unanswered operations have no latency.
                    let count: u32 = here().map(|s| s.good + s.wrong).sum();
                    let sum: u64 = here().map(|s| s.latency_sum).sum();
                    if count == 0 { 0.0 } else { sum as f64 / f64::from(count) / 1e3 }
                }
                _ => return None,
            });
        }
        let unit = match word {
            "throughput" | "failed" => "/s",
            "unavailable" => "keys",
            "committed" | "log" => "entries",
            "elections" => "elections",
            "moved-bytes" => "MB",
            _ => "ms",
        };
        let band = self.band(word, of);
        Some(SeriesFact { name: String::from(name), unit, stretch, values, band })
    }

    /// The range that an expectation allows for a duration metric, in microseconds.
    #[must_use]
    pub fn allowed(&self, word: &str, of: Option<&str>) -> Option<(f64, f64)> {
        self.band(word, of).map(|(low, high)| (low * 1e6, high * 1e6))
    }

    /// The range that an expectation allows for a metric, in the unit of its series.
    fn band(&self, word: &str, of: Option<&str>) -> Option<(f64, f64)> {
        let scale = match word {
            "moved-bytes" => 1e12,
            "latency" => 1e3,
            _ => 1e6,
        };
        let mut expectations = self.script.scenario.expectations.iter();
        expectations.find_map(|expectation| {
            let Claim::Measure { metric, comparison, expected } = &expectation.claim else {
                return None;
            };
            if metric.word != word || metric.of.as_deref() != of {
                return None;
            }
            match (comparison, expected) {
                (Comparison::Within, Expected::Range(low, high)) => {
                    Some((*low as f64 / scale, *high as f64 / scale))
                }
                (Comparison::Less | Comparison::AtMost, Expected::Number(high)) => {
                    Some((0.0, *high as f64 / scale))
                }
                (Comparison::More | Comparison::AtLeast, Expected::Number(low)) => {
                    Some((*low as f64 / scale, f64::INFINITY))
                }
                _ => None,
            }
        })
    }
}
