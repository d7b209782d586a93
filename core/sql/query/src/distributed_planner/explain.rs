//! The EXPLAIN tree.

use super::JoinStrategy;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

const MAX_INDENT_DEPTH: usize = 40;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExplainNode {
    /// If empty, the node is not printed and its children take its place.
    pub text: String,
    pub children: Vec<Self>,
    /// Index of the stage (a plan fragment that runs on the shards) that produces these rows.
    pub stage: Option<usize>,
    pub estimated_rows: u64,
    /// If the node shows a join alternative that the planner rejected, that alternative's strategy.
    pub rejected_strategy: Option<JoinStrategy>,
}

impl ExplainNode {
    /// Renders the tree as indented lines.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        self.write(0, &mut lines);
        lines
    }

    fn write(&self, depth: usize, lines: &mut Vec<String>) {
        let child_depth = if self.text.is_empty() { depth } else { depth + 1 };
        if !self.text.is_empty() {
            lines.push(format!("{}{}", "  ".repeat(depth.min(MAX_INDENT_DEPTH)), self.text));
        }
        self.children.iter().for_each(|it| it.write(child_depth, lines));
    }
}
