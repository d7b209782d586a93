//! Owned, serializable data for the lab's UI.

use crate::Process;
use crate::fact::{self, BankFact};
use crate::price::Price;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::Span;
use shardlab_runtime::session::Session;

/// The difference over time between a bank's true total and the total that a reader observes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Imbalance {
    /// Cluster name.
    pub name: String,
    /// Width of a time bucket.
    pub interval: Span,
    /// The largest difference in each bucket.
    pub peaks: Vec<u64>,
}

/// The current accounts, locks and recent transfers of a bank.
#[must_use]
pub fn bank(session: &Session, cluster: usize) -> Option<BankFact> {
    fact::bank(session.cluster_view::<Process>(cluster)?)
}

/// The imbalance of every bank over the computed part of the run.
#[must_use]
pub fn imbalances(session: &Session) -> Vec<Imbalance> {
    let banks = session.final_views::<Process>().filter_map(|view| {
        let series = view.counts()?.off(view.site.now());
        Some(Imbalance {
            name: view.site.name().into(),
            interval: series.stretch(),
            peaks: series.most.to_vec(),
        })
    });
    banks.collect()
}

/// The cost per transfer in every bank that has committed one, over the computed part of the run.
#[must_use]
pub fn transfer_costs(session: &Session) -> Vec<Price> {
    session.final_views::<Process>().filter_map(Price::of).collect()
}
