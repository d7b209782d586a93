//! Checks the form against the real parser and simulator.

mod action_sentences;
mod challenges;
mod edits;
mod fault_effects;
mod faults;
mod pictures;
mod presets;
mod quick;
mod sharded_presets;
mod what_if;
