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

use super::commands::{PERCENT, add_fault, add_leader_fault, random_duration};
use super::link_history::LinkHistory;
use super::schedule::{Action, Fault, FaultSchedule, TimedCommand};
use super::targets::NemesisTargets;
use super::{FaultKind, MAX_FAULTS, NemesisSpec};
use crate::scenario::ast::{Command, Scenario};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, Rng, Time};

/// Base of the RNG stream labels; each nemesis adds its statement index.
const NEMESIS_RNG_STREAM: u64 = 0x6e65_6d65;
const MIN_FAULT_INTERVAL: Duration = Duration::millis(1);

/// The statements to which one nemesis expands.
pub(super) struct Expansion {
    /// The position of the nemesis in `Scenario::statements`.
    pub(super) statement_index: usize,
    /// Scenario text, in time order.
    pub(super) lines: Vec<String>,
}

/// Expands every nemesis of a scenario.
pub(super) fn generate_expansions(scenario: &Scenario) -> Vec<Expansion> {
    let targets = NemesisTargets::from_scenario(scenario);
    let mut generators = Vec::new();
    for (statement_index, statement) in scenario.statements.iter().enumerate() {
        if let Command::Nemesis(spec) = &statement.command {
            generators.push(FaultGenerator::new(spec, scenario.seed, statement_index, &targets));
        }
    }
    let mut schedule = FaultSchedule::new(&targets);
    loop {
        let active = generators.iter_mut().filter(|generator| generator.has_next_fault());
        let Some(earliest) = active.min_by_key(|generator| generator.next_at) else { break };
        earliest.draw_fault(&mut schedule);
    }
    let mut link_history = LinkHistory::new(scenario);
    for generator in &generators {
        for command in &generator.commands {
            if let Action::EndLinkFault(fault) = &command.action {
                link_history.add_fault(fault, generator.statement_index);
            }
        }
    }
    generators.into_iter().map(|generator| generator.finish(&link_history)).collect()
}

/// The progress of one nemesis through its time span.
struct FaultGenerator<'a> {
    spec: &'a NemesisSpec,
    targets: &'a NemesisTargets,
    statement_index: usize,
    rng: Rng,
    kinds: Vec<FaultKind>,
    next_at: Time,
    /// The number of faults drawn so far, including the skipped ones.
    fault_count: usize,
    commands: Vec<TimedCommand>,
}

impl<'a> FaultGenerator<'a> {
    fn new(
        spec: &'a NemesisSpec,
        seed: u64,
        statement_index: usize,
        targets: &'a NemesisTargets,
    ) -> Self {
        let mut rng = Rng::derive(seed, NEMESIS_RNG_STREAM + statement_index as u64);
        let kinds = select_faults(spec, targets, &mut rng);
        Self {
            spec,
            targets,
            statement_index,
            rng,
            kinds,
            next_at: spec.from,
            fault_count: 0,
            commands: Vec::new(),
        }
    }

    fn has_next_fault(&self) -> bool {
        let can_draw = !self.targets.nodes.is_empty() && !self.kinds.is_empty();
        can_draw && self.next_at < self.spec.until && self.fault_count < MAX_FAULTS
    }

    /// Draws the fault at `next_at`, and collects its commands if the schedule accepts it.
    fn draw_fault(&mut self, schedule: &mut FaultSchedule) {
        let spec = self.spec;
        let rng = &mut self.rng;
        let kind = self.kinds[rng.below(self.kinds.len() as u64) as usize];
        let end = (self.next_at + random_duration(rng, spec.duration_range)).min(spec.until);
        let node_index = rng.below(self.targets.nodes.len() as u64) as usize;
        let fault = Fault { kind, at: self.next_at, end, node_index };
        // With `targets_leader`, aim half of the faults at the leader. The others, and those that
        // cannot be aimed at it, hit the random node.
        let aims_at_leader = spec.targets_leader && rng.bernoulli(50 * PERCENT);
        let hit_leader = aims_at_leader && add_leader_fault(fault, schedule, rng);
        if !hit_leader {
            add_fault(fault, self.targets, schedule, rng);
        }
        self.commands.append(&mut schedule.commands);
        self.fault_count += 1;
        self.next_at += random_duration(rng, spec.interval_range).max(MIN_FAULT_INTERVAL);
    }

    fn finish(mut self, link_history: &LinkHistory) -> Expansion {
        // Restore the original membership at the end.
        if self.kinds.contains(&FaultKind::Members) {
            let text = format!("members {}", self.targets.numbered_nodes().join(" "));
            self.commands.push(TimedCommand { at: self.spec.until, action: Action::Run(text) });
        }
        // The sort is stable, so commands at the same time keep their order.
        self.commands.sort_by_key(|command| command.at);
        let mut lines = Vec::new();
        for TimedCommand { at, action } in self.commands {
            let texts = match action {
                Action::Run(text) => Vec::from([text]),
                Action::EndLinkFault(fault) => {
                    link_history.recovery_commands(&fault, self.statement_index)
                }
            };
            lines.extend(texts.iter().map(|text| format!("at {}ms {text}", at.0 / 1_000)));
        }
        Expansion { statement_index: self.statement_index, lines }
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
