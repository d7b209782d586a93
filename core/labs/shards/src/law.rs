//! Invariants: single ownership, convergence, snapshot consistency and transaction atomicity.

mod pairs;
mod snapshots;

use self::pairs::Pairs;
use self::snapshots::Snapshots;
use super::app::Happened;
use super::configuration::{Group, ShardId};
use super::measure::{Applied, Measures, in_ledger};
use super::{Note, Process};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::many;
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Monitor;
use shardlab_runtime::lab::{Known, Moment, Seen, Site, Watched};
use shardlab_runtime::metric::Common;
use shardlab_sim::Fault;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Twice {
    shard: ShardId,
    groups: (GroupId, GroupId),
    seq: u32,
}

#[derive(Clone, Debug, Default)]
pub struct Laws {
    applied: Applied,
    served: Rc<BTreeMap<ShardId, Vec<GroupId>>>,
    twice: Option<Twice>,
    machines: BTreeMap<GroupId, Rc<[NodeId]>>,
    /// `None` without MVCC.
    snapshots: Option<Snapshots>,
    pairs: Pairs,
}

impl Laws {
    fn misread(&self) -> Option<&(Rc<str>, [u32; 2])> {
        self.snapshots.as_ref()?.wrong.as_ref()
    }

    fn reads(&self) -> usize {
        self.snapshots.as_ref().map_or(0, |it| it.reads.len())
    }

    /// A group is up while a majority of its nodes is.
    fn power(&self, site: &Site<'_, Process>, common: &mut Common) {
        for (group, machines) in self.machines.iter() {
            let up = machines.iter().filter(|node| site.machine(**node).is_some()).count();
            common.ledger.power(in_ledger(*group), 2 * up > machines.len(), site.now());
        }
    }

    /// A group loses its keys when no replica's disk holds it.
    fn wiped(&self, site: &Site<'_, Process>, common: &mut Common) {
        for (group, machines) in self.machines.iter() {
            let has = |node: &NodeId| {
                site.durable(*node).is_some_and(|disk| disk.groups.contains_key(group))
            };
            if !machines.iter().any(has) {
                common.ledger.resync(in_ledger(*group), core::iter::empty(), site.now());
            }
        }
    }

    fn applied(&mut self, group: GroupId, what: &Happened, seq: u32) {
        self.pairs.applied(what, seq);
        match what {
            Happened::Configured(next) => {
                for group in next.groups.iter() {
                    self.machines.insert(group.id, group.machines.clone());
                }
            }
            Happened::Founded(founding) => {
                for (shard, _) in &founding.shards {
                    self.starts(*shard, group, seq);
                }
                if founding.manner.versions.is_some() {
                    let snapshots = self.snapshots.get_or_insert_default();
                    for item in founding.shards.iter().flat_map(|(_, data)| data.items()) {
                        snapshots.written(item, seq);
                    }
                }
            }
            Happened::Done { again: false, outcome: Outcome::Written(item), .. } => {
                self.snapshots.iter_mut().for_each(|it| it.written(item, seq));
            }
            Happened::Read(read) => self.snapshots.iter_mut().for_each(|it| it.read(read, seq)),
            Happened::Stepped(it) => {
                if let Some((snapshots, (item, at))) = self.snapshots.as_mut().zip(it.written()) {
                    snapshots.written_at(&item, at, seq);
                }
            }
            Happened::Adopted(adoption) => {
                for shard in &adoption.stopped {
                    self.stops(*shard, group);
                }
                for shard in &adoption.started {
                    self.starts(*shard, group, seq);
                }
            }
            Happened::Installed(it) if it.starts => self.starts(it.piece.shard, group, seq),
            Happened::Released(parcel, true) => self.stops(parcel.shard, group),
            Happened::Kept(shard, _, true) => self.starts(*shard, group, seq),
            _ => {}
        }
    }

    fn starts(&mut self, shard: ShardId, group: GroupId, seq: u32) {
        let groups = Rc::make_mut(&mut self.served).entry(shard).or_default();
        if let Some(other) = groups.iter().find(|other| **other != group)
            && self.twice.is_none()
        {
            self.twice = Some(Twice { shard, groups: (*other, group), seq });
        }
        groups.push(group);
    }

    fn stops(&mut self, shard: ShardId, group: GroupId) {
        Rc::make_mut(&mut self.served).entry(shard).or_default().retain(|other| *other != group);
    }
}

impl Monitor<Process> for Laws {
    fn read(
        &mut self,
        moment: Moment,
        seen: Seen<'_, Note>,
        site: &Site<'_, Process>,
        common: &mut Common,
    ) -> Watched {
        match seen {
            Seen::Own(Note::Applied { group, index, what }) => {
                if !self.applied.is_news(*group, *index) {
                    return Watched::default();
                }
                let broken = |it: &Self| {
                    (it.twice.is_some(), it.misread().is_some(), it.pairs.wrong.is_some())
                };
                let before = broken(self);
                self.applied(*group, what, moment.seq);
                Watched { broken: before != broken(self), counted: false }
            }
            Seen::Fault(
                Fault::Started | Fault::Crashed | Fault::Halted | Fault::Paused | Fault::Resumed,
            ) => {
                self.power(site, common);
                Watched { broken: false, counted: true }
            }
            Seen::Fault(Fault::Wiped) => {
                self.wiped(site, common);
                Watched { broken: false, counted: true }
            }
            Seen::Own(_) | Seen::Client(_) | Seen::Landed | Seen::Fault(_) => Watched::default(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Law {
    /// A shard is served by at most one group at a time.
    OneOwner,
    /// At the end, every group has the latest configuration and all migrations have finished.
    Settled,
    /// A snapshot read sees exactly the writes up to its timestamp, and none commits below it
    /// later.
    TruePast,
    /// A transaction writes both keys at one timestamp, or neither.
    WholePairs,
    /// At the end every lock was committed or rolled back.
    Unlocked,
}

type Of<'p> = Known<'p, Laws, Measures>;

fn unsettled(measures: &Measures) -> Option<String> {
    let last = measures.last()?;
    let behind = |group: &&GroupId| {
        measures.groups.get(group).is_none_or(|standing| standing.number < last.number)
    };
    let mut groups = last.groups.iter().map(|group| &group.id);
    if let Some(group) = groups.find(behind) {
        let number = measures.groups.get(group).map_or(0, |it| it.number);
        return Some(format!("g{} goes by configuration {number} of {}", group.0, last.number));
    }
    let wrong = last.shards().find(|shard| {
        let owner = last.owner(*shard).and_then(|owner| measures.groups.get(&owner));
        !owner.is_some_and(|it| it.has.contains_key(shard) && !it.awaits.contains(shard))
    });
    if let Some(shard) = wrong {
        return Some(format!("the owner of s{} does not have it", shard.0));
    }
    let is_drained = |group: &&Group| group.machines.iter().any(|it| last.estate.is_drained(*it));
    let stays = last.groups.iter().find(is_drained).map(|it| it.id);
    if let Some(group) = stays.or(measures.leaving.first().map(|it| it.0)) {
        return Some(format!("g{} still has a replica on a machine that is drained", group.0));
    }
    let left = measures.moves.iter().find(|it| it.deleted.is_none())?;
    Some(format!("g{} still keeps s{}, which it gave away", left.from.0, left.shard.0))
}

impl Invariant<Process> for Law {
    fn named(word: &str) -> Option<Self> {
        Some(match word {
            "one-owner" => Self::OneOwner,
            "settled" => Self::Settled,
            "true-past" => Self::TruePast,
            "whole-pairs" => Self::WholePairs,
            "unlocked" => Self::Unlocked,
            _ => return None,
        })
    }

    fn is_at_end(self) -> bool {
        matches!(self, Self::Settled | Self::Unlocked)
    }

    fn holds(self, of: Of<'_>) -> bool {
        match self {
            Self::OneOwner => of.laws.twice.is_none(),
            Self::Settled => unsettled(of.measures).is_none(),
            Self::TruePast => of.laws.misread().is_none(),
            Self::WholePairs => of.laws.pairs.wrong.is_none(),
            Self::Unlocked => of.measures.locks.open.is_empty(),
        }
    }

    fn idle(self, of: Of<'_>) -> Option<&'static str> {
        if self == Self::TruePast {
            return (of.laws.reads() == 0).then_some("no read of a snapshot was answered");
        }
        if self == Self::WholePairs {
            let is_idle = self.holds(of) && of.measures.locks.committed() == 0;
            return is_idle.then_some("no pair was committed");
        }
        if self == Self::Unlocked {
            return (of.measures.locks.set == 0).then_some("no key was locked");
        }
        // Splits, merges and replica moves also exercise convergence.
        let is_changed = of.measures.reshaped() != (0, 0) || of.measures.replica_moves() > 0;
        let is_cut = self == Self::Settled && is_changed;
        let is_idle = of.measures.moves.is_empty() && !is_cut;
        (self.holds(of) && is_idle).then_some("no shard was to move")
    }

    fn measured(self, each: &[Of<'_>], _: &NodeTable) -> String {
        let moves: usize = each.iter().map(|of| of.measures.done().count()).sum();
        match self {
            Self::OneOwner => match each.iter().find_map(|of| of.laws.twice) {
                Some(Twice { shard, groups: (one, other), .. }) => {
                    format!("g{} and g{} served s{} at once", one.0, other.0, shard.0)
                }
                None => format!("{} moved, none served twice", many(moves, "shard")),
            },
            Self::Settled => match each.iter().find_map(|of| unsettled(of.measures)) {
                Some(why) => why,
                None => format!("{} moved, nothing left behind", many(moves, "shard")),
            },
            Self::TruePast => match each.iter().find_map(|of| of.laws.misread()) {
                Some((why, _)) => String::from(&**why),
                None => {
                    let reads: usize = each.iter().map(|of| of.laws.reads()).sum();
                    format!("{} found what was there then", many(reads, "snapshot read"))
                }
            },
            Self::WholePairs => match each.iter().find_map(|of| of.laws.pairs.wrong.as_ref()) {
                Some((why, _)) => String::from(&**why),
                None => {
                    let pairs: u64 = each.iter().map(|of| of.measures.locks.committed()).sum();
                    let pairs = many(pairs, "pair");
                    match each.iter().map(|of| of.laws.pairs.due()).sum::<usize>() {
                        0 => format!("{pairs} committed, none by half"),
                        due => format!("{pairs} committed, {due} with a key not written so far"),
                    }
                }
            },
            Self::Unlocked => match each.iter().find_map(|of| of.measures.locks.open.first()) {
                Some(lock) => {
                    format!("the lock on {} was neither committed nor rolled back", lock.key.text())
                }
                None => {
                    let locks: u64 = each.iter().map(|of| of.measures.locks.set).sum();
                    format!("{} set, none left", many(locks, "lock"))
                }
            },
        }
    }

    fn evidence(self, each: &[Of<'_>]) -> Vec<u32> {
        match self {
            Self::OneOwner => each.iter().filter_map(|of| of.laws.twice.map(|it| it.seq)).collect(),
            Self::Settled | Self::Unlocked => Vec::new(),
            Self::TruePast | Self::WholePairs => {
                let wrong = each.iter().filter_map(|of| match self {
                    Self::TruePast => of.laws.misread(),
                    _ => of.laws.pairs.wrong.as_ref(),
                });
                let mut events: Vec<u32> = wrong.flat_map(|(_, events)| *events).collect();
                events.dedup();
                events
            }
        }
    }
}
