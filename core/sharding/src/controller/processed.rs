//! Recognizes duplicate commands in bounded memory.
//!
//! Only the IDs of recent commands are kept, but a duplicate may arrive arbitrarily late. An
//! operator's IDs follow the order of issue, so the controller rejects all those up to the highest
//! that it has forgotten. For example, once `move s0 to g2` with ID 7 is forgotten, any command
//! with an ID of 7 or less has *expired*.
//!
//! Balancers and servers use hashes as IDs. Their commands need no expiry, because each names the
//! epoch or the disk that it is about, which makes a repetition harmless.

use super::ControllerCommand;
use alloc::collections::VecDeque;
use serde::{Deserialize, Serialize};

pub(super) const RETAINED_OPERATOR_IDS: usize = 4_096;
const RETAINED_HASHED_IDS: usize = 1_024;

/// The IDs of the latest executed or rejected commands, oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct ProcessedCommands {
    operator_ids: VecDeque<u64>,
    hashed_ids: VecDeque<u64>,
    highest_expired_id: Option<u64>,
}

impl ControllerCommand {
    pub(super) fn is_from_operator(&self) -> bool {
        !matches!(self, Self::IfEpoch(..) | Self::Ready(..) | Self::NewDisk { .. })
    }
}

impl ProcessedCommands {
    pub(super) fn contains(&self, id: u64) -> bool {
        self.operator_ids.contains(&id) || self.hashed_ids.contains(&id)
    }

    /// Whether the ID is too old to tell if its command has been processed.
    pub(super) fn has_expired(&self, operator_id: u64) -> bool {
        Some(operator_id) <= self.highest_expired_id
    }

    pub(super) fn forget_hashed_ids(&mut self) {
        self.hashed_ids.clear();
    }

    pub(super) fn insert(&mut self, id: u64, is_from_operator: bool) {
        if is_from_operator {
            if self.operator_ids.len() == RETAINED_OPERATOR_IDS {
                let forgotten = self.operator_ids.pop_front();
                self.highest_expired_id = self.highest_expired_id.max(forgotten);
            }
            self.operator_ids.push_back(id);
        } else {
            if self.hashed_ids.len() == RETAINED_HASHED_IDS {
                self.hashed_ids.pop_front();
            }
            self.hashed_ids.push_back(id);
        }
    }
}
