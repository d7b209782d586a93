//! Orders that only a replicated store understands: `members n1 n2 n3, learners n4`, `transfer leader to n2`,
//! `campaign n3`, `snapshot n1`.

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

/// What a text tells the nodes of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Own {
    /// These are the voters and these the learners: the leader changes its group.
    Members(Vec<String>, Vec<String>),
    /// The leader hands over to this node.
    Transfer(String),
    /// Stand for election, whether or not there is a leader.
    Campaign,
    /// Replace the log by a snapshot.
    Compact,
}

/// Reads what stands behind the word of an order: which nodes are told, all if nobody is named, and what.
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

/// What an order asks of a node. Nobody outside knows who leads, so every replica is told of a change.
pub(super) fn obey(own: &Own, site: Site<'_, Process>, node: NodeId) -> Option<Request> {
    let Config::Replica(_) = site.config(node)? else { return None };
    Some(match own {
        Own::Members(..) | Own::Transfer(_) => Request::Order(meant(own, site)?),
        Own::Campaign => Request::Campaign,
        Own::Compact => Request::Compact,
    })
}

/// The order for the leader, with the replicas of the store that its names mean; nothing if they mean none of
/// them, if one of them means no replica anywhere, as who is left out was meant too, or if it is no order for
/// the leader.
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

/// The nodes that an order names beside those that are told, and whether each name must be that of one node.
pub(super) fn names(own: &Own) -> (Vec<&str>, bool) {
    match own {
        Own::Members(voters, learners) => {
            (voters.iter().chain(learners).map(String::as_str).collect(), false)
        }
        Own::Transfer(name) => (Vec::from([name.as_str()]), true),
        Own::Campaign | Own::Compact => (Vec::new(), false),
    }
}

/// Whether an order brings back the members that a store began with, or changes them.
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
