//! Changes the environment of the user's command, so that it connects to the proxy.
//!
//! Most drivers find their server in libpq's variables or in `DATABASE_URL`, so changing those
//! leaves the application unmodified. For example, `postgres://ann@db:5432/shop?sslmode=require`
//! becomes `postgres://ann@127.0.0.1:6543/shop?sslmode=disable`, provided that `db:5432` is the
//! upstream.
//!
//! The proxy offers no TLS. But the command may also connect to other servers, whose addresses the
//! proxy cannot know, and a variable such as `PGSSLMODE` applies to all of them. TLS is therefore
//! turned off only within a URL that leads to the proxy. If a variable requires TLS, a client that
//! relies on `PGHOST` fails to connect, and a warning says what to do.
//!
//! Invariant: no connection to another server is less protected than it would be without the proxy.

use crate::upstream::{ADDRESS_PARAMETERS, DEFAULT_PORT};
use std::net::SocketAddr;
use std::process::Command;
use url::Url;

/// The variables of libpq that can rule out a connection without TLS, with the values that do so.
const TLS_REQUIREMENTS: [(&str, &[&str]); 5] = [
    ("PGSSLMODE", &["require", "verify-ca", "verify-full"]),
    ("PGREQUIRESSL", &["1"]),
    ("PGSSLROOTCERT", &["system"]),
    ("PGSSLNEGOTIATION", &["direct"]),
    ("PGCHANNELBINDING", &["require"]),
];

/// The changes to the environment that the command inherits.
pub(crate) struct Environment {
    proxy: SocketAddr,
    /// The new value of `DATABASE_URL`, if it must change.
    database_url: Option<Url>,
    /// The inherited variables that require TLS.
    tls_variables: Vec<&'static str>,
}

impl Environment {
    /// `upstream` is the host and the port of the real server. `inherited` looks up a variable.
    pub(crate) fn new(
        upstream: &str,
        proxy: SocketAddr,
        inherited: impl Fn(&str) -> Option<String>,
    ) -> Self {
        let tls_variables: Vec<_> = TLS_REQUIREMENTS
            .into_iter()
            .filter(|(name, values)| inherited(name).is_some_and(|value| values.contains(&&*value)))
            .map(|(name, _)| name)
            .collect();
        let inherits_mode = inherited("PGSSLMODE").is_some_and(|mode| mode != "disable")
            || !tls_variables.is_empty();
        let default_port = inherited("PGPORT").and_then(|port| port.parse().ok());
        let url = inherited("DATABASE_URL").and_then(|url| Url::parse(&url).ok());
        let database_url = url.filter(has_plain_address).and_then(|url| {
            let port = url.port().or(default_port).unwrap_or(DEFAULT_PORT);
            if format!("{}:{port}", url.host()?) == upstream {
                redirect(url, proxy, inherits_mode)
            } else {
                keep_port(url, port)
            }
        });
        Self { proxy, database_url, tls_variables }
    }

    pub(crate) fn apply(&self, command: &mut Command) {
        command.env("PGHOST", self.proxy.ip().to_string());
        command.env("PGPORT", self.proxy.port().to_string());
        // This variable would take precedence over `PGHOST`.
        command.env_remove("PGHOSTADDR");
        if let Some(url) = &self.database_url {
            command.env("DATABASE_URL", url.as_str());
        }
    }

    /// Advice for the user, if an inherited variable may keep the command from reaching the proxy.
    pub(crate) fn warning(&self) -> Option<String> {
        let names = self.tls_variables.join(" and ");
        (!names.is_empty()).then(|| {
            format!(
                "the proxy offers no TLS, but the command inherits a requirement for it in \
                 {names}, which may protect its connections to other servers. If the command \
                 cannot connect, unset {names}, and give the TLS settings in the URL of each \
                 server, including --upstream."
            )
        })
    }
}

/// Whether the host and the port of a URL say where it leads. Parameters can override them.
fn has_plain_address(url: &Url) -> bool {
    !url.query_pairs().any(|(name, _)| ADDRESS_PARAMETERS.contains(&&*name))
}

/// Rewrites a URL of the upstream so that it reaches the proxy without TLS. Some drivers refuse the
/// parameter `sslmode`, so it is added only in place of the URL's own or of an inherited mode.
fn redirect(mut url: Url, proxy: SocketAddr, inherits_mode: bool) -> Option<Url> {
    url.set_ip_host(proxy.ip()).ok()?;
    url.set_port(Some(proxy.port())).ok()?;
    let has_mode = inherits_mode || url.query_pairs().any(|(name, _)| name == "sslmode");
    let parameters = url.query().unwrap_or_default().split('&');
    let kept = parameters.filter(|pair| !pair.is_empty() && !pair.starts_with("ssl"));
    let query = kept.chain(has_mode.then_some("sslmode=disable")).collect::<Vec<_>>().join("&");
    url.set_query(Some(query.as_str()).filter(|query| !query.is_empty()));
    Some(url)
}

/// Spells out the port in a URL of another PostgreSQL server, which would otherwise take the
/// proxy's port from `PGPORT`. Returns `None` if the URL needs no change.
fn keep_port(mut url: Url, port: u16) -> Option<Url> {
    if url.port().is_some() || !url.scheme().starts_with("postg") {
        return None;
    }
    url.set_port(Some(port)).ok()?;
    Some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The changes to variables that are given as `NAME=value`, for the upstream `db:5432`.
    fn environment(variables: &[&str]) -> Environment {
        let inherited = |name: &str| {
            let prefix = format!("{name}=");
            variables.iter().find_map(|variable| variable.strip_prefix(&prefix)).map(String::from)
        };
        Environment::new("db:5432", "127.0.0.1:6543".parse().unwrap(), inherited)
    }

    fn changed_url(url: &str, other_variable: &str) -> Option<String> {
        environment(&[&format!("DATABASE_URL={url}"), other_variable])
            .database_url
            .map(String::from)
    }

    #[test]
    fn a_url_of_the_upstream_reaches_the_proxy_without_tls() {
        for (query, variable, expected) in [
            ("", "", ""),
            ("?sslmode=require&pool=5&sslrootcert=a", "", "?pool=5&sslmode=disable"),
            ("", "PGSSLMODE=verify-full", "?sslmode=disable"),
            ("", "PGSSLMODE=disable", ""),
        ] {
            assert_eq!(
                changed_url(&format!("postgresql+psycopg://ann:a%40b@db/shop{query}"), variable),
                Some(format!("postgresql+psycopg://ann:a%40b@127.0.0.1:6543/shop{expected}"))
            );
        }
    }

    #[test]
    fn a_url_of_another_server_keeps_its_address_and_its_tls() {
        for other in [
            "postgres://db:5433/shop",
            "postgres://db/shop?host=other&sslmode=require",
            "mysql://other/shop",
            "sqlite:///shop",
            "",
        ] {
            assert_eq!(changed_url(other, ""), None, "{other}");
        }
        let pinned = changed_url("postgres://other/shop?sslmode=require", "");
        assert_eq!(pinned.unwrap(), "postgres://other:5432/shop?sslmode=require");
        let pinned = changed_url("postgres://db/shop", "PGPORT=5433");
        assert_eq!(pinned.unwrap(), "postgres://db:5433/shop");
    }

    #[test]
    fn the_variables_for_tls_are_inherited_with_a_warning() {
        let strict = environment(&["PGSSLMODE=verify-full", "PGSSLROOTCERT=ca.crt"]);
        let mut command = Command::new("tests");
        strict.apply(&mut command);
        let changed: Vec<_> = command.get_envs().map(|(name, _)| name).collect();
        assert_eq!(changed, ["PGHOST", "PGHOSTADDR", "PGPORT"]);
        assert!(strict.warning().unwrap().contains("unset PGSSLMODE,"));
        assert_eq!(environment(&["PGSSLMODE=prefer", "PGSSLROOTCERT=ca.crt"]).warning(), None);
    }
}
