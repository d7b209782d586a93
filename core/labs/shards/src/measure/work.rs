//! Attributes operations and CPU time to keys. A message's time is divided evenly among its
//! entries.

use super::{Measures, in_ledger};
use crate::configuration::ShardId;
use crate::copy::Piece;
use crate::{Command, Message};
use alloc::vec::Vec;
use shardlab_base::{Span, Time};
use shardlab_raft::host::{GroupId, Item};
use shardlab_raft::{Body, What};
use shardlab_runtime::client::Outcome;
use shardlab_runtime::metric::Common;
use shardlab_storage::Key;

/// One element per unit of work; `None` for an entry without a key.
fn keys(message: &Message) -> Vec<Option<&Key>> {
    fn of(piece: &Piece) -> impl Iterator<Item = Option<&Key>> {
        piece.items.iter().map(|item| Some(&item.key))
    }
    let mut keys = Vec::new();
    match message {
        Message::Call(_, call) => keys.push(Some(&call.what.key)),
        Message::Forward(it) => keys.push(Some(&it.call.what.key)),
        Message::Fetch { key, .. } => keys.push(Some(key)),
        Message::Piece(piece) => keys.extend(of(piece)),
        Message::Groups(envelope) => {
            for (_, item) in envelope.items.iter() {
                let Item::Raft(message) = item else { continue };
                let Body::Append { entries, .. } = &message.body else { continue };
                keys.extend(entries.iter().map(|entry| match &entry.what {
                    What::Command(Command::Call(call)) => Some(&call.what.key),
                    What::Command(Command::Install(piece)) => of(piece).next().flatten(),
                    _ => None,
                }));
            }
        }
        _ => {}
    }
    keys
}

impl Measures {
    pub(super) fn did(
        &mut self,
        (group, shard): (GroupId, ShardId),
        outcome: &Outcome,
        at: Time,
        common: &mut Common,
    ) {
        let written = if let Outcome::Written(item) = outcome { Some(item) } else { None };
        let bytes = match outcome {
            Outcome::Written(item) | Outcome::Found(item) => item.bytes(),
            Outcome::Rows(rows) => rows.bytes(),
            _ => 0,
        };
        match outcome {
            // Divide the bytes among the scanned shards.
            Outcome::Rows(rows) => {
                for part in &rows.parts {
                    self.heat.count(
                        at,
                        ShardId(*part as u16),
                        false,
                        bytes / rows.parts.len() as u64,
                    );
                }
            }
            _ => self.heat.count(at, shard, written.is_some(), bytes),
        }
        self.asked(shard, outcome, at);
        if let Some(item) = written {
            self.written(&item.key, at);
            common.ledger.hold(in_ledger(group), item, at);
        }
    }

    pub fn worked(&mut self, message: &Message, took: Span, at: Time) {
        let (keys, mut rest) = (keys(message), took.0);
        for (left, key) in (1..=keys.len() as u64).rev().zip(keys) {
            let part = Span(rest / left);
            rest -= part.0;
            let Some((key, last)) = key.zip(self.last()) else {
                self.overhead.0 += part.0;
                continue;
            };
            let (shard, by_range) = (last.shard(key), last.regions.is_some());
            self.heat.worked(at, shard, part);
            if by_range {
                self.keys.worked(at, key.text().into(), part);
            }
        }
        self.overhead.0 += rest;
    }
}
