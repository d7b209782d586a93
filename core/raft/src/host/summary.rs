//! Compact summaries of envelopes, which the trace stores in their place. Whole envelopes would
//! take about 40% of the memory of a run with 100 groups. See the [module's terms](super#terms).

use super::{Envelope, GroupId, GroupMessage};
use crate::entry::Payload;
use crate::message_kind::MessageKind;
use alloc::boxed::Box;
use core::hash::{Hash, Hasher};
use shardlab_base::MessageClass;

/// What is needed to label and draw an envelope, and to find the groups that it concerned.
#[derive(Clone, Debug)]
pub struct EnvelopeSummary {
    /// `None` if the envelope holds no Raft message; it is then shown as a liveness heartbeat.
    message_kind: Option<MessageKind>,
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
    fn message_kind(&self) -> Option<MessageKind> {
        self.items.iter().find_map(|item| match &item.message {
            GroupMessage::Raft(message) => Some(MessageKind::of(&message.body)),
            _ => None,
        })
    }

    /// How the UI draws the envelope. Called every frame, so it builds no summary.
    #[must_use]
    pub fn message_class(&self) -> MessageClass {
        self.message_kind().map_or(MessageClass::Heartbeat, MessageKind::message_class)
    }
}

impl EnvelopeSummary {
    /// `digest` is the hash recorded by the trace event that sent the envelope.
    #[inline]
    #[must_use]
    pub fn of<P: Payload>(envelope: &Envelope<P>, digest: u64) -> Self {
        let groups = match &*envelope.items {
            [item] => Groups::One(item.group),
            items => Groups::Many(items.iter().map(|item| item.group).collect()),
        };
        Self { message_kind: envelope.message_kind(), groups, digest }
    }

    /// A short label, which is that of the envelope's first Raft message.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        self.message_kind.map_or("liveness", MessageKind::label)
    }

    #[must_use]
    pub fn message_class(&self) -> MessageClass {
        self.message_kind.map_or(MessageClass::Heartbeat, MessageKind::message_class)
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

impl Hash for EnvelopeSummary {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}
