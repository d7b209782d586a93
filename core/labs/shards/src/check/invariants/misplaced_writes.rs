//! Finds acknowledged writes that are lost because they were executed in the wrong place.
//!
//! The ledger knows which group holds which version of a key, and assumes that a group keeps what
//! it has written. That is not so if the group had no right to the shard. For example, under the
//! planted bug `serve-early`, the target of a migration accepts a write and then replaces the shard
//! with the source's copy. Versions do not reveal this, because the two groups count independently.
//!
//! The checker therefore remembers each write to a shard that its group does not own or still
//! awaits. The write is *discarded* when the shard is replaced or deleted without it, which also
//! happens if the migration is cancelled. A write to a region that does not cover its key is
//! discarded at once, since no correctly routed request finds it there. A write is lost once it is
//! both discarded and acknowledged, in either order.
//!
//! Under `keep-serving`, a source may split a region that it has already handed off. The migration
//! deletes only the left half, so the right half is *orphaned*: the source serves it indefinitely,
//! but its writes never reach the owner. They are therefore discarded at once as well.
//!
//! The [crate documentation](crate) defines the ledger, planted bugs and the terms of migration.

use crate::configuration::{ConfigChange, Configuration, ShardId};
use crate::system::app::{ApplyResult, KvOutput};
use crate::system::data::ShardData;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_sharding::store::{ConfigTransition, MovingShard};
use shardlab_storage::{Item, Key, Value};

/// One group's copy of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ShardCopy {
    group: GroupId,
    shard: ShardId,
}

/// A write that its group had no right to execute.
#[derive(Clone, Debug)]
struct MisplacedWrite {
    item: Rc<Item>,
    copy: ShardCopy,
    is_acknowledged: bool,
    is_discarded: bool,
}

/// Follows each key whose latest write was misplaced.
#[derive(Clone, Debug, Default)]
pub(super) struct MisplacedWrites {
    /// The configuration that each group has adopted.
    configurations: BTreeMap<GroupId, Rc<Configuration>>,
    awaited: BTreeSet<ShardCopy>,
    /// Copies that their group still serves although it has frozen the shard for a migration.
    handed_off: BTreeSet<ShardCopy>,
    orphaned: BTreeSet<ShardCopy>,
    /// Copies whose migration was cancelled. Their group rightly serves them, even in the epochs
    /// before the one that assigns them back to it.
    kept: BTreeSet<ShardCopy>,
    writes: Vec<MisplacedWrite>,
}

impl MisplacedWrites {
    pub(super) fn on_applied(&mut self, group: GroupId, result: &ApplyResult) {
        match result {
            ApplyResult::Bootstrapped(bootstrap) => {
                self.configurations.insert(group, bootstrap.initial_config.clone());
            }
            ApplyResult::Adopted(transition) => {
                self.configurations.insert(group, transition.configuration.clone());
                self.track_orphans(group, transition);
                for MovingShard { shard, .. } in &transition.outgoing {
                    self.kept.remove(&ShardCopy { group, shard: *shard });
                }
                self.awaited.retain(|copy| copy.group != group);
                for MovingShard { shard, .. } in &transition.awaited {
                    // An awaited shard starts empty, even if the group was still serving it.
                    let copy = ShardCopy { group, shard: *shard };
                    self.awaited.insert(copy);
                    self.discard_all(copy);
                }
            }
            ApplyResult::Service(KvOutput::Executed {
                shard,
                is_duplicate: false,
                outcome: Outcome::Written(item),
            }) => self.on_write(ShardCopy { group, shard: *shard }, item),
            ApplyResult::Installed(installed) => {
                let copy = ShardCopy { group, shard: installed.chunk.shard };
                self.awaited.remove(&copy);
                if !installed.starts_serving {
                    self.discard_all_but(copy, &installed.data);
                }
            }
            ApplyResult::Released { outgoing, was_serving: true } => {
                let copy = ShardCopy { group, shard: outgoing.shard };
                self.handed_off.remove(&copy);
                self.discard_all_but(copy, &outgoing.data);
            }
            // On cancellation, the target drops its copy and the source restores the frozen one.
            ApplyResult::IncomingAborted { shard, epoch } if self.is_at_epoch(group, *epoch) => {
                self.discard_all(ShardCopy { group, shard: *shard });
            }
            ApplyResult::OutgoingAborted { shard, resumes_serving: true, .. } => {
                let copy = ShardCopy { group, shard: *shard };
                self.awaited.remove(&copy);
                self.handed_off.remove(&copy);
                self.discard_all(copy);
                self.kept.insert(copy);
            }
            ApplyResult::OutgoingAborted { shard, resumes_serving: false, .. } => {
                self.kept.insert(ShardCopy { group, shard: *shard });
            }
            _ => {}
        }
    }

    fn is_left_behind(&self, copy: ShardCopy) -> bool {
        self.handed_off.contains(&copy) || self.orphaned.contains(&copy)
    }

    /// Updates the copies that `group` serves without owning them, as it adopts a configuration.
    fn track_orphans(&mut self, group: GroupId, transition: &ConfigTransition) {
        let copy = |shard: ShardId| ShardCopy { group, shard };
        if let ConfigChange::Split { left, right, .. } = transition.configuration.reason
            && self.is_left_behind(copy(left))
        {
            self.orphaned.insert(copy(right));
        }
        for MovingShard { shard, .. } in &transition.outgoing {
            if !transition.stopped.contains(shard) {
                self.handed_off.insert(copy(*shard));
            }
        }
        // A shard that returns to the group replaces whatever copy was left there.
        for MovingShard { shard, .. } in &transition.awaited {
            self.handed_off.remove(&copy(*shard));
            self.orphaned.remove(&copy(*shard));
        }
    }

    /// Whether the latest configuration that `group` has adopted is that of `epoch`.
    pub(super) fn is_at_epoch(&self, group: GroupId, epoch: u32) -> bool {
        self.configurations.get(&group).is_some_and(|config| config.epoch == epoch)
    }

    fn on_write(&mut self, copy: ShardCopy, item: &Rc<Item>) {
        self.writes.retain(|write| write.item.key != item.key);
        let Some(config) = self.configurations.get(&copy.group) else { return };
        let is_discarded = config.shard(&item.key) != copy.shard || self.orphaned.contains(&copy);
        let is_owner = config.owner(copy.shard) == Some(copy.group) || self.kept.contains(&copy);
        if is_discarded || !is_owner || self.awaited.contains(&copy) {
            let item = item.clone();
            self.writes.push(MisplacedWrite { item, copy, is_acknowledged: false, is_discarded });
        }
    }

    /// Records that of the writes to `copy`, only those in `survivors` remain.
    fn discard_all_but(&mut self, copy: ShardCopy, survivors: &ShardData) {
        self.writes.retain(|write| {
            write.copy != copy || survivors.item(&write.item.key) != Some(&*write.item)
        });
        self.discard_all(copy);
    }

    fn discard_all(&mut self, copy: ShardCopy) {
        for write in &mut self.writes {
            write.is_discarded |= write.copy == copy;
        }
    }

    pub(super) fn on_acknowledged(&mut self, item: &Item) {
        for write in &mut self.writes {
            write.is_acknowledged |= *write.item == *item;
        }
    }

    /// Whether some lost write stored a value, rather than deleting one.
    pub(super) fn has_lost_value(&self) -> bool {
        self.lost_writes().any(|write| write.item.value != Value::Tombstone)
    }

    pub(super) fn lost_keys(&self) -> BTreeSet<Key> {
        self.lost_writes().map(|write| write.item.key.clone()).collect()
    }

    fn lost_writes(&self) -> impl Iterator<Item = &MisplacedWrite> {
        self.writes.iter().filter(|write| write.is_acknowledged && write.is_discarded)
    }
}
