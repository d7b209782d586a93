//! The current positions of sequences, which are not transactional.

use super::{MetadataResponse, MetadataService};
use crate::SqlResult;
use crate::sequence::{Position, Sequence};
use crate::txn::{Timestamp, restart_error};
use alloc::rc::Rc;

#[derive(Clone, Copy, Debug)]
pub enum SequenceUpdate {
    /// Reserves this many values. A retransmission leaves a gap.
    Reserve(i64),
    Set {
        position: Position,
        /// If present, the update applies only at this position.
        expected: Option<Position>,
        /// Orders the updates, so that a delayed duplicate cannot rewind the sequence.
        at: Timestamp,
    },
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SequenceState {
    position: Position,
    restart_count: u64,
    set_at: Timestamp,
}

impl MetadataService {
    /// Responds with the position before the update.
    pub(super) fn update_sequence(
        &mut self,
        sequence: &Sequence,
        update: SequenceUpdate,
    ) -> SqlResult<MetadataResponse> {
        if !self.durable.catalog.sequences.values().any(|it| **it == *sequence) {
            let is_conditional = matches!(update, SequenceUpdate::Set { expected: Some(_), .. });
            return if is_conditional {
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
            SequenceUpdate::Set { position, expected, at } if at > state.set_at => {
                state.set_at = at;
                state.position =
                    if expected.is_none_or(|it| it == before) { position } else { before };
                if expected.is_none() {
                    let now = self.clock;
                    Rc::make_mut(&mut self.durable_mut().setval_times)
                        .insert(sequence.id.clone(), now);
                }
            }
            SequenceUpdate::Set { .. } => {}
        }
        Ok(MetadataResponse::SequencePosition(before))
    }
}
