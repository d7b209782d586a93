//! Checks the form against the real parser and simulator.

mod edits;
mod presets;
