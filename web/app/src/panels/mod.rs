//! Panels of the lab page that apply to every lab.

pub mod blank;
pub mod book;
pub mod caption;
pub mod files;
pub mod history;
pub mod nemesis;
pub mod script;
pub mod shrink;
pub mod spacetime;
pub mod sweep;
pub mod trace;
pub mod verdicts;
pub mod whereis;
pub mod worker_boundary;
