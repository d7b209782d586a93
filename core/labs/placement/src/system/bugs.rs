//! This lab has no planted bugs.

use shardlab_runtime::lab::BugDoc;

/// The type of planted bugs that every lab must name. It has no values here.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {}

/// Each planted bug with its scenario keyword and description.
pub const BUGS: &[BugDoc<Bug>] = &[];
