//! Serves an in-process cluster over PostgreSQL's wire protocol, and reports how the clients'
//! statements spread over the shards. This is a test tool, without authentication or durability.
//!
//! The *engine* is the cluster together with the report, and runs on a single thread. Each
//! connection is a future on that thread, and is suspended while it waits for input, a lock or a
//! slow client. There is no async runtime: `Server::run` polls every connection in a loop. Two
//! threads per connection do the socket I/O, and `pgwire` encodes and decodes the messages.
//!
//! A request passes through the modules in this order:
//!
//! - `transport` reads the message from the socket and queues it for the engine's thread.
//! - `connection` dispatches it, and handles simple queries. `extended` handles prepared
//!   statements, with `cursors` for the portals that DECLARE opens. Both protocols use
//!   `driver_queries` to replace the catalog queries that drivers send.
//! - `transaction` manages the transaction block around each statement, and passes COPY to
//!   `copy`.
//! - `engine` runs the statement on the cluster, where `interrupt` can end it early.
//! - `recorder` classifies the statement for the `report`, and `grouping` finds its transaction.
//! - `response` buffers the reply, whose values are encoded by `types`, `binary` and `numeric`.
//!
//! `grouping` and `wire`, which has parts of the protocol, also serve the proxy of `shardlab
//! record`.
//!
//! The modules share these terms:
//!
//! - A *session* is the cluster's state for one connection, identified by a number.
//! - A *block* is a transaction that can span several statements. It is *explicit* if the client
//!   opened it with BEGIN, and *implicit* if the server opened it.
//! - A *pipeline* is a sequence of extended protocol messages that ends with Sync.
//! - A *batch* is one simple query, which may contain several statements, or one pipeline.
//! - A *call* is one execution of a query or a write.

mod binary;
mod connection;
mod copy;
mod cursors;
mod driver_queries;
mod engine;
mod extended;
pub mod grouping;
mod interrupt;
mod numeric;
mod recorder;
mod report;
mod response;
mod transaction;
mod transport;
mod types;
pub mod wire;

use connection::Connection;
use engine::Engine;
use shardlab_sql::Cluster;
use shardlab_sql::routing::Tally;
use signal_hook::consts::{SIGINT, SIGTERM};
use std::cell::RefCell;
use std::net::{SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::task::{Context, Waker};
use std::time::Duration;
use std::{io, thread};
use transport::Transport;

/// The resolution of timeouts. Socket events wake the engine's thread immediately.
const TICK: Duration = Duration::from_millis(10);

/// Makes SIGINT and SIGTERM set `stop`. A second signal ends the process at once.
pub fn set_on_signals(stop: &Arc<AtomicBool>) -> io::Result<()> {
    for signal in [SIGINT, SIGTERM] {
        signal_hook::flag::register_conditional_default(signal, Arc::clone(stop))?;
        signal_hook::flag::register(signal, Arc::clone(stop))?;
    }
    Ok(())
}

/// A listening socket that is ready to serve a cluster. Binding is separate from running, so that
/// the caller can obtain the address and the stop flag before `run` blocks.
#[derive(Debug)]
pub struct Server {
    listener: TcpListener,
    address: SocketAddr,
    stop: Arc<AtomicBool>,
}

impl Server {
    pub fn bind(address: impl ToSocketAddrs) -> io::Result<Self> {
        let listener = TcpListener::bind(address)?;
        Ok(Self { address: listener.local_addr()?, listener, stop: Arc::default() })
    }

    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The startup message for the user, with a warning if the address is not a loopback address.
    #[must_use]
    pub fn banner(&self) -> String {
        let mut banner = format!(
            "Listening on postgresql://{}\n\
             This is a test tool: there is no authentication, and all data is lost on exit.\n\
             Press Ctrl-C to stop and print the report, or run SHOW shardlab.report.",
            self.address
        );
        if !self.address.ip().is_loopback() {
            banner += "\nwarning: anyone who can reach this address has full access";
        }
        banner
    }

    /// Returns a flag that any thread can set to make `run` return.
    #[must_use]
    pub fn stop_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.stop)
    }

    /// Makes SIGINT and SIGTERM stop the server. A second signal ends the process at once.
    pub fn stop_on_signals(&self) -> io::Result<()> {
        set_on_signals(&self.stop)
    }

    /// Serves clients until the server is stopped, and returns the report. The calling thread
    /// becomes the engine's thread.
    #[must_use]
    pub fn run(self, cluster: Cluster) -> Tally {
        let (sender, accepted) = mpsc::channel();
        let engine_thread = thread::current();
        thread::spawn(move || transport::accept(&self.listener, &sender, &engine_thread));
        let engine = RefCell::new(Engine::new(cluster));
        let (mut connections, mut context) = (Vec::new(), Context::from_waker(Waker::noop()));
        // Every iteration polls all connections, so the futures need no waker. The socket threads
        // unpark this thread when there is work, and the timeout lets deadlines be noticed.
        while !self.stop.load(Ordering::Relaxed) {
            thread::park_timeout(TICK);
            connections.extend(
                accepted
                    .try_iter()
                    .map(|transport| Box::pin(Connection::new(&engine, transport).serve())),
            );
            connections
                .retain_mut(|connection| connection.as_mut().poll(&mut context).is_pending());
            engine.borrow_mut().resume_blocked();
        }
        drop((connections, accepted));
        // One more connection makes the accepting thread notice that the receiver is gone.
        let _ = TcpStream::connect_timeout(&self.address, TICK);
        engine.into_inner().report
    }
}

/// Serves one client that sends `requests` and then disconnects, and returns the responses. Only
/// the socket and its threads are left out, which makes this fast and repeatable enough to fuzz.
#[must_use]
pub fn replay(cluster: Cluster, requests: &[u8]) -> Vec<u8> {
    let (output, responses) = mpsc::sync_channel(1);
    let transport = Transport::from_bytes(requests, output);
    let client = Arc::clone(&transport.client);
    let engine = RefCell::new(Engine::new(cluster));
    let mut connection = pin!(Connection::new(&engine, transport).serve());
    let (mut bytes, mut context) = (Vec::new(), Context::from_waker(Waker::noop()));
    while connection.as_mut().poll(&mut context).is_pending() {
        bytes.extend(responses.try_iter().flatten());
        engine.borrow_mut().resume_blocked();
        // There is no other client that could release a lock, so a statement that waits for one
        // would wait forever. Disconnecting ends it.
        if engine.borrow().cluster.is_blocked(client.id) {
            client.is_closed.store(true, Ordering::Relaxed);
        }
    }
    bytes.extend(responses.try_iter().flatten());
    bytes
}
