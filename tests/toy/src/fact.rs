//! Node state for the UI.

use super::Process;
use super::machine::{Config, Held};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;

fn shown(has: bool) -> String {
    String::from(if has { "the token" } else { "nothing" })
}

/// Label-value pairs for the node inspector.
#[must_use]
pub fn rows(process: &Process, _: &NodeTable) -> Vec<(String, String)> {
    Vec::from([(String::from("Has"), shown(process.has_token()))])
}

#[must_use]
pub fn on_disk(_: &Config, held: &Held) -> Option<String> {
    Some(shown(held.has))
}
