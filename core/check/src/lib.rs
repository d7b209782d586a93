//! Correctness checkers: linearizability (`linear`), transaction isolation (`isolation`) and
//! temporal properties (`monitor`). Histories come from a simulation or from a file (`reader`).
//!
//! Invariant: checkers only observe. A violation is returned as data and never stops a run. Every
//! checker has a test with a history that it must reject.
//!
//! # Terms
//!
//! - A *history* records the operations of all clients. An operation consists of a *call* and,
//!   usually, a *return*. Operations are identified by their index in the history.
//! - *Logical time* is the position of a call or return among all calls and returns. *Real-time
//!   order* puts one operation before another if it returned before the other was called.
//! - An operation is *completed* if its client learned the outcome. Otherwise it is *open*, or
//!   *indeterminate*: it may take effect at any time after its call, or never. Its return time is
//!   then [`OPEN`], which is later than any other time.
//! - A *failed* operation is known to have had no effect. A compare-and-set (CAS) whose comparison
//!   was false has not failed in this sense, because its result says something about the key.
//! - A *batch* is an atomic operation that consists of several *accesses*, each to one key. Any
//!   other operation is a single access.
//! - A *blind write* replaces a value without reading it.
//! - Keys, values and client names are interned as [`Symbol`]s. The symbol [`ABSENT`] is the value
//!   of a key that does not exist.
//!
//! The modules [`linear`] and [`isolation`] define the terms of their algorithms.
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
pub mod evidence;
pub mod history;
pub mod isolation;
pub mod linear;
pub mod model;
pub mod monitor;
pub mod reader;
pub mod record;
pub mod symbol;

pub use evidence::MissingEvidence;
pub use history::{Access, History, Input, OPEN, Operation, Output};
pub use linear::{Budget, LinearizabilityChecker, ModelKind, Verdict, Violation};
pub use monitor::{Decision, PropertyMonitor, TemporalOperator, TracePosition};
pub use record::{HistoryError, HistoryRecorder};
pub use symbol::{ABSENT, Symbol, SymbolTable};
