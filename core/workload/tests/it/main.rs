//! Workloads on an in-process cluster, with randomly interleaved sessions.

mod checker;
mod driver;
mod harness;
mod spec;
