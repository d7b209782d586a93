//! Statements that only read: running a distributed plan, explaining it, and reading change feeds.

pub(super) mod analyze;
pub(super) mod change_feed;
pub(super) mod explain;
pub(super) mod plan_cache;
pub(super) mod read;
pub(super) mod recursion;
