//! Decides when the map may change: a key never moves while its only up-to-date copies are
//! unreachable.
//!
//! All serving owners acknowledge each write, so any of them is up to date. If none serves, only
//! the last one to serve is. The controller does not know the keys, so it assumes that any set of
//! members as large as the replication factor may own one.
//!
//! Invariant: a blocked change names its blockers. A replaced member is declared lost and blocks
//! nothing.

use super::map::{Map, Member, Standing};
use alloc::vec::Vec;
use shardlab_base::NodeId;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Returns {
    /// Returning members that can catch up now.
    pub(super) ready: Vec<NodeId>,
    /// Returning members that must wait for `blockers`.
    pub(super) waiting: Vec<NodeId>,
    /// Suspected members that may hold the only copy of a write.
    pub(super) whom: Vec<NodeId>,
}

#[must_use]
pub(super) fn returns(map: &Map, lost: &[NodeId]) -> Returns {
    let copies = map.copies();
    let out = || map.members().iter().filter(|member| member.standing != Standing::Serving);
    // A suspected member that may be the last owner of some key to have served.
    let last = |away: &&Member| {
        let up_to = out().filter(|other| other.since <= away.since).count();
        away.standing == Standing::Suspected
            && away.since > 0
            && !lost.contains(&away.node)
            && copies > 1
            && up_to >= copies
    };
    let mut found = Returns::default();
    for member in out().filter(|member| member.standing == Standing::Behind) {
        let mut whom = out().filter(last).filter(|away| away.since > member.since).peekable();
        if whom.peek().is_none() {
            found.ready.push(member.node);
        } else {
            found.waiting.push(member.node);
            let new: Vec<NodeId> =
                whom.map(|away| away.node).filter(|node| !found.whom.contains(node)).collect();
            found.whom.extend(new);
        }
    }
    found
}

/// The nodes that block a change from `map` to `next`, excluding `lost` ones. Empty if every key
/// has a serving owner in both maps.
#[must_use]
pub(super) fn holds_up(map: &Map, next: &Map, lost: &[NodeId]) -> Vec<NodeId> {
    let out = |map: &Map| -> Vec<NodeId> {
        let members = map.members().iter();
        let out = members.filter(|member| member.standing != Standing::Serving);
        out.map(|member| member.node).collect()
    };
    let before = out(map);
    let away: Vec<NodeId> = before.iter().copied().filter(|node| !lost.contains(node)).collect();
    let after = out(next).iter().filter(|node| !lost.contains(node)).count();
    // Lost nodes count in `before`: their keys may survive only on a node that is down.
    let enough = before.len() < map.copies() && after < next.copies();
    if away.is_empty() || enough { Vec::new() } else { away }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Standing::{Behind, Serving, Suspected};
    use alloc::format;
    use alloc::rc::Rc;
    use alloc::vec;
    use shardlab_placement::Strategy;
    use shardlab_placement::site::Site;

    /// Builds n1, n2, ... from pairs of status and `synced_until`.
    fn map(copies: usize, members: &[(Standing, u64)]) -> Map {
        let member = |(number, (standing, since)): (u32, &(Standing, u64))| {
            let name = format!("n{number}").as_str().into();
            let founding = Member::founding(NodeId(number), name, 100, Site::default());
            Member { standing: *standing, since: *since, ..founding }
        };
        let members = (1..).zip(members).map(member).collect();
        Map::new(&Rc::new(Strategy::ring(16)), copies, members)
    }

    fn nodes(numbers: &[u32]) -> Vec<NodeId> {
        numbers.iter().map(|number| NodeId(*number)).collect()
    }

    #[test]
    fn with_one_copy_no_key_changes_hands_while_any_owner_is_away() {
        let all = map(1, &[(Serving, 0), (Serving, 0), (Serving, 0)]);
        assert_eq!(holds_up(&all, &all.without(NodeId(3)), &[]), []);
        let away = map(1, &[(Suspected, 5), (Serving, 0), (Serving, 0)]);
        assert_eq!(holds_up(&away, &away.without(NodeId(3)), &[]), nodes(&[1]));
        // A suspected node cannot leave, but it can be declared lost.
        assert_eq!(holds_up(&away, &away.without(NodeId(1)), &[]), nodes(&[1]));
        assert_eq!(holds_up(&away, &away.without(NodeId(1)), &nodes(&[1])), []);
    }

    #[test]
    fn with_two_copies_one_may_be_away_and_two_may_not() {
        let one = map(2, &[(Suspected, 5), (Serving, 0), (Serving, 0), (Serving, 0)]);
        assert_eq!(holds_up(&one, &one.without(NodeId(4)), &[]), []);
        let two = map(2, &[(Suspected, 5), (Suspected, 7), (Serving, 0), (Serving, 0)]);
        assert_eq!(holds_up(&two, &two.without(NodeId(4)), &[]), nodes(&[1, 2]));
        // Keys of the lost n1 may survive on n2, which blocks unless it is also lost.
        assert_eq!(holds_up(&two, &two.without(NodeId(1)), &nodes(&[1])), nodes(&[2]));
        let none = two.without(NodeId(1)).without(NodeId(2));
        assert_eq!(holds_up(&two, &none, &nodes(&[1, 2])), []);
    }

    #[test]
    fn what_is_left_must_be_served_by_somebody() {
        let two = map(2, &[(Suspected, 5), (Serving, 0)]);
        assert_eq!(holds_up(&two, &two.without(NodeId(2)), &[]), nodes(&[1]));
    }

    #[test]
    fn who_served_last_comes_back_first() {
        // n1 was suspected first, so it lacks the writes that n2 accepted alone.
        let first = map(2, &[(Behind, 5), (Suspected, 7), (Serving, 0)]);
        let waits = Returns { ready: vec![], waiting: nodes(&[1]), whom: nodes(&[2]) };
        assert_eq!(returns(&first, &[]), waits);
        let last = map(2, &[(Suspected, 5), (Behind, 7), (Serving, 0)]);
        assert_eq!(returns(&last, &[]).ready, nodes(&[2]));
        let both = map(2, &[(Behind, 5), (Behind, 7), (Serving, 0)]);
        assert_eq!(returns(&both, &[]).ready, nodes(&[1, 2]));
        // A node declared lost blocks nothing.
        assert_eq!(returns(&first, &nodes(&[2])).ready, nodes(&[1]));
        let alone = map(1, &[(Behind, 5), (Suspected, 7), (Serving, 0)]);
        assert_eq!(returns(&alone, &[]).ready, nodes(&[1]));
        let three = map(3, &[(Behind, 5), (Suspected, 7), (Serving, 0), (Serving, 0)]);
        assert_eq!(returns(&three, &[]).ready, nodes(&[1]));
    }
}
