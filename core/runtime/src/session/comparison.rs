//! Measures the difference between the two runs of a [`WhatIf`], and states it in one sentence.
//!
//! Any change reshuffles a run's random latencies, so almost every figure moves a little. Reporting
//! that would teach the wrong lesson. A *figure* is one quantity in both runs, and its difference
//! is *clear* only if it exceeds the noise. With one pair of runs, or *trial*, the noise is a rule
//! of thumb for each quantity. With several seeds it is measured: the ranges must not overlap.
//!
//! For example, a p99 of 80 ms before and 50 ms after the change is clear in one trial. If ten seeds
//! give 45 to 90 ms before and 40 to 70 ms after, there is no clear difference after all.
//!
//! The usual figures may miss the point of a scenario, such as the stale values in a cache. If it
//! names its own results in `evidence` lines, those *claims* are figures too, and lead the sentence.
//!
//! Invariant: both runs are measured over the same period, which begins once both have warmed up.

mod measure;
mod summary;

pub use summary::{ClaimedValue, ClusterSummary, RunSummary};

use self::measure::{COMPLETED, FAILED, MEASURES, Measure, Noise, Source};
use crate::lab::Registry;
use crate::scenario::what_if::WhatIf;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::Time;
use shardlab_base::number::{DisplayUnit, Number};

/// This many trials measure the noise well enough to replace the rules of thumb.
pub const SEED_COUNT: usize = 10;
/// The sentence names at most this many gains, and as many prices.
const MAX_CLAUSES: usize = 2;

/// The earlier and the changed run with one seed.
pub type Trial = [RunSummary; 2];

/// The result of a what-if.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Comparison {
    pub sentence: String,
    /// The things that both runs had in common, such as "Same arrivals and faults."
    pub fairness: String,
    /// The ways in which the runs differ although the user has not asked for it.
    pub caveats: Vec<String>,
    /// The start of the period whose requests count.
    pub from: Time,
    pub figures: Vec<Figure>,
}

/// One quantity in the earlier and the changed run.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Figure {
    /// For example, "p99 latency". If there are several clusters, this names one.
    pub name: String,
    pub before: Spread,
    pub changed: Spread,
    pub effect: Effect,
    #[serde(skip)]
    is_plural: bool,
    /// The metric of the scenario language that measures the same, such as `p99`.
    #[serde(skip)]
    metric: String,
}

/// The values of a quantity in all trials.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Spread {
    pub min: Number,
    pub median: Number,
    pub max: Number,
}

/// What a change did to a figure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Effect {
    Better,
    Worse,
    /// A clear difference in a claim, of which only the scenario's author knows the better direction.
    Different,
    Unclear,
}

impl Effect {
    fn of(is_better: bool) -> Self {
        if is_better { Self::Better } else { Self::Worse }
    }

    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Better => "better",
            Self::Worse => "worse",
            Self::Different => "different",
            Self::Unclear => "no clear difference",
        }
    }
}

impl Spread {
    fn of(mut values: Vec<Number>) -> Option<Self> {
        values.sort_by_key(|value| value.millionths);
        Some(Self { min: *values.first()?, max: *values.last()?, median: values[values.len() / 2] })
    }

    /// The median, followed by the range if the trials differ.
    #[must_use]
    pub fn format(&self) -> String {
        let [min, median, max] = [self.min, self.median, self.max].map(|value| value.format());
        if min == max { median } else { format!("{median} ({min} to {max})") }
    }
}

/// Whether two spreads differ by more than chance. `noise` is the rule of thumb for too few trials.
fn is_clear([before, changed]: [Spread; 2], noise: Noise, trial_count: usize) -> bool {
    let is_apart = before.max.millionths < changed.min.millionths
        || changed.max.millionths < before.min.millionths;
    let noise = if trial_count >= SEED_COUNT { Noise::Percent(2) } else { noise };
    is_apart && noise.is_exceeded([before.median, changed.median])
}

/// A part of the sentence.
struct Clause {
    text: String,
    effect: Effect,
}

impl Figure {
    /// `None` unless every run has the quantity, and at least one has a value other than zero.
    fn new(measure: &Measure, cluster: &str, trials: &[Trial]) -> Option<Self> {
        let mut values = [Vec::new(), Vec::new()];
        for trial in trials {
            let clusters = pair_of(trial, cluster)?;
            for (values, summary) in values.iter_mut().zip(clusters) {
                values.push(match measure.source {
                    Source::Requests(_, read) => read(summary.tail(warm_at(clusters))?)?,
                    _ => *summary.totals.get(measure.name)?,
                });
            }
        }
        let [before, changed] = values.map(Spread::of);
        let (before, changed) = (before?, changed?);
        let is_clear = is_clear([before, changed], measure.noise, trials.len());
        let has_risen = changed.median.millionths > before.median.millionths;
        let effect = Effect::of(has_risen == (measure.name == COMPLETED));
        let is_one_of_several = trials[0][1].clusters.len() > 1;
        (before.max.millionths != 0 || changed.max.millionths != 0).then(|| Self {
            name: if is_one_of_several {
                format!("{} in {cluster}", measure.name)
            } else {
                measure.name.into()
            },
            before,
            changed,
            effect: if is_clear { effect } else { Effect::Unclear },
            is_plural: measure.is_plural,
            metric: measure.source.keyword().into(),
        })
    }

    /// The figure of a claim. `None` unless every run has a value with its label.
    fn of_claim(
        ClaimedValue { label, metric, .. }: &ClaimedValue,
        trials: &[Trial],
    ) -> Option<Self> {
        let spread = |side: usize| {
            Spread::of(trials.iter().map(|trial| trial[side].claim(label)).collect::<Option<_>>()?)
        };
        let (before, changed) = (spread(0)?, spread(1)?);
        let noise = match before.median.unit {
            DisplayUnit::Count => Noise::PoissonUnlessZero,
            _ => Noise::Percent(25),
        };
        let is_clear = is_clear([before, changed], noise, trials.len());
        let effect = if is_clear { Effect::Different } else { Effect::Unclear };
        let (name, metric) = (format!("“{label}”"), metric.clone());
        Some(Self { name, before, changed, effect, is_plural: false, metric })
    }

    fn clause(&self) -> Clause {
        let (before, changed) = (self.before.median, self.changed.median);
        let verb = if changed.millionths > before.millionths { "rise" } else { "fall" };
        let ending = if self.is_plural { "" } else { "s" };
        let (from, to) = (before.format(), changed.format());
        Clause {
            text: format!("{} {verb}{ending} from {from} to {to}", self.name),
            effect: self.effect,
        }
    }
}

/// The cluster of this name in both runs.
fn pair_of<'t>(trial: &'t Trial, name: &str) -> Option<[&'t ClusterSummary; 2]> {
    let [before, changed] =
        trial.each_ref().map(|run| run.clusters.iter().find(|cluster| cluster.name == name));
    Some([before?, changed?])
}

fn warm_at([before, changed]: [&ClusterSummary; 2]) -> Time {
    before.warm_at.max(changed.warm_at).min(before.first_action_at).min(changed.first_action_at)
}

/// A clause for each checker that has found violations in more of one side's runs than the other's.
fn changed_verdicts(trials: &[Trial]) -> Vec<Clause> {
    let mut clauses = Vec::new();
    let mut claims = Vec::from_iter(trials.iter().flatten().flat_map(|run| run.checks.keys()));
    claims.sort();
    claims.dedup();
    for claim in claims {
        let count = |side: usize, holds: bool| {
            trials.iter().filter(|trial| trial[side].checks.get(claim) == Some(&holds)).count()
        };
        let (before, changed) = (count(0, false), count(1, false));
        let news = match trials.len() {
            _ if before == changed => continue,
            // Both sides fail with some seeds, and luck decides with how many.
            all if before.min(changed) > 0 && 2 * before.abs_diff(changed) < all => continue,
            1 if changed > 0 => "now fails".into(),
            // A check that the changed run has not exercised is no pass.
            1 if count(1, true) == 0 => "no longer fails, but is untested".into(),
            1 => "now passes".into(),
            all => format!("fails with {changed} of {all} seeds instead of {before}"),
        };
        let text = format!("the check “{claim}” {news}");
        clauses.push(Clause { text, effect: Effect::of(changed < before) });
    }
    clauses
}

fn join<'c>(clauses: impl Iterator<Item = &'c Clause>) -> String {
    Vec::from_iter(clauses.take(MAX_CLAUSES).map(|clause| clause.text.as_str())).join(" and ")
}

/// Joins the most important clauses, so that a gain never appears without its price.
fn state_difference(verdicts: &[Clause], figures: &[Clause]) -> Option<String> {
    let having = |effect: Effect| move |clause: &&Clause| clause.effect == effect;
    let claims = join(figures.iter().filter(having(Effect::Different)));
    let (main, conjunction, rest) = if claims.is_empty() {
        let all = || verdicts.iter().chain(figures);
        let leading = having(all().next()?.effect);
        (join(all().filter(leading)), "but", join(all().filter(|clause| !leading(clause))))
    } else {
        // A claim may itself be a gain or a price, so nothing is set against it.
        (claims, "while", join(verdicts.iter().chain(figures.iter().filter(having(Effect::Worse)))))
    };
    Some(if rest.is_empty() { main } else { format!("{main}, {conjunction} {rest}") })
}

/// Compares the running totals of two series of buckets. A bucket closes with the first event after
/// its end, and so is off by the requests that this event queues or starts. The next bucket makes up
/// for that, whereas a real difference lasts.
fn are_same_arrivals(before: &[u64], changed: &[u64]) -> bool {
    const TOLERANCE: u64 = 4;
    let mut totals = [0_u64; 2];
    let gaps = Vec::from_iter(before.iter().zip(changed).map(|(before, changed)| {
        totals = [totals[0] + before, totals[1] + changed];
        totals[0].abs_diff(totals[1])
    }));
    let is_lasting = |pair: &[u64]| pair.iter().all(|gap| *gap > TOLERANCE);
    before.len() == changed.len() && !gaps.windows(2).any(is_lasting)
}

/// States what the runs of `trial` had in common. Only the arrivals can be compared here, because
/// a summary has no keys.
fn fairness(trial: &Trial, has_same_faults: bool) -> String {
    let pairs = trial[1].clusters.iter().filter_map(|cluster| pair_of(trial, &cluster.name));
    let (mut has_requests, mut has_arrivals, mut are_same) = (false, false, true);
    for pair in pairs {
        let [before, changed] = pair.map(|cluster| cluster.arrivals(warm_at(pair)));
        has_requests |= pair.iter().any(|cluster| !cluster.buckets.is_empty());
        has_arrivals |= !before.is_empty() || !changed.is_empty();
        are_same &= are_same_arrivals(&before, &changed);
    }
    if has_arrivals && are_same && has_same_faults {
        return "Same arrivals and faults.".into();
    }
    let load = if has_arrivals {
        if are_same { "Same arrivals." } else { "The load differs between the runs." }
    } else if has_requests {
        "Clients wait for each answer, so each run sets its own pace."
    } else {
        ""
    };
    let faults = if has_same_faults { "Same faults." } else { "" };
    format!("{faults} {load}").trim().into()
}

impl Comparison {
    /// Compares the finished runs of `what_if`. `trials` begins with trial 0.
    ///
    /// # Errors
    /// Explains why there is nothing to compare.
    pub fn new(labs: Registry, what_if: &WhatIf, trials: &[Trial]) -> Result<Self, String> {
        let first @ [before, changed] = trials.first().ok_or("No run has finished.")?;
        if let Some(reason) = trials.iter().flatten().find_map(|run| run.truncation.clone()) {
            return Err(reason);
        }
        let names = Vec::from_iter(changed.clusters.iter().map(|cluster| cluster.name.as_str()));
        let pairs = names.iter().filter_map(|name| pair_of(first, name));
        let from = pairs.map(warm_at).max().ok_or("The runs have no cluster in common.")?;
        let claims = changed.claims.iter().filter_map(|claim| Figure::of_claim(claim, trials));
        let mut figures = Vec::from_iter(claims);
        for measure in MEASURES {
            figures.extend(names.iter().filter_map(|name| Figure::new(measure, name, trials)));
        }

        let clear = figures.iter().filter(|figure| figure.effect != Effect::Unclear);
        let failures = clear.clone().find(|figure| figure.name == FAILED);
        // A request that fails does not complete, which need not be said twice.
        let is_implied = |figure: &Figure| {
            figure.name == COMPLETED
                && failures.is_some_and(|failed| failed.effect == figure.effect)
        };
        // A claim covers the warm-up too, and would seem to contradict the figure of its metric.
        let is_claimed = |figure: &Figure| {
            let mut claims = clear.clone().filter(|claim| claim.effect == Effect::Different);
            figure.effect != Effect::Different && claims.any(|claim| claim.metric == figure.metric)
        };
        let stated = clear.clone().filter(|figure| !is_implied(figure) && !is_claimed(figure));
        let clauses = Vec::from_iter(stated.map(Figure::clause));
        let difference =
            state_difference(&changed_verdicts(trials), &clauses).unwrap_or_else(|| {
                let is_identical = before.trace_hash == changed.trace_hash
                    && figures.iter().all(|figure| figure.before == figure.changed);
                let finding = if is_identical { "no difference" } else { "no clear difference" };
                format!("there is {finding}")
            });
        let change = what_if.describe().unwrap_or_else(|| "With nothing changed".into());
        let scope = match trials.len() {
            1 => String::new(),
            count => format!(" (medians of {count} seeds)"),
        };

        let caveats = what_if.caveats(labs, [&before.idle_actions, &changed.idle_actions]);
        Ok(Self {
            sentence: format!("{change}, {difference}{scope}."),
            fairness: fairness(first, caveats.is_empty() && what_if.repeats_all_actions(labs)),
            caveats,
            from,
            figures,
        })
    }

    /// Says which part of the runs the figures cover.
    #[must_use]
    pub fn period(&self, what_if: &WhatIf) -> String {
        let [from, until] = [self.from, what_if.until].map(|time| Number::time(time.0).format());
        let warm_up = format!(" Requests count from {from}, after the warm-up.");
        let warm_up = if self.from > Time::ZERO { warm_up.as_str() } else { "" };
        format!("Both runs end at {until}.{warm_up}")
    }
}
