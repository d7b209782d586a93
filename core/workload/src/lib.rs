//! SQL traffic and its black-box checker.
//!
//! A [`TrafficSpec`] describes a workload. [`Traffic`] turns it into statements for the caller to
//! execute, and into [`TrafficEvent`]s, the only input of [`TrafficChecker`] and
//! [`TrafficMetrics`]. Nothing performs I/O, and a clone continues exactly as the original would.
//!
//! The checker cannot see a write that does not come from a workload. A caller that allows such
//! writes reports them through [`TrafficChecker::on_write`].
#![no_std]

extern crate alloc;

mod checker;
mod driver;
mod event;
pub mod keywords;
mod metrics;
mod script;
mod spec;
mod sql_text;
mod workloads;

pub use checker::{Diversion, EvidenceGap, TrafficChecker, TrafficInvariant, Writer};
pub use driver::{ADMIN_CLIENT, Action, Phase, Traffic};
pub use event::{Access, Effects, Origin, Outcome, RequestCost, TrafficEvent, Unhashed};
pub use metrics::{TrafficMetrics, TxnCounts};
pub use spec::{Isolation, TrafficSpec};
pub use sql_text::{parameter_names, read_sql, split_template, substitute};
pub use workloads::{Templates, Tpcc, Workload, YcsbMix};
