//! Network model: directed links with latency, bandwidth, loss, duplication, reordering and
//! partitions.

use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::mix;
use shardlab_base::{NodeId, Rng, Span, Spread, Time};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkProfile {
    pub latency: Spread,
    /// Bytes per second; 0 is unlimited. Excess traffic queues.
    pub bandwidth: u64,
    /// Probability in ppm.
    pub loss: u32,
    /// Probability in ppm.
    pub duplicate: u32,
    /// Probability in ppm that a message is exempt from FIFO order.
    pub reorder: u32,
    /// Delay multiplier in percent.
    pub slow: u32,
}

impl Default for LinkProfile {
    fn default() -> Self {
        Self {
            latency: Spread::Uniform(Span::micros(500), Span::micros(1_500)),
            bandwidth: 100_000_000,
            loss: 0,
            duplicate: 0,
            reorder: 0,
            slow: 100,
        }
    }
}

impl LinkProfile {
    /// Heuristic degradation score; higher is worse.
    #[must_use]
    pub fn burden(&self) -> u32 {
        let mishaps = self.loss.saturating_add(self.duplicate).saturating_add(self.reorder);
        super::trace::Aside::burden(
            self.latency.middle().scaled(self.slow).0,
            self.bandwidth,
            mishaps,
        )
        .0
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Side {
    These(Vec<NodeId>),
    /// Includes nodes added later.
    AllBut(Vec<NodeId>),
}

impl Side {
    /// Adds a new node to the explicit list.
    fn admit(&mut self, node: NodeId) {
        let (Self::These(nodes) | Self::AllBut(nodes)) = self;
        if !nodes.contains(&node) {
            nodes.push(node);
        }
    }

    #[must_use]
    pub fn holds(&self, node: NodeId) -> bool {
        match self {
            Self::These(nodes) => nodes.contains(&node),
            Self::AllBut(nodes) => !nodes.contains(&node),
        }
    }
}

/// A change to the behaviour of some links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    pub from: Side,
    pub to: Side,
    pub change: Change,
}

/// Overrides for `LinkProfile`; `None` keeps the current value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Change {
    pub latency: Option<Spread>,
    pub bandwidth: Option<u64>,
    pub loss: Option<u32>,
    pub duplicate: Option<u32>,
    pub reorder: Option<u32>,
    pub slow: Option<u32>,
}

impl Change {
    pub fn apply(&self, profile: &mut LinkProfile) {
        profile.latency = self.latency.unwrap_or(profile.latency);
        profile.bandwidth = self.bandwidth.unwrap_or(profile.bandwidth);
        profile.loss = self.loss.unwrap_or(profile.loss);
        profile.duplicate = self.duplicate.unwrap_or(profile.duplicate);
        profile.reorder = self.reorder.unwrap_or(profile.reorder);
        profile.slow = self.slow.unwrap_or(profile.slow);
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cut {
    pub left: Side,
    pub right: Side,
    /// Blocks only traffic from left to right.
    pub one_way: bool,
}

impl Cut {
    fn stops(&self, from: NodeId, to: NodeId) -> bool {
        self.left.holds(from) && self.right.holds(to)
            || !self.one_way && self.right.holds(from) && self.left.holds(to)
    }
}

/// The scenario names that define both sides of a rule or partition.
pub type Sides<'n> = (&'n [String], &'n [String]);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Numbered {
    Rule(usize),
    Cut(usize),
}

/// Side names, retained so that they also match nodes added later.
#[derive(Clone, Debug)]
struct Named {
    of: Numbered,
    first: Rc<[String]>,
    second: Rc<[String]>,
}

#[derive(Clone, Debug)]
struct Link {
    rng: Rng,
    profile: LinkProfile,
    cut: bool,
    busy_until: Time,
    last_due: Time,
}

/// A network interface; serializes a node's traffic across all outgoing links.
#[derive(Clone, Debug, Default)]
struct Card {
    /// Bytes per second; 0 is unlimited.
    rate: u64,
    busy_until: Time,
    line: VecDeque<Time>,
    queue_most: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passage {
    Arrives(Time),
    Twice(Time, Time),
    Lost,
    Cut,
}

/// All links, created lazily.
#[derive(Clone, Debug)]
pub struct Network {
    seed: u64,
    base: LinkProfile,
    rules: Vec<Rule>,
    cuts: Vec<Cut>,
    /// Shared between clones; rarely changes after startup.
    named: Rc<Vec<Named>>,
    names: Vec<u64>,
    /// One-based index into `links` by sender and receiver; 0 if absent. Rows are shared between
    /// clones, as the size is quadratic.
    table: Vec<Rc<[u32]>>,
    links: Vec<(NodeId, NodeId, Link)>,
    /// Empty until a NIC limit is set.
    cards: Vec<Card>,
}

/// How long a node's message to itself takes.
const LOOPBACK: Span = Span::micros(20);

impl Network {
    #[must_use]
    pub fn new(seed: u64, base: LinkProfile) -> Self {
        Self {
            seed,
            base,
            rules: Vec::new(),
            cuts: Vec::new(),
            named: Rc::default(),
            names: Vec::new(),
            table: Vec::new(),
            links: Vec::new(),
            cards: Vec::new(),
        }
    }

    /// Adds a node; `stream_id` seeds the RNGs of its links.
    pub fn add(&mut self, name: u64) {
        self.names.push(name);
        self.table.push(Rc::default());
    }

    /// Applies a rule and returns its index.
    pub fn add_rule(&mut self, rule: Rule) -> u32 {
        for (from, to, link) in &mut self.links {
            if rule.from.holds(*from) && rule.to.holds(*to) {
                rule.change.apply(&mut link.profile);
            }
        }
        self.rules.push(rule);
        (self.rules.len() - 1) as u32
    }

    /// Limits a node's total egress, in bytes per second.
    pub fn set_card(&mut self, node: NodeId, rate: u64) {
        if self.cards.len() <= node.index() {
            self.cards.resize(node.index() + 1, Card::default());
        }
        self.cards[node.index()].rate = rate;
    }

    /// Bytes per second; 0 is unlimited.
    #[must_use]
    pub fn card(&self, node: NodeId) -> u64 {
        self.cards.get(node.index()).map_or(0, |card| card.rate)
    }

    /// Includes the message being sent. `None` if the NIC was never limited.
    #[must_use]
    pub fn card_queue(&self, node: NodeId) -> Option<u32> {
        let card = self.cards.get(node.index())?;
        (card.rate > 0 || card.queue_most > 0).then_some(card.queue_most)
    }

    /// Applies a partition and returns its index.
    pub fn add_cut(&mut self, cut: Cut) -> u32 {
        for (from, to, link) in &mut self.links {
            link.cut |= cut.stops(*from, *to);
        }
        self.cuts.push(cut);
        (self.cuts.len() - 1) as u32
    }

    /// Records the side names of the latest rule.
    pub fn name_rule(&mut self, from: &[String], to: &[String]) {
        if let Some(place) = self.rules.len().checked_sub(1) {
            self.name(Numbered::Rule(place), from, to);
        }
    }

    /// Records the side names of the latest partition.
    pub fn name_cut(&mut self, left: &[String], right: &[String]) {
        if let Some(place) = self.cuts.len().checked_sub(1) {
            self.name(Numbered::Cut(place), left, right);
        }
    }

    /// An active partition with its side names, which may be empty.
    #[must_use]
    pub fn cut(&self, number: u32) -> Option<(&Cut, Sides<'_>)> {
        let at = number as usize;
        Some((self.cuts.get(at)?, self.names_of(&Numbered::Cut(at))))
    }

    /// A rule with its side names, which may be empty.
    #[must_use]
    pub fn rule(&self, number: u32) -> Option<(&Rule, Sides<'_>)> {
        let at = number as usize;
        Some((self.rules.get(at)?, self.names_of(&Numbered::Rule(at))))
    }

    fn names_of(&self, of: &Numbered) -> Sides<'_> {
        let named = self.named.iter().find(|named| named.of == *of);
        named.map_or((&[], &[]), |named| (&*named.first, &*named.second))
    }

    fn name(&mut self, of: Numbered, first: &[String], second: &[String]) {
        if !first.is_empty() || !second.is_empty() {
            let (first, second) = (first.into(), second.into());
            Rc::make_mut(&mut self.named).push(Named { of, first, second });
        }
    }

    /// Adds a new node to every rule and partition side that names it. The node must have no links
    /// yet.
    pub fn admit(&mut self, node: NodeId, is_called: impl Fn(&str) -> bool) {
        for named in &*self.named {
            let sides = match named.of {
                Numbered::Rule(at) => {
                    self.rules.get_mut(at).map(|rule| (&mut rule.from, &mut rule.to))
                }
                Numbered::Cut(at) => {
                    self.cuts.get_mut(at).map(|cut| (&mut cut.left, &mut cut.right))
                }
            };
            let Some((first, second)) = sides else { continue };
            if named.first.iter().any(|name| is_called(name)) {
                first.admit(node);
            }
            if named.second.iter().any(|name| is_called(name)) {
                second.admit(node);
            }
        }
    }

    /// Removes all partitions; link rules stay in effect.
    pub fn heal(&mut self) {
        self.cuts.clear();
        if self.named.iter().any(|named| matches!(named.of, Numbered::Cut(_))) {
            Rc::make_mut(&mut self.named).retain(|named| matches!(named.of, Numbered::Rule(_)));
        }
        for (_, _, link) in &mut self.links {
            link.cut = false;
        }
    }

    #[must_use]
    pub fn cuts(&self) -> &[Cut] {
        &self.cuts
    }

    #[must_use]
    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.cuts.iter().any(|cut| cut.stops(from, to))
    }

    #[must_use]
    pub fn profile(&self, from: NodeId, to: NodeId) -> LinkProfile {
        self.profile_by(u32::MAX, from, to)
    }

    /// The link's profile under only the first `rules` rules.
    #[must_use]
    pub fn profile_by(&self, rules: u32, from: NodeId, to: NodeId) -> LinkProfile {
        let mut profile = self.base;
        for rule in self.rules.iter().take(rules as usize) {
            if rule.from.holds(from) && rule.to.holds(to) {
                rule.change.apply(&mut profile);
            }
        }
        profile
    }

    /// Slowdown of a node's outgoing links in percent; 100 unless the rule targets specific nodes.
    #[must_use]
    pub fn slowness(&self, node: NodeId) -> u32 {
        let of_all = |rule: &&Rule| rule.from.holds(node) && matches!(rule.to, Side::AllBut(_));
        let mut known = self.rules.iter().rev().filter(of_all);
        let last = known.find_map(|rule| Some((rule.change.slow?, &rule.from)));
        last.filter(|(_, from)| matches!(from, Side::These(_))).map_or(100, |(slow, _)| slow)
    }

    /// Cached partition check, used at delivery time.
    pub fn stops(&mut self, from: NodeId, to: NodeId) -> bool {
        !self.cuts.is_empty() && from != to && self.link(from, to).cut
    }

    pub fn pass(&mut self, now: Time, from: NodeId, to: NodeId, bytes: u64) -> Passage {
        if from == to {
            return Passage::Arrives(now + LOOPBACK);
        }
        let through = match self.cards.get_mut(from.index()) {
            Some(card) if card.rate > 0 => {
                card.busy_until = now.max(card.busy_until) + Span::moving(bytes, card.rate);
                while card.line.front().is_some_and(|left| *left <= now) {
                    card.line.pop_front();
                }
                card.line.push_back(card.busy_until);
                card.queue_most = card.queue_most.max(card.line.len() as u32);
                card.busy_until
            }
            _ => now,
        };
        let link = self.link(from, to);
        if link.cut {
            return Passage::Cut;
        }
        let LinkProfile { latency, bandwidth, loss, duplicate, reorder, slow } = link.profile;
        if link.rng.chance(loss) {
            return Passage::Lost;
        }
        let start = through.max(link.busy_until);
        let sending = Span::moving(bytes, bandwidth);
        link.busy_until = start + sending.scaled(slow);
        let mut due = link.busy_until + latency.sample(&mut link.rng).scaled(slow);
        if !link.rng.chance(reorder) {
            due = due.max(link.last_due);
            link.last_due = due;
        }
        if link.rng.chance(duplicate) {
            let again = link.busy_until + latency.sample(&mut link.rng).scaled(slow);
            return Passage::Twice(due, again.max(due));
        }
        Passage::Arrives(due)
    }

    #[inline(always)]
    fn link(&mut self, from: NodeId, to: NodeId) -> &mut Link {
        let known = self.table.as_slice()[from.index()].get(to.index()).copied().unwrap_or(0);
        let place = if known > 0 { known as usize - 1 } else { self.make(from, to) };
        &mut self.links.as_mut_slice()[place].2
    }

    #[cold]
    fn make(&mut self, from: NodeId, to: NodeId) -> usize {
        let row = &mut self.table[from.index()];
        if row.len() <= to.index() {
            let mut longer = row.to_vec();
            longer.resize((to.index() + 1).next_multiple_of(16), 0);
            *row = longer.into();
        }
        Rc::make_mut(row)[to.index()] = self.links.len() as u32 + 1;
        let name = mix(self.names[from.index()]).wrapping_add(self.names[to.index()]);
        let link = Link {
            rng: Rng::derive(self.seed, mix(name)),
            profile: self.profile(from, to),
            cut: self.is_cut(from, to),
            busy_until: Time::ZERO,
            last_due: Time::ZERO,
        };
        self.links.push((from, to, link));
        self.links.len() - 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    fn network(change: Change) -> Network {
        let mut network = Network::new(1, LinkProfile::default());
        for name in 0..3 {
            network.add(name);
        }
        let everyone = Side::AllBut(vec![]);
        network.add_rule(Rule { from: everyone.clone(), to: everyone, change });
        network
    }

    #[test]
    fn a_large_message_takes_its_time_and_delays_what_is_behind_it() {
        let latency = Some(Spread::Constant(Span::millis(1)));
        let mut network =
            network(Change { bandwidth: Some(1_000_000), latency, ..Change::default() });
        let (a, b) = (NodeId(0), NodeId(1));
        assert_eq!(network.pass(Time(0), a, b, 500_000), Passage::Arrives(Time(501_000)));
        assert_eq!(network.pass(Time(10), a, b, 1_000), Passage::Arrives(Time(502_000)));
        assert_eq!(network.pass(Time(10), b, a, 1_000), Passage::Arrives(Time(2_010)));
    }

    #[test]
    fn a_card_sends_one_message_after_the_other_to_whichever_nodes() {
        let latency = Some(Spread::Constant(Span::millis(1)));
        let mut network = network(Change { bandwidth: Some(0), latency, ..Change::default() });
        let (a, b, c) = (NodeId(0), NodeId(1), NodeId(2));
        network.set_card(a, 1_000_000);
        assert_eq!(network.pass(Time(0), a, b, 10_000), Passage::Arrives(Time(11_000)));
        assert_eq!(network.pass(Time(0), a, c, 10_000), Passage::Arrives(Time(21_000)));
        assert_eq!(network.pass(Time(15_000), a, b, 10_000), Passage::Arrives(Time(31_000)));
        assert_eq!((network.card_queue(a), network.card_queue(b)), (Some(2), None));
        // Other NICs are unlimited.
        assert_eq!(network.pass(Time(0), b, c, 10_000), Passage::Arrives(Time(1_000)));
    }

    #[test]
    fn a_one_way_cut_stops_one_way_and_healing_mends_it() {
        let mut network = network(Change::default());
        let (a, b, c) = (NodeId(0), NodeId(1), NodeId(2));
        let left = Side::These(vec![a]);
        network.add_cut(Cut { right: Side::AllBut(vec![a]), left, one_way: true });
        assert_eq!(network.pass(Time(0), a, b, 10), Passage::Cut);
        assert!(matches!(network.pass(Time(0), b, a, 10), Passage::Arrives(_)));
        assert!(matches!(network.pass(Time(0), b, c, 10), Passage::Arrives(_)));
        network.heal();
        assert!(matches!(network.pass(Time(0), a, b, 10), Passage::Arrives(_)));
    }

    #[test]
    fn messages_keep_their_order_unless_the_link_may_reorder() {
        let wild = Some(Spread::Uniform(Span::ZERO, Span::millis(100)));
        let order = |reorder| {
            let change = Change { latency: wild, reorder: Some(reorder), ..Change::default() };
            let mut network = network(change);
            let dues: Vec<Passage> =
                (0..50).map(|at| network.pass(Time(at), NodeId(0), NodeId(1), 1)).collect();
            dues.windows(2)
                .filter(|pair| match pair {
                    [Passage::Arrives(one), Passage::Arrives(two)] => two < one,
                    _ => true,
                })
                .count()
        };
        assert_eq!(order(0), 0);
        assert!(order(1_000_000) > 5);
    }
}
