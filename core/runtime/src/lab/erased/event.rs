//! Erased values that appear in a trace: messages, timers, requests and lab events.

use super::{DynEq, Typed};
use crate::client::{self, Noted};
use crate::lab::{Alarm, Errand, Forgery, Lab, Lead, Measure, ScriptNote, Setup, Tried, Trigger};
use alloc::rc::Rc;
use alloc::string::String;
use core::any::Any;
use core::fmt::Debug;
use core::hash::Hasher;
use core::ops::Deref;
use shardlab_base::hash::{Digest, Fold};
use shardlab_base::told::{Mark, Told};
use shardlab_base::{Form, NodeId, NodeTable};

handle! {
    /// A message of any lab. The trace and the network share one allocation.
    Message(Rc<dyn DynMessage>) for L::Message
}

impl Message {
    /// Takes the typed message out, cloning it only if the trace still refers to it.
    pub(super) fn into_inner<L: Lab>(self) -> Option<L::Message> {
        let any: Rc<dyn Any> = self.0;
        any.downcast::<Typed<L, L::Message>>().ok().map(|typed| Rc::unwrap_or_clone(typed).0)
    }
}

impl Digest for Message {
    #[inline]
    fn digest(&self, state: &mut Fold) {
        self.0.write_digest(state);
    }
}

/// Operations on a [`Message`].
pub trait DynMessage: Any + Debug {
    /// See [`Digest::digest`].
    fn write_digest(&self, state: &mut Fold);
    /// Size on the wire.
    fn bytes(&self) -> u64;
    /// Number of entries that the receiver processes one by one.
    fn entries(&self) -> u64;
    /// The smaller form that the trace keeps, if there is one.
    fn abridged(&self, digest: u64) -> Option<Message>;
    /// Name of the message's type.
    fn kind(&self) -> &'static str;
    /// Glyph that the message is drawn with.
    fn form(&self) -> Form;
    /// One-line description.
    fn text(&self, nodes: &NodeTable) -> String;
    /// Role in serving client reads.
    fn errand(&self) -> Errand;
    fn forged(&self, forgery: &Forgery) -> Option<Message>;
}

impl<L: Lab> DynMessage for Typed<L, L::Message> {
    fn write_digest(&self, state: &mut Fold) {
        self.0.digest(state);
    }

    fn bytes(&self) -> u64 {
        L::message_bytes(&self.0)
    }

    fn entries(&self) -> u64 {
        L::message_entries(&self.0)
    }

    fn abridged(&self, digest: u64) -> Option<Message> {
        L::abridged(&self.0, digest).map(Message::new::<L>)
    }

    fn kind(&self) -> &'static str {
        (L::FORMAT.message_kind)(&self.0)
    }

    fn form(&self) -> Form {
        (L::FORMAT.message_form)(&self.0)
    }

    fn text(&self, nodes: &NodeTable) -> String {
        (L::FORMAT.message)(&self.0, nodes)
    }

    fn errand(&self) -> Errand {
        L::errand(&self.0)
    }

    fn forged(&self, forgery: &Forgery) -> Option<Message> {
        L::Spec::forge(&self.0, forgery).map(Message::new::<L>)
    }
}

/// A timer of any lab.
#[derive(Clone, Debug)]
pub struct Timer {
    /// Arming a timer scans all pending ones; comparing hashes first avoids a virtual call for each.
    hash: u64,
    timer: Rc<dyn DynTimer>,
}

impl Timer {
    pub(super) fn new<L: Lab>(timer: L::Timer) -> Self {
        let mut state = Fold::default();
        timer.digest(&mut state);
        Self { hash: state.finish(), timer: Rc::new(Typed::<L, _>::new(timer)) }
    }

    pub(super) fn get<L: Lab>(&self) -> Option<L::Timer> {
        Typed::<L, _>::downcast(&*self.timer).copied()
    }
}

impl Deref for Timer {
    type Target = dyn DynTimer;

    fn deref(&self) -> &Self::Target {
        &*self.timer
    }
}

impl PartialEq for Timer {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.hash == other.hash && self.timer.dyn_eq(&*other.timer)
    }
}

impl Eq for Timer {}

impl Digest for Timer {
    #[inline]
    fn digest(&self, state: &mut Fold) {
        self.timer.write_digest(state);
    }
}

/// Operations on a [`Timer`].
pub trait DynTimer: DynEq {
    /// See [`Digest::digest`].
    fn write_digest(&self, state: &mut Fold);
    /// Role in serving client reads.
    fn alarm(&self) -> Alarm;
    /// Purpose of the timer.
    fn text(&self) -> &'static str;
}

impl<L: Lab> DynTimer for Typed<L, L::Timer> {
    fn write_digest(&self, state: &mut Fold) {
        self.0.digest(state);
    }

    fn alarm(&self) -> Alarm {
        L::alarm(self.0)
    }

    fn text(&self) -> &'static str {
        (L::FORMAT.timer)(self.0)
    }
}

handle! {
    /// A request from the scenario to a node of any lab.
    Request(Rc<dyn DynRequest>) for L::Request
}

impl Digest for Request {
    #[inline]
    fn digest(&self, state: &mut Fold) {
        self.0.write_digest(state);
    }
}

/// Operations on a [`Request`].
pub trait DynRequest: Any + Debug {
    /// See [`Digest::digest`].
    fn write_digest(&self, state: &mut Fold);
    /// One-line description.
    fn text(&self) -> String;
}

impl<L: Lab> DynRequest for Typed<L, L::Request> {
    fn write_digest(&self, state: &mut Fold) {
        self.0.digest(state);
    }

    fn text(&self) -> String {
        (L::FORMAT.request)(&self.0)
    }
}

handle! {
    /// A lab-specific trace event.
    LabEvent(Rc<dyn DynEvent>) for L::Event
}

/// Operations on a `LabEvent`; see their namesakes on `TraceEvent`.
pub trait DynEvent: Any + Debug {
    /// See [`Digest::digest`].
    fn write_digest(&self, state: &mut Fold);
    fn begins_rounds(&self) -> bool;
    fn lead(&self) -> Option<Lead>;
    fn tried(&self) -> Option<Tried>;
    fn told(&self, nodes: &NodeTable) -> Told;
    fn happening(&self, node: NodeId) -> Option<Trigger>;
    fn mark(&self) -> Mark;
}

impl<L: Lab> DynEvent for Typed<L, L::Event> {
    fn write_digest(&self, state: &mut Fold) {
        self.0.digest(state);
    }

    fn begins_rounds(&self) -> bool {
        L::begins_rounds(&self.0)
    }

    fn lead(&self) -> Option<Lead> {
        L::Counts::lead(&self.0)
    }

    fn tried(&self) -> Option<Tried> {
        L::Counts::tried(&self.0)
    }

    fn told(&self, nodes: &NodeTable) -> Told {
        (L::FORMAT.event)(&self.0, nodes)
    }

    fn happening(&self, node: NodeId) -> Option<Trigger> {
        (L::FORMAT.trigger)(&self.0, node)
    }

    fn mark(&self) -> Mark {
        (L::FORMAT.mark)(&self.0)
    }
}

/// A trace event, by source.
#[derive(Clone, Debug)]
pub enum Note {
    /// Emitted by the shared client.
    Client(client::Note),
    /// Emitted by a lab's machine.
    Lab(LabEvent),
    /// Emitted by the scenario.
    Script(ScriptNote),
}

impl Note {
    pub(super) fn new<L: Lab>(note: Noted<L::Event>) -> Self {
        match note {
            Noted::Client(note) => Self::Client(note),
            Noted::Own(event) => Self::Lab(LabEvent::new::<L>(event)),
        }
    }

    #[inline]
    fn lab_event(&self) -> Option<&LabEvent> {
        if let Self::Lab(event) = self { Some(event) } else { None }
    }

    /// The typed event, if a machine of lab `L` emitted it.
    #[must_use]
    pub fn get<L: Lab>(&self) -> Option<&L::Event> {
        self.lab_event()?.get::<L>()
    }

    /// Whether messages sent in the same step are periodic, and so not caused by a read.
    #[must_use]
    pub fn begins_rounds(&self) -> bool {
        self.lab_event().is_some_and(|event| event.begins_rounds())
    }

    /// The leadership change that the event reports.
    #[must_use]
    pub fn lead(&self) -> Option<Lead> {
        self.lab_event()?.lead()
    }

    /// The outcome of an attempt by one of the lab's own clients.
    #[must_use]
    pub fn tried(&self) -> Option<Tried> {
        self.lab_event()?.tried()
    }

    /// Description for the event log.
    #[must_use]
    pub fn told(&self, nodes: &NodeTable) -> Told {
        match self {
            Self::Client(note) => client::tell::note(note),
            Self::Lab(event) => event.told(nodes),
            Self::Script(note) => note.told(),
        }
    }

    /// The `when` trigger that the event fires, given the node that emitted it.
    #[must_use]
    pub fn happening(&self, node: NodeId) -> Option<Trigger> {
        match self {
            Self::Client(note) => client::tell::happening(note, node),
            Self::Lab(event) => event.happening(node),
            Self::Script(_) => None,
        }
    }

    /// Timeline marker.
    #[must_use]
    pub fn mark(&self) -> Mark {
        match self {
            Self::Client(_) => Mark::Quiet,
            Self::Lab(event) => event.mark(),
            Self::Script(note) => note.mark(),
        }
    }
}

impl Digest for Note {
    fn digest(&self, state: &mut Fold) {
        match self {
            Self::Client(note) => note.digest(state),
            Self::Lab(event) => event.write_digest(state),
            Self::Script(note) => note.digest(state),
        }
    }
}
