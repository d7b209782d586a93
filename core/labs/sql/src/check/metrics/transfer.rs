//! The bytes sent between regions, and their price.
//!
//! Every message between two regions adds its size to that route. During a workload, the
//! message is also charged at the route's price, which an `egress` part can set. Dividing by the
//! committed requests gives `transfer-cost`: 1,000 bytes per request at $0.02 per gigabyte are $20
//! per billion requests.

use crate::parts::egress::{Charge, DEFAULT_PRICE, Prices};
use crate::system::geography::{Geography, RegionId};
use crate::system::message::BACKGROUND_KINDS;
use crate::{Message, Process, SqlEvent};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::number::{MAX_MILLIONTHS, Number};
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_workload::{Outcome, TrafficEvent};

/// The traffic and prices of the routes between a cluster's regions.
#[derive(Clone, Debug, Default)]
pub(crate) struct TransferMetrics {
    pub(crate) geography: Rc<Geography>,
    /// The number of nodes when `geography` was last updated.
    known_nodes: usize,
    /// By the sending and the receiving region, as is `prices`.
    bytes: BTreeMap<(RegionId, RegionId), u64>,
    /// The prices that differ from the default; see `price`.
    prices: BTreeMap<(RegionId, RegionId), u64>,
    /// The sum of size times price. Heartbeats are left out, because they do not grow with the
    /// load.
    workload_cost: u128,
    /// The workload's committed requests.
    commits: u64,
}

impl TransferMetrics {
    /// Updates the regions of the nodes if one has joined.
    pub(super) fn locate_nodes(&mut self, cluster: &ClusterView<'_, Process>) {
        let table = cluster.node_table();
        if self.known_nodes != table.all().len()
            && let Some(config) = cluster.nodes().find_map(|node| cluster.config(node))
        {
            self.known_nodes = table.all().len();
            self.geography = Rc::new(config.geography.clone().with_all_nodes(table));
        }
    }

    pub(super) fn on_event(&mut self, event: &SqlEvent) {
        match event {
            SqlEvent::Workload(TrafficEvent::Ended { outcome: Outcome::Committed, .. }) => {
                self.commits += 1;
            }
            SqlEvent::Part(_, payload) if let Some(Prices(prices)) = payload.get() => {
                self.prices.extend(prices);
            }
            _ => {}
        }
    }

    /// Counts a message if it crosses regions, and returns its charge if it has one.
    pub(super) fn on_sent(
        &mut self,
        message: &Message,
        transmission: Transmission,
        in_workload: bool,
    ) -> Option<Charge> {
        let Transmission { sent, to: recipient, bytes } = transmission;
        let from = self.geography.region_of(sent.node)?;
        let to = self.geography.region_of(recipient)?;
        if from == to {
            return None;
        }
        let route = (from, to);
        *self.bytes.entry(route).or_default() += u64::from(bytes);
        if !in_workload || BACKGROUND_KINDS.contains(&message.kind()) {
            return None;
        }
        let price = self.price(from, to);
        self.workload_cost += u128::from(bytes) * u128::from(price);
        Some(Charge { from: route.0, to: route.1, price })
    }

    pub(crate) fn bytes(&self, from: RegionId, to: RegionId) -> u64 {
        self.bytes.get(&(from, to)).copied().unwrap_or(0)
    }

    /// In millionths of a dollar per gigabyte.
    pub(crate) fn price(&self, from: RegionId, to: RegionId) -> u64 {
        self.prices.get(&(from, to)).copied().unwrap_or(DEFAULT_PRICE)
    }

    pub(crate) fn get(&self, keyword: &str) -> Option<Number> {
        match keyword {
            _ if self.geography.names.is_empty() => None,
            "cross-region-bytes" => Some(Number::bytes(self.bytes.values().sum())),
            // A byte per request is a gigabyte per billion requests.
            "transfer-cost" => {
                let cost = self.workload_cost.checked_div(self.commits.into())?;
                Some(Number::ratio(cost.try_into().unwrap_or(MAX_MILLIONTHS)))
            }
            _ => None,
        }
    }
}
