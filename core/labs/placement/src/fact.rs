//! Node inspector content for the placement analyzer.

use super::Process;
use super::tell::finding_text;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::machine::Machine;

#[must_use]
pub fn rows(process: &Process, _: &NodeTable) -> Vec<(String, String)> {
    let line = |label: &str, value: String| (String::from(label), value);
    let mut lines = alloc::vec![line("Keys", process.keys().len().to_string())];
    if let Some(finding) = process.finding() {
        lines.push(line("Found last", finding_text(finding)));
    }
    lines
}

#[must_use]
pub fn on_disk(
    _: &<Process as Machine>::Config,
    _: &<Process as Machine>::Durable,
) -> Option<String> {
    None
}
