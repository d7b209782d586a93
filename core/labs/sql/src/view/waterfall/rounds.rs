//! Pairs the requests of a gateway's task with their replies.
//!
//! The trace has only messages, of all clients at once. This module first finds the ID of the
//! statement's task, which every call carries along with its round. It then takes each call from
//! its first sending to the arrival of its first reply, so that retransmissions lengthen a call
//! instead of adding one. A call without a reply lasts until the statement ends.
//!
//! For example, a call that is sent at 10 ms, sent again at 60 ms and answered at 65 ms appears
//! once, and lasts 55 ms.

use super::window::{Event, MessageSend, Window, sent, traced};
use super::{Span, SpanKind, replication};
use crate::system::event::StatementOutcome;
use crate::system::message::{CallId, ShardCall};
use crate::system::service::LogOutput;
use crate::view::display;
use crate::{Message, SqlEvent};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_raft::host::GroupId;
use shardlab_sharding::app::ApplyResult;
use shardlab_sharding::configuration::CONTROLLER;
use shardlab_sharding::message::ShardingEvent;
use shardlab_sql::metadata::MetadataRequest;
use shardlab_sql::shard::ShardRequest;

/// The overview of a larger round shows only its slowest request.
const MAX_OVERVIEW_REQUESTS: usize = 8;

#[derive(Clone, Copy)]
enum Request<'s> {
    Shard(&'s ShardCall),
    Metadata(&'s MetadataRequest),
}

/// One of the calls that a message carries.
struct SentCall<'s> {
    id: CallId,
    request: Request<'s>,
}

/// The course of one request.
struct Call<'s> {
    request: Request<'s>,
    first_send: &'s Event,
    /// The sending of the first reply that arrived.
    reply: Option<&'s Event>,
    /// `None` unless the request led to a log entry.
    applied: Option<Applied<'s>>,
    /// When the first reply arrived, or else when the statement ended.
    end: Time,
}

/// The leader's event by which a request's log entry had been committed in `group`.
#[derive(Clone, Copy)]
struct Applied<'s> {
    group: GroupId,
    event: &'s Event,
}

/// The calls that a task made in parallel.
pub(super) struct Round<'s> {
    /// Never empty.
    calls: Vec<Call<'s>>,
}

/// The rounds of the task that began with `arrival` and sent `reply`, in order.
pub(super) fn of_task<'s>(
    window: &Window<'s>,
    outcome: &StatementOutcome,
    arrival: &Event,
    reply: Option<&Event>,
) -> Vec<Round<'s>> {
    let Some(task) = find_task(window, outcome, arrival, reply) else { return Vec::new() };
    let end = reply.map_or(window.end, |reply| reply.at);
    let mut calls = BTreeMap::new();
    for MessageSend { event: first_send, message } in window.sends() {
        let own_calls = sent_calls(message).into_iter().filter(|call| call.id.task == task);
        for SentCall { id, request } in own_calls {
            calls.entry(id).or_insert(Call {
                request,
                first_send,
                reply: None,
                applied: None,
                end,
            });
        }
    }
    for event in window.events.iter().take_while(|event| event.at <= end) {
        record_progress(window, &mut calls, event);
    }
    let mut rounds = BTreeMap::<_, Vec<_>>::new();
    for (id, call) in calls {
        rounds.entry(id.round).or_default().push(call);
    }
    rounds.into_values().map(|calls| Round { calls }).collect()
}

/// Recognizes the task by its transaction, or else by the request that its arrival caused.
///
/// The transaction is the better clue, because metadata calls are batched with those of other
/// tasks. Of such a batch, the last call is the one that the arrival has just queued.
fn find_task(
    window: &Window<'_>,
    outcome: &StatementOutcome,
    arrival: &Event,
    reply: Option<&Event>,
) -> Option<u64> {
    let running = arrival.seq..reply.map_or(u32::MAX, |reply| reply.seq);
    let gateway_sends = || {
        window
            .sends()
            .filter(|send| send.event.node == arrival.node && running.contains(&send.event.seq))
    };
    let in_transaction = gateway_sends().find(|send| {
        matches!(send.message, Message::Shard(_, call)
            if !call.is_stale_read() && Some(call.context.txn.id) == outcome.trace.txn)
    });
    let caused_by_arrival = gateway_sends().filter(|send| {
        let mut local_causes =
            window.ancestors(send.event).take_while(|cause| cause.node == arrival.node);
        local_causes.any(|cause| cause.seq == arrival.seq)
    });
    let mut clues = in_transaction.into_iter().chain(caused_by_arrival);
    let call = clues.find_map(|send| sent_calls(send.message).pop())?;
    Some(call.id.task)
}

/// A round numbers both its metadata calls and its shard calls from 0, so the former are moved to
/// slots of their own. A call that replaces an outdated one stays distinct from it.
fn metadata_id(id: CallId) -> CallId {
    const FIRST_METADATA_SLOT: u32 = 1 << 31;
    CallId { slot: FIRST_METADATA_SLOT + id.slot, ..id }
}

/// The calls in a message. A metadata call is represented by its last request.
fn sent_calls(message: &Message) -> Vec<SentCall<'_>> {
    match message {
        Message::Shard(_, call) => [SentCall { id: call.id, request: Request::Shard(call) }].into(),
        Message::Metadata(calls) => calls
            .iter()
            .filter_map(|call| {
                let request = Request::Metadata(call.requests.last()?);
                Some(SentCall { id: metadata_id(call.id), request })
            })
            .collect(),
        _ => Vec::new(),
    }
}

/// Updates the call that `event` applies or answers, if any.
fn record_progress<'s>(
    window: &Window<'s>,
    calls: &mut BTreeMap<CallId, Call<'s>>,
    event: &'s Event,
) {
    if let Some(SqlEvent::Sharding(ShardingEvent::Applied { group, result, .. })) = traced(event)
        && let ApplyResult::Service(LogOutput::Shard(applied)) = result
        && let Some(call) = calls.get_mut(&applied.call.id)
    {
        call.applied.get_or_insert(Applied { group: *group, event });
    }
    // `end` shrinks with each reply, so that the one that arrives first wins.
    let mut answer = |id, applied| {
        if let Some(call) = calls.get_mut(&id)
            && let Some(delivery) =
                window.delivery(event).filter(|delivery| delivery.at <= call.end)
        {
            call.reply = Some(event);
            call.end = delivery.at;
            call.applied = call.applied.or(applied);
        }
    };
    match sent(event) {
        Some(Message::ShardReply(reply)) => answer(reply.id, /* applied */ None),
        Some(Message::MetadataReplies(batch)) => {
            // The metadata service replies only after committing, so the reply stands in for that
            // event.
            for answered in &batch.calls {
                answer(metadata_id(answered.id), Some(Applied { group: CONTROLLER, event }));
            }
        }
        _ => {}
    }
}

impl Round<'_> {
    pub(super) fn first_send(&self) -> &Event {
        self.calls[0].first_send
    }

    pub(super) fn end(&self) -> Time {
        self.calls.iter().map(|call| call.end).max().unwrap_or_default()
    }

    /// Whether the round only fetches a timestamp.
    pub(super) fn is_timestamp(&self) -> bool {
        use MetadataRequest::{Begin, Timestamp};
        matches!(self.calls[0].request, Request::Metadata(Begin(_) | Timestamp))
    }

    /// A span for each call, followed by those of its replication. Calls that finished before the
    /// round did are off the critical path.
    pub(super) fn spans(&self, window: &Window<'_>) -> Vec<Span> {
        let (mut spans, end) = (Vec::new(), self.end());
        for call in &self.calls {
            let is_faster = call.end < end;
            let is_detail = is_faster && self.calls.len() > MAX_OVERVIEW_REQUESTS;
            spans.push(Span { is_detail, ..call.span(window) });
            if let Some(Applied { group, event: applied }) = call.applied {
                let is_detail = is_faster || group == CONTROLLER;
                let children = replication::spans(window, group, call.first_send, applied);
                spans.extend(children.into_iter().map(|child| child.nested(is_detail)));
            }
        }
        spans
    }
}

impl Call<'_> {
    fn span(&self, window: &Window<'_>) -> Span {
        let (kind, action) = match self.request {
            Request::Shard(call) => (shard_call_kind(call), describe_shard_call(call)),
            Request::Metadata(MetadataRequest::Begin(_)) => {
                (SpanKind::Metadata, "get a start timestamp".into())
            }
            Request::Metadata(request) => {
                (SpanKind::Metadata, display::metadata_request(request).into())
            }
        };
        let (kind, mut label) = match (self.reply, self.request) {
            (None, _) => (SpanKind::Unanswered, format!("{action}: no reply")),
            (Some(_), Request::Metadata(_)) => (kind, action),
            (Some(reply), _) => (kind, format!("{action} on {}", window.name(reply.node))),
        };
        label[..1].make_ascii_uppercase();
        Span::new(kind, label, self.first_send.at, self.end)
    }
}

fn shard_call_kind(call: &ShardCall) -> SpanKind {
    let request = &call.request;
    if matches!(request, ShardRequest::AwaitLock(_)) {
        SpanKind::Wait
    } else if crate::system::message::request_kind(request) == "commit"
        || request.commits_in_one_phase()
    {
        SpanKind::Commit
    } else {
        SpanKind::Shard
    }
}

fn describe_shard_call(call: &ShardCall) -> String {
    let verb = crate::system::message::request_kind(&call.request);
    let action = match &call.request {
        ShardRequest::AwaitLock(blockers) => {
            let clients: Vec<_> = blockers.iter().map(|blocker| &*blocker.client).collect();
            format!("lock wait for {},", clients.join(" and "))
        }
        request if verb != "commit" && request.commits_in_one_phase() => {
            format!("{verb} and commit")
        }
        _ => verb.into(),
    };
    format!("{action} s{}", call.shard.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renewed_metadata_call_follows_the_outdated_one() {
        let id = |slot| CallId { slot, ..CallId::default() };
        assert!(id(1) < metadata_id(id(0)));
        assert!(metadata_id(id(0)) < metadata_id(id(1)));
    }
}
