//! Runs the user's command, such as a test suite, with its connections directed to the proxy.
//!
//! Most drivers find their server in libpq's variables or in `DATABASE_URL`, so changing those
//! leaves the application unmodified. For example, `postgres://ann@db:5432/shop?sslmode=require`
//! becomes `postgres://ann@127.0.0.1:6543/shop`, provided that `db:5432` is the upstream.

use crate::upstream::DEFAULT_PORT;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::process::{Child, Command, ExitStatus};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{env, io, thread};
use url::Url;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The time that the command has to exit after a signal, before it is killed. Ctrl-C reaches the
/// command too, which may then need the proxy to drop its test database.
const GRACE_PERIOD: Duration = Duration::from_secs(5);
/// These variables would bypass the proxy, or demand encryption from it.
const REMOVED_VARIABLES: [&str; 4] =
    ["PGHOSTADDR", "PGREQUIRESSL", "PGSSLNEGOTIATION", "PGSSLROOTCERT"];

/// The way in which the command ended.
pub(crate) enum Ending {
    Exited(ExitStatus),
    /// The proxy received a signal, so the command may not have run all of its tests.
    Interrupted,
}

impl Ending {
    /// A sentence for the user, unless the command has succeeded.
    pub(crate) fn failure(&self) -> Option<String> {
        match self {
            Self::Exited(status) if status.success() => None,
            Self::Exited(status) => Some(format!("The command failed ({status}).")),
            Self::Interrupted => Some("The command was interrupted.".into()),
        }
    }
}

/// Starts `program`. `upstream` is the host and the port of the real server.
pub(crate) fn spawn(
    program: &OsString,
    arguments: &[OsString],
    upstream: &str,
    proxy: SocketAddr,
) -> io::Result<Child> {
    let mut command = Command::new(program);
    command.args(arguments).env("PGSSLMODE", "disable");
    command.env("PGHOST", proxy.ip().to_string()).env("PGPORT", proxy.port().to_string());
    for name in REMOVED_VARIABLES {
        command.env_remove(name);
    }
    let original_url = env::var("DATABASE_URL").unwrap_or_default();
    if let Some(url) = redirect(&original_url, upstream, proxy) {
        command.env("DATABASE_URL", url.as_str());
    }
    command.spawn()
}

/// Rewrites a URL so that it reaches the proxy without TLS. Returns `None` unless the URL names the
/// upstream, because a client of another server must not send its password and its statements to
/// this one.
fn redirect(url: &str, upstream: &str, proxy: SocketAddr) -> Option<Url> {
    let mut url = Url::parse(url).ok()?;
    if format!("{}:{}", url.host()?, url.port().unwrap_or(DEFAULT_PORT)) != upstream {
        return None;
    }
    url.set_ip_host(proxy.ip()).ok()?;
    url.set_port(Some(proxy.port())).ok()?;
    let parameters = url.query().unwrap_or_default().split('&');
    let query = parameters.filter(|pair| !pair.starts_with("ssl")).collect::<Vec<_>>().join("&");
    url.set_query(Some(query.as_str()).filter(|query| !query.is_empty()));
    Some(url)
}

/// Waits for the command to exit. Once `is_interrupted` is set, it has `GRACE_PERIOD` to do so.
pub(crate) fn wait(mut child: Child, is_interrupted: &AtomicBool) -> io::Result<Ending> {
    let mut interrupted_at = None;
    loop {
        let status = child.try_wait()?;
        if is_interrupted.load(Ordering::Relaxed) {
            interrupted_at.get_or_insert_with(Instant::now);
        }
        match (status, interrupted_at) {
            (Some(status), None) => return Ok(Ending::Exited(status)),
            (Some(_), Some(_)) => return Ok(Ending::Interrupted),
            (None, Some(time)) if time.elapsed() > GRACE_PERIOD => child.kill()?,
            (None, _) => {}
        }
        thread::sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::redirect;

    #[test]
    fn only_a_url_of_the_upstream_is_redirected() {
        let proxy = "127.0.0.1:6543".parse().unwrap();
        let redirected = |url| redirect(url, "db:5432", proxy).map(String::from);
        assert_eq!(
            redirected("postgresql+psycopg://ann:a%40b@db/shop?sslmode=require&pool=5").unwrap(),
            "postgresql+psycopg://ann:a%40b@127.0.0.1:6543/shop?pool=5"
        );
        for other in ["postgres://db:5433/shop", "postgres://other/shop", "sqlite:///shop", ""] {
            assert_eq!(redirected(other), None);
        }
    }
}
