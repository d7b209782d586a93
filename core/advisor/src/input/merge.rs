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
use super::matching::fingerprint;
use super::recorder::{Recording, Usage};
use super::timeline::{Timeline, parse_seconds};
use crate::model::{Template, Workload};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::mem::take;

/// The time from the first to the last call of a log, in seconds.
#[derive(Clone, Copy)]
struct Period {
    start: f64,
    end: f64,
}

impl Period {
    /// Returns `None` if the recording has no readable timestamps.
    fn of(recording: &Recording) -> Option<Self> {
        let times = recording.times.as_ref()?;
        Some(Self { start: parse_seconds(&times.first)?, end: parse_seconds(&times.last)? })
    }

    fn duration(self) -> f64 {
        self.end - self.start
    }

    /// Whether two periods share at least half of the shorter one. A smaller overlap does not
    /// count, because rotated logs may overlap slightly.
    fn mostly_overlaps(self, other: Self) -> bool {
        let shared = self.end.min(other.end) - self.start.max(other.start);
        shared >= self.duration().min(other.duration()) / 2.0
    }
}

/// The traffic that an added log with timestamps accounts for.
struct DatedLog {
    period: Period,
    fingerprints: BTreeSet<String>,
    /// Whether the log's calls and period count towards the rate of the traffic.
    shows_rate: bool,
}

/// The combination of the recordings that have been merged so far.
#[derive(Default)]
struct Merger {
    merged: Recording,
    dated_logs: Vec<DatedLog>,
    /// The calls of the added recordings that show a rate.
    calls_in_periods: u64,
    /// The calls of the added recordings that come from the proxy.
    proxied_calls: u64,
    /// The calls of all added recordings, from which the sample is drawn.
    added_calls: u64,
}

/// Takes the recordings out of `files` and combines them.
pub(super) fn merge(files: &mut [Contents]) -> Workload {
    let mut recordings: Vec<_> = files
        .iter_mut()
        .map(|file| (take(&mut file.recorder.recording), &mut file.source))
        .collect();
    recordings.retain(|(recording, _)| recording.calls() > 0);
    // The first file that has a statement supplies its spelling and its values. Logs therefore come
    // before counters, dated logs come first and in order of time, and larger files break ties.
    // A server's log precedes a proxy's recording, because an overlaid log would lose its rate.
    recordings.sort_by_cached_key(|(recording, _)| {
        (
            !recording.is_traced,
            recording.times.is_none(),
            recording.has_unrepresentative_rate,
            recording.times.as_ref().map(|times| times.first.clone()),
            Reverse(recording.sample.items().count()),
            Reverse(recording.calls()),
            recording.sample.items().map(|transaction| transaction.content_hash).min(),
        )
    });
    let mut merger = Merger::default();
    for (recording, source) in recordings {
        if merger.is_other_traffic(&recording) {
            merger.add(recording);
            continue;
        }
        let shares_statements = merger.overlay(recording);
        if shares_statements {
            source.summary += "; statements that another file also has are counted once";
        }
    }
    merger.finish()
}

fn fingerprints(recording: &Recording) -> BTreeSet<String> {
    recording.templates.iter().map(|template| fingerprint(&template.sql)).collect()
}

/// Sums the counters of the templates that have the same fingerprint. The sums have no SQL.
fn totals_by_fingerprint(templates: &[Template]) -> BTreeMap<String, Template> {
    let mut totals = BTreeMap::new();
    for template in templates {
        let total = totals.entry(fingerprint(&template.sql)).or_default();
        Usage::of(template).add_to(total);
    }
    totals
}

/// Gives `template` its part of the larger of two totals. `own` sums the merged templates that have
/// its fingerprint, and `other` sums those of the overlaid file.
///
/// For example, two templates with 1 and 3 calls get 10 and 30 if the overlaid file reports 40.
fn rescale(template: &mut Template, own: &Template, other: &Template) {
    let share = template.calls as f64 / own.calls as f64;
    let calls = libm::round(share * own.calls.max(other.calls) as f64);
    // Time and rows keep their mean per call, which comes from the overlaid file if it has one.
    let scale = |total: fn(&Template) -> Option<f64>| {
        let scaled = |source: &Template| Some(total(source)? * calls / source.calls as f64);
        scaled(other).or_else(|| scaled(&*template))
    };
    let total_ms = scale(|source| source.total_ms);
    let total_rows = scale(|source| Some(source.total_rows? as f64));
    template.calls = calls as u64;
    template.total_ms = total_ms;
    template.total_rows = total_rows.map(|rows| rows as u64);
}

impl Merger {
    /// Whether `other` shows calls that have not been counted yet, and so must be added.
    fn is_other_traffic(&self, other: &Recording) -> bool {
        if self.merged.templates.is_empty() {
            return true;
        }
        // Counters total all traffic since they were reset, so they may include any earlier file.
        if !other.is_traced {
            return false;
        }
        // Only logs of the same period can have counted these calls, and only if they show the same
        // statements, unlike the log of a second application. An undated log may repeat any other.
        let known: BTreeSet<String> = match Period::of(other) {
            Some(period) => {
                let concurrent =
                    self.dated_logs.iter().filter(|log| log.period.mostly_overlaps(period));
                concurrent.flat_map(|log| &log.fingerprints).cloned().collect()
            }
            None => fingerprints(&self.merged),
        };
        let is_new = |template: &&Template| !known.contains(&fingerprint(&template.sql));
        let new_calls: u64 =
            other.templates.iter().filter(is_new).map(|template| template.calls).sum();
        new_calls > other.calls() / 2
    }

    /// The time that at least one of the added logs with a rate covers.
    fn logged_seconds(&self) -> f64 {
        let logs = self.dated_logs.iter().filter(|log| log.shows_rate);
        let mut periods: Vec<Period> = logs.map(|log| log.period).collect();
        periods.sort_by(|left, right| left.start.total_cmp(&right.start));
        let (mut seconds, mut counted_until) = (0.0, f64::NEG_INFINITY);
        for Period { start, end } in periods {
            seconds += (end - start.max(counted_until)).max(0.0);
            counted_until = counted_until.max(end);
        }
        seconds
    }

    /// Merges further traffic, whose counts add to the present ones.
    fn add(&mut self, other: Recording) {
        if let Some(period) = Period::of(&other) {
            let shows_rate = !other.has_unrepresentative_rate;
            if shows_rate {
                self.calls_in_periods += other.calls();
            }
            self.dated_logs.push(DatedLog {
                period,
                fingerprints: fingerprints(&other),
                shows_rate,
            });
        }
        self.added_calls = self.added_calls.saturating_add(other.calls());
        // Only the proxy's recordings have this flag.
        if other.has_unrepresentative_rate {
            self.proxied_calls += other.calls();
        }
        self.merged.is_traced |= other.is_traced;
        self.merged.has_keyed_pseudonyms |= other.has_keyed_pseudonyms;
        self.append(other, |_| true);
    }

    /// Merges another view of the same traffic. Returns whether any statement was already known.
    fn overlay(&mut self, mut other: Recording) -> bool {
        let own = totals_by_fingerprint(&self.merged.templates);
        let others = totals_by_fingerprint(&other.templates);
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
        self.append(other, |template| !own.contains_key(&fingerprint(&template.sql)));
        others.keys().any(|key| own.contains_key(key))
    }

    /// Adds the wanted templates of `other`, and renumbers its sampled calls to match.
    fn append(&mut self, other: Recording, is_wanted: impl Fn(&Template) -> bool) {
        let templates = &mut self.merged.templates;
        let known: BTreeMap<String, usize> =
            templates.iter().map(|template| template.sql.clone()).zip(0..).collect();
        let mut insert = |template: Template| match known.get(&template.sql) {
            Some(&number) => {
                Usage::of(&template).add_to(&mut templates[number]);
                number
            }
            None => {
                templates.push(template);
                templates.len() - 1
            }
        };
        // The new number of each template of `other`, or `None` if it is not wanted.
        let new_numbers: Vec<Option<usize>> = other
            .templates
            .into_iter()
            .map(|template| is_wanted(&template).then(|| insert(template)))
            .collect();
        self.merged.sample.append(other.sample, |mut transaction| {
            transaction.calls.retain_mut(|call| {
                let Some(number) = new_numbers[call.template] else { return false };
                call.template = number;
                true
            });
            transaction
        });
    }

    fn finish(self) -> Workload {
        // Calls that only counters show are assumed to arrive at the rate of the logs. Less than a
        // second of logs gives no usable rate.
        let logged_seconds = self.logged_seconds();
        let seconds = (logged_seconds >= 1.0)
            .then(|| logged_seconds * self.merged.calls() as f64 / self.calls_in_periods as f64);
        let may_show_tests = self.proxied_calls > self.merged.calls() / 2;
        let mut transactions = self.merged.sample.into_items();
        transactions.retain(|transaction| !transaction.calls.is_empty());
        let Timeline { sample, has_unknown_order } = Timeline::new(transactions);
        Workload {
            templates: self.merged.templates,
            is_traced: self.merged.is_traced && !sample.is_empty(),
            has_keyed_pseudonyms: self.merged.has_keyed_pseudonyms,
            has_unknown_order,
            may_show_tests,
            has_recorded_sample: self.proxied_calls > self.added_calls / 2,
            sample,
            seconds,
        }
    }
}
