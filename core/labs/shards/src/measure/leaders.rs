//! Tracks group leadership from role changes and faults.

use super::Measures;
use crate::{Config, Process};
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_raft::{Role, Term};
use shardlab_runtime::lab::Site;
use shardlab_sim::Fault;
use shardlab_storage::Key;

impl Measures {
    pub(super) fn became(
        &mut self,
        node: NodeId,
        (group, role, term): (GroupId, Role, Term),
        at: Time,
    ) {
        let known = self.leaders.get(&group).copied();
        if role == Role::Leader {
            if known.is_none_or(|(last, _)| last < term) {
                self.leaders.insert(group, (term, node));
                self.has_new_leader = true;
                self.outages.end(group, at);
                self.leader_moves += u64::from(self.handed.remove(&group) == Some(node));
            }
        } else if known.is_some_and(|(_, leader)| leader == node) {
            self.leaders.remove(&group);
            self.silent(group, at);
        }
    }

    fn silent(&mut self, group: GroupId, at: Time) {
        let Some(standing) = self.groups.get(&group).filter(|it| it.has.keys().next().is_some())
        else {
            return;
        };
        let known = self.configurations.get((standing.number as usize).wrapping_sub(1));
        let has = |key: &Key| {
            known.is_some_and(|(_, known)| standing.has.contains_key(&known.shard(key)))
        };
        self.outages.begin(group, has, at);
    }

    /// A leader partitioned from its quorum or from all clients counts as absent.
    #[cold]
    pub fn look_at_links(&mut self, site: &Site<'_, Process>) {
        let mut parted = Vec::new();
        for (group, (_, leader)) in self.leaders.iter().filter(|_| site.has_cuts()) {
            let is_away = |node: &NodeId| node != leader && site.are_parted(*leader, *node);
            // A removed group serves until its shards have migrated.
            let known = self.configurations.iter().rev().find_map(|(_, it)| it.group(*group));
            let is_alone = known.is_some_and(|it| {
                2 * it.machines.iter().filter(|it| is_away(it)).count() >= it.machines.len()
            });
            let is_client = |it: &NodeId| matches!(site.config(*it), Some(Config::Client(_)));
            let mut clients = site.nodes().filter(is_client).peekable();
            if is_alone || clients.peek().is_some() && clients.all(|it| is_away(&it)) {
                parted.push(*group);
            }
        }
        for group in &parted {
            self.silent(*group, site.now());
        }
        for group in core::mem::replace(&mut self.parted, parted) {
            if self.is_led(group) {
                self.outages.end(group, site.now());
            }
        }
    }

    /// True if the leader is running and reachable.
    pub(super) fn is_led(&self, group: GroupId) -> bool {
        let runs = self.leaders.get(&group).is_some_and(|(_, node)| !self.paused.contains(node));
        runs && !self.parted.contains(&group)
    }

    pub fn harmed(&mut self, node: NodeId, fault: Fault, at: Time) {
        let led = self.leaders.iter().filter(|(_, (_, leader))| *leader == node);
        let led: Vec<GroupId> = led.map(|(group, _)| *group).collect();
        match fault {
            Fault::Paused => self.paused.push(node),
            Fault::Resumed | Fault::Crashed | Fault::Halted => {
                self.paused.retain(|other| *other != node);
            }
            _ => return,
        }
        for group in led {
            match fault {
                Fault::Resumed => self.outages.end(group, at),
                Fault::Paused => self.silent(group, at),
                _ => {
                    self.leaders.remove(&group);
                    self.silent(group, at);
                }
            }
        }
    }
}
