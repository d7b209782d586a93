//! Enumerates the user data in messages and on disks.
//!
//! The checker passes a visitor to these functions, and receives the values together with the name
//! of their table where that is known. `texts` then takes each value apart.

use super::texts::{visit_delimited, visit_statement};
use crate::Message;
use crate::event::StatementResult;
use crate::service::{LogCommand, SqlService};
use shardlab_raft::{Durable, EntryData, EntryId, Index};
use shardlab_sharding::app::{ShardCommand, ShardsApp};
use shardlab_sharding::message::ShardingMessage;
use shardlab_sql::Value;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::metadata::{MetadataRequest, MetadataResponse};
use shardlab_sql::shard::ValueVisitor;

/// Visits the values in a message, and returns false if a part of it could not be read. Raft's
/// messages are left to `visit_disk`, since their receivers store them.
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
            let requests = calls.iter().flat_map(|call| &*call.requests);
            requests.for_each(|request| request.visit_values(visit));
        }
        Message::MetadataReplies(batch) => {
            for reply in batch.replies.iter().flat_map(|(_, replies)| replies) {
                if let Ok(MetadataResponse::Gossip { estimates, .. }) = &reply.response {
                    estimates.visit_values(visit);
                }
            }
        }
        _ => {}
    }
    true
}

/// The catalog that a message carries. Most messages repeat an old one, so `visit_message` skips
/// it.
pub(super) fn catalog_in(message: &Message) -> Option<&Catalog> {
    match message {
        Message::Result { outcome, .. } => outcome.catalog.as_deref(),
        Message::Metadata(calls) => {
            calls.iter().flat_map(|call| &*call.requests).find_map(|request| match request {
                MetadataRequest::CommitSchema { catalog, .. } => Some(&**catalog),
                _ => None,
            })
        }
        Message::MetadataReplies(batch) => {
            let (_, replies) = batch.replies.last()?;
            Some(&*replies.last()?.catalog)
        }
        _ => None,
    }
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
