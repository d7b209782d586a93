//! View models of Raft replicas and clients.

use super::kv::Kv;
use super::replica::Replica;
use super::tell::act_text;
use super::{Config, Process};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::many;
use shardlab_base::text::direction::isolated;
use shardlab_base::{NodeId, NodeTable, Role, Span, Time};
use shardlab_raft::progress::Stage;
use shardlab_raft::tell::members_text;
use shardlab_raft::{self as raft, What};
use shardlab_runtime::lab::{Site, Wish};

pub use shardlab_raft::Role as RaftRole;

/// Why an admin command has not completed, or `None` if it has.
#[must_use]
pub fn waits(site: Site<'_, Process>, wish: &Wish) -> Option<String> {
    let replica = |node: NodeId| match site.machine(node) {
        Some(Process::Replica(replica)) => Some(&**replica),
        Some(Process::Client(_)) | None => None,
    };
    let running = || site.nodes().filter_map(replica);
    let leads = running().any(|one| one.raft().role() == raft::Role::Leader);
    // The replica with the highest commit index has the most reliable membership.
    let belongs = |node: NodeId| {
        let best = running().max_by_key(|one| one.raft().commit());
        best.is_some_and(|one| one.raft().members().contains(node))
    };
    let waiting = || match leads {
        true => String::from("the leader has not come to it"),
        false => String::from("nobody leads"),
    };
    let order = match wish {
        Wish::Join(node) => match replica(*node) {
            Some(one) => return one.asks(*node).then(waiting),
            None => return (!belongs(*node)).then(|| String::from("it is off")),
        },
        Wish::Leave(node) => match replica(*node) {
            _ if !belongs(*node) => return None,
            Some(one) if one.leaves() => return Some(waiting()),
            Some(_) => return Some(String::from("it does not ask any more")),
            None => return Some(String::from("it is off")),
        },
        Wish::Weight(..) | Wish::Split(_) | Wish::Merge(_) | Wish::Move(..) => return None,
        Wish::Own(own) => super::order::meant(own.get::<Process>()?, site)?,
    };
    // Ignore removed replicas: they never hear from the leader that ran the command.
    let mut members = site.nodes().filter(|node| belongs(*node)).filter_map(replica);
    members.any(|one| one.order() == Some(&order)).then(waiting)
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ReplicaFact {
    pub id: NodeId,
    pub name: String,
    /// Index of the cluster in the scenario.
    pub cluster: u32,
    /// `None` while the node is down.
    pub role: Option<RaftRole>,
    pub term: u32,
    /// The candidate voted for in the current term.
    pub vote: Option<NodeId>,
    pub leader: Option<NodeId>,
    pub standing: Belongs,
    /// Start and deadline of the election timer, in global simulation time.
    pub wait: Option<(Time, Time)>,
    /// Earliest start and expiry of the leader lease, in global simulation time.
    pub lease: Option<(Time, Time)>,
    /// Responses received as a candidate, and whether each granted its vote.
    pub votes: Vec<(NodeId, bool)>,
    pub snapshot: u64,
    pub last: u64,
    pub commit: u64,
    pub applied: u64,
    /// The tail of the log, at most `MAX_VISIBLE_ENTRIES` long.
    pub cells: Vec<CellFact>,
    /// Replication progress of each peer. Empty unless this replica is the leader.
    pub progress: Vec<ProgressFact>,
    /// The membership, formatted for display.
    pub members: String,
    /// Voters of the old configuration during joint consensus.
    pub outgoing: Vec<NodeId>,
    pub voters: Vec<NodeId>,
    pub learners: Vec<NodeId>,
    /// Target of the leadership transfer in progress.
    pub transfer: Option<NodeId>,
    pub incoming: Option<u64>,
    pub keys: u64,
    /// The disk lost acknowledged writes. Until readmitted, the replica neither votes nor counts
    /// towards a quorum.
    pub shut_out: bool,
}

impl ReplicaFact {
    #[must_use]
    pub fn leads(&self) -> bool {
        self.role == Some(RaftRole::Leader)
    }

    fn empty(id: NodeId, name: &str, cluster: u32) -> Self {
        Self {
            id,
            name: String::from(name),
            cluster,
            role: None,
            term: 0,
            vote: None,
            leader: None,
            standing: Belongs::Outside,
            wait: None,
            lease: None,
            votes: Vec::new(),
            snapshot: 0,
            last: 0,
            commit: 0,
            applied: 0,
            cells: Vec::new(),
            progress: Vec::new(),
            members: String::new(),
            outgoing: Vec::new(),
            voters: Vec::new(),
            learners: Vec::new(),
            transfer: None,
            incoming: None,
            keys: 0,
            shut_out: false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Belongs {
    Voter,
    Learner,
    Outside,
}

pub const CELLS_MAX: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum EntryKind {
    Command,
    Members,
    /// The first entry of a new leader.
    NoOp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CellFact {
    pub index: u64,
    pub term: u32,
    /// Description, such as `put x 1`.
    pub text: String,
    pub kind: EntryKind,
    pub digest: u64,
}

/// The leader's replication state for one peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ProgressFact {
    pub node: NodeId,
    pub matched: u64,
    pub next: u64,
    /// `probe`, `replicate` or `snapshot`.
    pub stage: &'static str,
    /// Number of unacknowledged appends.
    pub flights: u32,
    /// Whether the peer has responded recently.
    pub active: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClientFact {
    pub id: NodeId,
    /// The replica that receives the next request, if already chosen.
    pub asks: Option<NodeId>,
    /// Operations in flight or queued.
    pub open: u32,
}

pub fn clients(site: Site<'_, Process>) -> impl Iterator<Item = ClientFact> {
    site.nodes().filter_map(move |id| match site.machine(id)? {
        Process::Client(client) => {
            Some(ClientFact { id, asks: client.reach().target(), open: client.open() as u32 })
        }
        Process::Replica(_) => None,
    })
}

/// All replicas of a cluster, including crashed ones.
pub fn replicas(site: Site<'_, Process>) -> impl Iterator<Item = ReplicaFact> {
    let nodes = site.nodes().filter_map(move |id| Some((id, site.table().get(id)?)));
    let replicas = nodes.filter(|(_, entry)| entry.role == Role::Replica);
    replicas.map(move |(id, entry)| {
        let empty = ReplicaFact::empty(id, &entry.name, entry.cluster as u32);
        match site.machine(id) {
            Some(Process::Replica(replica)) => up(site, id, replica, empty),
            Some(Process::Client(_)) | None => down(site, id, empty),
        }
    })
}

fn up(site: Site<'_, Process>, id: NodeId, replica: &Replica, empty: ReplicaFact) -> ReplicaFact {
    let raft = replica.raft();
    let members = raft.members();
    // The node's deadlines are relative to its local clock.
    let shown = site.clock(id);
    let truly = |own: Time| match own >= shown {
        true => site.now() + own.since(shown),
        false => site.now() - Span(shown.since(own).0.min(site.now().0)),
    };
    let wait = raft.stands_at().map(|until| (truly(raft.waits_since()), truly(until)));
    let log = raft.log();
    let first = log.last().index.0.saturating_sub(CELLS_MAX as u64);
    ReplicaFact {
        role: Some(raft.role()),
        term: raft.term().0,
        vote: raft.vote(),
        leader: raft.leader(),
        standing: match () {
            () if members.votes(id) => Belongs::Voter,
            () if members.contains(id) => Belongs::Learner,
            () => Belongs::Outside,
        },
        wait,
        lease: raft.lease_until().map(|until| {
            let length = raft.config().lease.unwrap_or_default();
            let until = truly(until);
            (until - Span(length.0.min(until.0)), until)
        }),
        votes: raft.votes().to_vec(),
        snapshot: log.base().index.0,
        last: log.last().index.0,
        commit: raft.commit().0,
        applied: replica.applied().0,
        cells: log
            .from(shardlab_raft::Index(first + 1))
            .map(|(index, entry)| cell(index.0, entry.term.0, &entry.what, entry.digest()))
            .collect(),
        progress: raft
            .progress()
            .iter()
            .map(|(node, progress)| ProgressFact {
                node: *node,
                matched: progress.matched.0,
                next: progress.next.0,
                stage: match progress.stage {
                    Stage::Probe { .. } => "probe",
                    Stage::Replicate => "replicate",
                    Stage::Snapshot { .. } => "snapshot",
                },
                flights: progress.flights() as u32,
                active: progress.active,
            })
            .collect(),
        members: members_text(members, site.table()),
        outgoing: members.outgoing.clone(),
        voters: members.voters.clone(),
        learners: members.learners.clone(),
        transfer: raft.transferee(),
        incoming: raft.incoming().map(|incoming| incoming.offset),
        keys: replica.store().items().count() as u64,
        shut_out: raft.is_estranged(),
        ..empty
    }
}

/// Builds the view of a crashed node from its durable state.
fn down(site: Site<'_, Process>, id: NodeId, empty: ReplicaFact) -> ReplicaFact {
    let Some(durable) = site.durable(id) else { return empty };
    let log = &durable.log;
    let first = log.last().index.0.saturating_sub(CELLS_MAX as u64);
    ReplicaFact {
        term: durable.hard.term.0,
        vote: durable.hard.vote,
        snapshot: log.base().index.0,
        last: log.last().index.0,
        cells: log
            .from(shardlab_raft::Index(first + 1))
            .map(|(index, entry)| cell(index.0, entry.term.0, &entry.what, entry.digest()))
            .collect(),
        ..empty
    }
}

fn cell(index: u64, term: u32, what: &What<Kv>, digest: u64) -> CellFact {
    let (kind, text) = match what {
        What::Nothing => (EntryKind::NoOp, String::from("a new leader's first entry")),
        What::Members(members) => match members.voters.len() {
            1 => (EntryKind::Members, String::from("1 voter")),
            count => (EntryKind::Members, format!("{count} voters")),
        },
        What::Command(command) => {
            let acts: Vec<String> = command.acts.iter().map(act_text).collect();
            (EntryKind::Command, acts.join(" and "))
        }
    };
    CellFact { index, term, text: isolated(text), kind, digest }
}

/// Label-value pairs for the node inspector.
#[must_use]
pub fn rows(process: &Process, nodes: &NodeTable) -> Vec<(String, String)> {
    let line = |label: &str, value: String| (String::from(label), value);
    match process {
        Process::Replica(replica) => replica_rows(replica, nodes),
        Process::Client(client) => {
            let target = client.reach().target();
            let target = target.map_or_else(|| String::from("anybody"), |node| nodes.name(node));
            alloc::vec![
                line("Asks", target),
                line("Waits for", format!("{} answers", client.open())),
            ]
        }
    }
}

fn replica_rows(replica: &Replica, nodes: &NodeTable) -> Vec<(String, String)> {
    let raft = replica.raft();
    let line = |label: &str, value: String| (String::from(label), value);
    let name =
        |node: Option<NodeId>| node.map_or_else(|| String::from("nobody"), |node| nodes.name(node));
    let mut lines = alloc::vec![
        line("Role", String::from(raft.role().word())),
        line("Term", raft.term().0.to_string()),
        line("Voted for", name(raft.vote())),
        line("Leader", name(raft.leader())),
        line("Log", format!("{} to {}", raft.log().base().index.0 + 1, raft.log().last().index.0)),
        line("Committed", raft.commit().0.to_string()),
        line("Applied", replica.applied().0.to_string()),
        line("Members", members_text(raft.members(), nodes)),
        line("Holds", many(replica.store().items().count(), "key")),
        line("Remembers", format!("{} clients", replica.store().sessions())),
    ];
    if raft.is_estranged() {
        let text = "its disk lost what it had acknowledged: it neither votes nor counts until it is let in again";
        lines.push(line("Shut out", String::from(text)));
    }
    for (node, progress) in raft.progress() {
        let text = format!("matchIndex {}, nextIndex {}", progress.matched.0, progress.next.0);
        lines.push((format!("Knows of {}", nodes.name(*node)), text));
    }
    lines
}

#[must_use]
pub fn on_disk(_: &Config, durable: &raft::Durable<Kv>) -> Option<String> {
    let (base, last) = (durable.log.base().index.0, durable.log.last().index.0);
    Some(match base {
        0 => format!("{last} entries"),
        base => format!("a snapshot up to {base}, entries up to {last}"),
    })
}
