//! The recent use of a network card with a limited rate, beside the latency that clients saw.
//!
//! A card sends one message at a time, in order. A migration's chunk therefore delays every reply
//! behind it, although neither the disk nor the processor is busy. The trace records only when a
//! message was handed to the card, so the queue is replayed to find when it was transmitted.
//!
//! For example, at 300 kB/s a chunk of 30 kB occupies the card for 100 ms, and a reply that is
//! handed over 10 ms after the chunk waits for 90 ms.

use super::{MAX_SEARCHED_EVENTS, Scene};
use crate::Process;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, MessageClass, NodeId, Time};
use shardlab_runtime::client::ClientEvent;
use shardlab_runtime::lab::TraceEvent;
use shardlab_sim::{Fault, SimEventKind};

/// The period that a [`NetworkCard`] covers.
pub const CARD_WINDOW: Duration = Duration::seconds(3);

/// What one node's network card has sent since `window_start`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct NetworkCard {
    /// The full node name.
    pub node: String,
    pub bytes_per_second: u64,
    pub window_start: Time,
    /// In order of time. None extends beyond the playhead.
    pub transmissions: Vec<Transmission>,
    /// The requests of all clients, in order of completion.
    pub requests: Vec<CompletedRequest>,
}

/// The time during which the card was sending one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Transmission {
    pub start: Time,
    pub end: Time,
    /// The message is a migration's chunk.
    pub is_copy: bool,
}

/// A client's request, whose latency includes any wait in the client's own queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct CompletedRequest {
    pub completed_at: Time,
    pub latency: Duration,
}

impl NetworkCard {
    fn enqueue(&mut self, at: Time, bytes: u64, is_copy: bool) {
        let start = self.transmissions.last().map_or(at, |previous| previous.end.max(at));
        let end = start + Duration::for_transfer(bytes, self.bytes_per_second);
        self.transmissions.push(Transmission { start, end, is_copy });
    }

    /// Removes whatever the card had sent by `window_start`.
    fn clip_to_window(&mut self) {
        let window_start = self.window_start;
        self.transmissions.retain(|transmission| transmission.end > window_start);
        if let Some(earliest) = self.transmissions.first_mut() {
            earliest.start = earliest.start.max(window_start);
        }
    }

    /// Removes whatever the card has yet to send at `now`.
    fn truncate(&mut self, now: Time) {
        self.transmissions.retain(|transmission| transmission.start < now);
        if let Some(latest) = self.transmissions.last_mut() {
            latest.end = latest.end.min(now);
        }
    }
}

impl Scene<'_> {
    /// `None` unless exactly one node's card is limited, which makes that card the bottleneck.
    pub(super) fn network_card(&self) -> Option<NetworkCard> {
        let run = self.session.playback_run();
        let rate = |node: NodeId| run.world.network().nic_rate(node);
        let limited: Vec<NodeId> =
            self.view.cluster.nodes().filter(|node| rate(*node) > 0).collect();
        let [sender] = limited[..] else { return None };
        let (trace, now) = (self.session.trace(), self.session.now());
        let mut card = NetworkCard {
            node: self.session.node_name(sender),
            bytes_per_second: rate(sender),
            window_start: now - CARD_WINDOW,
            ..NetworkCard::default()
        };
        let seqs = trace.recent(run.event_count(), MAX_SEARCHED_EVENTS);
        // A message from before the window may still occupy the card. If it also precedes the
        // latest change of the node's costs, its rate is unknown, so it is not replayed.
        let latest_change = seqs.clone().rev().filter_map(|seq| trace.get(seq)).find(|event| {
            event.node == sender
                && matches!(event.kind, SimEventKind::Fault(Fault::NodeCostChanged { .. }))
        });
        let events = seqs.filter_map(|seq| trace.get(seq));
        let mut requested_at: BTreeMap<NodeId, Time> = BTreeMap::new();
        for event in events.filter(|event| self.view.cluster.contains(event.node)) {
            let is_in_window = event.at >= card.window_start;
            let has_present_rate = latest_change.is_none_or(|change| event.seq > change.seq);
            match &event.kind {
                SimEventKind::Sent { bytes, message, .. }
                    if event.node == sender && (is_in_window || has_present_rate) =>
                {
                    let class = message.get::<Process>().map(crate::Message::class);
                    card.enqueue(event.at, u64::from(*bytes), class == Some(MessageClass::Bulk));
                }
                SimEventKind::Traced(TraceEvent::Client(ClientEvent::Invoked(invocation))) => {
                    requested_at.insert(event.node, event.at - invocation.queue_time);
                }
                SimEventKind::Traced(TraceEvent::Client(ClientEvent::Completed { .. })) => {
                    if is_in_window && let Some(start) = requested_at.remove(&event.node) {
                        let latency = event.at.since(start);
                        card.requests.push(CompletedRequest { completed_at: event.at, latency });
                    }
                }
                _ => {}
            }
        }
        card.clip_to_window();
        card.truncate(now);
        Some(card)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reply_waits_behind_a_chunk() {
        let mut card = NetworkCard { bytes_per_second: 300_000, ..NetworkCard::default() };
        card.enqueue(Time(0), 30_000, /* is_copy */ true);
        card.enqueue(Time(10_000), 3_000, /* is_copy */ false);
        let reply = Transmission { start: Time(100_000), end: Time(110_000), is_copy: false };
        assert_eq!(card.transmissions[1], reply);

        card.truncate(Time(50_000));
        let partial_chunk = Transmission { start: Time(0), end: Time(50_000), is_copy: true };
        assert_eq!(card.transmissions, [partial_chunk]);
    }
}
