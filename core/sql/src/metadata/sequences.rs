//! The current positions of sequences, which are not transactional.

use super::{MetadataResponse, MetadataService};
use crate::txn::restart_error;
use alloc::rc::Rc;
use shardlab_sql_query::sequence::{Position, Sequence};
use shardlab_sql_value::SqlResult;

#[derive(Clone, Copy, Debug)]
pub enum SequenceUpdate {
    /// Reserves this many values.
    Reserve(i64),
    /// `setval`.
    Set(Position),
    /// Gives back the unused end of a reservation, unless later values have been reserved.
    Release { used_until: Position, reserved_until: Position },
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SequenceState {
    position: Position,
    restart_count: u64,
}

impl MetadataService {
    /// Responds with the position before the update.
    pub(super) fn update_sequence(
        &mut self,
        sequence: &Sequence,
        update: SequenceUpdate,
    ) -> SqlResult<MetadataResponse> {
        if !self.durable.catalog.sequences.values().any(|it| **it == *sequence) {
            return if matches!(update, SequenceUpdate::Release { .. }) {
                Ok(MetadataResponse::Done)
            } else {
                Err(restart_error("the sequence was altered"))
            };
        }
        let state = self.durable_mut().sequence_states.entry(sequence.id.clone()).or_default();
        if state.restart_count != sequence.restart_count {
            (state.position, state.restart_count) = (sequence.initial, sequence.restart_count);
        }
        let before = state.position;
        match update {
            SequenceUpdate::Reserve(count) => state.position = sequence.skip(before, count),
            SequenceUpdate::Set(position) => {
                state.position = position;
                let now = self.clock;
                Rc::make_mut(&mut self.durable_mut().setval_times).insert(sequence.id.clone(), now);
            }
            SequenceUpdate::Release { used_until, reserved_until } => {
                if before == reserved_until {
                    state.position = used_until;
                }
            }
        }
        Ok(MetadataResponse::SequencePosition(before))
    }
}
