//! The pages: the gallery one arrives at, the lab one works in, and the choice of a shard key.

pub mod choose;
pub mod gallery;
pub mod hero;
pub mod key;
pub mod lab;
pub mod preview;
pub mod scenarios;
