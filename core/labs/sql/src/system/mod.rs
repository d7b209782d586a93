//! The simulated system: its nodes, their messages and the planted bugs.
//!
//! These modules can be read on their own. They know nothing of how a run is checked or shown. The
//! [crate documentation](crate) defines the terms, and says where to start.

pub mod bugs;
pub mod clients;
pub mod config;
pub mod cost;
pub mod cpu_costs;
pub mod event;
pub mod gateway;
pub mod geography;
pub(crate) mod hosting;
pub mod machine;
pub mod message;
pub mod server;
pub mod service;
pub(crate) mod work;
