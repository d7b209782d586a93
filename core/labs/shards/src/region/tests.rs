//! Reproduces the expected outcomes of the TiKV PD and CockroachDB simulators.

mod balancing;
mod merges;
mod splits;
