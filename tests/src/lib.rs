//! Support for cross-lab test suites, end-to-end tests, screenshots and benchmarks.

pub mod animation;
pub mod bench;
pub mod check;
pub mod compatibility;
pub mod e2e;
pub mod oracle_client;
pub mod pages;
pub mod paths;
pub mod postgres;
pub mod previews;
pub mod quickjs;
pub mod scenario;
pub mod screenshots;
pub mod sqlite;
pub mod static_server;
pub mod webdriver;

/// Simulations make millions of small allocations, so the allocator strongly affects run time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
