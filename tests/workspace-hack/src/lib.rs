//! An empty crate that lets `cargo test`, `cargo test -p <crate>` and `cargo lab` (the alias that
//! runs the CLI) share one build of the engine, the crates under `core/`.
//!
//! Cargo unifies features only over the selected packages, and recompiles the engine for each
//! distinct feature set of its dependencies. This crate's manifest requests the union, as
//! `cargo hakari` would. The engine's libraries never depend on it, so they stay `no_std`. If
//! switching commands recompiles the engine, compare their `cargo tree -f '{p} {f}'` and add the
//! difference.
