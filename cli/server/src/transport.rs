//! Socket I/O, which blocks and therefore runs outside the engine's thread.
//!
//! One thread accepts connections. Each connection then gets a reader thread, which decodes
//! requests, and a writer thread, which sends the encoded responses. Bounded queues connect both to
//! the engine's thread, so a client that sends too much or reads too little stalls only itself.
//!
//! To cancel a statement, a client opens a second connection and sends the process ID and secret
//! key that it received at startup. That connection's reader records the request in the target
//! `Client`, so cancellation works even while the engine's thread is busy with the statement. The
//! second connection does not count toward `MAX_SESSIONS`, so a full server still accepts it.
//!
//! A cancel request does not name a statement, and a client may have sent several without waiting.
//! The reader and the engine therefore both number the Query and Execute messages, starting at 1.
//! For example, if a cancel request arrives after messages 1 to 3, of which the first has finished,
//! it ends the second. The third then runs normally.
//!
//! Invariant: a cancel request ends at most one statement, and none that arrived after it.

use crate::response::protocol_error;
use crate::wire::{MAX_STARTUP_BYTES, write_fatal};
use bytes::BytesMut;
use pgwire::messages::cancel::CancelRequest;
use pgwire::messages::startup::SecretKey;
use pgwire::messages::{
    DecodeContext, PgWireFrontendMessage as Request, ProtocolVersion, SslNegotiationMetaMessage,
};
use shardlab_sql::{SqlError, SqlResult, SqlState, limits};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::thread::{self, Thread};
use std::time::Duration;

const MAX_SESSIONS: usize = 200;
/// Bounds the number of threads. The margin is for cancel requests, which cannot be told from new
/// sessions until their first message has been read.
const MAX_CONNECTIONS: usize = MAX_SESSIONS + 50;
const MAX_MESSAGE_BYTES: usize = limits::MAX_SQL_BYTES;
/// The capacity of the queues between a connection's threads and the engine's.
const QUEUE_LENGTH: usize = 8;
/// A client that stays silent for this long during startup loses its connection.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(10);
/// The size of the type tag that begins every message after startup.
const TAG_BYTES: usize = 1;
/// The size of a message's length field.
const LENGTH_BYTES: usize = 4;

/// The engine's end of a connection. Dropping it closes the socket after the pending output.
pub(crate) struct Transport {
    pub(crate) client: Arc<Client>,
    /// Requests from the reader thread. An error is the last item that the reader sends.
    pub(crate) input: Receiver<SqlResult<Request>>,
    /// Encoded messages for the writer thread.
    pub(crate) output: SyncSender<BytesMut>,
}

/// The state that the threads of a connection share.
#[derive(Default)]
pub(crate) struct Client {
    /// The session number, which the client knows as the process ID.
    pub(crate) id: u32,
    /// The random key that a cancel request must present along with `id`.
    pub(crate) secret: i32,
    /// The number of the last Query or Execute message that the reader has seen.
    last_received: AtomicU64,
    /// The value of `last_received` when the pending cancel request arrived; 0 if there is none.
    canceled_upto: AtomicU64,
    /// The client has sent a startup message, and counts toward `MAX_SESSIONS`.
    is_admitted: AtomicBool,
    /// The reader has stopped, because the socket closed or a message was malformed.
    pub(crate) is_closed: AtomicBool,
}

impl Client {
    fn cancel(&self) {
        self.canceled_upto.store(self.last_received.load(Ordering::Relaxed), Ordering::Relaxed);
    }

    /// Whether a pending cancel request applies to the message with this number.
    pub(crate) fn is_canceled(&self, message_number: u64) -> bool {
        message_number <= self.canceled_upto.load(Ordering::Relaxed)
    }

    /// Like `is_canceled`, but uses the request up, so that it spares the following messages.
    pub(crate) fn take_cancel(&self, message_number: u64) -> bool {
        let is_canceled = self.is_canceled(message_number);
        if is_canceled {
            self.canceled_upto.store(0, Ordering::Relaxed);
        }
        is_canceled
    }
}

/// Whether a message runs statements, and therefore gets a number for cancel requests.
pub(crate) fn is_cancelable(request: &SqlResult<Request>) -> bool {
    matches!(request, Ok(Request::Query(_) | Request::Execute(_)))
}

/// The live clients, for enforcing the connection limit and for routing cancel requests.
#[derive(Default)]
struct Registry(Mutex<Vec<Weak<Client>>>);

impl Registry {
    /// Registers a client with a new secret key. Returns `None` if there are too many clients.
    fn add(&self, id: u32) -> Option<Arc<Client>> {
        let mut clients = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        clients.retain(|client| client.strong_count() > 0);
        let secret = RandomState::new().hash_one(id) as i32;
        let client = Arc::new(Client { id, secret, ..Client::default() });
        clients.push(Arc::downgrade(&client));
        (clients.len() <= MAX_CONNECTIONS).then_some(client)
    }

    /// Lets a registered client start a session, unless there are too many.
    fn admit(&self, client: &Client) -> SqlResult<()> {
        let clients = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let live_clients = clients.iter().filter_map(Weak::upgrade);
        let sessions = live_clients.filter(|other| other.is_admitted.load(Ordering::Relaxed));
        if sessions.count() >= MAX_SESSIONS {
            return Err(too_many_clients());
        }
        client.is_admitted.store(true, Ordering::Relaxed);
        Ok(())
    }

    fn cancel(&self, request: &CancelRequest) {
        let clients = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for client in clients.iter().filter_map(Weak::upgrade) {
            if request.pid == client.id as i32
                && request.secret_key == SecretKey::I32(client.secret)
            {
                client.cancel();
            }
        }
    }
}

fn too_many_clients() -> SqlError {
    SqlError::new(SqlState::TooManyConnections, "sorry, too many clients already")
}

/// Accepts connections until the receiver of `accepted` is gone.
pub(crate) fn accept(listener: &TcpListener, accepted: &Sender<Transport>, engine: &Thread) {
    let registry = Arc::new(Registry::default());
    // Session 0 is reserved for the setup scripts.
    for (id, socket) in (1..).zip(listener.incoming()) {
        let Ok(transport) = socket.and_then(|socket| open(socket, id, &registry, engine)) else {
            // The cause, such as a lack of file descriptors, may persist, so avoid a busy loop.
            thread::sleep(crate::TICK);
            continue;
        };
        if accepted.send(transport).is_err() {
            return;
        }
        engine.unpark();
    }
}

/// Starts the reader and writer threads for a new socket. Beyond `MAX_CONNECTIONS`, it sends the
/// client an error instead.
fn open(
    mut socket: TcpStream,
    id: u32,
    registry: &Arc<Registry>,
    engine: &Thread,
) -> io::Result<Transport> {
    let Some(client) = registry.add(id) else {
        write_fatal(&mut socket, &too_many_clients())?;
        return Err(io::ErrorKind::ConnectionRefused.into());
    };
    socket.set_nodelay(true)?;
    let (requests, input) = sync_channel(QUEUE_LENGTH);
    let (output, responses) = sync_channel(QUEUE_LENGTH);
    let reader = Reader {
        decoder: Decoder::new(BufReader::new(socket.try_clone()?)),
        registry: Arc::clone(registry),
        client: Arc::clone(&client),
        engine: engine.clone(),
    };
    let engine = engine.clone();
    thread::Builder::new().spawn(move || write_responses(socket, &responses, &engine))?;
    thread::Builder::new().spawn(move || reader.run(&requests))?;
    Ok(Transport { client, input, output })
}

impl Transport {
    /// A connection without a socket or threads, whose client has sent `bytes` and nothing more.
    pub(crate) fn from_bytes(bytes: &[u8], output: SyncSender<BytesMut>) -> Self {
        let (requests, input) = channel();
        let mut decoder = Decoder::new(bytes);
        let mut request = decoder.read_startup(|_| Ok(()));
        // Sending cannot fail, because the receiver is still here.
        while request.is_ok() {
            let _ = requests.send(request);
            request = decoder.read_request();
        }
        let _ = requests.send(request);
        Self { client: Arc::new(Client { id: 1, ..Client::default() }), input, output }
    }
}

fn write_responses(mut socket: TcpStream, responses: &Receiver<BytesMut>, engine: &Thread) {
    while responses.recv().is_ok_and(|bytes| socket.write_all(&bytes).is_ok()) {
        engine.unpark();
    }
    // Shutting the socket down also ends the reader's blocking read. A failure means that the
    // socket is closed already.
    let _ = socket.shutdown(Shutdown::Both);
}

/// The state of the thread that reads and decodes one connection's messages.
struct Reader {
    decoder: Decoder<BufReader<TcpStream>>,
    registry: Arc<Registry>,
    client: Arc<Client>,
    engine: Thread,
}

fn connection_lost<E>(_: E) -> SqlError {
    SqlError::new(SqlState::ConnectionFailure, "could not receive data from client")
}

impl Reader {
    /// Forwards requests to the engine's thread until reading fails or the `Transport` is dropped.
    fn run(mut self, requests: &SyncSender<SqlResult<Request>>) {
        let mut request = self.read_startup();
        while request.is_ok() {
            if is_cancelable(&request) {
                self.client.last_received.fetch_add(1, Ordering::Relaxed);
            }
            if requests.send(request).is_err() {
                return;
            }
            self.engine.unpark();
            request = self.decoder.read_request();
        }
        self.client.is_closed.store(true, Ordering::Relaxed);
        // Sending fails only if the engine has already dropped the connection.
        let _ = requests.send(request);
        self.engine.unpark();
    }

    /// Reads the startup message. A cancel request arrives in its place and is applied here,
    /// without waiting for the engine.
    fn read_startup(&mut self) -> SqlResult<Request> {
        self.set_timeout(Some(STARTUP_TIMEOUT))?;
        // `N` declines, and the client goes on in plain text.
        let request = self.decoder.read_startup(|input| input.get_ref().write_all(b"N"))?;
        if let Request::CancelRequest(cancel) = &request {
            self.registry.cancel(cancel);
        } else {
            self.registry.admit(&self.client)?;
        }
        self.set_timeout(None)?;
        Ok(request)
    }

    fn set_timeout(&self, timeout: Option<Duration>) -> SqlResult<()> {
        self.decoder.input.get_ref().set_read_timeout(timeout).map_err(connection_lost)
    }
}

/// Turns the bytes that a client sends into requests.
struct Decoder<R> {
    input: R,
    /// Tells `pgwire` the phase of the handshake, on which the format of a message depends.
    context: DecodeContext,
}

impl<R: Read> Decoder<R> {
    fn new(input: R) -> Self {
        Self { input, context: DecodeContext::new(ProtocolVersion::PROTOCOL3_0) }
    }

    /// Reads the first message that is not a request for encryption, and calls `decline` for each
    /// one that is.
    fn read_startup(&mut self, decline: impl Fn(&R) -> io::Result<()>) -> SqlResult<Request> {
        let mut frame = self.read_frame(/* tag_bytes */ 0, MAX_STARTUP_BYTES)?;
        // In this phase, `pgwire` only tests whether the frame asks for encryption. If not, it
        // answers `None` and leaves the frame, which is decoded again once the phase has ended.
        while !matches!(
            self.decode(&mut frame)?,
            Request::SslNegotiation(SslNegotiationMetaMessage::None)
        ) {
            decline(&self.input).map_err(connection_lost)?;
            frame = self.read_frame(/* tag_bytes */ 0, MAX_STARTUP_BYTES)?;
        }
        self.context.awaiting_frontend_ssl = false;
        let request = self.decode(&mut frame)?;
        self.context.awaiting_frontend_startup = false;
        Ok(request)
    }

    fn read_request(&mut self) -> SqlResult<Request> {
        let mut frame = self.read_frame(TAG_BYTES, MAX_MESSAGE_BYTES)?;
        // `pgwire` would repair invalid or unterminated SQL text instead of rejecting it, so check
        // the strings first. Query (`Q`) begins with the text, and Parse (`P`) with a name and the
        // text.
        let string_count = match frame[0] {
            b'Q' => 1,
            b'P' => 2,
            _ => 0,
        };
        let mut strings = frame[TAG_BYTES + LENGTH_BYTES..].split_inclusive(|byte| *byte == 0);
        for _ in 0..string_count {
            let string = strings.next().and_then(|string| string.strip_suffix(&[0]));
            crate::types::utf8(string.ok_or_else(|| protocol_error("invalid string in message"))?)?;
        }
        self.decode(&mut frame)
    }

    /// Reads one whole message: a type tag, a four-byte length that includes itself, and the body.
    /// `tag_bytes` is 0 during startup, when messages have no tag, and 1 afterwards.
    fn read_frame(&mut self, tag_bytes: usize, max_length: usize) -> SqlResult<BytesMut> {
        let mut frame = BytesMut::zeroed(tag_bytes + LENGTH_BYTES);
        self.input.read_exact(&mut frame).map_err(connection_lost)?;
        let length = bytes::Buf::get_u32(&mut &frame[tag_bytes..]) as usize;
        if !(LENGTH_BYTES..=max_length).contains(&length) {
            return Err(protocol_error(format!(
                "invalid message length {length}; the limit is {max_length}"
            )));
        }
        frame.resize(tag_bytes + length, 0);
        self.input.read_exact(&mut frame[tag_bytes + LENGTH_BYTES..]).map_err(connection_lost)?;
        Ok(frame)
    }

    fn decode(&self, frame: &mut BytesMut) -> SqlResult<Request> {
        let request = Request::decode(frame, &self.context).map_err(protocol_error)?;
        request.ok_or_else(|| protocol_error("incomplete message"))
    }
}
