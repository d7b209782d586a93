//! Support for cross-lab test suites, end-to-end tests, screenshots and benchmarks.

pub mod bench;
pub mod check;
pub mod e2e;
pub mod look;
pub mod noise;
pub mod place;
pub mod postgres;
pub mod previews;
pub mod scenario;
pub mod site;
pub mod sqlite;
pub mod vector;
pub mod webdriver;

/// A run makes and frees millions of small things all over a large heap, and much of its time goes to waiting for memory.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
