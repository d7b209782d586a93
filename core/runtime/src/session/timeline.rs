//! The computed part of a run: its trace, timeline markers and checkpoints.

use super::describe::{cut_text, fact, rule_text};
use super::fact::{EventFact, Lane, Lanes, MarkFact, OperationBar};
use super::run::Run;
use super::script::Script;
use super::start::Start;
use super::terms::Terms;
use crate::lab::{Alert, Note, Process, ScriptNote};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::direction::isolated;
use shardlab_base::told::Mark;
use shardlab_base::{NodeId, Patience, Span, Time, Watch};
use shardlab_sim::trace::EVENTS_MAX;
use shardlab_sim::{Event, Fault, Kind, Trace};

#[derive(Clone, Debug)]
pub struct Timeline {
    trace: Trace<Process>,
    front: Run,
    checkpoints: Vec<Run>,
    marks: Marks,
    events: Vec<Event<Process>>,
    /// Present until startup completes.
    starting: Option<Start>,
    halt: Halt,
    /// Set when the caller will not seek backward.
    pub is_one_way: bool,
}

/// Handling of an event that exceeds the execution budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Halt {
    /// No event has exceeded the budget.
    None,
    /// An event at this time was interrupted. The frontier is inconsistent and must be rolled back.
    Stopped(Time),
    /// The frontier must stay before this time.
    Before(Time),
    /// The user has lifted the limit.
    Never,
}

/// Limits for one call to `Timeline::extend_to`.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// Work units, as counted by `Run::work`.
    pub work: u64,
    pub events: u32,
}

/// Timeline markers, each tagged with its event's sequence number.
#[derive(Clone, Debug, Default)]
struct Marks {
    /// The first start event of each node.
    started: Vec<(NodeId, u32)>,
    faults: Vec<MarkFact>,
    notes: Vec<MarkFact>,
    captions: Vec<MarkFact>,
    /// Rejected administrative commands.
    refusals: Vec<MarkFact>,
    /// Descriptions of network events. The events carry only a partition or rule ID, which cannot
    /// be resolved after it is removed.
    links: Vec<(u32, String)>,
    terms: Terms,
}

/// Minimum distance between checkpoints, in units of `Run::progress`.
const SPACING: u64 = 8_192;
/// Most checkpoints kept per run.
pub const CHECKPOINTS_MAX: usize = 36;
/// Higher limit for labs with expensive events, to shorten the replay on each seek.
pub const CLOSE_MAX: usize = 64;
/// Beyond this much work, fewer checkpoints are kept: each may hold the placement of a million
/// keys.
const HEAVY: u64 = 200_000_000;
const HEAVY_MAX: usize = 12;
/// Limit per lane; the timeline could not show more distinctly.
const MARKS_MAX: usize = 4_000;

fn checkpoints(script: &Script) -> usize {
    let is_slow = script.scenario.clusters.iter().any(|it| it.kind.lab().has_heavy_events);
    if is_slow { CLOSE_MAX } else { CHECKPOINTS_MAX }
}

impl Timeline {
    /// Saved states from which seeks replay, oldest first.
    #[must_use]
    pub fn checkpoints(&self) -> &[Run] {
        &self.checkpoints
    }

    /// Creates a timeline and runs startup synchronously.
    #[must_use]
    pub fn new(script: &Script) -> Self {
        let mut timeline = Self::begin(script);
        let mut work = u64::MAX;
        while !timeline.start(script, &mut work) && timeline.halt == Halt::None {}
        timeline
    }

    /// Creates a timeline. Call `start` until it returns true before extending it.
    #[must_use]
    pub fn begin(script: &Script) -> Self {
        let mut events = Vec::new();
        let front = Run::new(script, &mut events);
        Self {
            trace: Trace::default(),
            checkpoints: alloc::vec![front.clone()],
            front,
            marks: Marks::default(),
            events,
            starting: Some(Start::default()),
            halt: Halt::None,
            is_one_way: false,
        }
    }

    /// Spends about `work` units on startup. Returns true once the run has started.
    pub fn start(&mut self, script: &Script, work: &mut u64) -> bool {
        let watch = self.watch(script);
        let Some(starting) = &mut self.starting else { return true };
        if matches!(self.halt, Halt::Before(_)) {
            return false;
        }
        watch.inspect(|watch| watch.begin());
        let has_begun = starting.step(&mut self.front, script, work, &mut self.events);
        if watch.is_some_and(Patience::end) {
            *self = Self { halt: Halt::Before(Time::ZERO), ..Self::begin(script) };
            return false;
        }
        if !has_begun {
            return false;
        }
        self.starting = None;
        self.record();
        self.checkpoints = alloc::vec![self.front.clone()];
        true
    }

    /// The budget that may interrupt the next event.
    fn watch(&self, script: &Script) -> Watch {
        script.watch.filter(|_| self.halt == Halt::None)
    }

    /// The time of the over-budget event, if any.
    #[must_use]
    pub fn halted(&self) -> Option<Time> {
        match self.halt {
            Halt::Stopped(at) | Halt::Before(at) => Some(at),
            Halt::None | Halt::Never => None,
        }
    }

    /// Whether the frontier has reached the halt.
    #[must_use]
    pub fn is_at_halt(&self, script: &Script) -> bool {
        match self.halt {
            Halt::Stopped(_) => true,
            Halt::Before(at) => self.front.due(script).is_none_or(|due| due >= at),
            Halt::None | Halt::Never => false,
        }
    }

    /// Lets all further events run to completion.
    pub fn insist(&mut self) {
        self.halt = Halt::Never;
    }

    #[must_use]
    pub fn insists(&self) -> bool {
        self.halt == Halt::Never
    }

    /// If an event was interrupted, restores the frontier from a checkpoint and returns true.
    pub fn back_off(&mut self, view: &Run) -> bool {
        let Halt::Stopped(at) = self.halt else { return false };
        self.rewrite(at, view);
        self.halt = Halt::Before(at);
        true
    }

    /// Returns `None` once the run has started.
    #[must_use]
    pub fn starting(&self) -> Option<u64> {
        self.starting.as_ref().map(Start::done)
    }

    /// The furthest state computed.
    #[must_use]
    pub fn front(&self) -> &Run {
        &self.front
    }

    /// All events up to the frontier.
    #[must_use]
    pub fn trace(&self) -> &Trace<Process> {
        &self.trace
    }

    /// Advances the frontier by about `max_events` units of `Run::progress`. Returns true once the
    /// run has ended.
    pub fn extend(&mut self, script: &Script, most: u32) -> bool {
        let goal = self.front.progress() + u64::from(most);
        while self.front.ended.is_none() && self.front.progress() < goal && !self.is_at_halt(script)
        {
            self.extend_by_one(script);
        }
        self.front.ended.is_some()
    }

    /// Advances the frontier through `time`. Returns false if `limit` or a halt stops it first.
    pub fn extend_to(&mut self, script: &Script, moment: Time, most: Budget) -> bool {
        let goal = self.front.work().saturating_add(most.work);
        let last = self.front.world.seq().saturating_add(most.events);
        while self.front.due(script).is_some_and(|due| due <= moment) {
            if self.front.work() >= goal
                || self.front.world.seq() >= last
                || self.is_at_halt(script)
            {
                return false;
            }
            if !self.extend_by_one(script) {
                break;
            }
        }
        if self.halted().is_some_and(|halt| halt <= moment) {
            return false;
        }
        if moment >= script.end {
            while self.front.ended.is_none() {
                self.extend_by_one(script);
            }
        }
        true
    }

    fn extend_by_one(&mut self, script: &Script) -> bool {
        let watch = self.watch(script).inspect(|watch| watch.begin());
        let running = self.front.step(script, &mut self.events);
        if watch.is_some_and(Patience::end) {
            self.events.clear();
            self.halt = Halt::Stopped(self.front.now());
            return false;
        }
        self.record();
        if !self.is_one_way && !self.front.is_working() && self.wants_checkpoint(script) {
            self.checkpoint(script);
        }
        running
    }

    #[cold]
    fn checkpoint(&mut self, script: &Script) {
        self.checkpoints.push(self.front.clone());
        let most = if self.front.work() < HEAVY { checkpoints(script) } else { HEAVY_MAX };
        while self.checkpoints.len() > most {
            self.forget_a_checkpoint();
        }
    }

    /// Spaces checkpoints evenly over the run's length, extrapolated from the current event rate.
    /// Denser ones would be evicted later, leaving gaps twice as long.
    fn wants_checkpoint(&self, script: &Script) -> bool {
        let (front, Some(last)) = (&self.front, self.checkpoints.last()) else { return true };
        let gap = front.progress().saturating_sub(last.progress());
        if gap < SPACING {
            return false;
        }
        let events = u64::from(front.world.seq().saturating_sub(last.world.seq()));
        let (took, left) = (front.now().since(last.now()), script.end.since(front.now()));
        // The number of further events that this gap allows for. Runs on every event, so avoids
        // division.
        let Some(room) = (gap * (checkpoints(script) as u64 - 1)).checked_sub(front.progress())
        else {
            return false;
        };
        room >= EVENTS_MAX.saturating_sub(front.world.seq()).into()
            || events.saturating_mul(left.0) < (room + 1).saturating_mul(took.0.max(1))
    }

    /// Evicts the checkpoint whose removal leaves the smallest gap.
    fn forget_a_checkpoint(&mut self) {
        let ways =
            self.checkpoints.windows(3).map(|three| three[2].progress() - three[0].progress());
        let shortest = (1..).zip(ways).min_by_key(|(_, way)| *way);
        if let Some((place, _)) = shortest {
            self.checkpoints.remove(place);
        }
    }

    fn record(&mut self) {
        for event in &self.events {
            if matches!(event.kind, Kind::Noted(_) | Kind::Fault(_)) {
                self.marks.read(event, &self.front);
            }
        }
        self.trace.append(&mut self.events);
    }

    #[must_use]
    pub fn fact(&self, event: &Event<Process>) -> EventFact {
        let fact = fact(event, &self.front.nodes);
        match self.marks.links_at(event.seq) {
            Some(text) => EventFact { text: isolated(text.into()), ..fact },
            None => fact,
        }
    }

    /// The latest checkpoint at or before `time`.
    #[must_use]
    pub fn checkpoint_at(&self, moment: Time) -> &Run {
        let behind = self.checkpoints.partition_point(|run| run.now() <= moment);
        &self.checkpoints[behind.saturating_sub(1)]
    }

    /// The latest checkpoint before event `seq`.
    #[must_use]
    pub fn checkpoint_before(&self, seq: u32) -> &Run {
        let behind = self.checkpoints.partition_point(|run| run.world.seq() < seq.max(1));
        &self.checkpoints[behind.saturating_sub(1)]
    }

    /// Discards everything computed from `time` on, rolling the frontier back to an earlier
    /// checkpoint if necessary.
    ///
    /// If `view` precedes `time` it becomes a checkpoint, because replaying even one event can take
    /// seconds.
    pub fn rewrite(&mut self, moment: Time, view: &Run) {
        if self.halted().is_none_or(|halt| halt >= moment) {
            self.halt = Halt::None;
        }
        let kept = self.checkpoints.partition_point(|run| run.now() < moment).max(1);
        self.checkpoints.truncate(kept);
        let is_known = view.now() < moment && view.world.seq() <= self.front.world.seq();
        let is_further = view.world.seq() > self.checkpoints[kept - 1].world.seq();
        if is_known && is_further && view.ended.is_none() && view.preparing().is_none() {
            if kept >= HEAVY_MAX {
                self.forget_a_checkpoint();
            }
            self.checkpoints.push(view.clone());
        }
        if self.front.now() < moment && self.front.ended.is_none() {
            return;
        }
        self.front = self.checkpoint_at(moment).clone();
        let len = self.front.world.seq();
        self.trace.truncate(len);
        self.marks.forget(len);
    }

    /// Timeline lanes up to the frontier, without verdicts.
    #[must_use]
    pub fn lanes(&self) -> Lanes {
        let stretches = crate::metric::series::STRETCHES as usize;
        let mut operations = alloc::vec![OperationBar::default(); stretches];
        let mut stretch = Span::ZERO;
        let mut notes = self.marks.notes.clone();
        for (party, measures) in self.front.measures.clusters().iter().enumerate() {
            let name = self.front.nodes.party(party);
            for Alert { at, text, is_over } in measures.tenants.alerts(self.front.now()) {
                let text = if name.is_empty() { text } else { alloc::format!("{name}: {text}") };
                let place = notes.partition_point(|mark| mark.at <= at);
                notes.insert(place, MarkFact { at, seq: None, text, mends: is_over });
            }
            stretch = measures.common.series.stretch();
            for (bar, stretch) in operations.iter_mut().zip(measures.common.series.stretches()) {
                bar.good += stretch.good;
                bar.bad += stretch.bad;
            }
        }
        Lanes {
            faults: self.marks.faults.clone(),
            notes,
            captions: self.marks.captions.clone(),
            terms: self.marks.terms.facts(&self.front.nodes),
            operations,
            stretch,
            verdicts: Vec::new(),
        }
    }

    /// Rejected administrative commands, with reasons.
    #[must_use]
    pub fn refusals(&self) -> &[MarkFact] {
        &self.marks.refusals
    }

    /// The latest fault, trace event or caption marker at or before `time`.
    #[must_use]
    pub fn last_mark(&self, moment: Time) -> Option<&MarkFact> {
        let lanes = [&self.marks.faults, &self.marks.notes, &self.marks.captions];
        let last = lanes.into_iter().filter_map(|lane| {
            let behind = lane.partition_point(|mark| mark.at <= moment);
            behind.checked_sub(1).map(|at| &lane[at])
        });
        last.max_by_key(|mark| mark.seq)
    }
}

impl Marks {
    #[inline(never)]
    fn read(&mut self, event: &Event<Process>, run: &Run) {
        let fell = self.terms.read(event, &run.nodes);
        let network = run.world.network();
        let links = match &event.kind {
            Kind::Fault(Fault::Cut { number }) => {
                network.cut(*number).map(|cut| cut_text(cut, &run.nodes))
            }
            Kind::Fault(Fault::Network { rule }) => {
                network.rule(rule.0).map(|rule| rule_text(rule, &run.nodes))
            }
            _ => None,
        };
        if let Some(text) = links.filter(|_| self.links.len() < MARKS_MAX) {
            self.links.push((event.seq, text));
        }
        let quiet = match &event.kind {
            // Initial settings are not faults.
            Kind::Fault(Fault::Network { .. } | Fault::Disk { .. } | Fault::Work { .. }) => {
                event.at == Time::ZERO
            }
            // A first start is a join, which has its own trace event.
            Kind::Fault(Fault::Started) => self.is_first(event.node, event.seq),
            Kind::Fault(_) => false,
            Kind::Noted(note) => match note.mark() {
                Mark::Quiet => true,
                Mark::Plain | Mark::Placed | Mark::Refused | Mark::Head => false,
                Mark::IfLed => !fell,
            },
            Kind::Sent { .. }
            | Kind::Delivered { .. }
            | Kind::Lost { .. }
            | Kind::Rang(_)
            | Kind::Landed { .. }
            | Kind::Requested { .. }
            | Kind::Replied { .. } => true,
        };
        if quiet {
            return;
        }
        let fact = fact(event, &run.nodes);
        let text = match fact.lane {
            Lane::Fault if event.node != NodeId::WORLD => match fact.text.strip_prefix("its ") {
                Some(rest) => alloc::format!("{}'s {rest}", fact.place),
                None => alloc::format!("{} {}", fact.place, fact.text),
            },
            Lane::Fault => self.links_at(event.seq).map_or(fact.text, String::from),
            Lane::Note | Lane::Operation | Lane::Wire => match &event.kind {
                Kind::Noted(note) => match note.mark() {
                    Mark::Head => {
                        let head = fact.text.split(':').next();
                        head.map(String::from).unwrap_or_default()
                    }
                    Mark::Placed | Mark::Refused | Mark::IfLed => {
                        let no_more = if fell { "leads no more: " } else { "" };
                        alloc::format!("{} {no_more}{}", fact.place, fact.text)
                    }
                    Mark::Quiet | Mark::Plain => fact.text,
                },
                _ => fact.text,
            },
        };
        let mends = match event.kind {
            Kind::Fault(Fault::Started | Fault::Resumed | Fault::Healed) => true,
            Kind::Fault(Fault::Work { was, is } | Fault::Disk { was, is }) => is.0 < was.0,
            Kind::Fault(Fault::Network { rule }) => {
                let as_before = shardlab_sim::Change { slow: Some(100), ..Default::default() };
                network.rule(rule.0).is_some_and(|(rule, _)| rule.change == as_before)
            }
            _ => false,
        };
        let mark = MarkFact { at: fact.at, seq: Some(fact.seq), text, mends };
        let refused = matches!(&event.kind, Kind::Noted(note) if note.mark() == Mark::Refused);
        if refused && self.refusals.len() < MARKS_MAX {
            self.refusals.push(mark.clone());
        }
        let lane = match (&event.kind, fact.lane) {
            (Kind::Noted(Note::Script(ScriptNote::Said(_))), _) => &mut self.captions,
            (_, Lane::Fault) => &mut self.faults,
            _ => &mut self.notes,
        };
        if lane.len() < MARKS_MAX {
            lane.push(mark);
        }
    }

    /// The saved description of network event `seq`.
    fn links_at(&self, seq: u32) -> Option<&str> {
        let place = self.links.binary_search_by_key(&seq, |(seq, _)| *seq).ok()?;
        Some(&self.links[place].1)
    }

    /// Returns true if the node has not started before.
    fn is_first(&mut self, node: NodeId, seq: u32) -> bool {
        let first = !self.started.iter().any(|(other, _)| *other == node);
        if first {
            self.started.push((node, seq));
        }
        first
    }

    fn forget(&mut self, len: u32) {
        self.started.retain(|(_, seq)| *seq < len);
        self.links.retain(|(seq, _)| *seq < len);
        let Self { faults, notes, captions, refusals, .. } = self;
        for lane in [faults, notes, captions, refusals] {
            lane.retain(|mark| mark.seq.is_some_and(|seq| seq < len));
        }
        self.terms.forget(len);
    }
}
