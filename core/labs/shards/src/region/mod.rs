//! Range sharding. A *region* is a contiguous key range, as in TiKV. Regions are split when large
//! or hot (`split`), merged when small and cold (`merge`), and balanced across replica groups
//! (`balance`).
//!
//! The policies are pure functions that also explain why they take no action. Leaders measure load
//! (`load_tracker`) and the controller combines their reports (`plan`).

pub mod balance;
pub mod load_tracker;
pub mod merge;
pub mod placement_driver;
pub mod plan;
pub mod split;

#[cfg(test)]
mod tests;
