//! Transactions, malformed input and dropped connections, without a client library.

use crate::harness::{Client, TestServer, frame, query};
use std::io::Read;
use std::net::Shutdown;
use std::thread;
use std::time::{Duration, Instant};

const LOCK_ROW: &str = "begin; update t set n = n + 1 where id = 1";
const LOCKED: &str = "BEGIN, UPDATE 1, in block";

/// Parse, Bind with one binary argument, and Execute.
pub(crate) fn extended(sql: &str, argument: &[u8], max_rows: u8) -> Vec<u8> {
    let length = (argument.len() as u32).to_be_bytes();
    let bind = [&[0, 0, 0, 1, 0, 1, 0, 1][..], &length, argument, &[0, 0]].concat();
    let parse = frame("P", format!("\0{sql}\0\0\0").as_bytes());
    [parse, frame("B", &bind), frame("E", &[0, 0, 0, 0, max_rows])].concat()
}

fn cancel_request(client: &Client) -> Vec<u8> {
    frame("", &[&80_877_102_u32.to_be_bytes(), &client.key[..]].concat())
}

#[test]
fn batches_are_atomic() {
    let server = TestServer::start();
    let mut client = server.connect();
    assert_eq!(client.run("delete from t; select 1 / 0; select 2"), "DELETE 20, 22012, idle");
    for id in [21, 1, 22] {
        client.send(&extended("insert into t values ($1)", &[0, 0, 0, id], 0));
    }
    assert_eq!(client.exchange(&frame("S", &[])), "INSERT 0 1, 23505, idle");
    assert_eq!(client.run("delete from t; begin"), "DELETE 20, BEGIN, in block");
    assert_eq!(client.run("selec"), "42601, failed");
    assert_eq!(client.run("commit; select count(*) from t"), "ROLLBACK, 20, SELECT 1, idle");
    assert_eq!(client.run("begin; drop table t; rollback"), "BEGIN, DROP TABLE, 0A000, idle");
    server.stop();
}

#[test]
fn a_portal_resumes() {
    let server = TestServer::start();
    let first = extended("select id from t where id < $1 order by id", &[0, 0, 0, 4], 2);
    let requests = [first, frame("E", &[0; 5]), frame("S", &[])].concat();
    assert_eq!(server.connect().exchange(&requests), "1, 2, suspended, 3, SELECT 1, idle");
    server.stop();
}

#[test]
fn a_portal_without_a_result_set_runs_only_once() {
    let server = TestServer::start();
    let first = extended("update t set n = n + 1 where id = $1", &[0, 0, 0, 1], 0);
    let requests = [first, frame("E", &[0; 5]), frame("S", &[])].concat();
    assert_eq!(server.connect().exchange(&requests), "UPDATE 1, 55000, idle");
    server.stop();
}

#[test]
fn a_malformed_message_closes_only_its_connection() {
    let server = TestServer::start();
    let mut bystander = server.connect();
    bystander.run("begin; update t set n = 7 where id = 2");
    for startup in [b"GET / HTTP/1.1\r\n".to_vec(), frame("", &[]), frame("", &[9; 9])] {
        assert_eq!(server.open().exchange(&startup), "08P01, closed", "{startup:?}");
    }
    for message in [
        b"Q\x7f\xff\xff\xff".to_vec(),
        b"Q\0\0\0\x03".to_vec(),
        frame("Q", b"commit"),
        frame("?", &[]),
        frame("B", b"\0\0\xff\xff"),
    ] {
        let mut client = server.connect();
        assert_eq!(client.run(LOCK_ROW), LOCKED);
        assert_eq!(client.exchange(&message), "08P01, closed", "{message:?}");
    }
    assert_eq!(bystander.run("commit; select sum(n) from t"), "COMMIT, 7, SELECT 1, idle");
    server.stop();
}

#[test]
fn corrupting_any_byte_leaves_the_server_running() {
    let server = TestServer::start();
    let array = [1_i32, 0, 1700, 1, 1, 12, 0x2_0000, 1, 0x7_1388].map(i32::to_be_bytes).concat();
    let valid = [extended("select $1::numeric[]", &array, 0), frame("S", &[])].concat();
    for position in 0..valid.len() {
        for byte in [0, 0x7f, 0xff] {
            let (mut client, mut corrupt) = (server.connect(), valid.clone());
            corrupt[position] = byte;
            client.send(&corrupt);
            let _ = client.socket.shutdown(Shutdown::Write);
            client.receive();
        }
    }
    assert_eq!(server.connect().exchange(&valid), "{7.5}, SELECT 1, idle");
    server.stop();
}

#[test]
fn a_dropped_connection_rolls_back() {
    let server = TestServer::start();
    let mut holder = server.connect();
    holder.run("begin; delete from t where id = 2");
    for last_bytes in [
        Vec::new(),
        query("commit")[..8].to_vec(),
        query("delete from t where id = 2; commit"),
        [query("copy t from stdin"), frame("d", b"30\t5\n")].concat(),
    ] {
        let mut client = server.connect();
        assert_eq!(client.run(LOCK_ROW), LOCKED);
        client.send(&last_bytes);
    }
    holder.run("update t set n = n + 100 where id = 1");
    assert_eq!(holder.run("select sum(n) from t"), "100, SELECT 1, in block");
    server.stop();
}

#[test]
fn a_client_that_does_not_read_stalls_only_itself() {
    let server = TestServer::start();
    let mut stalled = server.connect();
    stalled.send(&query(&format!("select '{}' from t, t u", "x".repeat(100_000))));
    stalled.socket.peek(&mut [0]).unwrap();
    assert_eq!(server.connect().run("delete from t"), "DELETE 20, idle");
    server.stop();
}

#[test]
fn waits_end_by_timeout_cancellation_or_commit() {
    let server = TestServer::start();
    let (mut holder, mut waiter) = (server.connect(), server.connect());
    holder.run(LOCK_ROW);
    assert_eq!(waiter.run("set local lock_timeout = 20; delete from t"), "SET, 55P03, idle");
    let slow = "select count(*) from generate_series(1, 9000) a, generate_series(1, 9000) b where a + b < 0";
    assert_eq!(
        waiter.run(&format!("set local statement_timeout = 20; {slow}")),
        "SET, 57014, idle"
    );
    let cancel = cancel_request(&waiter);
    thread::scope(|scope| {
        let blocked = scope.spawn(|| waiter.run("delete from t"));
        while !blocked.is_finished() {
            assert_eq!(server.open().exchange(&cancel), "closed");
            thread::sleep(Duration::from_millis(5));
        }
        assert_eq!(blocked.join().unwrap(), "57014, idle");
    });
    waiter.send(&query("update t set n = n + 1 where id = 1 returning n"));
    holder.run("commit");
    assert_eq!(waiter.receive(), "2, UPDATE 1, idle");
    server.stop();
}

/// Sends a statement that needs a held lock. It blocks before the server handles any later request.
fn start_waiting(client: &mut Client, sql: &str) {
    // The large row is flushed at once, and the connection does not yield until `sql` blocks.
    client.send(&query(&format!("select repeat('x', 70000); {sql}")));
    client.socket.peek(&mut [0]).unwrap();
}

#[test]
fn a_cancel_request_interrupts_a_statement_that_has_waited_for_a_lock() {
    // RETURNING needs the updated row, so this runs after the wait. Hashing makes it far outlast
    // the delivery of a cancel request, whereas more rows would only exceed the work limit.
    let slow = "select count(*) from generate_series(1, 9000) a, generate_series(1, 9000) b \
                where length(md5((a + b)::text)) < n";
    for other_waiters in [0, 2] {
        let server = TestServer::start();
        // The server polls connections in this order, and then retries the blocked statements. The
        // waiter therefore cannot see a cancel request between the commit and its own retry.
        let (mut waiter, mut holder) = (server.connect(), server.connect());
        let mut others: Vec<_> = (0..other_waiters).map(|_| server.connect()).collect();
        holder.run(LOCK_ROW);
        start_waiting(&mut waiter, &format!("update t set n = 9 where id = 1 returning ({slow})"));
        for other in &mut others {
            start_waiting(other, "update t set n = n + 1 where id = 1");
        }
        holder.run("commit");
        assert_eq!(server.open().exchange(&cancel_request(&waiter)), "closed");
        assert!(waiter.receive().ends_with("57014, idle"));
        for other in &mut others {
            assert!(other.receive().ends_with("UPDATE 1, idle"));
        }
        let expected = format!("{}, SELECT 1, idle", 1 + other_waiters);
        assert_eq!(holder.run("select n from t where id = 1"), expected);
        server.stop();
    }
}

#[test]
fn a_cancel_request_ends_only_one_of_several_queued_queries() {
    let server = TestServer::start();
    let (mut holder, mut waiter) = (server.connect(), server.connect());
    holder.run(LOCK_ROW);
    // The large row is flushed at once, which shows that the first query has started.
    let first = query("select repeat('x', 70000); delete from t");
    waiter.send(&[first, query("update t set n = 5 where id = 2")].concat());
    waiter.socket.peek(&mut [0]).unwrap();
    assert_eq!(server.open().exchange(&cancel_request(&waiter)), "closed");
    assert!(waiter.receive().ends_with("57014, idle"));
    assert_eq!(waiter.receive(), "UPDATE 1, idle");
    server.stop();
}

#[test]
fn a_full_server_refuses_sessions_but_accepts_cancel_requests() {
    let server = TestServer::start();
    let mut clients: Vec<_> = (0..200).map(|_| server.connect()).collect();
    let startup = frame("", b"\0\x03\0\0user\0test\0\0");
    assert_eq!(server.open().exchange(&startup), "53300, closed");
    clients[0].run(LOCK_ROW);
    start_waiting(&mut clients[1], "delete from t");
    assert_eq!(server.open().exchange(&cancel_request(&clients[1])), "closed");
    assert!(clients[1].receive().ends_with("57014, idle"));
    server.stop();
}

#[test]
fn a_later_query_neither_clears_nor_receives_a_cancel_request() {
    let server = TestServer::start();
    let mut client = server.connect();
    let (cancel, count) = (cancel_request(&client), query("select count(*) from t"));
    assert_eq!(client.run("copy t from stdin"), "copying");
    assert_eq!(server.open().exchange(&cancel), "closed");
    client.send(&[frame("d", b"30\t5\n"), frame("c", &[]), count.clone()].concat());
    assert_eq!(client.receive(), "57014, idle");
    assert_eq!(client.receive(), "20, SELECT 1, idle");
    // The session is idle now, so there is nothing to cancel.
    assert_eq!(server.open().exchange(&cancel), "closed");
    assert_eq!(client.exchange(&count), "20, SELECT 1, idle");
    server.stop();
}

#[test]
fn a_batch_can_restart_an_identity() {
    let server = TestServer::start();
    let mut client = server.connect();
    client.run("create table s (id serial); insert into s default values");
    assert_eq!(
        client.run("truncate s restart identity; insert into s default values returning id"),
        "TRUNCATE TABLE, 1, INSERT 0 1, idle"
    );
    server.stop();
}

#[test]
fn a_session_that_waits_for_copy_data_is_not_idle() {
    let server = TestServer::start();
    let mut client = server.connect();
    let begin = "begin; set local idle_in_transaction_session_timeout = 20";
    assert_eq!(client.run(&format!("{begin}; copy t from stdin; commit")), "BEGIN, SET, copying");
    thread::sleep(Duration::from_millis(200));
    let reply = client.exchange(&[frame("d", b"30\t5\n"), frame("c", &[])].concat());
    assert!(reply.ends_with("COMMIT, idle"), "{reply}");
    server.stop();
}

#[test]
fn a_startup_option_can_contain_an_escaped_space() {
    let server = TestServer::start();
    let mut client = server.open();
    let startup = b"\0\x03\0\0user\0test\0options\0-c application_name=my\\ app\0\0";
    assert_eq!(client.exchange(&frame("", startup)), "idle");
    assert_eq!(client.run("select current_setting('application_name')"), "my app, SELECT 1, idle");
    server.stop();
}

#[test]
fn a_startup_parameter_overrides_an_option() {
    let server = TestServer::start();
    let mut client = server.open();
    let startup = b"\0\x03\0\0user\0test\0application_name\0a\0options\0-c application_name=b\0\0";
    assert_eq!(client.exchange(&frame("", startup)), "idle");
    assert_eq!(client.run("select current_setting('application_name')"), "a, SELECT 1, idle");
    server.stop();
}

#[test]
fn a_binary_date_or_timestamp_can_be_infinite() {
    let server = TestServer::start();
    let mut client = server.connect();
    client.send(&extended("select $1::date", &i32::MAX.to_be_bytes(), 0));
    client.send(&extended("select $1::timestamp", &i64::MIN.to_be_bytes(), 0));
    assert_eq!(client.exchange(&frame("S", &[])), "infinity, SELECT 1, -infinity, SELECT 1, idle");
    server.stop();
}

#[test]
fn copy_does_not_ask_for_generated_columns() {
    let server = TestServer::start();
    let mut client = server.connect();
    client.run("create table g (id int primary key, n int generated always as (id + 1) stored)");
    client.send(&query("copy g from stdin"));
    let one_text_column = frame("G", &[0, 0, 1, 0, 0]);
    let mut response = vec![0; one_text_column.len()];
    client.socket.read_exact(&mut response).unwrap();
    assert_eq!(response, one_text_column);
    assert_eq!(client.exchange(&[frame("d", b"1\n"), frame("c", &[])].concat()), "COPY 1, idle");
    server.stop();
}

#[test]
fn a_statement_after_a_driver_query_is_not_dropped() {
    let server = TestServer::start();
    let mut client = server.connect();
    let hstore = "SELECT t.oid, typarray FROM pg_type t JOIN pg_namespace ns \
        ON typnamespace = ns.oid WHERE typname = 'hstore';\n";
    assert_eq!(client.run(hstore), "SELECT 0, idle");
    assert_eq!(client.run(&format!("{hstore} delete from t")), "0A000, idle");
    for driver_query in [
        "WITH RECURSIVE typeinfo_tree( oid) AS (SELECT oid FROM pg_type) SELECT $1",
        "SELECT typname AS name, oid, typarray AS array_oid, oid::regtype::text AS regtype, \
         typdelim AS delimiter FROM pg_type t WHERE t.oid = to_regtype($1) ORDER BY t.oid",
    ] {
        for (rest, expected) in [(";", "idle"), ("; delete from t", "0A000, idle")] {
            client.send(&frame("P", format!("\0{driver_query}{rest}\0\0\0").as_bytes()));
            assert_eq!(client.exchange(&frame("S", &[])), expected, "{driver_query}{rest}");
        }
    }
    server.stop();
}

#[test]
fn a_portal_cannot_be_read_after_its_transaction_ends_or_fails() {
    let server = TestServer::start();
    for (sql, expected) in [("rollback; begin", "34000, failed"), ("selec", "25P02, failed")] {
        let mut client = server.connect();
        client.run("begin");
        client.send(&extended("select id from t where id < $1 order by id", &[0, 0, 0, 4], 1));
        assert_eq!(client.exchange(&frame("S", &[])), "1, suspended, in block");
        client.run(sql);
        assert_eq!(client.exchange(&[frame("E", &[0; 5]), frame("S", &[])].concat()), expected);
    }
    server.stop();
}

#[test]
fn ddl_does_not_end_a_block_that_has_written_locked_or_taken_a_snapshot() {
    let server = TestServer::start();
    let mut client = server.connect();
    for block in [
        "begin; update t set n = 1",
        "begin; select n from t for update",
        "begin isolation level repeatable read; select n from t",
    ] {
        client.run(block);
        assert_eq!(client.run("create table u (a int)"), "0A000, failed", "after {block}");
        client.run("rollback");
    }
    client.run("begin isolation level serializable; create table copy as select * from t");
    assert_eq!(client.run("update t set n = (select max(n) from copy)"), "0A000, failed");
    client.run("rollback");
    client.run("begin; set shardlab.ddl_commits = on; update t set n = 1");
    assert!(client.run("create table u (a int)").ends_with("CREATE TABLE, in block"));
    server.stop();
}

#[test]
fn ddl_obeys_a_local_timeout() {
    let server = TestServer::start();
    let (mut holder, mut waiter) = (server.connect(), server.connect());
    holder.run(LOCK_ROW);
    waiter.run("begin; set local lock_timeout = 20");
    assert_eq!(waiter.run("create index on t (n)"), "55P03, failed");
    server.stop();
}

#[test]
fn a_table_with_the_prefix_pg_keeps_its_own_errors() {
    let server = TestServer::start();
    let mut client = server.connect();
    client.run("create table pg_search_documents (id int primary key)");
    assert_eq!(client.run("select missing from pg_search_documents"), "42703, idle");
    assert_eq!(client.run("select relname from pg_class"), "0A000, idle");
    server.stop();
}

#[test]
fn copy_stores_neither_end_markers_nor_line_endings() {
    let server = TestServer::start();
    let mut client = server.connect();
    client.run("create table c (a text)");
    for (format, data, expected) in [
        ("", "a\r\n\\.\r\nb\r\n", "COPY 1, idle"),
        ("csv", "\"a\n\\.\n\"\n\\.\nb\n", "COPY 1, idle"),
        ("", "a\\\\.\n", "COPY 1, idle"),
        ("", "a\\.\n", "22P04, idle"),
        ("csv", "a\rb\r", "22P04, idle"),
    ] {
        assert_eq!(client.run(&format!("copy c from stdin {format}")), "copying");
        let messages = [frame("d", data.as_bytes()), frame("c", &[])].concat();
        assert_eq!(client.exchange(&messages), expected, "{data:?}");
    }
    server.stop();
}

#[test]
fn a_portal_fails_if_its_columns_have_changed() {
    let server = TestServer::start();
    let mut client = server.connect();
    client.run("begin");
    client
        .send(&[frame("P", b"\0select * from t\0\0\0"), frame("B", b"p\0\0\0\0\0\0\0\0")].concat());
    assert_eq!(client.exchange(&frame("S", &[])), "in block");
    client.run("alter table t drop n");
    client.send(&frame("E", b"p\0\0\0\0\0"));
    assert_eq!(client.exchange(&frame("S", &[])), "0A000, failed");
    server.stop();
}

#[test]
fn a_rollback_does_not_claim_to_undo_the_ddl_of_its_batch() {
    let server = TestServer::start();
    let mut client = server.connect();
    assert_eq!(client.run("drop table t; rollback"), "DROP TABLE, 0A000, idle");
    let committed = "create table u (a int); commit; begin; rollback";
    assert_eq!(client.run(committed), "CREATE TABLE, COMMIT, BEGIN, ROLLBACK, idle");
    server.stop();
}

#[test]
#[ignore = "full tier: updates 80,000 rows twice"]
fn rechecking_many_rows_takes_about_as_long_as_updating_them() {
    let server = TestServer::start();
    let (mut holder, mut waiter) = (server.connect(), server.connect());
    holder.run("insert into t select i, 0 from generate_series(21, 80000) i");
    let start = Instant::now();
    holder.run("begin; update t set n = n + 1");
    let uncontended = start.elapsed();
    start_waiting(&mut waiter, "update t set n = n + 1");
    holder.run("commit");
    assert!(waiter.receive().ends_with("UPDATE 80000, idle"));
    assert!(start.elapsed() < uncontended * 25, "{:?} and {uncontended:?}", start.elapsed());
    assert_eq!(holder.run("select sum(n) from t"), "160000, SELECT 1, idle");
    server.stop();
}
