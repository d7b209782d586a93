//! The copying of bytes, with the test itself in the role of the server.

use crate::harness::TestProxy;
use crate::messages::{message, query, responses};
use shardlab_base::Rng;
use shardlab_record::Upstream;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

const STARTUP: &[u8] = b"\0\0\0\x12\0\x03\0\0user\0ann\0\0";
const SSL_REQUEST: &[u8] = b"\0\0\0\x08\x04\xd2\x16\x2f";
const CANCEL_REQUEST: &[u8] = b"\0\0\0\x10\x04\xd2\x16\x2epid!key!";

struct Fixture {
    listener: TcpListener,
    proxy: TestProxy,
}

/// The outer ends of a session.
struct Ends {
    client: TcpStream,
    server: TcpStream,
}

impl Fixture {
    fn new(ssl_mode: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        Self { listener, proxy: TestProxy::with_values(port, &format!("sslmode={ssl_mode}")) }
    }

    fn connect_client(&self, first_bytes: &[u8]) -> TcpStream {
        let mut client = TcpStream::connect(("127.0.0.1", self.proxy.port)).unwrap();
        client.write_all(first_bytes).unwrap();
        client
    }

    fn connect(&self, first_bytes: &[u8]) -> Ends {
        Ends { client: self.connect_client(first_bytes), server: self.listener.accept().unwrap().0 }
    }

    fn log_in(&self) -> Ends {
        let mut ends = self.connect(STARTUP);
        expect(&mut ends.server, STARTUP);
        let greeting = [message(b'R', &[0; 4]), responses("idle")].concat();
        pass(&mut ends.server, &mut ends.client, &greeting);
        ends
    }
}

fn expect(socket: &mut TcpStream, expected: &[u8]) {
    socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let mut received = vec![0; expected.len()];
    socket.read_exact(&mut received).unwrap();
    assert!(received == expected, "received {:?}", &received[..received.len().min(100)]);
}

fn pass(sender: &mut TcpStream, receiver: &mut TcpStream, bytes: &[u8]) {
    thread::scope(|scope| {
        scope.spawn(|| sender.write_all(bytes).unwrap());
        expect(receiver, bytes);
    });
}

fn read_rest(socket: &mut TcpStream) -> String {
    socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let mut bytes = Vec::new();
    socket.read_to_end(&mut bytes).unwrap();
    String::from_utf8_lossy(&bytes).into()
}

#[test]
fn arbitrary_bytes_pass_unchanged() {
    let fixture = Fixture::new("disable");
    let Ends { mut client, mut server } = fixture.log_in();
    let mut rng = Rng::derive(0, 0);
    let noise: Vec<u8> = (0..1 << 18).flat_map(|_| rng.next_u64().to_be_bytes()).collect();
    for bytes in [&message(b'Q', &noise)[..], b"P\0\0\0\0", &noise] {
        pass(&mut client, &mut server, bytes);
        pass(&mut server, &mut client, bytes);
    }
    drop(server);
    assert_eq!(read_rest(&mut client), "");
}

#[test]
fn a_client_that_has_finished_sending_still_gets_its_responses() {
    let fixture = Fixture::new("disable");
    let Ends { mut client, mut server } = fixture.log_in();
    client.write_all(&query("table t")).unwrap();
    client.shutdown(Shutdown::Write).unwrap();
    assert!(read_rest(&mut server).contains("table t"));
    pass(&mut server, &mut client, &responses("SELECT 0, idle"));
    assert_eq!(fixture.proxy.stop().statements(), ["select * from t"]);
}

#[test]
fn many_sessions_are_kept_apart_and_closed_at_the_end() {
    let fixture = Fixture::new("disable");
    let mut sessions: Vec<Ends> = (0..50).map(|_| fixture.log_in()).collect();
    let sql = |number| format!("delete from t where a = {number}");
    for (number, Ends { client, server }) in sessions.iter_mut().enumerate() {
        pass(client, server, &query(&sql(number)));
    }
    for Ends { client, server } in sessions.iter_mut().rev() {
        pass(server, client, &responses("DELETE 1, block"));
    }
    let recorded = fixture.proxy.stop();
    assert_eq!(recorded.statements(), (0..50).rev().map(sql).collect::<Vec<_>>());
    assert_eq!(recorded.summary.transactions, 50);
    assert_eq!(read_rest(&mut sessions[0].client), "");
}

#[test]
fn the_client_is_offered_neither_tls_nor_channel_binding() {
    let fixture = Fixture::new("disable");
    let Ends { mut client, mut server } = fixture.connect(&[SSL_REQUEST, STARTUP].concat());
    expect(&mut client, b"N");
    expect(&mut server, STARTUP);
    let version = message(b'v', &[0; 8]);
    let offer = message(b'R', b"\0\0\0\x0aSCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0\0");
    server.write_all(&[version.clone(), offer].concat()).unwrap();
    expect(&mut client, &[version, message(b'R', b"\0\0\0\x0aSCRAM-SHA-256\0\0")].concat());
}

#[test]
fn a_cancel_request_is_forwarded() {
    let fixture = Fixture::new("disable");
    let Ends { mut client, mut server } = fixture.connect(CANCEL_REQUEST);
    expect(&mut server, CANCEL_REQUEST);
    drop(server);
    assert_eq!(read_rest(&mut client), "");
}

#[test]
fn required_tls_is_never_given_up() {
    let fixture = Fixture::new("require");
    let Ends { mut client, mut server } = fixture.connect(STARTUP);
    expect(&mut server, SSL_REQUEST);
    server.write_all(b"N").unwrap();
    assert!(read_rest(&mut client).contains("does not offer TLS"));
    assert_eq!(read_rest(&mut server), "");
}

#[test]
fn a_malformed_startup_ends_only_its_own_connection() {
    let fixture = Fixture::new("disable");
    for length in [0_u32, 7, u32::MAX] {
        assert_eq!(read_rest(&mut fixture.connect_client(&length.to_be_bytes())), "");
    }
    fixture.log_in();
}

#[test]
fn urls_are_checked_without_showing_their_passwords() {
    for (url, expected) in [
        ("host=db password=hunter2", "expected a URL"),
        ("mysql://ann:hunter2@db", "expected a URL"),
        ("postgresql:///shop", "Unix sockets"),
        ("postgresql://ann:hunter2@a,b/shop", "one host"),
        ("postgresql://ann:x@hunter2/y@db", "percent-encode"),
        ("postgresql://ann:hunter2@db?sslmode=yes", "sslmode must be"),
        ("postgresql://db?sslmode=require&sslrootcert=system", "needs sslmode=verify-full"),
        ("postgresql://db?sslmode=verify-ca&sslrootcert=/missing", "cannot read"),
        ("postgresql://db?sslpassword=hunter2", "`sslpassword` is not supported"),
        ("postgresql://db?sslcert=ann.crt", "every local user could log in"),
        ("postgresql://db?channel_binding=require", "rules out a proxy"),
    ] {
        let error = Upstream::from_url(url).err().unwrap().to_string();
        assert!(error.contains(expected) && !error.contains("hunter2"), "{url}: {error}");
    }
    let url = "postgres://ann:hunter2@[::1]/shop?password=hunter2&sslmode=disable";
    let upstream = Upstream::from_url(url).unwrap();
    assert_eq!(upstream.address(), "[::1]:5432");
    assert_eq!(upstream.url_without_password(), "postgres://ann@[::1]/shop?sslmode=disable");
}
