//! Finds the Raft appends and disk writes that committed a log entry.
//!
//! The trace does not list the entries of an append, so they are found by their causes. A leader
//! applies an entry because of a chain such as: its own step, an append to n2, n2's fsync, n2's
//! acknowledgement. Walking that chain back past the fsync leads to the step, and the step's
//! effects lead forward to the leader's fsync and to every follower, including those that were too
//! slow to matter. A write that was batched with an earlier request's is not attributed.

use super::window::{Event, Window, sent};
use super::{Span, SpanKind};
use crate::Message;
use alloc::format;
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;
use shardlab_sharding::message::ShardingMessage;
use shardlab_sim::SimEventKind;

/// The replication of the entry that was requested in the event `request` and committed by
/// `applied`.
pub(super) fn spans(
    window: &Window<'_>,
    group: GroupId,
    request: &Event,
    applied: &Event,
) -> Vec<Span> {
    // Walk back from the commit, skip everything up to and including the fsync that decided it, and
    // take the first event on the leader that is not the sending of the append.
    let causes = window.ancestors(applied).take_while(|cause| cause.seq > request.seq);
    let mut before_write = causes.skip_while(|cause| !is_write(cause)).skip(1);
    let leader_step =
        before_write.find(|cause| cause.node == applied.node && sent(cause).is_none());
    let Some(step) = leader_step else { return Vec::new() };
    let mut spans = Vec::from_iter(fsync(window, step));
    for append in window.effects(step).filter(|effect| is_raft_message(effect, group)) {
        spans.extend(follower_spans(window, append, applied));
    }
    spans
}

/// The round trip of one append, and the follower's fsync within it.
fn follower_spans(window: &Window<'_>, append: &Event, applied: &Event) -> Vec<Span> {
    let SimEventKind::Sent { to, .. } = append.kind else { return Vec::new() };
    let arrival = window.delivery(append);
    let write = arrival.and_then(|arrival| write_caused_by(window, arrival));
    let ack = write.and_then(|write| window.effects(write).find_map(|send| window.delivery(send)));
    // A majority was reached without a follower that acknowledged later, or never.
    let is_detail = ack.is_none_or(|ack| ack.seq > applied.seq);
    let remark = if is_detail { ", not awaited" } else { "" };
    let label = format!("Raft append to {}{remark}", window.name(to));
    let span = Span::new(SpanKind::Raft, label, append.at, ack.unwrap_or(applied).at);
    let fsync =
        arrival.and_then(|arrival| fsync(window, arrival)).map(|child| child.nested(is_detail));
    [Span { is_detail, ..span }].into_iter().chain(fsync).collect()
}

/// The disk write that `step` started, if any.
fn fsync(window: &Window<'_>, step: &Event) -> Option<Span> {
    let write = write_caused_by(window, step)?;
    let label = format!("fsync on {}", window.name(write.node));
    Some(Span::new(SpanKind::Fsync, label, step.at, write.at))
}

fn write_caused_by<'s>(window: &Window<'s>, step: &Event) -> Option<&'s Event> {
    window.effects(step).find(|effect| is_write(effect))
}

fn is_write(event: &Event) -> bool {
    matches!(event.kind, SimEventKind::WriteCompleted { .. })
}

fn is_raft_message(event: &Event, group: GroupId) -> bool {
    match sent(event) {
        Some(Message::Sharding(ShardingMessage::RaftSummary(summary))) => {
            summary.groups().contains(&group)
        }
        Some(Message::Sharding(ShardingMessage::Raft(batch))) => {
            batch.items.iter().any(|item| item.group == group)
        }
        _ => false,
    }
}
