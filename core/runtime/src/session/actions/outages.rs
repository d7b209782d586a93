//! Finds the intervals in which a Raft group has no leader that can commit.
//!
//! Role changes alone do not show them, because a leader that is cut off emits no event. After each
//! fault and each role change, the lab is therefore asked for the status of its groups. For example,
//! if n1 is isolated at 2 s and n3 is elected at 2.3 s, the outage lasts 300 ms, however long n1
//! goes on believing that it leads.
//!
//! The wait for a group's first election is no outage, unless a fault makes that election impossible.

use super::{ActionLog, LeaderOutage};
use crate::lab::GroupStatus;
use crate::session::run::Run;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;

/// A window closes once it has this many outages, since a group can lose its leader without end.
pub(super) const MAX_OUTAGES: usize = 256;

impl Run {
    /// The present status of a cluster's groups. Equal results share their memory.
    pub(super) fn group_statuses(&self, cluster: usize) -> Rc<[GroupStatus]> {
        let known = &self.actions.groups[cluster];
        let config = self.nodes_in(cluster).find_map(|node| self.world.config(node));
        let mut groups = config
            .map_or_else(Vec::new, |config| config.raft_groups(&self.world, &self.nodes, cluster));
        if groups.is_empty() {
            // No server is left to say which groups exist.
            let all_down =
                |group| GroupStatus { leader: None, can_elect: false, running_voters: 0, ..group };
            groups.extend(known.iter().cloned().map(all_down));
        }
        if groups[..] == known[..] { Rc::clone(known) } else { groups.into() }
    }

    /// Begins and ends outages after an event that may have changed a leader.
    pub(in crate::session) fn track_leaders(&mut self) {
        if !self.actions.windows.is_empty() {
            self.refresh_groups();
        }
    }

    pub(super) fn refresh_groups(&mut self) {
        let now = self.now();
        for cluster in 0..self.actions.groups.len() {
            let groups = self.group_statuses(cluster);
            let previous = core::mem::replace(&mut self.actions.groups[cluster], groups.clone());
            if !Rc::ptr_eq(&previous, &groups) {
                self.actions.end_outages(cluster, &groups, now);
                self.actions.begin_outages(cluster, &previous, &groups, now);
            }
        }
    }
}

fn is_leaderless(group: &GroupStatus, groups: &[GroupStatus]) -> bool {
    groups.iter().any(|present| present.name == group.name && present.leader.is_none())
}

impl ActionLog {
    /// Blames the groups that have lost their leader, or the means to elect one, on the latest change.
    fn begin_outages(
        &mut self,
        cluster: usize,
        previous: &[GroupStatus],
        groups: &[GroupStatus],
        now: Time,
    ) {
        let ongoing = self.ongoing_outages(cluster);
        let begins_outage = |group: &&GroupStatus| {
            if group.leader.is_some() {
                return is_leaderless(group, groups);
            }
            group.can_elect
                && groups.iter().any(|present| present.name == group.name && !present.can_elect)
                && ongoing.iter().all(|outage| outage.group.name != group.name)
        };
        let new_outage = |group| LeaderOutage { group, from: now, until: None, successor: None };
        // The first window is that of the latest change, if that is still open.
        let Some(window) = self.windows.first_mut() else { return };
        window.last_unsettled_at = now;
        let number = window.number;
        if let Some(action) = self.action_mut(number) {
            let effect = &mut action.effects[cluster];
            effect.outages.extend(previous.iter().filter(begins_outage).cloned().map(new_outage));
        }
    }

    /// Ends an outage both in the action that caused it and in those that inherited it.
    fn end_outages(&mut self, cluster: usize, groups: &[GroupStatus], now: Time) {
        let ends_now =
            |outage: &LeaderOutage| outage.until.is_none() && !is_leaderless(&outage.group, groups);
        for action in Rc::make_mut(&mut self.actions) {
            let effect = &action.effects[cluster];
            if !effect.outages.iter().chain(&effect.inherited_outages).any(ends_now) {
                continue;
            }
            let effect = &mut Rc::make_mut(action).effects[cluster];
            for outage in effect.outages.iter_mut().chain(&mut effect.inherited_outages) {
                if ends_now(outage) {
                    let group = groups.iter().find(|group| group.name == outage.group.name);
                    outage.until = Some(now);
                    outage.successor = group.and_then(|group| group.leader);
                }
            }
        }
    }

    /// The outages in progress, one for each group.
    pub(super) fn ongoing_outages(&self, cluster: usize) -> Vec<LeaderOutage> {
        let leaderless = self.groups[cluster].iter().filter(|group| group.leader.is_none());
        let outage_of = |group: &GroupStatus| {
            let effects = self.actions.iter().rev().map(|action| &action.effects[cluster]);
            effects
                .flat_map(|effect| effect.outages.iter().chain(&effect.inherited_outages))
                .find(|outage| outage.until.is_none() && outage.group.name == group.name)
                .cloned()
        };
        leaderless.filter_map(outage_of).collect()
    }
}
