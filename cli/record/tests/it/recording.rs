//! The file, as the advisor reads it.

use crate::harness::read_input;
use shardlab_advisor::input::{InMemoryFile, ProxyCall, ProxyLine, read_all};
use shardlab_advisor::model::{Input, Options};
use shardlab_advisor::{Advisor, simulate};
use shardlab_record::{Call, Event, Recording, Sink, UnanalyzedReason, ValuePolicy};
use std::fs;

const SCHEMA: &str = "create table t (id bigserial primary key, né text);";

/// Records 100 transactions of two calls in each of two interleaved sessions.
fn record(keeps_values: bool) -> Vec<u8> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("recording");
    let recording = Recording::create(&path, ValuePolicy::new(keeps_values)).unwrap();
    recording.consume(1, Event::Unanalyzed(UnanalyzedReason::Copy));
    for transaction in 0..100 {
        for template in ["insert into t (id) values ($1)", "select né from t where id = $1"] {
            for session in [1, 2] {
                let arguments = vec![(1_000 + 2 * transaction + session).to_string()];
                let call = Call { transaction, template: template.into(), arguments };
                recording.consume(session, Event::Call(call));
            }
        }
    }
    assert_eq!(recording.finish().unwrap().calls, 400);
    assert!(Recording::create(&path, ValuePolicy::new(keeps_values)).is_err());
    fs::read(path).unwrap()
}

/// Runs the sampled calls under the recommended design, as `verify` would, and counts them.
fn replay(input: Input) -> usize {
    let advisor = Advisor::new(input, Options::default()).unwrap();
    let design = &advisor.ranking.candidates[0].design;
    let dataset = simulate::dataset(&advisor, design).unwrap();
    let mut cluster = simulate::load(&advisor, design, &dataset).unwrap();
    let calls = dataset.transactions.iter().flatten();
    calls.map(|call| cluster.run(&call.sql).unwrap().len()).sum()
}

#[test]
fn the_advisor_sees_transactions_and_their_equal_keys() {
    let input = read_input(SCHEMA, &record(/* keeps_values */ false));
    assert_eq!(input.sources[1].summary, "400 calls of 2 statements");
    assert_eq!(
        input.sources[1].warnings,
        [
            "The proxy forwarded 1 statement that it could not analyze.",
            "A recording may show tests, so its rate of calls is not taken for your traffic."
        ]
    );
    assert_eq!(input.workload.sample.len(), 200);
    for calls in &input.workload.sample {
        assert!(calls.len() == 2 && calls[0].arguments == calls[1].arguments, "{calls:?}");
    }
}

#[test]
fn pseudonyms_do_not_hide_that_a_serial_key_rises() {
    let is_monotonic = |input| {
        let advisor = Advisor::new(input, Options::default()).unwrap();
        shardlab_advisor::risks::assess(&advisor.input, &advisor.analysis)[0][0].is_monotonic
    };
    let mut input = read_input(SCHEMA, &record(/* keeps_values */ false));
    // The calls may share a timestamp, which alone would make the advisor ignore their order.
    input.workload.has_unknown_order = false;
    assert!(is_monotonic(input.clone()));
    input.workload.has_keyed_pseudonyms = false;
    assert!(!is_monotonic(input));
}

#[test]
fn pseudonyms_can_be_simulated_on_columns_with_labels() {
    let schema = "create type status as enum ('open', 'paid');
        create table t (id int primary key, status status, kind text check (kind in ('a', 'b')));";
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("recording");
    let recording = Recording::create(&path, ValuePolicy::new(/* keeps_values */ false)).unwrap();
    for transaction in 1..=20 {
        for template in [
            "insert into t values ($1, $2, $3)",
            "update t set status = $2, kind = $3 where id = $1",
        ] {
            let arguments = vec![transaction.to_string(), "'paid'".into(), "'a'".into()];
            recording.consume(
                1,
                Event::Call(Call { transaction, template: template.into(), arguments }),
            );
        }
    }
    let input = read_input(schema, &fs::read(path).unwrap());
    assert_eq!(replay(input), 40);
}

#[test]
fn a_pseudonym_that_violates_a_check_still_reserves_its_key() {
    let schema = "create table t (id int primary key, stars int check (stars between 1 and 5));";
    let call = |transaction: u64| {
        // The IDs leave gaps, as pseudonyms do, and every other row has too many stars.
        let arguments =
            vec![(transaction * 37 % 101 + 1).to_string(), (5 + transaction % 2).to_string()];
        let (time, sql) = (String::new(), "insert into t values ($1, $2)".into());
        ProxyLine::Call(ProxyCall { time, session: 1, transaction, sql, arguments })
    };
    let lines = [ProxyLine::header(/* pseudonyms */ true)].into_iter().chain((0..100).map(call));
    let lines: Vec<_> = lines.map(|line| serde_json::to_string(&line).unwrap() + "\n").collect();
    let input = read_input(schema, lines.concat().as_bytes());
    assert_eq!(replay(input), 100);
}

#[test]
fn a_recording_may_be_cut_anywhere_in_its_last_line() {
    let bytes = record(/* keeps_values */ true);
    let last_line = bytes[..bytes.len() - 1].iter().rposition(|byte| *byte == b'\n').unwrap() + 1;
    for length in (last_line + 1..bytes.len() - 1).step_by(3) {
        let source = read_input(SCHEMA, &bytes[..length]).sources.remove(1);
        assert_eq!(source.summary, "399 calls of 2 statements");
        assert!(source.warnings.iter().any(|warning| warning.contains("incomplete")));
    }
}

#[test]
fn other_damage_is_refused() {
    let text = String::from_utf8(record(/* keeps_values */ true)).unwrap();
    for (damaged, expected) in [
        (text.replacen("\"sql\"", "\"", 1), "line 3 is not a part of a recording"),
        (text.clone() + "{\n", "line 403 is not a part of a recording"),
        (text.replacen("\"version\":1", "\"version\":2", 1), "format version 2"),
    ] {
        let error =
            read_all(&[InMemoryFile { name: "file", bytes: damaged.as_bytes() }]).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn only_a_log_of_the_server_gives_the_rate_of_the_traffic() {
    let call = |second: u32| {
        let time = format!("2025-01-01T10:00:{second:02}.000Z");
        let (sql, arguments) = ("delete from t where id = $1".into(), vec!["1".into()]);
        ProxyLine::Call(ProxyCall { time, session: 1, transaction: second.into(), sql, arguments })
    };
    let lines = [ProxyLine::header(/* pseudonyms */ true), call(0), call(50)];
    let recording = lines.map(|line| serde_json::to_string(&line).unwrap() + "\n").concat();
    assert_eq!(read_input(SCHEMA, recording.as_bytes()).workload.seconds, None);

    // The log has one call in five seconds, during the recording or on another day.
    for day in ["2025-01-01", "2025-01-02"] {
        let entry = |second| {
            format!("{day} 10:00:{second} UTC [7] LOG:  statement: delete from t where id = 2\n")
        };
        let log = entry(10) + &entry(20);
        let files = [("schema", SCHEMA), ("recording", &*recording), ("log", &*log)];
        let files = files.map(|(name, text)| InMemoryFile { name, bytes: text.as_bytes() });
        let workload = read_all(&files).unwrap().workload;
        assert_eq!(workload.seconds, Some(5.0 * workload.templates[0].calls as f64), "{day}");
    }
}
