//! The tracker's model of the protocol, checked against a real server.

use crate::harness::{PASSWORD, TestProxy, TestServer, client_program, config, output_of};
use crate::messages::{bind, execute, message, parse, query, sync};
use postgres::NoTls;
use postgres::error::SqlState;
use postgres::fallible_iterator::FallibleIterator;
use shardlab_record::UnanalyzedReason;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

const TABLE: &str = "create table t (a int primary key, b text)";

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_driver_uses_portals_copy_and_large_values() {
    let Some(server) = TestServer::start(&[]) else { return };
    let proxy = TestProxy::with_values(server.port, "");
    assert!(config(proxy.port).password("wrong").connect(NoTls).is_err());
    let mut client = config(proxy.port).connect(NoTls).unwrap();
    client.batch_execute(TABLE).unwrap();
    for (rows, succeeds) in [("1\tx\n2\ty\n3\tz\n", true), ("1\tx\n", false)] {
        let mut copy = client.copy_in("copy t from stdin").unwrap();
        copy.write_all(rows.as_bytes()).unwrap();
        assert_eq!(copy.finish().is_ok(), succeeds);
    }
    let large = "x".repeat(20 << 20);
    let insert = "insert into t values ($1, $2) returning b";
    assert!(client.query_one(insert, &[&4, &large]).unwrap().get::<_, &str>(0) == large);

    let mut transaction = client.transaction().unwrap();
    let portal = transaction.bind("select a from t where a = any ($1)", &[&vec![1, 2, 3]]).unwrap();
    let fetched = [2, 2].map(|rows| transaction.query_portal(&portal, rows).unwrap().len());
    assert_eq!(fetched, [2, 1]);
    assert!(transaction.query(insert, &[&1, &"it's"]).is_err());
    transaction.rollback().unwrap();
    client.batch_execute("prepare p as delete from t where a = $1; execute p(3)").unwrap();

    let recorded = proxy.stop();
    let expected = [
        "select a from t where a = any ('{1,2,3}')",
        "insert into t values ('1', 'it''s') returning b",
        "delete from t where a = 3",
    ];
    assert_eq!(recorded.statements(), expected);
    assert_eq!(recorded.summary.transactions, 2);
    let unanalyzed = [(UnanalyzedReason::Copy, 2), (UnanalyzedReason::TooLarge, 1)];
    assert_eq!(recorded.summary.unanalyzed, unanalyzed.into());
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn errors_in_pipelines_and_in_copy_leave_the_tracker_in_step() {
    let Some(server) = TestServer::start(&[]) else { return };
    server.administer(&format!("{TABLE}; create view v as select 1 a"));
    server.allow("host all all all trust");
    let proxy = TestProxy::with_values(server.port, "");
    let insert = |value| [bind("", "s", &[value]), execute("")].concat();
    // Copying to a view fails after the server has asked for data, but before it reads any.
    let copy = |table: &str, rows: &[u8]| {
        let start = [parse("", &format!("copy {table} from stdin"), &[]), bind("", "", &[])];
        let rest = [execute(""), sync(), message(b'd', rows), message(b'c', b""), sync()];
        [start.concat(), rest.concat()].concat()
    };
    let requests = [
        b"\0\0\0\x17\0\x03\0\0user\0postgres\0\0".to_vec(),
        parse("s", "insert into t values ($1)", &[]),
        [insert("1"), insert("1"), insert("2"), query("delete from t"), sync()].concat(),
        [copy("t", b"3\tx\n"), insert("4"), sync()].concat(),
        [copy("t", b"3\tx\n"), insert("5"), sync()].concat(),
        [copy("v", b"1\n"), insert("6"), sync()].concat(),
        [insert("seven"), insert("8"), sync(), query("delete from t where a = 9")].concat(),
        message(b'X', b""),
    ];
    let mut socket = TcpStream::connect(("127.0.0.1", proxy.port)).unwrap();
    socket.write_all(&requests.concat()).unwrap();
    socket.read_to_end(&mut Vec::new()).unwrap();

    let recorded = proxy.stop();
    let mut expected =
        [1, 1, 4, 5, 6].map(|row| format!("insert into t values ('{row}')")).to_vec();
    expected.push("delete from t where a = 9".into());
    assert_eq!(recorded.statements(), expected);
    assert_eq!((recorded.summary.transactions, recorded.summary.rejected), (5, 2));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_data_error_is_a_call_unless_the_names_were_not_resolved() {
    let Some(server) = TestServer::start(&[]) else { return };
    server.administer(&format!(
        "{TABLE}; insert into t values (1, 'x'), (2, 'y'); \
         create function fail() returns int language plpgsql as 'begin raise syntax_error; end'"
    ));
    let proxy = TestProxy::with_values(server.port, "");
    let mut client = config(proxy.port).connect(NoTls).unwrap();
    client.batch_execute("prepare p (int, text) as delete from t where a = $1").unwrap();
    let calls = [
        "select 1/(a-a) from t",
        "update t set a = b::int",
        "select b::json from t",
        "select (select a from t)",
        "select fail() from t",
    ];
    let refused = [
        "delete from t where a = 'x' and hunter2",
        "delete from t where '{'::json is null and hunter2",
        "delete from t where b::varchar(0) = hunter2",
        r"delete from t where b = E'\u12' hunter2",
        r"delete from t where b = E'\xff' hunter2",
        "select * from (table t order by a fetch first null rows with ties) s where hunter2",
        "execute p('x', hunter2)",
    ];
    for sql in calls.iter().chain(&refused) {
        assert!(client.batch_execute(sql).is_err(), "{sql}");
        assert!(client.execute(*sql, &[]).is_err(), "{sql}");
    }
    let recorded = proxy.stop();
    assert_eq!(recorded.statements(), calls.map(|sql| [sql, sql]).concat());
    assert!(!recorded.text.contains("hunter2"), "{}", recorded.text);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn notifications_and_cancel_requests_arrive() {
    let Some(server) = TestServer::start(&["statement_timeout=60s"]) else { return };
    let proxy = TestProxy::with_values(server.port, "");
    let mut client = config(proxy.port).connect(NoTls).unwrap();
    client.batch_execute("listen news").unwrap();
    server.administer("notify news, 'hello'");
    let notification = client.notifications().timeout_iter(Duration::from_secs(60)).next().unwrap();
    assert_eq!(notification.unwrap().payload(), "hello");

    let (token, is_done) = (client.cancel_token(), AtomicBool::new(false));
    let error = thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                thread::sleep(Duration::from_millis(100));
                token.cancel_query(NoTls).unwrap();
            }
        });
        let result = client.batch_execute("select pg_sleep(100)");
        is_done.store(true, Ordering::Relaxed);
        result.unwrap_err()
    });
    assert_eq!(error.code(), Some(&SqlState::QUERY_CANCELED));
    assert!(error.as_db_error().unwrap().message().contains("user request"));
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn no_password_is_stored_with_values() {
    let Some(server) = TestServer::start(&[]) else { return };
    let proxy = TestProxy::with_values(server.port, "");
    let mut client = config(proxy.port).connect(NoTls).unwrap();
    client.batch_execute(TABLE).unwrap();
    for sql in [
        "create role ann password 'hunter2'; alter user ann encrypted password $$hunter2$$",
        "do $$ begin alter role ann password 'hunter2'; end $$",
        "create subscription s connection 'password=hunter2' publication p with (connect = false)",
        "insert into t values (1, 'postgresql://ann:hunter2@db') -- hunter2",
        "insert into t values (2, 'visible')",
    ] {
        client.batch_execute(sql).unwrap();
    }
    assert!(client.batch_execute("select * from t where b = hunter2").is_err());
    let text = proxy.stop().text;
    assert!(text.contains("visible") && !text.contains(PASSWORD), "{text}");
}

#[test]
#[ignore = "full tier: needs PostgreSQL and pgbench"]
fn every_call_of_concurrent_clients_is_recorded() {
    let Some(server) = TestServer::start(&[]) else { return };
    output_of(client_program("pgbench", server.port).arg("--initialize"));
    for mode in ["simple", "extended", "prepared"] {
        let proxy = TestProxy::with_values(server.port, "");
        let mut pgbench = client_program("pgbench", proxy.port);
        output_of(pgbench.args(["--no-vacuum", "--client=40", "--transactions=5", "-M", mode]));
        // pgbench first counts the branches. Each of its transactions has five calls.
        let summary = proxy.stop().summary;
        assert_eq!((summary.calls, summary.transactions), (1_001, 201), "{mode}");
        assert!(summary.unanalyzed.is_empty());
    }
}
