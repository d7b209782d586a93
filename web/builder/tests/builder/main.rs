//! Checks the form against the real parser and simulator.

mod edits;
mod faults;
mod presets;
mod quick;
mod sharded_presets;
