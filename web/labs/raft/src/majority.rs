//! Works out whether a Raft group can commit, and counts the machines that decide it.
//!
//! An isolated leader looks healthy: it accepts a write and appends it to its log. The banner shows
//! what the leader cannot see, which is how many logs hold that entry. For example: "Entry 12 is on
//! 1 of 5 machines; it needs 3."
//!
//! Every new entry is briefly on one node. An entry therefore counts as *stranded* only if crashes,
//! partitions or links that lose every message keep its holder from reaching a majority.

use shardlab_lab_raft::view::view_model::{LogEntryView, ReplicaView, are_disconnected};
use shardlab_ui::player::session::{NodeId, PowerState, Role, Session, Snapshot};
use shardlab_ui::views::display::short_name;

use crate::{leader_or_most_recent_replica, newest_leader};

/// The contents of the banner.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Explanation {
    /// The status color: `good`, `waiting` or `fault`.
    pub class: &'static str,
    pub headline: String,
    /// The sentence that `tally` illustrates.
    pub count: String,
    /// The counted voters come first.
    pub tally: Vec<TalliedVoter>,
    pub detail: String,
}

/// A voter in the banner. It is counted if it holds the entry in question, or can be reached.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct TalliedVoter {
    pub name: String,
    pub is_counted: bool,
}

/// One group at the playhead.
struct Group<'a> {
    session: &'a Session,
    snapshot: &'a Snapshot,
    voters: Vec<&'a ReplicaView>,
    leader: Option<&'a ReplicaView>,
}

pub(crate) fn explain(
    session: &Session,
    snapshot: &Snapshot,
    replicas: &[ReplicaView],
    cluster: usize,
) -> Explanation {
    let uncounted = |class, headline: &str, count: &str| Explanation {
        class,
        headline: headline.to_owned(),
        count: count.to_owned(),
        ..Explanation::default()
    };
    let Some(authority) = leader_or_most_recent_replica(replicas, cluster) else {
        return uncounted("fault", "Nothing can commit", "Every machine is down.");
    };
    if !authority.outgoing_voters.is_empty() {
        let names = |voters: &[NodeId]| {
            let members = replicas.iter().filter(|replica| voters.contains(&replica.id));
            Vec::from_iter(members.map(|replica| short_name(&replica.name))).join(", ")
        };
        let (old, new) = (names(&authority.outgoing_voters), names(&authority.voters));
        let sets = format!("Old voters: {old}. New voters: {new}.");
        let detail = "The membership is changing, and both sets must agree.".to_owned();
        return Explanation {
            detail,
            ..uncounted("waiting", "An entry needs two majorities", &sets)
        };
    }
    let voters = replicas.iter().filter(|replica| authority.voters.contains(&replica.id)).collect();
    let group = Group { session, snapshot, voters, leader: newest_leader(replicas, cluster) };
    if let Some(conflict) = group.explain_conflict() {
        return conflict;
    }
    // An entry's author has voted for itself, and matters more than a follower on its side.
    let mut holders = group.voters.clone();
    holders.sort_by_key(|voter| voter.voted_for != Some(voter.id));
    let stranded = holders.into_iter().find_map(|holder| group.explain_stranded_entry(holder));
    stranded.unwrap_or_else(|| match group.leader {
        Some(leader) => group.explain_leader(leader),
        None => group.explain_election(),
    })
}

/// Comparing terms is enough, because two entries with the same index and term are identical
/// (Raft's Log Matching property).
///
/// `None` if the index is in the replica's snapshot, or too old for its view to list.
fn holds(replica: &ReplicaView, entry: &LogEntryView) -> Option<bool> {
    if replica.last_index < entry.index {
        return Some(false);
    }
    let own = replica.entry(entry.index)?;
    Some(own.term == entry.term)
}

impl Group<'_> {
    fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// Whether `from` can get an answer that counts from `to`. A running node reaches itself.
    fn reaches(&self, from: &ReplicaView, to: &ReplicaView) -> bool {
        let cluster = from.cluster as usize;
        let ends = [from.id, to.id];
        let mut end_nodes = self.snapshot.nodes.iter().filter(|node| ends.contains(&node.id));
        end_nodes.all(|node| node.power == PowerState::Up)
            && !to.awaits_readmission
            && (from.id == to.id || !are_disconnected(self.session, cluster, from.id, to.id))
    }

    fn reached_count(&self, from: &ReplicaView) -> usize {
        self.voters.iter().filter(|voter| self.reaches(from, voter)).count()
    }

    fn tally(&self, is_counted: impl Fn(&ReplicaView) -> bool) -> Vec<TalliedVoter> {
        let mut tally = Vec::from_iter(self.voters.iter().map(|voter| TalliedVoter {
            name: short_name(&voter.name).to_owned(),
            is_counted: is_counted(voter),
        }));
        tally.sort_by_key(|voter| !voter.is_counted);
        tally
    }

    /// A phrase such as `1 of 5 machines; it needs 3`.
    fn against_majority(&self, count: usize) -> String {
        let nodes = shardlab_layout::unit::quantity(self.voters.len() as u64, "machines");
        format!("{count} of {nodes}; it needs {}", self.majority())
    }

    /// Describes a committed entry that the leader lacks, which correct Raft rules out. A replica in
    /// a later term is ignored, because a deposed leader may well lack its successor's entries.
    fn explain_conflict(&self) -> Option<Explanation> {
        let leader = self.leader?;
        let holder = self.voters.iter().find(|voter| {
            let last_committed = voter.entry(voter.commit_index.min(voter.last_index));
            voter.term <= leader.term
                && last_committed.is_some_and(|entry| holds(leader, entry) == Some(false))
        })?;
        let (holder, leader) = (short_name(&holder.name), short_name(&leader.name));
        Some(Explanation {
            class: "fault",
            headline: "The logs disagree on a committed entry".to_owned(),
            count: format!("{holder} treats an entry as committed that leader {leader} lacks."),
            ..Explanation::default()
        })
    }

    /// Describes the first entry of `holder` that is on too few machines to commit. Returns `None`
    /// if the holder reaches a majority, or is down and so does not even reach itself.
    fn explain_stranded_entry(&self, holder: &ReplicaView) -> Option<Explanation> {
        if !(1..self.majority()).contains(&self.reached_count(holder)) {
            return None;
        }
        let mut uncommitted =
            holder.listed_entries().filter(|entry| entry.index > holder.commit_index);
        let (entry, copies) = uncommitted.find_map(|entry| {
            let held = self.voters.iter().map(|voter| holds(voter, entry).map(usize::from));
            let copies = held.sum::<Option<usize>>()?;
            (copies < self.majority()).then_some((entry, copies))
        })?;
        let name = short_name(&holder.name);
        // An entry with a single copy was written by its holder, which must have led.
        let mut detail = if copies == 1 && !holder.is_leader() {
            format!("{name} reaches no majority and has stepped down.")
        } else {
            format!("{name} reaches no majority.")
        };
        let has_replaced_entry = |leader: &&ReplicaView| {
            leader.commit_index >= entry.index && holds(leader, entry) == Some(false)
        };
        if let Some(leader) = self.leader.filter(has_replaced_entry) {
            let (successor, term) = (short_name(&leader.name), leader.term);
            detail += &format!(" {successor} leads term {term} and will overwrite the entry.");
        }
        Some(Explanation {
            class: "fault",
            headline: format!("{name} cannot commit"),
            count: format!("Entry {} is on {}.", entry.index, self.against_majority(copies)),
            tally: self.tally(|voter| holds(voter, entry) == Some(true)),
            detail,
        })
    }

    fn explain_leader(&self, leader: &ReplicaView) -> Explanation {
        let (name, reached) = (short_name(&leader.name), self.reached_count(leader));
        let (class, status) = if reached >= self.majority() {
            ("good", "can commit")
        } else {
            ("fault", "has no majority")
        };
        let cluster = leader.cluster as usize;
        let has_lost_client = self.snapshot.nodes.iter().any(|node| {
            node.role == Role::Client
                && node.cluster == leader.cluster
                && are_disconnected(self.session, cluster, node.id, leader.id)
        });
        let tally = self.tally(|voter| self.reaches(leader, voter));
        let count = match &tally[..] {
            _ if reached < self.majority() => {
                format!("It reaches {}.", self.against_majority(reached))
            }
            [first, second, _] if reached == 2 => {
                format!("{} and {} are a majority, so writes can commit.", first.name, second.name)
            }
            all => format!("It reaches a majority: {reached} of {}.", all.len()),
        };
        Explanation {
            class,
            headline: format!("Leader {name} {status}"),
            count,
            tally,
            detail: if has_lost_client {
                format!("Clients that are cut off cannot reach {name}.")
            } else {
                "A new entry commits once a majority has acknowledged it.".to_owned()
            },
        }
    }

    fn explain_election(&self) -> Explanation {
        let best = self.voters.iter().max_by_key(|voter| self.reached_count(voter));
        let reached = best.map_or(0, |best| self.reached_count(best));
        let (class, headline) = if reached >= self.majority() {
            ("waiting", "Waiting for a leader")
        } else {
            ("fault", "No leader can be elected")
        };
        Explanation {
            class,
            headline: headline.to_owned(),
            count: format!("A candidate can reach {}.", self.against_majority(reached)),
            tally: self.tally(|voter| best.is_some_and(|best| self.reaches(best, voter))),
            detail: "Nothing commits until a majority has elected a leader.".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use shardlab_lab_raft::view::view_model;
    use shardlab_ui::player::session::Time;
    use wasm_bindgen_test::wasm_bindgen_test;

    const ISOLATED_WRITE: &str = "at 2s partition leader c1\nat 2s c1: put x 2";

    fn explanation_after(faults: &str) -> Explanation {
        let text = format!("raft 5 nodes\nend 5s\nat 1s c1: put x 1\n{faults}\n");
        let mut session = Session::open(LABS, &text);
        session.seek(session.end());
        explain(&session, &session.snapshot(), &view_model::replicas(&session), 0)
    }

    #[wasm_bindgen_test]
    fn isolated_leader_strands_its_entry_until_the_network_heals() {
        let isolated = explanation_after(ISOLATED_WRITE);
        assert_eq!(isolated.count, "Entry 3 is on 1 of 5 machines; it needs 3.");
        assert!(isolated.detail.contains("will overwrite"), "{isolated:?}");
        let healed = explanation_after(&format!("{ISOLATED_WRITE}\nat 3s heal"));
        assert_eq!(healed.count, "It reaches a majority: 5 of 5.");
    }

    #[wasm_bindgen_test]
    fn leader_without_a_committed_entry_is_a_fault() {
        let text = "seed 5\nraft 5 nodes\nbug no-joint-consensus\nat 500ms members n3 n5\nend 1s\n";
        let mut session = Session::open(LABS, text);
        session.seek(Time(703_500));
        let banner = explain(&session, &session.snapshot(), &view_model::replicas(&session), 0);
        assert_eq!(banner.count, "n3 treats an entry as committed that leader n2 lacks.");
    }

    #[wasm_bindgen_test]
    fn total_loss_leaves_no_majority_and_slight_loss_does() {
        assert_eq!(explanation_after("at 2s network loss 100%").class, "fault");
        assert_eq!(explanation_after("at 2s network loss 1%").class, "good");
    }

    #[wasm_bindgen_test]
    fn two_crashes_leave_a_majority_and_three_do_not() {
        assert_eq!(explanation_after("at 2s crash n1 n2").class, "good");
        assert_eq!(explanation_after("at 2s crash n1 n2 n3").headline, "No leader can be elected");
    }
}
