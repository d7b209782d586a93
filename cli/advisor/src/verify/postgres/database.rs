//! Creates the temporary database in which `verify` works on a PostgreSQL server, and describes the
//! server's errors without quoting the user's data.

use crate::Result;
use crate::servers::Cleanup;
use crate::verify::new_database_name;
use postgres::config::Host;
use postgres::error::DbError;
use postgres::{Client, Config, NoTls};
use shardlab_advisor::export::postgres::Endpoint;
use std::error::Error;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const DEFAULT_PORT: u16 = 5432;
/// `DROP DATABASE ... WITH (FORCE)` is needed for the cleanup.
const MIN_VERSION: i32 = 13;
const SESSION_SETTINGS: &str = "SET statement_timeout = '120s'; SET timezone = 'UTC'; \
    SET standard_conforming_strings = on; SET search_path = public";

/// A new database with a connection to it. The database goes away when this value is dropped.
pub(super) struct Database {
    pub(super) client: Client,
    /// The address under which the coordinator reaches this database.
    pub(super) endpoint: Endpoint,
    _cleanup: Cleanup,
}

impl Database {
    /// A database on a temporary server disappears with it, so `needs_drop` may be false.
    pub(super) fn create(server: &Config, needs_drop: bool) -> Result<Self> {
        let mut admin = server.connect(NoTls)?;
        let identity = admin.query_one(
            "SELECT current_user::text, current_setting('server_version_num')::int / 10000",
            &[],
        )?;
        let major_version: i32 = identity.try_get(1)?;
        if major_version < MIN_VERSION {
            return Err(format!("verify needs PostgreSQL {MIN_VERSION} or later").into());
        }
        let endpoint = endpoint(server, identity.try_get(0)?)?;
        let name = &endpoint.database;
        let create = || {
            admin.batch_execute(&format!("CREATE DATABASE {name} TEMPLATE template0"))?;
            Ok(name.clone())
        };
        let cleanup_server = server.clone();
        let created = Cleanup::acquire(create, move |name| {
            if needs_drop {
                drop_database(&cleanup_server, &name);
            }
        })?;
        let mut client = server.clone().dbname(name).connect(NoTls)?;
        // A connection pooler can map any name to an existing database.
        let reached: String =
            client.query_one("SELECT current_database()::text", &[])?.try_get(0)?;
        if reached != *name {
            return Err("the connection reached another database; connect without a pooler".into());
        }
        client.batch_execute(&format!(
            "REVOKE ALL ON DATABASE {name} FROM PUBLIC; {SESSION_SETTINGS}"
        ))?;
        Ok(Self { client, endpoint, _cleanup: created.cleanup })
    }

    /// The number of rows in `from`, a table with an optional WHERE clause.
    pub(super) fn count(&mut self, from: &str) -> Result<u64> {
        let row = self.client.query_one(&format!("SELECT count(*) FROM {from}"), &[])?;
        Ok(row.try_get::<_, i64>(0)? as u64)
    }
}

fn drop_database(server: &Config, name: &str) {
    let sql = format!("DROP DATABASE {name} WITH (FORCE)");
    if let Err(error) = server.connect(NoTls).and_then(|mut client| client.batch_execute(&sql)) {
        eprintln!("warning: could not drop database {name}: {}", describe(&error));
    }
}

/// The address of a database with a new, random name on `server`.
fn endpoint(server: &Config, user: String) -> Result<Endpoint> {
    let host = match server.get_hosts() {
        [Host::Tcp(name)] => name.clone(),
        [Host::Unix(path)] => path.to_string_lossy().into(),
        _ => return Err("each --connect must name exactly one host".into()),
    };
    let port = server.get_ports().first().copied().unwrap_or(DEFAULT_PORT);
    let password = server.get_password().map(|bytes| String::from_utf8_lossy(bytes).into());
    Ok(Endpoint { host, port, database: new_database_name(), user, password })
}

/// The settings of the coordinator and then of each shard. A single URL serves for all of them.
pub(super) fn parse_urls(urls: &[String], shards: usize) -> Result<Vec<Config>> {
    if ![1, shards + 1].contains(&urls.len()) {
        return Err(format!(
            "give --connect once, or for the coordinator and each of {shards} shards"
        )
        .into());
    }
    urls.iter().cycle().take(shards + 1).map(|url| parse_url(url)).collect()
}

fn parse_url(url: &str) -> Result<Config> {
    // The parser's own message can quote a part of the password.
    let mut config: Config = url
        .parse()
        .map_err(|_| "--connect expects a URL such as postgres://USER@HOST:PORT/DATABASE")?;
    if let (None, Ok(password)) = (config.get_password(), std::env::var("PGPASSWORD")) {
        config.password(password);
    }
    config.connect_timeout(CONNECT_TIMEOUT);
    Ok(config)
}

/// The server's messages quote the offending values, so only those of the SQLSTATE classes that
/// concern connections, features, names and resources are shown. The detail is never shown.
pub(super) fn describe_refusal(refusal: &DbError) -> String {
    // Connection, unsupported feature, transaction state, authorization, database name, syntax or
    // access rule, resources, object state, and operator intervention.
    const CLASSES_WITHOUT_DATA: [&str; 9] = ["08", "0A", "25", "28", "3D", "42", "53", "55", "57"];
    let code = refusal.code().code();
    let subject = if CLASSES_WITHOUT_DATA.iter().any(|class| code.starts_with(class)) {
        refusal.message().into()
    } else if let Some(name) = refusal.constraint() {
        format!("a row violates constraint {name}")
    } else {
        "the server refused a value".into()
    };
    format!("{subject} (SQLSTATE {code})")
}

/// The driver keeps the useful part of an error in its source.
pub(super) fn describe(error: &(dyn Error + 'static)) -> String {
    if let Some(refusal) = error.source().and_then(|source| source.downcast_ref::<DbError>()) {
        return describe_refusal(refusal);
    }
    match error.source() {
        Some(source) => format!("{error}: {source}"),
        None => error.to_string(),
    }
}
