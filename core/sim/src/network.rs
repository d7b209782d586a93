//! The network model: directed links with latency, bandwidth, loss, duplication, reordering and
//! partitions. See the [crate's terms](crate#terms).
//!
//! `Network::transmit` decides the fate of a message when it is sent. The message first queues at
//! the sender's network interface (NIC), if that has a limit, and then at the *link* from the
//! sender to the receiver. Unless it is lost there, it arrives a random latency after its last byte
//! has been sent, but normally not before an earlier message on the same link.
//!
//! For example, a link carries 1 MB/s with a latency of 1 ms. A message of 500 kB that is sent at
//! time 0 arrives at 501 ms, and one of 1 kB that follows it at once arrives at 502 ms.
//!
//! A scenario changes links with *rules* and partitions. Both are kept, because a link is created
//! only on first use and must then reflect all of them. Each link has its own RNG, so traffic on
//! one link does not change the random draws of another.
//!
//! Hours of faults add thousands of rules, so those that later ones override are discarded.

mod repeated_partitions;

use crate::NO_SLOWDOWN;
use crate::trace::Unhashed;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::mix;
use shardlab_base::{DelayDistribution, Duration, NodeId, Rng, Time};

/// The speed and the faults of a link in one direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkProfile {
    pub latency: DelayDistribution,
    /// Bytes per second; 0 is unlimited. Excess traffic queues.
    pub bandwidth: u64,
    /// Probability in ppm that a message is dropped.
    pub loss_ppm: u32,
    /// Probability in ppm that a message is delivered twice.
    pub duplicate_ppm: u32,
    /// Probability in ppm that a message is exempt from FIFO order.
    pub reorder_ppm: u32,
    /// Delay multiplier in percent.
    pub slowdown_percent: u32,
}

impl Default for LinkProfile {
    fn default() -> Self {
        Self {
            latency: DelayDistribution::Uniform {
                low: Duration::micros(500),
                high: Duration::micros(1_500),
            },
            bandwidth: 100_000_000,
            loss_ppm: 0,
            duplicate_ppm: 0,
            reorder_ppm: 0,
            slowdown_percent: NO_SLOWDOWN,
        }
    }
}

impl LinkProfile {
    /// Heuristic score that sums delay, transfer time and fault rates; higher is worse.
    #[must_use]
    pub fn severity(&self) -> u32 {
        let fault_ppm =
            self.loss_ppm.saturating_add(self.duplicate_ppm).saturating_add(self.reorder_ppm);
        let latency = self.latency.median().scaled(self.slowdown_percent);
        let Unhashed(score) = Unhashed::severity(latency.0, self.bandwidth, fault_ppm);
        score
    }
}

/// The nodes on one side of a rule or partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeSelector {
    Only(Vec<NodeId>),
    /// Includes nodes added later.
    AllExcept(Vec<NodeId>),
}

impl NodeSelector {
    /// Adds a node to the explicit list: `Only` then includes it, and `AllExcept` excludes it.
    fn add_to_list(&mut self, node: NodeId) {
        let (Self::Only(nodes) | Self::AllExcept(nodes)) = self;
        if !nodes.contains(&node) {
            nodes.push(node);
        }
    }

    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        match self {
            Self::Only(nodes) => nodes.contains(&node),
            Self::AllExcept(nodes) => !nodes.contains(&node),
        }
    }
}

/// A change to the behaviour of some links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkRule {
    pub from: NodeSelector,
    pub to: NodeSelector,
    pub change: LinkChange,
}

/// Overrides for `LinkProfile`; `None` keeps the current value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkChange {
    pub latency: Option<DelayDistribution>,
    pub bandwidth: Option<u64>,
    pub loss_ppm: Option<u32>,
    pub duplicate_ppm: Option<u32>,
    pub reorder_ppm: Option<u32>,
    pub slowdown_percent: Option<u32>,
}

impl LinkChange {
    /// Whether this change sets every field that `earlier` sets.
    fn overrides(&self, earlier: &Self) -> bool {
        (self.latency.is_some() || earlier.latency.is_none())
            && (self.bandwidth.is_some() || earlier.bandwidth.is_none())
            && (self.loss_ppm.is_some() || earlier.loss_ppm.is_none())
            && (self.duplicate_ppm.is_some() || earlier.duplicate_ppm.is_none())
            && (self.reorder_ppm.is_some() || earlier.reorder_ppm.is_none())
            && (self.slowdown_percent.is_some() || earlier.slowdown_percent.is_none())
    }

    pub fn apply(&self, profile: &mut LinkProfile) {
        profile.latency = self.latency.unwrap_or(profile.latency);
        profile.bandwidth = self.bandwidth.unwrap_or(profile.bandwidth);
        profile.loss_ppm = self.loss_ppm.unwrap_or(profile.loss_ppm);
        profile.duplicate_ppm = self.duplicate_ppm.unwrap_or(profile.duplicate_ppm);
        profile.reorder_ppm = self.reorder_ppm.unwrap_or(profile.reorder_ppm);
        profile.slowdown_percent = self.slowdown_percent.unwrap_or(profile.slowdown_percent);
    }
}

/// A fault that blocks the messages between two sets of nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkPartition {
    pub left: NodeSelector,
    pub right: NodeSelector,
    /// Blocks only traffic from left to right.
    pub one_way: bool,
}

impl NetworkPartition {
    fn blocks(&self, from: NodeId, to: NodeId) -> bool {
        let goes_right = self.left.contains(from) && self.right.contains(to);
        let goes_left = self.right.contains(from) && self.left.contains(to);
        goes_right || (goes_left && !self.one_way)
    }
}

/// The node, group or rack names that the scenario used for each side of a rule or partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SideNames<'n> {
    /// The senders of a rule, or the left side of a partition.
    pub first: &'n [String],
    /// The receivers of a rule, or the right side of a partition.
    pub second: &'n [String],
}

/// An index into `Network::rules` or `Network::partitions`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FaultIndex {
    Rule(usize),
    Partition(usize),
}

/// The `SideNames` of one rule or partition, retained so that they also match nodes added later.
#[derive(Clone, Debug)]
struct NamedSides {
    target: FaultIndex,
    first: Rc<[String]>,
    second: Rc<[String]>,
}

/// One direction between two nodes. `profile` and `partitioned` cache the effect of all rules and
/// partitions.
#[derive(Clone, Debug)]
struct Link {
    from: NodeId,
    to: NodeId,
    rng: Rng,
    profile: LinkProfile,
    partitioned: bool,
    /// The time at which the last byte of the latest message will have been sent.
    busy_until: Time,
    /// Arrival time of the last in-order message; enforces FIFO delivery.
    last_due: Time,
}

/// A network interface; serializes a node's traffic across all outgoing links.
#[derive(Clone, Debug, Default)]
struct Nic {
    /// Bytes per second; 0 is unlimited.
    rate: u64,
    busy_until: Time,
    /// The time at which each queued message will have left the interface.
    departures: VecDeque<Time>,
    peak_queue_len: u32,
}

impl Nic {
    /// Queues a message and returns the time at which it will have left the interface.
    fn send(&mut self, now: Time, bytes: u64) -> Time {
        self.busy_until = now.max(self.busy_until) + Duration::for_transfer(bytes, self.rate);
        while self.departures.front().is_some_and(|departed_at| *departed_at <= now) {
            self.departures.pop_front();
        }
        self.departures.push_back(self.busy_until);
        self.peak_queue_len = self.peak_queue_len.max(self.departures.len() as u32);
        self.busy_until
    }
}

/// What happens to a message that is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkOutcome {
    Arrives(Time),
    Duplicated { original_at: Time, duplicate_at: Time },
    Lost,
    Partitioned,
}

/// All links, created lazily.
#[derive(Clone, Debug)]
pub struct Network {
    seed: u64,
    /// The profile of a link to which no rule applies.
    base: LinkProfile,
    /// Indexed in the order of their addition. A later rule overrides an earlier one.
    rules: BTreeMap<usize, LinkRule>,
    /// The number of rules added at time zero, once a later one has followed.
    initial_rule_count: usize,
    last_rule_at: Time,
    /// The number of rules at which the overridden ones are next discarded.
    compaction_threshold: usize,
    partitions: Vec<NetworkPartition>,
    last_partition_at: Time,
    /// The number of partitions that the latest merge left, or zero after a heal.
    merged_partition_count: usize,
    /// Shared between clones, which checkpoints make; rarely changes after startup.
    side_names: Rc<Vec<NamedSides>>,
    /// Indexed by node. A link's RNG is seeded from the IDs of both its ends.
    rng_stream_ids: Vec<u64>,
    /// One-based index into `links` by sender and receiver; 0 if absent. The table is quadratic in
    /// the node count, so clones of the network share its rows.
    link_index: Vec<Rc<[u32]>>,
    /// In order of first use.
    links: Vec<Link>,
    /// Empty until a NIC limit is set.
    nics: Vec<Nic>,
}

/// Fewer rules or partitions than this are not searched for redundant ones.
const MIN_COMPACTION_THRESHOLD: usize = 64;
/// How long a node's message to itself takes.
const LOOPBACK_LATENCY: Duration = Duration::micros(20);

impl Network {
    #[must_use]
    pub fn new(seed: u64, base: LinkProfile) -> Self {
        Self {
            seed,
            base,
            rules: BTreeMap::new(),
            initial_rule_count: 0,
            last_rule_at: Time::ZERO,
            compaction_threshold: MIN_COMPACTION_THRESHOLD,
            partitions: Vec::new(),
            last_partition_at: Time::ZERO,
            merged_partition_count: 0,
            side_names: Rc::default(),
            rng_stream_ids: Vec::new(),
            link_index: Vec::new(),
            links: Vec::new(),
            nics: Vec::new(),
        }
    }

    /// Adds a node; `stream_id` seeds the RNGs of its links.
    pub fn add_node(&mut self, stream_id: u64) {
        self.rng_stream_ids.push(stream_id);
        self.link_index.push(Rc::default());
    }

    /// Applies a rule and returns its index.
    pub fn add_rule(&mut self, rule: LinkRule) -> u32 {
        for link in &mut self.links {
            if rule.from.contains(link.from) && rule.to.contains(link.to) {
                rule.change.apply(&mut link.profile);
            }
        }
        let index = self.last_rule_index().map_or(0, |last| last + 1);
        self.rules.insert(index, rule);
        index as u32
    }

    /// No rule overrides the latest, so its index is never reused.
    fn last_rule_index(&self) -> Option<usize> {
        self.rules.keys().next_back().copied()
    }

    /// Discards overridden rules if there are many. Call before adding a rule at `now`.
    ///
    /// Observers look up a rule in the instant of its addition, and compare it with the rules of
    /// time zero. Both kinds are therefore kept.
    pub(crate) fn compact_rules(&mut self, now: Time) {
        let previous_at = core::mem::replace(&mut self.last_rule_at, now);
        if previous_at == Time::ZERO {
            self.initial_rule_count = self.rules.len();
        }
        if previous_at == now || self.rules.len() < self.compaction_threshold {
            return;
        }
        let candidates = self.rules.range(self.initial_rule_count..).map(|(index, _)| *index);
        let overridden: Vec<usize> =
            candidates.filter(|index| self.is_overridden(*index)).collect();
        for index in overridden {
            self.rules.remove(&index);
        }
        Rc::make_mut(&mut self.side_names).retain(|named| match named.target {
            FaultIndex::Rule(index) => self.rules.contains_key(&index),
            FaultIndex::Partition(_) => true,
        });
        self.compaction_threshold = (2 * self.rules.len()).max(MIN_COMPACTION_THRESHOLD);
    }

    /// Whether a later rule sets the same fields of the same links, even those of future nodes.
    fn is_overridden(&self, index: usize) -> bool {
        let (rule, names) = (&self.rules[&index], self.names_of(&FaultIndex::Rule(index)));
        self.rules.range(index + 1..).any(|(later_index, later)| {
            later.from == rule.from
                && later.to == rule.to
                && later.change.overrides(&rule.change)
                && self.names_of(&FaultIndex::Rule(*later_index)) == names
        })
    }

    /// Limits a node's total egress, in bytes per second.
    pub fn set_nic_rate(&mut self, node: NodeId, rate: u64) {
        if self.nics.len() <= node.index() {
            self.nics.resize(node.index() + 1, Nic::default());
        }
        self.nics[node.index()].rate = rate;
    }

    /// Bytes per second; 0 is unlimited.
    #[must_use]
    pub fn nic_rate(&self, node: NodeId) -> u64 {
        self.nics.get(node.index()).map_or(0, |nic| nic.rate)
    }

    /// The most messages ever queued at the node's NIC, including the one being sent. `None` if the
    /// NIC was never limited.
    #[must_use]
    pub fn nic_peak_queue_len(&self, node: NodeId) -> Option<u32> {
        let nic = self.nics.get(node.index())?;
        (nic.rate > 0 || nic.peak_queue_len > 0).then_some(nic.peak_queue_len)
    }

    /// Applies a partition and returns its index.
    pub fn add_partition(&mut self, partition: NetworkPartition) -> u32 {
        for link in &mut self.links {
            link.partitioned |= partition.blocks(link.from, link.to);
        }
        self.partitions.push(partition);
        (self.partitions.len() - 1) as u32
    }

    /// Records the side names of the latest rule.
    pub fn name_last_rule_sides(&mut self, from: &[String], to: &[String]) {
        if let Some(index) = self.last_rule_index() {
            self.record_names(FaultIndex::Rule(index), from, to);
        }
    }

    /// Records the side names of the latest partition.
    pub fn name_last_partition_sides(&mut self, left: &[String], right: &[String]) {
        if let Some(index) = self.partitions.len().checked_sub(1) {
            self.record_names(FaultIndex::Partition(index), left, right);
        }
    }

    /// An active partition, by the index that `add_partition` returned in the current instant.
    #[must_use]
    pub fn partition(&self, index: u32) -> Option<&NetworkPartition> {
        self.partitions.get(index as usize)
    }

    /// A rule, by the index that `add_rule` returned. An overridden rule may have been discarded.
    #[must_use]
    pub fn rule(&self, index: u32) -> Option<&LinkRule> {
        self.rules.get(&(index as usize))
    }

    /// Empty if no names were recorded for the partition.
    #[must_use]
    pub fn partition_side_names(&self, index: u32) -> SideNames<'_> {
        self.names_of(&FaultIndex::Partition(index as usize))
    }

    /// Empty if no names were recorded for the rule.
    #[must_use]
    pub fn rule_side_names(&self, index: u32) -> SideNames<'_> {
        self.names_of(&FaultIndex::Rule(index as usize))
    }

    fn names_of(&self, target: &FaultIndex) -> SideNames<'_> {
        let named = self.side_names.iter().find(|named| named.target == *target);
        let Some(named) = named else { return SideNames::default() };
        SideNames { first: &named.first, second: &named.second }
    }

    fn record_names(&mut self, target: FaultIndex, first: &[String], second: &[String]) {
        if !first.is_empty() || !second.is_empty() {
            let (first, second) = (first.into(), second.into());
            Rc::make_mut(&mut self.side_names).push(NamedSides { target, first, second });
        }
    }

    /// Adds a new node to every rule and partition side that names it. The node must have no links
    /// yet.
    pub fn apply_faults_to_new_node(&mut self, node: NodeId, has_name: impl Fn(&str) -> bool) {
        for named in &*self.side_names {
            let sides = match named.target {
                FaultIndex::Rule(index) => {
                    self.rules.get_mut(&index).map(|rule| (&mut rule.from, &mut rule.to))
                }
                FaultIndex::Partition(index) => self
                    .partitions
                    .get_mut(index)
                    .map(|partition| (&mut partition.left, &mut partition.right)),
            };
            let Some((first, second)) = sides else { continue };
            if named.first.iter().any(|name| has_name(name)) {
                first.add_to_list(node);
            }
            if named.second.iter().any(|name| has_name(name)) {
                second.add_to_list(node);
            }
        }
    }

    /// Removes all partitions; link rules stay in effect.
    pub fn heal_partitions(&mut self) {
        self.partitions.clear();
        self.merged_partition_count = 0;
        if self.side_names.iter().any(|named| matches!(named.target, FaultIndex::Partition(_))) {
            Rc::make_mut(&mut self.side_names)
                .retain(|named| matches!(named.target, FaultIndex::Rule(_)));
        }
        for link in &mut self.links {
            link.partitioned = false;
        }
    }

    #[must_use]
    pub fn partitions(&self) -> &[NetworkPartition] {
        &self.partitions
    }

    #[must_use]
    pub fn is_partitioned(&self, from: NodeId, to: NodeId) -> bool {
        self.partitions.iter().any(|partition| partition.blocks(from, to))
    }

    #[must_use]
    pub fn profile(&self, from: NodeId, to: NodeId) -> LinkProfile {
        self.profile_under_first_rules(u32::MAX, from, to)
    }

    /// Whether some link may lose every message. A later rule can have repaired it.
    #[must_use]
    pub fn may_have_dead_links(&self) -> bool {
        let overrides = self.rules.values().filter_map(|rule| rule.change.loss_ppm);
        overrides.chain([self.base.loss_ppm]).any(|loss_ppm| loss_ppm >= 1_000_000)
    }

    /// The link's profile under only the first `rule_count` rules, less any discarded ones.
    #[must_use]
    pub fn profile_under_first_rules(
        &self,
        rule_count: u32,
        from: NodeId,
        to: NodeId,
    ) -> LinkProfile {
        let mut profile = self.base;
        for (_, rule) in self.rules.range(..rule_count as usize) {
            if rule.from.contains(from) && rule.to.contains(to) {
                rule.change.apply(&mut profile);
            }
        }
        profile
    }

    /// The node's own delay multiplier in percent, from the latest slowdown rule on all its
    /// outgoing links. 100 if there is no such rule, or if that rule slows the network in general
    /// (`AllExcept`) rather than chosen senders (`Only`).
    #[must_use]
    pub fn slowdown_percent(&self, node: NodeId) -> u32 {
        let sets_own_slowdown = |rule: &&LinkRule| {
            let covers_all_outgoing =
                rule.from.contains(node) && matches!(rule.to, NodeSelector::AllExcept(_));
            covers_all_outgoing && rule.change.slowdown_percent.is_some()
        };
        let latest = self.rules.values().rfind(sets_own_slowdown);
        let targeted = latest.filter(|rule| matches!(rule.from, NodeSelector::Only(_)));
        targeted.and_then(|rule| rule.change.slowdown_percent).unwrap_or(NO_SLOWDOWN)
    }

    /// Like `is_partitioned`, but from the link's cached state. Used at delivery, since a partition
    /// also stops the messages that were in flight when it began.
    pub fn blocks(&mut self, from: NodeId, to: NodeId) -> bool {
        !self.partitions.is_empty() && from != to && self.link(from, to).partitioned
    }

    /// How long a message that `node` sends at `now` waits for its network interface.
    #[must_use]
    pub fn nic_backlog(&self, now: Time, node: NodeId) -> Duration {
        self.nics.get(node.index()).map_or(Duration::ZERO, |nic| nic.busy_until.since(now))
    }

    /// How long a message that is sent at `now` waits for its sender's interface and its link.
    pub fn send_backlog(&mut self, now: Time, from: NodeId, to: NodeId) -> Duration {
        if from == to {
            return Duration::ZERO;
        }
        self.nic_backlog(now, from).max(self.link(from, to).busy_until.since(now))
    }

    /// Decides whether and when a message of `bytes` that is sent at `now` arrives.
    pub fn transmit(&mut self, now: Time, from: NodeId, to: NodeId, bytes: u64) -> LinkOutcome {
        if from == to {
            return LinkOutcome::Arrives(now + LOOPBACK_LATENCY);
        }
        let departure = match self.nics.get_mut(from.index()) {
            Some(nic) if nic.rate > 0 => nic.send(now, bytes),
            _ => now,
        };
        let link = self.link(from, to);
        if link.partitioned {
            return LinkOutcome::Partitioned;
        }
        let LinkProfile {
            latency,
            bandwidth,
            loss_ppm,
            duplicate_ppm,
            reorder_ppm,
            slowdown_percent,
        } = link.profile;
        if link.rng.bernoulli(loss_ppm) {
            return LinkOutcome::Lost;
        }
        let start = departure.max(link.busy_until);
        let transfer_time = Duration::for_transfer(bytes, bandwidth);
        link.busy_until = start + transfer_time.scaled(slowdown_percent);
        let mut due = link.busy_until + latency.sample(&mut link.rng).scaled(slowdown_percent);
        // Unless it may be reordered, the message stays behind the earlier ones.
        if !link.rng.bernoulli(reorder_ppm) {
            due = due.max(link.last_due);
            link.last_due = due;
        }
        if link.rng.bernoulli(duplicate_ppm) {
            let duplicate_due =
                link.busy_until + latency.sample(&mut link.rng).scaled(slowdown_percent);
            return LinkOutcome::Duplicated {
                original_at: due,
                duplicate_at: duplicate_due.max(due),
            };
        }
        LinkOutcome::Arrives(due)
    }

    /// The link between two nodes, created if necessary.
    #[inline(always)]
    fn link(&mut self, from: NodeId, to: NodeId) -> &mut Link {
        let entry = self.link_index.as_slice()[from.index()].get(to.index()).copied().unwrap_or(0);
        let index = if entry > 0 { entry as usize - 1 } else { self.create_link(from, to) };
        &mut self.links.as_mut_slice()[index]
    }

    /// Returns the new link's index in `links`.
    #[cold]
    fn create_link(&mut self, from: NodeId, to: NodeId) -> usize {
        let row = &mut self.link_index[from.index()];
        if row.len() <= to.index() {
            let mut longer = row.to_vec();
            // Grow in steps of 16 entries, so that most new links need no copy of the row.
            longer.resize((to.index() + 1).next_multiple_of(16), 0);
            *row = longer.into();
        }
        Rc::make_mut(row)[to.index()] = self.links.len() as u32 + 1;
        // Only one of the two IDs is mixed, so that the opposite link gets a different stream.
        let stream_id =
            mix(self.rng_stream_ids[from.index()]).wrapping_add(self.rng_stream_ids[to.index()]);
        let link = Link {
            from,
            to,
            rng: Rng::derive(self.seed, mix(stream_id)),
            profile: self.profile(from, to),
            partitioned: self.is_partitioned(from, to),
            busy_until: Time::ZERO,
            last_due: Time::ZERO,
        };
        self.links.push(link);
        self.links.len() - 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    fn network(change: LinkChange) -> Network {
        let mut network = Network::new(/* seed */ 1, LinkProfile::default());
        for stream_id in 0..3 {
            network.add_node(stream_id);
        }
        let everyone = NodeSelector::AllExcept(vec![]);
        network.add_rule(LinkRule { from: everyone.clone(), to: everyone, change });
        network
    }

    #[test]
    fn bandwidth_limit_causes_head_of_line_blocking() {
        let latency = Some(DelayDistribution::Constant(Duration::millis(1)));
        let mut network =
            network(LinkChange { bandwidth: Some(1_000_000), latency, ..LinkChange::default() });
        let (a, b) = (NodeId(0), NodeId(1));
        assert_eq!(network.transmit(Time(0), a, b, 500_000), LinkOutcome::Arrives(Time(501_000)));
        assert_eq!(network.transmit(Time(10), a, b, 1_000), LinkOutcome::Arrives(Time(502_000)));
        assert_eq!(network.transmit(Time(10), b, a, 1_000), LinkOutcome::Arrives(Time(2_010)));
    }

    #[test]
    fn discarding_overridden_rules_changes_no_link() {
        let lossy = |loss_ppm| LinkChange { loss_ppm: Some(loss_ppm), ..LinkChange::default() };
        let (mut compacted, mut complete) = (network(lossy(7)), network(lossy(7)));
        for step in 1..500_u32 {
            let rule = LinkRule {
                from: NodeSelector::Only(vec![NodeId(step % 3)]),
                to: NodeSelector::AllExcept(vec![]),
                change: LinkChange { bandwidth: (step == 3).then_some(1), ..lossy(step) },
            };
            compacted.compact_rules(Time(step.into()));
            assert_eq!(compacted.add_rule(rule.clone()), complete.add_rule(rule));
            for from in (0..3).map(NodeId) {
                assert_eq!(compacted.profile(from, NodeId(1)), complete.profile(from, NodeId(1)));
            }
        }
        assert!(compacted.rules.len() <= MIN_COMPACTION_THRESHOLD);
        assert_eq!(compacted.profile_under_first_rules(1, NodeId(0), NodeId(1)).loss_ppm, 7);
    }

    #[test]
    fn nic_serializes_across_links() {
        let latency = Some(DelayDistribution::Constant(Duration::millis(1)));
        let mut network =
            network(LinkChange { bandwidth: Some(0), latency, ..LinkChange::default() });
        let (a, b, c) = (NodeId(0), NodeId(1), NodeId(2));
        network.set_nic_rate(a, 1_000_000);
        assert_eq!(network.transmit(Time(0), a, b, 10_000), LinkOutcome::Arrives(Time(11_000)));
        assert_eq!(network.transmit(Time(0), a, c, 10_000), LinkOutcome::Arrives(Time(21_000)));
        assert_eq!(
            network.transmit(Time(15_000), a, b, 10_000),
            LinkOutcome::Arrives(Time(31_000))
        );
        assert_eq!((network.nic_peak_queue_len(a), network.nic_peak_queue_len(b)), (Some(2), None));
        // Other NICs are unlimited.
        assert_eq!(network.transmit(Time(0), b, c, 10_000), LinkOutcome::Arrives(Time(1_000)));
    }

    #[test]
    fn one_way_partition_blocks_until_healed() {
        let mut network = network(LinkChange::default());
        let (a, b, c) = (NodeId(0), NodeId(1), NodeId(2));
        let left = NodeSelector::Only(vec![a]);
        network.add_partition(NetworkPartition {
            right: NodeSelector::AllExcept(vec![a]),
            left,
            one_way: true,
        });
        assert_eq!(network.transmit(Time(0), a, b, 10), LinkOutcome::Partitioned);
        assert!(matches!(network.transmit(Time(0), b, a, 10), LinkOutcome::Arrives(_)));
        assert!(matches!(network.transmit(Time(0), b, c, 10), LinkOutcome::Arrives(_)));
        network.heal_partitions();
        assert!(matches!(network.transmit(Time(0), a, b, 10), LinkOutcome::Arrives(_)));
    }

    #[test]
    fn links_are_fifo_unless_reordering_is_enabled() {
        let jittery =
            Some(DelayDistribution::Uniform { low: Duration::ZERO, high: Duration::millis(100) });
        let count_inversions = |reorder| {
            let change = LinkChange {
                latency: jittery,
                reorder_ppm: Some(reorder),
                ..LinkChange::default()
            };
            let mut network = network(change);
            let arrivals: Vec<LinkOutcome> =
                (0..50).map(|now| network.transmit(Time(now), NodeId(0), NodeId(1), 1)).collect();
            arrivals
                .windows(2)
                .filter(|pair| match pair {
                    [LinkOutcome::Arrives(first), LinkOutcome::Arrives(second)] => second < first,
                    _ => true,
                })
                .count()
        };
        assert_eq!(count_inversions(0), 0);
        assert!(count_inversions(1_000_000) > 5);
    }
}
