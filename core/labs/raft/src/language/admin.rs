//! Raft-specific scenario commands: `members n1 n2 n3, learners n4`, `transfer leader to n2`,
//! `campaign n3`, `snapshot n1`, `learner n6` and `edit n1 -> n2 term 9`.
//!
//! One name can denote several nodes: it may name a node group, rack or region, and a node name
//! without a cluster prefix (`n1` rather than `a.n1`) matches in every cluster of the scenario.

use crate::system::mutation::MessageMutation;
use crate::system::replica::LeaderCommand;
use crate::{Config, Process, Request};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{NodeId, Role};
use shardlab_runtime::lab::{
    AddressedCommand, ClusterView, CommandKind, CommonConfig, ReferencedNodes,
};
use shardlab_runtime::scenario::MessageTarget;
use shardlab_runtime::scenario::parse_command::parse_message_target;

/// A parsed command whose node names are not yet resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RaftCommand {
    /// The new voters and learners.
    ChangeMembers { voters: Vec<String>, learners: Vec<String> },
    /// Transfers leadership to the named node.
    Transfer(String),
    /// Starts an election even if there is a leader.
    Campaign,
    /// Compacts the log into a snapshot.
    Compact,
    /// Starts new nodes that join as learners.
    AddLearners,
    /// Alters an in-flight message. See [`CommandKind::EditMessage`].
    EditMessage { arrival_rank: u32, mutation: MessageMutation },
}

/// Parses the arguments after `keyword`.
pub(crate) fn parse(
    keyword: &str,
    reader: &mut Reader<'_, '_>,
) -> ParseResult<AddressedCommand<RaftCommand>> {
    let read_targets = |reader: &mut Reader<'_, '_>| reader.names("node names, such as `n1 n2`");
    Ok(match keyword {
        "members" => {
            let voters = reader.names("node names, such as `n1 n2 n3`")?;
            reader.accept(",");
            let has_learners = reader.accept("learners") || reader.accept("learner");
            let learners = if has_learners { reader.names("learner names")? } else { Vec::new() };
            if let Some(name) = learners.iter().find(|name| voters.contains(name)) {
                return reader.fail(format!("`{name}` cannot be both a voter and a learner"));
            }
            AddressedCommand::untargeted(RaftCommand::ChangeMembers { voters, learners })
        }
        "transfer" => {
            reader.accept("leader");
            reader.accept("to");
            let name = String::from(reader.word("a node name")?);
            AddressedCommand::untargeted(RaftCommand::Transfer(name))
        }
        "learner" => {
            AddressedCommand { targets: read_targets(reader)?, command: RaftCommand::AddLearners }
        }
        "edit" => {
            let MessageTarget { from, to, arrival_rank } = parse_message_target(reader, keyword)?;
            let mutation = MessageMutation::parse(reader)?;
            let command = RaftCommand::EditMessage { arrival_rank, mutation };
            AddressedCommand { targets: Vec::from([from, to]), command }
        }
        "campaign" => {
            AddressedCommand { targets: read_targets(reader)?, command: RaftCommand::Campaign }
        }
        // The runtime passes only the keywords of `keywords::COMMANDS`, which leaves `snapshot`.
        _ => AddressedCommand { targets: read_targets(reader)?, command: RaftCommand::Compact },
    })
}

/// Tells the runtime how to carry out the command.
pub(crate) fn kind(command: &RaftCommand) -> CommandKind {
    match command {
        RaftCommand::AddLearners => CommandKind::AddNodes,
        RaftCommand::EditMessage { arrival_rank, .. } => {
            CommandKind::EditMessage { arrival_rank: *arrival_rank }
        }
        RaftCommand::ChangeMembers { .. }
        | RaftCommand::Transfer(_)
        | RaftCommand::Campaign
        | RaftCommand::Compact => CommandKind::Request,
    }
}

/// The request to deliver to `node`. The scenario does not know the leader, so leader commands go
/// to every replica.
pub(crate) fn command_request(
    command: &RaftCommand,
    cluster: ClusterView<'_, Process>,
    node: NodeId,
) -> Option<Request> {
    let Config::Replica(_) = cluster.config(node)? else { return None };
    Some(match command {
        RaftCommand::ChangeMembers { .. } | RaftCommand::Transfer(_) => {
            Request::Admin(resolve(command, cluster)?)
        }
        RaftCommand::Campaign => Request::Campaign,
        RaftCommand::Compact => Request::Compact,
        RaftCommand::AddLearners | RaftCommand::EditMessage { .. } => return None,
    })
}

/// Resolves the node names of a leader command within this cluster.
///
/// Returns `None` for other commands, if no voter or transfer target is in this cluster, or if any
/// name matches no replica at all: skipping that name would request a different membership.
pub(crate) fn resolve(
    command: &RaftCommand,
    cluster: ClusterView<'_, Process>,
) -> Option<LeaderCommand> {
    let resolve_replicas = |names: &[String]| -> Option<Rc<[NodeId]>> {
        let is_replica = |node: &NodeId| {
            cluster.node_table().get(*node).is_some_and(|entry| entry.role == Role::Replica)
        };
        let mut resolved = Vec::new();
        for name in names {
            let mut matches = cluster.node_table().resolve(name);
            matches.retain(is_replica);
            if matches.is_empty() {
                return None;
            }
            resolved.extend(matches.into_iter().filter(|node| cluster.contains(*node)));
        }
        resolved.sort();
        resolved.dedup();
        Some(resolved.into())
    };
    match command {
        RaftCommand::ChangeMembers { voters, learners } => {
            let (voters, learners) = (resolve_replicas(voters)?, resolve_replicas(learners)?);
            (!voters.is_empty()).then_some(LeaderCommand::ChangeMembers { voters, learners })
        }
        RaftCommand::Transfer(name) => {
            let targets = resolve_replicas(core::slice::from_ref(name))?;
            targets.first().copied().map(LeaderCommand::Transfer)
        }
        RaftCommand::Campaign
        | RaftCommand::Compact
        | RaftCommand::AddLearners
        | RaftCommand::EditMessage { .. } => None,
    }
}

/// The names in the command's arguments, and whether each must denote a single node. A transfer
/// has one target, whereas a member list may name a whole group of nodes.
pub(crate) fn referenced_nodes(command: &RaftCommand) -> ReferencedNodes<'_> {
    match command {
        RaftCommand::ChangeMembers { voters, learners } => {
            let names = voters.iter().chain(learners).map(String::as_str).collect();
            ReferencedNodes { names, requires_single_node: false }
        }
        RaftCommand::Transfer(name) => ReferencedNodes::single(name),
        RaftCommand::Campaign
        | RaftCommand::Compact
        | RaftCommand::AddLearners
        | RaftCommand::EditMessage { .. } => ReferencedNodes::default(),
    }
}

/// Whether a membership change restores the initial voters. `None` for other commands.
/// `expand_name` returns the names of the nodes that a name denotes.
pub(crate) fn restores_initial_members(
    command: &RaftCommand,
    common: &CommonConfig,
    expand_name: &dyn Fn(&str) -> Vec<String>,
) -> Option<bool> {
    let RaftCommand::ChangeMembers { voters, learners } = command else { return None };
    let mut expanded: Vec<String> = voters.iter().flat_map(|name| expand_name(name)).collect();
    expanded.sort();
    expanded.dedup();
    let has_initial_voters =
        (1..=common.nodes).all(|number| expanded.contains(&format!("n{number}")));
    Some(learners.is_empty() && expanded.len() == common.nodes as usize && has_initial_voters)
}
