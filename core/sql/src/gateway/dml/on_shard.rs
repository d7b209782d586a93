//! `ON SHARD s0 statement`: maintenance of one shard, like shard targeting in Vitess.
//!
//! A query, UPDATE or DELETE is planned for that shard alone, and refused if it must read another.
//! Writes still go wherever consistency requires: to a row's new shard, to every copy of a
//! reference table, and to global indexes and the children of a foreign key.

use crate::gateway::SessionContext;
use crate::gateway::state::JobState;
use alloc::format;
use shardlab_sql_query::distributed_planner::{Stage, StageKind};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

fn unsupported<T>(message: &str) -> SqlResult<T> {
    Err(SqlError::new(SqlState::FeatureNotSupported, message))
}

impl SessionContext<'_> {
    pub(crate) fn plan_on_shard(&mut self, shard: usize, inner: &Statement) -> SqlResult<JobState> {
        if shard >= self.gateway.settings.shards {
            let message = format!("shard s{shard} does not exist");
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        }
        match inner {
            Statement::Query(_) | Statement::Update(_) | Statement::Delete(_) => {
                self.plan_shard_rows(shard, inner)
            }
            // The parser admits any statement that begins with ALTER.
            _ => Err(SqlError::new(
                SqlState::FeatureNotSupported,
                "a schema change cannot run ON SHARD",
            )
            .hint("omit ON SHARD; adding or dropping a column changes only metadata")),
        }
    }

    /// Plans a query, UPDATE or DELETE that may read only `shard`.
    fn plan_shard_rows(&mut self, shard: usize, statement: &Statement) -> SqlResult<JobState> {
        self.target_shard = Some(shard);
        let planned = self.plan_statement(statement);
        self.target_shard = None;
        let leaves_shard = |stage: &Stage| match &stage.kind {
            StageKind::Remote { shards, any_shard: false, .. } => {
                shards.iter().any(|other| *other != shard)
            }
            _ => false,
        };
        match planned? {
            JobState::Read(read, _) if read.distributed_plan().stages.iter().any(leaves_shard) => {
                unsupported("ON SHARD cannot run a plan that needs other shards")
            }
            state => Ok(state),
        }
    }
}
