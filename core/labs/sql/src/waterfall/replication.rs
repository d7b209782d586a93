//! The Raft appends and disk writes that committed a log entry.

use super::window::{Event, Window, sent};
use super::{Span, SpanKind};
use crate::Message;
use alloc::format;
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;
use shardlab_sharding::message::ShardingMessage;
use shardlab_sim::SimEventKind;

/// Follows the causes of `applied` back through a disk write to the leader's step that began the
/// replication, and from there forward to each replica. The trace does not list the entries of an
/// append, so a write that was batched with an earlier request's is not attributed.
pub(super) fn spans(
    window: &Window<'_>,
    group: GroupId,
    request: &Event,
    applied: &Event,
) -> Vec<Span> {
    let causes = window.ancestors(applied).take_while(|it| it.seq > request.seq);
    let mut before_write = causes.skip_while(|it| !is_write(it)).skip(1);
    let Some(step) = before_write.find(|it| it.node == applied.node && sent(it).is_none()) else {
        return Vec::new();
    };
    let mut spans = Vec::from_iter(fsync(window, step));
    for append in window.effects(step).filter(|it| is_raft_message(it, group)) {
        spans.extend(follower_spans(window, append, applied));
    }
    spans
}

fn follower_spans(window: &Window<'_>, append: &Event, applied: &Event) -> Vec<Span> {
    let SimEventKind::Sent { to, .. } = append.kind else { return Vec::new() };
    let arrival = window.delivery(append);
    let write = arrival.and_then(|it| window.effects(it).find(|it| is_write(it)));
    let ack = write.and_then(|it| window.effects(it).find_map(|it| window.delivery(it)));
    let is_detail = ack.is_none_or(|it| it.seq > applied.seq);
    let remark = if is_detail { ", not awaited" } else { "" };
    let label = format!("Raft append to {}{remark}", window.name(to));
    let span = Span::new(SpanKind::Raft, label, append.at, ack.unwrap_or(applied).at);
    let fsync = arrival.and_then(|it| fsync(window, it)).map(|it| it.nested(is_detail));
    [Span { is_detail, ..span }].into_iter().chain(fsync).collect()
}

fn fsync(window: &Window<'_>, step: &Event) -> Option<Span> {
    let write = window.effects(step).find(|it| is_write(it))?;
    let label = format!("fsync on {}", window.name(write.node));
    Some(Span::new(SpanKind::Fsync, label, step.at, write.at))
}

fn is_write(event: &Event) -> bool {
    matches!(event.kind, SimEventKind::WriteCompleted { .. })
}

fn is_raft_message(event: &Event, group: GroupId) -> bool {
    match sent(event) {
        Some(Message::Sharding(ShardingMessage::RaftSummary(it))) => it.groups().contains(&group),
        Some(Message::Sharding(ShardingMessage::Raft(it))) => {
            it.items.iter().any(|it| it.0 == group)
        }
        _ => false,
    }
}
