//! Provides the JavaScript engine to the tests that run programs.
//!
//! The engine is built by `cargo xtask quickjs`, and plain `cargo test` must work without it. A
//! test then reports that it was skipped, as it does when an oracle is missing.

use shardlab::labs::program;
use shardlab::scenario::required_labs;

/// Installs the engine. If there is none, reports the current test as skipped and returns false.
#[must_use]
pub fn install_or_skip() -> bool {
    shardlab_quickjs::install();
    shardlab_quickjs::engine().map_err(shardlab_test_scale::report_skipped).is_ok()
}

/// Like [`install_or_skip`], but a scenario without a `program` statement can always run.
#[must_use]
pub fn can_run(scenario: &str) -> bool {
    !required_labs(shardlab::LABS, scenario).contains(&&program::LAB) || install_or_skip()
}
