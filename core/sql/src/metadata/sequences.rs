//! The current positions of SQL sequences.
//!
//! Asking the metadata service for every `nextval` would cost a round trip and a replicated write.
//! A gateway therefore reserves a block of values here, and hands them out on its own (see
//! `gateway::dml::sequence_calls`). For example, if gateways A and B each reserve 10 values of a
//! new sequence, A gets 1 to 10 and B gets 11 to 20. The values are unique, but not ordered across
//! gateways. B can give back its unused values, but A cannot, because later ones are reserved.
//!
//! As in PostgreSQL, an update takes effect at once and is not undone if its transaction rolls
//! back.

use super::{MetadataResponse, MetadataService};
use crate::txn::Rejection;
use alloc::rc::Rc;
use shardlab_sql_query::sequence::{Position, Sequence};
use shardlab_sql_value::SqlResult;

/// A change that a gateway requests to the position of a sequence.
#[derive(Clone, Copy, Debug)]
pub enum SequenceUpdate {
    /// Reserves this many values.
    Reserve(i64),
    /// Moves the sequence for `setval`, which invalidates all earlier reservations.
    Set(Position),
    /// Gives back the unused end of a reservation, unless later values have been reserved.
    Release { used_until: Position, reserved_until: Position },
}

/// The replicated state of one sequence. Its definition is in the catalog.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SequenceState {
    position: Position,
    /// The `Sequence::restart_count` that `position` belongs to. A restart changes only the
    /// catalog, and the next update notices the difference and resets the position.
    restart_count: u64,
}

impl MetadataService {
    /// Applies `update`, and responds with the position before it. `sequence` is the gateway's copy
    /// of the definition, which must still be current.
    pub(super) fn update_sequence(
        &mut self,
        sequence: &Sequence,
        update: SequenceUpdate,
    ) -> SqlResult<MetadataResponse> {
        if !self.durable.catalog.sequences.values().any(|current| **current == *sequence) {
            // Giving values back is optional, so it need not fail for an altered sequence.
            return if matches!(update, SequenceUpdate::Release { .. }) {
                Ok(MetadataResponse::Done)
            } else {
                Err(Rejection::OutdatedPlan.error())
            };
        }
        let state = self.durable_mut().sequence_states.entry(sequence.id.clone()).or_default();
        if state.restart_count != sequence.restart_count {
            *state =
                SequenceState { position: sequence.initial, restart_count: sequence.restart_count };
        }
        let before = state.position;
        match update {
            SequenceUpdate::Reserve(count) => state.position = sequence.skip(before, count),
            SequenceUpdate::Set(position) => {
                state.position = position;
                // Every reply carries this time, from which gateways learn to discard their blocks.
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
