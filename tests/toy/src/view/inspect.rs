//! Node state of the toy token-passing lab, for the UI.

use crate::Process;
use crate::system::machine::{Config, TokenState};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_runtime::lab::Field;

fn describe_token(has_token: bool) -> String {
    String::from(if has_token { "holds the token" } else { "no token" })
}

/// Label-value pairs for the node inspector.
#[must_use]
pub fn state_fields(process: &Process, _: &NodeTable) -> Vec<Field> {
    Vec::from([Field::new("State", describe_token(process.has_token()))])
}

#[must_use]
pub fn describe_disk(_: &Config, state: &TokenState) -> Option<String> {
    Some(describe_token(state.has_token))
}
