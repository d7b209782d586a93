//! A server on its own thread, and a client that can send arbitrary bytes.

use shardlab_server::Server;
use shardlab_sql::{Cluster, Settings};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// A running server on a free local port.
pub(crate) struct TestServer {
    pub(crate) address: SocketAddr,
    stop: Arc<AtomicBool>,
    thread: JoinHandle<String>,
}

impl TestServer {
    /// Has four shards, and a table `t` with the IDs 1 to 20.
    pub(crate) fn start() -> Self {
        Self::with_shards(4)
    }

    /// Like `start`, but with this many shards.
    pub(crate) fn with_shards(shards: usize) -> Self {
        let server = Server::bind("127.0.0.1:0").unwrap();
        let (address, stop) = (server.address(), server.stop_flag());
        let thread = thread::spawn(move || {
            let mut cluster = Cluster::new(Settings { shards, ..Settings::default() });
            cluster.run("create table t (id int primary key, n int)").unwrap();
            cluster.run("insert into t select i, 0 from generate_series(1, 20) i").unwrap();
            server.run(cluster).to_string()
        });
        Self { address, stop, thread }
    }

    /// Returns the report.
    pub(crate) fn stop(self) -> String {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().unwrap()
    }

    pub(crate) fn open(&self) -> Client {
        let socket = TcpStream::connect(self.address).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        Client { socket, key: Vec::new(), details: String::new() }
    }

    pub(crate) fn connect(&self) -> Client {
        let mut client = self.open();
        assert_eq!(client.exchange(&frame("", b"\0\x03\0\0user\0test\0\0")), "idle");
        client
    }
}

pub(crate) fn frame(tag: &str, body: &[u8]) -> Vec<u8> {
    [tag.as_bytes(), &(body.len() as u32 + 4).to_be_bytes(), body].concat()
}

pub(crate) fn query(sql: &str) -> Vec<u8> {
    frame("Q", format!("{sql}\0").as_bytes())
}

/// The first `count` values in the body of a DataRow, none of which may be NULL.
fn leading_values(body: &[u8], count: usize) -> Vec<String> {
    let mut rest = &body[size_of::<u16>()..];
    let next_value = |_| {
        let (length, tail) = rest.split_first_chunk().unwrap();
        let (value, tail) = tail.split_at(u32::from_be_bytes(*length) as usize);
        rest = tail;
        String::from_utf8_lossy(value).into_owned()
    };
    (0..count).map(next_value).collect()
}

/// A message from the server, without its length prefix.
struct BackendMessage {
    tag: u8,
    body: Vec<u8>,
}

/// A raw connection to a `TestServer`.
pub(crate) struct Client {
    pub(crate) socket: TcpStream,
    /// The body of BackendKeyData.
    pub(crate) key: Vec<u8>,
    /// The bodies of the errors, warnings and row descriptions so far, which `receive` abridges.
    pub(crate) details: String,
}

impl Client {
    pub(crate) fn send(&mut self, bytes: &[u8]) {
        self.socket.write_all(bytes).unwrap();
    }

    pub(crate) fn exchange(&mut self, bytes: &[u8]) -> String {
        self.send(bytes);
        self.receive()
    }

    pub(crate) fn run(&mut self, sql: &str) -> String {
        self.exchange(&query(sql))
    }

    /// The kind, the number of calls and the text of each row of `SHOW shardlab.report`.
    pub(crate) fn report(&mut self) -> Vec<String> {
        self.send(&query("show shardlab.report"));
        let mut rows = Vec::new();
        while let Some(message) = self.read_message().filter(|message| message.tag != b'Z') {
            if message.tag == b'D' {
                rows.push(leading_values(&message.body, 3).join(" | "));
            }
        }
        rows
    }

    /// Lists single-column rows, command tags and SQLSTATEs, up to the connection's next state.
    pub(crate) fn receive(&mut self) -> String {
        let mut summary = String::new();
        while let Some(BackendMessage { tag, body }) = self.read_message() {
            let text = String::from_utf8_lossy(&body);
            summary += match (tag, &*text) {
                (b'Z', "I") => return summary + "idle",
                (b'Z', "T") => return summary + "in block",
                (b'Z', _) => return summary + "failed",
                (b'G', _) => return summary + "copying",
                (b'D', _) => text.get(6..).unwrap_or("NULL"),
                (b'C', _) => text.trim_end_matches('\0'),
                (b'E', _) => text.split('\0').find_map(|field| field.strip_prefix('C')).unwrap(),
                (b's', _) => "suspended",
                _ => continue,
            };
            summary += ", ";
        }
        summary + "closed"
    }

    fn read_message(&mut self) -> Option<BackendMessage> {
        let mut header = [0; 5];
        if let Err(error) = self.socket.read_exact(&mut header) {
            assert_ne!(error.kind(), std::io::ErrorKind::WouldBlock, "the server did not answer");
            return None;
        }
        let [tag, length @ ..] = header;
        let mut body = vec![0; u32::from_be_bytes(length) as usize - 4];
        self.socket.read_exact(&mut body).ok()?;
        if tag == b'K' {
            self.key.clone_from(&body);
        }
        if matches!(tag, b'E' | b'N' | b'T') {
            self.details += &String::from_utf8_lossy(&body);
        }
        Some(BackendMessage { tag, body })
    }
}
