//! Compares the views that gossip produces with the crashes that the simulator injected.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeId, Time};

#[derive(Clone, Debug, Default)]
pub(crate) struct MembershipChecker {
    /// The peers that each running node has marked down.
    views: BTreeMap<NodeId, BTreeSet<NodeId>>,
    down: BTreeSet<NodeId>,
    /// The time of each crash or restart that some running node has yet to learn of.
    spreading: BTreeMap<NodeId, Time>,
    longest_spread: Duration,
    suspicions: u64,
    pub(crate) false_suspicions: u64,
}

impl MembershipChecker {
    pub(super) fn on_start(&mut self, node: NodeId, at: Time) {
        self.views.insert(node, BTreeSet::new());
        if self.down.remove(&node) {
            self.on_change(node, at);
        }
    }

    pub(crate) fn on_crash(&mut self, node: NodeId, at: Time) {
        if self.views.remove(&node).is_some() {
            self.down.insert(node);
            self.on_change(node, at);
        }
    }

    pub(super) fn on_marked(&mut self, node: NodeId, peer: NodeId, is_down: bool, at: Time) {
        let Some(view) = self.views.get_mut(&node) else { return };
        if is_down {
            view.insert(peer);
            self.suspicions += 1;
            self.false_suspicions += u64::from(!self.down.contains(&peer));
        } else {
            view.remove(&peer);
        }
        self.settle(at);
    }

    fn on_change(&mut self, node: NodeId, at: Time) {
        self.longest_spread = self.convergence_time(at);
        self.spreading.insert(node, at);
        self.settle(at);
    }

    fn settle(&mut self, at: Time) {
        self.longest_spread = self.convergence_time(at);
        self.spreading.retain(|node, _| {
            self.views.values().any(|view| view.contains(node) != self.down.contains(node))
        });
    }

    /// A change that is still spreading counts with its age.
    pub(crate) fn convergence_time(&self, now: Time) -> Duration {
        self.spreading.values().map(|since| now.since(*since)).fold(self.longest_spread, Ord::max)
    }

    pub(crate) fn is_enabled(&self) -> bool {
        !self.views.is_empty() || !self.down.is_empty()
    }

    pub(super) fn are_all_down(&self) -> bool {
        self.views.is_empty() && !self.down.is_empty()
    }

    pub(super) fn suspicions(&self) -> u64 {
        self.suspicions
    }

    pub(super) fn wrong_views(&self) -> usize {
        self.views.values().filter(|view| **view != self.down).count()
    }

    pub(super) fn summary(&self) -> String {
        let running = pluralize(self.views.len(), "running node");
        format!("{} of {running} with a wrong view of which nodes are down", self.wrong_views())
    }
}
