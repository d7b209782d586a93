//! The ends that the simulators of others must reach, reached by the same rules on the same loads.

mod balances;
mod joins;
mod splits;
