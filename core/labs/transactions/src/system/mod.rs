//! The simulated system: its nodes, their messages and the planted bugs.
//!
//! These modules can be read on their own. They know nothing of how a run is checked or shown. The
//! [crate documentation](crate) defines the terms, and says where to start.

pub mod bugs;
pub mod clients;
pub mod database;
pub mod level;
pub mod log;
pub mod machine;
pub mod message;
pub mod replica;
pub(crate) mod serve;
pub(crate) mod session_clients;
pub mod step;
pub mod workload;
