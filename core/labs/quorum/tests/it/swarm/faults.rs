//! Additional faults for every second seed.

use shardlab_base::{NodeId, Span, Spread};
use shardlab_sim::{Change, Cut, DiskProfile, Rule, Side, World};

use super::cluster::{CLIENTS, Day};

pub(super) const WEATHER: usize = 13;

impl Day {
    fn links(&mut self, change: Change) {
        let all = || Side::AllBut(Vec::new());
        let rule = Rule { from: all(), to: all(), change };
        self.act(|world, out| world.rule(rule, out));
    }

    fn disk(&mut self, node: NodeId, disk: DiskProfile) {
        self.act(|world, out| world.set_disk(node, disk, out));
    }

    fn fall(&mut self, node: NodeId, meanwhile: impl FnOnce(&mut Self)) {
        self.act(|world, out| world.crash(node, out));
        meanwhile(self);
        self.start(node);
    }

    fn work(&mut self, millis: u64) {
        self.operate();
        self.run(Span::millis(millis));
    }

    pub(super) fn befall(&mut self, node: NodeId) {
        let kind = self.rng.below(WEATHER as u64);
        self.seen.weather[kind as usize] += 1;
        let calm = DiskProfile::default();
        match kind {
            0 => {
                // Tear or partially apply the pending disk writes.
                self.act(|world, out| world.loosen(node, out));
                self.operate();
                let wait = self.rng.below(4_000);
                self.run(Span::micros(wait));
                self.fall(node, |day| day.run(Span::millis(50)));
            }
            1 => {
                self.disk(node, DiskProfile { size: Some(0), ..calm });
                self.work(100);
                self.work(300);
                self.disk(node, calm);
                self.start(node);
            }
            2 => {
                // A disk that lies about syncing loses data only on a crash.
                self.disk(node, DiskProfile { lie: Some(Span::millis(50)), ..calm });
                self.work(20);
                self.work(20);
                if self.may_lose {
                    self.may_lose = false;
                    self.fall(node, |_| {});
                }
                self.disk(node, calm);
                self.run(Span::millis(100));
            }
            3 if self.may_lose => {
                self.may_lose = false;
                self.fall(node, |day| day.act(|world, out| world.corrupt(node, out)));
            }
            3 | 4 => {
                self.links(Change {
                    duplicate: Some(200_000),
                    reorder: Some(200_000),
                    loss: Some(50_000),
                    ..Change::default()
                });
                self.work(200);
                self.work(200);
                self.calm_links();
            }
            5 => {
                self.links(Change { slow: Some(2_000), ..Change::default() });
                self.work(300);
                self.calm_links();
            }
            6 | 7 => {
                // Client clock skew legitimately loses writes under last write wins, so spare the
                // clients.
                let who = match self.spec.lww {
                    true => node,
                    false => NodeId(self.rng.below(u64::from(self.nodes + CLIENTS)) as u32),
                };
                let by = self.rng.below(10_000_000) as i64 - 5_000_000;
                match kind {
                    6 => self.act(|world, out| world.skew(who, by, out)),
                    _ => self.act(|world, out| world.drift(who, (by / 100) as i32, out)),
                }
            }
            8 => {
                for node in (0..self.nodes).map(NodeId) {
                    self.act(|world, out| world.crash(node, out));
                }
                self.work(100);
                (0..self.nodes).map(NodeId).for_each(|node| self.start(node));
            }
            9 => {
                let sync = Spread::Constant(Span::millis(60));
                self.disk(node, DiskProfile { sync, ..calm });
                self.work(200);
                self.work(200);
                self.disk(node, calm);
            }
            10 => {
                let client = NodeId(self.nodes + self.rng.below(u64::from(CLIENTS)) as u32);
                self.operate();
                self.act(|world, out| world.crash(client, out));
                self.laws.ended(client);
                self.run(Span::millis(20));
                self.act(|world, out| world.start(client, out));
            }
            11 => {
                // A pause longer than the tombstone grace period.
                self.act(|world, out| world.pause(node, out));
                (0..7).for_each(|_| self.work(350));
                self.act(|world, out| world.resume(node, out));
            }
            _ => {
                // Isolate the node's region, or the node itself if there is only one region.
                let far = |other: &NodeId| other.0 % self.regions != node.0 % self.regions;
                let side: Vec<NodeId> = match self.regions {
                    1 => Vec::from([node]),
                    _ => (0..self.nodes).map(NodeId).filter(far).collect(),
                };
                let cut = Cut {
                    left: Side::These(side.clone()),
                    right: Side::AllBut(side),
                    one_way: false,
                };
                self.act(|world, out| world.cut(cut, out));
                (0..3).for_each(|_| self.work(250));
                self.act(World::heal);
            }
        }
    }

    fn calm_links(&mut self) {
        self.links(Change {
            duplicate: Some(5_000),
            reorder: Some(10_000),
            loss: Some(5_000),
            slow: Some(100),
            ..Change::default()
        });
    }
}
