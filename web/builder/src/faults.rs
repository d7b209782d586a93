//! The logic of the fault bar: which nodes a tool offers, and which statements it adds.
//!
//! A user chooses a *tool*, a *target* node and one of the tool's *variants*, each of which is a
//! [`Fault`]. For example, Partition with the target n2 and the clients on its side becomes
//! `partition n2 web1 web2`.
//!
//! Some faults teach something only within a window of milliseconds, which no click can hit. These
//! become triggers, such as `when prepared from 3s crash coordinator`. A trigger is used only while
//! its event is about to occur, because the fault would otherwise strike long after the click.

use shardlab_layout::point::format_fixed;
use shardlab_runtime::lab::{ComputedMember, WallClockUse};
use shardlab_runtime::session::{
    Duration, NodeSnapshot, PlannedStatement, PowerState, Role, Session,
};

use crate::{Change, Kind, SectionId, apply};

/// Applies to a node's links, and to its disk unless `CPU_SLOWDOWN` does.
const SLOWDOWN: &str = "20x";
/// Applies to a node whose CPU is simulated. A larger factor builds a queue that outlasts the cure.
const CPU_SLOWDOWN: &str = "2x";
/// Longer than the time between two writes of a key, so that timestamps put them in the wrong order.
const CLOCK_STEP: &str = "30s";
/// Clients are interchangeable, so a few of them suffice as targets.
const MAX_CLIENT_TARGETS: usize = 2;
/// A protocol step that has occurred within this time and this many events is expected to recur.
const RECENT_PERIOD: Duration = Duration::seconds(1);
const RECENT_EVENTS: usize = 400;

/// A verb of the fault bar that needs a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Tool {
    Crash,
    Partition,
    SlowDown,
    SkewClock,
    /// Like `Reweight`, this acts on a placement analysis, whose machines cannot fail.
    Remove,
    Reweight,
}

/// One variant of a [`Tool`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Fault {
    /// Restarts a target that is already down.
    Crash,
    /// Also erases the target's disk, which loses the writes that no other machine has.
    CrashAndWipe,
    /// Waits until a transfer has taken its first durable step.
    CrashMidCommit,
    /// The clients stay with the other machines.
    Partition,
    /// The clients, and the gateways and caches that serve them, are cut off with the targets.
    PartitionWithClients,
    SlowDown,
    ClockAhead,
    ClockBehind,
    /// Unlike a step of the wall clock, this affects timeouts and leases.
    ClockAtHalfSpeed,
    Remove,
    DoubleWeight,
    HalveWeight,
}

/// The name that scenarios give to a lab's only client. The pictures call it "client".
const SOLE_CLIENT: &str = "c";

/// A node that a tool offers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    pub name: String,
    /// The node's role or fault, such as `★ leader`. Empty for an ordinary, healthy machine.
    pub note: &'static str,
    pub is_leader: bool,
}

impl Target {
    /// The name on screen.
    #[must_use]
    pub fn title(&self) -> &str {
        if self.name == SOLE_CLIENT { "client" } else { &self.name }
    }
}

/// What the user chooses from once a tool is armed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Choices {
    /// A few words on what to point at.
    pub hint: &'static str,
    pub targets: Vec<Target>,
    /// The first is the default.
    pub variants: Vec<Fault>,
}

impl Tool {
    /// The tools for simulated machines.
    pub const FAULTS: [Self; 4] = [Self::Crash, Self::Partition, Self::SlowDown, Self::SkewClock];
    /// The tools for a placement analysis.
    pub const PLACEMENT: [Self; 2] = [Self::Remove, Self::Reweight];

    /// Whether the tool has anything to act on among `nodes`.
    #[must_use]
    pub fn applies_to(self, nodes: &[NodeSnapshot]) -> bool {
        let mut simulated = nodes.iter().filter(|node| node.role != Role::Analyzer);
        match self {
            // ID generators exchange no messages.
            Self::Partition => simulated.filter(|node| node.role != Role::IdGenerator).count() > 1,
            Self::Remove | Self::Reweight => nodes.iter().any(|node| node.role == Role::Analyzer),
            _ => simulated.next().is_some(),
        }
    }

    #[must_use]
    pub fn choices(self, session: &Session) -> Choices {
        let nodes = session.snapshot().nodes;
        let mut offered = Vec::from_iter(
            nodes.iter().filter(|node| !matches!(node.role, Role::Client | Role::Analyzer)),
        );
        offered.sort_by_key(|node| node.role == Role::Controller);
        let clients = nodes.iter().filter(|node| node.role == Role::Client);
        let clock_faults = vec![Fault::ClockAhead, Fault::ClockBehind, Fault::ClockAtHalfSpeed];
        let (hint, variants) = match self {
            Self::Remove => {
                return member_choices(session, "The others inherit its keys", vec![Fault::Remove]);
            }
            Self::Reweight => {
                let mut clusters = session.scenario().clusters.iter();
                let matters = clusters.any(|cluster| cluster.common.strategy.supports_weights());
                let hint = if matters {
                    "More weight attracts more keys"
                } else {
                    "This strategy ignores weights"
                };
                return member_choices(
                    session,
                    hint,
                    vec![Fault::DoubleWeight, Fault::HalveWeight],
                );
            }
            Self::Crash if mid_commit_event(session).is_some() => {
                // In Percolator, the client coordinates the commit.
                offered.extend(clients);
                ("Point at a machine", vec![Fault::CrashMidCommit, Fault::Crash])
            }
            Self::Crash if is_only_cluster(session, "quorum") => {
                ("Point at a machine", vec![Fault::Crash, Fault::CrashAndWipe])
            }
            Self::Crash => ("Point at a machine", vec![Fault::Crash]),
            Self::Partition => {
                ("Choose machines", vec![Fault::Partition, Fault::PartitionWithClients])
            }
            Self::SlowDown => ("Its CPU, disk and links", vec![Fault::SlowDown]),
            Self::SkewClock if !reads_wall_clocks(session) => {
                ("Only its speed matters here", vec![Fault::ClockAtHalfSpeed])
            }
            Self::SkewClock if is_only_cluster(session, "quorum") => {
                offered = clients.take(MAX_CLIENT_TARGETS).chain(offered).collect();
                ("Clients timestamp the writes", clock_faults)
            }
            Self::SkewClock => ("Point at a machine", clock_faults),
        };
        let targets = offered.into_iter().map(|node| self.target(node)).collect();
        Choices { hint, targets, variants }
    }

    fn target(self, node: &NodeSnapshot) -> Target {
        let note = match node.power {
            PowerState::Down if self == Self::Crash => "↻ restart",
            PowerState::Down => "down",
            PowerState::Paused => "paused",
            PowerState::Up if node.is_leader => "★ leader",
            PowerState::Up if node.has_slow_links => "slow",
            PowerState::Up if node.role == Role::Client && node.name != SOLE_CLIENT => "client",
            PowerState::Up => "",
        };
        Target { name: node.name.clone(), note, is_leader: node.is_leader }
    }
}

impl Fault {
    /// Tells this variant from the others of its tool.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Crash => "Now",
            Self::CrashAndWipe => "And lose its disk",
            Self::CrashMidCommit => "Mid-commit",
            Self::Partition => "Cut off alone",
            Self::PartitionWithClients => "Cut off with the clients",
            Self::SlowDown => "Slower",
            Self::ClockAhead => "30 s ahead",
            Self::ClockBehind => "30 s behind",
            Self::ClockAtHalfSpeed => "Half speed",
            Self::Remove => "Remove",
            Self::DoubleWeight => "Double",
            Self::HalveWeight => "Halve",
        }
    }

    /// The statements that inject this fault at the playhead. Unknown targets are ignored.
    #[must_use]
    pub fn statements(self, session: &Session, target_names: &[String]) -> Vec<PlannedStatement> {
        let nodes = session.snapshot().nodes;
        let targets = Vec::from_iter(nodes.iter().filter(|node| target_names.contains(&node.name)));
        let names = join_names(targets.iter().copied());
        let are_down = targets.iter().all(|node| node.power == PowerState::Down);
        let now = |command: String| vec![PlannedStatement::now(command)];
        match self {
            Self::Remove => {
                for_members(session, target_names, |member| format!("leave {}", member.name))
            }
            Self::DoubleWeight => {
                for_members(session, target_names, |member| set_weight(member, member.weight * 2))
            }
            Self::HalveWeight => {
                for_members(session, target_names, |member| set_weight(member, member.weight / 2))
            }
            _ if targets.is_empty() => Vec::new(),
            Self::Crash | Self::CrashMidCommit if are_down => now(format!("restart {names}")),
            Self::Crash => now(format!("crash {names}")),
            Self::CrashAndWipe if are_down => now(format!("wipe {names}")),
            Self::CrashAndWipe => {
                [now(format!("crash {names}")), now(format!("wipe {names}"))].concat()
            }
            Self::CrashMidCommit => vec![PlannedStatement {
                trigger: mid_commit_event(session).map(str::to_owned),
                ..PlannedStatement::now(format!("crash {names}"))
            }],
            Self::Partition => now(format!("partition {names}")),
            Self::PartitionWithClients => partition_with_clients(session, &nodes, &targets),
            Self::SlowDown => {
                let has_cpu_queue = targets.iter().any(|node| node.cpu_queue_len.is_some());
                let node_slowdown = if has_cpu_queue { CPU_SLOWDOWN } else { SLOWDOWN };
                let mut statements = now(format!("node {names} slow {node_slowdown}"));
                let has_links = nodes.len() > 1;
                if has_links {
                    statements.extend(now(format!("slow {names} {SLOWDOWN}")));
                }
                statements
            }
            Self::ClockAhead => now(format!("skew {names} {CLOCK_STEP}")),
            Self::ClockBehind => now(format!("skew {names} -{CLOCK_STEP}")),
            Self::ClockAtHalfSpeed => now(format!("drift {names} -50%")),
        }
    }
}

/// An isolated Raft leader steps down within an election timeout, often before any write reaches
/// it. A client therefore sends one, and the partition begins as the leader appends an entry.
fn partition_with_clients(
    session: &Session,
    nodes: &[NodeSnapshot],
    targets: &[&NodeSnapshot],
) -> Vec<PlannedStatement> {
    let is_cut_off = |node: &&NodeSnapshot| {
        let is_front_end = node
            .name
            .rsplit('.')
            .next()
            .is_some_and(|name| name.starts_with("gateway") || name.starts_with("cache"));
        (node.role == Role::Client || is_front_end)
            && targets.iter().any(|target| target.cluster == node.cluster)
            && targets.iter().all(|target| target.id != node.id)
    };
    let clients = Vec::from_iter(nodes.iter().filter(is_cut_off));
    let partition = format!("partition {}", join_names(targets.iter().chain(&clients).copied()));
    if is_only_cluster(session, "raft")
        && session.repair_commands().is_empty()
        && let Some(leader) = targets.iter().find(|target| target.is_leader)
        && let Some(writer) = clients.first()
    {
        return vec![
            PlannedStatement::now(format!("{}: put x 1", writer.name)),
            PlannedStatement::on_next(format!("{} appended", leader.name), partition),
        ];
    }
    vec![PlannedStatement::now(partition)]
}

fn member_choices(session: &Session, hint: &'static str, variants: Vec<Fault>) -> Choices {
    /// An analysis may have thousands of machines. Pointing at the picture reaches the others.
    const MAX_TARGETS: usize = 64;
    let members = session.computed_members().into_iter().take(MAX_TARGETS);
    let targets = members.map(|member| Target { name: member.name, note: "", is_leader: false });
    Choices { hint, targets: targets.collect(), variants }
}

/// A command for each named machine of the placement analyses. Pointing at `a.n2` changes n2 in
/// all of them, so that a comparison stays fair.
fn for_members(
    session: &Session,
    names: &[String],
    command: fn(&ComputedMember) -> String,
) -> Vec<PlannedStatement> {
    let mut members = session.computed_members();
    members.retain(|member| {
        names.iter().any(|name| name.rsplit('.').next() == Some(member.name.as_str()))
    });
    members.iter().map(command).map(PlannedStatement::now).collect()
}

fn set_weight(member: &ComputedMember, hundredths: u32) -> String {
    // Scenarios accept weights from 0.01 to 1000.
    let weight = f64::from(hundredths.clamp(1, 100_000)) / 100.0;
    format!("weight {} {}", member.name, format_fixed(weight, /* decimals */ 2))
}

fn join_names<'a>(nodes: impl Iterator<Item = &'a NodeSnapshot>) -> String {
    Vec::from_iter(nodes.map(|node| node.name.as_str())).join(" ")
}

fn is_only_cluster(session: &Session, keyword: &str) -> bool {
    matches!(&session.scenario().clusters[..], [only] if only.lab_spec.lab().keyword() == keyword)
}

fn reads_wall_clocks(session: &Session) -> bool {
    let mut clusters = session.scenario().clusters.iter();
    clusters.any(|cluster| cluster.capabilities().wall_clock != WallClockUse::Never)
}

/// The event that marks the middle of a commit, if a healthy bank keeps producing one. A saga
/// prepares nothing, so its middle is a step that has been applied.
fn mid_commit_event(session: &Session) -> Option<&'static str> {
    let keeps_committing = is_only_cluster(session, "transfers")
        && session.scenario().is_endless()
        && session.repair_commands().is_empty();
    if !keeps_committing {
        return None;
    }
    let mut events = session.recent_foreground_events(RECENT_EVENTS);
    events.retain(|event| session.now().since(event.at) < RECENT_PERIOD);
    ["prepared", "applied"].into_iter().find(|kind| events.iter().any(|event| event.kind == *kind))
}

/// The statements that end every fault in force at the playhead.
#[must_use]
pub fn heal_all(session: &Session) -> Vec<PlannedStatement> {
    session.repair_commands().into_iter().map(PlannedStatement::now).collect()
}

/// The way in which a scenario gets one more machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Growth {
    /// The machine joins at the playhead, in every cluster, so that a comparison stays fair.
    Join(PlannedStatement),
    /// A quorum cluster has fixed membership, so this scenario text has the machine from the start.
    Rerun(String),
}

/// Returns `None` if the scenario's clusters cannot grow.
#[must_use]
pub fn add_machine(session: &Session) -> Option<Growth> {
    let clusters = &session.scenario().clusters;
    if clusters.iter().any(|cluster| cluster.lab_spec.lab().supports_join) {
        let name = session.next_node_name(/* cluster */ None);
        return Some(Growth::Join(PlannedStatement::now(format!("join {name}"))));
    }
    if !is_only_cluster(session, "quorum") {
        return None;
    }
    let node_count = (clusters.first()?.common.nodes + 1).to_string();
    let section = SectionId { kind: Kind::Quorum, index: 0 };
    let change = Change::Set { label: "Nodes", value: &node_count };
    let edited = apply(session.labs(), session.text(), section, change).ok()?;
    Some(Growth::Rerun(edited.text))
}
