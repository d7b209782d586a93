//! Labels for values, requests and messages that are short enough to draw, and free of jargon.

use super::Nodes;
use crate::Message;
use crate::system::message::ReplicationReason;
use crate::system::record::{Cells, Record};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::number::pluralize;
use shardlab_storage::{Key, Value};

/// The node's name without the prefix of its cluster.
pub(super) fn name(nodes: Nodes<'_>, node: NodeId) -> String {
    nodes.node_table().name(node).rsplit('.').next().unwrap_or_default().into()
}

/// A tombstone is called by its name, because replicas store and repair it like any other value.
pub(super) fn value(value: &Value) -> String {
    match value {
        Value::Tombstone => "tombstone".into(),
        Value::Text(_) | Value::Filler { .. } => value.short_label(),
    }
}

/// Concurrent values side by side, such as `1 and 2`.
pub(super) fn siblings(cells: &Cells) -> String {
    let values: Vec<_> = cells.iter().map(|cell| value(&cell.value)).collect();
    if values.is_empty() { "no value".into() } else { values.join(" and ") }
}

fn assignment(record: &Record) -> String {
    format!("{} = {}", record.key.text(), siblings(&record.cells))
}

pub(super) fn hint(nodes: Nodes<'_>, target: NodeId, record: &Record) -> String {
    format!("hint for {}: {}", name(nodes, target), assignment(record))
}

pub(super) fn request(key: &Key, written: Option<&Value>) -> String {
    match written {
        None => format!("read {}", key.text()),
        Some(Value::Tombstone) => format!("delete {}", key.text()),
        Some(written) => format!("write {} = {}", key.text(), value(written)),
    }
}

/// The label of a message in flight. Gossip is so frequent that its label is empty.
pub(super) fn message(message: &Message, nodes: Nodes<'_>) -> String {
    match message {
        Message::Get { key, .. } | Message::Read { key, .. } => request(key, None),
        Message::Put(put) => request(&put.key, Some(&put.cell.value)),
        Message::GetReply { cells, .. } => siblings(cells),
        Message::ReadReply { cells, .. } => format!("I have {}", siblings(cells)),
        Message::PutReply { .. } => "done".into(),
        Message::Failed { .. } => "no quorum".into(),
        Message::Replicate { record, reason, hint_target, .. } => match reason {
            ReplicationReason::Hint => hint(nodes, *hint_target, record),
            ReplicationReason::Repair => format!("repair:\n{}", assignment(record)),
            ReplicationReason::Handoff => format!("you missed\n{}", assignment(record)),
            _ => assignment(record),
        },
        Message::ReplicateAck { .. } => "stored".into(),
        Message::CompareTree { .. } => "my hash tree".into(),
        Message::TreeDiff(page) => match &page.records[..] {
            [only] => assignment(only),
            _ => format!("we differ in {}", pluralize(page.leaves.len(), "range")),
        },
        Message::MissingRecords { records } => match &records[..] {
            [only] => format!("I have {}", assignment(only)),
            all => pluralize(all.len(), "key"),
        },
        Message::Gossip { .. } => String::new(),
        other => other.kind().into(),
    }
}
