//! Raft tests. Most deliver individual messages by hand on the test network in `net`; `simulation`
//! uses the simulator.

mod data_loss;
mod election;
mod flow_control;
mod log;
mod members;
pub(crate) mod net;
mod pre_vote;
mod read;
mod simulation;
mod snapshot;
mod transfer;

use super::entry::Payload;
use alloc::vec::Vec;

/// Test payload: commands are integers, and the state lists those applied.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct TestPayload;

impl Payload for TestPayload {
    type Command = u32;
    type State = Vec<u32>;
    fn command_bytes(_: &u32) -> u64 {
        4
    }
    fn state_bytes(state: &Vec<u32>) -> u64 {
        4 * state.len() as u64
    }
    fn state_digest(state: &Vec<u32>) -> u64 {
        shardlab_base::hash::StableHasher::of(state)
    }
}
