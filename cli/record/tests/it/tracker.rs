//! The matching of requests and responses, without a server.

use crate::messages::{
    Conversation, INT4, bind, bind_in_format, execute, message, observe_all, parse, query,
    responses, strings, sync, type_list,
};
use shardlab_base::Rng;
use shardlab_record::{Tracker, TransactionMode};
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

const DELETE: &str = "delete from t where a = $1";

fn deleted(argument: &str) -> String {
    format!("{DELETE} [{argument}]")
}

/// Checks that the tracker is still in step, by running one more statement.
fn assert_in_step(conversation: &mut Conversation) {
    let events = conversation.send(&[query("delete from t where a = 9")]).receive("DELETE 1, idle");
    assert_eq!(events, [&deleted("9"), "end"]);
}

#[test]
fn a_query_counts_up_to_its_first_error() {
    let mut conversation = Conversation::new();
    conversation.send(&[query(
        "set a = 1; /* ; */ ; delete from t where a = ';'; delete from t where a = 2; table t",
    )]);
    let events = conversation.receive("SET, N, DELETE 1, !23503, idle");
    assert_eq!(events, [&deleted("';'"), &deleted("2"), "end"]);
    assert_in_step(&mut conversation);
}

#[test]
fn invalid_statements_and_catalog_queries_are_not_calls() {
    let mut conversation = Conversation::new();
    conversation.send(&[query("select * from t where a = 'O'Brien'"), query("")]);
    conversation.send(&[query("select * from pg_class"), query("create role r password 'x'")]);
    let events =
        conversation.receive("!42601, idle, I, idle, T, SELECT 0, idle, CREATE ROLE, idle");
    assert_eq!(events, ["rejected"]);
    assert_in_step(&mut conversation);
}

#[test]
fn a_failed_statement_is_a_call_only_if_its_error_shows_that_it_ran() {
    for (error, expected) in [
        ("22012", &["delete from t []", "end"][..]),
        ("21000", &["delete from t []", "end"]),
        ("42703 Wtrigger", &["delete from t []", "end"]),
        ("22P02 P9", &["rejected"]),
        ("22P02 P9 WJSON", &["rejected"]),
        ("42501", &["rejected"]),
        ("22021", &["AmbiguousError"]),
    ] {
        let mut conversation = Conversation::new();
        conversation.send(&[query("delete from t")]);
        assert_eq!(conversation.receive(&format!("!{error}, idle")), expected, "{error}");
        assert_in_step(&mut conversation);
    }
}

#[test]
fn an_error_skips_a_pipeline_up_to_its_sync() {
    let mut conversation = Conversation::new();
    conversation.send(&[parse("s", DELETE, &[])]);
    for value in ["1", "2", "3"] {
        conversation.send(&[bind("", "s", &[value]), execute("")]);
    }
    conversation.send(&[parse("s", "delete from skipped", &[]), query("table skipped"), sync()]);
    conversation.send(&[bind("", "s", &["4"]), execute(""), sync()]);
    let events = conversation.receive("1, 2, DELETE 1, 2, !40P01, idle, 2, A, DELETE 1, idle");
    assert_eq!(events, [&deleted("'1'"), &deleted("'2'"), "end", &deleted("'4'"), "end"]);
}

#[test]
fn a_refused_parse_leaves_the_earlier_statement() {
    let mut conversation = Conversation::new();
    conversation.send(&[parse("s", DELETE, &[]), parse("s", "table other", &[]), sync()]);
    assert_eq!(conversation.receive("1, !42P05, idle"), ["rejected"]);
    conversation.send(&[bind("", "s", &["1"]), execute(""), sync()]);
    assert_eq!(conversation.receive("2, DELETE 1, idle"), [&deleted("'1'"), "end"]);
}

#[test]
fn a_portal_counts_once_and_outlives_its_statement() {
    let mut conversation = Conversation::new();
    conversation
        .send(&[parse("", "select $2 from t where a = $1;", &[]), bind("p", "", &["1", "2"])]);
    conversation.send(&[parse("", "table other", &[]), execute("p"), execute("p"), execute("p")]);
    let events = conversation.send(&[sync()]).receive("1, 2, 1, D, s, D, s, SELECT 0, idle");
    assert_eq!(events, ["select $1 from t where a = $2 ['2', '1']", "end"]);
}

#[test]
fn a_cursor_counts_once() {
    let mut conversation = Conversation::new();
    conversation.send(&[query("declare c cursor with hold for select * from t where a = 1")]);
    conversation.send(&[query("fetch 2 from c"), execute("c"), sync()]);
    let events = conversation.receive("DECLARE CURSOR, idle, FETCH 2, idle, FETCH 1, idle");
    assert_eq!(events, ["select * from t where a = $1 [1]", "end"]);
}

#[test]
fn binary_values_are_decoded_with_declared_or_described_types() {
    const NUMERIC: u32 = 1700;
    const UUID: u32 = 2950;
    const ENUM: u32 = 20_000;
    let mut conversation = Conversation::new();
    let insert = "insert into t values ($1, $2, $3, $4, $5)";
    let values: [Option<&[u8]>; 5] = [
        Some(&[0, 0, 1, 2]),
        Some(&[0, 1, 0, 0, 0, 0, 0, 0, 0, 12]),
        Some(&[0xab; 16]),
        Some(b"paid"),
        None,
    ];
    let run = [bind_in_format("", "s", 1, &values), execute(""), sync()];
    conversation.send(&[parse("s", insert, &[INT4])]).send(&run);
    let events = conversation.receive("1, 2, INSERT 0 1, idle");
    assert!(events[0].contains(r"['258', E'\\x0001"), "{events:?}");

    conversation.send(&[strings(b'D', &["Ss"])]).send(&run);
    conversation
        .0
        .observe_responses(&message(b't', &type_list(&[INT4, NUMERIC, UUID, ENUM, INT4])));
    let uuid = "abababab-abab-abab-abab-abababababab";
    let expected = format!("{insert} ['258', '12', '{uuid}', 'paid', NULL]");
    assert_eq!(conversation.receive("n, 2, INSERT 0 1, idle"), [&expected, "end"]);
}

#[test]
fn sql_and_the_protocol_share_prepared_statements() {
    let mut conversation = Conversation::new();
    conversation.send(&[query(&format!("PREPARE Del (int) AS {DELETE}; EXECUTE DEL (-1 -- x\n)"))]);
    conversation.send(&[bind("", "del", &["2"]), execute(""), parse("S_1", DELETE, &[]), sync()]);
    conversation.send(&[query("execute \"S_1\"(1 + 2); deallocate prepare del; execute del(4)")]);
    assert_eq!(conversation.receive("PREPARE, DELETE 1, idle"), [&deleted("-1"), "end"]);
    assert_eq!(conversation.receive("2, DELETE 1, 1, idle"), [&deleted("'2'"), "end"]);
    assert_eq!(
        conversation.receive("DELETE 1, DEALLOCATE, DELETE 1, idle"),
        ["delete from t where a = ($1 + $2) [1, 2]", "UnknownPreparedStatement", "end"]
    );
}

#[test]
fn an_execute_that_repeats_a_long_argument_is_not_expanded() {
    let (uses, long) = (["$1"; 100].join(", "), "x".repeat(20_000));
    let script = format!("prepare p as delete from t where a in ({uses}); execute p('{long}')");
    let mut conversation = Conversation::new();
    conversation.send(&[query(&script)]);
    assert_eq!(conversation.receive("PREPARE, DELETE 1, idle"), ["TooLarge"]);
    assert_in_step(&mut conversation);
}

#[test]
fn a_statement_that_executes_itself_is_not_followed() {
    let mut conversation = Conversation::new();
    conversation.send(&[parse("s", "execute s", &[]), bind("", "s", &[]), execute(""), sync()]);
    assert_eq!(conversation.receive("1, 2, !57014, idle"), ["Unreadable"]);
}

#[test]
fn the_sync_that_copy_ignores_needs_no_response() {
    // The server answers the first Sync only if the COPY fails before it has read any message.
    for ending in ["COPY 1, idle", "!23505, idle", "!23505, idle, idle"] {
        let mut conversation = Conversation::new();
        conversation.send(&[parse("", "copy t from stdin", &[]), bind("", "", &[]), execute("")]);
        assert!(conversation.send(&[sync()]).receive("1, 2, G").is_empty());
        conversation.send(&[message(b'd', b"1\n"), message(b'c', b""), sync()]);
        conversation.send(&[query("delete from t where a = 1")]);
        assert_eq!(conversation.receive(ending), ["Copy"]);
        assert_eq!(conversation.receive("DELETE 1, idle"), [&deleted("1"), "end"]);
        assert_in_step(&mut conversation);
    }
}

#[test]
fn unreadable_statements_are_counted() {
    let mut conversation = Conversation::new();
    let function = "create function f() returns void begin atomic select 1; delete from t; end";
    conversation.send(&[query(function), message(b'Q', b"delete from \xe9\0"), message(b'F', b"")]);
    let events = conversation.receive("CREATE FUNCTION, idle, DELETE 1, idle, V, idle");
    assert_eq!(events, ["Unreadable", "Unreadable", "Procedural"]);

    // The scanner would end this string early, and take its second word for a name.
    conversation.0.observe_responses(&strings(b'S', &["standard_conforming_strings", "off"]));
    conversation.send(&[query(r"delete from t where a = 'my\' private \'x'")]);
    assert_eq!(conversation.receive("DELETE 1, idle"), ["Unreadable"]);
    assert_in_step(&mut conversation);
}

#[test]
fn quotes_that_the_server_reads_differently_are_not_recorded() {
    let mut conversation = Conversation::new();
    // The server has not yet reported that `standard_conforming_strings` is off.
    for sql in [
        r"delete from t where a = 'my\' private \'x'",
        r"delete from t where a = 'my\' private /* x'",
        r"delete from t where a = 'my\' private -- x'",
        r"delete from t where a = N'my\' private /* x' /* */ and b = '*/ -- '",
        "delete from t where a ` 'private' or a ` 'x'",
    ] {
        assert_eq!(conversation.send(&[query(sql)]).receive("DELETE 1, idle"), ["Unreadable"]);
    }
    conversation.send(&[query(r"delete from t where a = '`\'")]);
    assert_eq!(conversation.receive("DELETE 1, idle"), [&deleted(r"E'`\\'"), "end"]);
}

/// The first event of a statement that succeeds, or an empty string.
fn first_event(sql: &str) -> String {
    let events = Conversation::new().send(&[query(sql)]).receive("SELECT 0, idle");
    events.into_iter().next().unwrap_or_default()
}

#[test]
fn backslashes_with_only_one_possible_reading_are_recorded() {
    for condition in [r"a like b escape '\' or a like c escape '\'", r"a = '\\' -- it's"] {
        let event = first_event(&format!("delete from t where {condition}"));
        assert!(event.starts_with("delete from t where a"), "{condition}: {event}");
    }
}

#[test]
fn a_command_that_runs_a_query_counts_as_its_call() {
    let call = "select * from t where a = $1 [7]";
    for (command, expected) in [
        ("EXPLAIN ANALYZE VERBOSE {}", call),
        ("explain (format json, analyse) {}", call),
        ("explain (analyze 'on') create table u as {}", call),
        ("create temp table u (a) with (fillfactor = 50) on commit drop as {} with data", call),
        ("create materialized view u as {}", call),
        ("prepare p as {}; explain analyze execute p", call),
        ("explain {}", ""),
        ("explain (analyze, analyze false) {}", ""),
        ("create table u as {} with no data", ""),
        ("create view u as {}", ""),
        ("create table u (a int generated always as (7) stored)", ""),
        ("refresh materialized view u", "ViewRefresh"),
    ] {
        let sql = command.replace("{}", "select * from t where a = 7");
        let responses = "SELECT 0, ".repeat(sql.split(';').count()) + "idle";
        let events = Conversation::new().send(&[query(&sql)]).receive(&responses);
        assert_eq!(events.first().map_or("", String::as_str), expected, "{sql}");
    }
}

#[test]
fn a_join_of_a_table_with_the_catalog_is_a_call() {
    let sql = "select relname from pg_class c join t on t.tableoid = c.oid";
    assert_eq!(first_event(sql), format!("{sql} []"));
}

#[test]
fn a_slice_without_a_lower_bound_has_no_placeholder() {
    let sql = "select a[:n], (a)[1][:n] from t";
    assert_eq!(first_event(sql), "select a[:n], (a)[$1][:n] from t [1]");
}

#[test]
fn only_the_order_of_a_query_has_positions() {
    for (sql, expected) in [
        ("select rank() over (order by a, 4711) from t", "over (order by a, $1) from t [4711]"),
        ("select 1 from t window w as (partition by (select a) order by 42)", "by $2) [1, 42]"),
        ("select array_agg(a order by 42 desc) from t", "order by $1 desc) from t [42]"),
        ("select * from t order by ((42), a)", "order by (($1), a) [42]"),
        ("select * from (select a from t group by (1) order by 1) s", "(1) order by 1) s []"),
        ("select rank() over (order by a::char(9)) from t order by 1", "(9)) from t order by 1 []"),
    ] {
        let event = first_event(sql);
        assert!(event.ends_with(expected), "{event}");
    }
}

#[test]
fn values_in_sort_keys_are_not_left_in_the_template() {
    for (keys, expected) in [
        ("2, 4711 operator(=) a", "2, $1 operator(=) a [4711]"),
        ("4711 isnull", "$1 isnull [4711]"),
        ("(a, 7351090), (a, 47.11)", "(a, $1), (a, $2) [7351090, 47.11]"),
    ] {
        let mut conversation = Conversation::new();
        conversation.send(&[query(&format!("select * from t order by {keys}"))]);
        let events = conversation.receive("SELECT 0, idle");
        assert_eq!(events[0], format!("select * from t order by {expected}"));
    }
}

#[test]
fn a_commit_in_an_unreadable_script_ends_its_transaction() {
    let mut conversation = Conversation::new();
    conversation.send(&[query("begin; delete from t where a = 1")]);
    conversation.receive("BEGIN, DELETE 1, block");
    conversation.send(&[message(b'Q', b"commit; begin; -- \xe9\0")]);
    assert!(conversation.receive("COMMIT, BEGIN, block").contains(&"end".into()));
}

#[test]
fn a_refused_statement_does_not_delay_its_error() {
    // The analysis of this text takes quadratic time, which would be many minutes.
    let sql = format!("select * from t order by ({}1)", "1,".repeat(200_000));
    let mut conversation = Conversation::new();
    conversation.0.observe_requests(&query(&sql));
    let start = Instant::now();
    assert_eq!(conversation.receive("!54011, idle"), ["rejected"]);
    assert!(start.elapsed() < Duration::from_secs(30));
}

#[test]
fn the_calls_of_one_read_are_not_held_together() {
    let mut tracker = Tracker::new(TransactionMode::Server);
    tracker.observe_requests(&query(&"table t;".repeat(100)));
    let mut unread = &responses(&["SELECT 0"; 100].join(", "))[..];
    for _ in 0..100 {
        unread = tracker.observe_responses(unread);
        assert_eq!(tracker.drain_events().count(), 1);
    }
    assert!(unread.is_empty());
}

#[test]
fn short_values_count_towards_the_memory_of_prepared_statements() {
    let sql = format!("delete from t where a in ({}1)", "1,".repeat(100_000));
    let mut conversation = Conversation::new();
    for name in ["a", "b", "c"] {
        conversation.0.observe_requests(&parse(name, &sql, &[]));
        conversation.receive("1");
    }
    conversation.send(&[bind("", "c", &[]), execute(""), sync()]);
    assert_eq!(conversation.receive("2, DELETE 1, idle"), ["UnknownPreparedStatement"]);
}

#[test]
fn large_messages_are_counted_and_replace_the_unnamed_statement() {
    let large = "x".repeat(2 << 20);
    let mut conversation = Conversation::new();
    let requests = [
        [parse("", DELETE, &[]), bind("", "", &[&large]), execute("")],
        [parse("", &format!("delete from t -- {large}"), &[]), bind("", "", &[]), execute("")],
    ];
    conversation.0.observe_requests(&requests.concat().concat());
    let events = conversation.send(&[sync()]).receive("1, 2, DELETE 1, 1, 2, DELETE 1, idle");
    assert_eq!(events, ["TooLarge", "TooLarge"]);
    assert_in_step(&mut conversation);
}

#[test]
fn prepared_statements_and_unanswered_requests_are_limited() {
    let sql = format!("{DELETE} /* {} */ and true", "x".repeat(500_000));
    let mut conversation = Conversation::new();
    for name in 0..40 {
        conversation.0.observe_requests(&parse(&name.to_string(), &sql, &[]));
        conversation.receive("1");
    }
    conversation.send(&[bind("", "39", &["1"]), execute(""), sync()]);
    assert_eq!(conversation.receive("2, DELETE 1, idle"), ["UnknownPreparedStatement"]);
    for _ in 0..140 {
        conversation.0.observe_requests(&query(&sql));
    }
    assert_eq!(conversation.receive("DELETE 1, idle"), ["LostTrack"]);
}

#[test]
fn after_an_unexpected_response_statements_are_only_counted() {
    let mut conversation = Conversation::new();
    conversation.send(&[query("delete from t where a = 1")]);
    assert_eq!(conversation.receive("2, DELETE 1, idle"), ["LostTrack"]);
}

#[test]
fn damaged_conversations_cause_no_panic() {
    let requests = [
        query("begin; savepoint \"é\"; prepare p as select $1 from t; execute p('a'); release é"),
        parse("s", "select $1, E'\\x', $$a$$ from t", &[1007]),
        strings(b'D', &["Ss"]),
        bind_in_format("p", "s", 1, &[Some(&[0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 23, 0, 0, 0, 0])]),
        execute("p"),
        strings(b'C', &["Pp"]),
        sync(),
    ];
    let script = "BEGIN, SAVEPOINT, PREPARE, SELECT 1, RELEASE, block, 1, n, 2, G, s, 3, idle";
    let mut events = 0;
    for seed in 0..shardlab_test_scale::count(3_000, 100_000) {
        let mut rng = Rng::derive(seed, 0);
        let mut damage = |mut bytes: Vec<u8>| {
            for _ in 0..rng.below(4) {
                let position = rng.below(bytes.len() as u64) as usize;
                let other = bytes[rng.below(bytes.len() as u64) as usize];
                bytes[position] = [other, rng.next_u64() as u8][rng.below(2) as usize];
            }
            bytes
        };
        let mut tracker = Tracker::new(TransactionMode::Savepoints { depth: NonZeroUsize::MIN });
        tracker.observe_requests(&damage(requests.concat()));
        observe_all(&mut tracker, &damage(responses(script)));
        tracker.disconnect();
        events += tracker.drain_events().count();
    }
    assert!(events > 3_000, "the conversations were too damaged to test anything");
}
