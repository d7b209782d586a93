//! Requests and trace events of the placement analyzer, which computes the node of every key and
//! reports how many keys move after a change such as a join. It has no messages, timers or disk
//! writes, so the types that the simulator requires for them are empty.
//!
//! `tagged!` implements `Hash` with fixed variant numbers, which keep trace hashes stable.

use super::report::{PlacementChange, PlacementReport, Refusal};
use alloc::rc::Rc;
use shardlab_base::MessageClass;
use shardlab_base::hash::tagged;

/// Has no values, because the analyzer talks to no other node.
#[derive(Clone, Debug, Hash)]
pub enum Message {}

impl Message {
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match *self {}
    }

    #[must_use]
    pub fn class(&self) -> MessageClass {
        match *self {}
    }
}

/// Has no values, because the analyzer acts only on requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {}

/// Has no values, because the analyzer has no disk.
#[derive(Clone, Debug)]
pub enum Write {}

/// A command from the scenario to the analyzer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    ApplyChange(PlacementChange),
}

tagged!(Request {
    6 ApplyChange(change),
});

/// The outcome of a change, as recorded in the trace.
#[derive(Clone, Debug)]
pub enum AnalyzerEvent {
    /// The initial keys were placed, or a change was applied.
    Analyzed(Rc<PlacementReport>),
    /// A change was refused, and the placement is as before.
    Refused { change: PlacementChange, reason: Refusal },
}

tagged!(AnalyzerEvent {
    14 Analyzed(report),
    15 Refused { change, reason },
});
