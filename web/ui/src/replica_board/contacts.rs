//! Finds each client's *contact*: the node that served, or is serving, its latest request.
//!
//! An answer often makes sense only if the reader knows who gave it, but its message is gone by the
//! time a lesson discusses it. The board therefore keeps a band between a client and its contact.
//! For example, if n3 redirects Ann to n1, her band leads first to n3, and then stays at n1.

use shardlab_runtime::client::display::LatestRequest;
use shardlab_sim::SimEventKind;

use super::{BoardContext, request_period};
use crate::player::session::NodeId;

const MAX_SCANNED_EVENTS: u32 = 2_000;

/// The last node with which `client` exchanged a message during its `latest` request. A band must
/// not cross a partition, so an attempt to reach the other side does not count, and a contact that
/// has been cut off since is not reported.
pub(super) fn contact(
    context: BoardContext<'_>,
    client: NodeId,
    latest: &LatestRequest,
) -> Option<NodeId> {
    let trace = context.session.trace();
    let seqs = trace.recent(context.session.seq_after(context.snapshot.now), MAX_SCANNED_EVENTS);
    let period = request_period(latest, context.snapshot.now.0);
    let is_reachable = |node: &NodeId| context.are_connected([client, *node]);
    let is_pending = latest.completed_at.is_none();
    let mut last_peer = None;
    for event in trace.since(seqs.start).take(seqs.len()) {
        if !(period.start..=period.end).contains(&event.at.0) {
            continue;
        }
        let is_own = event.node == client;
        match &event.kind {
            // Once the request is over, only the messages that arrived count.
            SimEventKind::Sent { to, .. } if is_own && is_pending && is_reachable(to) => {
                last_peer = Some(*to);
            }
            SimEventKind::Delivered { from } if is_own => last_peer = Some(*from),
            SimEventKind::Delivered { from } if *from == client => last_peer = Some(event.node),
            _ => {}
        }
    }
    last_peer.filter(is_reachable)
}

/// The time at which a node sent the answer that completed the `latest` request of `client`.
pub(super) fn answered_at(
    context: BoardContext<'_>,
    client: NodeId,
    latest: &LatestRequest,
) -> Option<u64> {
    let completed_at = latest.completed_at?;
    let trace = context.session.trace();
    let seqs = trace.recent(context.session.seq_after(context.snapshot.now), MAX_SCANNED_EVENTS);
    let delivery = trace.since(seqs.start).take(seqs.len()).find(|event| {
        let is_delivery = matches!(event.kind, SimEventKind::Delivered { .. });
        is_delivery && event.node == client && event.at.0 == completed_at
    })?;
    // Looking up a message that was sent long ago would cause a replay.
    let send = seqs.contains(&delivery.cause).then(|| trace.get(delivery.cause))??;
    Some(send.at.0)
}
