//! Each client's cached map and latest request. A client forgets a request once it is answered, so
//! the request is recovered from the recent trace.

use super::{MAX_SEARCHED_EVENTS, Scene, ShardMap, short_value};
use crate::Process;
use crate::configuration::ShardId;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::OpKind;
use shardlab_runtime::client::display::{format_operation, format_outcome};
use shardlab_runtime::client::{ClientEvent, Invocation, Op, Outcome};
use shardlab_runtime::lab::TraceEvent;
use shardlab_sim::SimEventKind;
use shardlab_storage::Item;
use shardlab_storage::{Key, Value};

/// The period over which the key line counts requests.
const LOAD_WINDOW: Duration = Duration::seconds(2);

/// A client, which has neither a map nor a request while it is down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClientCard {
    pub node: String,
    pub map: Option<ShardMap>,
    pub request: Option<LatestRequest>,
}

/// The request that a client began last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LatestRequest {
    pub text: String,
    /// The key's shard in the controller's latest map, which may differ from the client's.
    pub shard: u16,
    pub redirects: u64,
    /// The number of times that the client has retried the request.
    pub timeouts: u64,
    pub state: RequestState,
}

/// The outcome of a request so far.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum RequestState {
    Waiting,
    Answered { answer: String, latency: Duration },
    Failed(String),
}

/// A client's entry in the trace.
struct TracedEvent<'s> {
    node: NodeId,
    at: Time,
    event: &'s ClientEvent,
}

impl Scene<'_> {
    /// Formats an operation with any generated value replaced by its short form.
    pub(super) fn short_operation(&self, operation: &Op) -> String {
        if self.hides_values && operation.kind == OpKind::Put {
            return format!("put {}", operation.key.text());
        }
        let mut shortened = operation.clone();
        for value in shortened.value.iter_mut().chain(&mut shortened.expected) {
            if matches!(value, Value::Filler { .. }) {
                *value = Value::Text(short_value(value).into());
            }
        }
        format_operation(&shortened)
    }

    fn short_invocation(&self, invocation: &Invocation) -> String {
        self.short_operation(&Op {
            kind: invocation.kind,
            key: invocation.key.clone(),
            value: invocation.value.clone(),
            expected: invocation.expected.clone(),
        })
    }

    pub(super) fn short_item(&self, item: &Item) -> String {
        let key = item.key.text();
        if self.hides_values { key.into() } else { format!("{key} = {}", short_value(&item.value)) }
    }

    pub(super) fn short_outcome(&self, outcome: &Outcome) -> String {
        match outcome {
            Outcome::Found(_) if self.hides_values => "found".into(),
            Outcome::Found(item) => self.short_item(item),
            Outcome::Written(_) => "OK".into(),
            Outcome::Absent => "not found".into(),
            other => format_outcome(other),
        }
    }

    /// The recent events of this store's clients, newest first.
    fn client_events(&self) -> impl Iterator<Item = TracedEvent<'_>> {
        let trace = self.session.trace();
        let seqs = trace.recent(self.session.playback_run().event_count(), MAX_SEARCHED_EVENTS);
        seqs.rev().filter_map(move |seq| {
            let traced = trace.get(seq)?;
            let SimEventKind::Traced(TraceEvent::Client(event)) = &traced.kind else { return None };
            let (node, at) = (traced.node, traced.at);
            self.view.cluster.contains(node).then_some(TracedEvent { node, at, event })
        })
    }

    /// The number of requests for each key that began within [`LOAD_WINDOW`].
    pub(super) fn recent_requests(&self) -> BTreeMap<&Key, u64> {
        let now = self.session.now();
        let mut counts = BTreeMap::new();
        for traced in self.client_events().take_while(|traced| now.since(traced.at) < LOAD_WINDOW) {
            if let ClientEvent::Invoked(invocation) = traced.event {
                *counts.entry(&invocation.key).or_default() += 1;
            }
        }
        counts
    }

    pub(super) fn client_card(&self, id: NodeId) -> ClientCard {
        let node = self.session.node_name(id);
        let Some(Process::Client(client)) = self.view.cluster.machine(id) else {
            return ClientCard { node, map: None, request: None };
        };
        // A request that a crash interrupted never completes, but nobody is waiting for it.
        let request = self.latest_request(id).filter(|request| {
            request.state != RequestState::Waiting || client.pending_batch_count() > 0
        });
        ClientCard { node, map: Some(self.shard_map(client.router().configuration())), request }
    }

    /// A client runs one request at a time, so all events after an invocation belong to it.
    fn latest_request(&self, client: NodeId) -> Option<LatestRequest> {
        let (mut redirects, mut timeouts, mut completion) = (0, 0, None);
        let mut events = self.client_events().filter(|traced| traced.node == client);
        let (invoked_at, invocation) = loop {
            let TracedEvent { at, event, .. } = events.next()?;
            match event {
                ClientEvent::Invoked(invocation) => break (at, invocation),
                ClientEvent::Completed { outcome, .. } => completion = Some((at, outcome)),
                ClientEvent::Redirected { .. } => redirects += 1,
                ClientEvent::Retried { .. } => timeouts += 1,
                ClientEvent::Rejected { .. } => {}
            }
        };
        let state = match completion {
            None => RequestState::Waiting,
            Some((_, outcome)) if outcome.is_failure(invocation.kind) => {
                RequestState::Failed(self.short_outcome(outcome))
            }
            Some((at, outcome)) => RequestState::Answered {
                answer: self.short_outcome(outcome),
                latency: at.since(invoked_at),
            },
        };
        let text = self.short_invocation(invocation);
        let shard = self.latest.shard(&invocation.key).0;
        Some(LatestRequest { text, shard, redirects, timeouts, state })
    }

    /// The latest request to `shard` with the sequence number `op`, or that number if it is not recent.
    pub(super) fn describe_recorded_request(&self, shard: ShardId, op: u32) -> String {
        let text = self.client_events().find_map(|traced| {
            let ClientEvent::Invoked(invocation) = traced.event else { return None };
            let is_match = invocation.op == op && self.latest.shard(&invocation.key) == shard;
            is_match.then(|| self.short_invocation(invocation))
        });
        text.unwrap_or_else(|| format!("request {op}"))
    }

    /// Names the key, and its acknowledged value if the write is recent.
    pub(super) fn describe_lost_write(&self, key: &Key) -> String {
        let write = self.client_events().find_map(|traced| match traced.event {
            ClientEvent::Completed { outcome: Outcome::Written(item), .. } if item.key == *key => {
                Some(format!("{} = {}", key.text(), short_value(&item.value)))
            }
            _ => None,
        });
        write.unwrap_or_else(|| key.text().into())
    }
}
