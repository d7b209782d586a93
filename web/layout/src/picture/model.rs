//! The contents of a cluster picture, without any positions. Labs fill in these types, and `Scene`
//! lays them out. Nodes are identified by their full names, such as `a.n3`.
//!
//! A shard does not list its machines. It belongs to a [`Group`], whose members replicate all of
//! the group's shards under one leader. For example, if Shards 0 and 4 belong to a group of n1, n2
//! and n3, the picture has six cards for them, and one election changes both rows.

use std::collections::BTreeMap;

use shardlab_base::Duration;

use crate::unit;

/// A moved shard or a new leader stays marked for this long.
pub const RECENT: Duration = Duration::seconds(10);
/// The lab-specific state of a cluster at one moment.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterModel {
    pub services: Vec<Service>,
    pub groups: Vec<Group>,
    /// In the order of the rows.
    pub shards: Vec<Shard>,
    pub flows: Vec<Flow>,
    pub transfers: Vec<Transfer>,
    /// Machines whose shards are being moved away so that they can be removed.
    pub draining_nodes: Vec<String>,
}

impl ClusterModel {
    /// The shards that are in service, without those that a resharding is still filling.
    pub fn owned_shards(&self) -> impl Iterator<Item = &Shard> {
        self.shards.iter().filter(|shard| shard.group.is_some())
    }

    #[must_use]
    pub fn shard(&self, name: &str) -> Option<&Shard> {
        let id: usize = name.strip_prefix('s')?.parse().ok()?;
        self.owned_shards().find(|shard| shard.id == id)
    }

    #[must_use]
    pub fn owner(&self, shard: &Shard) -> Option<&Group> {
        self.groups.get(shard.group?)
    }

    /// The group to which the shard is being copied.
    #[must_use]
    pub fn destination(&self, shard: &Shard) -> Option<&Group> {
        self.groups.get(shard.incoming.as_ref()?.group)
    }

    /// Whether the node gets a column, as opposed to a box among the front nodes.
    pub(super) fn is_machine(&self, node: &Node) -> bool {
        !node.is_client && self.services.iter().all(|service| service.node != node.name)
    }

    pub(super) fn is_leaderless(&self, shard: &Shard) -> bool {
        self.owner(shard).is_some_and(|group| group.leader.is_none())
    }

    pub(super) fn shards_led_by(&self, node: &Node) -> impl Iterator<Item = &Shard> {
        let is_leader = |group: &Group| group.leader.as_ref() == Some(&node.name);
        self.shards.iter().filter(move |shard| self.owner(shard).is_some_and(is_leader))
    }
}

/// The parts of a picture that stand out for a reason that the lab does not know.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Emphasis {
    /// The name of the shard that the user has selected.
    pub selected_shard: Option<String>,
    /// The IDs of the shards that an example points at.
    pub evidence: Vec<usize>,
    /// For each shard that has just recovered from an outage, the ID of the node that took over.
    pub new_leaders: BTreeMap<usize, u32>,
    /// For each shard with a current or recent outage, the ID of the node that led it before.
    pub old_leaders: BTreeMap<usize, u32>,
}

/// The rate at which one node sends requests to another. The nodes are given by their IDs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flow {
    pub from: u32,
    pub to: u32,
    /// The ID of the shard addressed, if the lab knows it.
    pub shard: Option<usize>,
    pub requests_per_second: u64,
}

/// A server that stores no shards, such as a gateway, coordinator or controller.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Service {
    pub node: String,
    pub role: &'static str,
    pub is_leader: bool,
    /// Replaces the caption below the name, unless the node has a fault.
    pub status: Option<Note>,
}

impl Service {
    /// The role of a server that nothing uses yet. It is drawn only if it has a fault.
    pub const UNUSED: &str = "unused";
}

/// The machines that replicate a set of shards.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    pub name: String,
    pub members: Vec<String>,
    pub leader: Option<String>,
    /// Members that still act as leaders, because they have not heard of their successor.
    pub deposed_leaders: Vec<String>,
    /// The committed log entries that each member lacks, where that is known.
    pub entries_behind: BTreeMap<String, u64>,
}

impl Group {
    /// The leader, or else the first member.
    #[must_use]
    pub fn representative(&self) -> Option<&String> {
        self.leader.as_ref().or(self.members.first())
    }
}

/// A shard, which is drawn as a row with a card on each member of its group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shard {
    pub id: usize,
    /// Index into `ClusterModel::groups`; `None` while a resharding is creating the shard.
    pub group: Option<usize>,
    /// Descriptions of the data, such as its key range and size, the most important first.
    pub contents: Vec<String>,
    /// A passing state, such as `moved, 12 ms outage`. If the row's label is too narrow, the part
    /// after the comma goes on the leader's card.
    pub status: Option<Note>,
    /// Lines for the shard's cards, such as balances. They replace the request rate and the lag.
    pub details: Vec<Note>,
    pub requests_per_second: u64,
    pub incoming: Option<IncomingCopy>,
}

impl Shard {
    /// The name in scenarios, such as `s3`.
    #[must_use]
    pub fn name(&self) -> String {
        format!("s{}", self.id)
    }

    /// Everything about the shard on one line.
    #[must_use]
    pub fn summary(&self) -> String {
        let mut parts = self.contents.clone();
        parts.extend(self.status.iter().chain(&self.details).map(|note| note.text.clone()));
        if self.requests_per_second > 0 {
            parts.push(format!("{}/s", unit::quantity(self.requests_per_second, "requests")));
        }
        format!("Shard {}: {}", self.id, parts.join(", "))
    }
}

/// The copy of a shard that a migration or resharding is filling.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IncomingCopy {
    /// Index into `ClusterModel::groups`.
    pub group: usize,
    /// The stage reached, such as `copying 63 %`.
    pub phase: String,
    /// The data copied so far, such as `158 of 250 rows`.
    pub amount: String,
    /// `None` if the total is unknown.
    pub percent: Option<u64>,
    /// False while the copying is stalled or has not begun.
    pub is_flowing: bool,
}

/// A short text whose color shows its severity.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Note {
    pub tone: Tone,
    pub text: String,
}

impl Note {
    #[must_use]
    pub const fn new(tone: Tone, text: String) -> Self {
        Self { tone, text }
    }
}

/// A status color, in increasing order of severity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tone {
    #[default]
    Neutral,
    /// Data is moving or has moved.
    Moved,
    /// Progress is blocked for now, as by a lock or an election.
    Waiting,
    Fault,
}

impl Tone {
    /// The CSS class that applies the color.
    #[must_use]
    pub fn class(self) -> &'static str {
        match self {
            Self::Neutral => "",
            Self::Moved => "moved",
            Self::Waiting => "waiting",
            Self::Fault => "fault",
        }
    }
}

/// Rows that a job is copying between a machine and a gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transfer {
    pub from: String,
    pub to: String,
    pub label: String,
}

/// The lab-independent state of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    pub id: u32,
    pub name: String,
    /// Region and rack; empty if the scenario declares neither.
    pub zone: Zone,
    pub is_client: bool,
    /// The IDs of the other clients that this one stands for.
    pub folded_clients: Vec<u32>,
    pub is_down: bool,
    /// Whether the node is on the smaller side of a partition.
    pub is_cut_off: bool,
    /// A lesser fault, such as `paused` or `slow 10×`.
    pub warning: Option<String>,
    /// For a client whose `warning` counts its recent trouble, the requests that failed or timed out.
    pub lost_requests: u64,
    /// The factor by which the node is faster than normal, such as `4×`.
    pub speedup: Option<String>,
    /// `None` unless the scenario simulates processing cost.
    pub load: Option<Load>,
}

impl Node {
    /// Whether both are clients of one workload, such as `web1` and `web2`, in the same state.
    #[must_use]
    pub fn can_stand_for(&self, other: &Self) -> bool {
        self.is_client
            && other.is_client
            && self.name.trim_end_matches(char::is_numeric)
                == other.name.trim_end_matches(char::is_numeric)
            && self.zone == other.zone
            && self.fault() == other.fault()
    }

    /// The IDs of all nodes that this one stands for, including its own.
    pub fn ids(&self) -> impl Iterator<Item = u32> {
        std::iter::once(self.id).chain(self.folded_clients.iter().copied())
    }

    /// The name on screen, such as `n3` or `16 clients`.
    #[must_use]
    pub fn title(&self) -> String {
        match self.ids().count() {
            1 if self.is_client && self.label() == "c" => "client".to_owned(),
            1 => self.label().to_owned(),
            count => format!("{count} clients"),
        }
    }

    /// The name without its cluster.
    #[must_use]
    pub fn label(&self) -> &str {
        self.name.rsplit('.').next().unwrap_or(&self.name)
    }

    /// The node's most severe fault, if it has any.
    #[must_use]
    pub fn fault(&self) -> Option<Note> {
        if self.is_down {
            Some(Note::new(Tone::Fault, "down".to_owned()))
        } else if self.is_cut_off {
            Some(Note::new(Tone::Fault, "cut off".to_owned()))
        } else {
            let text = self.warning.clone()?;
            // A client's lost requests are red, as in the strip. Retries only delay.
            let has_lost_requests = self.lost_requests > 0;
            Some(Note::new(if has_lost_requests { Tone::Fault } else { Tone::Waiting }, text))
        }
    }
}

/// How busy a node's CPU is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// The utilization during the last second.
    pub cpu_percent: u32,
    /// The messages that wait for the CPU.
    pub queued: u32,
}

impl Load {
    /// Queueing delay grows steeply with utilization, so the warning comes well before 100 %.
    pub(super) fn tone(self) -> Tone {
        match self.cpu_percent {
            90.. => Tone::Fault,
            75.. => Tone::Waiting,
            _ => Tone::Neutral,
        }
    }
}

/// A node's region and rack, as far as the scenario declares them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Zone {
    pub region: Option<String>,
    pub rack: Option<String>,
}

impl Zone {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.region.is_none() && self.rack.is_none()
    }

    /// For example, `region east, rack r1`.
    #[must_use]
    pub fn title(&self) -> String {
        let region = self.region.iter().map(|name| format!("region {name}"));
        Vec::from_iter(region.chain(self.rack.iter().map(|name| format!("rack {name}")))).join(", ")
    }

    /// For example, `east, r1`.
    #[must_use]
    pub fn names(&self) -> String {
        Vec::from_iter(self.region.iter().chain(&self.rack).map(String::as_str)).join(", ")
    }
}
