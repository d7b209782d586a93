//! Connects to the user's server on behalf of a client.
//!
//! The proxy knows no credentials. It sends the client's startup message, and then the client and
//! the server authenticate through it. `url` reads the user's settings, `tls` checks the server's
//! certificate as libpq would, and `link` is the resulting connection.
//!
//! One message has to be changed. Over TLS, the server offers SCRAM-SHA-256-PLUS, which binds the
//! password's proof to the TLS channel in order to detect a proxy like this one. The client has no
//! such channel, and libpq refuses even the offer. The proxy therefore removes that mechanism, and
//! the client uses plain SCRAM-SHA-256. A client that requires channel binding cannot connect.

mod link;
mod tls;
mod url;

pub(crate) use link::Link;
pub(crate) use url::{ADDRESS_PARAMETERS, DEFAULT_PORT};

use self::url::{Settings, SslMode};
use crate::proxy::SSL_REQUEST;
use rustls::ClientConfig;
use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

/// The limit on each step up to the server's first response.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_GREETING_BYTES: usize = 64 << 10;
/// The tag and the length of a message.
const HEADER_BYTES: usize = 5;
const ERROR_RESPONSE: u8 = b'E';
const AUTHENTICATION: u8 = b'R';
/// The code of the authentication request that lists SASL mechanisms.
const SASL_CODE: [u8; 4] = 10_u32.to_be_bytes();

/// The server cannot be used. No message quotes the URL, which may contain a password.
#[derive(Debug, thiserror::Error)]
pub enum UpstreamError {
    #[error("invalid --upstream: {0}")]
    Settings(String),
    #[error("cannot connect to {address}: {reason}")]
    Connect { address: String, reason: io::Error },
}

/// The address and the TLS settings of the user's server.
pub struct Upstream {
    settings: Settings,
    tls: Arc<ClientConfig>,
}

/// A connection whose startup message the server has answered.
pub(crate) struct Opened {
    pub(crate) link: Link,
    /// The server's messages up to its first authentication request or error, for the client.
    pub(crate) greeting: Vec<u8>,
    /// Whether the greeting ends with an error.
    is_rejected: bool,
}

/// The use of TLS in one attempt to connect.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Encryption {
    Off,
    IfSupported,
    Required,
}

impl Upstream {
    /// Reads a URL such as `postgresql://host:5432/database?sslmode=require`.
    pub fn from_url(url: &str) -> Result<Self, UpstreamError> {
        let settings = Settings::parse(url).map_err(UpstreamError::Settings)?;
        let tls = tls::client_config(&settings).map_err(UpstreamError::Settings)?;
        Ok(Self { settings, tls: Arc::new(tls) })
    }

    /// The host and the port.
    #[must_use]
    pub fn address(&self) -> String {
        self.settings.address()
    }

    /// A URL for `pg_dump`, with the word DATABASE if the user named none.
    #[must_use]
    pub fn url_without_password(&self) -> String {
        self.settings.public_url.clone()
    }

    /// Checks that the server is reachable, and that it offers TLS if that is required.
    pub fn probe(&self) -> Result<(), UpstreamError> {
        self.connect_for_one_message().map(drop).map_err(|reason| self.error(reason))
    }

    /// Passes on a cancel request. The server's only answer is to hang up once it has acted.
    pub(crate) fn cancel(&self, request: &[u8]) -> io::Result<()> {
        let mut link = &self.connect_for_one_message()?;
        link.write_all(request)?;
        link.read(&mut [0]).map(drop)
    }

    /// Starts a session. As in libpq, `allow` and `prefer` try the other kind of connection if the
    /// first fails, for example because `pg_hba.conf` has no entry for it.
    pub(crate) fn open(&self, startup: &[u8]) -> Result<Opened, UpstreamError> {
        let (first, second) = match self.settings.ssl_mode {
            SslMode::Disable => (Encryption::Off, None),
            SslMode::Allow => (Encryption::Off, Some(Encryption::Required)),
            SslMode::Prefer => (Encryption::IfSupported, Some(Encryption::Off)),
            _ => (Encryption::Required, None),
        };
        let result = self.attempt(first, startup);
        let is_accepted = matches!(result, Ok(Opened { is_rejected: false, .. }));
        let retry = second.filter(|_| !is_accepted).map(|second| self.attempt(second, startup));
        match retry {
            // If the server has rejected both attempts, the client is told about the first.
            Some(Ok(opened)) if !opened.is_rejected || result.is_err() => Ok(opened),
            _ => result.map_err(|reason| self.error(reason)),
        }
    }

    fn error(&self, reason: io::Error) -> UpstreamError {
        UpstreamError::Connect { address: self.address(), reason }
    }

    fn attempt(&self, encryption: Encryption, startup: &[u8]) -> io::Result<Opened> {
        let link = self.connect(encryption)?;
        (&link).write_all(startup)?;
        let mut greeting = Vec::new();
        // The server may first negotiate the protocol's version.
        loop {
            let message = read_message(&link, MAX_GREETING_BYTES.saturating_sub(greeting.len()))?;
            let tag = message[0];
            greeting.extend(without_channel_binding(message));
            if matches!(tag, AUTHENTICATION | ERROR_RESPONSE) {
                link.remove_timeout()?;
                let is_rejected = tag == ERROR_RESPONSE;
                return Ok(Opened { link, greeting, is_rejected });
            }
        }
    }

    /// Connects for a probe or a cancel request. Neither starts a session, so `pg_hba.conf` does
    /// not apply, and only a failure of TLS calls for a second attempt.
    fn connect_for_one_message(&self) -> io::Result<Link> {
        match self.settings.ssl_mode {
            SslMode::Disable | SslMode::Allow => self.connect(Encryption::Off),
            SslMode::Prefer => {
                let socket = self.connect_socket()?;
                let preferred = self.negotiate(socket, Encryption::IfSupported);
                preferred.or_else(|_| self.connect(Encryption::Off))
            }
            _ => self.connect(Encryption::Required),
        }
    }

    fn connect(&self, encryption: Encryption) -> io::Result<Link> {
        self.negotiate(self.connect_socket()?, encryption)
    }

    fn negotiate(&self, mut socket: TcpStream, encryption: Encryption) -> io::Result<Link> {
        if encryption == Encryption::Off {
            return Ok(Link::plain(socket));
        }
        socket.write_all(&[8_u32.to_be_bytes(), SSL_REQUEST].concat())?;
        // Reading further than one byte would accept data that an attacker has sent in the clear.
        let mut answer = [0];
        socket.read_exact(&mut answer)?;
        match &answer {
            b"S" => Link::encrypted(socket, Arc::clone(&self.tls), &self.settings.host),
            b"N" if encryption == Encryption::IfSupported => Ok(Link::plain(socket)),
            b"N" => Err(io::Error::other("the server does not offer TLS, which sslmode requires")),
            _ => Err(not_postgres()),
        }
    }

    /// Tries each address of the host in turn.
    fn connect_socket(&self) -> io::Result<TcpStream> {
        let mut result = Err(io::Error::other("the host has no address"));
        for address in (self.settings.host.as_str(), self.settings.port).to_socket_addrs()? {
            result = result.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
        }
        let socket = result?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(CONNECT_TIMEOUT))?;
        Ok(socket)
    }
}

fn not_postgres() -> io::Error {
    io::Error::other("the answer does not follow PostgreSQL's protocol")
}

/// Reads one whole message, including its header.
fn read_message(mut link: &Link, max_bytes: usize) -> io::Result<Vec<u8>> {
    let mut header = [0; HEADER_BYTES];
    link.read_exact(&mut header)?;
    let [_tag, length @ ..] = header;
    let total_bytes = (u32::from_be_bytes(length) as usize).saturating_add(1);
    if !(HEADER_BYTES..=max_bytes).contains(&total_bytes) {
        return Err(not_postgres());
    }
    let mut message = header.to_vec();
    message.resize(total_bytes, 0);
    link.read_exact(&mut message[HEADER_BYTES..])?;
    Ok(message)
}

/// Removes the mechanisms with channel binding from AuthenticationSASL. Other messages are returned
/// as they are.
fn without_channel_binding(message: Vec<u8>) -> Vec<u8> {
    let mechanisms = match message[HEADER_BYTES..].strip_prefix(&SASL_CODE) {
        Some(mechanisms) if message[0] == AUTHENTICATION => mechanisms,
        _ => return message,
    };
    let names = mechanisms.split_inclusive(|byte| *byte == 0);
    let kept: Vec<u8> =
        names.filter(|name| !name.ends_with(b"-PLUS\0")).flatten().copied().collect();
    let length = (HEADER_BYTES - 1 + SASL_CODE.len() + kept.len()) as u32;
    [&[AUTHENTICATION][..], &length.to_be_bytes(), &SASL_CODE, &kept].concat()
}
