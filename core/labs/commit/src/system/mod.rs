//! The simulated system: its nodes, their messages and the planted bugs.
//!
//! These modules can be read on their own. They know nothing of how a run is checked or shown. The
//! [crate documentation](crate) defines the terms, and says where to start.

pub mod auditors;
pub mod bugs;
pub(crate) mod calvin;
pub(crate) mod client_coordinator;
pub mod clients;
pub mod clock;
pub mod coordinator;
pub mod escrow;
pub mod expiry;
pub mod group;
pub mod leg_history;
pub mod lock_wait;
pub mod machine;
pub mod message;
pub mod node;
pub(crate) mod one_phase;
pub(crate) mod parallel;
pub(crate) mod participant;
pub(crate) mod percolator;
pub mod protocol;
pub(crate) mod routing;
pub(crate) mod saga;
pub mod sequencer;
pub mod settings;
pub mod snapshot;
pub(crate) mod two_phase;
pub mod wal;
