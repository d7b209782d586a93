//! What a trace keeps of an envelope.
//!
//! A reader is told what an envelope is about and which groups speak in it. The envelopes themselves were two fifths of the
//! memory of a run with a hundred groups.

use super::{Envelope, GroupId, Item};
use crate::entry::Payload;
use crate::subject::Subject;
use alloc::boxed::Box;
use core::hash::{Hash, Hasher};
use shardlab_base::Form;

/// The label of an envelope.
#[derive(Clone, Debug)]
pub struct Label {
    subject: Option<Subject>,
    groups: Groups,
    /// Stands for the whole content when traces are compared.
    digest: u64,
}

/// Most envelopes have one item, and their labels need no allocation.
#[derive(Clone, Debug)]
enum Groups {
    One(GroupId),
    Many(Box<[GroupId]>),
}

impl<P: Payload> Envelope<P> {
    /// That of the first Raft message in it, which stands for all.
    fn subject(&self) -> Option<Subject> {
        self.items.iter().find_map(|(_, item)| match item {
            Item::Raft(message) => Some(Subject::of(&message.body)),
            _ => None,
        })
    }

    /// How it is drawn. A stage asks in every frame, so no label is made for it.
    #[must_use]
    pub fn form(&self) -> Form {
        self.subject().map_or(Form::Pulse, Subject::form)
    }
}

impl Label {
    /// The label of an envelope that was sent by an event of that digest.
    #[inline]
    #[must_use]
    pub fn of<P: Payload>(envelope: &Envelope<P>, digest: u64) -> Self {
        let groups = match &*envelope.items {
            [(group, _)] => Groups::One(*group),
            items => Groups::Many(items.iter().map(|(group, _)| *group).collect()),
        };
        Self { subject: envelope.subject(), groups, digest }
    }

    /// A word for its kind.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        self.subject.map_or("alive", Subject::word)
    }

    /// How it is drawn.
    #[must_use]
    pub fn form(&self) -> Form {
        self.subject.map_or(Form::Pulse, Subject::form)
    }

    /// The group of each item.
    #[must_use]
    pub fn groups(&self) -> &[GroupId] {
        match &self.groups {
            Groups::One(group) => core::slice::from_ref(group),
            Groups::Many(groups) => groups,
        }
    }
}

impl Hash for Label {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}
