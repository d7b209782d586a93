//! This lab has no planted bugs.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {}

pub const BUGS: &[(Bug, &str, &str)] = &[];
