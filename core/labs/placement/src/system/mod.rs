//! The simulated system: its nodes, their messages and the planted bugs.
//!
//! These modules can be read on their own. They know nothing of how a run is checked or shown. The
//! [crate documentation](crate) defines the terms, and says where to start.

pub mod analyzer;
pub mod bugs;
pub(crate) mod expected_movement;
pub(crate) mod fan_out;
pub(crate) mod key_cache;
pub(crate) mod membership;
pub mod message;
pub(crate) mod move_counts;
pub mod report;
pub mod tables;
