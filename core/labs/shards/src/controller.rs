//! The controller's state: every configuration that there was, and how the next one is made.
//!
//! A group joins in two steps. The first configuration that has it gives it nothing, so that its machines can
//! make replicas and elect a leader; once it says that it is ready, the next one gives it its share. Otherwise
//! shards would wait in the dark for a group that does not exist yet. The shares of others that still join are left where
//! they lie, so no shard moves twice when many groups join at once. A group that leaves does not wait for those that join, as they may
//! never be ready: its shards go to those that are, and some move again. One that is never ready leaves the others uneven until it leaves.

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

/// There are at most so many groups, those that have left among them.
pub const GROUPS_MAX: usize = 200;
/// There are at most so many configurations.
const CONFIGURATIONS_MAX: usize = 10_000;

/// Which group an order means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Which {
    /// The one of that number.
    Group(GroupId),
    /// The one that came with that machine.
    Home(NodeId),
}

tagged!(Which { 0 Group(a), 1 Home(a) });

/// What the controller is told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// A group joins: it gets replicas in as many zones as can be, on the machines that have the fewest.
    Join {
        /// Which.
        which: Which,
        /// How much it can bear, in hundredths.
        capacity: u32,
        /// How many replicas it has.
        replicas: u32,
        /// The machines that there are.
        machines: Rc<[NodeId]>,
        /// Where they stand.
        zones: Zones,
    },
    /// A group that joined has a leader.
    Ready(GroupId),
    /// A group gives its shards away.
    Leave(Which),
    /// A shard is laid on a group.
    Move(ShardId, GroupId),
    /// A machine has another disk, of that name: it may have had replicas that it does not know of.
    NewDisk(NodeId, u64),
    /// The last move of a shard is cancelled.
    Cancel(ShardId),
    /// The copy of a shard stands still.
    Pause(ShardId),
    /// It goes on.
    Resume(ShardId),
    /// Copies take at most so many bytes a second.
    Throttle(Option<u64>),
    /// A region is cut at a key.
    Split(Rc<str>, Cause),
    /// The region of a key joins the one before it.
    Merge(Rc<str>),
    /// A shard goes to a group that bears less than its own.
    Relieve(ShardId, GroupId, Spread),
    /// A region goes from a group that has so many bytes to one that has so many.
    Level(ShardId, GroupId, [u64; 2]),
    /// A region goes to the group of its neighbour.
    Gather(ShardId, GroupId),
    /// A replica of a group goes from one machine to another.
    Replace(GroupId, [NodeId; 2], Ground),
    /// A machine is to have no replicas, or may have some again.
    Drain(NodeId, bool),
    /// The region that a key lies in by then is laid on a group.
    Lay(Rc<str>, GroupId),
    /// This is done only if that is still the last configuration: whoever decided it has seen no other.
    If(u32, Rc<Self>),
    /// This is done to the region that a key lies in by then.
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

/// What orders can be about, so that a later one counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum About {
    Group(GroupId),
    Shard(ShardId),
    Pace(Option<ShardId>),
    Key(Rc<str>),
    Machine(NodeId),
}

/// Why an order changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Refusal {
    /// It was carried out before.
    Again = 0,
    /// The group takes part already.
    Member = 1,
    /// No such group takes part.
    NoMember = 2,
    /// It is the last group.
    Last = 3,
    /// The shard is there, or there is no such shard.
    Nothing = 4,
    /// There are too many.
    Full = 5,
    /// An order that was given later was carried out before.
    Late = 6,
    /// A group that joins has no leader yet: the order waits for it.
    Early = 7,
    /// No region can be cut or joined there.
    Edge = 8,
    /// Two regions that are to be joined lie in two groups.
    Apart = 9,
    /// The hashes of keys say where they lie.
    Hashed = 10,
    /// There is another configuration by now.
    Changed = 11,
    /// A shard has not moved since it was founded, cut, joined or kept.
    Unmoved = 12,
    /// A machine is drained already, or was not.
    Same = 13,
}

impl Refusal {
    /// Why, in words.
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

/// The state.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Controller {
    configurations: Vec<Rc<Configuration>>,
    /// The orders that were carried out, by their numbers.
    done: Vec<u64>,
    /// The last order about each group and shard that somebody gave: the highest number.
    latest: BTreeMap<About, u64>,
    /// Every group that has ever joined, with the capacity that it has once it is ready.
    groups: BTreeMap<GroupId, Group>,
}

impl Controller {
    /// Begins with a first configuration, if there is none.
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

    /// The last configuration.
    #[must_use]
    pub fn last(&self) -> Option<&Rc<Configuration>> {
        self.configurations.last()
    }

    /// Those behind a number.
    #[must_use]
    pub fn after(&self, number: u32) -> &[Rc<Configuration>] {
        self.configurations.get(number as usize..).unwrap_or_default()
    }

    /// True if an order of that number was carried out, or refused.
    #[must_use]
    pub fn has_done(&self, number: u64) -> bool {
        self.done.contains(&number)
    }

    /// What an order is about that somebody gave. Such orders have numbers that grow with time.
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

    /// Carries out an order.
    #[cold]
    pub fn order(&mut self, number: u64, order: &Order) -> Result<Rc<Configuration>, Refusal> {
        let last = self.last().cloned().ok_or(Refusal::NoMember)?;
        if self.has_done(number) {
            return Err(Refusal::Again);
        }
        // The controller's own orders have numbers that say nothing of time.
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
            // Whoever kept it was cut off meanwhile.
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

    /// The owners once all these groups are ready, but for what is to go to those that are not.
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

    /// The groups, once one of them has a replica on another machine.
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

    /// A group that has ever joined.
    #[must_use]
    pub fn group(&self, id: GroupId) -> Option<&Group> {
        self.groups.get(&id)
    }

    /// The machines with which groups came, and those of all groups that have ever joined.
    pub fn machines(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.groups.values().flat_map(|it| it.machines.iter().copied().chain(it.home))
    }

    /// The group that a shard left last, or is to leave. A move that was cancelled is not cancelled again.
    fn source(&self, shard: ShardId) -> Option<GroupId> {
        // A region that was joined to another one is no more.
        self.last()?.owner(shard)?;
        let ordered = last_move(&self.configurations, shard)?;
        if self.was_changed(shard, ordered.number) {
            return None;
        }
        let before = self.configurations.get(ordered.number as usize - 2)?;
        let is_back = matches!(ordered.reason, Reason::Cancel(..));
        before.owner(shard).filter(|_| !is_back)
    }

    /// True if an order needs a group that joins and has no leader yet.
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

    /// The group that joins. One that was there before has its replicas where they were.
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
