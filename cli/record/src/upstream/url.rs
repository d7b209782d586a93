//! Reads the URL of the upstream, and the environment variables that libpq would consult for TLS.
//!
//! Users paste their application's URL, so parameters that concern only the client, such as
//! `application_name`, are ignored. A parameter is refused if ignoring it would connect to another
//! server, or less securely than the user has asked.

use std::env;
use std::path::PathBuf;
use url::{Host, Position, Url};

pub(crate) const DEFAULT_PORT: u16 = 5432;
/// The parameters with which a URL can lead elsewhere than to its host and port.
pub(crate) const ADDRESS_PARAMETERS: [&str; 4] = ["host", "hostaddr", "port", "service"];
const EXPECTED_URL: &str = "expected a URL such as postgresql://localhost:5432/shop, with one host. \
    Unix sockets are not supported, because peer authentication would let every local user in";

/// libpq's levels of protection, from the weakest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SslMode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// The source of the certificates that vouch for the server.
#[derive(PartialEq, Eq)]
pub(super) enum Roots {
    /// The server's certificate is not checked.
    None,
    File(PathBuf),
    System,
}

/// The connection settings, from the URL and the environment.
pub(super) struct Settings {
    /// A name or an IP address, without brackets.
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) ssl_mode: SslMode,
    pub(super) roots: Roots,
    /// The URL without its password and without the parameters that the proxy ignores.
    pub(super) public_url: String,
}

impl Settings {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let url = Url::parse(text).map_err(|_| EXPECTED_URL)?;
        // An unescaped `/`, `?` or `#` in a password makes a part of it look like the address.
        let has_late_at_sign = url[Position::BeforePath..].contains('@');
        if has_late_at_sign || text.contains('#') {
            return Err("leave the user and the password out, or percent-encode them".into());
        }
        let host = match url.host() {
            _ if !matches!(url.scheme(), "postgres" | "postgresql") => None,
            Some(Host::Ipv6(address)) => Some(address.to_string()),
            host => host.map(|host| host.to_string()).filter(|name| !name.contains(['%', ','])),
        };
        let host = host.ok_or(EXPECTED_URL)?;
        url.query_pairs().try_for_each(|(name, value)| check_parameter(&name, &value))?;
        let setting = |name: &str, variable: &str| {
            let in_url = url.query_pairs().filter(|(key, _)| key == name).last();
            in_url.map(|(_, value)| value.into_owned()).or_else(|| env::var(variable).ok())
        };
        let roots = find_roots(setting("sslrootcert", "PGSSLROOTCERT"));
        let ssl_mode = choose_ssl_mode(setting("sslmode", "PGSSLMODE").as_deref(), &roots)?;
        let port = url.port().unwrap_or(DEFAULT_PORT);
        Ok(Self { host, port, ssl_mode, roots, public_url: public_url(&url) })
    }

    pub(super) fn address(&self) -> String {
        let Self { host, port, .. } = self;
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
    }
}

/// Refuses a parameter of the URL that the proxy can neither honor nor safely ignore.
fn check_parameter(name: &str, value: &str) -> Result<(), String> {
    let problem = match (name, value) {
        ("sslmode" | "sslrootcert", _) => return Ok(()),
        _ if ADDRESS_PARAMETERS.contains(&name) => "put the host and the port before the path",
        ("sslcert" | "sslkey", _) => "every local user could log in with that certificate",
        ("channel_binding" | "gssencmode", "require") => "it rules out a proxy",
        ("ssl" | "requiressl", _) => "use sslmode",
        _ if name.starts_with("ssl") => "the only TLS settings are sslmode and sslrootcert",
        _ => return Ok(()),
    };
    Err(format!("the parameter `{name}` is not supported: {problem}"))
}

/// As in libpq, a root certificate in the default place is used without being asked for.
fn find_roots(setting: Option<String>) -> Roots {
    match setting.filter(|path| !path.is_empty()) {
        Some(path) if path == "system" => Roots::System,
        Some(path) => Roots::File(path.into()),
        None => {
            let default = env::home_dir().map(|home| home.join(".postgresql/root.crt"));
            default.filter(|path| path.exists()).map_or(Roots::None, Roots::File)
        }
    }
}

fn choose_ssl_mode(setting: Option<&str>, roots: &Roots) -> Result<SslMode, &'static str> {
    let mode = match setting {
        None if *roots == Roots::System => SslMode::VerifyFull,
        Some("disable") => SslMode::Disable,
        Some("allow") => SslMode::Allow,
        Some("prefer") | None => SslMode::Prefer,
        Some("require") => SslMode::Require,
        Some("verify-ca") => SslMode::VerifyCa,
        Some("verify-full") => SslMode::VerifyFull,
        Some(_) => {
            return Err(
                "sslmode must be disable, allow, prefer, require, verify-ca or verify-full",
            );
        }
    };
    match roots {
        // Anyone can get a certificate from a public authority, so only the name proves anything.
        Roots::System if mode != SslMode::VerifyFull => {
            Err("sslrootcert=system needs sslmode=verify-full")
        }
        Roots::None if mode >= SslMode::VerifyCa => {
            Err("this sslmode needs sslrootcert=FILE, sslrootcert=system or ~/.postgresql/root.crt")
        }
        _ => Ok(mode),
    }
}

fn public_url(url: &Url) -> String {
    let mut public = url.clone();
    // This fails only for a URL without a host, which has been refused.
    let _ = public.set_password(None);
    let parameters = url.query().unwrap_or_default().split('&');
    let query = parameters.filter(|pair| pair.starts_with("ssl")).collect::<Vec<_>>().join("&");
    public.set_query(Some(query.as_str()).filter(|query| !query.is_empty()));
    public.set_fragment(None);
    if matches!(url.path(), "" | "/") {
        public.set_path("/DATABASE");
    }
    public.into()
}
