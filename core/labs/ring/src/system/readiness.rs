//! Decides when ownership may change: a key never moves while its only up-to-date copies are
//! unreachable.
//!
//! All serving owners acknowledge each write, so any of them is up to date. If none serves, only
//! the last one to serve is, which is the one with the highest `synced_until`. The controller,
//! which makes these decisions, does not know the keys, so it assumes that any set of members as
//! large as the replication factor may own one.
//!
//! For example, with two replicas, n1 is suspected and n2 after it. If n1 returns first, it must
//! wait, because n2 may have acknowledged writes alone. If n2 returns first, it catches up at once.
//!
//! `lost` lists the failed members that a change removes. The change does not wait for them,
//! because the map keeps track of the keys that only they may hold (see `map::stranded`). The
//! [crate documentation](crate) defines the other terms.

use super::map::{Member, OwnershipMap, RingMemberStatus};
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// Which of the members that have returned can catch up.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RecoveryPlan {
    /// Returning members that can catch up now.
    pub(crate) ready: Vec<NodeId>,
    /// Returning members that must wait for `blockers`.
    pub(crate) waiting: Vec<NodeId>,
    /// Suspected members that may hold the only copy of a write.
    pub(crate) blockers: Vec<NodeId>,
}

/// A returning member waits for every suspected one that may have served a shared key after it.
#[must_use]
pub(crate) fn plan_recovery(map: &OwnershipMap) -> RecoveryPlan {
    let replicas = map.owners_per_key();
    let not_serving =
        || map.members().iter().filter(|member| member.status != RingMemberStatus::Serving);
    // A suspected member holds the only copy of a write if the key's other owners all stopped
    // serving first. That is possible only if at least `replicas` members, itself included, stopped
    // serving no later than it did. With one replica, members share no keys, so none needs
    // another's writes.
    // A `synced_until` of zero means that the member may lack any write, so nobody waits for it.
    let may_have_served_last = |down: &&Member| {
        let stopped_no_later_count =
            not_serving().filter(|other| other.synced_until <= down.synced_until).count();
        down.status == RingMemberStatus::Suspected
            && down.synced_until > 0
            && replicas > 1
            && stopped_no_later_count >= replicas
    };
    let mut recovery = RecoveryPlan::default();
    for member in not_serving().filter(|member| member.status == RingMemberStatus::CatchingUp) {
        let mut blockers = not_serving()
            .filter(may_have_served_last)
            .filter(|down| down.synced_until > member.synced_until)
            .peekable();
        if blockers.peek().is_none() {
            recovery.ready.push(member.node);
        } else {
            recovery.waiting.push(member.node);
            for down in blockers {
                if !recovery.blockers.contains(&down.node) {
                    recovery.blockers.push(down.node);
                }
            }
        }
    }
    recovery
}

/// The non-serving members of `map` that block a change to `next`, excluding `lost` ones. Empty if
/// too few members are out of service to leave any key without a serving owner in either map.
#[must_use]
pub(crate) fn blocking_nodes(
    map: &OwnershipMap,
    next: &OwnershipMap,
    lost: &[NodeId],
) -> Vec<NodeId> {
    let not_serving = |map: &OwnershipMap| -> Vec<NodeId> {
        let members = map.members().iter();
        let not_serving = members.filter(|member| member.status != RingMemberStatus::Serving);
        not_serving.map(|member| member.node).collect()
    };
    let not_serving_before = not_serving(map);
    let down: Vec<NodeId> =
        not_serving_before.iter().copied().filter(|node| !lost.contains(node)).collect();
    let down_count_after = not_serving(next).iter().filter(|node| !lost.contains(node)).count();
    // With fewer non-serving members than replicas, every key has a serving owner. The count for
    // the old map includes lost members, because a key owned by a lost member and a `down` one may
    // survive only on the latter.
    let every_key_has_serving_owner =
        not_serving_before.len() < map.owners_per_key() && down_count_after < next.owners_per_key();
    if down.is_empty() || every_key_has_serving_owner { Vec::new() } else { down }
}

#[cfg(test)]
mod tests {
    use super::*;
    use RingMemberStatus::{CatchingUp, Serving, Suspected};
    use alloc::format;
    use alloc::rc::Rc;
    use alloc::vec;
    use shardlab_placement::Strategy;
    use shardlab_placement::failure_domain::FailureDomain;

    /// Builds n1, n2, ... from pairs of status and `synced_until`.
    fn map(replicas: usize, members: &[(RingMemberStatus, u64)]) -> OwnershipMap {
        let member = |(number, (status, synced_until)): (u32, &(RingMemberStatus, u64))| {
            let name = format!("n{number}").as_str().into();
            let weight = 100;
            let member = Member::new(NodeId(number), name, weight, FailureDomain::default());
            Member { status: *status, synced_until: *synced_until, ..member }
        };
        let members = (1..).zip(members).map(member).collect();
        OwnershipMap::new(&Rc::new(Strategy::ring(/* vnodes */ 16)), replicas, members)
    }

    fn nodes(numbers: &[u32]) -> Vec<NodeId> {
        numbers.iter().map(|number| NodeId(*number)).collect()
    }

    #[test]
    fn any_outage_blocks_change_with_one_replica() {
        let all_serving = map(1, &[(Serving, 0), (Serving, 0), (Serving, 0)]);
        assert_eq!(
            blocking_nodes(
                &all_serving,
                &all_serving.without_member(NodeId(3)),
                /* lost */ &[]
            ),
            []
        );
        let down = map(1, &[(Suspected, 5), (Serving, 0), (Serving, 0)]);
        assert_eq!(
            blocking_nodes(&down, &down.without_member(NodeId(3)), /* lost */ &[]),
            nodes(&[1])
        );
        // A suspected node cannot leave, but it can be declared lost.
        assert_eq!(
            blocking_nodes(&down, &down.without_member(NodeId(1)), /* lost */ &[]),
            nodes(&[1])
        );
        assert_eq!(blocking_nodes(&down, &down.without_member(NodeId(1)), &nodes(&[1])), []);
    }

    #[test]
    fn two_replicas_tolerate_one_outage() {
        let one_down = map(2, &[(Suspected, 5), (Serving, 0), (Serving, 0), (Serving, 0)]);
        assert_eq!(
            blocking_nodes(&one_down, &one_down.without_member(NodeId(4)), /* lost */ &[]),
            []
        );
        let two_down = map(2, &[(Suspected, 5), (Suspected, 7), (Serving, 0), (Serving, 0)]);
        assert_eq!(
            blocking_nodes(&two_down, &two_down.without_member(NodeId(4)), /* lost */ &[]),
            nodes(&[1, 2])
        );
        // Keys of the lost n1 may survive on n2, which blocks unless it is also lost.
        assert_eq!(
            blocking_nodes(&two_down, &two_down.without_member(NodeId(1)), &nodes(&[1])),
            nodes(&[2])
        );
        let both_removed = two_down.without_member(NodeId(1)).without_member(NodeId(2));
        assert_eq!(blocking_nodes(&two_down, &both_removed, &nodes(&[1, 2])), []);
    }

    #[test]
    fn target_map_needs_serving_owner() {
        let two_nodes = map(2, &[(Suspected, 5), (Serving, 0)]);
        assert_eq!(
            blocking_nodes(&two_nodes, &two_nodes.without_member(NodeId(2)), /* lost */ &[]),
            nodes(&[1])
        );
    }

    #[test]
    fn last_serving_member_recovers_first() {
        // n1 was suspected first, so it lacks the writes that n2 accepted alone.
        let stale_returned = map(2, &[(CatchingUp, 5), (Suspected, 7), (Serving, 0)]);
        let expected = RecoveryPlan { ready: vec![], waiting: nodes(&[1]), blockers: nodes(&[2]) };
        assert_eq!(plan_recovery(&stale_returned), expected);
        let freshest_returned = map(2, &[(Suspected, 5), (CatchingUp, 7), (Serving, 0)]);
        assert_eq!(plan_recovery(&freshest_returned).ready, nodes(&[2]));
        let both_returned = map(2, &[(CatchingUp, 5), (CatchingUp, 7), (Serving, 0)]);
        assert_eq!(plan_recovery(&both_returned).ready, nodes(&[1, 2]));
        // With one replica, n2 has none of n1's keys.
        let one_replica = map(1, &[(CatchingUp, 5), (Suspected, 7), (Serving, 0)]);
        assert_eq!(plan_recovery(&one_replica).ready, nodes(&[1]));
        // With three, every key still has a serving owner to catch up from.
        let three_replicas = map(3, &[(CatchingUp, 5), (Suspected, 7), (Serving, 0), (Serving, 0)]);
        assert_eq!(plan_recovery(&three_replicas).ready, nodes(&[1]));
    }
}
