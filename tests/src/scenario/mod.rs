//! Reference results of scenarios: hashes of their event traces in native (not wasm) runs.

pub mod trace_hashes;
