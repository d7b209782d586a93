//! Describes the cluster's events, messages and disks to the observers of parts.
//!
//! The parts' crate cannot name this lab's types, so each function here converts one of them to a
//! borrowed description that the observers understand. `metrics` calls them for every event and
//! message.
//!
//! Observers find a row's values by their positions in the latest catalog. A shard installs that
//! catalog a little later than the controllers, however, and may meanwhile commit a row that still
//! has a dropped column. Committed changes are therefore converted to the latest columns here.

use crate::parts::limits::pool::QueuedTask;
use crate::parts::{
    AppliedRequest, DiskVisitor, Disks, LogId, LogPositions, Observation, Observers, SentMessage,
};
use crate::system::event::StatementResult;
use crate::system::service::{AppliedCall, LogCommand, LogOutput, SqlService};
use crate::{Message, Process, SqlEvent};
use alloc::borrow::Cow;
use shardlab_raft::{Durable, EntryData, EntryId, Index, IndexedEntry};
use shardlab_runtime::lab::{ClusterView, EventMeta};
use shardlab_sharding::app::{ApplyResult, ShardCommand, ShardsApp};
use shardlab_sharding::message::{ShardingEvent, ShardingMessage};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::shard::{Effects, ValueVisitor};

/// Shows a trace event to the observers.
pub(crate) fn report_event(observers: &mut Observers, meta: EventMeta, event: &SqlEvent) {
    let observation = match event {
        SqlEvent::Deployed(deployment) => return observers.on_deployed(meta, deployment),
        SqlEvent::Part(part, event) => return observers.on_part_event(meta, *part, event),
        SqlEvent::PartError(alert) => {
            if let Some(part) = &alert.refused_part {
                observers.on_refused(part, &alert.text);
            }
            return observers.on_alert(meta, &alert.text);
        }
        SqlEvent::Sharding(ShardingEvent::Applied {
            result: ApplyResult::Service(LogOutput::Shard(applied)),
            ..
        }) => Observation::Applied(applied_request(applied)),
        SqlEvent::Workload(event) => Observation::Workload(event),
        SqlEvent::Acknowledged(trace) => Observation::Acknowledged(trace),
        SqlEvent::Completed(outcome) if outcome.result.reply().is_some() => {
            Observation::ScriptSucceeded(&outcome.trace)
        }
        _ => Observation::Other,
    };
    observers.on_event(meta, observation);
}

/// Reports the commit or the new catalog that results from the first application of a log entry.
pub(crate) fn report_output(observers: &mut Observers, meta: EventMeta, output: &LogOutput) {
    match output {
        LogOutput::Shard(applied) => {
            let effects = with_latest_columns(&applied.effects, observers.catalog());
            observers.report_commit(
                meta,
                AppliedRequest { effects: &effects, ..applied_request(applied) },
            );
        }
        LogOutput::Metadata(metadata) => observers.report_metadata(meta, metadata),
        LogOutput::Maintained { .. } => {}
    }
}

fn with_latest_columns<'e>(effects: &'e Effects, catalog: &Catalog) -> Cow<'e, Effects> {
    let mut converted = Cow::Borrowed(effects);
    for (position, change) in effects.changes.iter().enumerate() {
        if let Some(table) = catalog.tables.get(&*change.table)
            && let Cow::Owned(upgraded) = change.upgraded(table)
        {
            converted.to_mut().changes[position] = upgraded.into();
        }
    }
    converted
}

fn applied_request(applied: &AppliedCall) -> AppliedRequest<'_> {
    AppliedRequest {
        shard: applied.call.shard.index(),
        context: &applied.call.context,
        request: &applied.call.request,
        response: &applied.response,
        effects: &applied.effects,
    }
}

/// The contents of a message, for observers that check which data leaves a node.
pub(crate) fn sent_message(message: &Message) -> SentMessage<'_> {
    match message {
        Message::Statement(request) => {
            SentMessage::Statement { client: &request.client, text: &request.text }
        }
        Message::Result { outcome, .. } => SentMessage::Result {
            client: &outcome.client,
            text: &outcome.text,
            reply: outcome.result.reply(),
            error: match &outcome.result {
                StatementResult::Error(error) => Some(error),
                _ => None,
            },
            catalog: outcome.catalog.as_deref(),
        },
        Message::Part(_, payload) => SentMessage::Part(&**payload),
        Message::Shard(_, call) => {
            SentMessage::ShardRequest { context: &call.context, request: &call.request }
        }
        Message::ShardReply(reply) => SentMessage::ShardResponse(&reply.response),
        Message::Sharding(ShardingMessage::Chunk(chunk)) => SentMessage::Transfer(&chunk.batch),
        Message::Metadata(calls) => {
            SentMessage::MetadataRequests(calls.iter().flat_map(|call| &*call.requests).collect())
        }
        Message::MetadataReplies(batch) => {
            let last = batch.calls.last().and_then(|call| call.replies.last());
            SentMessage::MetadataReplies {
                replies: batch.replies().collect(),
                catalog: last.map(|reply| &*reply.catalog),
            }
        }
        _ => SentMessage::Other,
    }
}

/// The tasks that wait for a pooled connection on any gateway.
pub(crate) fn queued_tasks(cluster: &ClusterView<'_, Process>) -> impl Iterator<Item = QueuedTask> {
    let queues = cluster.nodes().filter_map(|node| {
        let Process::Gateway(gateway) = cluster.machine(node)? else { return None };
        Some(gateway.pools()?.queued_tasks(node))
    });
    queues.flatten()
}

/// The Raft logs and snapshots of a cluster's servers.
pub(crate) struct ServerDisks<'a, 'w> {
    pub(crate) cluster: &'a ClusterView<'w, Process>,
}

impl Disks for ServerDisks<'_, '_> {
    /// Visits the values that have reached any disk since the call that last updated `positions`.
    /// A value that was both written and removed since then is missed.
    fn visit_new_values(&self, positions: &mut LogPositions, visit: DiskVisitor<'_>) {
        for node in self.cluster.nodes() {
            for (group, storage) in
                self.cluster.durable(node).into_iter().flat_map(|disk| &disk.groups)
            {
                let last = storage.disk.log.last();
                let seen = positions.insert(LogId { node, group: *group }, last);
                if seen != Some(last) {
                    visit_disk(&storage.disk, seen, &mut |table, values| {
                        visit(node, table, values);
                    });
                }
            }
        }
    }
}

/// Visits the entries after `seen`, or the snapshot and the whole log if that entry is gone.
fn visit_disk(
    disk: &Durable<ShardsApp<SqlService>>,
    seen: Option<EntryId>,
    visit: ValueVisitor<'_>,
) {
    let seen = seen.filter(|entry| disk.log.term(entry.index) == Some(entry.term));
    if let (None, Some(snapshot)) = (seen, &disk.snapshot) {
        let store = &snapshot.state.store;
        store.shards().for_each(|(_, shard)| shard.data.visit_values(visit));
        store.outgoing_shards().for_each(|outgoing| outgoing.data.visit_values(visit));
        store.incoming.values().for_each(|incoming| incoming.data.visit_values(visit));
    }
    let last_skipped = seen.unwrap_or(disk.log.base());
    for IndexedEntry { entry, .. } in disk.log.iter_from(Index(last_skipped.index.0 + 1)) {
        match &entry.data {
            EntryData::Command(ShardCommand::Service(LogCommand::Shard { call, .. })) => {
                call.request.visit_values(visit);
            }
            EntryData::Command(ShardCommand::Install(chunk)) => chunk.batch.visit_values(visit),
            _ => {}
        }
    }
}
