//! The steps of a migration. The strategies take much the same steps, and differ in their order.
//!
//! The order decides the downtime, which lasts from the freeze to the switch. Stop-and-copy freezes
//! first, so the shard is unavailable for the whole copy. Catch-up copies first, and freezes only
//! for the last writes. On-demand migration switches at once, and copies while the target serves.

use super::{MAX_SEARCHED_EVENTS, Scene, TravellingMessage};
use crate::controller::ControllerCommand;
use crate::system::strategy::MigrationStrategy;
use crate::view::inspect::MigrationPhase;
use crate::{Process, ShardEvent};
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, MessageClass, NodeId};
use shardlab_sim::SimEventKind;

/// A step that a learner can tell apart in the picture.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MoveStep {
    /// The shard's keys travel from the source to the target.
    Copy,
    /// The target receives the writes that were made during the copy.
    CatchUp,
    /// The source stops serving the shard.
    Freeze,
    /// The target starts serving the shard.
    Switch,
}

/// The progress of one migration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MoveView {
    pub shard: u16,
    /// The label of the source group. `to` is that of the target.
    pub from: String,
    pub to: String,
    /// All steps of the strategy, in their order.
    pub steps: Vec<MoveStep>,
    /// `None` before the first step and after the last.
    pub current: Option<MoveStep>,
    pub has_ended: bool,
    pub is_cancelled: bool,
    /// The time so far during which neither group has served the shard.
    pub downtime: Duration,
}

/// A move that an operator has requested, but that the controller has not committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PendingMove {
    pub shard: u16,
    /// The label of the target group.
    pub to: String,
}

fn steps(strategy: MigrationStrategy) -> &'static [MoveStep] {
    use MoveStep::{CatchUp, Copy, Freeze, Switch};
    match strategy {
        MigrationStrategy::StopCopy => &[Freeze, Copy, Switch],
        MigrationStrategy::OnDemand => &[Freeze, Switch, Copy],
        MigrationStrategy::CatchUp
        | MigrationStrategy::DualWrite
        | MigrationStrategy::AtomicSlot => &[Copy, CatchUp, Freeze, Switch],
    }
}

/// A phase changes only when data arrives, whereas the copy visibly begins when data is sent.
fn current_step(
    strategy: MigrationStrategy,
    phase: MigrationPhase,
    has_chunk_in_flight: bool,
) -> Option<MoveStep> {
    let is_copying_frozen_shard = strategy == MigrationStrategy::StopCopy && has_chunk_in_flight;
    Some(match phase {
        MigrationPhase::Waiting if !has_chunk_in_flight => return None,
        MigrationPhase::Waiting | MigrationPhase::Copying | MigrationPhase::Fetching => {
            MoveStep::Copy
        }
        MigrationPhase::CatchingUp => MoveStep::CatchUp,
        MigrationPhase::Switching if is_copying_frozen_shard => MoveStep::Copy,
        MigrationPhase::Switching => MoveStep::Freeze,
        MigrationPhase::CleaningUp => *steps(strategy).last()?,
    })
}

impl Scene<'_> {
    /// The operator's latest command, if that is a move which a controller node still holds.
    pub(super) fn pending_move(&self) -> Option<PendingMove> {
        let holds_command = |node: &NodeId| match self.view.cluster.machine(*node) {
            Some(Process::Server(server)) => server.pending_command_count() > 0,
            _ => false,
        };
        let holder =
            self.settings.sharding.layout.controllers.iter().copied().find(holds_command)?;
        let trace = self.session.trace();
        let seqs = trace.recent(self.session.playback_run().event_count(), MAX_SEARCHED_EVENTS);
        let command = seqs.rev().find_map(|seq| {
            let event = trace.get(seq).filter(|event| event.node == holder)?;
            let SimEventKind::Traced(traced) = &event.kind else { return None };
            match traced.get::<Process>()? {
                ShardEvent::CommandReceived { command, .. } => Some(command),
                _ => None,
            }
        })?;
        let ControllerCommand::Move(shard, target) = **command else { return None };
        // A follower holds a command for a moment after the leader has committed it.
        (self.latest.owner(shard) != Some(target))
            .then(|| PendingMove { shard: shard.0, to: self.group_label(Some(target)) })
    }

    pub(super) fn migration(&self, messages: &[TravellingMessage]) -> Option<MoveView> {
        let records = &self.metrics.migrations;
        let record = records.iter().find(|record| record.ended_at.is_none()).or(records.last())?;
        let (shard, strategy) = (record.shard.0, self.settings.strategy);
        let has_chunk_in_flight = messages
            .iter()
            .filter(|message| !message.is_lost)
            .any(|message| message.class == MessageClass::Bulk && message.shard == Some(shard));
        let mut steps = steps(strategy).to_vec();
        // With this planted bug, the source never stops serving.
        if self.settings.sharding.bugs.keep_serving {
            steps.retain(|step| *step != MoveStep::Freeze);
        }
        Some(MoveView {
            shard,
            from: self.group_label(Some(record.from)),
            to: self.group_label(Some(record.to)),
            steps,
            current: MigrationPhase::of(record)
                .and_then(|phase| current_step(strategy, phase, has_chunk_in_flight)),
            has_ended: record.ended_at.is_some(),
            is_cancelled: record.cancelled_at.is_some(),
            downtime: record.downtime(self.session.now()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunk_from_a_frozen_source_is_the_copy_only_under_stop_copy() {
        let step = |strategy| current_step(strategy, MigrationPhase::Switching, true);
        assert_eq!(step(MigrationStrategy::StopCopy), Some(MoveStep::Copy));
        assert_eq!(step(MigrationStrategy::CatchUp), Some(MoveStep::Freeze));
    }
}
