//! Planted bugs that corrupt what passes between a client, the SQL engine and the shards.

use crate::system::bugs::Bug;
use crate::system::config::ClusterConfig;
use shardlab_sql::gateway::{Round, RoutedRequest};
use shardlab_sql::parse::statement::{Statement, TransactionControl};
use shardlab_sql::shard::{SchemaOp, ShardRequest};

/// With `Bug::RollbackPreparedCommits`, turns ROLLBACK PREPARED into COMMIT PREPARED.
pub(super) fn corrupt_statement(mut statement: Statement, config: &ClusterConfig) -> Statement {
    if let Statement::Transaction(TransactionControl::FinishPrepared { commit, .. }) =
        &mut statement
    {
        *commit |= config.has_bug(Bug::RollbackPreparedCommits);
    }
    statement
}

/// With `Bug::RewriteLosesRow`, drops the last row of each page that a rewrite loads.
pub(super) fn corrupt_round(mut round: Round, config: &ClusterConfig) -> Round {
    if config.has_bug(Bug::RewriteLosesRow) {
        for RoutedRequest { request, .. } in &mut round.shards {
            let ShardRequest::StageSchema(ops) = request else { continue };
            for op in ops {
                if let SchemaOp::Load { rows, .. } = op {
                    rows.pop();
                }
            }
        }
    }
    round
}
