//! The gallery, the lab page and the shard key advisor.

pub mod advisor;
pub mod gallery;
pub mod hero;
pub mod lab;
pub mod preview;
pub mod scenarios;
pub mod shortcuts;
