//! The functions through which the UI reads the atomic commit lab. They return owned, serializable
//! data, so the UI holds no reference into the simulation. The crate root defines the terms.

use crate::Process;
use crate::view::cost::TransferCost;
use crate::view::inspect::{self, BankView};
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::Duration;
use shardlab_runtime::session::Session;

/// The difference over time between a bank's true total and the total that a reader observes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Imbalance {
    /// Cluster name.
    pub name: String,
    /// Width of a time bucket.
    pub bucket_width: Duration,
    /// The largest difference in each bucket.
    pub peaks: Vec<u64>,
}

/// The current accounts, locks and recent transfers of a bank.
#[must_use]
pub fn bank(session: &Session, cluster: usize) -> Option<BankView> {
    inspect::bank(session.lab_view::<Process>(cluster)?)
}

/// The imbalance of every bank over the computed part of the run.
#[must_use]
pub fn imbalances(session: &Session) -> Vec<Imbalance> {
    let banks = session.final_lab_views::<Process>().filter_map(|view| {
        let series = view.lab_metrics()?.imbalance_series(view.cluster.now());
        Some(Imbalance {
            name: view.cluster.name().into(),
            bucket_width: series.bucket_width(),
            peaks: series.peaks.to_vec(),
        })
    });
    banks.collect()
}

/// The cost per transfer in every bank that has committed one, over the computed part of the run.
#[must_use]
pub fn transfer_costs(session: &Session) -> Vec<TransferCost> {
    session.final_lab_views::<Process>().filter_map(TransferCost::from_view).collect()
}
