//! The properties that a shrunk scenario must preserve to count as the same failure.

use crate::scenario::Claim;
use crate::session::fact::{Ground, Verdict};
use crate::session::run::Run;
use crate::session::{Session, judge};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sim::{Fault, Kind, Power};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Failure {
    ground: Ground,
    /// Number of evidence events, capped at two. Must not decrease.
    shown: usize,
    /// Whether the expectation concerns client operations and some completed.
    operations: bool,
    /// Whether the metric was zero. Zero throughput is a different failure from low throughput.
    zero: Option<bool>,
    /// Distinguishes transient from permanent violations.
    at_end: Option<bool>,
    parts: Vec<&'static str>,
    /// The worst outage of the run. Must not increase.
    away: Away,
    /// The status of every expectation, in source order.
    fates: Vec<Fate>,
    /// Whether the expectation holds without faults. Guards against candidates that fail only
    /// because the cluster became too small.
    pub(super) caused: bool,
    /// Diagnostic messages. A candidate must not add any.
    pub(super) problems: Vec<String>,
}

/// The extent to which a cluster's nodes are down or unreachable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Away {
    /// Some running node can reach a majority.
    #[default]
    Few,
    /// No running node can reach a majority.
    Most,
    /// No node is running.
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Held,
    Untested,
    Undecided,
    Failed,
}

impl Fate {
    fn of(verdict: &Verdict) -> Self {
        match verdict.holds {
            _ if verdict.is_untested() => Self::Untested,
            _ if verdict.is_undecided() => Self::Undecided,
            Some(true) => Self::Held,
            Some(false) | None => Self::Failed,
        }
    }

    /// Whether shrinking may change an expectation's status from `self` to `other`.
    fn may_become(self, other: Self) -> bool {
        match self {
            Self::Held => other == Self::Held,
            Self::Untested => matches!(other, Self::Held | Self::Untested),
            Self::Undecided => other != Self::Failed,
            // Other failures need not be preserved.
            Self::Failed => true,
        }
    }
}

impl Failure {
    /// The signature of the failed expectation `number` in a finished run.
    pub(super) fn of(session: &Session, verdicts: &[Verdict], number: usize, away: Away) -> Self {
        let verdict = &verdicts[number];
        let claim = session.scenario().expectations.get(number).map(|it| &it.claim);
        let front = session.timeline.front();
        let source = session.source(front);
        let zero = match claim {
            Some(Claim::Measure { metric, .. }) => {
                source.number(metric).map(|number| number.millionths == 0)
            }
            Some(Claim::Law(..)) | None => None,
        };
        let series = front.measures.clusters().iter().flat_map(|of| of.common.series.stretches());
        let operations = series.map(|stretch| stretch.good + stretch.bad).any(|count| count > 0);
        Self {
            ground: verdict.ground,
            shown: verdict.evidence.len().min(2),
            operations: operations
                && claim.is_some_and(|claim| judge::is_about_operations(session.labs(), claim)),
            zero,
            at_end: front.judge.stands(&source, number),
            parts: front.judge.broken(&source, number),
            away,
            fates: verdicts.iter().map(Fate::of).collect(),
            caused: false,
            problems: session.diagnostics().into_iter().map(|problem| problem.message).collect(),
        }
    }

    pub(super) fn is_kept_by(&self, other: &Self) -> bool {
        self.ground == other.ground
            && self.shown <= other.shown
            && self.operations <= other.operations
            && self.zero == other.zero
            && self.at_end == other.at_end
            && self.parts.is_empty() == other.parts.is_empty()
            && other.parts.iter().all(|part| self.parts.contains(part))
            && other.away <= self.away
            && self.fates.iter().zip(&other.fates).all(|(one, other)| one.may_become(*other))
            && other.problems.iter().all(|problem| self.problems.contains(problem))
    }
}

/// The connectivity check is quadratic, so larger clusters only count running nodes.
const REACH_MAX: usize = 64;

impl Away {
    /// Runs the session to its end and returns the worst outage.
    pub(super) fn during(session: &mut Session) -> Self {
        let (mut worst, mut seen) = (Self::Few, 0);
        loop {
            let ended = session.compute_onwards(1);
            let trace = session.timeline.trace();
            let new = (seen..).map_while(|seq| trace.get(seq)).inspect(|_| seen += 1);
            let changed = |kind: &Kind<_>| {
                matches!(
                    kind,
                    Kind::Fault(Fault::Crashed | Fault::Halted | Fault::Paused | Fault::Cut { .. })
                )
            };
            if new.fold(false, |any, event| any | changed(&event.kind)) {
                worst = worst.max(Self::now(session.timeline.front()));
            }
            if ended {
                return worst;
            }
        }
    }

    /// The severity in the worst-affected cluster.
    fn now(run: &Run) -> Self {
        let mut parties: Vec<Vec<_>> = Vec::new();
        for node in run.nodes.workers() {
            let Some(entry) = run.nodes.get(node) else { continue };
            if parties.len() <= entry.cluster {
                parties.resize(entry.cluster + 1, Vec::new());
            }
            parties[entry.cluster].push(node);
        }
        let network = run.world.network();
        let of = |nodes: &Vec<_>| {
            let up = nodes.iter().copied().filter(|node| run.world.power(*node) == Power::Up);
            let up: Vec<_> = up.collect();
            let reached = |node| {
                let both = |other| !network.is_cut(node, other) && !network.is_cut(other, node);
                up.iter().filter(|other| **other == node || both(**other)).count()
            };
            let best = match nodes.len() > REACH_MAX {
                true => up.len(),
                false => up.iter().map(|node| reached(*node)).max().unwrap_or(0),
            };
            match best {
                _ if 2 * best > nodes.len() => Self::Few,
                0 => Self::All,
                _ => Self::Most,
            }
        };
        let lacking = parties.iter().filter(|nodes| !nodes.is_empty()).map(of);
        lacking.max().unwrap_or_default()
    }
}
