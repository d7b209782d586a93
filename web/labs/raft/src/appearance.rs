//! The machine card at the head of a replica's row: its role, its term and its running timer.
//!
//! The card itself is the one that all labs share. A bar along its bottom edge shows what remains of
//! a follower's election timeout, or of a leader's lease. Each heartbeat refills the bar, so it runs
//! out only when the leader falls silent.

use shardlab_lab_raft::view::view_model::{MembershipStatus, RaftRole, ReplicaView, TimeSpan};
use shardlab_layout::picture::machine_card;
use shardlab_layout::picture::model::{Node, Note, Tone};
use shardlab_layout::picture::scene::NodeBox;
use shardlab_layout::picture::shape::{Shape, first_fitting, inset};
use shardlab_layout::point::Rect;
use shardlab_layout::unit;
use shardlab_ui::player::session::{NodeId, NodeSnapshot, PowerState};
use shardlab_ui::views::display::clock_error_label;

use crate::scene::Group;

/// A lower card has no line on which to name its timer.
const MIN_HEIGHT_FOR_TIMER_LABEL: f64 = 68.0;
const MIN_WIDTH_FOR_PRE_VOTES: f64 = 146.0;
/// A card mentions its machine's load only from this utilization on.
const BUSY_CPU_PERCENT: u32 = 75;

/// The one word that best describes a replica. It combines the node's power state, its membership
/// and its Raft role; if several variants apply, the first one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplicaState {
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
            Self::Crashed => "down",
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
            Self::Crashed => "crashed",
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

    fn tone(self) -> Tone {
        match self {
            Self::DiskLost => Tone::Fault,
            Self::Candidate | Self::PreCandidate => Tone::Waiting,
            Self::Learner => Tone::Moved,
            _ => Tone::Neutral,
        }
    }
}

/// A period of simulated time that is drawn as a shrinking bar.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Countdown {
    span: TimeSpan,
    track: Rect,
}

impl Countdown {
    /// The SVG path of the part that remains at `now`, in microseconds.
    pub(crate) fn path(self, now: u64) -> String {
        let Self { span: TimeSpan { start, end }, track } = self;
        let remaining =
            end.0.saturating_sub(now) as f64 / end.0.saturating_sub(start.0).max(1) as f64;
        format!("M{:.1} {:.1}h{:.0}", track.x, track.center().y, track.width * remaining.min(1.0))
    }
}

/// A replica, with the two views of the machine on which it runs.
#[derive(Clone, Copy)]
pub(crate) struct Machine<'g> {
    pub replica: &'g ReplicaView,
    pub node: &'g Node,
    pub snapshot: &'g NodeSnapshot,
}

impl Machine<'_> {
    fn state(self) -> ReplicaState {
        ReplicaState::of(self.snapshot, self.replica)
    }

    pub(crate) fn card(self, group: &Group<'_>, frame: Rect) -> NodeBox {
        let (state, replica) = (self.state(), self.replica);
        let is_down = state == ReplicaState::Crashed;
        // A wall already shows who is cut off, and the term of such a replica is worth watching.
        let is_cut_off = self.node.is_cut_off && !group.has_wall();
        let node =
            Node { is_down, is_cut_off, warning: self.warning(), load: None, ..self.node.clone() };
        let term = format!("term {}", replica.term);
        // A fault takes the term's place beside the name, which moves the term to the caption.
        let caption = match (state, node.fault()) {
            (ReplicaState::Crashed, _) if group.crashed_leader == Some(replica.id) => {
                first_fitting(
                    &[&format!("was leader in {term}"), "was leader"],
                    text_area(frame).width,
                )
            }
            (ReplicaState::Crashed, _) => term.clone(),
            (ReplicaState::PreCandidate, _) if frame.width < MIN_WIDTH_FOR_PRE_VOTES => {
                "seeks votes".to_owned()
            }
            (_, Some(_)) => format!("{}, {term}", self.role(group)),
            (_, None) => self.role(group),
        };
        let mut card = machine_card(&node, frame, &Note::new(state.tone(), caption));
        if self.node.is_cut_off && !is_cut_off {
            card.description += ", cut off";
        }
        let inner = text_area(frame);
        if node.fault().is_none() {
            card.description += &format!(", {term}");
            card.shapes.push(Shape::text(
                "trailing faint",
                inner.x + inner.width,
                inner.y + 18.0,
                term,
            ));
        }
        card.description +=
            &format!(", last index {}, commit index {}", replica.last_index, replica.commit_index);
        if let Some(Countdown { track, .. }) = self.countdown(frame) {
            card.shapes.push(Shape::rect("picture-track", track, 1.5));
            if frame.height >= MIN_HEIGHT_FOR_TIMER_LABEL {
                let label = if replica.is_leader() { "lease" } else { "election timer" };
                card.shapes.push(Shape::text("faint fine", track.x, track.y - 9.0, label));
            }
        } else if state == ReplicaState::Leader {
            card.shapes.extend(self.leader_notes(group, inner));
        }
        NodeBox { role: "replica", state: Some(state.dom_name()), ..card }
    }

    /// Says who elected the leader and what its arrows carry, on as many lines as fit in `area`.
    fn leader_notes(self, group: &Group<'_>, area: Rect) -> Vec<Shape> {
        let leader = self.replica;
        let voters = group
            .members()
            .filter(|voter| voter.term == leader.term && voter.voted_for == Some(leader.id));
        let names: Vec<&str> = voters.map(|voter| group.name_of(voter.id)).collect();
        let mut notes = Vec::new();
        // A voter forgets its vote in a later term, and the rest would look like too few.
        let is_latest_term = group.members().all(|member| member.term <= leader.term);
        if is_latest_term && names.len() > leader.voters.len() / 2 {
            let list = names.join(", ");
            let wordings = [
                format!("elected by {list}"),
                format!("votes: {list}"),
                unit::quantity(names.len() as u64, "votes"),
            ];
            notes.push(first_fitting(&wordings.each_ref().map(String::as_str), area.width));
        }
        notes.push(first_fitting(&["sends heartbeats"], area.width));
        let offsets = [54.0_f64, 71.0].into_iter().filter(|offset| *offset + 12.0 <= area.height);
        offsets
            .zip(notes)
            .map(|(offset, note)| Shape::text("fine", area.x, area.y + offset, note))
            .collect()
    }

    /// The leader's lease or another replica's election timer, if it is running.
    pub(crate) fn countdown(self, card: Rect) -> Option<Countdown> {
        let span = match self.state() {
            ReplicaState::Crashed | ReplicaState::Paused => None,
            ReplicaState::Leader => self.replica.lease,
            _ => self.replica.election_timer,
        }?;
        let y = card.y + (card.height - 12.0).max(43.0);
        Some(Countdown { span, track: Rect { y, height: 3.0, ..text_area(card) } })
    }

    fn role(self, group: &Group<'_>) -> String {
        let (state, replica) = (self.state(), self.replica);
        let vote = replica
            .voted_for
            .filter(|candidate| *candidate != replica.id && replica.leader.is_none());
        match (state, replica.transferee, vote) {
            (ReplicaState::Leader, Some(successor), _) => {
                format!("★ leader, yields to {}", group.name_of(successor))
            }
            (ReplicaState::Leader, ..) => "★ leader".to_owned(),
            (ReplicaState::Paused, ..) if replica.is_leader() => "★ leader".to_owned(),
            _ if !group.has_member(replica.id) => "not a member".to_owned(),
            (ReplicaState::Follower, _, Some(candidate)) => {
                format!("voted for {}", group.name_of(candidate))
            }
            _ => status_text(state, replica),
        }
    }

    /// An injected fault, or else an overload or a clock error.
    fn warning(self) -> Option<String> {
        let overload = self.node.load.filter(|load| load.cpu_percent >= BUSY_CPU_PERCENT);
        let clock = clock_error_label(self.snapshot);
        self.node
            .warning
            .clone()
            .or(overload.map(|load| format!("CPU {} %", load.cpu_percent)))
            .or(clock)
    }
}

/// A card without its horizontal padding.
fn text_area(card: Rect) -> Rect {
    inset(card, (card.width * 0.07).min(11.0), 0.0)
}

fn status_text(state: ReplicaState, replica: &ReplicaView) -> String {
    if state != ReplicaState::Paused
        && let Some(bytes) = replica.snapshot_bytes_received
    {
        return format!("snapshot, {} so far", unit::bytes(bytes as f64));
    }
    match state {
        ReplicaState::PreCandidate => format!("seeks votes: {}", vote_tally(replica)),
        ReplicaState::Candidate => format!("{} votes", vote_tally(replica)),
        ReplicaState::NonMember => "not a member".to_owned(),
        other => other.label().to_owned(),
    }
}

/// A candidate's votes, such as `2 of 5`. Joint consensus needs a majority of both the old and the
/// new voters, so each set then has its own count.
pub(crate) fn vote_tally(candidate: &ReplicaView) -> String {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use shardlab_lab_raft::view::view_model::{self, VoteView};
    use shardlab_ui::player::session::{Session, Time};
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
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
