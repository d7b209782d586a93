//! The state of a program's node, for the page.

use crate::Process;
use crate::system::config::{Config, ProgramRole};
use crate::system::disk::Durable;
use crate::system::inspection::{MAX_FIELDS, MAX_LABEL_CHARS};
use crate::system::protocol::sanitize;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::Field;

const MAX_DISK_CHARS: usize = 300;

/// Label-value pairs for the node inspector. The variables of a client belong to the test, and
/// would only distract from the program under test.
pub(crate) fn state_fields(process: &Process, _: &NodeTable) -> Vec<Field> {
    if process.config().member.role == ProgramRole::Client {
        return Vec::new();
    }
    let raft = process.replica().map(|replica| Field::new("Raft", replica.describe()));
    raft.into_iter().chain(process.inspect().fields.iter().cloned()).collect()
}

pub(crate) fn describe_disk(_: &Rc<Config>, durable: &Durable) -> Option<String> {
    let count = durable.keys.iter().len();
    let first_keys = durable.keys.iter().take(MAX_FIELDS);
    let entries: Vec<String> = first_keys
        .map(|(key, value)| {
            format!("{} = {}", sanitize(key, MAX_LABEL_CHARS), sanitize(value, MAX_LABEL_CHARS))
        })
        .collect();
    let text = format!("{}: {}", pluralize(count, "key"), entries.join(", "));
    (count > 0).then(|| sanitize(&text, MAX_DISK_CHARS))
}
