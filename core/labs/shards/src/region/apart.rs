//! One Raft group per region, with a placement driver for leaders and replicas, as in TiKV and
//! CockroachDB.
//!
//! After a split a new group joins and receives one half; after a merge the empty group leaves. An
//! overloaded node sheds leadership first, then replicas.
//!
//! Unlike in those systems, a split copies data: the new group starts on lightly loaded nodes,
//! which reuses the separately tested split and migration protocols.

use super::balance::{Region, Rules, Spread, Stay, Step, balance_where};
use super::plan::{Known, Opinion, THRESHOLD};
use crate::configuration::{Configuration, Group};
use crate::controller::{Controller, GROUPS_MAX, Order, Which};
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ground {
    Load(Spread),
    Away,
    Drained,
    /// The replica needlessly shares a region or rack with a peer.
    Near,
}

/// `NodeDown` hashes as zero load, to keep trace hashes stable.
impl Hash for Ground {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Load(seen) => seen.hash(state),
            Self::Away => Spread::default().hash(state),
            Self::Drained => state.write_u8(0),
            Self::Near => state.write_u8(1),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    Order(Order),
    Lead(Step<GroupId, NodeId>, Ground),
    Stay(Opinion),
}

#[derive(Clone, Copy)]
pub struct Heard<'h> {
    /// A group's leader, if recently reported at the latest epoch.
    pub leader: &'h dyn Fn(GroupId) -> Option<NodeId>,
    /// True if the group last reported no migration in progress.
    pub is_settled: &'h dyn Fn(GroupId) -> bool,
    /// Responsive nodes that are not drained.
    pub live: &'h [NodeId],
    pub is_away: &'h dyn Fn(NodeId) -> bool,
    /// A node that recently failed to take over leadership.
    pub shunned: Option<NodeId>,
}

/// Returns `None` while waiting for reports or joining groups.
#[must_use]
pub fn apart(controller: &Controller, known: &[Known], heard: &Heard<'_>) -> Option<Next> {
    let last = controller.last()?;
    if let Some(order) = last.groups.iter().find_map(|group| repair(last, group, heard)) {
        return Some(Next::Order(order));
    }
    let drains = || last.groups.iter().filter_map(|group| drain(last, group, heard));
    if let Some(next) = drains().find(|next| !matches!(next, Next::Stay(_))) {
        return Some(next);
    }
    let is_whole =
        known.len() == last.shards().count() && known.iter().all(|it| it.said.load.is_some());
    if !is_whole || last.groups.iter().any(|group| group.capacity == 0) {
        return None;
    }
    let own = |group: GroupId| known.iter().filter(move |it| it.group == group);
    let second = last.groups.iter().find_map(|group| own(group.id).nth(1));
    let empty = last.groups.iter().find(|group| own(group.id).next().is_none());
    let order = match (second, empty) {
        (Some(it), Some(empty)) if (heard.leader)(empty.id).is_some() => {
            Some(Order::Move(it.said.shard, empty.id))
        }
        (_, Some(empty)) => Some(Order::Leave(Which::Group(empty.id))),
        (Some(_), None) => join(controller, last, heard.live),
        (None, None) => None,
    };
    if let Some(order) = order {
        return Some(Next::Order(order));
    }
    if let Some(order) = last.groups.iter().find_map(|group| part(last, group, heard)) {
        return Some(Next::Order(order));
    }
    if let Some(crowded) = drains().next() {
        return Some(crowded);
    }
    spread(last, heard, &|group| own(group).filter_map(|it| it.said.load).map(|it| it.0).sum())
}

/// Moves a replica off a down node, or removes the group if it has not started.
fn repair(last: &Configuration, group: &Group, heard: &Heard<'_>) -> Option<Order> {
    let from = group.machines.iter().copied().find(|it| (heard.is_away)(*it))?;
    if group.capacity == 0 {
        return Some(Order::Leave(Which::Group(group.id)));
    }
    // A membership change needs a leader.
    (heard.leader)(group.id)?;
    Some(Order::Replace(group.id, [from, heir(last, group, from, heard)?], Ground::Away))
}

/// Prefers domain diversity, then the fewest replicas.
fn heir(last: &Configuration, group: &Group, from: NodeId, heard: &Heard<'_>) -> Option<NodeId> {
    let rank = |to: &NodeId| {
        let replicas = last.groups.iter().filter(|it| it.machines.contains(to)).count();
        (last.estate.zones.crowd(&group.machines, from, *to), replicas)
    };
    heard.live.iter().copied().filter(|it| !group.machines.contains(it)).min_by_key(rank)
}

/// Moves a replica off a drained node, transferring leadership first to avoid an election timeout.
fn drain(last: &Configuration, group: &Group, heard: &Heard<'_>) -> Option<Next> {
    let from = group.machines.iter().copied().find(|it| last.estate.is_drained(*it))?;
    if group.capacity == 0 || !(heard.is_settled)(group.id) {
        return None;
    }
    let can_lead = |it: &NodeId| heard.live.contains(it) && Some(*it) != heard.shunned;
    if (heard.leader)(group.id)? == from
        && let Some(to) = group.machines.iter().copied().find(can_lead)
    {
        let step = Step { region: group.id, from, to, moves: false };
        return Some(Next::Lead(step, Ground::Drained));
    }
    Some(match heir(last, group, from, heard) {
        Some(to) => Next::Order(Order::Replace(group.id, [from, to], Ground::Drained)),
        None => Next::Stay(Opinion::Crowded(group.id)),
    })
}

/// Restores failure domain diversity once a suitable node exists.
fn part(last: &Configuration, group: &Group, heard: &Heard<'_>) -> Option<Order> {
    group.machines.iter().find_map(|&from| {
        let (to, crowd) = (heir(last, group, from, heard)?, |to| {
            last.estate.zones.crowd(&group.machines, from, to)
        });
        (crowd(to) < crowd(from)).then_some(Order::Replace(group.id, [from, to], Ground::Near))
    })
}

/// Reuses a removed group if its nodes are live.
fn join(controller: &Controller, last: &Configuration, live: &[NodeId]) -> Option<Order> {
    let is_free = |id: &GroupId| {
        let is_live = |group: &Group| group.machines.iter().all(|it| live.contains(it));
        last.group(*id).is_none() && controller.group(*id).is_none_or(is_live)
    };
    let which = Which::Group((1..=GROUPS_MAX as u32).map(GroupId).find(is_free)?);
    let replicas = last.groups.first()?.machines.len();
    (live.len() >= replicas).then(|| Order::Join {
        which,
        capacity: 100,
        replicas: replicas as u32,
        machines: live.into(),
        zones: last.estate.zones.clone(),
    })
}

/// Balances leader load, then replica load. Reads go through the log, so every replica carries the
/// full load.
fn spread(last: &Configuration, heard: &Heard<'_>, load: &dyn Fn(GroupId) -> u64) -> Option<Next> {
    let machines: Vec<NodeId> =
        heard.live.iter().copied().filter(|it| Some(*it) != heard.shunned).collect();
    let zones = &last.estate.zones;
    // Never trade domain diversity for balance.
    let stays_apart = |Step { region, from, to, .. }: Step<GroupId, NodeId>| {
        let crowd = |group: &Group, to| zones.crowd(&group.machines, from, to);
        last.group(region).is_some_and(|group| crowd(group, to) <= crowd(group, from))
    };
    let mut is_even = true;
    for of_leaders in [true, false] {
        let region = |group: &Group| {
            let (id, owner) = (group.id, (heard.leader)(group.id)?);
            let others = group.machines.iter().copied().filter(|it| *it != owner).collect();
            let (load, shared) = if of_leaders { (load(id), 0) } else { (0, load(id)) };
            Some(Region { id, load, shared, owner, others })
        };
        let regions: Vec<_> = last.groups.iter().map(region).collect::<Option<_>>()?;
        let all: u64 =
            regions.iter().map(|it| it.load + it.shared * (it.others.len() as u64 + 1)).sum();
        let mean = all / machines.len().max(1) as u64;
        // Ignore imbalance within sampling noise.
        let least = (mean / 4).max(2 * mean.isqrt());
        match balance_where(
            &regions,
            &machines,
            &Rules { threshold: THRESHOLD, least },
            &stays_apart,
        ) {
            Ok((step, seen)) if step.moves => {
                return Some(Next::Order(Order::Replace(
                    step.region,
                    [step.from, step.to],
                    Ground::Load(seen),
                )));
            }
            Ok((step, seen)) => return Some(Next::Lead(step, Ground::Load(seen))),
            Err(why) => is_even &= matches!(why, Stay::Even(_)),
        }
    }
    Some(Next::Stay(Opinion::Machines(is_even)))
}
