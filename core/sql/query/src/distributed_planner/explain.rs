//! The tree that EXPLAIN prints. The planner builds it alongside the physical plan, and the gateway
//! renders it as text or JSON, with measured counts if the statement is EXPLAIN ANALYZE.

use super::JoinStrategy;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Deeper nodes are not indented further, so that a deep plan's text does not grow quadratically.
const MAX_INDENT_DEPTH: usize = 40;

/// One line of EXPLAIN output, with the lines that are indented below it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExplainNode {
    /// If empty, the node is not printed and its children take its place.
    pub text: String,
    pub children: Vec<Self>,
    /// For a Gather node, the index of the stage whose rows it collects from the shards.
    pub stage: Option<usize>,
    /// The planner's estimate of that stage's rows; 0 for other nodes.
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
        self.children.iter().for_each(|child| child.write(child_depth, lines));
    }
}
