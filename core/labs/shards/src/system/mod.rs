//! The simulated system: its nodes, their messages and the planted bugs.
//!
//! These modules can be read on their own. They know nothing of how a run is checked or shown. The
//! [crate documentation](crate) defines the terms, and says where to start.

pub(crate) mod app;
pub(crate) mod breaker;
pub mod bugs;
pub mod chunk;
pub mod data;
pub mod machine;
pub mod message;
pub mod region;
pub mod router;
pub mod server;
pub mod store;
pub mod strategy;
pub mod stream;
