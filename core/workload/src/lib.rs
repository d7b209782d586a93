//! SQL traffic and its black-box checker.
//!
//! A [`TrafficSpec`] describes a workload. [`Traffic`] turns it into statements for the caller to
//! execute, and into [`TrafficEvent`]s, the only input of [`TrafficChecker`] and
//! [`TrafficMetrics`]. Nothing performs I/O, and a clone continues exactly as the original would.
//!
//! The checker cannot see a write that does not come from a workload. A caller that allows such
//! writes reports them through [`TrafficChecker::on_write`].
//!
//! # Terms
//!
//! - A *request* is one unit of a workload, such as a transfer. Its *kind* names its type or
//!   template. It takes one or more *attempts*, because a conflict is retried. A `txn` number
//!   identifies one attempt, and is not the database's transaction ID.
//! - In a *closed loop*, each client starts a request as soon as it is idle. In an *open loop*,
//!   requests arrive at a given rate, however slow the database is.
//! - A *built-in* workload, such as TPC-C, has fixed tables, which are its *dataset*. A user's
//!   workload consists of *templates*: SQL with parameters such as `:k`.
//! - The *set-up* creates and loads the tables. An *audit* is a read-only transaction that checks
//!   them, periodically and once more after the traffic. It evaluates conditions, and reads
//!   *totals*, such as the sum of all balances, whose changes the clients can predict.
//! - The *history* records which version of which row each attempt read and wrote. A row's
//!   *version* is the `txn` that wrote it, or 0 for the set-up.
//! - A *part* is a component between the clients and the database, such as a cache.
//! - An invariant is *untested* if the run could not have shown a violation. An [`EvidenceGap`]
//!   gives the reason.
#![no_std]

extern crate alloc;

mod checker;
mod driver;
mod event;
mod job_watch;
pub mod keywords;
mod metrics;
mod script;
mod spec;
mod sql_text;
mod workloads;

pub use checker::{
    Diversion, EvidenceGap, ReadSet, TableScan, TrafficChecker, TrafficInvariant, Writer,
};
pub use driver::{ADMIN_CLIENT, Action, Phase, Traffic, session_name};
pub use event::{
    Access, Effects, Origin, Outcome, RequestCost, Total, TrafficEvent, Unhashed, Usage,
};
pub use job_watch::JobWatch;
pub use metrics::{RecentError, TrafficMetrics, TxnCounts};
pub use spec::{Isolation, Overrides, TrafficSpec, WorkloadChange};
pub use sql_text::{parameter_names, read_sql, split_template, substitute};
pub use workloads::{Templates, Tpcc, Workload, YcsbMix};
