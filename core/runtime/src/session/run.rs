//! One run of a scenario: the simulated world, its position in the script, and its observers.
//!
//! Invariant: a clone of a `Run` is a checkpoint and continues exactly as the original would.

use super::build;
use super::describe::happening;
use super::judge::Judge;
use super::number::Source;
use super::perform::perform;
use super::script::{Due, Pending, REPEATS_MAX, Script};
use crate::lab::measures::Measures;
use crate::lab::{Built, Laws, Note, Process, Request, ScriptNote};
use crate::scenario::{Command, When};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::{NodeId, Role, Span, Time};
use shardlab_sim::trace::EVENTS_MAX;
use shardlab_sim::{Event, Fault, Kind, Power, World};
use shardlab_storage::Key;

/// Identifies an execution of a statement. Avoids statement indexes, because a run survives edits
/// that shift them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occasion {
    /// Index into `Script::initial_statements`.
    Start(u32),
    /// Index into `Script::schedule`.
    Scheduled(u32),
    /// Index into `Script::triggers`.
    Triggered(u32),
}

const IDLE_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug)]
enum Order {
    Scheduled(Due),
    /// The earliest delayed trigger.
    Delayed(Pending),
}

impl Order {
    fn at(self) -> Time {
        match self {
            Self::Scheduled(due) => due.at,
            Self::Delayed(pending) => pending.at,
        }
    }
}

/// Limit on statements that one step can trigger without time advancing.
const CASCADE_MAX: u32 = 64;

/// Limit on placement work per run. See `Run::work`.
pub const WORK_MAX: u64 = crate::scenario::WORK_MAX;
/// Work units per step, chosen to take less than a frame.
const WORK_AT_ONCE: u64 = 250_000;
/// Work units that take about as long as one event.
const WORK_AN_EVENT: u64 = 64;
/// Work units that take about as long as processing one row.
const WORK_A_ROW: u64 = 8;

/// Records that a run hit a resource limit before its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Truncation {
    /// True for the placement work limit, false for the event limit.
    pub by_work: bool,
    pub events: u32,
    pub at: Time,
}

impl Truncation {
    #[must_use]
    pub fn words(&self) -> String {
        let (events, at) = (self.events, Span(self.at.0));
        match self.by_work {
            true => format!(
                "The run was cut at {at}, after {events} events: a placement analysis takes no more \
                 than {WORK_MAX} steps in all."
            ),
            false => format!(
                "The run was cut at {events} events, at {at}: a run has no more than {EVENTS_MAX}."
            ),
        }
    }
}

/// Accumulated `skew` and `drift` settings for a list of node names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClockWord {
    names: Rc<[String]>,
    /// Wall clock offset in microseconds.
    skew: i64,
    /// Clock drift in ppm, if set.
    drift: Option<i32>,
}

#[derive(Clone, Debug)]
pub struct Run {
    pub world: World<Process>,
    pub nodes: NodeTable,
    pub built: Rc<Vec<Built>>,
    pub measures: Measures,
    /// Invariant monitors by cluster; `None` for a cluster without nodes.
    pub laws: Vec<Option<Laws>>,
    pub judge: Judge,
    /// Kept for nodes that join later.
    pub clocks: Vec<ClockWord>,
    /// The current caption and its start time.
    pub caption: Option<(Time, Rc<str>)>,
    /// Set once the run has ended.
    pub ended: Option<Time>,
    /// Set if a limit ended the run. Open expectations then remain undecided.
    pub truncated: Option<Truncation>,
    /// The most recently loaded keys, whose allocations clients share.
    pub(super) loaded: Rc<[Key]>,
    /// The nodes that `leader` last resolved to.
    pub(super) led: Vec<NodeId>,
    /// The nodes that names such as `g1.leader` last resolved to.
    pub(super) led_groups: Vec<(String, NodeId)>,
    /// Statement executions that had no effect.
    idle: Vec<Occasion>,
    /// Execution count per trigger.
    carried: Vec<u32>,
    next: usize,
    delayed: Vec<Pending>,
    /// Indexes into `Script::triggers`.
    fired: Vec<u32>,
    /// Requests awaiting incremental preparation. The first is in progress.
    awaited: VecDeque<(NodeId, Request)>,
    work: u64,
    /// Row work reported through the execution budget. Affects only time slicing, never results.
    watched: u64,
}

impl Run {
    /// Builds the world with all nodes powered off. `Startup` starts them.
    #[must_use]
    pub fn new(script: &Script, out: &mut Vec<Event<Process>>) -> Self {
        let scenario = &script.scenario;
        let places = scenario.sites.iter().map(|site| (site.name.clone(), site.nodes.clone()));
        let mut run = Self {
            world: World::new(scenario.seed, build::base_links(scenario)),
            nodes: NodeTable::new(scenario.parties(), &scenario.groups, places.collect()),
            built: Rc::default(),
            measures: Measures::new(scenario.clusters.iter().map(|it| &it.kind), script.end),
            laws: Vec::new(),
            judge: Judge::new(scenario),
            clocks: Vec::new(),
            caption: None,
            ended: None,
            truncated: None,
            loaded: Rc::default(),
            led: Vec::new(),
            led_groups: Vec::new(),
            idle: Vec::new(),
            carried: alloc::vec![0; script.triggers.len()],
            next: 0,
            delayed: Vec::new(),
            fired: Vec::new(),
            awaited: VecDeque::new(),
            work: 0,
            watched: 0,
        };
        build::build(&mut run, script, out);
        let first = |party: usize| {
            let at = run.nodes.all().iter().position(|entry| entry.cluster == party)?;
            run.world.config(NodeId(at as u32)).map(|config| config.new_monitor())
        };
        run.laws = (0..scenario.parties().count()).map(first).collect();
        let (measures, laws, nodes, world) = (&run.measures, &run.laws[..], &run.nodes, &run.world);
        run.judge.begin(Source { measures, laws, nodes, world, scenario, now: Time::ZERO });
        run
    }

    #[must_use]
    pub fn now(&self) -> Time {
        self.world.now()
    }

    /// Returns `None` if nothing more is due before the end of the run.
    #[must_use]
    #[inline]
    pub fn due(&self, script: &Script) -> Option<Time> {
        if self.ended.is_some() {
            return None;
        }
        if !self.awaited.is_empty() {
            return Some(self.now());
        }
        let next = Time::earlier(self.next_order(script).map(Order::at), self.world.due())?;
        (next <= script.end).then_some(next)
    }

    fn next_order(&self, script: &Script) -> Option<Order> {
        let scheduled = script.schedule.get(self.next).copied();
        match (scheduled, self.delayed.first().copied()) {
            (Some(one), Some(two)) if two.at < one.at => Some(Order::Delayed(two)),
            (Some(one), _) => Some(Order::Scheduled(one)),
            (None, two) => two.map(Order::Delayed),
        }
    }

    /// Executes the next statement or event, appending to `out`. Returns false if the run has
    /// ended.
    pub fn step(&mut self, script: &Script, out: &mut Vec<Event<Process>>) -> bool {
        let first = out.len();
        if self.due(script).is_none() || self.is_full() {
            self.finish(script);
            return false;
        }
        if !self.awaited.is_empty() {
            self.work_out(out);
            self.read(script, out, first);
            return true;
        }
        let order = self.next_order(script);
        let first_in_line = |order: &Order| self.world.due().is_none_or(|due| order.at() <= due);
        match order.filter(first_in_line) {
            Some(order) => {
                self.world.wait(order.at());
                let (statement, occasion) = match order {
                    Order::Scheduled(due) => {
                        self.next += 1;
                        let place = self.next as u32 - 1;
                        (script.statement(due.statement), Occasion::Scheduled(place))
                    }
                    Order::Delayed(pending) => {
                        self.delayed.remove(0);
                        let trigger = pending.trigger;
                        (script.triggered(trigger), Occasion::Triggered(trigger))
                    }
                };
                if let Some(statement) = statement {
                    self.carry_out(script, &statement.what, occasion, out);
                }
            }
            None => {
                self.world.step(out);
            }
        }
        self.read(script, out, first);
        if let Some(watch) = script.watch {
            self.watched += u64::from(watch.take_rows()) * WORK_A_ROW;
        }
        true
    }

    /// Executes a command and records whether it was a no-op.
    #[cold]
    pub(super) fn carry_out(
        &mut self,
        script: &Script,
        command: &Command,
        occasion: Occasion,
        out: &mut Vec<Event<Process>>,
    ) {
        let first = out.len();
        let uncut = self.world.network().cuts().is_empty();
        perform(self, script, command, out);
        if let Occasion::Triggered(trigger) = occasion
            && let Some(count) = self.carried.get_mut(trigger as usize)
        {
            *count += 1;
        }
        let heard = |event: &Event<Process>| self.world.power(event.node) != Power::Down;
        let changed = match command {
            // A request to a crashed node is traced but has no effect.
            Command::Own(_) | Command::Split(..) | Command::Merge(..) | Command::Move(..) => {
                out[first..].iter().any(heard) || self.is_working()
            }
            Command::Heal => !uncut,
            // Already expanded into individual statements.
            Command::Nemesis(_) => true,
            _ => out.len() > first || self.is_working(),
        };
        if !changed && self.idle.len() < IDLE_MAX {
            self.idle.push(occasion);
        }
    }

    #[must_use]
    pub fn idle(&self) -> &[Occasion] {
        &self.idle
    }

    /// Returns `(executions, no-ops)` for each statement.
    #[must_use]
    pub fn tally(&self, script: &Script) -> Vec<(u32, u32)> {
        let statements = &script.scenario.statements;
        let mut tally = alloc::vec![(0, 0); statements.len()];
        let at_start: Vec<u32> = script.at_start().map(|(number, _)| number).collect();
        let mut done = |number: Option<u32>, times: u32, idle: u32| {
            if let Some(of) = number.and_then(|number| tally.get_mut(number as usize)) {
                *of = (of.0 + times, of.1 + idle);
            }
        };
        for number in &at_start {
            done(Some(*number), 1, 0);
        }
        for due in &script.schedule[..self.next] {
            done(Some(due.statement), 1, 0);
        }
        for (trigger, times) in script.triggers.iter().zip(&self.carried) {
            done(Some(*trigger), *times, 0);
        }
        for occasion in &self.idle {
            let number = match *occasion {
                Occasion::Start(place) => at_start.get(place as usize).copied(),
                Occasion::Scheduled(place) => {
                    script.schedule.get(place as usize).map(|due| due.statement)
                }
                Occasion::Triggered(trigger) => script.triggers.get(trigger as usize).copied(),
            };
            done(number, 0, 1);
        }
        tally
    }

    /// Records a clock setting for nodes that later join under one of `names`.
    pub(super) fn set_clocks(&mut self, names: &[String], skew: i64, drift: Option<i32>) {
        let known = self.clocks.iter().position(|word| *word.names == *names);
        let mut word = match known {
            // The latest drift wins, so an entry that sets one moves to the end.
            Some(at) => self.clocks.remove(at),
            None => ClockWord { names: names.into(), skew: 0, drift: None },
        };
        word.skew = word.skew.saturating_add(skew);
        word.drift = drift.or(word.drift);
        match known.filter(|_| drift.is_none()) {
            Some(at) => self.clocks.insert(at, word),
            None => self.clocks.push(word),
        }
    }

    /// Applies matching clock overrides to a new node.
    pub(super) fn furnish_clocks(&mut self, node: NodeId) {
        for word in &self.clocks {
            if word.names.iter().any(|name| self.nodes.means(name, node)) {
                self.world.preset_clock(node, word.skew, word.drift);
            }
        }
    }

    fn is_full(&self) -> bool {
        self.world.seq() >= EVENTS_MAX || self.work >= WORK_MAX
    }

    /// Work units spent so far: one per node, ring point or slot examined for a key. Includes row
    /// work if there is an execution budget.
    #[must_use]
    pub fn work(&self) -> u64 {
        self.work + self.watched
    }

    /// Computation so far, measured in events, with work units converted by cost.
    #[must_use]
    pub fn progress(&self) -> u64 {
        u64::from(self.world.seq()) + self.work() / WORK_AN_EVENT
    }

    /// Whether a machine is preparing a request. Simulated time does not advance meanwhile.
    #[must_use]
    pub fn is_working(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Returns `(done, total)` for the request being prepared.
    #[must_use]
    pub fn preparing(&self) -> Option<(usize, usize)> {
        let (node, _) = self.awaited.front()?;
        self.world.machine(*node)?.preparing()
    }

    /// Queues a request to be prepared incrementally and delivered before any other event.
    pub(super) fn prepare(&mut self, node: NodeId, request: Request) {
        self.awaited.push_back((node, request));
    }

    /// Advances preparation of the first deferred request and delivers it when ready.
    #[cold]
    fn work_out(&mut self, out: &mut Vec<Event<Process>>) {
        let Some((node, request)) = self.awaited.front() else { return };
        if let Some(machine) = self.world.machine_mut(*node) {
            let mut left = WORK_AT_ONCE;
            let ready = machine.prepare(request, &mut left);
            self.work += WORK_AT_ONCE - left;
            if !ready {
                return;
            }
        }
        if let Some((node, request)) = self.awaited.pop_front() {
            self.world.request(node, request, out);
        }
    }

    #[cold]
    fn finish(&mut self, script: &Script) {
        if self.ended.is_none() {
            let full = self.is_full();
            let end = if full { self.now() } else { script.end.max(self.now()) };
            if !full {
                // Nothing is due before the end, so nothing is skipped.
                self.world.wait(end.min(self.world.due().unwrap_or(end)));
            }
            self.ended = Some(end);
            let (by_work, events) = (self.work >= WORK_MAX, self.world.seq());
            self.truncated = full.then_some(Truncation { by_work, events, at: end });
            self.look(script, end, self.world.seq());
        }
    }

    /// Observes `out[first..]`, including events appended by triggers.
    fn read(&mut self, script: &Script, out: &mut Vec<Event<Process>>, first: usize) {
        let (mut at, mut cascade) = (first, 0);
        while at < out.len() {
            self.read_one(script, out, &mut at, &mut cascade);
        }
    }

    /// Feeds `out[*at]` to metrics, monitors and triggers, and advances `at`. Triggered statements
    /// append to `out` and increment `cascade`.
    #[inline]
    pub(super) fn read_one(
        &mut self,
        script: &Script,
        out: &mut Vec<Event<Process>>,
        at: &mut usize,
        cascade: &mut u32,
    ) {
        let event = &out[*at];
        *at += 1;
        let (node, now) = (event.node, event.at);
        let actor = self.nodes.get(node).map(|actor| (actor.cluster, actor.role));
        let before = self.measures.changes();
        let mut broken = false;
        if let Some((cluster, role)) = actor {
            if let (Kind::Delivered { from }, Role::Storage | Role::Replica) = (&event.kind, role) {
                self.measures.arrived(cluster, *from);
                // Count the delivered message, which was queued until now.
                if let Some(load) = self.world.load(node) {
                    self.measures.lines.see(node, now, load.queue + 1);
                }
                if let Some(work) = self.world.last_work(node) {
                    self.measures.worked(cluster, work, now);
                }
            }
            self.measures.read(cluster, event);
            if Laws::sees(event)
                && let Some(laws) = self.laws.get_mut(cluster).and_then(Option::as_mut)
            {
                broken = self.measures.watch(laws, event, (&self.world, &self.nodes, cluster));
            }
        }
        if matches!(event.kind, Kind::Fault(Fault::Cut { .. } | Fault::Healed)) {
            self.rewired(event);
        }
        let has_changed = self.measures.changes() != before;
        // Fast path: most messages and timers affect no expectation or trigger.
        let is_plain = !matches!(event.kind, Kind::Noted(_) | Kind::Fault(_));
        if !is_plain || broken || has_changed || !script.triggers.is_empty() {
            self.react(script, (out, *at - 1), (broken, has_changed), cascade);
        }
    }

    /// Partition events belong to no node, so every cluster's monitor sees them.
    #[cold]
    fn rewired(&mut self, event: &Event<Process>) {
        for (party, laws) in self.laws.iter_mut().enumerate() {
            if let Some(laws) = laws {
                self.measures.watch(laws, event, (&self.world, &self.nodes, party));
            }
        }
    }

    /// Updates expectations and fires triggers for `out[at]`.
    #[inline(never)]
    fn react(
        &mut self,
        script: &Script,
        (out, at): (&mut Vec<Event<Process>>, usize),
        (broken, has_changed): (bool, bool),
        cascade: &mut u32,
    ) {
        let event = &out[at];
        let (node, seq, now) = (event.node, event.seq, event.at);
        let mut stop = false;
        match &event.kind {
            Kind::Noted(Note::Script(ScriptNote::Said(text))) => {
                self.caption = Some((now, text.clone()));
            }
            Kind::Noted(Note::Script(ScriptNote::Stopped)) => stop = true,
            Kind::Fault(fault) if *fault != Fault::Started => self.judge.fault(now),
            _ => {}
        }
        let mut fired = match script.triggers.is_empty() {
            true => Vec::new(),
            false => self.triggered(script, event.at, happening(event)),
        };
        if broken {
            fired.extend(self.triggered(script, event.at, Some(("broken", node))));
        }
        if has_changed {
            self.look(script, now, seq);
        }
        if stop {
            self.ended = Some(now);
            self.look(script, now, seq);
        }
        for mut pending in fired {
            *cascade += 1;
            if pending.at <= now && *cascade > CASCADE_MAX {
                // Delay mutually triggering statements so that time advances.
                pending.at = now + Span::millis(1);
            }
            if pending.at > now {
                let place = self.delayed.partition_point(|other| *other <= pending);
                self.delayed.insert(place, pending);
            } else if let Some(statement) = script.triggered(pending.trigger) {
                let occasion = Occasion::Triggered(pending.trigger);
                self.carry_out(script, &statement.what, occasion, out);
            }
        }
    }

    fn look(&mut self, script: &Script, now: Time, seq: u32) {
        let (measures, laws, nodes) = (&self.measures, &self.laws[..], &self.nodes);
        let world = &self.world;
        self.judge
            .look(Source { measures, laws, nodes, world, scenario: &script.scenario, now }, seq);
    }

    /// The delayed triggers and the indexes of all triggers fired so far.
    #[must_use]
    pub fn pending(&self) -> (&[Pending], &[u32]) {
        (&self.delayed, &self.fired)
    }

    /// Whether the `on` statement with this index has fired.
    #[must_use]
    pub fn has_fired(&self, script: &Script, statement: u32) -> bool {
        let trigger = script.triggers.iter().position(|number| *number == statement);
        trigger.is_some_and(|trigger| self.fired.contains(&(trigger as u32)))
    }

    /// Marks the triggers that match an event as fired and returns their pending executions.
    fn triggered(
        &mut self,
        script: &Script,
        at: Time,
        happened: Option<(&'static str, NodeId)>,
    ) -> Vec<Pending> {
        let mut fired = Vec::new();
        let Some((word, about)) = happened else { return fired };
        for (trigger, number) in (0..).zip(&script.triggers) {
            let Some(statement) = script.statement(*number) else { continue };
            let When::On { node, event: wanted, again, delay } = &statement.when else { continue };
            let fits = wanted == word
                && node.as_ref().is_none_or(|name| self.nodes.meant(name).contains(&about));
            if fits && (*again || !self.fired.contains(&trigger)) {
                if !self.fired.contains(&trigger) {
                    self.fired.push(trigger);
                }
                // Bound the backlog that a burst of events can create.
                if self.delayed.len() < REPEATS_MAX {
                    fired.push(Pending { at: at + *delay, trigger });
                }
            }
        }
        fired
    }

    pub(super) fn say(&mut self, text: &str, out: &mut Vec<Event<Process>>) {
        self.world.note(NodeId::WORLD, Note::Script(ScriptNote::Said(text.into())), out);
    }

    /// Ends the run at the current time.
    pub(super) fn stop(&mut self, out: &mut Vec<Event<Process>>) {
        self.world.note(NodeId::WORLD, Note::Script(ScriptNote::Stopped), out);
    }
}
