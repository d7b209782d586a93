//! Who leads each group, read from what replicas say and what befalls machines.

use super::Measures;
use crate::base::{NodeId, Time};
use crate::raft::host::GroupId;
use crate::raft::{Role, Term};
use crate::sim::Fault;
use crate::store::Key;
use alloc::vec::Vec;

impl Measures {
    /// A replica has another role.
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
                self.outages.end(group, at);
                self.leader_moves += u64::from(self.handed.remove(&group) == Some(node));
            }
        } else if known.is_some_and(|(_, leader)| leader == node) {
            self.leaders.remove(&group);
            self.silent(group, at);
        }
    }

    /// Nobody leads a group.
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

    /// Something was done to a machine.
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
