//! The simulated system: its nodes, their messages and the planted bugs.
//!
//! These modules can be read on their own. They know nothing of how a run is checked or shown. The
//! [crate documentation](crate) defines the terms, and says where to start.

pub mod bugs;
pub mod controller;
pub(crate) mod incarnation;
pub mod machine;
pub mod map;
pub mod message;
pub(crate) mod readiness;
pub mod router;
pub(crate) mod scan;
pub mod storage;
pub(crate) mod version_clock;
