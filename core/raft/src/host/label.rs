//! Compact envelope summaries for the trace. Whole envelopes would take about 40% of the memory of
//! a run with 100 groups.

use super::{Envelope, GroupId, Item};
use crate::entry::Payload;
use crate::subject::Subject;
use alloc::boxed::Box;
use core::hash::{Hash, Hasher};
use shardlab_base::Form;

#[derive(Clone, Debug)]
pub struct Label {
    subject: Option<Subject>,
    groups: Groups,
    /// Represents the full contents in the trace hash.
    digest: u64,
}

/// Avoids allocating for the common single-item envelope.
#[derive(Clone, Debug)]
enum Groups {
    One(GroupId),
    Many(Box<[GroupId]>),
}

impl<P: Payload> Envelope<P> {
    /// Kind of the first Raft message.
    fn subject(&self) -> Option<Subject> {
        self.items.iter().find_map(|(_, item)| match item {
            Item::Raft(message) => Some(Subject::of(&message.body)),
            _ => None,
        })
    }

    /// How the UI draws the envelope. Called every frame, so it builds no summary.
    #[must_use]
    pub fn form(&self) -> Form {
        self.subject().map_or(Form::Pulse, Subject::form)
    }
}

impl Label {
    /// `digest` is that of the send event.
    #[inline]
    #[must_use]
    pub fn of<P: Payload>(envelope: &Envelope<P>, digest: u64) -> Self {
        let groups = match &*envelope.items {
            [(group, _)] => Groups::One(*group),
            items => Groups::Many(items.iter().map(|(group, _)| *group).collect()),
        };
        Self { subject: envelope.subject(), groups, digest }
    }

    #[must_use]
    pub fn kind(&self) -> &'static str {
        self.subject.map_or("alive", Subject::word)
    }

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
