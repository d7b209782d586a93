//! The members of a cluster and the console, as they are at the playback position.
//!
//! A node keeps neither its output nor, once it is down, the reason why. Both are therefore read
//! from the latest events of the trace, which bounds the cost of a refresh in a run of any length.

use crate::system::config::ProgramRole;
use crate::system::replica::role_name;
use crate::{Process, ProgramEvent};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::{self, Field};
use shardlab_runtime::session::Session;
use shardlab_sim::{Event, Fault, SimEventKind};

const MAX_SCANNED_EVENTS: u32 = 50_000;
const MAX_CONSOLE_LINES: usize = 100;

/// A node, a client or a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MemberView {
    pub id: NodeId,
    /// The full name, as in `a.n1`.
    pub name: String,
    pub role: ProgramRole,
    /// The index of the Raft group, if the node has one.
    pub group: Option<u32>,
    /// For example, `leader`. `None` without Raft, and while the node is down.
    pub raft_role: Option<&'static str>,
    /// Why the node is down, if its program halted.
    pub halt: Option<String>,
    pub badge: Option<String>,
    pub fields: Vec<Field>,
}

#[must_use]
pub fn members(session: &Session, cluster: usize) -> Vec<MemberView> {
    let cluster = session.cluster_nodes::<Process>(cluster);
    let describe = |id: NodeId| {
        let member = &cluster.config(id)?.member;
        let process = cluster.machine(id);
        // The variables of a client belong to the test, as in the node inspector.
        let inspected = process.filter(|_| member.role != ProgramRole::Client);
        let inspection = inspected.map_or_default(Process::inspect);
        Some(MemberView {
            id,
            name: session.node_name(id),
            role: member.role,
            group: member.group,
            raft_role: process.and_then(Process::raft).map(|node| role_name(node.role())),
            halt: if process.is_none() { halt_reason(session, id) } else { None },
            badge: inspection.badge.clone(),
            fields: inspection.fields.clone(),
        })
    };
    cluster.nodes().filter_map(describe).collect()
}

/// Returns `None` if the node, which is down, went down for another reason than its program.
fn halt_reason(session: &Session, node: NodeId) -> Option<String> {
    for event in latest_events(session).filter(|event| event.node == node) {
        if let Some(ProgramEvent::Halted(reason)) = program_event(event) {
            return Some(reason.to_string());
        }
        if matches!(event.kind, SimEventKind::Fault(Fault::Crashed | Fault::Started)) {
            break;
        }
    }
    None
}

/// The latest output of all programs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConsoleView {
    /// Oldest first.
    pub lines: Vec<ConsoleLine>,
    /// Whether there may have been earlier lines.
    pub is_incomplete: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ConsoleLine {
    pub seq: u32,
    pub at: Time,
    pub node: String,
    pub kind: ConsoleLineKind,
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ConsoleLineKind {
    Log,
    FailedCheck,
    Halt,
}

#[must_use]
pub fn console(session: &Session) -> ConsoleView {
    let mut newest_first = latest_events(session).filter_map(|event| {
        let (kind, text) = match program_event(event)? {
            ProgramEvent::Logged(text) => (ConsoleLineKind::Log, text.to_string()),
            ProgramEvent::CheckFailed(text) => (ConsoleLineKind::FailedCheck, text.to_string()),
            ProgramEvent::Halted(reason) => (ConsoleLineKind::Halt, reason.to_string()),
            _ => return None,
        };
        let node = session.node_name(event.node);
        Some(ConsoleLine { seq: event.seq, at: event.at, node, kind, text })
    });
    let mut lines: Vec<ConsoleLine> = newest_first.by_ref().take(MAX_CONSOLE_LINES).collect();
    lines.reverse();
    let is_incomplete = newest_first.next().is_some() || scanned_seqs(session).start > 0;
    ConsoleView { lines, is_incomplete }
}

fn scanned_seqs(session: &Session) -> Range<u32> {
    session.trace().recent(session.seq_after(session.now()), MAX_SCANNED_EVENTS)
}

/// The events up to the playback position, newest first.
fn latest_events(session: &Session) -> impl Iterator<Item = &Event<lab::Process>> {
    let trace = session.trace();
    scanned_seqs(session).rev().filter_map(move |seq| trace.get(seq))
}

pub(super) fn program_event(event: &Event<lab::Process>) -> Option<&ProgramEvent> {
    let SimEventKind::Traced(traced) = &event.kind else { return None };
    traced.get::<Process>()
}
