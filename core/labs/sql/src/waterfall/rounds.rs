//! Pairs the requests of a gateway's task with their replies.

use super::window::{Event, Window, sent, traced};
use super::{Span, SpanKind, replication};
use crate::event::StatementOutcome;
use crate::message::{CallId, ShardCall};
use crate::service::LogOutput;
use crate::{Message, SqlEvent, display};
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

struct Call<'s> {
    request: Request<'s>,
    first_send: &'s Event,
    /// The sending of the first reply that arrived.
    reply: Option<&'s Event>,
    /// The leader's event at which the request's log entry had been committed.
    applied: Option<(GroupId, &'s Event)>,
    end: Time,
}

/// Never empty.
pub(super) struct Round<'s>(Vec<Call<'s>>);

pub(super) fn of_task<'s>(
    window: &Window<'s>,
    outcome: &StatementOutcome,
    arrival: &Event,
    reply: Option<&Event>,
) -> Vec<Round<'s>> {
    let Some(task) = find_task(window, outcome, arrival, reply) else { return Vec::new() };
    let (mut calls, end) = (BTreeMap::new(), reply.map_or(window.end, |it| it.at));
    for (first_send, message) in window.messages() {
        for (id, request) in requests(message).into_iter().filter(|(id, _)| id.task == task) {
            calls.entry(id).or_insert(Call {
                request,
                first_send,
                reply: None,
                applied: None,
                end,
            });
        }
    }
    for event in window.events.iter().take_while(|it| it.at <= end) {
        record_progress(window, &mut calls, event);
    }
    let mut rounds = BTreeMap::<_, Vec<_>>::new();
    for (id, call) in calls {
        rounds.entry(id.round).or_default().push(call);
    }
    rounds.into_values().map(Round).collect()
}

/// Recognizes the task by its transaction, or else by the request that its arrival caused.
fn find_task(
    window: &Window<'_>,
    outcome: &StatementOutcome,
    arrival: &Event,
    reply: Option<&Event>,
) -> Option<u64> {
    let running = arrival.seq..reply.map_or(u32::MAX, |it| it.seq);
    let messages =
        || window.messages().filter(|(it, _)| it.node == arrival.node && running.contains(&it.seq));
    let in_transaction = messages().find(|(_, message)| {
        matches!(message, Message::Shard(_, call)
            if !call.is_stale_read() && Some(call.context.txn.id) == outcome.trace.txn)
    });
    let caused = messages().filter(|(event, _)| {
        let causes = window.ancestors(event);
        causes.take_while(|it| it.node == arrival.node).any(|it| it.seq == arrival.seq)
    });
    in_transaction.into_iter().chain(caused).find_map(|(_, it)| Some(requests(it).last()?.0.task))
}

/// A round's metadata call shares its ID with the first shard call, so it gets a slot of its own.
fn metadata_id(id: CallId) -> CallId {
    CallId { slot: u32::MAX, ..id }
}

fn requests(message: &Message) -> Vec<(CallId, Request<'_>)> {
    match message {
        Message::Shard(_, call) => [(call.id, Request::Shard(call))].into(),
        Message::Metadata(calls) => calls
            .iter()
            .filter_map(|it| Some((metadata_id(it.id), Request::Metadata(it.requests.last()?))))
            .collect(),
        _ => Vec::new(),
    }
}

fn record_progress<'s>(
    window: &Window<'s>,
    calls: &mut BTreeMap<CallId, Call<'s>>,
    event: &'s Event,
) {
    if let Some(SqlEvent::Sharding(ShardingEvent::Applied { group, result, .. })) = traced(event)
        && let ApplyResult::Service(LogOutput::Shard(applied)) = result
        && let Some(call) = calls.get_mut(&applied.call.id)
    {
        call.applied.get_or_insert((*group, event));
    }
    let mut answer = |id, applied| {
        if let Some(call) = calls.get_mut(&id)
            && let Some(delivery) = window.delivery(event).filter(|it| it.at <= call.end)
        {
            (call.reply, call.end) = (Some(event), delivery.at);
            call.applied = call.applied.or(applied);
        }
    };
    match sent(event) {
        Some(Message::ShardReply(reply)) => answer(reply.id, None),
        Some(Message::MetadataReplies(batch)) => {
            for (id, _) in &batch.replies {
                answer(metadata_id(*id), Some((CONTROLLER, event)));
            }
        }
        _ => {}
    }
}

impl Round<'_> {
    pub(super) fn first_send(&self) -> &Event {
        self.0[0].first_send
    }

    pub(super) fn end(&self) -> Time {
        self.0.iter().map(|it| it.end).max().unwrap_or_default()
    }

    pub(super) fn is_timestamp(&self) -> bool {
        use MetadataRequest::{Begin, Timestamp};
        matches!(self.0[0].request, Request::Metadata(Begin(_) | Timestamp))
    }

    pub(super) fn spans(&self, window: &Window<'_>) -> Vec<Span> {
        let (mut spans, end) = (Vec::new(), self.end());
        for call in &self.0 {
            let is_faster = call.end < end;
            let is_detail = is_faster && self.0.len() > MAX_OVERVIEW_REQUESTS;
            spans.push(Span { is_detail, ..call.span(window) });
            if let Some((group, applied)) = call.applied {
                let is_detail = is_faster || group == CONTROLLER;
                let children = replication::spans(window, group, call.first_send, applied);
                spans.extend(children.into_iter().map(|it| it.nested(is_detail)));
            }
        }
        spans
    }
}

impl Call<'_> {
    fn span(&self, window: &Window<'_>) -> Span {
        let (kind, action) = match self.request {
            Request::Shard(call) => describe_shard_call(call),
            Request::Metadata(MetadataRequest::Begin(_)) => {
                (SpanKind::Metadata, "get a start timestamp".into())
            }
            Request::Metadata(it) => (SpanKind::Metadata, display::metadata_request(it).into()),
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

fn describe_shard_call(call: &ShardCall) -> (SpanKind, String) {
    let (kind, action) = match (&call.request, display::request_kind(&call.request)) {
        (ShardRequest::AwaitLock(blockers), _) => {
            let clients: Vec<_> = blockers.iter().map(|it| &*it.client).collect();
            (SpanKind::Wait, format!("lock wait for {},", clients.join(" and ")))
        }
        (_, "commit") => (SpanKind::Commit, "commit".into()),
        (it, verb) if it.commits_in_one_phase() => (SpanKind::Commit, format!("{verb} and commit")),
        (_, verb) => (SpanKind::Shard, verb.into()),
    };
    (kind, format!("{action} s{}", call.shard.0))
}
