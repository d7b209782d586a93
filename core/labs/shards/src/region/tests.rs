//! Reproduces the expected outcomes of the TiKV PD and CockroachDB simulators.

mod balances;
mod merges;
mod splits;
