//! Raft-specific scenario commands: `members n1 n2 n3, learners n4`, `transfer leader to n2`,
//! `campaign n3` and `snapshot n1`.

use super::replica::Order;
use super::{Config, Process, Request};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::{NodeId, Role};
use shardlab_runtime::lab::Site;
use shardlab_runtime::lab::setup::Head;

/// A parsed command whose node names are not yet resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Own {
    /// The new voters and learners.
    Members(Vec<String>, Vec<String>),
    /// Transfers leadership to the named node.
    Transfer(String),
    /// Starts an election even if there is a leader.
    Campaign,
    /// Compacts the log into a snapshot.
    Compact,
}

/// Parses the arguments after `keyword`. Returns the recipients (empty means all nodes) and the
/// command.
pub(super) fn read(word: &str, reader: &mut Reader<'_, '_>) -> Read<(Vec<String>, Own)> {
    Ok(match word {
        "members" => {
            let voters = reader.names("the names of nodes, such as n1 n2 n3")?;
            reader.accept(",");
            let learners = match reader.accept("learners") || reader.accept("learner") {
                true => reader.names("the names of nodes")?,
                false => Vec::new(),
            };
            (Vec::new(), Own::Members(voters, learners))
        }
        "transfer" => {
            reader.accept("leader");
            reader.accept("to");
            let name = String::from(reader.word("the name of a node")?);
            (Vec::new(), Own::Transfer(name))
        }
        _ => {
            let names = reader.names("the names of nodes, such as n1 n2")?;
            (names, if word == "campaign" { Own::Campaign } else { Own::Compact })
        }
    })
}

/// The request to deliver to `node`. The scenario does not know the leader, so leader commands go
/// to every replica.
pub(super) fn obey(own: &Own, site: Site<'_, Process>, node: NodeId) -> Option<Request> {
    let Config::Replica(_) = site.config(node)? else { return None };
    Some(match own {
        Own::Members(..) | Own::Transfer(_) => Request::Order(meant(own, site)?),
        Own::Campaign => Request::Campaign,
        Own::Compact => Request::Compact,
    })
}

/// Resolves the node names of a leader command within this cluster.
///
/// Returns `None` for other commands, if no voter or transfer target is in this cluster, or if any
/// name matches no replica at all: skipping that name would request a different membership.
pub(super) fn meant(own: &Own, site: Site<'_, Process>) -> Option<Order> {
    let replicas = |names: &[String]| -> Option<Rc<[NodeId]>> {
        let is_replica =
            |node: &NodeId| site.table().get(*node).is_some_and(|it| it.role == Role::Replica);
        let mut found = Vec::new();
        for name in names {
            let mut meant = site.table().meant(name);
            meant.retain(is_replica);
            if meant.is_empty() {
                return None;
            }
            found.extend(meant.into_iter().filter(|node| site.has(*node)));
        }
        found.sort();
        found.dedup();
        Some(found.into())
    };
    match own {
        Own::Members(voters, learners) => {
            let (voters, learners) = (replicas(voters)?, replicas(learners)?);
            (!voters.is_empty()).then_some(Order::Members(voters, learners))
        }
        Own::Transfer(name) => {
            replicas(core::slice::from_ref(name))?.first().copied().map(Order::Transfer)
        }
        Own::Campaign | Own::Compact => None,
    }
}

/// Node names in the command's arguments, and whether each must denote a single node.
pub(super) fn names(own: &Own) -> (Vec<&str>, bool) {
    match own {
        Own::Members(voters, learners) => {
            (voters.iter().chain(learners).map(String::as_str).collect(), false)
        }
        Own::Transfer(name) => (Vec::from([name.as_str()]), true),
        Own::Campaign | Own::Compact => (Vec::new(), false),
    }
}

/// Whether a membership change restores the initial voters. `None` for other commands.
pub(super) fn restores(
    own: &Own,
    head: &Head,
    stand_for: &dyn Fn(&str) -> Vec<String>,
) -> Option<bool> {
    let Own::Members(voters, learners) = own else { return None };
    let mut all: Vec<String> = voters.iter().flat_map(|name| stand_for(name)).collect();
    all.sort();
    all.dedup();
    let founders = (1..=head.nodes).all(|number| all.contains(&format!("n{number}")));
    Some(learners.is_empty() && all.len() == head.nodes as usize && founders)
}
