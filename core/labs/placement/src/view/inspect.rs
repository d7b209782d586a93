//! Node inspector content for the placement analyzer: a single diskless process that computes which
//! node would own each key.

use super::display::describe_report;
use crate::Process;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::machine::Machine;
use shardlab_runtime::lab::Field;

/// Label-value pairs for the node inspector.
#[must_use]
pub fn state_fields(process: &Process, _: &NodeTable) -> Vec<Field> {
    let mut lines = alloc::vec![Field::new("Keys", process.keys().len().to_string())];
    if let Some(report) = process.report() {
        lines.push(Field::new("Latest result", describe_report(report)));
    }
    lines
}

/// The analyzer has no disk to describe.
#[must_use]
pub fn describe_disk(
    _: &<Process as Machine>::Config,
    _: &<Process as Machine>::Durable,
) -> Option<String> {
    None
}
