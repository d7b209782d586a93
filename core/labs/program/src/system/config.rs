//! What a node knows when it starts: its program, and who else is in the cluster.

use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{BudgetRef, NodeId};
use shardlab_check::isolation::Level;

/// Which of a cluster's programs a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ProgramRole {
    /// A numbered node, which runs the program under test.
    Node,
    Client,
    Service,
}

/// One node of a cluster, in any role.
#[derive(Clone, Debug)]
pub struct Member {
    pub id: NodeId,
    /// The name by which programs address the node, which lacks that of the cluster.
    pub name: Rc<str>,
    pub role: ProgramRole,
    /// The index of the node's Raft group, if it has one. Group `g1` has the index 0.
    pub group: Option<u32>,
}

/// The facts that all nodes of a cluster share.
#[derive(Debug)]
pub struct Topology {
    pub members: Vec<Member>,
    pub group_count: u32,
    pub isolation: Option<Level>,
}

impl Topology {
    pub(crate) fn named(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|member| *member.name == *name)
    }

    pub(crate) fn member(&self, id: NodeId) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    pub fn with_role(&self, role: ProgramRole) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(move |member| member.role == role)
    }

    pub fn in_group(&self, group: u32) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(move |member| member.group == Some(group))
    }
}

/// The settings of one node, which do not change during a run.
#[derive(Debug)]
pub struct Config {
    pub member: Member,
    pub source: Rc<str>,
    pub topology: Rc<Topology>,
    /// Receives the program's computation, so that the page can divide a run among frames.
    pub(crate) budget: BudgetRef,
}
