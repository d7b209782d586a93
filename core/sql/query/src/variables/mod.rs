//! A session's configuration parameters, called variables here to tell them from `$1`.
//!
//! A value is looked up in four layers: SET LOCAL, SET, the settings with which the client
//! connected, and the built-in defaults. For example, after `SET lock_timeout = '1s'` and
//! `SET LOCAL lock_timeout = '5s'`, the value is `5s` until the transaction ends, and then `1s`.
//!
//! `definitions` lists the built-in variables and validates their values. A name with a dot, such
//! as `app.tenant`, is a *custom variable*, which needs no definition and accepts any text.

mod definitions;
mod time_zone;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use definitions::{DEFINITIONS, ISOLATION_LEVELS, find, parse_millis};
use shardlab_sql_syntax::statement::IsolationLevel;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

/// The variables of one session. The keys of the maps are names in lower case.
#[derive(Clone, Debug, Default)]
pub struct Variables {
    /// The values that RESET restores, where they differ from the built-in defaults.
    defaults: BTreeMap<String, String>,
    /// Values that last until the end of the session.
    session: BTreeMap<String, String>,
    /// Values that last until the end of the transaction.
    local: BTreeMap<String, String>,
    database: Option<String>,
    /// The number that `pg_backend_pid()` returns.
    pub(crate) backend_pid: u32,
}

/// A variable that a client sets as it connects, such as `application_name`.
#[derive(Clone, Copy, Debug)]
pub struct StartupSetting<'s> {
    pub name: &'s str,
    pub value: &'s str,
}

impl Variables {
    /// The variables of a client that connects with these names. The `settings` become the
    /// session's defaults.
    pub fn for_client(
        backend_pid: u32,
        user: &str,
        database: &str,
        settings: &[StartupSetting<'_>],
    ) -> SqlResult<Self> {
        let mut variables =
            Self { database: Some(database.into()), backend_pid, ..Self::default() };
        for StartupSetting { name, value } in settings {
            variables.set(name, Some(value), /* is_local */ false)?;
        }
        variables.defaults = core::mem::take(&mut variables.session);
        variables.defaults.insert("session_authorization".into(), user.into());
        Ok(variables)
    }

    pub fn get(&self, name: &str) -> SqlResult<&str> {
        let name = name.to_lowercase();
        let layers = [&self.local, &self.session, &self.defaults];
        match layers.iter().find_map(|layer| layer.get(&name)) {
            Some(value) => Ok(value),
            None if name == "transaction_isolation" => self.get("default_transaction_isolation"),
            None => find(&name).map(|definition| definition.default),
        }
    }

    /// The value of a variable such as `lock_timeout`; `None` if the timeout is disabled.
    #[must_use]
    pub fn timeout_millis(&self, name: &str) -> Option<u64> {
        parse_millis(self.get(name).ok()?).filter(|millis| *millis > 0)
    }

    pub(crate) fn database(&self) -> &str {
        self.database.as_deref().unwrap_or("postgres")
    }

    /// The isolation level that the session has chosen for its transactions. `None` leaves the
    /// choice to the cluster.
    pub fn default_isolation(&self) -> Option<IsolationLevel> {
        let name = "default_transaction_isolation";
        let value = self.session.get(name).or_else(|| self.defaults.get(name))?;
        // As in PostgreSQL, READ UNCOMMITTED behaves as READ COMMITTED.
        if value == "read uncommitted" {
            return Some(IsolationLevel::ReadCommitted);
        }
        ISOLATION_LEVELS.into_iter().find(|level| level.name() == value)
    }

    /// Performs SET, or SET LOCAL if `is_local`. Without a value, restores the default.
    pub fn set(&mut self, name: &str, value: Option<&str>, is_local: bool) -> SqlResult<()> {
        let name = name.to_lowercase();
        let is_custom = name.contains('.');
        // The first use of a custom variable defines it, with the empty string as its default.
        if is_custom && !self.defaults.contains_key(&name) {
            if self.defaults.len() >= limits::MAX_SESSION_OBJECTS {
                let message = format!("session has {} variables", self.defaults.len());
                return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
            }
            self.defaults.insert(name.clone(), String::new());
        }
        // After RESET, the session has made no choice, which `default_isolation` must be able to see.
        if value.is_none() && !is_local && !is_custom {
            find(&name)?;
            self.local.remove(&name);
            self.session.remove(&name);
            return Ok(());
        }
        let value = match (value, self.defaults.get(&name)) {
            (Some(value), _) if is_custom => value.into(),
            (Some(value), _) => find(&name)?.canonical_value(value)?,
            (None, Some(default)) => default.clone(),
            (None, None) => find(&name)?.default.into(),
        };
        // A SET also overrides an earlier SET LOCAL of the same transaction.
        self.local.remove(&name);
        let layer = if is_local { &mut self.local } else { &mut self.session };
        layer.insert(name, value);
        Ok(())
    }

    /// Makes a mode of the current transaction, such as its isolation level, visible to SHOW.
    pub fn set_transaction_mode(&mut self, name: &str, value: &str) {
        self.local.insert(name.into(), value.into());
    }

    /// Returns to the values in `saved`, as a rollback does. `defaults` is kept, so that custom
    /// variables remain defined, as in PostgreSQL.
    pub fn restore(&mut self, saved: &Self) {
        self.session.clone_from(&saved.session);
        self.local.clone_from(&saved.local);
    }

    pub fn has_local_values(&self) -> bool {
        !self.local.is_empty()
    }

    pub fn end_transaction(&mut self) {
        self.local.clear();
    }
}

/// The name as PostgreSQL capitalizes it, such as `TimeZone`.
pub fn display_name(name: &str) -> &str {
    DEFINITIONS
        .iter()
        .map(|definition| definition.name)
        .find(|known| known.eq_ignore_ascii_case(name))
        .unwrap_or(name)
}

/// The session variables that control the gateway instead of the meaning of SQL.
pub const OPTION_NAMES: [&str; 5] =
    ["scatter", "join_strategy", "semi_join", "eager_aggregate", "follower_reads"];

#[cfg(test)]
mod tests {
    use super::{IsolationLevel, Variables};

    #[test]
    fn reset_leaves_the_isolation_level_to_the_cluster() {
        let mut variables = Variables::default();
        let name = "default_transaction_isolation";
        variables.set(name, Some("serializable"), /* is_local */ false).unwrap();
        variables.set(name, None, /* is_local */ false).unwrap();
        assert!(variables.default_isolation().is_none());
    }

    #[test]
    fn accepts_the_values_that_disable_a_feature() {
        for (name, value) in [("jit_above_cost", "-1"), ("default_transaction_deferrable", "false")]
        {
            Variables::default().set(name, Some(value), /* is_local */ false).unwrap();
        }
    }

    #[test]
    fn read_uncommitted_selects_read_committed() {
        let mut variables = Variables::default();
        let name = "default_transaction_isolation";
        variables.set(name, Some("read uncommitted"), /* is_local */ false).unwrap();
        assert!(matches!(variables.default_isolation(), Some(IsolationLevel::ReadCommitted)));
    }
}
