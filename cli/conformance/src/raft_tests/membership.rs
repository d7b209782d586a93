//! etcd's `confchange` tests: simple and joint-consensus membership changes.
//!
//! A *simple* change adds or removes at most one voter. Any larger change must pass through a
//! *joint* configuration, in which decisions need a majority of both the old and the new voters.
//! Each entry applies its changes to the membership that the earlier entries left, and prints the
//! result:
//!
//! ```text
//! enter-joint
//! v2 v3
//! ----
//! voters=(1 2 3)&&(1)
//! 1: StateProbe match=0 next=1
//! ...
//! ```
//!
//! Here nodes 2 and 3 become voters, and the old voters follow `&&`. The remaining lines are a
//! leader's replication progress for each node. Our [`Membership`] does not hold that, so this
//! module imitates it.

use std::collections::BTreeMap;

use shardlab::base::NodeId;
use shardlab::raft::Membership;
use shardlab::raft::membership::{MembershipChange, MembershipError};

use super::parser::TestEntry;
use super::{EntryError, unexpected};

/// The state that carries over between the entries of a file.
#[derive(Debug, Clone, Default)]
pub(super) struct MembershipHarness {
    members: Membership,
    /// The next log index to send to each node. It is set when the node is added, so the output
    /// reveals whether a change wrongly removed and re-added a node.
    next_index: BTreeMap<NodeId, u64>,
    /// Number of commands run. etcd's harness advances the last log index once per command.
    command_count: u64,
}

impl MembershipHarness {
    /// Returns the output that etcd would print, which for a rejected change is an error message.
    pub(super) fn evaluate(&mut self, entry: &TestEntry) -> Result<String, EntryError> {
        let changes = parse_changes(entry)?;
        self.command_count += 1;
        let changed = match entry.command.as_str() {
            "simple" => self.members.simple_change(&changes),
            "enter-joint" => {
                let auto_leave =
                    entry.argument("autoleave").is_some_and(|values| values == ["true"]);
                self.members.enter_joint(&changes, auto_leave)
            }
            // The remaining command is `leave-joint`, which takes no changes.
            _ if !changes.is_empty() => return Err(EntryError::LeaveWithInput),
            _ => self.members.leave_joint(),
        };
        match changed {
            Ok(members) => {
                self.members = members;
                Ok(self.render())
            }
            Err(error) => Ok(self.error_message(error, &entry.command).into()),
        }
    }

    /// etcd's wording for a rejected change.
    fn error_message(&self, error: MembershipError, command: &str) -> &'static str {
        match error {
            MembershipError::AlreadyJoint if command == "simple" => {
                "can't apply simple config change in joint config"
            }
            MembershipError::AlreadyJoint => "config is already joint",
            MembershipError::NotJoint => "can't leave a non-joint config",
            MembershipError::NoVoters
                if self.members.voters.is_empty() && command == "enter-joint" =>
            {
                "can't make a zero-voter config joint"
            }
            MembershipError::NoVoters => "removed all voters",
            MembershipError::RequiresJoint => {
                "more than one voter changed without entering joint config"
            }
            // etcd has no readmission.
            MembershipError::CombinedReadmission => error.message(),
        }
    }

    /// Updates `next_index` for added and removed nodes, then formats the state as etcd does.
    fn render(&mut self) -> String {
        let members = &self.members;
        // A new node starts at the last log index before this command, but never at 0.
        let initial_next_index = (self.command_count - 1).max(1);
        self.next_index.retain(|node, _| members.contains(*node));
        for node in members.all_nodes() {
            self.next_index.entry(node).or_insert(initial_next_index);
        }
        let mut text = format!("voters={}", format_nodes(&members.voters));
        if members.is_joint() {
            text += &format!("&&{}", format_nodes(&members.outgoing));
        }
        for (name, nodes) in
            [("learners", &members.learners), ("learners_next", &members.learners_next)]
        {
            if !nodes.is_empty() {
                text += &format!(" {name}={}", format_nodes(nodes));
            }
        }
        if members.auto_leave {
            text += " autoleave";
        }
        for (node, next) in &self.next_index {
            let learner = if members.learners.contains(node) { " learner" } else { "" };
            text += &format!("\n{}: StateProbe match=0 next={next}{learner}", node.0);
        }
        text
    }
}

fn format_nodes(nodes: &[NodeId]) -> String {
    let names: Vec<String> = nodes.iter().map(|node| node.0.to_string()).collect();
    format!("({})", names.join(" "))
}

/// Parses `v1 l2 r3`: add voter, add learner, remove. Node 0 and `u` (update) are no-ops.
fn parse_changes(entry: &TestEntry) -> Result<Vec<MembershipChange>, EntryError> {
    let mut changes = Vec::new();
    for token in entry.input.iter().flat_map(|line| line.split_whitespace()) {
        let mut chars = token.chars();
        let kind = chars.next();
        let node =
            chars.as_str().parse().map_err(|_| unexpected("a change such as `v1`", token))?;
        let change = match kind {
            _ if node == 0 => continue,
            Some('u') => continue,
            Some('v') => MembershipChange::MakeVoter(NodeId(node)),
            Some('l') => MembershipChange::MakeLearner(NodeId(node)),
            Some('r') => MembershipChange::Remove(NodeId(node)),
            _ => return Err(unexpected("a change such as `v1`", token)),
        };
        changes.push(change);
    }
    Ok(changes)
}
