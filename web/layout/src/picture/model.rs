//! The contents of a cluster picture, without any positions. Labs fill in these types, and `Scene`
//! lays them out. Nodes are identified by their full names, such as `a.n3`.

/// The lab-specific state of a cluster at one moment.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterModel {
    pub services: Vec<Service>,
    pub groups: Vec<Group>,
    pub shards: Vec<Shard>,
    pub transfers: Vec<Transfer>,
    /// Machines whose shards are being moved away so that they can be removed.
    pub draining_nodes: Vec<String>,
    /// The characters per line that a shard's details need. A fixed value keeps the layout still
    /// as they change.
    pub detail_chars: usize,
}

impl ClusterModel {
    /// Each shard once, without the copies that migrations are filling.
    pub fn owned_shards(&self) -> impl Iterator<Item = &Shard> {
        self.shards.iter().filter(|shard| !shard.is_incoming)
    }

    #[must_use]
    pub fn shard(&self, name: &str) -> Option<&Shard> {
        self.owned_shards().find(|shard| shard.name == name)
    }

    /// The leader of the named shard, or else of the first shard.
    #[must_use]
    pub fn leader_of(&self, shard: Option<&str>) -> Option<&String> {
        let named = shard.and_then(|name| self.shard(name));
        let shard = named.or_else(|| self.owned_shards().next())?;
        self.groups.get(shard.group)?.leader.as_ref()
    }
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

/// The machines that replicate a set of shards.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    pub name: String,
    pub members: Vec<String>,
    pub leader: Option<String>,
}

impl Group {
    /// The leader, or else the first member.
    #[must_use]
    pub fn representative(&self) -> Option<&String> {
        self.leader.as_ref().or(self.members.first())
    }
}

/// A shard, which is drawn once on each member of its group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shard {
    pub name: String,
    /// Index into `ClusterModel::groups`.
    pub group: usize,
    /// The lines below the name, such as the size.
    pub details: Vec<Note>,
    pub requests_per_second: u64,
    /// Marks the copy that a migration is filling; the source's copy is listed too.
    pub is_incoming: bool,
}

impl Shard {
    /// The details and request rate on one line, for tooltips.
    #[must_use]
    pub fn summary(&self) -> String {
        let rate = self.requests_per_second;
        let load = (rate > 0).then(|| format!("{rate} requests/s"));
        let details = self.details.iter().map(|note| note.text.clone());
        details.filter(|text| !text.is_empty()).chain(load).collect::<Vec<_>>().join(", ")
    }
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

/// Rows or a shard being copied from one node to another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transfer {
    pub from: String,
    pub to: String,
    pub label: String,
    /// False while the transfer is stalled or has not begun.
    pub is_flowing: bool,
}

/// The lab-independent state of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    pub id: u32,
    pub name: String,
    /// Region and rack; empty if the scenario declares neither.
    pub zone: String,
    pub is_client: bool,
    pub is_down: bool,
    /// Whether the node is on the smaller side of a partition.
    pub is_cut_off: bool,
    /// A lesser fault, such as `paused` or `slow 10×`.
    pub warning: Option<String>,
}
