//! Combines the workloads of several files.
//!
//! Adding up all counts would be wrong, because two files may describe the same traffic. A log is
//! added if it covers a new period or has mostly new statements. Any other file is *overlaid* as a
//! second view of the same traffic: each statement gets the higher of its two counts. Statements
//! are matched by `fingerprint`, since tools spell them differently.
//!
//! For example, if Monday's log has 100 calls of a query and Tuesday's has 150, the query has 250
//! calls. If `pg_stat_statements` also reports 9,000, it has 9,000, with the values from the logs.

use super::formats::Contents;
use super::recorder::{Recording, add_counters};
use super::template::fingerprint;
use crate::model::{Template, Workload};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::mem::take;
use shardlab_sql::value::{Type, cast};
use shardlab_sql::{Dialect, Value};

/// Start and end in seconds.
type Period = (f64, f64);

#[derive(Default)]
struct Merger {
    merged: Recording,
    periods: Vec<Period>,
    /// The calls of the added recordings that have timestamps.
    calls_in_periods: u64,
}

pub(super) fn merge(files: &mut [Contents]) -> Workload {
    let mut recordings: Vec<_> =
        files.iter_mut().map(|it| (take(&mut it.recorder.recording), &mut it.source)).collect();
    recordings.retain(|(it, _)| it.calls() > 0);
    // The file with the best values defines the templates.
    recordings.sort_by_cached_key(|(it, _)| {
        (
            !it.is_traced,
            it.first_time.is_empty(),
            it.first_time.clone(),
            Reverse(it.sample.items().count()),
            Reverse(it.calls()),
        )
    });
    let mut merger = Merger::default();
    for (recording, source) in recordings {
        if merger.is_other_traffic(&recording) {
            merger.add(recording);
        } else if merger.overlay(recording) {
            source.summary += "; statements that another file also has are counted once";
        }
    }
    merger.finish()
}

fn seconds(time: &str) -> Option<f64> {
    let is_clock = |it: char| it.is_ascii_digit() || it == ':' || it == '.';
    let text = format!("{} {}", time.get(..10)?, time.get(11..)?.split(|it| !is_clock(it)).next()?);
    match cast(
        &Value::text(&text),
        Type::from_name("timestamp", Dialect::Postgres)?,
        Dialect::Postgres,
    ) {
        Ok(Value::Timestamp(micros)) => Some(micros as f64 / 1e6),
        _ => None,
    }
}

fn period(recording: &Recording) -> Option<Period> {
    seconds(&recording.first_time).zip(seconds(&recording.last_time))
}

fn totals_by_fingerprint(templates: &[Template]) -> BTreeMap<String, Template> {
    let mut totals = BTreeMap::new();
    for it in templates {
        add_counters(
            totals.entry(fingerprint(&it.sql)).or_default(),
            it.calls,
            it.total_ms,
            it.total_rows,
        );
    }
    totals
}

/// Gives `template` its part of the larger of two totals. `own` sums the merged templates that have
/// its fingerprint, and `other` sums those of the overlaid file.
fn rescale(template: &mut Template, own: &Template, other: &Template) {
    let share = template.calls as f64 / own.calls as f64;
    let calls = libm::round(share * own.calls.max(other.calls) as f64);
    let scale = |total: fn(&Template) -> Option<f64>| {
        [other, &*template].into_iter().find_map(|it| Some(total(it)? * calls / it.calls as f64))
    };
    let (ms, rows) = (scale(|it| it.total_ms), scale(|it| Some(it.total_rows? as f64)));
    (template.calls, template.total_ms, template.total_rows) =
        (calls as u64, ms, rows.map(|it| it as u64));
}

impl Merger {
    fn is_other_traffic(&self, other: &Recording) -> bool {
        if self.merged.templates.is_empty() {
            return true;
        }
        let is_other_period = period(other).is_some_and(|it| !self.overlaps(it));
        other.is_traced && (is_other_period || self.shared_calls(other) < other.calls() / 2)
    }

    /// Whether a period shares at least half of the shorter duration with a known one. A smaller
    /// overlap does not count, because rotated logs may overlap slightly.
    fn overlaps(&self, (start, end): Period) -> bool {
        self.periods
            .iter()
            .any(|it| end.min(it.1) - start.max(it.0) >= (end - start).min(it.1 - it.0) / 2.0)
    }

    fn shared_calls(&self, other: &Recording) -> u64 {
        let known = totals_by_fingerprint(&self.merged.templates);
        other
            .templates
            .iter()
            .filter(|it| known.contains_key(&fingerprint(&it.sql)))
            .map(|it| it.calls)
            .sum()
    }

    fn add(&mut self, other: Recording) {
        if let Some(period) = period(&other) {
            self.calls_in_periods += other.calls();
            if !self.overlaps(period) {
                self.periods.push(period);
            }
        }
        self.merged.is_traced |= other.is_traced;
        self.append(other, |_| true);
    }

    /// Merges another view of the same traffic. Returns whether any statement was already known.
    fn overlay(&mut self, mut other: Recording) -> bool {
        let (own, others) = (
            totals_by_fingerprint(&self.merged.templates),
            totals_by_fingerprint(&other.templates),
        );
        for template in &mut self.merged.templates {
            let key = fingerprint(&template.sql);
            if let Some(total) = others.get(&key) {
                rescale(template, &own[&key], total);
            }
        }
        if self.merged.is_traced {
            // Further values would bias the log's sample.
            other.sample = Recording::default().sample;
        }
        self.append(other, |it| !own.contains_key(&fingerprint(&it.sql)));
        others.keys().any(|it| own.contains_key(it))
    }

    /// Adds the wanted templates of `other`, and renumbers its sampled calls to match.
    fn append(&mut self, other: Recording, is_wanted: impl Fn(&Template) -> bool) {
        let offset = self.merged.calls();
        let templates = &mut self.merged.templates;
        let known: BTreeMap<String, usize> =
            templates.iter().map(|it| it.sql.clone()).zip(0..).collect();
        let mut insert = |it: Template| match known.get(&it.sql) {
            Some(&number) => {
                add_counters(&mut templates[number], it.calls, it.total_ms, it.total_rows);
                number
            }
            None => {
                templates.push(it);
                templates.len() - 1
            }
        };
        let numbers: Vec<_> =
            other.templates.into_iter().map(|it| is_wanted(&it).then(|| insert(it))).collect();
        self.merged.sample.append(other.sample, |(position, mut calls)| {
            calls.retain_mut(|call| numbers[call.template].map(|it| call.template = it).is_some());
            (position.saturating_add(offset), calls)
        });
    }

    fn finish(self) -> Workload {
        // Calls that only counters show are assumed to arrive at the rate of the logs.
        let logged: f64 = self.periods.iter().map(|(start, end)| end - start).sum();
        let seconds = (logged >= 1.0)
            .then(|| logged * self.merged.calls() as f64 / self.calls_in_periods as f64);
        let mut sample = self.merged.sample.into_items();
        sample.sort_by_key(|it| it.0);
        let sample: Vec<_> =
            sample.into_iter().map(|it| it.1).filter(|it| !it.is_empty()).collect();
        Workload {
            templates: self.merged.templates,
            is_traced: self.merged.is_traced && !sample.is_empty(),
            sample,
            seconds,
        }
    }
}
