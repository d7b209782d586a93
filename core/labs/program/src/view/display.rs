//! Descriptions of messages, timers, requests and trace events, for the event log and the timeline.

use crate::language::keywords::HALTED;
use crate::system::message::{Message, ProgramEvent, Request, Timer};
use crate::system::protocol::{Access, AccessKind, Ending, TaskStage, sanitize};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::{self as raft, RaftEvent};
use shardlab_runtime::client;
use shardlab_runtime::lab::Trigger;

/// The length at which a program's JSON is cut off in a line of the event log.
const MAX_JSON_CHARS: usize = 300;
const MAX_MARKER_CHARS: usize = 60;

pub(crate) fn message(message: &Message, _: &NodeTable) -> String {
    match message {
        Message::Program(envelope) => sanitize(envelope.body.text(), MAX_JSON_CHARS),
        Message::Raft(message) => raft::display::describe_message(message),
    }
}

pub(crate) fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Program(_) => "a timer or timeout of the program",
        Timer::Synced => "disk.sync has completed",
        Timer::Apply => "apply more commands",
        Timer::Raft(timer) => raft::display::describe_timer(timer),
    }
}

pub(crate) fn request(request: &Request) -> String {
    match request {
        Request::StallApply(duration) => format!("apply no commands for {duration}"),
    }
}

pub(crate) fn event(event: &ProgramEvent, nodes: &NodeTable) -> EventDescription {
    use TimelineLane::{Fault, Network, Operation, Protocol};
    let (lane, kind, text) = match event {
        ProgramEvent::Raft { event, .. } => return raft::display::describe_event(event, nodes),
        ProgramEvent::History(event) => {
            let description = client::display::describe_event(event);
            let text = sanitize(&description.text, MAX_JSON_CHARS);
            return EventDescription { text, ..description };
        }
        // The quotation marks keep the page from rewriting words such as `g1` in the program's text.
        ProgramEvent::Logged(text) => (Protocol, "log", format!("logs “{text}”")),
        ProgramEvent::Halted(halt) => (Fault, HALTED, format!("halted: {halt}")),
        ProgramEvent::Proposed(command) => {
            (Protocol, "proposed", format!("proposes {}", sanitize(command.text(), MAX_JSON_CHARS)))
        }
        ProgramEvent::CheckedLeadership => {
            (Protocol, "confirming", "confirms its leadership".into())
        }
        ProgramEvent::ApplyStalled(duration) => {
            (Fault, "stalled", format!("applies no commands for {duration}"))
        }
        ProgramEvent::Task(TaskStage::Started) => (Network, "task", "starts a test task".into()),
        ProgramEvent::Task(TaskStage::Finished) => (Network, "task", "finishes a test task".into()),
        ProgramEvent::CheckPassed => (Network, "checked", "passes its first check".into()),
        ProgramEvent::CheckFailed(complaint) => (Fault, "wrong reply", String::from(&**complaint)),
        ProgramEvent::TransactionBegan(number) => {
            (Operation, "invoked", format!("begins T{number}"))
        }
        ProgramEvent::TransactionAccessed { number, accesses } => {
            let accesses: Vec<String> = accesses.iter().map(format_access).collect();
            let text = sanitize(&accesses.join(", "), MAX_JSON_CHARS);
            (Operation, "accessed", format!("T{number}: {text}"))
        }
        ProgramEvent::OperationEnded { ending, latency, transaction } => {
            let verb = match ending {
                Ending::Ok => "succeeded",
                Ending::Aborted => "was aborted",
                Ending::Failed => "was refused",
                Ending::Unknown => "was given up",
            };
            match transaction {
                Some(number) => (Operation, "ended", format!("T{number} {verb} after {latency}")),
                None => (Network, "ended", format!("the operation {verb} after {latency}")),
            }
        }
    };
    let marker_label = Some(sanitize(&text, MAX_MARKER_CHARS));
    EventDescription { marker_label, ..EventDescription::new(lane, kind, text) }
}

fn format_access(access: &Access) -> String {
    let values: Vec<&str> =
        access.values.iter().map(|value| value.as_deref().unwrap_or("null")).collect();
    let (key, values) = (&access.key, values.join(" "));
    match access.kind {
        AccessKind::Get => format!("read {key} = {values}"),
        AccessKind::ReadList => format!("read {key} = [{values}]"),
        AccessKind::Append => format!("append {key} {values}"),
        AccessKind::Put | AccessKind::Delete | AccessKind::Cas => format!("write {key} {values}"),
    }
}

/// The keyword by which a scenario's `when` statement waits for this event, and the node concerned.
pub(crate) fn trigger(event: &ProgramEvent, node: NodeId) -> Option<Trigger> {
    match event {
        ProgramEvent::Halted(_) => Some(Trigger::new(HALTED, node)),
        _ if is_election_win(event) => Some(Trigger::new("leader", node)),
        _ => None,
    }
}

pub(crate) fn timeline_marker(event: &ProgramEvent) -> TimelineMarker {
    match event {
        ProgramEvent::Logged(_)
        | ProgramEvent::Halted(_)
        | ProgramEvent::CheckFailed(_)
        | ProgramEvent::ApplyStalled(_) => TimelineMarker::LabelledWithNode,
        _ if is_election_win(event) => TimelineMarker::LabelledWithNode,
        _ => TimelineMarker::Hidden,
    }
}

fn is_election_win(event: &ProgramEvent) -> bool {
    matches!(
        event,
        ProgramEvent::Raft { event: RaftEvent::RoleChanged { role: raft::Role::Leader, .. }, .. }
    )
}
