//! The view models of the load picture: how much work reaches each machine, and what the clients
//! get back.
//!
//! `machines` measures the cluster at the playhead, with the help of `contents` and `tallies`, and
//! `charts` measures its history. All rates cover the last second, so the two halves agree.
//! `retries` adds the figures of a retry storm to both.
//! `docs/course/load.md` describes the picture for authors.

mod charts;
mod contents;
mod conversation;
mod machines;
mod retries;
mod tallies;

pub use crate::system::server::RowResidence;
pub use charts::{Chart, Line, Point, Quantity, load_charts};
pub use contents::{Bucket, Contents, Expiry, Tile};
pub use conversation::{Arrow, Conversation, Peer};
pub use machines::{Bar, LoadView, Machine, MachineKind, Queue, load_view};

use shardlab_base::Duration;
use shardlab_runtime::scenario::closeup::CloseupOptions;
use shardlab_runtime::session::Session;

/// The period over which rates are measured.
const WINDOW: Duration = Duration(super::activity::WINDOW_MICROS);
const DEFAULT_PARTS: [&str; 2] = ["throughput", "latency"];

/// The optional parts of the picture. An author lists them, as in `# closeup: load keys latency`.
#[derive(Clone, Copy)]
struct Options {
    shows_throughput: bool,
    shows_latency: bool,
    shows_gateways: bool,
    shows_throttle: bool,
    shows_keys: bool,
    shows_memory: bool,
    shows_first_row: bool,
    shows_gauges: bool,
}

impl Options {
    fn of(scenario: &str) -> Self {
        let chosen = CloseupOptions::parse(scenario);
        let parts: &[&str] =
            if chosen.load_parts.is_empty() { &DEFAULT_PARTS } else { &chosen.load_parts };
        let lists = |part: &str| parts.contains(&part);
        Self {
            shows_throughput: lists("throughput"),
            shows_latency: lists("latency"),
            shows_gateways: lists("gateway"),
            shows_throttle: lists("throttle"),
            shows_keys: lists("keys"),
            shows_memory: lists("memory"),
            shows_first_row: chosen.max_rows == Some(1),
            shows_gauges: !chosen.hides("gauges"),
        }
    }
}

/// The value of one cluster's metric at the playhead, rounded to a whole number.
fn count(session: &Session, cluster: usize, keyword: &str) -> Option<u64> {
    let name = session.scenario().cluster_names().nth(cluster)?;
    Some((session.metric(keyword, Some(name))?.millionths.unsigned_abs() + 500_000) / 1_000_000)
}
