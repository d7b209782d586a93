//! Evaluates a scenario's expectations during a run and produces verdicts with evidence.

use super::fact::{Ground, Verdict};
use super::number::{Number, Source};
use super::run::Truncation;
use crate::client;
use crate::lab::Registry;
use crate::lab::measures::ClusterMeasures;
use crate::lab::{Law, Party};
use crate::scenario::{self, Claim, Comparison, Expectation, Expected, Scenario};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Span, Time};
use shardlab_check::{Mood, Watch};

/// An expectation's invariant, looked up once in the registry.
#[derive(Clone, Debug)]
struct Asked {
    law: Law,
    /// The targeted clusters that define the invariant.
    parties: Vec<usize>,
}

impl Asked {
    /// Returns `None` for a metric assertion.
    fn new(scenario: &Scenario, claim: &Claim) -> Option<Self> {
        let Claim::Law(word, of) = claim else { return None };
        let parties = scenario.parties().enumerate();
        let meant = parties.filter(|(_, name)| of.as_deref().is_none_or(|of| of == *name));
        let having = meant.map(|(at, _)| at).filter(|at| scenario.has_law(*at, word));
        Some(Self { law: scenario.labs.invariant(word)?, parties: having.collect() })
    }

    fn each<'s>(&self, source: &Source<'s>) -> impl Iterator<Item = Party<'s>> {
        let (laws, measures, scenario) = (source.laws, source.measures, source.scenario);
        self.parties.iter().filter_map(move |at| {
            let copies = scenario.clusters.get(*at).map_or(1, |spec| spec.head.replicas as usize);
            let laws = laws.get(*at)?.as_ref()?;
            let (measures, now) = (measures.clusters().get(*at)?, source.now);
            Some(Party { laws, measures, copies, now })
        })
    }

    /// Whether the invariant holds so far; `None` if no cluster defines it.
    fn holds(&self, source: &Source<'_>) -> Option<bool> {
        let mut each = self.each(source).peekable();
        each.peek()?;
        Some(each.all(|party| self.law.holds(&party)))
    }

    fn measured(&self, source: &Source<'_>) -> String {
        let each: Vec<Party<'_>> = self.each(source).collect();
        match each.is_empty() {
            true => String::from("not there"),
            false => self.law.measured(&each, source.nodes),
        }
    }

    fn evidence(&self, source: &Source<'_>) -> Vec<u32> {
        let each: Vec<Party<'_>> = self.each(source).collect();
        self.law.evidence(&each)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Judge {
    watches: Vec<Watch>,
    /// One entry per expectation; `None` for metric assertions.
    asked: Rc<[Option<Asked>]>,
    /// Expectation index and measurement at the first violation of each `always` expectation.
    broke: Vec<(usize, Rc<str>)>,
    last: (Time, u32),
}

impl Judge {
    #[must_use]
    pub fn new(scenario: &Scenario) -> Self {
        let expectations = scenario.expectations.iter();
        let asked: Rc<[_]> =
            expectations.clone().map(|one| Asked::new(scenario, &one.claim)).collect();
        let watches = expectations.zip(asked.iter());
        let watches = watches.map(|(one, asked)| Watch::new(mood(one, asked.as_ref())));
        Self { watches: watches.collect(), asked, broke: Vec::new(), last: (Time::ZERO, 0) }
    }

    /// Restarts the deadlines of `eventually` expectations.
    pub fn fault(&mut self, at: Time) {
        for watch in &mut self.watches {
            watch.fault(at);
        }
    }

    /// Observes the initial state, so that a condition that is true throughout counts from time
    /// zero.
    pub fn begin(&mut self, source: Source<'_>) {
        let claims = self.asked.iter().zip(&source.scenario.expectations);
        for (watch, (asked, expectation)) in self.watches.iter_mut().zip(claims) {
            if matches!(watch.mood(), Mood::Eventually(Some(_))) {
                let so = so(&source, &expectation.claim, asked.as_ref());
                watch.see(source.now, 0, so != Some(false));
            }
        }
    }

    /// Re-evaluates the expectations after event `seq`.
    pub fn look(&mut self, source: Source<'_>, seq: u32) {
        let now = source.now;
        self.last = (now, seq);
        let claims = self.asked.iter().zip(&source.scenario.expectations);
        for (at, (watch, (asked, expectation))) in self.watches.iter_mut().zip(claims).enumerate() {
            // End-of-run expectations are evaluated only in `verdicts`.
            if watch.mood() != Mood::AtEnd {
                let so = so(&source, &expectation.claim, asked.as_ref());
                // An undefined metric neither violates nor witnesses an assertion.
                let seen = match watch.mood() {
                    Mood::Sometimes => so == Some(true),
                    Mood::Always | Mood::Eventually(_) | Mood::AtEnd => so != Some(false),
                };
                let breaks =
                    !seen && watch.mood() == Mood::Always && watch.decision(None).is_none();
                if breaks {
                    let measured = measured(&source, &expectation.claim, asked.as_ref());
                    self.broke.push((at, measured.into()));
                }
                watch.see(now, seq, seen);
            }
        }
    }

    /// The conjuncts of expectation `number` that hold only vacuously, each with the reason.
    #[must_use]
    pub fn untried(&self, source: &Source<'_>, number: usize) -> Vec<(&'static str, &'static str)> {
        self.parts(source, number, |law, party| law.idle(party))
    }

    /// Applies `find` to each conjunct in each cluster. Returns the distinct results with the
    /// conjuncts' names.
    fn parts<F: PartialEq>(
        &self,
        source: &Source<'_>,
        number: usize,
        find: impl Fn(Law, &Party<'_>) -> Option<F>,
    ) -> Vec<(&'static str, F)> {
        let expectation = source.scenario.expectations.get(number);
        let (Some(Some(asked)), Some(Claim::Law(word, _))) =
            (self.asked.get(number), expectation.map(|one| &one.claim))
        else {
            return Vec::new();
        };
        let mut found = Vec::new();
        for (at, party) in asked.parties.iter().zip(asked.each(source)) {
            let Some(spec) = source.scenario.party(*at) else { continue };
            for part in spec.kind.lab().conjuncts(word) {
                let told = source.scenario.labs.invariant(part).and_then(|law| find(law, &party));
                let told = told.map(|told| (part, told)).filter(|told| !found.contains(told));
                found.extend(told);
            }
        }
        found
    }

    /// Evaluates expectation `number` on the current state alone. `None` if its subject does not
    /// exist.
    #[must_use]
    pub fn stands(&self, source: &Source<'_>, number: usize) -> Option<bool> {
        let expectation = source.scenario.expectations.get(number)?;
        so(source, &expectation.claim, self.asked.get(number)?.as_ref())
    }

    #[must_use]
    pub fn broken(&self, source: &Source<'_>, number: usize) -> Vec<&'static str> {
        let broken = self.parts(source, number, |law, party| (!law.holds(party)).then_some(()));
        broken.into_iter().map(|(part, ())| part).collect()
    }

    /// The verdicts so far. Expectations still open when a run is truncated remain undecided.
    #[must_use]
    pub fn verdicts(
        &self,
        source: &Source<'_>,
        ended: bool,
        truncated: Option<Truncation>,
    ) -> Vec<Verdict> {
        let ended = ended && truncated.is_none();
        let claims = self.asked.iter().zip(&source.scenario.expectations);
        let pairs = self.watches.iter().zip(claims);
        pairs
            .enumerate()
            .map(|(number, (watch, (asked, expectation)))| {
                let (mut watch, asked) = (watch.clone(), asked.as_ref());
                let claim = so(source, &expectation.claim, asked);
                if watch.mood() == Mood::AtEnd {
                    watch.see(source.now, self.last.1, claim == Some(true));
                }
                let end = ended.then_some((source.now, self.last.1));
                let mut decision = watch.decision(end);
                if claim.is_none() && ended {
                    // An expectation about a missing subject fails, negated or not.
                    decision = decision.map(|decision| shardlab_check::Decision {
                        holds: expectation.negated,
                        ..decision
                    });
                }
                let mut holds = decision.map(|decision| decision.holds != expectation.negated);
                // A vacuous invariant satisfies neither the expectation nor its negation. One
                // vacuous cluster suffices, because the assertion covers all of them, unless
                // another has a violation.
                let unbroken = decision.is_some_and(|decision| decision.holds);
                let idle = asked.filter(|_| ended && unbroken);
                let idle = idle.and_then(|one| {
                    let mut each = one.parties.iter().zip(one.each(source));
                    each.find_map(|(party, of)| Some((Some(*party), one.law.idle(&of)?)))
                });
                // Any comparison of a metric without samples is vacuous too.
                let nothing = nothing(source, &expectation.claim);
                let idle = idle.or(nothing.filter(|_| ended).map(|why| (None, why)));
                // Name the cluster if there are several.
                let of = idle.and_then(|(party, _)| source.scenario.party(party?));
                let of = of.filter(|it| !it.name.is_empty() && asked.is_some_and(|it| it.parties.len() > 1));
                let of = of.map_or_else(String::new, |it| format!(" by {}", it.name));
                let idle = idle.map(|(_, why)| why);
                if idle.is_some() {
                    holds = Some(false);
                }
                let measured = match nothing {
                    Some(_) if claim.is_none() => String::from("nothing measured"),
                    _ => measured(source, &expectation.claim, asked),
                };
                let broke = self.broke.iter().find(|(at, _)| *at == number);
                let broke = broke.map(|(_, measured)| &**measured).filter(|it| *it != measured);
                // If the invariant is still violated, the current measurement is more informative.
                let broke = broke.filter(|_| asked.is_none() || claim == Some(true));
                let mut evidence = evidence(source, &expectation.claim, asked);
                if evidence.is_empty() {
                    // The end of the run is not an event that can be inspected.
                    let shown = decision.filter(|one| end != Some((one.at, one.seq)));
                    evidence.extend(shown.map(|decision| decision.seq));
                }
                let mut gloss = None;
                Verdict {
                    text: expectation.text.clone(),
                    span: expectation.span, negated: expectation.negated,
                    holds,
                    reason: match (watch.mood(), decision) {
                        _ if idle.is_some() => format!(
                            "{}: {}. So it does not count as held.",
                            match asked {
                                Some(_) => format!("The law was never put to the test{of}"),
                                None => String::from("There was nothing to measure"),
                            },
                            idle.unwrap_or_default()
                        ),
                        // The final value may differ from the one that decided the verdict.
                        (Mood::Always, Some(one)) if let Some(broke) = broke => {
                            let (at, meaning) = (Span(one.at.0), meaning(source.scenario.labs, &expectation.claim));
                            format!("It was {broke} at {at}. By now {measured}: {meaning}.")
                        }
                        (Mood::Sometimes, Some(one)) if one.holds && claim == Some(false) => {
                            let (at, meaning) = (Span(one.at.0), meaning(source.scenario.labs, &expectation.claim));
                            format!("It was so at {at}. By now {measured}: {meaning}.")
                        }
                        (Mood::Eventually(Some(within)), Some(one)) if !one.holds && watch.is_late() => {
                            let (at, fault) = (Span(one.at.0), watch.last_fault());
                            let since = match fault {
                                Time::ZERO => String::from("the start"),
                                fault => format!("the last fault, at {}", Span(fault.0)),
                            };
                            let late = one.at.since(fault);
                            format!(
                                "It is so only since {at}, {late} after {since}, and not within {within}. \
                                 Now {measured}: {}.",
                                meaning(source.scenario.labs, &expectation.claim)
                            )
                        }
                        _ => {
                            let missing = claim.is_none() && nothing.is_none();
                            let reason = reason(source.scenario.labs, &expectation.claim, &measured, holds, missing);
                            gloss = holds.filter(|_| !missing).map(|_| self::gloss(source.scenario.labs, &expectation.claim));
                            match truncated.filter(|_| holds.is_none()) {
                                Some(truncated) => undecided(&truncated, &reason),
                                None => reason,
                            }
                        }
                    },
                    gloss,
                    measured: broke.map_or(measured.clone(), String::from),
                    at: decision.map(|decision| decision.at),
                    evidence,
                    ground: match claim {
                        None if nothing.is_none() => Ground::Missing,
                        _ if idle.is_some() => Ground::Nothing,
                        _ if holds.is_none() && truncated.is_some() => Ground::Truncated,
                        _ => Ground::Measured,
                    },
                }
            })
            .collect()
    }
}

fn mood(expectation: &Expectation, asked: Option<&Asked>) -> Mood {
    match expectation.mood {
        // Invariants default to `always`.
        scenario::Mood::AtEnd if asked.is_some_and(|one| !one.law.is_at_end()) => Mood::Always,
        scenario::Mood::AtEnd => Mood::AtEnd,
        scenario::Mood::Always => Mood::Always,
        scenario::Mood::Sometimes => Mood::Sometimes,
        scenario::Mood::Eventually(within) => Mood::Eventually(within),
    }
}

/// Whether a value equal to the bound satisfies the comparison.
fn at_bound(comparison: Comparison) -> bool {
    match comparison {
        Comparison::AtMost | Comparison::Equal | Comparison::AtLeast | Comparison::Within => true,
        Comparison::Less | Comparison::Differs | Comparison::More => false,
    }
}

/// Evaluates an assertion on the current state. `None` if its subject does not exist.
fn so(source: &Source<'_>, claim: &Claim, asked: Option<&Asked>) -> Option<bool> {
    match claim {
        Claim::Law(..) => asked?.holds(source),
        Claim::Measure { metric, comparison, expected } => {
            let number = source.number(metric)?.millionths;
            let against = |other: i64| match comparison {
                Comparison::Less => number < other,
                Comparison::AtMost => number <= other,
                Comparison::Equal => number == other,
                Comparison::Differs => number != other,
                Comparison::AtLeast => number >= other,
                Comparison::More => number > other,
                Comparison::Within => false,
            };
            Some(match expected {
                Expected::Number(other) => against(*other),
                Expected::Metric(other) => against(source.number(other)?.millionths),
                Expected::Range(low, high) => (*low..=*high).contains(&number),
            })
        }
    }
}

/// The reason a metric assertion is vacuous, if either operand has no samples.
fn nothing(source: &Source<'_>, claim: &Claim) -> Option<&'static str> {
    match claim {
        Claim::Law(..) => None,
        Claim::Measure { metric, expected: Expected::Metric(other), .. } => {
            source.nothing(metric).or_else(|| source.nothing(other))
        }
        Claim::Measure { metric, .. } => source.nothing(metric),
    }
}

fn clusters<'s>(
    source: &Source<'s>,
    of: Option<&str>,
) -> impl Iterator<Item = &'s ClusterMeasures> {
    let parties = source.scenario.parties().zip(source.measures.clusters());
    parties.filter(move |(party, _)| of.is_none_or(|name| *party == name)).map(|(_, of)| of)
}

fn measured(source: &Source<'_>, claim: &Claim, asked: Option<&Asked>) -> String {
    match claim {
        Claim::Measure { metric, comparison, expected } => {
            let value = source.number(metric);
            // Rounding can make a value look equal to the bound. Avoid that where equality would
            // change the result.
            let beside = |number: Option<Number>, bound: Option<i64>| {
                let bound =
                    bound.filter(|_| so(source, claim, asked) != Some(at_bound(*comparison)));
                let shown = |number: Number| match bound {
                    Some(bound) => number.shown_beside(bound),
                    None => number.shown(),
                };
                number.map_or_else(|| String::from("not there"), shown)
            };
            match expected {
                Expected::Metric(other) => {
                    let other = source.number(other);
                    let of = |number: Option<Number>| number.map(|number| number.millionths);
                    format!("{} against {}", beside(value, of(other)), beside(other, of(value)))
                }
                Expected::Number(other) => beside(value, Some(*other)),
                Expected::Range(low, high) => {
                    let below = value.is_some_and(|value| value.millionths < *low);
                    beside(value, Some(if below { *low } else { *high }))
                }
            }
        }
        Claim::Law(..) => {
            asked.map_or_else(|| String::from("not there"), |asked| asked.measured(source))
        }
    }
}

/// Sequence numbers of the events that best support the verdict.
fn evidence(source: &Source<'_>, claim: &Claim, asked: Option<&Asked>) -> Vec<u32> {
    let metric = match claim {
        Claim::Law(..) => return asked.map_or_else(Vec::new, |asked| asked.evidence(source)),
        Claim::Measure { metric, .. } => metric,
    };
    let each = clusters(source, metric.of.as_deref());
    let mut events: Vec<u32> = each.flat_map(|of| of.evidence(&metric.word)).collect();
    events.sort();
    events
}

/// Whether the assertion is vacuous without client operations.
#[must_use]
pub fn is_about_operations(labs: Registry, claim: &Claim) -> bool {
    let about = |word: &str| {
        client::words::METRICS.iter().any(|(known, _)| *known == word)
            || labs.keywords(|lab| lab.operation_metrics).any(|metric| metric == word)
    };
    match claim {
        // `durable` also covers preloaded keys, so it needs no operations.
        Claim::Law(word, _) => labs.invariant(word).is_some_and(|law| law.is_about_operations()),
        Claim::Measure { metric, expected: Expected::Metric(other), .. } => {
            about(&metric.word) || about(&other.word)
        }
        Claim::Measure { metric, .. } => about(&metric.word),
    }
}

fn meaning(labs: Registry, claim: &Claim) -> &'static str {
    let matches = |(known, _): &(&str, &str)| *known == word(claim);
    let meaning = match claim {
        Claim::Law(..) => scenario::word::invariants(labs).find(matches),
        Claim::Measure { .. } => scenario::word::metrics(labs).find(matches),
    };
    meaning.map_or("", |(_, meaning)| meaning)
}

fn word(claim: &Claim) -> &str {
    match claim {
        Claim::Law(law, _) => law,
        Claim::Measure { metric, .. } => &metric.word,
    }
}

/// Explains the lack of a verdict in a truncated run.
#[must_use]
pub fn undecided(truncated: &Truncation, so_far: &str) -> String {
    format!("Not decided. {} {so_far}", truncated.words())
}

fn reason(
    labs: Registry,
    claim: &Claim,
    measured: &str,
    holds: Option<bool>,
    missing: bool,
) -> String {
    if missing {
        return match word(claim) {
            word @ ("queue" | "busy") => format!(
                "Work costs no time here, so there is no {word}: say first what a message costs, such as \
                 node message 50us."
            ),
            "card-queue" => String::from(
                "No network card here has a limit, so there is no card-queue: say first what one sends, such \
                 as node card 10MB/s.",
            ),
            law if matches!(claim, Claim::Law(_, Some(_))) => {
                format!("There is no cluster of that name here that has the law {law}.")
            }
            word => format!("There is no {word} of what runs here."),
        };
    }
    match holds {
        None => format!("So far {measured}: {}.", meaning(labs, claim)),
        Some(_) if matches!(claim, Claim::Law(..)) => {
            format!("Measured: {measured}. {}", gloss(labs, claim))
        }
        Some(_) => format!("Measured {measured}: {}", gloss(labs, claim)),
    }
}

/// The description that follows the measurement in a verdict's reason.
fn gloss(labs: Registry, claim: &Claim) -> String {
    let law = if matches!(claim, Claim::Law(..)) { "The law: " } else { "" };
    format!("{law}{}.", meaning(labs, claim))
}
