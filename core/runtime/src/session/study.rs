//! What the charts of a run show: how long operations took, stretch by stretch, and how busy nodes were.
//!
//! It is read off the trace when somebody looks, and goes on where it stopped as the run gets known; a run that nobody
//! looks at this way pays nothing for it.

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

/// What has been read so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Study {
    /// The next event to read.
    next: u32,
    stretch: u64,
    /// How many stretches are read to their ends.
    whole: usize,
    pub(super) parties: Vec<Party>,
    /// What each node had to do, stretch by stretch.
    loads: Vec<Vec<LoadCell>>,
    trouble: Trouble,
}

/// The operations of one party's clients.
#[derive(Clone, Debug, Default)]
pub(super) struct Party {
    /// Since when they are under way: since they were due, not since the client got to them; and whether the client
    /// has tried again.
    open: BTreeMap<(NodeId, u32), (Time, Verb, bool)>,
    all: Histogram,
    /// Answers that came only after a further try.
    again: u64,
    stretches: Vec<Histogram>,
    failed: Vec<u32>,
    /// When each operation ended, in this order, and how long it took; nothing for those that nobody answered.
    pub(super) ended: Vec<(Time, Option<Span>)>,
}

/// The place of a stretch, made if it is not there.
fn at<T: Clone + Default>(list: &mut Vec<T>, place: usize) -> &mut T {
    if list.len() <= place {
        list.resize(place + 1, T::default());
    }
    &mut list[place]
}

/// A list of so many stretches at least: that nothing came in the last ones is news, too.
fn filled<T: Clone + Default>(mut list: Vec<T>, stretches: usize) -> Vec<T> {
    list.resize(list.len().max(stretches), T::default());
    list
}

impl Study {
    /// Reads so many further events of a run that ends then; true once all that is known is read.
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
    /// Counts how something ended that a client wanted; how long it took, if the client has it.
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

    /// Reads a note of a client; how long an operation took that was answered by it.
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

    /// How long clients wait for an answer, if the time that 99 % of the answers did not exceed is little more: then
    /// that figure tells how they are set up, and not how fast anybody answers.
    fn waited(&self, timeout: Span) -> Option<Span> {
        let slow = self.all.quantile(990);
        let near = slow >= timeout && slow.0 <= timeout.0.saturating_add(timeout.0 / NEAR);
        (near && self.again * 100 >= self.all.total()).then_some(timeout)
    }
}

/// An answer to the second try comes within this part of a timeout behind it.
const NEAR: u64 = 8;

impl Session {
    /// True if the text sets things side by side: a quantity varies, or it has more parties than it tells steps of a story, and they are
    /// asked for something or placed on paper.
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

    /// Reads so many further events for the charts; true once all that is known of the run is read.
    pub fn study(&mut self, most: u32) -> bool {
        let (trace, run) = (self.timeline.trace(), self.timeline.front());
        self.study.read(trace, run, self.script.end, most)
    }

    /// How long the operations of each party's clients took, as far as [`Session::study`] has read.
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

    /// When nodes were down, stood still, were cut off or slowed, as far as [`Session::study`] has read.
    #[must_use]
    pub fn troubles(&self) -> &[TroubleFact] {
        &self.study.trouble.spans
    }

    /// What each node that keeps keys had to do, as far as [`Session::study`] has read.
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
