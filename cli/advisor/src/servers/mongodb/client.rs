//! A minimal MongoDB client, which sends one command at a time.
//!
//! A command and its reply are each one BSON document behind a short header, the OP_MSG format.
//! That is all that a plain `mongodb://HOST:PORT` needs, so no driver is linked. Any other URL may
//! need authentication or TLS, and its commands are relayed through pymongo in a child process.

use crate::Result;
use bson::{Document, doc};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// The opcode of a command and of its reply.
const OP_MSG: u32 = 2013;
/// The kind of section that holds a single document.
const BODY_SECTION: u8 = 0;
/// The length, two request IDs, the opcode, the flags, and one byte for the kind of section.
const HEADER_BYTES: usize = 21;
const REPLY_TIMEOUT: Duration = Duration::from_secs(300);
const NEEDS_PYMONGO: &str = "a URL other than mongodb://HOST:PORT needs python3 with pymongo 4.3 \
    or later; run `pip install pymongo`";

/// A connection to a mongod or a mongos.
#[derive(Debug)]
pub enum MongoClient {
    Direct(TcpStream),
    /// Runs `relay.py`, which ends with its input.
    Relayed(Child),
}

impl MongoClient {
    pub fn connect(url: &str) -> Result<Self> {
        let address = url.strip_prefix("mongodb://").map(|rest| rest.trim_end_matches('/'));
        let is_plain =
            |address: &&str| address.contains(':') && !address.contains(['@', '/', '?', ',']);
        let mut client = match address.filter(is_plain) {
            Some(address) => {
                let stream = TcpStream::connect(address)
                    .map_err(|error| format!("could not connect to MongoDB: {error}"))?;
                stream.set_read_timeout(Some(REPLY_TIMEOUT))?;
                Self::Direct(stream)
            }
            None => Self::Relayed(spawn_relay(url).map_err(|_| NEEDS_PYMONGO)?),
        };
        client.run("admin", doc! { "ping": 1 })?;
        Ok(client)
    }

    /// Fails if the server refuses the command or any of its writes.
    pub fn run(&mut self, database: &str, command: Document) -> Result<Document> {
        Ok(self.try_run(database, command)??)
    }

    /// Runs a command. The outer error is a failed connection, and the inner one is the server's
    /// refusal.
    pub fn try_run(
        &mut self,
        database: &str,
        mut command: Document,
    ) -> Result<std::result::Result<Document, String>> {
        command.insert("$db", database);
        let body = command.to_vec()?;
        let reply = match self {
            Self::Direct(stream) => exchange(stream, &body)?,
            Self::Relayed(child) => relay(child, &body).ok_or(NEEDS_PYMONGO)?,
        };
        // The relay reports pymongo's own failures, such as a lost connection, in this field.
        if let Ok(message) = reply.get_str("relayError") {
            return Err(message.into());
        }
        // A failed command has `errmsg` at the top, and a failed write has it in `writeErrors`.
        let write_error =
            reply.get_array("writeErrors").ok().and_then(|errors| errors.first()?.as_document());
        Ok(match write_error.unwrap_or(&reply).get_str("errmsg") {
            Ok(message) => Err(message.into()),
            Err(_) => Ok(reply),
        })
    }
}

impl Drop for MongoClient {
    fn drop(&mut self) {
        if let Self::Relayed(child) = self {
            // The relay may have ended already, and a destructor cannot report a failure.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

fn exchange(stream: &mut TcpStream, body: &[u8]) -> Result<Document> {
    let length = (HEADER_BYTES + body.len()) as u32;
    // Only one request is in flight, so its ID can be fixed.
    let request_id = 1;
    let response_to = 0;
    let flags = 0;
    let header = [length, request_id, response_to, OP_MSG, flags].map(u32::to_le_bytes);
    stream.write_all(&[header.as_flattened(), &[BODY_SECTION], body].concat())?;
    // The reply's header can be skipped, because a BSON document starts with its own length.
    stream.read_exact(&mut [0; HEADER_BYTES])?;
    Ok(Document::from_reader(stream)?)
}

fn spawn_relay(url: &str) -> std::io::Result<Child> {
    let mut python = Command::new("python3");
    // Unlike arguments, the environment is hidden from other users.
    python
        .args(["-c", include_str!("relay.py")])
        .env("MONGODB_URL", url)
        .env("PYTHONSAFEPATH", "1");
    // In a process group of its own, the relay survives Ctrl-C and can still drop the database.
    python
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
}

fn relay(child: &mut Child, body: &[u8]) -> Option<Document> {
    child.stdin.as_mut()?.write_all(body).ok()?;
    Document::from_reader(child.stdout.as_mut()?).ok()
}

#[cfg(test)]
mod tests {
    use super::MongoClient;
    use bson::doc;
    use std::process::{Command, Stdio};

    #[test]
    fn a_failure_of_the_relay_is_not_a_refusal() {
        // `cat` returns each command as its reply.
        let echo = Command::new("cat").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut client = echo.map(MongoClient::Relayed).unwrap();
        assert!(matches!(client.try_run("admin", doc! { "errmsg": "refused" }), Ok(Err(_))));
        assert!(client.try_run("admin", doc! { "relayError": "disconnected" }).is_err());
    }
}
