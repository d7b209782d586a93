//! Where a shard is served while groups have not all come to the last configuration.
//!
//! A configuration says who is to have a shard. Its old owner may serve it for long after that, while it is copied or while
//! another move has its turn, and a client that has the newest configuration would knock at the wrong door all that time. So a group
//! that refuses says who has the shard as far as it knows, and the client goes there until it is refused there, too.

use super::configuration::{Group, ShardId};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_raft::host::GroupId;

/// What a group knows of a shard that it does not serve.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Whereabouts {
    /// The group.
    pub group: GroupId,
    /// The shard.
    pub shard: ShardId,
    /// Who has it, and the first configuration with which that one may give it away.
    pub holder: Option<(Group, u32)>,
}

/// It follows from the call and the number of the configuration, which a digest has.
impl Hash for Whereabouts {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// The groups that have refused an operation: by which configuration each did so last, and what it said.
#[derive(Clone, Debug, Default)]
pub(super) struct Refusals(BTreeMap<GroupId, (u32, Rc<Whereabouts>)>);

impl Refusals {
    /// Takes a refusal in; whom to ask next, unless that is the owner by the client's configuration, of number `known`. A holder
    /// that has said itself that it is past its time is not asked again: its own word counts instead.
    pub(super) fn lead(
        &mut self,
        number: u32,
        said: Rc<Whereabouts>,
        known: u32,
    ) -> Option<&Group> {
        let mut group = said.group;
        self.0.insert(group, (number, said));
        for _ in 0..self.0.len() {
            let (holder, until) = self.0.get(&group)?.1.holder.as_ref()?;
            if *until > known {
                return None;
            }
            if self.0.get(&holder.id).is_none_or(|(number, _)| number < until) {
                return Some(holder);
            }
            group = holder.id;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whom a client of configuration 4 asks after these refusals: by whom, at which number, who has it, until when.
    fn next(refusals: &[(u32, u32, u32, u32)]) -> Option<u32> {
        let (mut heard, mut next) = (Refusals::default(), None);
        for &(group, number, id, until) in refusals {
            let holder =
                Group { id: GroupId(id), capacity: 100, machines: Rc::default(), home: None };
            let (group, holder) = (GroupId(group), Some((holder, until)));
            let said = Rc::new(Whereabouts { group, shard: ShardId(0), holder });
            next = heard.lead(number, said, 4).map(|it| it.id.0);
        }
        next
    }

    #[test]
    fn a_client_goes_to_who_may_still_serve_and_to_nobody_twice_in_vain() {
        // The new owner waits for the old one, which copies ahead.
        assert_eq!(next(&[(2, 4, 1, 4)]), Some(1));
        // That one has stopped: the shard is dark, and there is nothing to do but wait at its owner.
        assert_eq!(next(&[(2, 4, 1, 4), (1, 4, 2, 5)]), None);
        assert_eq!(next(&[(1, 4, 2, 5), (2, 4, 1, 4)]), None);
        // The shard goes from 1 by 2 to 3, which lags: what 1 has said leads on to 2.
        assert_eq!(next(&[(1, 2, 2, 3), (3, 1, 1, 2)]), Some(2));
        // And there it waits, if the shard is on its way to 2.
        assert_eq!(next(&[(1, 2, 2, 3), (2, 2, 1, 2)]), Some(2));
    }
}
