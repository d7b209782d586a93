//! EXPLAIN output as text or JSON. The distributed planner builds the tree with its estimates. For
//! EXPLAIN ANALYZE, the query runs first, and this module adds the rows that each shard actually
//! returned for each stage.

use super::read::QueryExecution;
use crate::gateway::{Reply, Traffic};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::number::pluralize;
use shardlab_sql_query::distributed_planner::ExplainNode;
use shardlab_sql_syntax::statement::ExplainOptions;
use shardlab_sql_value::{Row, Value};

/// The size of one shard's response for one stage (a subplan that runs on the shards).
#[derive(Clone, Copy, Debug)]
pub(crate) struct StageStats {
    pub(crate) stage: usize,
    pub(crate) shard: usize,
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
}

/// The totals that EXPLAIN ANALYZE has measured for a query.
#[derive(Clone, Copy)]
pub(crate) struct Measurements {
    pub(crate) result_rows: usize,
    pub(crate) traffic: Traffic,
}

impl QueryExecution {
    /// Renders the plan. `actual` is `None` without ANALYZE.
    pub(crate) fn explain_output(
        &self,
        explain: ExplainOptions,
        actual: Option<Measurements>,
    ) -> Reply {
        if explain.json {
            let actual_json = actual.map(|Measurements { result_rows, traffic }| {
                let Traffic { rounds, messages, rows, bytes, .. } = traffic;
                let traffic = format!(
                    r#""rounds":{rounds},"messages":{messages},"rows":{rows},"bytes":{bytes}"#
                );
                format!(r#","rows":{result_rows},"traffic":{{{traffic}}}"#)
            });
            let plan = self.nodes_to_json(&self.explain_tree().children);
            return explain_reply(vec![format!(
                r#"{{"plan":{plan}{}}}"#,
                actual_json.unwrap_or_default()
            )]);
        }
        let mut plan = self.explain_tree().clone();
        self.annotate(&mut plan);
        let mut lines = plan.lines();
        if let Some(Measurements { result_rows, traffic }) = actual {
            let rows = pluralize(result_rows, "row");
            lines.push(format!("Execution: {rows} returned; {}", traffic.summary()));
        }
        explain_reply(lines)
    }

    /// Sums a plan node's statistics per shard over all round trips to the shards. `None` if the
    /// node is not a stage or the query ran without ANALYZE.
    fn stats_for(&self, node: &ExplainNode) -> Option<Vec<StageStats>> {
        let stage = node.stage?;
        let mut sums: Vec<StageStats> = Vec::new();
        for stats in self.stage_stats.as_ref()?.iter().filter(|stats| stats.stage == stage) {
            match sums.iter_mut().find(|sum| sum.shard == stats.shard) {
                Some(sum) => {
                    sum.rows += stats.rows;
                    sum.bytes += stats.bytes;
                }
                None => sums.push(*stats),
            }
        }
        Some(sums)
    }

    /// Appends actual row counts to each stage's text.
    fn annotate(&self, node: &mut ExplainNode) {
        if let Some(shard_stats) = self.stats_for(node) {
            let rows: u64 = shard_stats.iter().map(|stats| stats.rows).sum();
            node.text += &format!("; actual: {}", pluralize(rows, "row"));
            for stats in shard_stats {
                node.text += &format!(", {} from s{}", stats.rows, stats.shard);
            }
        }
        node.children.iter_mut().for_each(|child| self.annotate(child));
    }

    fn nodes_to_json(&self, nodes: &[ExplainNode]) -> String {
        let shard = |StageStats { shard, rows, bytes, .. }: &StageStats| {
            format!(r#"{{"shard":"s{shard}","rows":{rows},"bytes":{bytes}}}"#)
        };
        let mut objects = Vec::new();
        for node in nodes {
            let mut object = String::from(r#"{"step":""#);
            for ch in node.text.chars() {
                match ch {
                    // JSON strings must escape quotes, backslashes and control characters.
                    '"' | '\\' | '\0'..' ' => object += &format!("\\u{:04x}", u32::from(ch)),
                    _ => object.push(ch),
                }
            }
            object.push('"');
            if let Some(shard_stats) = self.stats_for(node) {
                let shard_stats: Vec<String> = shard_stats.iter().map(shard).collect();
                object += &format!(r#","actual":[{}]"#, shard_stats.join(","));
            }
            objects.push(format!(r#"{object},"inputs":{}}}"#, self.nodes_to_json(&node.children)));
        }
        format!("[{}]", objects.join(","))
    }
}

/// Builds the result of EXPLAIN, with one row for each line.
fn explain_reply(lines: Vec<String>) -> Reply {
    let rows = lines.into_iter().map(|line| Row::from([Value::Text(line.into())])).collect();
    Reply { columns: vec!["plan".into()], rows, command_tag: "EXPLAIN".into(), ..Reply::default() }
}
