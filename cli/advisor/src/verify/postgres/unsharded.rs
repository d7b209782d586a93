//! Plans the user's original statements on a database without shards, which tells the effects of
//! sharding from those of the statement itself.
//!
//! If the coordinator rejects a statement, sharding is the cause only if this database can plan it.
//!
//! If no shard has seen a table that a statement reads, the coordinator has left the table out of
//! its plan. That is right for `WHERE id = 1 AND id = 2`, but it also happens to `WHERE id = 1` if
//! the export lacks the partition for that key. The coordinator's own plan looks the same in both
//! cases. The plan without shards, however, does without the table only in the first.

use super::Deployment;
use crate::Result;
use crate::verify::Experiment;
use crate::verify::call::PlannedCall;
use postgres::types::{FromSql, Type};
use serde_json::Value;
use shardlab_advisor::export::fragment::logged_statement;
use shardlab_advisor::input::instantiate;
use std::collections::BTreeSet;
use std::error::Error;

impl Deployment {
    /// Lets the unsharded database find the same contradictions as the coordinator. By default, the
    /// planner looks for most of them only in partitions.
    pub(super) fn prepare_unsharded_planner(&mut self) -> Result<()> {
        Ok(self.unsharded.client.batch_execute("SET constraint_exclusion = on")?)
    }

    /// The names of the tables that the plan of a call's original statement may use. Returns `None`
    /// if the unsharded database cannot plan it.
    pub(super) fn tables_in_unsharded_plan(
        &mut self,
        experiment: &Experiment<'_>,
        call: &PlannedCall<'_>,
    ) -> Option<BTreeSet<String>> {
        let template = &experiment.advisor.input.workload.templates[call.statement.template];
        let sql = logged_statement(&instantiate(&template.sql, &call.statement.arguments)).ok()?;
        let row = self.unsharded.client.query_one(&format!("EXPLAIN (FORMAT JSON) {sql}"), &[]);
        let Json(explained) = row.ok()?.try_get(0).ok()?;
        let mut names = BTreeSet::new();
        collect_tables(explained.pointer("/0/Plan")?, &mut names);
        Some(names)
    }
}

/// Adds the tables that a node of a plan and its inputs may use. A plan can still have scans
/// beneath a filter that is known to be false, but never runs them.
fn collect_tables(node: &Value, names: &mut BTreeSet<String>) {
    if node["One-Time Filter"] == "false" {
        return;
    }
    names.extend(node["Relation Name"].as_str().map(String::from));
    for input in node["Plans"].as_array().into_iter().flatten() {
        collect_tables(input, names);
    }
}

/// A value of PostgreSQL's type `json`.
struct Json(Value);

impl FromSql<'_> for Json {
    fn from_sql(_: &Type, text: &[u8]) -> std::result::Result<Self, Box<dyn Error + Send + Sync>> {
        Ok(Self(serde_json::from_slice(text)?))
    }

    fn accepts(data_type: &Type) -> bool {
        *data_type == Type::JSON
    }
}
