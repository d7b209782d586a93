//! What the controller decides once groups have said how large and how busy their regions are: one kind of change at a
//! time, and cuts first. It says of each region that needs a change why it gets none.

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

/// By what shards are spread over groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Even {
    /// By nothing: somebody moves them.
    #[default]
    Off = 0,
    /// By their number.
    Count = 1,
    /// By what is asked of them.
    Load = 2,
    /// By their bytes, as MongoDB does it.
    Size = 3,
    /// Each has a group of its own, and leaders and replicas are spread over machines by load (`apart`).
    Apart = 4,
}

/// The words for that, and what they do.
pub const EVENS: &[(Even, &str)] = &[
    (Even::Off, "off"),
    (Even::Count, "count"),
    (Even::Load, "load"),
    (Even::Size, "size"),
    (Even::Apart, "apart"),
];

/// What a controller goes by that decides by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// When regions are cut and joined.
    pub limits: Limits,
    /// How they are spread.
    pub even: Even,
}

/// A group may bear so many hundredths more than the mean.
pub(super) const THRESHOLD: u64 = 20;

/// Once nothing was cut or moved for so long, only a clear gain is worth a move.
const AT_REST: Span = Span::seconds(5);

/// By size, groups may differ by so many of the largest regions.
const GAP: u64 = 3;

/// Why a region is cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// Somebody wanted it.
    Wanted,
    /// It has so many bytes.
    Size(u64),
    /// It has so many operations a second.
    Load(u64),
}

tagged!(Cause { 0 Wanted, 1 Size(a), 2 Load(a) });

/// What a group says of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Said {
    /// Which.
    pub shard: ShardId,
    /// How many bytes it has.
    pub bytes: u64,
    /// Operations a second: the mean of late, and the most. Nothing if the group has not counted for long enough.
    pub load: Option<(u64, u64)>,
    /// Where it can be cut by its load.
    pub verdict: Verdict<Rc<str>>,
    /// Where it should be cut by its size.
    pub middle: Option<Rc<str>>,
}

/// What the leader of a group says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Which group.
    pub group: GroupId,
    /// The configuration that it goes by.
    pub number: u32,
    /// It neither awaits nor gives away anything.
    pub is_settled: bool,
    /// Its shards.
    pub shards: Vec<Said>,
}

/// Two reports that say the same of all loads and sizes are the same.
impl Hash for Report {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.group, self.number, self.is_settled).hash(state);
        for it in &self.shards {
            (it.shard, it.bytes, it.load, &it.middle).hash(state);
        }
    }
}

/// A shard as the controller knows it.
#[derive(Clone, Debug)]
pub struct Known {
    /// Its owner.
    pub group: GroupId,
    /// What that says.
    pub said: Said,
    /// How large and how busy it is, and since when nothing was done to it.
    pub weight: Weight,
}

/// Why something is left as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Opinion {
    /// A region is too busy, and no cut helps.
    Uncut(ShardId, Nowhere),
    /// Neighbours are small and stay apart.
    Apart(Apart),
    /// No group bears much more than the others.
    Even,
    /// One does, and no move helps.
    Useless,
    /// Each shard has a group of its own, and no machine bears much more than the others; or one does, and no move helps.
    Machines(bool),
    /// A machine is to be drained, and no other one can take its replica of that group.
    Crowded(GroupId),
}

tagged!(Opinion { 0 Uncut(a, b), 1 Apart(a), 2 Even, 3 Useless, 4 Machines(a), 5 Crowded(a) });

/// What is to be done, and why other things are not.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Orders for the controller itself.
    pub orders: Vec<Order>,
    /// What stays as it is; nothing if too little is known.
    pub opinions: Vec<Opinion>,
}

/// Decides. `known` has shards in the order of their keys; some may be missing, and then none is joined or moved.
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

/// Joins the first two that may be joined and lie in one group. If there are none, the smaller one of two that may be joined
/// moves first. It waits until all have counted: a region that has just come to one neighbour would be sent to the other.
fn join(last: &Configuration, known: &[Known], limits: &Limits, plan: &mut Plan) {
    // Where there is much to do, what bears a good part of a group's share is of use for the balance.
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
    // A group that has not counted for long enough would seem to bear nothing, and what has just come to be joined would be
    // sent back.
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
    // What chance alone makes of a load is not worth a move. Who looks for long sees ever larger flukes.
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

/// What groups bear, in words.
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

    /// A store of two groups that has a region for each of these, which begin at a, b and so on.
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

    /// A small and cold region, and its load if its group has counted for long enough.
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
