//! Correctness checkers: linearizability (`linear`), transaction isolation (`isolation`) and
//! temporal properties (`monitor`). Histories come from a simulation or from a file (`reader`).
//!
//! Invariant: checkers only observe. A violation is returned as data and never stops a run. Every
//! checker has a test with a history that it must reject.
#![no_std]

extern crate alloc;

pub mod display;
pub mod history;
pub mod isolation;
pub mod linear;
pub mod model;
pub mod monitor;
pub mod reader;
pub mod record;
pub mod symbol;

pub use history::{Access, History, Input, OPEN, Operation, Output};
pub use linear::{Budget, LinearizabilityChecker, ModelKind, Verdict, Violation};
pub use monitor::{Decision, PropertyMonitor, TemporalOperator};
pub use record::{HistoryError, HistoryRecorder};
pub use symbol::{ABSENT, Symbol, SymbolTable};
