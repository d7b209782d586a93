//! The messages in flight that concern routing and migration. Raft's own messages and fruitless
//! polls are left out, because they would bury the few that change the picture.

use super::{MAX_GROUPS, MAX_SEARCHED_EVENTS, Scene};
use crate::Process;
use crate::system::chunk::MigrationChunk;
use crate::system::message::{Message, ShardingMessage};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, MessageClass, NodeId, Time};
use shardlab_raft::Role;
use shardlab_raft::host::GroupId;
use shardlab_sim::SimEventKind;

const MAX_MESSAGES: usize = 8;
const MAX_NAMED_KEYS: usize = 2;
/// A lost message stays in the picture for this long, so that the wait that follows has a visible cause.
const LOSS_DISPLAY_TIME: Duration = Duration::millis(250);

/// A card of the close-up. Clients and groups are identified by their index in the view.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Endpoint {
    Controller,
    Client(usize),
    Group(usize),
}

/// A message between two cards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TravellingMessage {
    /// The sequence number of the send event, which identifies the message from frame to frame.
    pub send_seq: u32,
    pub from: Endpoint,
    pub to: Endpoint,
    pub sent_at: Time,
    /// The time at which the network will deliver the message, or at which it lost the message.
    pub due: Time,
    pub is_lost: bool,
    pub text: String,
    pub class: MessageClass,
    /// Set if the message concerns one shard.
    pub shard: Option<u16>,
}

/// A message in flight or in the trace, before its nodes are resolved to cards.
struct Envelope<'m> {
    send_seq: u32,
    from: NodeId,
    to: NodeId,
    sent_at: Time,
    due: Time,
    is_lost: bool,
    message: &'m Message,
}

/// The groups and the shard that a message names. A node may host several groups, so its address
/// alone does not always identify a card.
#[derive(Default)]
struct Addressing {
    from: Option<GroupId>,
    to: Option<GroupId>,
    shard: Option<u16>,
}

impl Scene<'_> {
    /// The messages between two different cards. `clients` lists the clients that are drawn.
    pub(super) fn messages(&self, clients: &[NodeId]) -> Vec<TravellingMessage> {
        let in_flight = self.session.playback_run().world.in_flight();
        let envelopes = in_flight.filter_map(|sent| {
            Some(Envelope {
                send_seq: sent.send_seq,
                from: sent.from,
                to: sent.to,
                sent_at: sent.sent_at,
                due: sent.due,
                is_lost: false,
                message: sent.message.get::<Process>()?,
            })
        });
        let drawn = envelopes.filter_map(|envelope| self.between_cards(&envelope, clients));
        drawn.chain(self.latest_lost_message(clients)).take(MAX_MESSAGES).collect()
    }

    fn latest_lost_message(&self, clients: &[NodeId]) -> Option<TravellingMessage> {
        let (trace, since) = (self.session.trace(), self.session.now() - LOSS_DISPLAY_TIME);
        let seqs = trace.recent(self.session.playback_run().event_count(), MAX_SEARCHED_EVENTS);
        let events = seqs.clone().rev().filter_map(|seq| trace.get(seq));
        events.take_while(|event| event.at >= since).find_map(|event| {
            let SimEventKind::Lost { .. } = event.kind else { return None };
            // Looking up a message that was sent long ago would cause a replay.
            if !seqs.contains(&event.cause) {
                return None;
            }
            let send = trace.get(event.cause)?;
            let SimEventKind::Sent { to, message, .. } = &send.kind else { return None };
            let envelope = Envelope {
                send_seq: send.seq,
                from: send.node,
                to: *to,
                sent_at: send.at,
                due: event.at,
                is_lost: true,
                message: message.get::<Process>()?,
            };
            self.between_cards(&envelope, clients)
        })
    }

    /// `None` unless the message is of a kind that is drawn, and its ends are two different cards.
    fn between_cards(
        &self,
        envelope: &Envelope<'_>,
        clients: &[NodeId],
    ) -> Option<TravellingMessage> {
        if !self.view.cluster.contains(envelope.from) {
            return None;
        }
        let text = self.describe(envelope.message)?;
        let addressing = self.addressing(envelope.message);
        let from = self.endpoint(envelope.from, addressing.from, clients)?;
        let to = self.endpoint(envelope.to, addressing.to, clients)?;
        (from != to).then_some(TravellingMessage {
            send_seq: envelope.send_seq,
            from,
            to,
            sent_at: envelope.sent_at,
            due: envelope.due,
            is_lost: envelope.is_lost,
            text,
            class: envelope.message.class(),
            shard: addressing.shard,
        })
    }

    /// Names the chunk's first keys. `None` if it carries neither keys nor the handoff.
    fn describe_chunk(&self, chunk: &MigrationChunk) -> Option<String> {
        let items = &chunk.batch.items;
        let named = items.iter().take(MAX_NAMED_KEYS);
        let mut parts: Vec<String> = named.map(|item| self.short_item(item)).collect();
        if items.len() > MAX_NAMED_KEYS {
            parts.push(format!("+ {} more", items.len() - MAX_NAMED_KEYS));
        }
        let keys = parts.join(", ");
        match chunk.handoff {
            Some(_) if keys.is_empty() => Some("handover".into()),
            Some(_) => Some(format!("handover: {keys}")),
            None => (!keys.is_empty()).then_some(keys),
        }
    }

    /// Returns `None` for a message that is not drawn.
    fn describe(&self, message: &Message) -> Option<String> {
        Some(match message {
            Message::Request(_, request) => self.short_operation(&request.operation),
            Message::Forward(forwarded) => self.short_operation(&forwarded.request.operation),
            Message::Response { outcome, .. } => self.short_outcome(outcome),
            Message::NotLeader { .. } => "not the leader".into(),
            Message::NotServed { .. } => "not served here".into(),
            Message::Fetch { key, .. } => format!("fetch {}", key.text()),
            Message::Sharding(ShardingMessage::Chunk(chunk)) => self.describe_chunk(chunk)?,
            Message::Sharding(ShardingMessage::MigrationComplete { .. }) => "all received".into(),
            Message::Sharding(ShardingMessage::GetConfigurations { latest_only: true, .. }) => {
                "newer map?".into()
            }
            Message::Sharding(ShardingMessage::Configurations(list)) => {
                format!("map v{}", list.last()?.epoch)
            }
            _ => return None,
        })
    }

    fn addressing(&self, message: &Message) -> Addressing {
        let sent_by = |group| Addressing { from: Some(group), ..Addressing::default() };
        let sent_to = |group, shard| Addressing { from: None, to: Some(group), shard: Some(shard) };
        match message {
            Message::Request(group, request) => {
                sent_to(*group, self.latest.shard(&request.operation.key).0)
            }
            Message::Forward(forwarded) => {
                Addressing { to: Some(forwarded.group), ..sent_by(forwarded.via) }
            }
            Message::NotLeader { group, .. } => sent_by(*group),
            Message::NotServed { hint, .. } => sent_by(hint.group),
            Message::Fetch { group, shard, .. }
            | Message::Sharding(ShardingMessage::MigrationComplete { group, shard, .. }) => {
                sent_to(*group, shard.0)
            }
            Message::Sharding(ShardingMessage::Chunk(chunk)) => {
                Addressing { from: Some(chunk.from), ..sent_to(chunk.to, chunk.shard.0) }
            }
            _ => Addressing::default(),
        }
    }

    /// The card of `node`. If the message names no group, that is a group which the node leads.
    fn endpoint(
        &self,
        node: NodeId,
        named: Option<GroupId>,
        clients: &[NodeId],
    ) -> Option<Endpoint> {
        if let Some(index) = clients.iter().position(|client| *client == node) {
            return Some(Endpoint::Client(index));
        }
        if self.settings.sharding.layout.controllers.contains(&node) {
            return Some(Endpoint::Controller);
        }
        let id = named.or_else(|| {
            let Process::Server(server) = self.view.cluster.machine(node)? else { return None };
            let led = server.replicas().find(|(_, replica)| replica.node().role() == Role::Leader);
            led.map(|(id, _)| id)
        })?;
        self.groups.iter().take(MAX_GROUPS).position(|group| group.id == id).map(Endpoint::Group)
    }
}
