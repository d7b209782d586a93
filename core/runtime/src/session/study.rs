//! Chart data: latency and per-node load in time buckets.
//!
//! Derived from the trace lazily and incrementally, so runs without charts pay nothing.

use super::Session;
use super::fact::{LatencyFact, LoadCell, LoadFact, Role, TroubleFact};
use super::run::Run;
use super::trouble::Trouble;
use crate::client::{Note as Told, Verb};
use crate::lab::{Note, Process, Tried};
use crate::metric::Histogram;
use crate::metric::peaks::STRETCHES;
use crate::scenario::Command;
use alloc::collections::BTreeMap;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};
use shardlab_sim::{Kind, Trace};

#[derive(Clone, Debug, Default)]
pub(super) struct Study {
    /// Sequence number of the next event to read.
    next: u32,
    stretch: u64,
    whole: usize,
    pub(super) parties: Vec<Party>,
    /// Indexed by node, then bucket.
    loads: Vec<Vec<LoadCell>>,
    trouble: Trouble,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Party {
    /// Scheduled start, kind and retry flag of each pending operation. Measuring from the scheduled
    /// start avoids coordinated omission.
    open: BTreeMap<(NodeId, u32), (Time, Verb, bool)>,
    all: Histogram,
    /// Operations that succeeded only after a retry.
    again: u64,
    stretches: Vec<Histogram>,
    failed: Vec<u32>,
    /// Completion time and latency, in time order. Unanswered operations have no latency.
    pub(super) ended: Vec<(Time, Option<Span>)>,
}

/// Returns `list[index]`, growing the list with defaults if needed.
fn at<T: Clone + Default>(list: &mut Vec<T>, place: usize) -> &mut T {
    if list.len() <= place {
        list.resize(place + 1, T::default());
    }
    &mut list[place]
}

/// Pads `list` to at least `buckets` entries, so that charts show trailing inactivity.
fn filled<T: Clone + Default>(mut list: Vec<T>, stretches: usize) -> Vec<T> {
    list.resize(list.len().max(stretches), T::default());
    list
}

impl Study {
    /// Reads up to `max_events` events. Returns true once caught up with the trace.
    fn read(&mut self, trace: &Trace<Process>, run: &Run, end: Time, most: u32) -> bool {
        self.stretch = end.0.div_ceil(STRETCHES).max(1);
        let last = trace.len().min(self.next.saturating_add(most));
        for event in trace.since(self.next).take((last - self.next) as usize) {
            let place = (event.at.0 / self.stretch) as usize;
            match &event.kind {
                Kind::Delivered { .. } => {
                    let sent = trace.get(event.cause).map(|event| &event.kind);
                    let cell = at(at(&mut self.loads, event.node.index()), place);
                    cell.messages += 1;
                    if let Some(Kind::Sent { bytes, .. }) = sent {
                        cell.bytes += u64::from(*bytes);
                    }
                }
                Kind::Noted(note) => {
                    let Some(entry) = run.nodes.get(event.node) else { continue };
                    let party = at(&mut self.parties, entry.cluster);
                    let took = match note {
                        Note::Client(note) => party.take(event.node, event.at, place, note),
                        note => note.tried().and_then(|tried| party.count(event.at, place, tried)),
                    };
                    let came = || trace.get(event.cause).map(|event| &event.kind);
                    if let Some(took) = took
                        && let Some(Kind::Delivered { from }) = came()
                    {
                        let cell = at(at(&mut self.loads, from.index()), place);
                        cell.answered += 1;
                        cell.took = cell.took + took;
                    }
                }
                Kind::Fault(fault) => self.trouble.take(&run.world, event.node, event.at, fault),
                _ => {}
            }
        }
        self.next = last;
        let until = trace.get(last).map_or(run.ended.unwrap_or(run.now()), |next| next.at);
        self.whole = (until.0 / self.stretch) as usize;
        last == trace.len()
    }
}

impl Party {
    /// Records a completed operation and returns its latency if it succeeded.
    fn count(&mut self, now: Time, place: usize, tried: Tried) -> Option<Span> {
        let took = match tried {
            Tried::Done(took) => Some(took),
            Tried::Failed => None,
        };
        self.ended.push((now, took));
        match took {
            Some(took) => {
                self.all.add(took);
                at(&mut self.stretches, place).add(took);
            }
            None => *at(&mut self.failed, place) += 1,
        }
        took
    }

    /// Returns the latency if the event completes an operation successfully.
    fn take(&mut self, client: NodeId, now: Time, place: usize, note: &Told) -> Option<Span> {
        match note {
            Told::Asked(asked) => {
                let due = Time(now.0.saturating_sub(asked.waited.0));
                self.open.insert((client, asked.op), (due, asked.verb, false));
                None
            }
            Told::Answered { op, outcome } => {
                let (due, verb, again) = self.open.remove(&(client, *op))?;
                let tried = match outcome.fails(verb) {
                    true => Tried::Failed,
                    false => Tried::Done(now.since(due)),
                };
                self.again += u64::from(again && matches!(tried, Tried::Done(_)));
                self.count(now, place, tried)
            }
            Told::NotBegun { .. } => self.count(now, place, Tried::Failed),
            Told::Retried { op } => {
                if let Some((.., again)) = self.open.get_mut(&(client, *op)) {
                    *again = true;
                }
                None
            }
            Told::Redirected { .. } => None,
        }
    }

    /// Returns `timeout` if retries put p99 just above it. p99 then reflects client configuration
    /// rather than server speed.
    fn waited(&self, timeout: Span) -> Option<Span> {
        let slow = self.all.quantile(990);
        let near = slow >= timeout && slow.0 <= timeout.0.saturating_add(timeout.0 / NEAR);
        (near && self.again * 100 >= self.all.total()).then_some(timeout)
    }
}

/// A retry's response is assumed to arrive within 1/8 of the timeout.
const NEAR: u64 = 8;

impl Session {
    /// Whether the scenario is mainly a comparison: it has a sweep, a metrics-first lab, or several
    /// measured clusters that outnumber its captions.
    #[must_use]
    pub fn compares(&self) -> bool {
        let scenario = &self.script.scenario;
        let count = |of: fn(&Command) -> bool| {
            scenario.statements.iter().filter(|statement| of(&statement.what)).count()
        };
        let told = count(|what| matches!(what, Command::Say(_)));
        let asked = count(|what| matches!(what, Command::Traffic(_))) > 0;
        let measured = asked || scenario.stores().all(|spec| spec.kind.lab().is_surveyed);
        let is_alone = scenario.clusters.len() == 1;
        let busy =
            scenario.clusters.iter().any(|spec| spec.kind.capabilities().is_measured(is_alone));
        scenario.vary.is_some() || busy || scenario.stores().count() > told.max(1) && measured
    }

    /// Reads up to `max_events` events into the chart data. Returns true once caught up with the
    /// trace.
    pub fn study(&mut self, most: u32) -> bool {
        let (trace, run) = (self.timeline.trace(), self.timeline.front());
        self.study.read(trace, run, self.script.end, most)
    }

    /// Client latency per cluster, as of the last `update_time_series`.
    #[must_use]
    pub fn latencies(&self) -> Vec<LatencyFact> {
        let names = self.script.scenario.parties();
        let parties = names.zip(&self.study.parties).enumerate();
        let timeout = |party| self.script.scenario.party(party).map(|spec| spec.head.timeout.0);
        let asked = parties.filter(|(_, (_, it))| it.all.total() > 0 || !it.failed.is_empty());
        let (front, whole) = (self.timeline.front(), self.study.whole);
        let source = self.source(front);
        let fact = |(party, (name, it)): (usize, (&str, &Party))| LatencyFact {
            party,
            name: name.to_string(),
            stretch: Span(self.study.stretch),
            times: filled(it.stretches.iter().map(times).collect(), whole),
            answered: filled(it.stretches.iter().map(|it| it.total() as u32).collect(), whole),
            failed: filled(it.failed.clone(), whole),
            overdue: source.overdue(party),
            steps: it.all.steps().collect(),
            waited: timeout(party).and_then(|timeout| it.waited(timeout)),
            closed: self.script.scenario.is_closed_loop(name),
        };
        asked.map(fact).collect()
    }

    /// Intervals with an active fault, as of the last `update_time_series`.
    #[must_use]
    pub fn troubles(&self) -> &[TroubleFact] {
        &self.study.trouble.spans
    }

    /// Load per storage node, as of the last `update_time_series`.
    #[must_use]
    pub fn loads(&self) -> Vec<LoadFact> {
        let front = self.timeline.front();
        let nodes = &front.nodes;
        let names = self.script.scenario.parties().enumerate();
        let of = |party: usize| {
            let keeps = (0..).zip(nodes.all());
            let own = keeps.filter(move |(_, it)| {
                it.cluster == party && matches!(it.role, Role::Storage | Role::Replica)
            });
            let load = |node: u32| {
                let mut cells = self.study.loads.get(node as usize).cloned().unwrap_or_default();
                for (cell, line) in cells.iter_mut().zip(front.measures.lines.of(NodeId(node))) {
                    cell.line = *line;
                }
                cells
            };
            own.map(move |(node, it)| (it.short.to_string(), load(node))).collect::<Vec<_>>()
        };
        let facts = names.map(|(party, name)| LoadFact {
            name: name.to_string(),
            stretch: Span(self.study.stretch),
            nodes: of(party),
        });
        facts.filter(|fact| fact.nodes.iter().any(|(_, cells)| !cells.is_empty())).collect()
    }
}

pub(super) fn times(histogram: &Histogram) -> Option<[Span; 3]> {
    (histogram.total() > 0).then(|| [500, 990, 999].map(|per_mille| histogram.quantile(per_mille)))
}
