//! The generated SQL, which grows only by statements that a scratch cluster has accepted. The
//! engine itself thus decides what is supported, and the importer keeps no list of its features.

use alloc::string::String;
use shardlab_sql::Cluster;
use shardlab_sql_query::Settings;
use shardlab_sql_value::SqlResult;

/// A script, and a cluster in the state that running the script leads to.
#[derive(Clone, Debug)]
pub(crate) struct Script {
    pub(crate) cluster: Cluster,
    pub(crate) sql: String,
}

impl Default for Script {
    fn default() -> Self {
        Self { cluster: Cluster::new(Settings::default()), sql: String::new() }
    }
}

impl Script {
    /// Runs `statement`, and appends it if it succeeds.
    pub(crate) fn push(&mut self, statement: &str) -> SqlResult<()> {
        self.push_if_valid(statement, statement)
    }

    /// Appends `statement` if `probe` succeeds.
    pub(crate) fn push_if_valid(&mut self, statement: &str, probe: &str) -> SqlResult<()> {
        self.cluster.run(probe)?;
        self.sql.extend([statement, ";\n"]);
        Ok(())
    }

    /// Runs `sql` without keeping its effects.
    pub(crate) fn dry_run(&self, sql: &str) -> SqlResult<()> {
        self.cluster.clone().run(sql).map(drop)
    }
}
