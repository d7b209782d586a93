//! What the charts of a run show: how long operations took, stretch by stretch, and how busy nodes were.
//!
//! It is read off the trace when somebody looks, and goes on where it stopped as the run gets known; a run that nobody
//! looks at this way pays nothing for it.

use super::Session;
use super::fact::{LatencyFact, LoadCell, LoadFact, Role, TroubleFact};
use super::run::Run;
use super::trouble::Trouble;
use crate::base::vec_map::VecMap;
use crate::base::{NodeId, Span, Time};
use crate::client::{Note as Told, Verb};
use crate::metric::Histogram;
use crate::metric::peaks::STRETCHES;
use crate::scenario::Command;
use crate::sim::{Kind, Trace};
use crate::tenant::{Note, Process, Tried};
use alloc::string::ToString;
use alloc::vec::Vec;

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
    open: VecMap<(NodeId, u32), (Time, Verb, bool)>,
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
        let measured = asked || scenario.stores().all(|spec| spec.kind.is_surveyed());
        let is_alone = scenario.clusters.len() == 1;
        let busy = scenario.clusters.iter().any(|spec| spec.kind.is_measured(is_alone));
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

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;
    use alloc::string::String;

    const TEXT: &str = "\
end      5s
ring     a: 4 nodes, 50 vnodes
ring     b: 3 nodes
load     100 keys \"user:{n}\"
traffic  c: 200/s, 80% get 20% put
at 1s    crash a.n2
";

    fn studied(text: &str, most: u32) -> Session {
        let mut session = Session::open(text);
        while !session.compute(1_000) {
            session.study(most);
        }
        while !session.study(most) {}
        session
    }

    #[test]
    fn charts_and_figures_tell_the_same() {
        let session = studied(TEXT, 777);
        let figures = session.final_metrics();
        let figure =
            |name: String| figures.iter().find(|one| one.name == name).map_or(-1, |one| one.value);
        let facts = session.latencies();
        assert_eq!(facts.len(), 2);
        for fact in facts {
            let answered = fact.steps.last().map_or(0, |step| step.1);
            let failed: u64 = fact.failed.iter().map(|count| u64::from(*count)).sum();
            let name = &fact.name;
            assert!(answered > 500);
            assert_eq!(
                (answered + failed) as i64 * 1_000_000,
                figure(alloc::format!("operations({name})"))
            );
            let p99 =
                fact.steps.iter().find(|step| step.1 * 1_000 >= answered * 990).map(|step| step.0);
            // A figure of a time is in seconds.
            assert_eq!(p99.map(|it| it.0 as i64), Some(figure(alloc::format!("p99({name})"))));
        }
    }

    #[test]
    fn a_stall_that_lasts_to_the_end_is_in_the_charts_and_counts_as_in_available() {
        let text =
            "raft 3 nodes\nat 1s traffic c: 100/s, 4 clients\nat 3s pause n1 n2 n3\nend 9s\n";
        let session = studied(text, 999);
        let fact = &session.latencies()[0];
        let lengths = [fact.times.len(), fact.answered.len(), fact.failed.len()];
        assert_eq!((lengths, fact.answered.last()), ([STRETCHES as usize; 3], Some(&0)));
        let sum = |counts: &[u32]| counts.iter().map(|it| u64::from(*it)).sum::<u64>();
        let (answered, figures) = (sum(&fact.answered), session.final_metrics());
        let share = answered * 1_000_000 / (answered + sum(&fact.failed) + fact.overdue);
        let available = figures.iter().find(|it| it.name == "available").map_or(0, |it| it.value);
        assert!(fact.overdue > 100 && available.abs_diff(share as i64) <= 1, "{share} {available}");
    }

    #[test]
    fn a_quantile_that_is_the_timeout_of_clients_is_known_as_such() {
        let text = "\
end      9s
quorum   5 nodes, 3 replicas, timeout 250ms
network  latency 1ms
load     100 keys \"user:{n}\"
traffic  c: 200/s, 80% get 20% put
at 1s    crash n2
";
        let waited = |text: &str| studied(text, 10_000).latencies()[0].waited;
        assert_eq!(waited(text), Some(Span::millis(250)));
        assert_eq!(waited(&text.replace("250ms", "90ms")), Some(Span::millis(90)));
        assert_eq!(waited(&text.replace("at 1s    crash n2\n", "")), None);
    }

    #[test]
    fn an_edit_is_read_anew_and_steps_do_not_matter() {
        let mut session = studied(TEXT, 100_000);
        assert_eq!(session.latencies(), studied(TEXT, 13).latencies());
        let calm = TEXT.replace("at 1s    crash a.n2\n", "");
        session.edit(&calm);
        while !session.compute(1_000) {}
        while !session.study(1_000) {}
        assert_eq!(session.latencies(), studied(&calm, 1_000).latencies());
        assert_eq!(session.loads(), studied(&calm, 1_000).loads());
    }

    #[test]
    fn a_story_of_two_is_no_comparison() {
        let compares = |text: &str| Session::open(text).compares();
        assert!(compares(TEXT));
        assert!(!compares("end 2s\nring a: 3 nodes\nring b: 3 nodes\n"));
        assert!(!compares(&alloc::format!("{TEXT}at 1s say \"One.\"\nat 2s say \"Two.\"\n")));
        assert!(
            compares("transfers 2 clients\n") && compares("transfers a: saga\ntransfers b: saga\n")
        );
        assert!(!compares("transfers 3 shards\nat 1s pay 30 from 1 to 2\n"));
        assert!(compares("end 2s\nplace a: ring, 3 nodes\nplace b: jump, 3 nodes\nload 9 keys\n"));
    }

    #[test]
    fn a_busy_node_has_a_line_and_every_answer_has_its_node() {
        let text = "\
end      4s
raft     a: 3 nodes
node     message 400us
node     a.n2 slow 3x
load     50 keys \"user:{n}\"
traffic  c: 300/s, 50% get 50% put, 4 clients
";
        let session = studied(text, 10_000);
        let loads = session.loads();
        let cells = || loads[0].nodes.iter().flat_map(|(_, cells)| cells);
        let answered: u64 = cells().map(|cell| u64::from(cell.answered)).sum();
        let took: u64 = cells().map(|cell| cell.took.0).sum();
        let all = session.latencies()[0].steps.last().map_or(0, |step| step.1);
        assert!(answered > 500);
        assert_eq!(answered, all);
        assert!(took / answered > 400, "an answer takes longer than the work on one message");
        assert!(cells().all(|cell| (cell.messages > 0) == (cell.bytes > 0)));
        // The longest line is the figure of the text, too.
        let figures = session.final_metrics();
        let queue = figures.iter().find(|one| one.name.starts_with("queue")).map(|one| one.value);
        let line = cells().map(|cell| cell.line).max().unwrap_or(0);
        assert_eq!(queue, Some(i64::from(line) * 1_000_000));
        let free = studied(&text.replace("node     message 400us\n", ""), 10_000);
        assert!(free.loads()[0].nodes.iter().flat_map(|it| &it.1).all(|cell| cell.line == 0));
    }

    #[test]
    fn what_is_worse_than_at_the_start_is_trouble_until_it_is_mended() {
        let of = |lines: &str| {
            let session = studied(&format!("end 5s\nring 3 nodes\n{lines}\n"), 1_000);
            assert_eq!(session.diagnostics(), [], "{lines}");
            let seconds = |time: Time| time.0 / 1_000_000;
            let span = |it: &TroubleFact| (seconds(it.from), it.until.map(seconds));
            session.troubles().iter().map(span).collect::<Vec<_>>()
        };
        for (start, worse, mended) in [
            ("node message 300us", "node n2 message 3ms", "node n2 message 300us"),
            ("", "node n2 slow 10x", "node n2 slow none"),
            ("", "node n2 card 1MB/s", "node n2 card none"),
            ("disk sync 2ms", "disk n2 sync 50ms", "disk sync 2ms"),
            ("slow n1 2x", "slow n2 10x", "slow n2 1x"),
            ("", "slow n2 10x", "network slow none"),
            ("network loss 1%", "network loss 5%", "network loss 1%"),
        ] {
            assert_eq!(of(&format!("{start}\nat 1s {worse}")), [(1, None)], "{worse}");
            let both = format!("{start}\nat 1s {worse}\nat 3s {mended}");
            assert_eq!(of(&both), [(1, Some(3))], "{worse}");
            assert_eq!(
                of(&format!("{start}\n{worse}\nat 3s {mended}")),
                [],
                "it gets better: {worse}"
            );
        }
        let two = "at 1s slow n2 10x\nat 2s crash n1\nat 3s slow n2 1x\nat 4s restart n1";
        assert_eq!(of(two), [(1, Some(4))]);
    }

    #[test]
    fn a_dead_node_hears_nothing() {
        let session = studied(TEXT, 100_000);
        let loads = session.loads();
        let (name, cells) = &loads[0].nodes[1];
        let came: Vec<u32> = cells.iter().map(|cell| cell.messages).collect();
        assert_eq!((loads.len(), name.as_str()), (2, "n2"));
        let after = (2_000_000 / loads[0].stretch.0) as usize;
        assert!(came.iter().take(after / 3).sum::<u32>() > 0);
        assert_eq!(came.iter().skip(after).sum::<u32>(), 0);
        let crash = TroubleFact { from: Time(1_000_000), until: None };
        assert_eq!(session.troubles(), [crash]);
    }
}
