//! Split, merge and balancing commands.

use super::{Controller, Order, Refusal};
use crate::configuration::{Configuration, Reason, SHARDS_MAX, ShardId};
use crate::region::plan::Cause;
use crate::region::table::Table;
use alloc::rc::Rc;
use shardlab_raft::host::GroupId;
use shardlab_storage::Key;

type Changed = (Reason, Rc<[Option<GroupId>]>, Option<Rc<Table>>);

impl Configuration {
    /// Resolves a key-addressed command to the region that now contains the key.
    pub(super) fn meant(&self, order: &Order) -> Order {
        let shard = |key: &Rc<str>| self.shard(&Key::new(key));
        match order {
            Order::Lay(key, to) => Order::Move(shard(key), *to),
            Order::Of(key, order) => match &**order {
                Order::Cancel(_) => Order::Cancel(shard(key)),
                Order::Pause(_) => Order::Pause(shard(key)),
                Order::Resume(_) => Order::Resume(shard(key)),
                other => other.clone(),
            },
            other => other.clone(),
        }
    }

    pub(super) fn reshaped(&self, order: &Order) -> Result<Changed, Refusal> {
        match order {
            Order::Split(key, cause) => self.cut(key, *cause),
            Order::Merge(key) => self.joined(key),
            Order::Level(shard, to, sizes) => {
                self.laid(*shard, *to, Reason::Level(*shard, *to, *sizes))
            }
            Order::Relieve(shard, to, seen) => {
                self.laid(*shard, *to, Reason::Relieve(*shard, *to, *seen))
            }
            Order::Gather(shard, to) => self.laid(*shard, *to, Reason::Gather(*shard, *to)),
            _ => Err(Refusal::Nothing),
        }
    }

    /// Both halves stay with the current owner.
    fn cut(&self, key: &str, cause: Cause) -> Result<Changed, Refusal> {
        let table = self.regions.as_ref().ok_or(Refusal::Hashed)?;
        if self.owners.len() >= SHARDS_MAX as usize {
            return Err(Refusal::Full);
        }
        let new = ShardId(self.owners.len() as u16);
        let (regions, old) = table.cut(key, new).ok_or(Refusal::Edge)?;
        let mut owners = self.owners.to_vec();
        owners.push(self.owner(old));
        Ok((Reason::Split(old, new, cause), owners.into(), Some(Rc::new(regions))))
    }

    /// Merges the key's region into its left neighbour. One group must own both.
    fn joined(&self, key: &str) -> Result<Changed, Refusal> {
        let table = self.regions.as_ref().ok_or(Refusal::Hashed)?;
        let (regions, before, gone) = table.join(key).ok_or(Refusal::Edge)?;
        if self.owner(before) != self.owner(gone) {
            return Err(Refusal::Apart);
        }
        let mut owners = self.owners.to_vec();
        owners[gone.index()] = None;
        Ok((Reason::Merge(before, gone), owners.into(), Some(Rc::new(regions))))
    }

    fn laid(&self, shard: ShardId, to: GroupId, why: Reason) -> Result<Changed, Refusal> {
        self.group(to).filter(|group| group.capacity > 0).ok_or(Refusal::NoMember)?;
        if self.owner(shard).is_none_or(|owner| owner == to) {
            return Err(Refusal::Nothing);
        }
        let mut owners = self.owners.to_vec();
        owners[shard.index()] = Some(to);
        Ok((why, owners.into(), self.regions.clone()))
    }
}

impl Controller {
    pub(super) fn was_changed(&self, shard: ShardId, since: u32) -> bool {
        self.after(since).iter().any(|it| match it.reason {
            Reason::Split(old, new, _) => old == shard || new == shard,
            Reason::Merge(left, gone) => left == shard || gone == shard,
            _ => false,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::Group;
    use alloc::vec::Vec;

    fn first() -> Configuration {
        let group =
            |id| Group { id: GroupId(id), capacity: 100, machines: Rc::default(), home: None };
        Configuration {
            number: 1,
            reason: Reason::Founded,
            owners: Rc::new([Some(GroupId(1))]),
            groups: Rc::new([group(1), group(2)]),
            regions: Some(Rc::new(Table::even(Vec::new(), 1))),
            estate: crate::estate::Estate::default(),
        }
    }

    #[test]
    fn a_region_that_is_cut_and_joined_has_one_owner_all_the_time() {
        let mut controller = Controller::default();
        controller.found(&Rc::new(first())).expect("it is the first");
        let cut = controller.order(1, &Order::Split("m".into(), Cause::Wanted)).expect("it is cut");
        assert_eq!((cut.owner(ShardId(1)), cut.shards().count()), (Some(GroupId(1)), 2));
        assert_eq!(
            controller.order(2, &Order::Split("m".into(), Cause::Wanted)),
            Err(Refusal::Edge)
        );
        controller.order(3, &Order::Move(ShardId(1), GroupId(2))).expect("it moves");
        assert_eq!(controller.order(4, &Order::Merge("m".into())), Err(Refusal::Apart));
        controller.order(5, &Order::Gather(ShardId(1), GroupId(1))).expect("it comes back");
        let joined = controller.order(6, &Order::Merge("m".into())).expect("one group has both");
        assert_eq!((joined.owner(ShardId(1)), joined.in_order()), (None, Vec::from([ShardId(0)])));
        // A decision based on a stale epoch is rejected.
        let late = Order::If(4, Rc::new(Order::Split("c".into(), Cause::Wanted)));
        assert_eq!(controller.order(9, &late), Err(Refusal::Changed));
        // The migrated region has been merged away.
        assert_eq!(controller.order(7, &Order::Cancel(ShardId(1))), Err(Refusal::Unmoved));
        // Rebalancing assigns live regions only.
        let left = controller.order(8, &Order::Leave(super::super::Which::Group(GroupId(1))));
        assert_eq!(left.map(|it| it.owners.to_vec()), Ok(Vec::from([Some(GroupId(2)), None])));
    }

    #[test]
    fn a_cut_that_was_held_up_does_not_undo_a_later_join() {
        let mut controller = Controller::default();
        controller.found(&Rc::new(first())).expect("it is the first");
        let cut = Order::Split("m".into(), Cause::Wanted);
        assert_eq!(controller.order(20, &Order::Merge("m".into())), Err(Refusal::Edge));
        assert_eq!(controller.order(10, &cut), Err(Refusal::Late));
        controller.order(30, &cut).expect("it is cut");
        let away = |to| Order::Lay("x".into(), GroupId(to));
        controller.order(50, &away(2)).expect("it moves");
        assert_eq!(controller.order(40, &away(1)), Err(Refusal::Late));
        // Automatic commands do not supersede operator commands.
        let own = Order::If(3, Rc::new(Order::Split("t".into(), Cause::Size(9))));
        controller.order(u64::MAX, &own).expect("it is cut");
        controller.order(60, &Order::Merge("t".into())).expect("it is joined");
    }

    #[test]
    fn an_order_by_a_key_is_about_the_region_that_has_it_by_then() {
        let mut controller = Controller::default();
        controller.found(&Rc::new(first())).expect("it is the first");
        controller.order(1, &Order::Split("m".into(), Cause::Wanted)).expect("it is cut");
        let pause = Order::Of("x".into(), Rc::new(Order::Pause(ShardId(0))));
        let paused = controller.order(2, &pause).map(|it| it.reason);
        assert_eq!(paused, Ok(Reason::Pause(ShardId(1))));
    }
}
