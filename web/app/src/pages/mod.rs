//! The gallery, the lab page and the shard key advisor.

pub mod choose;
pub mod gallery;
pub mod hero;
pub mod key;
pub mod lab;
pub mod preview;
pub mod scenarios;
