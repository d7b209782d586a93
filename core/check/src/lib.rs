//! Correctness checkers: linearizability (`linear`), transaction isolation (`isolation`) and
//! temporal properties (`monitor`). Histories come from a simulation or from a file (`reader`).
//!
//! Invariant: checkers only observe. A violation is returned as data and never stops a run. Every
//! checker has a test with a history that it must reject.
//!
//! # Example
//!
//! A read that misses a completed write is not linearizable:
//!
//! ```
//! use shardlab_check::{ABSENT, HistoryRecorder, Input, Output};
//! use shardlab_check::{Budget, LinearizabilityChecker, ModelKind, Verdict};
//!
//! let initial_value = None;
//! let mut recorder = HistoryRecorder::new(initial_value);
//! let (key, value) = (recorder.intern("x"), recorder.intern("1"));
//! // The last argument locates the event in its source, such as a line of a file.
//! recorder.call("writer", key, Input::Put(value), 1).unwrap();
//! recorder.complete("writer", Output::Done, 2).unwrap();
//! recorder.call("reader", key, Input::Get, 3).unwrap();
//! recorder.complete("reader", Output::Found(ABSENT), 4).unwrap();
//!
//! let history = recorder.into_history().into();
//! let checker = LinearizabilityChecker::new(history, ModelKind::Register, Budget::default());
//! assert_eq!(checker.unwrap().decide(), Verdict::NotLinearizable);
//! ```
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
