//! A cluster, workload and basic fault schedule derived from a seed.

use std::rc::Rc;

use shardlab_base::{NodeId, Rng, Span};
use shardlab_lab_quorum::bugs::Bug;
use shardlab_lab_quorum::law::{Law, Watch};
use shardlab_lab_quorum::layout::Layout;
use shardlab_lab_quorum::reach::{ClientConfig, Start};
use shardlab_lab_quorum::{Config, Note, Process, Request, Spec};
use shardlab_quorum::{Level, Site};
use shardlab_runtime::client::Noted;
use shardlab_sim::{Cut, DiskProfile, Event, Kind, LinkProfile, Power, Side, World};
use shardlab_storage::{Key, Value};

use super::LAWS;
use super::faults::WEATHER;

const STEPS: u32 = 80;
pub(super) const CLIENTS: u32 = 3;

/// Counts that show whether a run exercised each mechanism.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Seen {
    pub(super) reads: u64,
    pub(super) losses: u64,
    pub(super) healed: u64,
    pub(super) deletes: u64,
    pub(super) siblings: u64,
    pub(super) repairs: u64,
    pub(super) hints: u64,
    pub(super) handed: u64,
    pub(super) differing: u64,
    pub(super) collected: u64,
    pub(super) unmet: u64,
    pub(super) wiped: u64,
    /// `LOCAL_QUORUM` reads required to observe the last write.
    pub(super) near: u64,
    /// Injections per kind of extra fault.
    pub(super) weather: [u64; WEATHER],
    pub(super) events: u64,
}

pub(super) struct Day {
    pub(super) world: World<Process>,
    pub(super) rng: Rng,
    pub(super) laws: Watch,
    pub(super) seen: Seen,
    pub(super) nodes: u32,
    pub(super) spec: Spec,
    pub(super) regions: u32,
    pub(super) is_wild: bool,
    pub(super) may_lose: bool,
    pub(super) value: u32,
}

impl Day {
    fn new(seed: u64, bugs: &[Bug]) -> Self {
        let mut rng = Rng::derive(seed, 17);
        let is_wild = seed % 2 == 1;
        let regions = if seed % 4 == 3 { 2 + (seed / 4 % 2) as u32 } else { 1 };
        // Two regions have three copies each, and three have two.
        let replicas = if regions > 1 { 6 } else { 3 };
        let nodes = replicas + rng.below(4) as u32;
        let spec = Spec {
            replicas,
            lww: rng.chance(500_000),
            sloppy: rng.chance(400_000),
            read_repair: rng.chance(700_000),
            hints: rng.chance(800_000),
            entropy: Some(Span::millis(300)),
            grace: Span::seconds(2),
            hints_last: Span::millis(1_500),
            hint_room: 40,
            read: [None, Some(1), Some(3)][rng.below(6).saturating_sub(3) as usize],
            ..Spec::default()
        };
        let links = LinkProfile {
            loss: 5_000,
            duplicate: 5_000,
            reorder: 10_000,
            ..LinkProfile::default()
        };
        let site = |node: u32| Site { region: node % regions, rack: 0 };
        let row: Vec<(NodeId, Rc<str>, Site)> =
            (0..nodes).map(|node| (NodeId(node), format!("n{node}").into(), site(node))).collect();
        let layout = Rc::new(Layout::new(&row, spec.replicas as usize));
        let mut world = World::new(seed, links);
        let config = Rc::new(spec.build(layout.clone(), bugs));
        for node in 0..nodes {
            world.add(u64::from(node), Config::Node(config.clone()), DiskProfile::default());
        }
        for client in 0..CLIENTS {
            let start = Start {
                layout: layout.clone(),
                lww: spec.lww,
                sloppy: spec.sloppy,
                region: client % regions,
                reads: spec.reads(),
                writes: spec.writes(),
            };
            let config = Rc::new(ClientConfig::new((Span::millis(150), Span::millis(800)), start));
            world.add(100 + u64::from(client), Config::Client(config), DiskProfile::default());
        }
        let (laws, seen) = (Watch::default(), Seen::default());
        let may_lose = spec.writes() > 1;
        let mut day =
            Self { world, rng, laws, seen, nodes, spec, regions, is_wild, may_lose, value: 0 };
        for node in 0..nodes + CLIENTS {
            day.act(|world, out| world.start(NodeId(node), out));
        }
        day
    }

    pub(super) fn act(&mut self, act: impl FnOnce(&mut World<Process>, &mut Vec<Event<Process>>)) {
        let mut out = Vec::new();
        act(&mut self.world, &mut out);
        self.seen.events += out.len() as u64;
        for event in &out {
            let Kind::Noted(Noted::Own(note)) = &event.kind else { continue };
            self.laws.fold(event.node, event.at, event.seq, note);
            match note {
                Note::Siblings { .. } => self.seen.siblings += 1,
                Note::Repairs { .. } => self.seen.repairs += 1,
                Note::Kept { .. } => self.seen.hints += 1,
                Note::HandedOver { .. } => self.seen.handed += 1,
                Note::Compared { differ: 1.., .. } => self.seen.differing += 1,
                Note::Collected(_) => self.seen.collected += 1,
                Note::Unmet { .. } => self.seen.unmet += 1,
                _ => {}
            }
        }
    }

    pub(super) fn run(&mut self, span: Span) {
        let until = self.world.now() + span;
        self.act(|world, out| {
            while world.due().is_some_and(|due| due <= until) {
                world.step(out);
            }
            world.wait(until);
        });
    }

    fn node(&mut self) -> NodeId {
        NodeId(self.rng.below(u64::from(self.nodes)) as u32)
    }

    pub(super) fn operate(&mut self) {
        let client = NodeId(self.nodes + self.rng.below(u64::from(CLIENTS)) as u32);
        let key = Key::new(&format!("k{}", self.rng.below(4)));
        let level = match self.rng.below(8) {
            2..=5 if self.regions > 1 => Some(Level::LocalQuorum),
            0 => Some(Level::One),
            1 => Some(Level::All),
            _ => None,
        };
        let request = match self.rng.below(8) {
            0..=3 => Request::Get(key, level),
            4..=6 => {
                self.value += 1;
                let value = Value::Filler { stamp: self.value, bytes: 8 };
                Request::Put(key, Box::new(value), level)
            }
            _ => Request::Put(key, Box::new(Value::Gone), level),
        };
        self.act(|world, out| {
            world.request(client, request, out);
        });
    }
    fn step(&mut self) {
        let node = self.node();
        if self.is_wild && self.rng.chance(200_000) {
            self.befall(node);
            return;
        }
        match self.rng.below(24) {
            0 => self.act(|world, out| world.crash(node, out)),
            1 | 2 => self.start(node),
            3 => self.act(|world, out| world.pause(node, out)),
            4 | 5 => self.act(|world, out| world.resume(node, out)),
            6 => {
                let alone = Vec::from([node]);
                let one_way = self.rng.chance(300_000);
                let cut =
                    Cut { left: Side::These(alone.clone()), right: Side::AllBut(alone), one_way };
                self.act(|world, out| world.cut(cut, out));
            }
            7 | 8 => self.act(World::heal),
            9 if self.may_lose => {
                // A write may be on only W disks, so lose at most one.
                self.may_lose = false;
                self.seen.wiped += 1;
                self.act(|world, out| world.wipe(node, out));
                self.start(node);
            }
            10 => {
                // An outage longer than the tombstone grace period.
                self.act(|world, out| world.crash(node, out));
                for _ in 0..8 {
                    self.operate();
                    self.run(Span::millis(400));
                }
                self.start(node);
            }
            _ => self.operate(),
        }
        let wait = [20, 200, 500][self.rng.below(3) as usize];
        let wait = 1 + self.rng.below(wait);
        self.run(Span::millis(wait));
    }

    pub(super) fn start(&mut self, node: NodeId) {
        if self.world.power(node) == Power::Down {
            self.act(|world, out| world.start(node, out));
        }
    }

    /// Runs the fault schedule, then heals the cluster and lets it converge.
    pub(super) fn live(seed: u64, bugs: &[Bug]) -> Self {
        let mut day = Self::new(seed, bugs);
        for _ in 0..STEPS {
            day.step();
        }
        day.act(World::heal);
        let drifts = if day.is_wild { day.nodes + CLIENTS } else { 0 };
        for node in (0..drifts).map(NodeId) {
            day.act(|world, out| world.drift(node, 0, out));
        }
        for node in (0..day.nodes).map(NodeId) {
            day.act(|world, out| world.resume(node, out));
            day.start(node);
        }
        day.run(Span::seconds(8));
        for _ in 0..12 {
            day.operate();
            day.run(Span::millis(900));
        }
        day.run(Span::seconds(6));
        let tested = day.laws.tested();
        (day.seen.reads, day.seen.losses) = (tested.reads, tested.losses);
        day.seen.near = tested.near;
        (day.seen.healed, day.seen.deletes) = (tested.healed, tested.deletes);
        day
    }

    pub(super) fn broken(&self) -> Option<Law> {
        LAWS.into_iter().find(|law| !self.laws.holds(*law))
    }
}
