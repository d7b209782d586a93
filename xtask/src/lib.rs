//! Locates and installs external tools and test data. Shared by `cargo xtask` and the end-to-end
//! tests.

pub mod browser;
pub mod corpora;
pub mod editor;
pub mod licenses;
pub mod npm;
pub mod quickjs;
pub mod shell;
pub mod tools;
