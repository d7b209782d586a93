//! The workload's recent messages to a cache and to the database, read from the trace.
//!
//! Retransmissions and messages within the database are left out, so that each request and each
//! reply is one arrow of a sequence diagram.

use crate::parts::{Payload, Tally};
use crate::system::event::StatementResult;
use crate::{Message, Process};
use alloc::borrow::ToOwned;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId};
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;
use shardlab_sql::{Dialect, Value};

const HISTORY: Duration = Duration::millis(5_000);
const MAX_SCANNED_EVENTS: u32 = 10_000;
const MAX_LABEL_CHARS: usize = 24;

/// The machine with which the clients exchange a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peer {
    Cache,
    Database,
}

/// A message between the clients and one machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrow {
    pub peer: Peer,
    pub is_reply: bool,
    /// Whether the message belongs to a write, and not to a read.
    pub is_write: bool,
    /// Such as `set 10`. The first word is also the name of the arrow's highlight.
    pub label: String,
}

/// The recent messages of one cluster.
#[derive(Clone, Default, Debug, PartialEq, Eq)]
pub struct Conversation {
    /// Oldest first.
    pub arrived: Vec<Arrow>,
    /// By the sequence number of the send event.
    pub in_flight: BTreeMap<u32, Arrow>,
    /// The send events of the messages between a gateway and a shard, which have no arrow.
    internal: Vec<u32>,
}

/// Identifies a statement, which its retransmissions and its result repeat.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct StatementId {
    client: NodeId,
    connection: u32,
    seq: u64,
}

impl Conversation {
    #[must_use]
    pub fn recent(session: &Session, cluster: usize) -> Self {
        let seqs = session.seqs_of_last(HISTORY, MAX_SCANNED_EVENTS);
        let nodes = session.cluster_nodes::<Process>(cluster);
        let events = session.trace().since(seqs.start).take(seqs.len());
        let mut conversation = Self::default();
        let mut statements = Statements::default();
        for event in events.filter(|event| nodes.contains(event.node)) {
            match &event.kind {
                SimEventKind::Sent { to, message, .. } => {
                    let arrow = match message.get::<Process>() {
                        Some(Message::Part(_, payload)) => cache_arrow(&**payload),
                        Some(Message::Shard(..) | Message::ShardReply(_)) => {
                            conversation.internal.push(event.seq);
                            None
                        }
                        Some(other) => statements.arrow(other, event.node, *to),
                        None => None,
                    };
                    conversation.in_flight.extend(arrow.map(|arrow| (event.seq, arrow)));
                }
                SimEventKind::Delivered { .. } => {
                    conversation.arrived.extend(conversation.in_flight.remove(&event.cause));
                }
                SimEventKind::Lost { .. } => {
                    conversation.in_flight.remove(&event.cause);
                }
                _ => {}
            }
        }
        conversation
    }

    /// The words for a task's list of messages, by the sequence number of the send event.
    #[must_use]
    pub fn labels(&self) -> BTreeMap<u32, String> {
        let arrows = self.in_flight.iter().map(|(send_seq, arrow)| (*send_seq, &*arrow.label));
        let internal = self.internal.iter().map(|send_seq| (*send_seq, "inside the database"));
        arrows.chain(internal).map(|(send_seq, label)| (send_seq, label.to_owned())).collect()
    }
}

/// The workload's statements so far, each with its arrow until it is answered.
#[derive(Default)]
struct Statements(BTreeMap<StatementId, Option<Arrow>>);

impl Statements {
    /// The arrow for the first copy of a statement or of its result.
    fn arrow(&mut self, message: &Message, from: NodeId, to: NodeId) -> Option<Arrow> {
        match message {
            Message::Statement(request) if !request.is_scripted => {
                let id =
                    StatementId { client: from, connection: request.connection, seq: request.seq };
                if self.0.contains_key(&id) {
                    return None;
                }
                let label = request.text.split_whitespace().next()?.to_lowercase();
                let is_write = label != "select";
                let arrow = Arrow { peer: Peer::Database, is_reply: false, is_write, label };
                self.0.insert(id, Some(arrow.clone()));
                Some(arrow)
            }
            Message::Result { connection, seq, outcome } => {
                let id = StatementId { client: to, connection: *connection, seq: *seq };
                let request = self.0.get_mut(&id)?.take()?;
                let label = match &outcome.result {
                    StatementResult::Done(_) if request.is_write => "done".to_owned(),
                    StatementResult::Done(reply) => {
                        with_value("answer", reply.rows.last().and_then(|row| row.last()))
                    }
                    _ => "failed".to_owned(),
                };
                Some(Arrow { is_reply: true, label, ..request })
            }
            _ => None,
        }
    }
}

/// `None` for acknowledgements, and for the messages of other parts.
fn cache_arrow(payload: &dyn Payload) -> Option<Arrow> {
    let mut last_value = None;
    payload.visit_values(&mut |_, values| last_value = values.last().cloned());
    let label = match (payload.tally(), payload.kind()) {
        (Some(Tally::CacheHit), _) => with_value("hit", last_value.as_ref()),
        (Some(Tally::CacheMiss), _) => "miss".to_owned(),
        (Some(Tally::CacheWait), _) => "wait".to_owned(),
        (_, "cache get") => "get".to_owned(),
        (_, "cache set") => with_value("set", last_value.as_ref()),
        (_, "invalidate") => "delete".to_owned(),
        _ => return None,
    };
    let (is_reply, is_write) = (payload.tally().is_some(), payload.kind() == "invalidate");
    Some(Arrow { peer: Peer::Cache, is_reply, is_write, label })
}

fn with_value(verb: &str, value: Option<&Value>) -> String {
    let Some(value) = value else { return verb.to_owned() };
    format!("{verb} {}", value.to_text(Dialect::Postgres)).chars().take(MAX_LABEL_CHARS).collect()
}
