//! Enumerates the user data in messages.
//!
//! The checker passes a visitor to these functions, and receives the values together with the name
//! of their table where that is known. `texts` then takes each value apart.
//!
//! The parent module explains what the checker searches for.

use super::texts::{visit_delimited, visit_statement};
use crate::SentMessage;
use shardlab_sql::Value;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::metadata::{JobRequest, MetadataRequest, MetadataResponse, StepRequest};
use shardlab_sql::shard::ValueVisitor;

/// Visits the values in a message, and returns false if a part of it could not be read. Raft's
/// messages are left to `Disks`, since their receivers store them.
pub(super) fn visit_message(message: &SentMessage<'_>, visit: ValueVisitor<'_>) -> bool {
    match message {
        SentMessage::Statement { text, .. } => {
            return visit_statement(text, &mut |text| visit(None, &[Value::text(text)]));
        }
        SentMessage::Result { reply, error, .. } => {
            reply.iter().flat_map(|reply| &reply.rows).for_each(|row| visit(None, row));
            if let Some(error) = error {
                visit_delimited(&error.message, &mut |text| visit(None, &[Value::text(text)]));
            }
        }
        SentMessage::Part(payload) => payload.visit_values(visit),
        SentMessage::ShardRequest { request, .. } => request.visit_values(visit),
        SentMessage::ShardResponse(response) => response.visit_values(visit),
        SentMessage::Transfer(batch) => batch.visit_values(visit),
        SentMessage::MetadataRequests(requests) => {
            requests.iter().for_each(|request| request.visit_values(visit));
        }
        SentMessage::MetadataReplies { replies, .. } => {
            for reply in replies {
                if let Ok(MetadataResponse::Gossip { estimates, .. }) = &reply.response {
                    estimates.visit_values(visit);
                }
            }
        }
        SentMessage::Other => {}
    }
    true
}

/// The catalog that a message carries. Most messages repeat an old one, so `visit_message` skips
/// it.
pub(super) fn catalog_in<'a>(message: &SentMessage<'a>) -> Option<&'a Catalog> {
    match message {
        SentMessage::Result { catalog, .. } | SentMessage::MetadataReplies { catalog, .. } => {
            *catalog
        }
        SentMessage::MetadataRequests(requests) => {
            requests.iter().find_map(|request| match request {
                MetadataRequest::Job(JobRequest::Step(
                    _,
                    StepRequest::Checkpoint { catalog, .. },
                )) => catalog.as_deref(),
                _ => None,
            })
        }
        _ => None,
    }
}
