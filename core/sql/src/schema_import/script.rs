//! The generated SQL, which grows only by statements that a scratch cluster has accepted.

use crate::{Cluster, Settings, SqlResult};
use alloc::string::String;

#[derive(Clone, Debug)]
pub(super) struct Script {
    pub(super) cluster: Cluster,
    pub(super) sql: String,
}

impl Default for Script {
    fn default() -> Self {
        Self { cluster: Cluster::new(Settings::default()), sql: String::new() }
    }
}

impl Script {
    pub(super) fn push(&mut self, statement: &str) -> SqlResult<()> {
        self.push_if_valid(statement, statement)
    }

    /// Appends `statement` if `probe` succeeds.
    pub(super) fn push_if_valid(&mut self, statement: &str, probe: &str) -> SqlResult<()> {
        self.cluster.run(probe)?;
        self.sql.extend([statement, ";\n"]);
        Ok(())
    }

    /// Runs `sql` without keeping its effects.
    pub(super) fn dry_run(&self, sql: &str) -> SqlResult<()> {
        self.cluster.clone().run(sql).map(drop)
    }
}
