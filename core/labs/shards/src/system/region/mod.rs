//! The policies by which the planner reshapes a cluster. Regions are split when they are large
//! (`size_split`) or hot (`split`), merged when they are small and cold (`merge`), and balanced
//! across groups (`balance` and `size_balance`).
//!
//! The groups' leaders measure load (`load_tracker`), and the controller combines their reports
//! (`plan`). If each region has a group of its own, `placement_driver` also moves leaders and
//! replicas between nodes. The policies are pure functions, which also explain why they take no
//! action.

pub mod balance;
pub mod load_tracker;
pub mod merge;
pub mod placement_driver;
pub mod plan;
pub mod size_balance;
pub mod size_split;
pub mod split;

#[cfg(test)]
mod tests;
