//! Draws the random faults of a scenario's nemeses.
//!
//! Faults that are safe alone may be unsafe together: two `nemesis wipe` lines could erase two of
//! three disks at once. All nemeses therefore add their faults to one [`FaultSchedule`].
//!
//! Invariant: faults are drawn in time order, because the schedule remembers only when each one
//! ends. The nemesis whose next fault is the earliest always draws next.
//!
//! For example, if one nemesis is due at 1 s and 5 s and another at 3 s, the second draws between
//! the two faults of the first. It thus sees whether the fault from 1 s is still in effect.
//!
//! A nemesis may never end, so the faults form a stream. Each *step* of it either draws a fault and
//! queues its actions, or takes the earliest action from that queue. The stream thus holds only the
//! faults in progress, and a step ends quickly even if the schedule rejects every fault.

use super::commands::{PERCENT, add_fault, add_leader_fault, random_duration};
use super::link_history::{LinkFault, LinkHistory, RunOrder, round_to_millis};
use super::schedule::{Action, Fault, FaultSchedule, TimedCommand};
use super::targets::NemesisTargets;
use super::{FaultKind, NemesisSpec, parse_generated};
use crate::scenario::ast::{Command, Scenario};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, Rng, Time};

/// Base of the RNG stream labels. A nemesis adds its statement index. An endless one adds its index
/// among the nemeses instead, so that no other statement can change its faults by being inserted.
const NEMESIS_RNG_STREAM: u64 = 0x6e65_6d65;
/// Keeps the labels of endless nemeses apart from those of the others.
const ENDLESS_RNG_OFFSET: u64 = 1 << 32;
const MIN_FAULT_INTERVAL: Duration = Duration::millis(1);
/// Slowdowns are the only faults that can overlap without limit. A further one is skipped while
/// this many actions are queued.
const MAX_QUEUED_ACTIONS: usize = 2_000;

/// A command that a nemesis has generated.
pub(super) struct GeneratedCommand {
    /// A whole number of milliseconds.
    pub(super) at: Time,
    /// Index among the scenario's nemeses.
    pub(super) nemesis: usize,
    /// Scenario text, without a timing clause.
    pub(super) text: String,
}

/// The faults of a scenario that have not been expanded into statements.
#[derive(Clone, Debug)]
pub(crate) struct FaultPlan {
    targets: NemesisTargets,
    link_history: LinkHistory,
    stream: FaultStream,
}

/// Equal plans draw the same faults, given the same clusters and untimed statements.
impl PartialEq for FaultPlan {
    fn eq(&self, other: &Self) -> bool {
        self.stream.generators == other.stream.generators
    }
}

impl FaultPlan {
    /// Returns `None` if the scenario has no nemesis.
    pub(super) fn new(scenario: &Scenario) -> Option<Self> {
        if super::nemesis_statements(scenario).is_empty() {
            return None;
        }
        let targets = NemesisTargets::from_scenario(scenario);
        let mut generators: Vec<FaultGenerator> = Vec::new();
        for (statement_index, statement) in scenario.statements.iter().enumerate() {
            let Command::Nemesis(spec) = &statement.command else { continue };
            let label = if spec.is_endless() {
                ENDLESS_RNG_OFFSET + generators.len() as u64
            } else {
                statement_index as u64
            };
            let mut rng = Rng::derive(scenario.seed, NEMESIS_RNG_STREAM + label);
            let kinds = select_faults(spec, &targets, &mut rng);
            let can_draw = !targets.nodes.is_empty() && !kinds.is_empty();
            let next_at = can_draw.then_some(spec.from);
            generators.push(FaultGenerator { spec: spec.clone(), label, rng, kinds, next_at });
        }
        let schedule = FaultSchedule::new(&targets);
        let mut stream =
            FaultStream { generators, schedule, queue: VecDeque::new(), next_draw: None };
        stream.find_next_draw();
        Some(Self { targets, link_history: LinkHistory::new(scenario), stream })
    }

    /// The time at which the first long nemesis begins.
    pub(super) fn long_nemesis_start(&self) -> Option<Time> {
        let specs = self.stream.generators.iter().map(|generator| &generator.spec);
        specs.filter(|spec| spec.is_long()).map(|spec| spec.from).min()
    }

    /// The time of the plan's first step.
    pub(crate) fn next_at(&self) -> Option<Time> {
        self.stream.next_at()
    }

    /// A time before which both plans take the same steps, given the same clusters and untimed
    /// statements. `None` if they do not even begin together.
    pub(crate) fn divergence_time(&self, other: &Self) -> Option<Time> {
        let start = self.next_at().filter(|start| other.next_at() == Some(*start))?;
        let (ours, theirs) = (&self.stream.generators, &other.stream.generators);
        let changes =
            ours.iter().zip(theirs).filter_map(|(left, right)| left.divergence_time(right));
        let unpaired = ours.iter().skip(theirs.len()).chain(theirs.iter().skip(ours.len()));
        let earliest = changes.chain(unpaired.map(|generator| generator.spec.from)).min();
        Some(earliest.map_or(Time::NEVER, round_to_millis).max(start))
    }

    /// Continues the `stream` of another plan, which has not reached their `divergence_time`.
    #[cold]
    pub(crate) fn resume(&self, stream: &FaultStream) -> FaultStream {
        let mut resumed = stream.clone();
        resumed.generators.clone_from(&self.stream.generators);
        for (generator, previous) in resumed.generators.iter_mut().zip(&stream.generators) {
            // A nemesis that differs in more than its stop has not begun yet.
            if generator.draws_like(previous) {
                *generator = FaultGenerator { spec: generator.spec.clone(), ..previous.clone() };
            }
        }
        resumed.find_next_draw();
        resumed
    }

    /// A stream at the plan's first step.
    pub(crate) fn start(&self) -> FaultStream {
        self.stream.clone()
    }

    /// Takes one step of `stream`, and returns the commands to execute, if any.
    pub(crate) fn step(&self, stream: &mut FaultStream, scenario: &Scenario) -> Vec<Command> {
        let generated = stream.step(&self.targets, &self.link_history);
        generated.iter().filter_map(|command| parse_generated(scenario, &command.text)).collect()
    }

    /// Removes the commands up to `until` from the plan. They are sorted by nemesis, then by time.
    pub(super) fn take_commands(&mut self, until: Time, max_steps: usize) -> Vec<GeneratedCommand> {
        let mut commands = Vec::new();
        for _ in 0..max_steps {
            if self.next_at().is_none_or(|at| at > until) {
                break;
            }
            commands.extend(self.stream.step(&self.targets, &self.link_history));
        }
        commands.sort_by_key(|command| command.nemesis);
        commands
    }
}

/// A position in the faults of all nemeses. It refers to no statement, so it survives edits.
#[derive(Clone, Debug)]
pub(crate) struct FaultStream {
    /// One for each nemesis, in source order.
    generators: Vec<FaultGenerator>,
    schedule: FaultSchedule,
    /// The remaining actions of the faults drawn so far, in the order in which they run.
    queue: VecDeque<QueuedAction>,
    /// The earliest draw of any generator. Cached, because a run asks for it before every event.
    next_draw: Option<Draw>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Draw {
    at: Time,
    nemesis: usize,
}

#[derive(Clone, Debug)]
struct QueuedAction {
    at: Time,
    nemesis: usize,
    action: Action,
}

impl QueuedAction {
    fn order(&self) -> RunOrder {
        RunOrder::generated(self.at, self.nemesis)
    }

    fn ended_link_fault(&self) -> Option<LinkFault<'_>> {
        let Action::EndLinkFault(setting) = &self.action else { return None };
        Some(LinkFault { setting, nemesis: self.nemesis })
    }
}

impl FaultStream {
    /// The time of the next step; `None` once all nemeses have ended.
    pub(crate) fn next_at(&self) -> Option<Time> {
        let action_at = self.queue.front().map(|queued| queued.at);
        Time::earlier(self.next_draw.map(|draw| draw.at), action_at).map(round_to_millis)
    }

    fn step(&mut self, targets: &NemesisTargets, history: &LinkHistory) -> Vec<GeneratedCommand> {
        // All draws of a millisecond come first, since their actions may precede the queued ones.
        if let Some(draw) = self.next_draw
            && self.next_at() == Some(round_to_millis(draw.at))
        {
            self.draw(draw, targets);
            return Vec::new();
        }
        let Some(QueuedAction { at, nemesis, action }) = self.queue.pop_front() else {
            return Vec::new();
        };
        let texts = match action {
            Action::Run(text) => Vec::from([text]),
            Action::EndNodeFault { node, property } => {
                targets.node_history.recovery_commands(&node, property, round_to_millis(at))
            }
            Action::EndLinkFault(setting) => {
                let unfinished = self.queue.iter().filter_map(QueuedAction::ended_link_fault);
                history.recovery_commands(LinkFault { setting: &setting, nemesis }, unfinished)
            }
        };
        let at = round_to_millis(at);
        texts.into_iter().map(|text| GeneratedCommand { at, nemesis, text }).collect()
    }

    fn draw(&mut self, draw: Draw, targets: &NemesisTargets) {
        let allows_slowdown = self.queue.len() < MAX_QUEUED_ACTIONS;
        let generator = &mut self.generators[draw.nemesis];
        if generator.spec.stops_at == Some(draw.at) {
            generator.finish(draw.at, targets, &mut self.schedule);
        } else {
            generator.draw_fault(draw.at, targets, &mut self.schedule, allows_slowdown);
        }
        for TimedCommand { at, action } in self.schedule.commands.drain(..) {
            let queued = QueuedAction { at, nemesis: draw.nemesis, action };
            // Actions at the same time keep the order of their generation.
            let position = self.queue.partition_point(|other| other.order() <= queued.order());
            self.queue.insert(position, queued);
        }
        self.find_next_draw();
    }

    fn find_next_draw(&mut self) {
        let generators = self.generators.iter().enumerate();
        self.next_draw = generators
            .filter_map(|(nemesis, generator)| Some(Draw { at: generator.due_at()?, nemesis }))
            .min();
    }
}

/// The progress of one nemesis through its time span.
#[derive(Clone, Debug, PartialEq, Eq)]
struct FaultGenerator {
    spec: NemesisSpec,
    /// Identifies the stream of `rng`.
    label: u64,
    rng: Rng,
    kinds: Vec<FaultKind>,
    /// `None` after the last fault.
    next_at: Option<Time>,
}

impl FaultGenerator {
    /// The time of the next fault or, if that is earlier, of the stop.
    fn due_at(&self) -> Option<Time> {
        Time::earlier(Some(self.next_at?), self.spec.stops_at)
    }

    /// Whether both draw the same faults until one of them is stopped.
    fn draws_like(&self, other: &Self) -> bool {
        self.label == other.label
            && self.spec == NemesisSpec { stops_at: self.spec.stops_at, ..other.spec.clone() }
    }

    /// Returns `None` if the two never differ.
    fn divergence_time(&self, other: &Self) -> Option<Time> {
        let (ours, theirs) = (&self.spec, &other.spec);
        if !self.draws_like(other) {
            return Some(ours.from.min(theirs.from));
        }
        Time::earlier(ours.stops_at, theirs.stops_at).filter(|_| ours.stops_at != theirs.stops_at)
    }

    /// Draws the fault at `at`, and adds its commands to the schedule if that accepts it.
    fn draw_fault(
        &mut self,
        at: Time,
        targets: &NemesisTargets,
        schedule: &mut FaultSchedule,
        allows_slowdown: bool,
    ) {
        let spec = &self.spec;
        let rng = &mut self.rng;
        let kind = self.kinds[rng.below(self.kinds.len() as u64) as usize];
        let end = (at + random_duration(rng, spec.duration_range)).min(spec.until);
        let node_index = rng.below(targets.nodes.len() as u64) as usize;
        let fault = Fault { kind, at, end, node_index };
        // With `targets_leader`, aim half of the faults at the leader. The others, and those that
        // cannot be aimed at it, hit the random node.
        let aims_at_leader = spec.targets_leader && rng.bernoulli(50 * PERCENT);
        let hit_leader = aims_at_leader && add_leader_fault(fault, schedule, rng);
        if !hit_leader && (kind != FaultKind::Slow || allows_slowdown) {
            add_fault(fault, targets, schedule, rng);
        }
        let next_at = at + random_duration(rng, spec.interval_range).max(MIN_FAULT_INTERVAL);
        if next_at < spec.until {
            self.next_at = Some(next_at);
        } else {
            self.finish(self.spec.until, targets, schedule);
        }
    }

    /// Draws no further fault, and restores the original membership at `end`.
    fn finish(&mut self, end: Time, targets: &NemesisTargets, schedule: &mut FaultSchedule) {
        self.next_at = None;
        if self.kinds.contains(&FaultKind::Members) {
            schedule.push(end, format!("members {}", targets.numbered_nodes().join(" ")));
        }
    }
}

/// The named fault kinds. The keyword `mix` adds a nonempty random subset of the other ones.
fn select_faults(spec: &NemesisSpec, targets: &NemesisTargets, rng: &mut Rng) -> Vec<FaultKind> {
    let mut faults: Vec<FaultKind> =
        spec.faults.iter().copied().filter(|kind| *kind != FaultKind::Mix).collect();
    if !spec.faults.contains(&FaultKind::Mix) {
        return faults;
    }
    let candidates: Vec<FaultKind> = FaultKind::ALL
        .into_iter()
        .filter(|kind| *kind != FaultKind::Mix && targets.supports(*kind) && !faults.contains(kind))
        .collect();
    // Each schedule draws its own probability, 15% to 70%, of including a fault kind.
    let inclusion_ppm = rng.between(u64::from(15 * PERCENT), u64::from(70 * PERCENT)) as u32;
    let explicit_count = faults.len();
    for kind in &candidates {
        if rng.bernoulli(inclusion_ppm) {
            faults.push(*kind);
        }
    }
    // If the draws included no kind at all, pick one.
    if faults.len() == explicit_count
        && let Some(kind) = candidates.get(rng.below(candidates.len().max(1) as u64) as usize)
    {
        faults.push(*kind);
    }
    faults
}
