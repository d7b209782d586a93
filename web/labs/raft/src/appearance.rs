//! Decides the shape, color and labels of a replica in the cluster drawing.
//!
//! These are pure functions of the view model, which `node` turns into SVG elements. Each state has
//! a shape, badge or label besides its color, so that color is never the only cue.

use shardlab_lab_raft::view_model::{MembershipStatus, RaftRole, ReplicaView, TimeSpan};
use shardlab_layout::point::{Point, format_px};
use shardlab_layout::replica_group::angles;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::session::{NodeId, NodeSnapshot, PowerState};

/// The one word that best describes a replica. It combines the node's power state, its membership
/// and its Raft role; if several variants apply, the first one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaState {
    Crashed,
    Paused,
    Leader,
    /// Lost its disk, and neither votes nor counts toward a quorum until the group readmits it.
    DiskLost,
    Learner,
    NonMember,
    Follower,
    PreCandidate,
    Candidate,
}

impl ReplicaState {
    pub(super) fn of(node: &NodeSnapshot, replica: &ReplicaView) -> Self {
        match (node.power, replica.membership, replica.role) {
            // A replica has no role while its node is down.
            (PowerState::Down, ..) | (.., None) => Self::Crashed,
            (PowerState::Paused, ..) => Self::Paused,
            (.., Some(RaftRole::Leader)) => Self::Leader,
            _ if replica.awaits_readmission => Self::DiskLost,
            (_, MembershipStatus::Learner, _) => Self::Learner,
            (_, MembershipStatus::NonMember, _) => Self::NonMember,
            (.., Some(RaftRole::Follower)) => Self::Follower,
            (.., Some(RaftRole::PreCandidate)) => Self::PreCandidate,
            (.., Some(RaftRole::Candidate)) => Self::Candidate,
        }
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Crashed => "crashed",
            Self::Paused => "paused",
            Self::Leader => "leader",
            Self::DiskLost => "disk lost",
            Self::Learner => "learner",
            Self::NonMember => "non-member",
            Self::Follower => "follower",
            Self::PreCandidate => "pre-candidate",
            Self::Candidate => "candidate",
        }
    }

    /// The state's identifier in the style sheet and in the `data-state` attribute.
    pub(super) fn dom_name(self) -> &'static str {
        match self {
            Self::DiskLost => "disk-lost",
            Self::NonMember => "outside",
            _ => self.label(),
        }
    }

    /// The status color, from a palette shared by all labs. `moved` is the color of data transfer.
    pub(super) fn css_class(self) -> &'static str {
        match self {
            Self::Crashed | Self::DiskLost => "fault",
            Self::Paused | Self::Candidate | Self::PreCandidate => "waiting",
            Self::Leader => "good",
            Self::Learner => "moved",
            Self::NonMember | Self::Follower => "neutral",
        }
    }

    pub(super) fn badge(self) -> &'static str {
        match self {
            Self::Crashed => "×",
            Self::DiskLost => "∅",
            Self::Paused => "‖",
            Self::Candidate => "!",
            Self::PreCandidate => "?",
            Self::Leader | Self::Learner | Self::NonMember | Self::Follower => "",
        }
    }
}

/// A period of simulated time, in microseconds, that is drawn as a shrinking arc.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Countdown {
    start: u64,
    end: u64,
}

impl Countdown {
    /// Falls from 1 at the start to 0 at the end.
    pub(super) fn remaining_fraction(self, now: u64) -> f64 {
        self.end.saturating_sub(now) as f64 / self.end.saturating_sub(self.start).max(1) as f64
    }
}

/// Everything that a replica's symbol and labels show.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplicaAppearance {
    pub name: String,
    pub state: ReplicaState,
    pub term: u32,
    /// Node ID of the candidate voted for in this term, unless the replica voted for itself.
    pub voted_for_peer: Option<u32>,
    /// The line below the term, such as `follower` or `2 of 5 votes`.
    pub status: String,
    pub fault_labels: String,
    /// `None` if no timer is running or the node is not up.
    pub election_timer: Option<Countdown>,
    /// `None` unless the replica is a leader with a lease.
    pub lease: Option<Countdown>,
    /// In microseconds; positive if the clock is ahead.
    pub clock_offset: i64,
    /// No longer a member, though the replica may not know it.
    pub removed: bool,
}

/// Describes how to draw `replica`, which runs on `node`.
///
/// A removed replica may never learn of its removal, so `removed` is based on the membership
/// of `membership_source`, the replica that the caller treats as authoritative. Without such a
/// replica, `removed` is false.
#[must_use]
pub fn appearance(
    node: &NodeSnapshot,
    replica: &ReplicaView,
    membership_source: Option<&ReplicaView>,
) -> ReplicaAppearance {
    let state = ReplicaState::of(node, replica);
    let removed = membership_source.is_some_and(|source| {
        let mut members =
            source.voters.iter().chain(&source.outgoing_voters).chain(&source.learners);
        !members.any(|member| *member == replica.id)
    });
    let election_timer = if node.power == PowerState::Up { replica.election_timer } else { None };
    let lease = if state == ReplicaState::Leader { replica.lease } else { None };
    let countdown = |span: TimeSpan| Countdown { start: span.start.0, end: span.end.0 };
    let mut status = status_text(state, replica);
    if removed && state != ReplicaState::NonMember {
        status += ", removed";
    }
    ReplicaAppearance {
        name: replica.name.clone(),
        state,
        term: replica.term,
        voted_for_peer: replica
            .voted_for
            .filter(|candidate| *candidate != replica.id)
            .map(|candidate| candidate.0),
        status,
        fault_labels: readable(&node.fault_labels.join(", ")),
        removed,
        election_timer: election_timer.map(countdown),
        lease: lease.map(countdown),
        clock_offset: node.clock_error_micros,
    }
}

fn status_text(state: ReplicaState, replica: &ReplicaView) -> String {
    if state != ReplicaState::Paused
        && let Some(bytes) = replica.snapshot_bytes_received
    {
        return format!("snapshot: {} received", unit::bytes(bytes as f64));
    }
    match state {
        ReplicaState::Candidate | ReplicaState::PreCandidate => {
            let prefix = if state == ReplicaState::PreCandidate { "pre-" } else { "" };
            format!("{} {prefix}votes", vote_tally(replica))
        }
        ReplicaState::NonMember => "not a member".to_owned(),
        other => other.label().to_owned(),
    }
}

/// A candidate's votes, such as `2 of 5`. Joint consensus needs a majority of both the old and the
/// new voters, so each set then has its own count.
fn vote_tally(candidate: &ReplicaView) -> String {
    let tally = |voters: &[NodeId]| {
        let granted = candidate.vote_responses.iter().filter(|vote| vote.is_granted);
        let count = granted.filter(|vote| voters.contains(&vote.voter)).count();
        format!("{count} of {}", voters.len())
    };
    if candidate.outgoing_voters.is_empty() {
        tally(&candidate.voters)
    } else {
        format!("{} old, {} new", tally(&candidate.outgoing_voters), tally(&candidate.voters))
    }
}

/// An SVG path around the origin: a diamond for candidates, a square for learners, else a circle.
#[must_use]
pub fn outline(state: ReplicaState, radius: f64) -> String {
    match state {
        ReplicaState::Candidate | ReplicaState::PreCandidate => {
            // A diamond looks smaller, and a square larger, than a circle of the same radius.
            let r = format_px(radius * 1.22);
            format!("M0 -{r}L{r} 0L0 {r}L-{r} 0Z")
        }
        ReplicaState::Learner => {
            let r = format_px(radius * 0.9);
            format!("M-{r} -{r}H{r}V{r}H-{r}Z")
        }
        _ => {
            let r = format_px(radius);
            format!("M-{r} 0A{r} {r} 0 1 1 {r} 0A{r} {r} 0 1 1 -{r} 0Z")
        }
    }
}

/// The SVG path of the star above a leader's circle.
#[must_use]
pub fn star(radius: f64) -> String {
    let tip_radius = radius * 0.34;
    let center = Point::new(0.0, -(radius + tip_radius + 1.0));
    let corners = angles(10).into_iter().enumerate().map(|(index, angle)| {
        let distance = if index.is_multiple_of(2) { tip_radius } else { tip_radius * 0.48 };
        let corner = center.polar(angle, distance);
        format!("{} {}", format_px(corner.x), format_px(corner.y))
    });
    format!("M{}Z", corners.collect::<Vec<_>>().join("L"))
}

/// Describes a replica for screen readers and its tooltip. `name` looks up a node's name by its ID.
#[must_use]
pub fn accessible_label(
    appearance: &ReplicaAppearance,
    replica: &ReplicaView,
    name: impl Fn(u32) -> String,
) -> String {
    let vote = appearance
        .voted_for_peer
        .map_or_else(String::new, |candidate| format!(", voted for {}", name(candidate)));
    let mut status = match appearance.state {
        ReplicaState::Candidate | ReplicaState::PreCandidate => {
            format!("{}, {}", appearance.state.label(), appearance.status)
        }
        _ => appearance.status.clone(),
    };
    if !appearance.fault_labels.is_empty() {
        status += &format!(", {}", appearance.fault_labels);
    }
    format!(
        "{}, {status}, term {}{vote}, last index {}, commit index {}",
        appearance.name, appearance.term, replica.last_index, replica.commit_index
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use shardlab_lab_raft::view_model::{self, VoteView};
    use shardlab_ui::player::session::{Session, Time};

    #[test]
    fn joint_consensus_counts_old_and_new_votes_separately() {
        let mut session = Session::open(LABS, "raft 3 nodes\nend 1s\n");
        session.seek(Time(500_000));
        let granted = |id| VoteView { voter: NodeId(id), is_granted: true };
        let mut replica = view_model::replicas(&session).remove(0);
        replica.outgoing_voters = [0, 1, 2].map(NodeId).to_vec();
        replica.voters = [2, 3, 4].map(NodeId).to_vec();
        replica.vote_responses = [0, 1, 2].map(granted).to_vec();
        assert_eq!(status_text(ReplicaState::Candidate, &replica), "3 of 3 old, 1 of 3 new votes");
    }
}
