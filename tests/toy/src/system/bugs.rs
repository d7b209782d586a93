//! Planted bugs that a scenario can enable.

use shardlab_runtime::lab::BugDoc;

/// A deliberate protocol error, which a scenario enables with `bug` to see the checker catch it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// A node keeps the token after passing it on.
    DoubleToken,
}

/// Each bug with its scenario keyword and description.
pub const BUGS: &[BugDoc<Bug>] = &[BugDoc {
    bug: Bug::DoubleToken,
    keyword: "double-token",
    help: "a node keeps the token after passing it",
}];
