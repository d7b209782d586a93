//! Enumerates the user data in messages and on disks.

use super::texts::{visit_delimited, visit_statement};
use crate::Message;
use crate::event::StatementResult;
use crate::service::{LogCommand, SqlService};
use shardlab_raft::{Durable, EntryData, EntryId, Index};
use shardlab_sharding::app::{ShardCommand, ShardsApp};
use shardlab_sharding::message::ShardingMessage;
use shardlab_sql::Value;
use shardlab_sql::metadata::MetadataRequest;
use shardlab_sql::shard::ValueVisitor;

/// Raft's messages are left to `visit_disk`, since their receivers store them. Returns false if a
/// part of the message could not be read.
pub(super) fn visit_message(message: &Message, visit: ValueVisitor<'_>) -> bool {
    match message {
        Message::Statement(request) => {
            return visit_statement(&request.text, &mut |text| visit(None, &[Value::text(text)]));
        }
        Message::Result { outcome, .. } => {
            let rows = outcome.result.reply().into_iter().flat_map(|reply| &reply.rows);
            rows.for_each(|row| visit(None, row));
            if let StatementResult::Error(error) = &outcome.result {
                visit_delimited(&error.message, &mut |text| visit(None, &[Value::text(text)]));
            }
        }
        Message::Part(_, payload) => payload.visit_values(visit),
        Message::Shard(_, call) => call.request.visit_values(visit),
        Message::ShardReply(reply) => reply.response.visit_values(visit),
        Message::Sharding(ShardingMessage::Chunk(chunk)) => chunk.batch.visit_values(visit),
        Message::Metadata(calls) => {
            for request in calls.iter().flat_map(|it| &*it.requests) {
                if let MetadataRequest::Certify { writes, .. } = request {
                    for (table, row) in writes {
                        visit(Some(table), row.as_deref().unwrap_or_default());
                    }
                }
            }
        }
        _ => {}
    }
    true
}

/// Visits the entries after `seen`, or the snapshot and the whole log if that entry is gone.
pub(super) fn visit_disk(
    disk: &Durable<ShardsApp<SqlService>>,
    seen: Option<EntryId>,
    visit: ValueVisitor<'_>,
) {
    let seen = seen.filter(|it| disk.log.term(it.index) == Some(it.term));
    if let (None, Some(snapshot)) = (seen, &disk.snapshot) {
        let store = &snapshot.state.store;
        store.shards().for_each(|(_, it)| it.data.visit_values(visit));
        store.outgoing_shards().for_each(|it| it.data.visit_values(visit));
        store.incoming.values().for_each(|it| it.data.visit_values(visit));
    }
    for (_, entry) in disk.log.iter_from(Index(seen.unwrap_or(disk.log.base()).index.0 + 1)) {
        match &entry.data {
            EntryData::Command(ShardCommand::Service(LogCommand::Shard { call, .. })) => {
                call.request.visit_values(visit);
            }
            EntryData::Command(ShardCommand::Install(chunk)) => chunk.batch.visit_values(visit),
            _ => {}
        }
    }
}
