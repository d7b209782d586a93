//! Heartbeat gossip (van Renesse, Minsky and Hayden, 1998), in its push-pull form.
//!
//! Nodes should learn of a crash without every node probing every other. Each node therefore has a
//! *heartbeat*, which is a counter that it increments in every round. It then exchanges all
//! heartbeats that it knows with one random peer, and both keep the higher of each. A node whose
//! heartbeat has not risen for `suspect-rounds` rounds is marked down.
//!
//! For example, n1 learns that n3 is alive if n2 reports a heartbeat of 8 for n3 where n1 knew 7.
//! If n3 then crashes, no higher number appears anywhere. Every node marks it down, and sloppy
//! writes use a fallback without waiting for it.

use super::Node;
use crate::system::bugs::Bug;
use crate::system::machine::ProcessContext;
use crate::system::message::KnownHeartbeat;
use crate::{Message, QuorumEvent, Timer};
use alloc::collections::BTreeMap;
use serde::Serialize;
use shardlab_base::{Duration, NodeId};

/// One node's own heartbeat, and the highest that it has seen of each peer.
#[derive(Clone, Debug, Default)]
pub(super) struct Gossip {
    heartbeat: u64,
    peers: BTreeMap<NodeId, Peer>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Peer {
    heartbeat: u64,
    /// Counting rounds instead of time keeps a node that was paused from suspecting all others.
    silent_rounds: u32,
}

/// What gossip and timeouts have told one node about another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PeerBelief {
    /// The peer's highest heartbeat counter that has reached this node.
    pub heartbeat: u64,
    /// The number of gossip rounds since that counter last rose.
    pub silent_rounds: u32,
    pub is_suspected: bool,
}

impl Node {
    /// This node's knowledge of `node`, which is either a peer or this node itself.
    pub(crate) fn belief_about(&self, node: NodeId) -> PeerBelief {
        let own = Peer { heartbeat: self.gossip.heartbeat, silent_rounds: 0 };
        let Peer { heartbeat, silent_rounds } = *self.gossip.peers.get(&node).unwrap_or(&own);
        PeerBelief { heartbeat, silent_rounds, is_suspected: self.suspects.contains(&node) }
    }

    pub(super) fn start_gossip(&mut self, ctx: &mut ProcessContext<'_>) {
        let Some(interval) = self.config.spec.gossip_interval else { return };
        let peers = self.config.layout.nodes().filter(|node| *node != ctx.id);
        self.gossip.peers = peers.map(|node| (node, Peer::default())).collect();
        ctx.trace(QuorumEvent::GossipStarted);
        // A random phase keeps nodes that start together from gossiping in lockstep.
        let phase = Duration(ctx.rng.between(1, interval.0));
        ctx.set_timer(Timer::Gossip, phase);
    }

    pub(super) fn gossip_round(&mut self, ctx: &mut ProcessContext<'_>) {
        let Some(interval) = self.config.spec.gossip_interval else { return };
        ctx.set_timer(Timer::Gossip, interval);
        self.gossip.heartbeat += 1;
        for (node, peer) in &mut self.gossip.peers {
            peer.silent_rounds = peer.silent_rounds.saturating_add(1);
            // Equality marks a peer down only once per silence.
            if peer.silent_rounds == self.config.spec.suspect_rounds() {
                // A timeout may have made the peer a suspect already.
                self.suspects.retain(|suspect| suspect != node);
                self.suspects.push(*node);
                ctx.trace(QuorumEvent::PeerMarked { peer: *node, is_down: true });
            }
        }
        // Peers that are marked down remain candidates, so that a healed partition merges again.
        let index = ctx.rng.below(self.gossip.peers.len() as u64) as usize;
        if let Some(peer) = self.gossip.peers.keys().nth(index) {
            self.send_heartbeats(*peer, /* is_reply */ false, ctx);
        }
    }

    /// A message that is not a reply asks the receiver for its own heartbeats.
    pub(super) fn send_heartbeats(&self, to: NodeId, is_reply: bool, ctx: &mut ProcessContext<'_>) {
        let peers = self
            .gossip
            .peers
            .iter()
            .map(|(&node, peer)| KnownHeartbeat { node, heartbeat: peer.heartbeat });
        let own = KnownHeartbeat { node: ctx.id, heartbeat: self.gossip.heartbeat };
        let heartbeats = peers.chain([own]).collect();
        ctx.send(to, Message::Gossip { heartbeats, is_reply });
    }

    pub(super) fn merge_heartbeats(
        &mut self,
        heartbeats: &[KnownHeartbeat],
        ctx: &mut ProcessContext<'_>,
    ) {
        let accepts_stale = self.has_bug(Bug::StaleGossip);
        for &KnownHeartbeat { node, heartbeat } in heartbeats {
            if node == ctx.id && heartbeat > self.gossip.heartbeat {
                // Heartbeats are not durable, so a restarted node must overtake its old one.
                self.gossip.heartbeat = heartbeat + 1;
            } else if let Some(peer) = self.gossip.peers.get_mut(&node)
                // The planted bug takes even an old heartbeat for a sign of life.
                && (heartbeat > peer.heartbeat || accepts_stale)
            {
                if peer.silent_rounds >= self.config.spec.suspect_rounds() {
                    self.suspects.retain(|suspect| *suspect != node);
                    ctx.trace(QuorumEvent::PeerMarked { peer: node, is_down: false });
                }
                *peer = Peer { heartbeat, silent_rounds: 0 };
            }
        }
    }
}
