//! The pages of the site, and the router that chooses among them.
//!
//! `app` is the router. `pages` has one module for each page. The largest is the *lab page*, on
//! which a scenario is open; its diagrams and charts are in `lab`, and its tools are in `panels`.
//!
//! # Terms
//!
//! - A *scenario* is the text that describes a simulation: its clusters, traffic and faults. A
//!   *link* is the part of the URL that encodes a scenario, or names one in the *gallery* of
//!   examples.
//! - A *lab* is one kind of simulated system, such as Raft. Its `LabUi` supplies its drawings and
//!   panels. The caller passes the labs in, so this crate depends on none of them.
//! - A *session* is an open scenario and its run. The run is simulated ahead of playback, up to its
//!   *frontier*. The *playhead* is the simulated time that the page shows. Simulated times are in
//!   microseconds, and `seq` is the sequence number of an event in the run's trace.
//! - The *stage* is the main drawing area. A *sheet* is a part of it that is HTML rather than SVG.
//! - An *expectation* is an `expect` line of the scenario, and a *verdict* is its result. A verdict
//!   is *untested* if the run never exercised the invariant, and *undecided* if it has no result,
//!   for example because a resource limit *truncated* the run.
//! - A *caption* is narration that the scenario shows at a given time.
//! - A metric's *keyword* is its bare name, such as `moved`, and its *subject* is the cluster or
//!   node measured. Its *name* includes both, as in `moved(b)`. Values are stored in millionths.
//!
//! # Reading the simulation
//!
//! Components reach the session through a `Player`, a copyable handle that also holds the playback
//! state. `player.read` queries the session once. These methods return a memo that stays current:
//!
//! | Method | Recomputed when |
//! | --- | --- |
//! | `watch_text` | the scenario, `player.text`, is edited |
//! | `watch_whole_run` | more of the run has been simulated, as `run_revision` signals |
//! | `watch`, `watch_snapshot` | the state at the playhead changes, as `revision` signals |
//! | `watch_sampled` | likewise, but only a few times a second while a long run plays |
//!
//! `coarse_revision` follows `revision` only a few times a second, for text that must stay legible
//! during playback. `timeline_lanes` holds the times of the faults, captions and verdicts.

#![allow(clippy::needless_pass_by_value, reason = "components own their props")]

pub mod app;
pub mod lab;
pub mod pages;
pub mod panels;
mod saved;

pub use saved::storage;

pub use app::App;
use shardlab_layout::wording::capitalize;
use shardlab_runtime::session::Session;

/// Whether nodes that serve clients are simulated. They are not if a scenario only computes where
/// keys would be placed, for example.
fn simulates_servers(session: &Session) -> bool {
    let mut labs = session.scenario().clusters.iter().map(|spec| spec.lab_spec.lab());
    labs.any(|lab| (lab.holds_keys() && lab.simulates_nodes()) || lab.reports_history)
}

/// Formats a diagnostic, which is lowercase and has no full stop, as a sentence.
fn format_as_sentence(message: &str) -> String {
    format!("{}.", capitalize(message.trim_end_matches('.')))
}
