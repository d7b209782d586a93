//! The placement analyzer, which assigns every key to a node without simulating storage or
//! messages.
//!
//! It reports exact load and key movement for the given keys, as well as range-query fan-out and
//! routing table size. Unlike a simulated cluster, it scales to a million keys.

use super::finding::{Aside, Finding, Holding, Revision};
use super::message::{Message, Note, Request, Timer, Write};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::Rng;
use shardlab_base::hash::mix;
use shardlab_base::machine::{Input, Machine, Turn};
use shardlab_placement::keys::KeySet;
use shardlab_placement::list::first_part;
use shardlab_placement::placing::{Placing, Start};
use shardlab_placement::ring::Circle;
use shardlab_placement::{Place, Placed, Placement, Spot, Strategy};
use shardlab_runtime::client::{Noted, Reply};

#[derive(Clone, Debug)]
pub struct SurveyConfig {
    pub strategy: Rc<Strategy>,
    /// Initial node names and weights in hundredths.
    pub nodes: Vec<(Rc<str>, u32)>,
    pub keys: Rc<KeySet>,
    pub start: Rc<Start>,
    /// Fraction of all keys that a range query covers, in millionths.
    pub scan: u32,
}

#[derive(Clone, Debug)]
pub struct Survey {
    config: Rc<SurveyConfig>,
    /// Indexed by node ID; includes removed nodes.
    names: Vec<Rc<str>>,
    /// Current members and their weights.
    nodes: Vec<(NodeId, u32)>,
    placed: Rc<Placed>,
    held: Rc<Vec<NodeId>>,
    before: Rc<Vec<NodeId>>,
    finding: Option<Rc<Finding>>,
    /// The next change while it is precomputed; moves to `prepared` when complete.
    working: Option<Box<Revising>>,
    prepared: Option<Box<Revising>>,
}

impl Machine for Survey {
    type Config = Rc<SurveyConfig>;
    type Durable = ();
    type Write = Write;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type Note = Noted<Note>;

    fn boot(config: &Rc<SurveyConfig>, (): &(), turn: &mut Turn<'_, Self>) -> Self {
        Self::start(config, turn)
    }

    fn settle((): &mut (), write: Write) {
        match write {}
    }

    fn step(&mut self, input: Input<Self>, turn: &mut Turn<'_, Self>) {
        match input {
            Input::Request { id, request: Request::Revise(revision) } => {
                turn.reply(id, Reply::Noted);
                self.revise(revision, turn);
            }
            Input::Message { message, .. } => match message {},
            Input::Timer(timer) => match timer {},
            Input::WriteFailed(_) => {}
        }
    }

    fn tear(write: Write, _: &mut Rng) -> Option<Write> {
        match write {}
    }

    fn corrupt((): &mut (), _: &mut Rng) -> bool {
        false
    }

    fn disk_bytes((): &()) -> u64 {
        0
    }

    fn message_bytes(message: &Message) -> u64 {
        match *message {}
    }

    fn write_bytes(write: &Write) -> u64 {
        match *write {}
    }
}

impl Survey {
    fn start(config: &Rc<SurveyConfig>, turn: &mut Turn<'_, Self>) -> Self {
        let names: Vec<Rc<str>> = config.nodes.iter().map(|(name, _)| name.clone()).collect();
        let nodes: Vec<(NodeId, u32)> = (0..)
            .zip(&config.nodes)
            .map(|(number, (_, weight))| (NodeId(number), *weight))
            .collect();
        let Start { placed, held } = (*config.start).clone();
        let mut survey = Self {
            config: config.clone(),
            names,
            nodes,
            placed,
            before: held.clone(),
            held,
            finding: None,
            working: None,
            prepared: None,
        };
        let before = survey.held.clone();
        survey.find(Revision::Start, &before, 0, turn);
        survey
    }

    #[must_use]
    pub fn placed(&self) -> &Placed {
        &self.placed
    }

    #[must_use]
    pub fn keys(&self) -> &KeySet {
        &self.config.keys
    }

    #[must_use]
    pub fn before(&self) -> &[NodeId] {
        &self.before
    }

    /// `None` if the key is not in the key set.
    #[must_use]
    pub fn holder(&self, spot: Spot<'_>) -> Option<NodeId> {
        let keys = &self.config.keys;
        let is = |at: &usize| keys.positions()[*at] == spot.position && keys.key(*at) == spot.key;
        (0..keys.len()).find(is).and_then(|at| self.held.get(at).copied())
    }

    /// The owner of each key, in key set order.
    #[must_use]
    pub fn held(&self) -> &[NodeId] {
        &self.held
    }

    #[must_use]
    pub fn strategy(&self) -> &Strategy {
        &self.config.strategy
    }

    #[must_use]
    pub fn finding(&self) -> Option<&Rc<Finding>> {
        self.finding.as_ref()
    }

    #[must_use]
    pub fn name(&self, node: NodeId) -> &str {
        self.names.get(node.index()).map_or("nobody", |name| name)
    }

    #[must_use]
    pub fn nodes(&self) -> &[(NodeId, u32)] {
        &self.nodes
    }

    /// Fractions of keys, in millionths, that would move if one node joined and, separately, if the
    /// first left. Reassigns every key.
    #[must_use]
    pub fn trials(&self) -> (u32, u32) {
        let newcomer = NodeId(self.names.len() as u32);
        let mut wider = (*self.placed).clone();
        wider.join(&Place { node: newcomer, name: "one more", weight: 100 });
        let mut fewer = (*self.placed).clone();
        if let Some((first, _)) = self.nodes.first().filter(|_| self.nodes.len() > 1) {
            fewer.leave(*first);
        }
        let moved = |placed: Placed| {
            let held = self.hold(placed).1;
            let moved = held.iter().zip(self.held.iter()).filter(|(is, was)| is != was).count();
            (moved as u64 * 1_000_000 / held.len().max(1) as u64) as u32
        };
        (moved(wider), moved(fewer))
    }

    fn hold(&self, placed: Placed) -> (Placed, Vec<NodeId>) {
        Placing::again(placed, &self.config.keys, &self.held).finish()
    }

    /// `None` if the change reweights an unknown node, which is silently ignored.
    #[must_use]
    pub fn begin(&self, revision: &Revision) -> Option<Revising> {
        let mut next = Revising {
            revision: revision.clone(),
            names: self.names.clone(),
            nodes: self.nodes.clone(),
            expected: 0,
            placing: None,
        };
        let placed = next.change((*self.placed).clone())?;
        let at_end = match (revision, &*self.placed) {
            (Revision::Leave(name), Placed::Jump(jump)) => {
                jump.last().is_some_and(|node| self.name(node) == &**name)
            }
            _ => true,
        };
        next.expected = match has_formula(&self.config.strategy, self.nodes.len(), next.nodes.len())
        {
            true => expected(&self.config.strategy, &self.nodes, &next.nodes, at_end),
            false => drawn(&self.placed, &placed),
        };
        next.placing = Some(Placing::again(placed, &self.config.keys, &self.held));
        Some(next)
    }

    /// Precomputes a change within `budget`, so that large key sets can be placed incrementally.
    /// Returns true when done.
    pub fn prepare(&mut self, revision: &Revision, left: &mut u64) -> bool {
        if self.working.is_none() {
            self.working = self.begin(revision).map(Box::new);
            *left = left.saturating_sub(self.placed.bytes() / 8);
        }
        let ready = self.working.as_mut().is_none_or(|working| working.step(left));
        if ready && let Some(working) = self.working.take() {
            self.prepared = Some(working);
        }
        ready
    }

    /// Keys placed so far and in total.
    #[must_use]
    pub fn working(&self) -> Option<(usize, usize)> {
        self.working.as_deref().map(Revising::progress)
    }

    fn revise(&mut self, revision: Revision, turn: &mut Turn<'_, Self>) {
        let prepared = self.prepared.take().filter(|prepared| prepared.revision == revision);
        let prepared = prepared.map(|prepared| *prepared);
        let Some(revising) = prepared.or_else(|| self.begin(&revision)) else { return };
        let Revising { names, nodes, expected, placing, .. } = revising;
        let Some(placing) = placing else { return };
        let (placed, held) = placing.finish();
        (self.names, self.nodes) = (names, nodes);
        self.before = core::mem::replace(&mut self.held, Rc::new(held));
        self.placed = Rc::new(placed);
        let before = self.before.clone();
        self.find(revision, &before, expected, turn);
    }

    fn find(
        &mut self,
        revision: Revision,
        before: &[NodeId],
        expected: u32,
        turn: &mut Turn<'_, Self>,
    ) {
        let (counts, pairs) = tally(before, &self.held, self.names.len());
        let moved = pairs.iter().map(|(_, count)| count).sum();
        let ids: Vec<NodeId> = self.nodes.iter().map(|(node, _)| *node).collect();
        let shares = self.placed.shares(&ids);
        let nodes: Vec<Holding> = self
            .nodes
            .iter()
            .zip(shares)
            .map(|((node, weight), share)| Holding {
                name: self.names[node.index()].clone(),
                weight: if self.config.strategy.weighs() { *weight } else { 100 },
                keys: counts[node.index()],
                share,
            })
            .collect();
        let mut places = alloc::vec![ids.len() as u32; self.names.len()];
        for (at, node) in (0..).zip(&ids) {
            places[node.index()] = at;
        }
        let place = |node: NodeId| places.get(node.index()).copied().unwrap_or(ids.len() as u32);
        let mut heirs: BTreeSet<NodeId> = BTreeSet::new();
        for ((_, to), _) in &pairs {
            heirs.insert(*to);
        }
        let last = self.finding.as_deref();
        let finding = Rc::new(Finding {
            left: match &revision {
                Revision::Leave(name) => Some(name.clone()),
                _ => None,
            },
            revision,
            keys: self.config.keys.len() as u32,
            moved,
            moved_all: last.map_or(0, |last| last.moved_all) + u64::from(moved),
            expected_all: last.map_or(0, |last| last.expected_all) + u64::from(expected),
            pairs: pairs
                .into_iter()
                .map(|((from, to), count)| (place(from), place(to), count))
                .collect(),
            nodes,
            fan_out: self.fan_out(),
            bytes: self.placed.bytes(),
            distinct: self.config.keys.distinct(),
            hottest: self.config.keys.hottest(),
            heirs: heirs.len() as u32,
            behind: Aside(self.behind_prefixes()),
        });
        self.finding = Some(finding.clone());
        turn.note(Note::Surveyed(finding));
    }

    /// Mean number of nodes per range query, in thousandths.
    fn fan_out(&self) -> u32 {
        let keys = &self.config.keys;
        let ordered = keys.ordered();
        if ordered.is_empty() {
            return 0;
        }
        let all = self.nodes.len() as u64;
        let width =
            (ordered.len() as u64 * u64::from(self.config.scan) / 1_000_000).max(1) as usize;
        let width = width.min(ordered.len() - 1);
        let (mut asked, mut queries) = (0, 0);
        for (from, to) in ordered.iter().zip(&ordered[width..]) {
            let (from, to) = (keys.key(*from as usize), keys.key(*to as usize));
            asked += match &*self.placed {
                Placed::Range(range) => {
                    let pieces = &range.pieces()[range.between(from, to)];
                    let mut nodes: Vec<NodeId> = pieces.iter().map(|piece| piece.node).collect();
                    nodes.sort();
                    nodes.dedup();
                    nodes.len() as u64
                }
                // Keys with the same first component are co-located; other queries go to every
                // node.
                Placed::List(_) | Placed::Directory(_) if first_part(from) == first_part(to) => 1,
                Placed::Layered(layered) => layered.between(from, to) as u64,
                _ => all,
            };
            queries += 1;
        }
        (asked * 1_000 / queries) as u32
    }

    /// Fan-out of a query over the suffix, for keys with a random prefix and an ascending suffix
    /// such as a timestamp. `None` for other keys, or without range partitioning.
    fn behind_prefixes(&self) -> Option<u32> {
        let keys = &self.config.keys;
        let ordered = keys.ordered();
        let count = self.held.len().min(keys.len());
        if count < 2 || !matches!(*self.placed, Placed::Range(_)) {
            return None;
        }
        let first = |at: u32| first_part(keys.key(at as usize));
        let alike =
            ordered.iter().zip(&ordered[1..]).filter(|(one, next)| first(**one) == first(**next));
        let rest = |at: usize| &keys.key(at)[first_part(keys.key(at)).len()..];
        let rises = || (1..count).all(|at| rest(at - 1) <= rest(at)) && rest(0) < rest(count - 1);
        if alike.count() * 2 > ordered.len() || !rises() {
            return None;
        }
        let width = (count as u64 * u64::from(self.config.scan) / 1_000_000).max(2) as usize;
        let (mut asked, mut queries) = (0, 0);
        for stretch in self.held[..count].chunks_exact(width.min(count)) {
            let mut nodes = stretch.to_vec();
            nodes.sort();
            nodes.dedup();
            asked += nodes.len() as u64;
            queries += 1;
        }
        Some((asked * 1_000 / queries) as u32)
    }
}

#[derive(Clone, Debug)]
pub struct Revising {
    revision: Revision,
    names: Vec<Rc<str>>,
    nodes: Vec<(NodeId, u32)>,
    expected: u32,
    placing: Option<Placing>,
}

impl Revising {
    /// Advances by roughly `budget` units of work. Returns true when done.
    pub fn step(&mut self, work: &mut u64) -> bool {
        self.placing.as_mut().is_none_or(|placing| placing.step(work))
    }

    /// Keys placed so far and in total.
    #[must_use]
    pub fn progress(&self) -> (usize, usize) {
        self.placing.as_ref().map_or((0, 0), Placing::progress)
    }

    fn number(&mut self, name: &Rc<str>) -> NodeId {
        let at = self.names.iter().position(|known| known == name).unwrap_or_else(|| {
            self.names.push(name.clone());
            self.names.len() - 1
        });
        NodeId(at as u32)
    }

    fn knows(&self, node: NodeId) -> bool {
        self.nodes.iter().any(|(other, _)| *other == node)
    }

    /// Updates the topology, deferring expensive table rebuilds. `None` if the change reweights an
    /// unknown node.
    fn change(&mut self, mut placed: Placed) -> Option<Placed> {
        match self.revision.clone() {
            Revision::Start => {}
            Revision::Join(name, weight) | Revision::Weight(name, weight) => {
                let weight = weight.max(1);
                let new = matches!(self.revision, Revision::Join(..));
                let known = self.names.iter().position(|known| *known == name);
                if !new && !known.is_some_and(|at| self.knows(NodeId(at as u32))) {
                    return None;
                }
                let node = self.number(&name);
                self.nodes.retain(|(other, _)| *other != node);
                self.nodes.push((node, weight));
                placed.join_later(&[Place { node, name: &name, weight }]);
            }
            Revision::Leave(name) => {
                let node = self.number(&name);
                // Never remove the last node: keys need an owner.
                if self.knows(node) && self.nodes.len() > 1 {
                    self.nodes.retain(|(other, _)| *other != node);
                    placed.leave_later(node);
                }
            }
            Revision::Give(key, name) => {
                let node = self.number(&name);
                if self.knows(node) {
                    placed.give(key.as_bytes(), node);
                }
            }
            Revision::Split(at) => {
                if let Placed::Range(range) = &mut placed
                    && range.split(at.as_bytes())
                    && let Some(node) = range.lightest()
                {
                    range.give(at.as_bytes(), node);
                }
            }
            Revision::Merge(at) => {
                if let Placed::Range(range) = &mut placed {
                    range.merge(at.as_bytes());
                }
            }
        }
        Some(placed)
    }
}

/// Source, destination and key count.
type Move = ((NodeId, NodeId), u32);

/// Above this many node pairs, moves are counted in a map instead of a matrix.
const TABLE_MAX: usize = 1 << 20;

/// Returns the key count of each node and the moves, sorted by node pair.
fn tally(before: &[NodeId], held: &[NodeId], nodes: usize) -> (Vec<u32>, Vec<Move>) {
    let width = nodes + 1;
    let mut counts = alloc::vec![0_u32; width];
    if width * width > TABLE_MAX {
        let mut pairs: BTreeMap<(NodeId, NodeId), u32> = BTreeMap::new();
        for (was, is) in before.iter().zip(held) {
            counts[is.index().min(nodes)] += 1;
            if was != is {
                *pairs.entry((*was, *is)).or_default() += 1;
            }
        }
        return (counts, pairs.into_iter().collect());
    }
    let mut table = alloc::vec![0_u32; width * width];
    for (was, is) in before.iter().zip(held) {
        table[was.index().min(nodes) * width + is.index().min(nodes)] += 1;
    }
    let mut pairs = Vec::new();
    // The extra index stands for unowned keys; `NodeId::WORLD` also sorts last.
    let node = |at: usize| if at == nodes { NodeId::WORLD } else { NodeId(at as u32) };
    for (at, count) in table.into_iter().enumerate().filter(|(_, count)| *count > 0) {
        let (was, is) = (at / width, at % width);
        counts[is] += count;
        if was != is {
            pairs.push(((node(was), node(is)), count));
        }
    }
    (counts, pairs)
}

/// Whether the expected key movement has a closed form.
fn has_formula(strategy: &Strategy, before: usize, after: usize) -> bool {
    match strategy {
        // Removing an inner node reweights the branches above its replacement.
        Strategy::Skeleton { .. } => after >= before,
        // Exceeding the capacity doubles it and reassigns all keys.
        Strategy::Anchor { capacity } => after <= before.max(*capacity as usize),
        // Cassandra's token allocation bisects the longest arcs.
        Strategy::Ring { circle, .. } => *circle != Circle::Cassandra,
        _ => true,
    }
}

/// Monte Carlo estimate of the fraction of keys moved, in millionths.
fn drawn(before: &Placed, after: &Placed) -> u32 {
    let moves = |number: &u64| {
        let key = mix(*number).to_le_bytes();
        before.owner(Spot::of(&key)) != after.owner(Spot::of(&key))
    };
    ((0..DRAWS).filter(moves).count() as u64 * 1_000_000 / DRAWS) as u32
}

/// Gives a standard error of about 0.3 percentage points.
const DRAWS: u64 = 20_000;

/// Theoretical fraction of keys moved, in millionths; 0 for strategies with explicit assignment.
fn expected(
    strategy: &Strategy,
    before: &[(NodeId, u32)],
    after: &[(NodeId, u32)],
    at_end: bool,
) -> u32 {
    let weigh = |nodes: &[(NodeId, u32)]| nodes.iter().map(|(_, w)| u64::from(*w)).sum::<u64>();
    let of = |part: u64, all: u64| (part * 1_000_000 / all.max(1)) as u32;
    let (old, new) = (before.len() as u64, after.len() as u64);
    match strategy {
        Strategy::Range { .. } | Strategy::List { .. } | Strategy::Directory => 0,
        _ if old == new && !strategy.weighs() => 0,
        // A key stays only if both remainders agree, with probability 1 / max(old, new).
        Strategy::Modulo => of(old.max(new) - 1, old.max(new)),
        // The last node takes over the removed bucket's number, so its own keys move too.
        Strategy::Jump if new < old && !at_end => of(2 * old - 3, old * (old - 1).max(1)),
        Strategy::Jump | Strategy::MultiProbe { .. } | Strategy::Anchor { .. } => {
            of(1, old.max(new))
        }
        _ => {
            // The moved fraction is the sum of all increases in share.
            let (all_before, all_after) = (weigh(before), weigh(after));
            let mut gained = 0;
            for (node, weight) in after {
                let was = before.iter().find(|(other, _)| other == node).map_or(0, |(_, w)| *w);
                let (was, is) = (of(u64::from(was), all_before), of(u64::from(*weight), all_after));
                gained += is.saturating_sub(was);
            }
            gained
        }
    }
}
