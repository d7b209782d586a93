//! Turns load reports into one kind of change at a time: splits, else merges, else balancing. Also
//! records why no action is taken.

use super::balance::{self, Rules, Spread, Stay, balance};
use super::merge::{Apart, Limits, Weight, merge};
use super::split::{Nowhere, Verdict};
use crate::configuration::{Configuration, ShardId};
use crate::controller::Order;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::Span;
use shardlab_base::hash::tagged;
use shardlab_raft::host::GroupId;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Even {
    #[default]
    Off = 0,
    Count = 1,
    Load = 2,
    /// By bytes, as in MongoDB.
    Size = 3,
    /// Balances leaders and replicas across nodes (`placement_driver`).
    Apart = 4,
}

pub const EVENS: &[(Even, &str)] = &[
    (Even::Off, "off"),
    (Even::Count, "count"),
    (Even::Load, "load"),
    (Even::Size, "size"),
    (Even::Apart, "apart"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    pub limits: Limits,
    pub even: Even,
}

/// Tolerated excess over the mean load, in percent.
pub(super) const THRESHOLD: u64 = 20;

/// After this long without changes, a move needs a larger gain.
const AT_REST: Span = Span::seconds(5);

/// Tolerated size difference between groups, in maximum-size regions.
const GAP: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    Wanted,
    /// Bytes.
    Size(u64),
    /// Operations per second.
    Load(u64),
}

tagged!(Cause { 0 Wanted, 1 Size(a), 2 Load(a) });

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Said {
    pub shard: ShardId,
    pub bytes: u64,
    /// Recent mean and peak operations per second; `None` until measured.
    pub load: Option<(u64, u64)>,
    pub verdict: Verdict<Rc<str>>,
    pub middle: Option<Rc<str>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub group: GroupId,
    pub number: u32,
    /// No migration is in progress.
    pub is_settled: bool,
    pub shards: Vec<Said>,
}

impl Hash for Report {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.group, self.number, self.is_settled).hash(state);
        for it in &self.shards {
            (it.shard, it.bytes, it.load, &it.middle).hash(state);
        }
    }
}

#[derive(Clone, Debug)]
pub struct Known {
    pub group: GroupId,
    pub said: Said,
    pub weight: Weight,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Opinion {
    Uncut(ShardId, Nowhere),
    Apart(Apart),
    Even,
    Useless,
    /// True if nodes are balanced; false if no move would help.
    Machines(bool),
    /// No node can take this group's replica.
    Crowded(GroupId),
}

tagged!(Opinion { 0 Uncut(a, b), 1 Apart(a), 2 Even, 3 Useless, 4 Machines(a), 5 Crowded(a) });

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub orders: Vec<Order>,
    /// Empty if reports are incomplete.
    pub opinions: Vec<Opinion>,
}

/// `shards` is in key order. If any are missing, only splits are planned.
#[must_use]
pub fn plan(last: &Configuration, known: &[Known], policy: &Policy) -> Plan {
    let mut plan = Plan::default();
    let is_cut = last.regions.is_some();
    if is_cut {
        cut(known, &policy.limits, &mut plan);
    }
    let is_whole = known.len() == last.shards().count();
    if is_cut && is_whole && plan.orders.is_empty() {
        join(last, known, &policy.limits, &mut plan);
    }
    if is_whole && plan.orders.is_empty() && !matches!(policy.even, Even::Off | Even::Apart) {
        spread(last, known, policy, &mut plan);
    }
    if !is_whole || known.iter().any(|it| it.said.load.is_none()) {
        plan.opinions.clear();
    }
    plan
}

fn cut(known: &[Known], limits: &Limits, plan: &mut Plan) {
    for it in known {
        let load = it.said.load.map_or(0, |(mean, _)| mean);
        match (&it.said.middle, &it.said.verdict) {
            (Some(key), _) => {
                plan.orders.push(Order::Split(key.clone(), Cause::Size(it.said.bytes)));
            }
            (None, Verdict::Cut(key)) if load >= limits.load => {
                plan.orders.push(Order::Split(key.clone(), Cause::Load(load)));
            }
            (None, Verdict::Nowhere(why)) => {
                plan.opinions.push(Opinion::Uncut(it.said.shard, *why));
            }
            (None, Verdict::Early | Verdict::Cut(_)) => {}
        }
    }
}

/// Merges the first eligible colocated pair; otherwise moves the smaller region of an eligible
/// pair. Moves wait for all load measurements, or a region that just arrived would be sent to its
/// other neighbour.
fn join(last: &Configuration, known: &[Known], limits: &Limits, plan: &mut Plan) {
    // Under high load, keep regions small enough to be useful for balancing.
    let all: u64 = known.iter().map(|it| it.weight.load).sum();
    let share = all / (last.groups.len() as u64).max(1) / 2;
    let load = if all < limits.load { limits.load } else { limits.load.min(share) };
    let limits = &Limits { load, ..*limits };
    let mut gathers = None;
    for pair in known.windows(2) {
        let [one, other] = pair else { continue };
        if one.said.load.is_none() || other.said.load.is_none() {
            continue;
        }
        let (left, right) = (one.said.shard, other.said.shard);
        match merge(&one.weight, &other.weight, limits) {
            Err(Apart::Large) => {}
            Err(why) if plan.opinions.contains(&Opinion::Apart(why)) => {}
            Err(why) => plan.opinions.push(Opinion::Apart(why)),
            Ok(()) if one.group == other.group => {
                let first = last.regions.as_ref().and_then(|table| table.stretch(right));
                plan.orders.extend(first.map(|(key, _)| Order::Merge(key.clone())));
                return;
            }
            Ok(()) => {
                gathers.get_or_insert(match one.weight.bytes < other.weight.bytes {
                    true => Order::Gather(left, other.group),
                    false => Order::Gather(right, one.group),
                });
            }
        }
    }
    if known.iter().all(|it| it.said.load.is_some()) {
        plan.orders.extend(gathers);
    }
}

fn spread(last: &Configuration, known: &[Known], policy: &Policy, plan: &mut Plan) {
    // An unmeasured group would look idle, and a region just colocated for a merge would be sent
    // back.
    if known.iter().any(|it| it.said.load.is_none()) {
        return;
    }
    let regions: Vec<_> = known
        .iter()
        .map(|it| {
            let load = match policy.even {
                Even::Load => it.said.load.map_or(0, |(mean, _)| mean),
                Even::Size => it.said.bytes,
                Even::Count | Even::Off | Even::Apart => 1,
            };
            let (id, owner) = (it.said.shard, it.group);
            balance::Region { id, load, shared: 0, owner, others: Vec::new() }
        })
        .collect();
    let ready = last.groups.iter().filter(|group| group.capacity > 0);
    let groups: Vec<GroupId> = ready.map(|group| group.id).collect();
    if policy.even == Even::Size {
        let steps = balance::round(&regions, &groups, GAP * policy.limits.bytes);
        plan.opinions.extend(steps.is_empty().then_some(Opinion::Even));
        return plan
            .orders
            .extend(steps.iter().map(|(step, sizes)| Order::Level(step.region, step.to, *sizes)));
    }
    let all: u64 = regions.iter().map(|it| it.load).sum();
    // Ignore sampling noise. Longer observation sees larger outliers.
    let mean = all / groups.len().max(1) as u64;
    let is_at_rest = known.iter().all(|it| it.weight.calm > AT_REST);
    let fluke = if is_at_rest { 3 * mean.isqrt() } else { 0 };
    let least = if policy.even == Even::Load { (mean / 10).max(fluke) } else { 0 };
    match balance(&regions, &groups, &Rules { threshold: THRESHOLD, least }) {
        Ok((step, seen)) => plan.orders.push(Order::Relieve(step.region, step.to, seen)),
        Err(Stay::Even(_)) => plan.opinions.push(Opinion::Even),
        Err(Stay::Useless(_)) => plan.opinions.push(Opinion::Useless),
    }
}

#[must_use]
pub fn spread_words(seen: &Spread) -> alloc::string::String {
    alloc::format!("the busiest group bears {}, the mean is {}", seen.most, seen.mean)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::{Group, Reason};
    use crate::region::table::Table;
    use shardlab_base::Span;

    /// Two groups and one region per owner, split at "b" and "c".
    fn store(owners: &[u32]) -> Configuration {
        let group =
            |id| Group { id: GroupId(id), capacity: 100, machines: Rc::default(), home: None };
        let keys = ["a", "b", "c"][..owners.len()].to_vec();
        Configuration {
            number: 1,
            reason: Reason::Founded,
            owners: owners.iter().map(|id| Some(GroupId(*id))).collect(),
            groups: Rc::new([group(1), group(2)]),
            regions: Some(Rc::new(Table::even(keys, owners.len()))),
            estate: crate::estate::Estate::default(),
        }
    }

    fn cold(group: u32, shard: u16, load: Option<(u64, u64)>) -> Known {
        let (shard, verdict, middle) = (ShardId(shard), Verdict::Early, None);
        let said = Said { shard, bytes: 10, load, verdict, middle };
        let weight = Weight { bytes: 10, load: 0, calm: Span::seconds(9) };
        Known { group: GroupId(group), said, weight }
    }

    const LIMITS: Limits = Limits { bytes: 1_000, load: 100, small: 100, calm: Span::seconds(3) };
    const COUNTED: Option<(u64, u64)> = Some((0, 0));

    #[test]
    fn what_has_come_to_be_joined_is_not_sent_back() {
        let policy = Policy { limits: LIMITS, even: Even::Count };
        let last = store(&[1, 1]);
        let new = plan(&last, &[cold(1, 0, COUNTED), cold(1, 1, None)], &policy);
        assert_eq!(new, Plan::default());
        let old = plan(&last, &[cold(1, 0, COUNTED), cold(1, 1, COUNTED)], &policy);
        assert_eq!(old.orders, [Order::Merge("b".into())]);
    }

    #[test]
    fn a_region_does_not_go_to_and_fro_between_its_neighbours() {
        let policy = Policy { limits: LIMITS, even: Even::Off };
        let last = store(&[1, 2, 2]);
        let orders = |loads: [Option<(u64, u64)>; 3]| {
            let known = [cold(1, 0, loads[0]), cold(2, 1, loads[1]), cold(2, 2, loads[2])];
            plan(&last, &known, &policy).orders
        };
        assert_eq!(orders([COUNTED; 3]), [Order::Merge("c".into())]);
        assert_eq!(orders([COUNTED, COUNTED, None]), []);
        let last = store(&[1, 2]);
        let apart = plan(&last, &[cold(1, 0, COUNTED), cold(2, 1, COUNTED)], &policy);
        assert_eq!(apart.orders, [Order::Gather(ShardId(1), GroupId(1))]);
    }
}
