//! Checks that gossip tells every node which of its peers are down.
//!
//! A node's *view* is the set of peers that it has marked down. The view is right if it holds
//! exactly the nodes that send no heartbeats, which are the crashed and the paused ones. The
//! checker follows the injected faults and the nodes' trace events, so it knows both the truth and
//! every view.
//!
//! Gossip needs several rounds to notice a change, so a wrong view is not always a violation. When
//! the run ends, a *viewer* that is wrong about a peer is *overdue* only if both of these hold:
//!
//! - Neither the viewer nor the peer has stopped or begun to send heartbeats within the last
//!   `FinalNetwork::detection_time`.
//! - There was no *disturbance* within that time either. A disturbance is an event that may release
//!   delayed heartbeats: a partition heals, a link or the speed of a node changes, or a node
//!   resumes or restarts. The last heartbeat of a crashed peer may then arrive and mark that peer
//!   up again.
//!
//! The second condition is waived if the peer is running and no chain of working links leads from
//! it to the viewer, because waiting longer would not correct that view.
//!
//! For example, with a detection time of 2 s, n3 crashes at 1 s and n1 never marks it down. A run
//! that ends at 2 s leaves the invariant untested, and a run that ends at 4 s violates it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeId, Time};

/// The speed and accuracy of failure detection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GossipMetrics {
    /// How often a node marked a peer down that had not crashed.
    pub(crate) false_suspicions: u64,
    /// Whether there has been a crash or restart for gossip to spread.
    pub(crate) has_changes: bool,
    longest_spread: Duration,
    /// The time of the oldest crash or restart that is still spreading.
    spreading_since: Option<Time>,
}

impl GossipMetrics {
    /// Whether a crash or restart is still spreading and is younger than `detection_time`. The time
    /// that gossip needs to spread it is then still unknown.
    pub(crate) fn is_undecided(&self, now: Time, detection_time: Duration) -> bool {
        self.spreading_since.is_some_and(|since| now.since(since) < detection_time)
    }

    /// The longest time that a crash or restart took to reach all running nodes. One that is still
    /// spreading counts with its age so far.
    pub(crate) fn convergence_time(&self, now: Time) -> Duration {
        let age = self.spreading_since.map_or(Duration::ZERO, |since| now.since(since));
        age.max(self.longest_spread)
    }
}

/// The conditions under which the nodes were gossiping when the run ended.
#[derive(Clone, Debug)]
pub(super) struct FinalNetwork {
    /// The time within which all nodes should notice a change.
    pub(super) detection_time: Duration,
    /// The links on which every message is lost.
    pub(super) cut_links: BTreeSet<Link>,
}

/// One direction of the connection between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Link {
    pub(super) sender: NodeId,
    pub(super) receiver: NodeId,
}

/// The true state of each node, and the view that gossip has given it of the others.
#[derive(Clone, Debug, Default)]
pub(super) struct MembershipChecker {
    /// The peers that each running node has marked down.
    views: BTreeMap<NodeId, BTreeSet<NodeId>>,
    down: BTreeSet<NodeId>,
    paused: BTreeSet<NodeId>,
    /// When each node last stopped or began to send heartbeats.
    changed_at: BTreeMap<NodeId, Time>,
    /// The time of the last disturbance, or else the start of the run.
    disturbed_at: Time,
    /// The time of each crash or restart that some running node has yet to learn of.
    spreading: BTreeMap<NodeId, Time>,
    longest_spread: Duration,
    /// How often a node marked a peer down, rightly or not.
    suspicions: u64,
    false_suspicions: u64,
}

impl MembershipChecker {
    pub(super) fn on_start(&mut self, node: NodeId, at: Time) {
        self.views.insert(node, BTreeSet::new());
        if self.down.remove(&node) {
            self.on_disturbance(at);
            self.changed_at.insert(node, at);
            self.on_change(node, at);
        }
    }

    pub(super) fn on_crash(&mut self, node: NodeId, at: Time) {
        let was_silent = self.paused.remove(&node);
        if self.views.remove(&node).is_some() {
            if !was_silent {
                self.changed_at.insert(node, at);
            }
            self.down.insert(node);
            self.on_change(node, at);
        }
    }

    pub(super) fn on_pause(&mut self, node: NodeId, at: Time) {
        if self.views.contains_key(&node) {
            self.paused.insert(node);
            self.changed_at.insert(node, at);
        }
    }

    pub(super) fn on_resume(&mut self, node: NodeId, at: Time) {
        if self.paused.remove(&node) {
            self.on_disturbance(at);
            self.changed_at.insert(node, at);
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

    pub(super) fn on_disturbance(&mut self, at: Time) {
        self.disturbed_at = at;
    }

    /// Starts to time the spread of a crash or restart of `node`.
    fn on_change(&mut self, node: NodeId, at: Time) {
        self.longest_spread = self.convergence_time(at);
        self.spreading.insert(node, at);
        self.settle(at);
    }

    /// Stops timing the changes that every view now reflects.
    fn settle(&mut self, at: Time) {
        self.longest_spread = self.convergence_time(at);
        self.spreading.retain(|node, _| {
            self.views.values().any(|view| view.contains(node) != self.down.contains(node))
        });
    }

    fn convergence_time(&self, now: Time) -> Duration {
        self.metrics().map_or(Duration::ZERO, |metrics| metrics.convergence_time(now))
    }

    /// `None` if the cluster does not gossip.
    pub(super) fn metrics(&self) -> Option<GossipMetrics> {
        let is_enabled = !self.views.is_empty() || !self.down.is_empty();
        is_enabled.then(|| GossipMetrics {
            false_suspicions: self.false_suspicions,
            has_changes: self.longest_spread > Duration::ZERO || !self.spreading.is_empty(),
            longest_spread: self.longest_spread,
            spreading_since: self.spreading.values().min().copied(),
        })
    }

    pub(super) fn are_all_down(&self) -> bool {
        self.running_count() == 0 && self.metrics().is_some()
    }

    fn running_count(&self) -> usize {
        self.views.len() - self.paused.len()
    }

    pub(super) fn suspicions(&self) -> u64 {
        self.suspicions
    }

    /// The number of running nodes whose view is wrong about any peer.
    pub(super) fn wrong_views(&self) -> usize {
        self.wrong_views_among(|_, _| true)
    }

    /// Whether some view is wrong although gossip has had time to correct it.
    pub(super) fn has_overdue_view(&self, now: Time, network: &FinalNetwork) -> bool {
        let is_old = |at: Time| now.since(at) >= network.detection_time;
        let is_settled = |node: NodeId| self.changed_at.get(&node).is_none_or(|at| is_old(*at));
        let is_gossip_settled = is_old(self.disturbed_at);
        let is_overdue = |viewer: NodeId, peer: NodeId| {
            let is_cut_off =
                || self.is_running(peer) && !self.can_gossip_reach(peer, viewer, network);
            is_settled(viewer) && is_settled(peer) && (is_gossip_settled || is_cut_off())
        };
        self.wrong_views_among(is_overdue) > 0
    }

    fn is_running(&self, node: NodeId) -> bool {
        self.views.contains_key(&node) && !self.paused.contains(&node)
    }

    /// Whether a chain of running nodes can pass a heartbeat from `from` to `to`.
    fn can_gossip_reach(&self, from: NodeId, to: NodeId, network: &FinalNetwork) -> bool {
        let (mut reached, mut frontier) = (BTreeSet::from([from]), Vec::from([from]));
        while let Some(sender) = frontier.pop() {
            for &receiver in self.views.keys() {
                let is_linked = !network.cut_links.contains(&Link { sender, receiver });
                if is_linked && self.is_running(receiver) && reached.insert(receiver) {
                    frontier.push(receiver);
                }
            }
            if reached.contains(&to) {
                return true;
            }
        }
        false
    }

    /// Counts the wrong views, considering only the pairs of a viewer and a peer that `is_included`
    /// accepts.
    fn wrong_views_among(&self, is_included: impl Fn(NodeId, NodeId) -> bool) -> usize {
        let silent: BTreeSet<NodeId> = self.down.union(&self.paused).copied().collect();
        let is_wrong = |(viewer, view): &(&NodeId, &BTreeSet<NodeId>)| {
            !self.paused.contains(*viewer)
                && view.symmetric_difference(&silent).any(|peer| is_included(**viewer, *peer))
        };
        self.views.iter().filter(is_wrong).count()
    }

    pub(super) fn summary(&self) -> String {
        let running = pluralize(self.running_count(), "running node");
        format!("{} of {running} with a wrong view of which nodes are down", self.wrong_views())
    }
}
