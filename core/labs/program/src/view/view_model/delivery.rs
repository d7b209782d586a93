//! Finds out what becomes of a message, and what its delivery changes in the receiver.
//!
//! A session has a node's state only at the playhead, whereas a delivery may lie before or after
//! that. A [`DeliveryReplay`] therefore simulates a short part of the run again, twice. The first
//! pass begins at the message's sending and looks for its delivery or loss. By the time that event
//! is seen, the receiver has already changed, so a second pass stops just before it, inspects the
//! receiver, takes one more step and inspects it again.
//!
//! For example, if event 40 sends a message and event 52 delivers it, the first pass reads the
//! events 40 to 52. The second starts from a checkpoint, and compares the node after event 51 with
//! the node after the step that begins with event 52.

use super::blocks::block_of;
use super::playhead::program_event;
use super::selected_message::MessageView;
use crate::system::config::ProgramRole;
use crate::system::halt::Position;
use crate::{Inspection, Process, ProgramEvent};
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::Field;
use shardlab_runtime::session::{EventStream, Session, StreamStatus};
use shardlab_sim::{LossReason, SimEventKind};

/// A paused node can hold a message for the rest of an endless run.
const MAX_SEARCHED_EVENTS: u32 = 200_000;

/// What becomes of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Fate {
    Delivered(Delivery),
    /// `reason` is a clause that can follow "because".
    Lost {
        at: Time,
        reason: &'static str,
    },
    /// The run ends first.
    Undelivered,
    /// The replay gave up.
    Unknown,
}

/// The step in which a node handles a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Delivery {
    pub at: Time,
    pub handler: Option<CodeReference>,
    /// Why the receiver halted in this step, if it did.
    pub halt: Option<CodeReference>,
    /// All of the receiver's fields, whether or not they changed. A client shows none.
    pub changes: Vec<FieldChange>,
}

/// A description of some code that ran, and the place of that code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CodeReference {
    pub text: String,
    /// The index among the scenario's blocks.
    pub block: Option<usize>,
    pub position: Option<Position>,
}

/// One of the receiver's fields. A value is `None` if the node did not show the field at that time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FieldChange {
    pub label: String,
    pub before: Option<String>,
    pub after: Option<String>,
}

impl FieldChange {
    #[must_use]
    pub fn is_changed(&self) -> bool {
        self.before != self.after
    }
}

/// The search for the [`Fate`] of one message, which advances in small steps.
#[derive(Debug)]
pub struct DeliveryReplay {
    message: MessageView,
    stream: EventStream,
    phase: Phase,
}

#[derive(Debug)]
enum Phase {
    FindingArrival,
    ApproachingDelivery { seq: u32 },
    Delivering { seq: u32, before: Rc<Inspection> },
}

impl DeliveryReplay {
    /// Later edits of `session` make the replay meaningless, so the caller must then discard it.
    #[must_use]
    pub fn new(session: &Session, message: MessageView) -> Self {
        let stream = EventStream::replay(session, message.selected_seq);
        Self { message, stream, phase: Phase::FindingArrival }
    }

    /// Simulates about one event, and returns the result once there is one.
    pub fn step(&mut self, session: &Session) -> Option<Fate> {
        let seq = self.stream.next_seq();
        match self.stream.read(/* max_events */ 1, drop) {
            StreamStatus::Ended => return Some(Fate::Undelivered),
            StreamStatus::Stopped => return Some(Fate::Unknown),
            StreamStatus::InProgress if self.stream.next_seq() == seq => return None,
            StreamStatus::InProgress => {}
        }
        match &self.phase {
            Phase::FindingArrival => return self.check_for_arrival(session, seq),
            Phase::ApproachingDelivery { seq: delivery } if seq + 1 == *delivery => {
                self.phase = Phase::Delivering { seq: *delivery, before: self.inspect_receiver() };
            }
            Phase::ApproachingDelivery { .. } => {}
            Phase::Delivering { seq, before } => {
                return Some(self.delivery(*seq, before).map_or(Fate::Unknown, Fate::Delivered));
            }
        }
        None
    }

    /// Looks at event `seq` of the first pass, and begins the second if it is the delivery.
    fn check_for_arrival(&mut self, session: &Session, seq: u32) -> Option<Fate> {
        let event = self.stream.session().trace().get(seq)?;
        let is_caused_by_message = event.cause == self.message.send_seq;
        match event.kind {
            SimEventKind::Lost { reason } if is_caused_by_message => {
                Some(Fate::Lost { at: event.at, reason: explain_loss(reason) })
            }
            SimEventKind::Delivered { .. } if is_caused_by_message => {
                self.stream = EventStream::replay(session, seq - 1);
                self.phase = Phase::ApproachingDelivery { seq };
                None
            }
            _ => (seq.saturating_sub(self.message.selected_seq) > MAX_SEARCHED_EVENTS)
                .then_some(Fate::Unknown),
        }
    }

    fn inspect_receiver(&self) -> Rc<Inspection> {
        let Some(process) = latest_process(self.stream.session(), self.message.to) else {
            return Rc::default();
        };
        let inspection = process.inspect();
        if process.config().member.role != ProgramRole::Client {
            return inspection;
        }
        // The variables of a client belong to the test, as in the node inspector.
        Rc::new(Inspection { handler: inspection.handler.clone(), ..Inspection::default() })
    }

    /// Describes the step that has just been simulated, which began with event `seq`.
    fn delivery(&self, seq: u32, before: &Inspection) -> Option<Delivery> {
        let replayed = self.stream.session();
        let (trace, block) = (replayed.trace(), block_of(replayed, self.message.to));
        let halt = trace.since(seq).find_map(|event| match program_event(event)? {
            ProgramEvent::Halted(reason) => {
                Some(CodeReference { text: reason.to_string(), block, position: reason.position() })
            }
            _ => None,
        });
        // A node that halts has no state afterwards, so only the earlier one is listed.
        let after = self.inspect_receiver();
        let changes =
            compare(&before.fields, if halt.is_some() { &before.fields } else { &after.fields });
        // Most of Raft's messages run no code, and leave the handler of an earlier step in place.
        let has_run = self.message.body.is_some() || changes.iter().any(FieldChange::is_changed);
        let handler = after.handler.clone().filter(|_| has_run).map(|handler| CodeReference {
            text: handler.text,
            block,
            position: handler.line.map(|line| Position { line, column: 1 }),
        });
        Some(Delivery { at: trace.get(seq)?.at, handler, halt, changes })
    }
}

/// A node as the stream has simulated it so far. The playhead of a stream's session does not move.
fn latest_process(session: &Session, node: NodeId) -> Option<&Process> {
    session.final_lab_views::<Process>().find_map(|view| view.cluster.machine(node))
}

/// Pairs fields by their labels. Those that are new come last.
fn compare(before: &[Field], after: &[Field]) -> Vec<FieldChange> {
    let value_in = |fields: &[Field], label: &str| {
        fields.iter().find(|field| field.label == label).map(|field| field.value.clone())
    };
    let added = after.iter().filter(|field| value_in(before, &field.label).is_none());
    let change = |Field { label, .. }: &Field| FieldChange {
        label: label.to_string(),
        before: value_in(before, label),
        after: value_in(after, label),
    };
    before.iter().chain(added).map(change).collect()
}

fn explain_loss(reason: LossReason) -> &'static str {
    match reason {
        LossReason::Random => "the network drops it at random",
        LossReason::Partitioned => "a partition blocks its link",
        LossReason::ReceiverDown => "its receiver is down",
        LossReason::Dropped => "the scenario drops it",
        LossReason::BufferFull => "its receiver is paused and has no room for more",
        LossReason::Expired => "its deadline passes in its receiver's queue",
    }
}
