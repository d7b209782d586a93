//! Locates and installs external tools. Shared by `cargo xtask` and the end-to-end tests.

pub mod browser;
pub mod shell;
pub mod tools;
