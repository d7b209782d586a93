//! The shape and labels of a replica on the stage.

use shardlab_lab_raft::view_model::{Belongs, RaftRole, ReplicaFact};
use shardlab_layout::unit;
use shardlab_ui::player::fact::{NodeFact, Power};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Crashed,
    Paused,
    Leader,
    /// Lost its disk and has not been readmitted.
    ShutOut,
    Learner,
    Outside,
    Follower,
    PreCandidate,
    Candidate,
}

impl State {
    pub(super) fn of(node: &NodeFact, fact: &ReplicaFact) -> Self {
        match (node.power, fact.standing, fact.role) {
            (Power::Down, ..) | (.., None) => Self::Crashed,
            (Power::Paused, ..) => Self::Paused,
            (.., Some(RaftRole::Leader)) => Self::Leader,
            _ if fact.shut_out => Self::ShutOut,
            (_, Belongs::Learner, _) => Self::Learner,
            (_, Belongs::Outside, _) => Self::Outside,
            (.., Some(RaftRole::Follower)) => Self::Follower,
            (.., Some(RaftRole::PreCandidate)) => Self::PreCandidate,
            (.., Some(RaftRole::Candidate)) => Self::Candidate,
        }
    }

    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Crashed => "crashed",
            Self::Paused => "paused",
            Self::Leader => "leader",
            Self::ShutOut => "shut-out",
            Self::Learner => "learner",
            Self::Outside => "outside",
            Self::Follower => "follower",
            Self::PreCandidate => "pre-candidate",
            Self::Candidate => "candidate",
        }
    }

    pub(super) fn meaning(self) -> &'static str {
        match self {
            Self::Crashed | Self::ShutOut => "fault",
            Self::Paused | Self::Candidate | Self::PreCandidate => "waiting",
            Self::Leader => "good",
            Self::Learner => "moved",
            Self::Outside | Self::Follower => "rest",
        }
    }

    pub(super) fn sign(self) -> &'static str {
        match self {
            Self::Crashed => "×",
            Self::ShutOut => "∅",
            Self::Paused => "‖",
            Self::Candidate => "!",
            Self::PreCandidate => "?",
            Self::Leader | Self::Learner | Self::Outside | Self::Follower => "",
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Face {
    pub name: String,
    pub state: State,
    pub term: u32,
    /// The vote in this term, unless the replica voted for itself.
    pub vote: Option<u32>,
    pub words: String,
    pub ails: String,
    /// Start and deadline, in microseconds.
    pub wait: Option<(u64, u64)>,
    /// Start and expiry, in microseconds.
    pub lease: Option<(u64, u64)>,
    /// In microseconds; positive if the clock is ahead.
    pub ahead: i64,
    /// No longer a member, though the replica may not know it.
    pub out: bool,
}

/// Membership is taken from the configuration of `authority`.
#[must_use]
pub fn face(node: &NodeFact, fact: &ReplicaFact, authority: Option<&ReplicaFact>) -> Face {
    let state = State::of(node, fact);
    let out = authority.is_some_and(|one| {
        let mut members = one.voters.iter().chain(&one.outgoing).chain(&one.learners);
        !members.any(|member| *member == fact.id)
    });
    let wait = fact.wait.filter(|_| node.power == Power::Up);
    let span = |pair: (shardlab_ui::player::fact::Time, shardlab_ui::player::fact::Time)| {
        (pair.0.0, pair.1.0)
    };
    Face {
        name: fact.name.clone(),
        state,
        term: fact.term,
        vote: fact.vote.filter(|to| *to != fact.id).map(|to| to.0),
        words: words(state, fact) + if out && state != State::Outside { ", removed" } else { "" },
        ails: node.ails.join(", "),
        out,
        wait: wait.map(span),
        lease: fact.lease.filter(|_| state == State::Leader).map(span),
        ahead: node.clock_error,
    }
}

fn words(state: State, fact: &ReplicaFact) -> String {
    if let Some(bytes) = fact.incoming {
        return format!("snapshot: {} here", unit::bytes(bytes as f64));
    }
    match state {
        State::Candidate | State::PreCandidate => {
            let yes = fact.votes.iter().filter(|vote| vote.1).count();
            format!("{yes} of {} votes", fact.voters.len())
        }
        State::Outside => "no member".to_owned(),
        State::ShutOut => "disk lost".to_owned(),
        other => other.word().to_owned(),
    }
}

/// An SVG path around the origin: a diamond for candidates, a square for learners, else a circle.
#[must_use]
pub fn outline(state: State, radius: f64) -> String {
    use shardlab_layout::point::short;
    match state {
        State::Candidate | State::PreCandidate => {
            let r = short(radius * 1.22);
            format!("M0 -{r}L{r} 0L0 {r}L-{r} 0Z")
        }
        State::Learner => {
            let r = short(radius * 0.9);
            format!("M-{r} -{r}H{r}V{r}H-{r}Z")
        }
        _ => {
            let r = short(radius);
            format!("M-{r} 0A{r} {r} 0 1 1 {r} 0A{r} {r} 0 1 1 -{r} 0Z")
        }
    }
}

/// The SVG path that marks a leader.
#[must_use]
pub fn crown(radius: f64) -> String {
    use shardlab_layout::point::short;
    let (w, h) = (radius * 0.62, radius * 0.5);
    let low = radius + 2.5;
    let p = |x: f64, y: f64| format!("{} -{}", short(x), short(y));
    format!(
        "M{}L{}L{}L{}L{}L{}L{}Z",
        p(-w, low),
        p(-w, low + h),
        p(-w * 0.45, low + h * 0.5),
        p(0.0, low + h * 1.15),
        p(w * 0.45, low + h * 0.5),
        p(w, low + h),
        p(w, low)
    )
}

#[must_use]
pub fn sentence(face: &Face, fact: &ReplicaFact, name: impl Fn(u32) -> String) -> String {
    let vote = face.vote.map_or_else(String::new, |to| format!(", voted for {}", name(to)));
    let mut words = match face.state {
        State::Candidate | State::PreCandidate => format!("{}, {}", face.state.word(), face.words),
        _ => face.words.clone(),
    };
    if !face.ails.is_empty() {
        words += &format!(", {}", face.ails);
    }
    format!(
        "{}, {words}, term {}{vote}, log to {}, committed to {}",
        face.name, face.term, fact.last, fact.commit
    )
}
