//! Reproduces the expected outcomes of the TiKV PD and CockroachDB simulators.

mod balances;
mod joins;
mod splits;
