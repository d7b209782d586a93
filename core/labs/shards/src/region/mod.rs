//! Regions: stretches of keys that are cut where they are large or busy, joined where they are neither, and spread
//! over owners by what they bear.
//!
//! ```text
//!   ├──────── a … z ────────┤            one region, busy
//!   ├─── a … k ───┤├ k … z ─┤            cut where half of the operations lie on either side (`split`)
//!   ├ a … c ┤├ c … k ┤├ … z ┤  ──▶ g2    laid on whoever bears least (`balance`)
//!   ├──── a … k ────┤├─ … z ┤            joined again once they are small and cold (`merge`)
//! ```
//!
//! Each function says why it does something, and why it does nothing. They know no messages: who calls them has asked
//! the owners how large and how busy their regions are (`tally`), and has one plan made of all (`plan`).

pub mod apart;
pub mod balance;
pub mod merge;
pub mod plan;
pub mod split;
pub mod table;
pub mod tally;

#[cfg(test)]
mod tests;
