//! Pairs the requests that gateways have sent to shards with their replies.
//!
//! The trace lists single messages, whereas the pictures draw *calls*: a request, its reply, and how
//! far each has travelled. A reply names its request by a call ID, which is unique per gateway, and
//! a delivery or a loss names the event that sent the message.
//!
//! A retransmission keeps its call ID. For example, a request that is lost, sent again and then
//! answered is one call, which began at the first attempt.

use crate::Message;
use crate::system::message::{ShardCall, ShardReply};
use crate::view::profile::RecordedCall;
use crate::view::waterfall::{Event, sent};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_runtime::lab::EventMeta;
use shardlab_sim::SimEventKind;

/// The progress of a request or a reply, which may have been sent several times.
#[derive(Default)]
pub(super) struct Transit {
    /// The send events of the copies that are on the network.
    pub(super) in_flight: Vec<u32>,
    /// When the first copy was delivered, in microseconds.
    pub(super) arrived_at: Option<u64>,
}

/// A request to a shard, and its reply.
pub(super) struct Call<'s> {
    pub(super) request: &'s ShardCall,
    /// The event in which the request was first sent.
    pub(super) first_send: EventMeta,
    /// The shard's latest reply, which may still be on the network.
    pub(super) reply: Option<&'s ShardReply>,
    /// When the shard first replied, in microseconds.
    pub(super) served_at: Option<u64>,
    pub(super) outbound: Transit,
    pub(super) inbound: Transit,
}

/// The calls whose requests are among `events`, in the order of their sending.
pub(super) fn pair_calls<'s>(events: &[&'s Event]) -> Vec<Call<'s>> {
    let mut calls = Vec::new();
    // Both maps lead to positions in `calls`.
    let mut by_id = BTreeMap::new();
    let mut by_send_seq = BTreeMap::new();
    for &event in events {
        match (&event.kind, sent(event)) {
            (_, Some(Message::Shard(_, request))) => {
                let position = *by_id.entry((event.node, request.id)).or_insert(calls.len());
                if position == calls.len() {
                    calls.push(Call::new(request, EventMeta::of(event)));
                }
                calls[position].outbound.in_flight.push(event.seq);
                by_send_seq.insert(event.seq, position);
            }
            (SimEventKind::Sent { to, .. }, Some(Message::ShardReply(reply))) => {
                let Some(&position) = by_id.get(&(*to, reply.id)) else { continue };
                let call = &mut calls[position];
                call.reply = Some(reply);
                call.served_at.get_or_insert(event.at.0);
                call.inbound.in_flight.push(event.seq);
                by_send_seq.insert(event.seq, position);
            }
            (SimEventKind::Delivered { .. } | SimEventKind::Lost { .. }, _) => {
                if let Some(position) = by_send_seq.remove(&event.cause) {
                    calls[position].end_transit(event);
                }
            }
            _ => {}
        }
    }
    calls
}

impl<'s> Call<'s> {
    /// A call that is over, without the details of its transit.
    pub(super) fn recorded(call: &'s RecordedCall) -> Self {
        Self { reply: call.reply.as_deref(), ..Self::new(&call.request, call.sent) }
    }

    fn new(request: &'s ShardCall, first_send: EventMeta) -> Self {
        Self {
            request,
            first_send,
            reply: None,
            served_at: None,
            outbound: Transit::default(),
            inbound: Transit::default(),
        }
    }

    /// Records the delivery or loss of one of the call's messages.
    fn end_transit(&mut self, event: &Event) {
        let is_request = self.outbound.in_flight.contains(&event.cause);
        let transit = if is_request { &mut self.outbound } else { &mut self.inbound };
        transit.in_flight.retain(|send_seq| *send_seq != event.cause);
        if matches!(event.kind, SimEventKind::Delivered { .. }) {
            transit.arrived_at.get_or_insert(event.at.0);
        }
    }

    pub(super) fn is_in_flight(&self) -> bool {
        !self.outbound.in_flight.is_empty() || !self.inbound.in_flight.is_empty()
    }
}
