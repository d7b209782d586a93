//! Commands that load, run and share a single scenario.

pub mod diagnostic;
pub mod interleavings;
pub mod keywords;
pub mod link;
pub mod load;
pub mod report;
pub mod run;
pub mod vary;
