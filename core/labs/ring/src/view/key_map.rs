//! Describes a cluster key by key, for the close-up.
//!
//! Owners come from the controller's map and copies from the ledger, so the picture can show a key
//! that is not, or not yet, where it belongs.

use crate::check::metrics::Migration;
use crate::system::map::placement_key;
use crate::view::inspect;
use crate::{Message, OwnershipMap, Process};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::{NodeId, Role};
use shardlab_placement_view::{
    Contact, KeyCopy, KeyMap, KeyRequest, MAX_SAMPLED_KEYS, NodeLoad, PlacedKey, Scheme,
    ring_tokens,
};
use shardlab_runtime::client::display::{format_operation, format_outcome};
use shardlab_runtime::client::{ClientEvent, Invocation, Op, OpKind, Outcome};
use shardlab_runtime::lab::{ClusterView, LabView, TraceEvent};
use shardlab_runtime::metric::ReplicaLedger;
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;
use shardlab_storage::{Key, Value};

const MAX_REQUESTS: usize = 20;
/// Bounds the search for requests, because an idle cluster traces nothing but heartbeats.
const MAX_LOOKBACK_EVENTS: u32 = 10_000;

/// The keys, their copies and the latest requests at the playhead.
#[must_use]
pub fn key_map(session: &Session, cluster: usize) -> Option<KeyMap> {
    let view: LabView<'_, Process> = session.lab_view(cluster)?;
    let state = session.cluster_state::<Process>(cluster)?;
    let cluster_map = inspect::current_cluster_map(view.cluster, state)?;
    let (ownership, ledger) = (&cluster_map.ownership, &view.metrics.common.ledger);
    let migration = &view.lab_metrics()?.latest_migration;
    let reader = Reader { cluster: view.cluster, ownership, ledger, migration };
    // The sample's stride skips whole buckets of the ledger's map, whose number is bounded, so this
    // stays cheap with a million keys.
    let sample = ledger.sample(MAX_SAMPLED_KEYS);
    let mut keys = Vec::from_iter(sample.iter().map(|held| reader.key(&held.key, &held.holders)));
    keys.sort_by(|left, right| left.name.cmp(&right.name));
    let next_tokens =
        cluster_map.next_ownership.iter().flat_map(|next| ring_tokens(next.placement()));
    Some(KeyMap {
        scheme: Scheme::new(ownership.placement(), &keys),
        strategy: ownership.strategy().keyword(),
        nodes: view.cluster.nodes().filter_map(|node| reader.storage_node(node)).collect(),
        keys,
        key_count: ledger.live_key_count(),
        lost_count: ledger.lost(),
        unavailable_count: ledger.unavailable(),
        replicas: ownership.owners_per_key(),
        // The tokens of joining nodes, which the next map has and the current one lacks.
        pending_tokens: next_tokens
            .filter(|token| ownership.member(token.owner).is_none())
            .collect(),
        requests: reader.latest_requests(session),
    })
}

/// The sources from which one cluster is described.
struct Reader<'w> {
    cluster: ClusterView<'w, Process>,
    ownership: &'w OwnershipMap,
    ledger: &'w ReplicaLedger,
    migration: &'w Migration,
}

impl Reader<'_> {
    fn storage_node(&self, id: NodeId) -> Option<NodeLoad> {
        let entry =
            self.cluster.node_table().get(id).filter(|entry| entry.role == Role::Storage)?;
        let incoming =
            self.migration.moved_copies.iter().filter(|(route, _)| route.destination == id);
        Some(NodeLoad {
            id,
            name: entry.short_name.to_string(),
            full_name: self.cluster.node_table().name(id),
            is_member: self.ownership.member(id).is_some(),
            copies: self.ledger.usage(id).keys,
            received: incoming.map(|(_, count)| count).sum(),
        })
    }

    fn key(&self, key: &Key, holders: &[NodeId]) -> PlacedKey {
        let copies = holders.iter().map(|&node| KeyCopy {
            node,
            source: self.migration.source_of(key, node),
            value: self.stored_text(key, node),
        });
        let owners = self.ownership.owners(key);
        PlacedKey {
            copies: copies.collect(),
            is_lost: self.ledger.is_lost(key),
            ..PlacedKey::new(self.ownership.placement(), placement_key(key), owners.as_slice())
        }
    }

    /// The value on the node's disk, if it is text. A generated value has no contents to show.
    fn stored_text(&self, key: &Key, node: NodeId) -> Option<String> {
        let item = self.cluster.durable(node)?.disk.items.get(key)?;
        matches!(item.value, Value::Text(_)).then(|| item.value.format())
    }

    /// Reads the trace backwards, so an outcome is seen before the request that it answers.
    fn latest_requests(&self, session: &Session) -> Vec<KeyRequest> {
        let trace = session.trace();
        let seqs = trace.recent(session.seq_after(session.now()), MAX_LOOKBACK_EVENTS);
        let events = seqs.rev().filter_map(|seq| trace.get(seq));
        let mut outcomes = BTreeMap::new();
        let mut routes = Routes::default();
        let mut requests = Vec::new();
        for event in events.filter(|event| self.cluster.contains(event.node)) {
            if let SimEventKind::Sent { to, message, .. } = &event.kind
                && let Some(message) = message.get::<Process>()
            {
                routes.record(event.node, *to, message);
            }
            let SimEventKind::Traced(TraceEvent::Client(traced)) = &event.kind else { continue };
            match traced {
                ClientEvent::Completed { op, outcome } => {
                    outcomes.insert((event.node, *op), outcome);
                }
                ClientEvent::Invoked(invocation) => {
                    let outcome = outcomes.remove(&(event.node, invocation.op));
                    let contacts = routes.take(event.node, invocation.op);
                    requests.push(self.request(event.node, invocation, outcome, contacts));
                }
                _ => {}
            }
            if requests.len() == MAX_REQUESTS {
                break;
            }
        }
        requests
    }

    fn request(
        &self,
        client: NodeId,
        invocation: &Invocation,
        outcome: Option<&Outcome>,
        contacts: Vec<Contact>,
    ) -> KeyRequest {
        let Invocation { kind, key, value, expected, .. } = invocation.clone();
        let value = value.filter(|value| matches!(value, Value::Text(_)));
        let client = self.cluster.node_table().get(client);
        KeyRequest {
            client: client.map_or_default(|entry| entry.short_name.to_string()),
            key: key.text().into(),
            owner: self.ownership.owners(&key).as_slice().first().copied(),
            is_write: !kind.is_read(),
            // The answer to a scan states the number of its keys.
            text: match kind {
                OpKind::Scan(_) => format!("scan from {}", key.text()),
                _ => format_operation(&Op { kind, key, value, expected }),
            },
            answer: outcome.map(answer),
            has_failed: matches!(outcome, Some(Outcome::Unknown | Outcome::Refused)),
            contacts,
        }
    }
}

/// Collects the nodes that each operation went to, from messages in reverse order of time.
#[derive(Default)]
struct Routes {
    /// By client and operation, newest first.
    contacts: BTreeMap<(NodeId, u32), Vec<Contact>>,
    /// The client, operation and node of each refusal whose request is yet to be seen.
    refusals: BTreeSet<(NodeId, u32, NodeId)>,
}

impl Routes {
    fn record(&mut self, sender: NodeId, receiver: NodeId, message: &Message) {
        let op = match message {
            Message::Get { op, .. } | Message::Scan { op, .. } => *op,
            Message::Put { id, .. } => id.op,
            Message::Rejected { op, .. } => {
                self.refusals.insert((receiver, *op, sender));
                return;
            }
            _ => return,
        };
        let has_refused = self.refusals.remove(&(sender, op, receiver));
        let contacts = self.contacts.entry((sender, op)).or_default();
        contacts.push(Contact { node: receiver, has_refused });
    }

    fn take(&mut self, client: NodeId, op: u32) -> Vec<Contact> {
        let mut contacts = self.contacts.remove(&(client, op)).unwrap_or_default();
        contacts.reverse();
        contacts
    }
}

fn answer(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Found(item) if matches!(item.value, Value::Filler { .. }) => "found".into(),
        Outcome::Found(item) => item.value.format(),
        Outcome::Absent => "not found".into(),
        Outcome::Written(_) => "done".into(),
        _ => format_outcome(outcome),
    }
}
