//! Data structures for metrics: replica tracking, histograms and time series.
//!
//! Metrics are folds over the trace, defined in `client::metrics`, `lab::metrics` and each lab.
//! They are cheap to clone, so every checkpoint carries its own.
//!
//! Invariant: metrics never influence a run, and every value is measured rather than taken from the
//! literature.

pub mod histogram;
pub mod ledger;
pub mod overwritten;
pub mod peaks;
pub mod series;

use alloc::collections::BTreeMap;
pub use histogram::Histogram;
pub use ledger::Ledger;
pub use peaks::Peaks;
pub use series::{Series, Stretch};
use shardlab_base::NodeId;

/// State shared by all metric collectors of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Common {
    pub ledger: Ledger,
    pub series: Series,
    /// Current membership of the nodes that joined or left after the start.
    pub belongs: BTreeMap<NodeId, bool>,
    /// Number of times each node's process has terminated.
    pub ended: BTreeMap<NodeId, u32>,
    /// A write from the current event that counts as acknowledged although no client will learn its
    /// version.
    pub untold: Option<shardlab_storage::Item>,
    pub changed_at: Option<u32>,
    pub lost_at: Option<u32>,
    pub unavailable_at: Option<u32>,
}
