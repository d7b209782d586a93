//! Replays the workload on real PostgreSQL servers, to check that each statement reaches the shards
//! that the simulator predicts.
//!
//! Each statement runs in its own transaction, first on the simulator and then on the coordinator
//! (see the parent module). postgres_fdw keeps a transaction open on every shard that a statement
//! contacts, also from a trigger. Before the commit, each shard is therefore asked whether
//! `pg_stat_activity` shows an open transaction. For example, a lookup by the shard key should
//! leave exactly one shard with a transaction.
//!
//! Later predictions depend on the rows, so both sides must keep the same data. A statement
//! therefore commits on both sides or on neither. The simulator commits first, and if the
//! coordinator's commit then fails, the whole run ends with that error.
//!
//! A statement that the simulator cannot run is never sent, which keeps the administrative
//! functions in a log away from the user's servers.

use super::Deployment;
use super::database::describe_server_error;
use super::predict::{Prediction, Predictor, SerialValue};
use crate::Result;
use crate::verify::outcome::{Call, Request};
use crate::verify::{Experiment, Shards, StatementCheck};
use postgres::Statement;
use shardlab_advisor::export::fragment::logged_statement;
use shardlab_advisor::export::quote::identifier;

const NOT_SENT: &str = "it cannot be parsed, or it calls an administrative function";

/// Returns a row for each other session that has a transaction open in this database.
const OPEN_TRANSACTIONS: &str = "SELECT FROM pg_stat_activity WHERE datname = current_database() \
    AND backend_type = 'client backend' AND xact_start IS NOT NULL AND pid <> pg_backend_pid()";

/// Sets the next value of the sequence in a column's default, even if the column does not own it.
const RESTART_SEQUENCE: &str = "SELECT setval(seqrelid, $3, false) FROM pg_attribute \
    JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum \
    JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = pg_attrdef.oid \
    JOIN pg_sequence ON seqrelid = refobjid AND $3 BETWEEN seqmin AND seqmax \
    WHERE attrelid = to_regclass($1) AND attname = $2";

impl Deployment {
    pub(super) fn replay(&mut self, experiment: &Experiment<'_>) -> Result<Vec<StatementCheck>> {
        let probes =
            self.shards.iter_mut().map(|shard| Ok(shard.client.prepare(OPEN_TRANSACTIONS)?));
        let probes = probes.collect::<Result<Vec<_>>>()?;
        let mut predictor = Predictor { experiment, cluster: experiment.cluster.clone() };
        experiment.replay(|template, sql| {
            // Both sides get the printed form, so they cannot disagree on where a string ends.
            let sql = &match logged_statement(sql) {
                Ok(printed) => printed,
                Err(_) => return Ok(Call::NotCompared(NOT_SENT.into())),
            };
            predictor.run("BEGIN")?;
            self.coordinator.client.batch_execute("BEGIN")?;
            let call = match predictor.predict(template, sql) {
                Ok(prediction) => self.observe(sql, prediction, &probes).or_else(as_refusal)?,
                Err(reason) => Call::NotCompared(reason.to_string()),
            };
            // The simulator commits first. If that fails, the server can still roll back.
            let commits = matches!(call, Call::Compared { .. }) && predictor.run("COMMIT").is_ok();
            if !commits {
                predictor.run("ROLLBACK")?;
            }
            self.coordinator.client.batch_execute(if commits { "COMMIT" } else { "ROLLBACK" })?;
            Ok(call)
        })
    }

    /// Runs a statement in the coordinator's open transaction. `probes` holds `OPEN_TRANSACTIONS`
    /// as prepared on each shard.
    fn observe(
        &mut self,
        sql: &str,
        prediction: Prediction,
        probes: &[Statement],
    ) -> std::result::Result<Call, postgres::Error> {
        let client = &mut self.coordinator.client;
        // Both sides must draw the same keys from their sequences.
        for SerialValue { table, column, value } in &prediction.serials {
            client.execute(RESTART_SEQUENCE, &[&identifier(table), column, value])?;
        }
        // The extended protocol accepts only one statement.
        client.execute(sql, &[])?;
        if let Some(reason) = prediction.uncertainty {
            return Ok(Call::NotCompared(reason.into()));
        }
        let mut observed = Shards::new();
        for (index, (shard, probe)) in self.shards.iter_mut().zip(probes).enumerate() {
            if shard.client.execute(probe, &[])? > 0 {
                observed.insert(index);
            }
        }
        let requests = vec![Request { predicted: prediction.shards, observed }];
        Ok(Call::Compared { requests, simulator_shards: prediction.simulator_shards })
    }
}

/// Turns the server's rejection of a statement into its outcome. A lost connection (SQLSTATE class
/// 08) or a shutdown (57P) ends the run instead.
fn as_refusal(error: postgres::Error) -> Result<Call> {
    let is_outage = |code: &str| code.starts_with("08") || code.starts_with("57P");
    match error.as_db_error() {
        Some(refusal) if !is_outage(refusal.code().code()) => {
            // Even a message about syntax or a name can quote an argument.
            let reason = describe_server_error(refusal);
            Ok(Call::Refused(match reason.split_once('"') {
                Some((start, _)) => format!("{start}… (SQLSTATE {})", refusal.code().code()),
                None => reason,
            }))
        }
        _ => Err(error.into()),
    }
}
