//! The harness of Shardlab: everything behind `cargo lab`, and the suites that prove the house.
//!
//! Read from the bottom: `place` and `say` know folders and words, `tool` brings what is missing,
//! `site` and `webdriver` put the page in front of a real browser, and the commands use them all.

pub mod place;
pub mod postgres;
pub mod say;
pub mod tool;

pub mod site;
pub mod webdriver;

pub mod page;

pub mod look;

pub mod bench;
pub mod check;
pub mod house;
pub mod noise;
pub mod scenario;
pub mod sql;
pub mod suite;
pub mod vector;
pub mod visit;

/// A run makes and frees millions of small things all over a large heap, and much of its time goes to waiting for memory.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
