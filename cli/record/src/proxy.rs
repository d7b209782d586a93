//! Accepts clients, and copies bytes between each of them and the upstream.
//!
//! A session has one thread for each direction. The thread reads some bytes, shows them to the
//! session's tracker, and writes them to the other side. It never waits for the end of a message,
//! and a slow receiver simply blocks it, so the proxy needs only one buffer per direction.
//!
//! Only the start of a connection is not copied. The proxy declines a client's request for
//! encryption, since it must read the traffic, and `upstream` negotiates TLS with the server.
//!
//! Invariant: the tracker sees a request before the server does, and so before its response.

use crate::upstream::{Link, Opened};
use crate::{Event, Sink, Tracker, TransactionMode, UnanalyzedReason, Upstream, lock};
use shardlab_server::wire::{MAX_STARTUP_BYTES, write_fatal};
use shardlab_sql::{SqlError, SqlState};
use std::io::{self, ErrorKind, Read, Write};
use std::mem::take;
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::thread;
use std::time::Duration;

const BUFFER_BYTES: usize = 16 << 10;
/// PostgreSQL's default for `authentication_timeout`.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

// These codes take the place of the protocol version in a connection's first message.
const CANCEL_REQUEST: [u8; 4] = 80_877_102_u32.to_be_bytes();
pub(crate) const SSL_REQUEST: [u8; 4] = 80_877_103_u32.to_be_bytes();
const GSS_ENCRYPTION_REQUEST: [u8; 4] = 80_877_104_u32.to_be_bytes();

/// A listening socket. Binding is separate from running, so that the caller can obtain the address
/// and the stop flag before `run` blocks.
#[derive(Debug)]
pub struct Proxy {
    listener: TcpListener,
    address: SocketAddr,
    stop: Arc<AtomicBool>,
}

/// The state that all sessions share.
struct Shared {
    upstream: Upstream,
    mode: TransactionMode,
    sink: Arc<dyn Sink>,
    /// The established sessions, so that `Proxy::run` can close them when it stops.
    relays: Mutex<Vec<Weak<Relay>>>,
}

/// An established session: its two connections, and the tracker that both of its threads update.
struct Relay {
    session: u64,
    client: TcpStream,
    server: Link,
    tracker: Mutex<Tracker>,
    sink: Arc<dyn Sink>,
}

impl Proxy {
    /// Listens only on loopback, because the traffic between client and proxy is not encrypted.
    pub fn bind(port: u16) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        Ok(Self { address: listener.local_addr()?, listener, stop: Arc::default() })
    }

    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns a flag that any thread can set to make `run` return.
    #[must_use]
    pub fn stop_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.stop)
    }

    /// Serves clients until the proxy is stopped, and then disconnects them.
    pub fn run(self, upstream: Upstream, mode: TransactionMode, sink: Arc<dyn Sink>) {
        let shared = Arc::new(Shared { upstream, mode, sink, relays: Mutex::default() });
        let (address, stop) = (self.address, self.stop_flag());
        let for_sessions = Arc::clone(&shared);
        thread::spawn(move || self.accept(&for_sessions));
        while !stop.load(Ordering::Relaxed) {
            thread::sleep(POLL_INTERVAL);
        }
        // One more connection makes the accepting thread notice the flag.
        let _ = TcpStream::connect_timeout(&address, POLL_INTERVAL);
        for relay in lock(&shared.relays).iter().filter_map(Weak::upgrade) {
            relay.close();
        }
    }

    fn accept(&self, shared: &Arc<Shared>) {
        for (session, client) in (1..).zip(self.listener.incoming()) {
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
            let shared = Arc::clone(shared);
            // An error within a session only means that one side has gone.
            let spawned = client.and_then(|client| {
                thread::Builder::new().spawn(move || shared.serve(session, client))
            });
            if let Err(error) = spawned {
                let _ = writeln!(io::stderr(), "warning: cannot accept a client: {error}");
                // The cause, such as a lack of file descriptors, may persist, so avoid a busy loop.
                thread::sleep(10 * POLL_INTERVAL);
            }
        }
    }
}

impl Shared {
    fn serve(&self, session: u64, mut client: TcpStream) -> io::Result<()> {
        client.set_nodelay(true)?;
        let startup = read_startup(&mut client)?;
        if startup[4..8] == CANCEL_REQUEST {
            // The client has the server's own process ID and key, so the request needs no change.
            return self.upstream.cancel(&startup);
        }
        let Opened { link: server, greeting, .. } = match self.upstream.open(&startup) {
            Ok(opened) => opened,
            Err(error) => {
                let message = format!("shardlab record: {error}");
                return write_fatal(
                    &mut client,
                    &SqlError::new(SqlState::ConnectionFailure, message),
                );
            }
        };
        client.write_all(&greeting)?;
        let tracker = Mutex::new(Tracker::new(self.mode));
        let relay = Arc::new(Relay { session, client, server, tracker, sink: self.sink.clone() });
        self.register(&relay);
        thread::scope(|scope| {
            thread::Builder::new().spawn_scoped(scope, || relay.forward_requests())?;
            let forwarded = relay.copy(&relay.server, &relay.client, Relay::observe_responses);
            relay.close();
            forwarded
        })
    }

    fn register(&self, relay: &Arc<Relay>) {
        let mut relays = lock(&self.relays);
        relays.retain(|relay| relay.strong_count() > 0);
        relays.push(Arc::downgrade(relay));
    }
}

/// Reads the client's first message, after declining any requests for encryption. The message has
/// a length, a four-byte code and no tag.
fn read_startup(client: &mut TcpStream) -> io::Result<Vec<u8>> {
    client.set_read_timeout(Some(STARTUP_TIMEOUT))?;
    loop {
        let mut length = [0; 4];
        client.read_exact(&mut length)?;
        let total_bytes = u32::from_be_bytes(length) as usize;
        if !(8..=MAX_STARTUP_BYTES).contains(&total_bytes) {
            return Err(ErrorKind::InvalidData.into());
        }
        let mut message = length.to_vec();
        message.resize(total_bytes, 0);
        client.read_exact(&mut message[4..])?;
        if message[4..8] != SSL_REQUEST && message[4..8] != GSS_ENCRYPTION_REQUEST {
            client.set_read_timeout(None)?;
            return Ok(message);
        }
        client.write_all(b"N")?;
    }
}

impl Relay {
    fn forward_requests(&self) {
        let _ = self.copy(&self.client, &self.server, Self::observe_requests);
        // The server may still answer the last requests, or explain why it has hung up.
        self.server.shutdown(Shutdown::Write);
        // A client that is blocked in a write would never read that explanation.
        let _ = io::copy(&mut &self.client, &mut io::sink());
    }

    /// Copies one direction until it ends.
    fn copy(
        &self,
        mut source: impl Read,
        mut destination: impl Write,
        observe: fn(&Self, &[u8]),
    ) -> io::Result<()> {
        let mut buffer = vec![0; BUFFER_BYTES];
        loop {
            let bytes = match source.read(&mut buffer) {
                Ok(0) => return Ok(()),
                Ok(length) => &buffer[..length],
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            observe(self, bytes);
            destination.write_all(bytes)?;
        }
    }

    fn observe_requests(&self, bytes: &[u8]) {
        self.track(|tracker| tracker.observe_requests(bytes));
    }

    fn observe_responses(&self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            // After a panic, `bytes` stays empty, which ends the loop.
            self.track(|tracker| bytes = tracker.observe_responses(take(&mut bytes)));
        }
    }

    /// Updates the tracker and passes its events on. Even a bug in that work must not break the
    /// application's connection.
    fn track(&self, update: impl FnOnce(&mut Tracker)) {
        let mut tracker = lock(&self.tracker);
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            update(&mut tracker);
            tracker.drain_events().for_each(|event| self.sink.consume(self.session, event));
        }));
        if outcome.is_err() {
            tracker.lose_track();
            // The statement must be counted even if it was the session's last, or a check would
            // pass.
            let event = Event::Unanalyzed(UnanalyzedReason::LostTrack);
            let _ = catch_unwind(AssertUnwindSafe(|| self.sink.consume(self.session, event)));
        }
    }

    /// Ends the session, which also wakes both of its threads.
    fn close(&self) {
        self.track(Tracker::disconnect);
        // This fails only if the socket is closed already.
        let _ = self.client.shutdown(Shutdown::Both);
        self.server.shutdown(Shutdown::Both);
    }
}
