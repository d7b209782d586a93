//! The shard controller's state machine: the configuration history and the commands that extend it.
//!
//! A group joins in two steps. `Join` assigns it nothing, so it can create replicas and elect a
//! leader; `Ready` assigns its share. Otherwise shards would be unavailable while the group starts.
//! Shares of other joining groups stay in place, so concurrent joins move no shard twice.
//!
//! A leaving group gives its shards to ready groups, since joining ones may never become ready;
//! some shards then move again. A group that never becomes ready leaves the assignment uneven until
//! it is removed.

mod regions;
#[cfg(test)]
mod tests;

use super::configuration::{Configuration, Group, Reason, ShardId};
use super::estate::Zones;
use super::pace::last_move;
use super::region::apart::Ground;
use super::region::balance::Spread;
use super::region::plan::Cause;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;
use shardlab_raft::host::GroupId;

/// Includes groups that have left.
pub const GROUPS_MAX: usize = 200;
const CONFIGURATIONS_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Which {
    Group(GroupId),
    /// The group created when this node joined.
    Home(NodeId),
}

tagged!(Which { 0 Group(a), 1 Home(a) });

/// See `ConfigChange` for the meaning of the payloads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// Adds a group, spread across failure domains on the nodes with the fewest replicas.
    Join {
        which: Which,
        /// Relative weight in percent.
        capacity: u32,
        replicas: u32,
        /// Candidate nodes.
        machines: Rc<[NodeId]>,
        zones: Zones,
    },
    Ready(GroupId),
    Leave(Which),
    Move(ShardId, GroupId),
    NewDisk(NodeId, u64),
    Cancel(ShardId),
    Pause(ShardId),
    Resume(ShardId),
    Throttle(Option<u64>),
    Split(Rc<str>, Cause),
    /// Merges the key's region into its left neighbour.
    Merge(Rc<str>),
    Relieve(ShardId, GroupId, Spread),
    Level(ShardId, GroupId, [u64; 2]),
    Gather(ShardId, GroupId),
    Replace(GroupId, [NodeId; 2], Ground),
    Drain(NodeId, bool),
    /// Moves the region that contains the key at apply time.
    Lay(Rc<str>, GroupId),
    /// Runs the inner command only if the epoch is still current.
    If(u32, Rc<Self>),
    /// Runs the inner command on the region that contains the key at apply time.
    Of(Rc<str>, Rc<Self>),
}

tagged!(Order {
    0 Join { which, capacity, replicas, machines, zones },
    1 Leave(a),
    2 Move(a, b),
    3 Ready(a),
    4 NewDisk(a, b),
    5 Cancel(a),
    6 Pause(a),
    7 Resume(a),
    8 Throttle(a),
    9 Split(a, b),
    10 Merge(a),
    11 Relieve(a, b, c),
    12 Gather(a, b),
    13 Lay(a, b),
    14 If(a, b),
    15 Of(a, b),
    16 Level(a, b, c),
    17 Replace(a, b, c),
    18 Drain(a, b),
});

/// Of two commands with the same subject, the one issued later wins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum About {
    Group(GroupId),
    Shard(ShardId),
    Pace(Option<ShardId>),
    Key(Rc<str>),
    Machine(NodeId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Refusal {
    Again = 0,
    Member = 1,
    NoMember = 2,
    Last = 3,
    /// The shard does not exist or is already on the target.
    Nothing = 4,
    Full = 5,
    Late = 6,
    /// The command stays pending until the joining group has a leader.
    Early = 7,
    Edge = 8,
    Apart = 9,
    Hashed = 10,
    Changed = 11,
    /// The shard has not moved since its creation or last split, merge or cancellation.
    Unmoved = 12,
    Same = 13,
}

impl Refusal {
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Again => "that was done before",
            Self::Member => "that group takes part already",
            Self::NoMember => "no such group takes part",
            Self::Last => "it is the last group, and the shards must lie somewhere",
            Self::Nothing => "the shard lies there, or there is no such shard",
            Self::Full => "there are too many groups or configurations",
            Self::Early => "the group has no leader yet",
            Self::Edge => "no region can be cut or joined there",
            Self::Apart => "the regions lie in two groups: move one of them first",
            Self::Hashed => "only regions are cut and joined, and here keys go by their hashes",
            Self::Changed => "it was decided by another configuration",
            Self::Unmoved => "there is no move of that shard to cancel",
            Self::Same => "that is so already",
            Self::Late => "a later order about the same was carried out before",
        }
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Controller {
    configurations: Vec<Rc<Configuration>>,
    /// IDs of executed or rejected commands.
    done: Vec<u64>,
    /// Highest operator command ID per subject.
    latest: BTreeMap<About, u64>,
    /// Every group that ever joined, with its capacity once ready.
    groups: BTreeMap<GroupId, Group>,
}

impl Controller {
    pub fn found(&mut self, first: &Rc<Configuration>) -> Result<Rc<Configuration>, Refusal> {
        if !self.configurations.is_empty() {
            return Err(Refusal::Again);
        }
        for group in first.groups.iter() {
            self.groups.insert(group.id, group.clone());
        }
        self.configurations.push(first.clone());
        Ok(first.clone())
    }

    #[must_use]
    pub fn last(&self) -> Option<&Rc<Configuration>> {
        self.configurations.last()
    }

    #[must_use]
    pub fn after(&self, number: u32) -> &[Rc<Configuration>] {
        self.configurations.get(number as usize..).unwrap_or_default()
    }

    #[must_use]
    pub fn has_done(&self, number: u64) -> bool {
        self.done.contains(&number)
    }

    /// The subject of an operator command. IDs of such commands increase with time.
    fn about(&self, order: &Order) -> Option<About> {
        match order {
            Order::Join { which, .. } | Order::Leave(which) => self.find(*which).map(About::Group),
            Order::Move(shard, _) | Order::Cancel(shard) => Some(About::Shard(*shard)),
            Order::Pause(shard) | Order::Resume(shard) => Some(About::Pace(Some(*shard))),
            Order::Throttle(_) => Some(About::Pace(None)),
            Order::Drain(machine, _) => Some(About::Machine(*machine)),
            Order::Split(key, _) | Order::Merge(key) => Some(About::Key(key.clone())),
            Order::Ready(_)
            | Order::NewDisk(..)
            | Order::Relieve(..)
            | Order::Level(..)
            | Order::Gather(..)
            | Order::Replace(..)
            | Order::Lay(..)
            | Order::Of(..)
            | Order::If(..) => None,
        }
    }

    /// Executes a command at most once; `number` is its unique ID.
    #[cold]
    pub fn order(&mut self, number: u64, order: &Order) -> Result<Rc<Configuration>, Refusal> {
        let last = self.last().cloned().ok_or(Refusal::NoMember)?;
        if self.has_done(number) {
            return Err(Refusal::Again);
        }
        // IDs of automatic commands are hashes and carry no order.
        let is_own = matches!(order, Order::If(..));
        let order = match order {
            Order::If(seen, order) if *seen == last.number => order,
            Order::If(..) => {
                self.done.push(number);
                return Err(Refusal::Changed);
            }
            order => order,
        };
        let order = &last.meant(order);
        if self.is_early(&last, order) {
            return Err(Refusal::Early);
        }
        self.done.push(number);
        if self.configurations.len() >= CONFIGURATIONS_MAX {
            return Err(Refusal::Full);
        }
        if let Some(about) = self.about(order).filter(|_| !is_own) {
            // The command was delayed, for example by a partition.
            if *self.latest.entry(about.clone()).or_default() > number {
                return Err(Refusal::Late);
            }
            self.latest.insert(about, number);
        }
        let (mut regions, mut estate) = (last.regions.clone(), last.estate.clone());
        let (reason, groups, owners) = match order {
            Order::Join { which, capacity, replicas, machines, zones } => {
                let group = self.joins(&last, *which, *capacity, (*replicas, machines, zones))?;
                estate.zones = zones.clone();
                let id = group.id;
                let mut groups = last.groups.to_vec();
                groups.push(Group { capacity: 0, ..group });
                (Reason::Join(id), groups.into(), last.owners.clone())
            }
            Order::Ready(id) => {
                let capacity = self.groups.get(id).map_or(0, |group| group.capacity);
                let mut groups = last.groups.to_vec();
                let waits = |group: &&mut Group| group.id == *id && group.capacity == 0;
                groups.iter_mut().find(waits).ok_or(Refusal::Member)?.capacity = capacity;
                let owners = self.shared_out(&last, &groups);
                (Reason::Ready(*id), groups.into(), owners)
            }
            Order::Leave(which) => {
                let id = self.find(*which).filter(|id| last.group(*id).is_some());
                let id = id.ok_or(Refusal::NoMember)?;
                let rest = last.groups.iter().filter(|group| group.id != id);
                let groups: Vec<Group> = rest.cloned().collect();
                if groups.iter().all(|group| group.capacity == 0) {
                    return Err(Refusal::Last);
                }
                let owners = last.rebalanced(&groups);
                (Reason::Leave(id), groups.into(), owners)
            }
            Order::Move(shard, to) => {
                last.group(*to).ok_or(Refusal::NoMember)?;
                if last.owner(*shard).is_none_or(|owner| owner == *to) {
                    return Err(Refusal::Nothing);
                }
                let mut owners = last.owners.to_vec();
                owners[shard.index()] = Some(*to);
                (Reason::Move(*shard, *to), last.groups.clone(), owners.into())
            }
            Order::Cancel(shard) => {
                let back = self.source(*shard).ok_or(Refusal::Unmoved)?;
                last.group(back).filter(|it| it.capacity > 0).ok_or(Refusal::NoMember)?;
                let mut owners = last.owners.to_vec();
                owners[shard.index()] = Some(back);
                (Reason::Cancel(*shard, back), last.groups.clone(), owners.into())
            }
            Order::Pause(shard) | Order::Resume(shard) if last.owner(*shard).is_none() => {
                return Err(Refusal::Nothing);
            }
            Order::Pause(shard) => {
                (Reason::Pause(*shard), last.groups.clone(), last.owners.clone())
            }
            Order::Resume(shard) => {
                (Reason::Resume(*shard), last.groups.clone(), last.owners.clone())
            }
            Order::Throttle(limit) => {
                (Reason::Throttle(*limit), last.groups.clone(), last.owners.clone())
            }
            Order::NewDisk(node, name) => {
                (Reason::NewDisk(*node, *name), last.groups.clone(), last.owners.clone())
            }
            Order::Drain(machine, drains) => {
                if estate.is_drained(*machine) == *drains {
                    return Err(Refusal::Same);
                }
                let others = estate.drained.iter().copied().filter(|it| it != machine);
                estate.drained = others.chain(drains.then_some(*machine)).collect();
                (Reason::Drain(*machine, *drains), last.groups.clone(), last.owners.clone())
            }
            Order::Replace(id, way, seen) => (
                Reason::Replace(*id, *way, *seen),
                self.replaced(&last, *id, *way)?,
                last.owners.clone(),
            ),
            Order::Split(..)
            | Order::Merge(_)
            | Order::Relieve(..)
            | Order::Level(..)
            | Order::Gather(..)
            | Order::Lay(..)
            | Order::Of(..)
            | Order::If(..) => {
                let (reason, owners, table) = last.reshaped(order)?;
                regions = table;
                (reason, last.groups.clone(), owners)
            }
        };
        let number = last.number + 1;
        let next = Rc::new(Configuration { number, reason, owners, groups, regions, estate });
        self.configurations.push(next.clone());
        Ok(next)
    }

    /// Rebalances as if all groups were ready, but defers moves to those that are not.
    fn shared_out(&self, last: &Configuration, groups: &[Group]) -> Rc<[Option<GroupId>]> {
        let ready = |group: &Group| self.groups.get(&group.id).unwrap_or(group).clone();
        let planned = last.rebalanced(&groups.iter().map(ready).collect::<Vec<_>>());
        let joins = |id| groups.iter().any(|it| Some(it.id) == id && it.capacity == 0);
        planned
            .iter()
            .zip(&*last.owners)
            .map(|(to, from)| if joins(*to) { *from } else { *to })
            .collect()
    }

    fn replaced(
        &mut self,
        last: &Configuration,
        id: GroupId,
        [from, to]: [NodeId; 2],
    ) -> Result<Rc<[Group]>, Refusal> {
        let mut groups = last.groups.to_vec();
        let group = groups.iter_mut().find(|it| it.id == id).ok_or(Refusal::NoMember)?;
        if !group.machines.contains(&from) || group.machines.contains(&to) {
            return Err(Refusal::Changed);
        }
        group.machines =
            group.machines.iter().map(|it| if *it == from { to } else { *it }).collect();
        if let Some(known) = self.groups.get_mut(&id) {
            known.machines = group.machines.clone();
        }
        Ok(groups.into())
    }

    /// Includes groups that have left.
    #[must_use]
    pub fn group(&self, id: GroupId) -> Option<&Group> {
        self.groups.get(&id)
    }

    /// Replica and home nodes of every group that ever joined.
    pub fn machines(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.groups.values().flat_map(|it| it.machines.iter().copied().chain(it.home))
    }

    /// Source of the shard's latest migration. A cancellation cannot itself be cancelled.
    fn source(&self, shard: ShardId) -> Option<GroupId> {
        // Merged-away regions have no owner.
        self.last()?.owner(shard)?;
        let ordered = last_move(&self.configurations, shard)?;
        if self.was_changed(shard, ordered.number) {
            return None;
        }
        let before = self.configurations.get(ordered.number as usize - 2)?;
        let is_back = matches!(ordered.reason, Reason::Cancel(..));
        before.owner(shard).filter(|_| !is_back)
    }

    fn is_early(&self, last: &Configuration, order: &Order) -> bool {
        let joins = |group: &Group| group.capacity == 0;
        match order {
            Order::Move(_, to) | Order::Lay(_, to) => last.group(*to).is_some_and(joins),
            Order::Leave(which) => {
                let id = self.find(*which).filter(|id| last.group(*id).is_some());
                let mut rest = last.groups.iter().filter(|group| Some(group.id) != id).peekable();
                id.is_some() && rest.peek().is_some() && rest.all(joins)
            }
            Order::Join { .. }
            | Order::Ready(_)
            | Order::NewDisk(..)
            | Order::Cancel(_)
            | Order::Pause(_)
            | Order::Resume(_)
            | Order::Throttle(_)
            | Order::Split(..)
            | Order::Merge(_)
            | Order::Relieve(..)
            | Order::Level(..)
            | Order::Gather(..)
            | Order::Replace(..)
            | Order::Drain(..)
            | Order::Of(..)
            | Order::If(..) => false,
        }
    }

    fn find(&self, which: Which) -> Option<GroupId> {
        match which {
            Which::Group(id) => Some(id),
            Which::Home(home) => {
                self.groups.values().find(|group| group.home == Some(home)).map(|group| group.id)
            }
        }
    }

    /// A returning group keeps its previous replica placement.
    fn joins(
        &mut self,
        last: &Configuration,
        which: Which,
        capacity: u32,
        (replicas, machines, zones): (u32, &[NodeId], &Zones),
    ) -> Result<Group, Refusal> {
        let known = self.find(which).and_then(|id| self.groups.get(&id)).cloned();
        if let Some(known) = known {
            return match last.group(known.id) {
                Some(_) => Err(Refusal::Member),
                None => {
                    let group = Group { capacity, ..known };
                    self.groups.insert(group.id, group.clone());
                    Ok(group)
                }
            };
        }
        if self.groups.len() >= GROUPS_MAX || machines.is_empty() {
            return Err(Refusal::Full);
        }
        let (id, home) = match which {
            Which::Group(id) => (id, None),
            Which::Home(home) => {
                let highest = self.groups.keys().map(|id| id.0).max().unwrap_or(0);
                (GroupId(highest + 1), Some(home))
            }
        };
        let load =
            |machine| self.groups.values().filter(|it| it.machines.contains(&machine)).count();
        let count = replicas.max(1) as usize;
        let free: Vec<NodeId> =
            machines.iter().copied().filter(|it| !last.estate.is_drained(*it)).collect();
        let machines = if free.len() < count { machines } else { &free };
        let machines = zones.choose(count, machines, home, &load).into();
        let group = Group { id, capacity, machines, home };
        self.groups.insert(id, group.clone());
        Ok(group)
    }
}
