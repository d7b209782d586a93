//! The simulated system: its nodes, their messages and the planted bugs.
//!
//! These modules can be read on their own. They know nothing of how a run is checked or shown. The
//! [crate documentation](crate) defines the terms, and says where to start.

pub(crate) mod client;
pub mod config;
pub(crate) mod disk;
pub(crate) mod halt;
pub(crate) mod inspection;
pub(crate) mod limits;
pub(crate) mod machine;
pub mod message;
pub(crate) mod protocol;
pub(crate) mod replica;
pub mod sandbox;
