//! Diagnostics and option parsing of the scenario language.

use shardlab::LABS;
use shardlab::scenario::parse::*;
use shardlab_placement::Strategy;

#[test]
fn diagnostics_have_spans_and_suggestions() {
    // Each scenario has one mistake. An empty suggestion means that none is offered.
    for (text, span_text, suggestion, is_warning) in [
        ("network latency 1ms, bandwith 5kB/s", "bandwith", "bandwidth", false),
        ("ring a: 2 nodes\nexpect lost == 0", "==", "=", false),
        ("ring a: 2 nodes\nexpect lost => 1", "=>", ">=", false),
        ("ring a: 2 nodes\nexpect lost < 0.0000001", "0.0000001", "", false),
        ("ring one: 2 nodes\nexpect moved(on) < 5%", "on", "one", false),
        ("ring one: 2 nodes\nexpect not durable(ine)", "ine", "one", false),
        ("ring b: 2 nodes\nc1: gett x", "gett", "get", false),
        ("ring b: 2 nodes\nb: jion n5", "jion", "join", false),
        ("ring 2 nodes\ndisk n1 deepth 3", "deepth", "depth", false),
        ("ring 2 nodes\ndisk deepth 3", "deepth", "depth", false),
        // A value without an option name, or an option that is missing or unknown.
        ("ring 2 nodes\ndisk n1 none", "none", "", false),
        ("ring 2 nodes\ndisk n1 3", "3", "", false),
        ("ring 2 nodes\ndisk n1", "n1", "", false),
        ("ring 2 nodes\nnode n1 cpu 50us", "cpu", "", false),
        ("ring 2 nodes\nclock n1 40ms", "40ms", "", false),
        ("ring 2 nodes\ndisk n1 deepth none", "deepth", "depth", false),
        ("ring 2 nodes\ngroup left: n1\nat 0s disk left 3", "3", "", false),
        ("ring 2 nodes\ngroup left: n1\nlink n2 | left 5ms", "5ms", "", false),
        ("ring 2 nodes\nat 0s node n1 cpu 50us", "cpu", "", false),
        ("ring 2 nodes\nlink n1 n2 none", "none", "", false),
        ("ring 2 nodes\nlink bandwidth 1MB/s", "bandwidth", "", false),
        ("ring 2 nodes\ntraffic 20 clints", "clints", "", false),
        ("raft 5 vnodes", "vnodes", "", false),
        ("ids ulid, 7 apples", "apples", "", false),
        ("ring 2 nodes\nlink n1 n2 los 5%", "los", "loss", false),
        // A repeated `end` or `title` is a warning. The non-ASCII titles check byte offsets.
        ("ring 2 nodes\nend 3s\nend 4s", "end 4s", "", true),
        ("title one\nring 2 nodes\ntitle   zwölf → ende \r", "title   zwölf → ende", "", true),
        ("title one\nring 2 nodes\ntitle a\n  and ö", "title a\n  and ö", "", true),
        // Names that are undeclared or already taken.
        ("ring 2 nodes\nexpect lost(c) = 0", "c", "", false),
        ("ring 2 nodes\nregion us: n1 n7", "n7", "", false),
        ("ring 2 nodes\ngroup g: n1\ngroup g: n2", "g", "", false),
        ("ring 2 nodes\nrack g: n1\nregion g: n2", "g", "", false),
        ("ring 2 nodes\nrack n1: n2", "n1", "", false),
        // A ring holds no elections.
        ("ring 2 nodes\nexpect elections = 0", "expect elections = 0", "", true),
        // A fault schedule that starts too late, or whose interval is reversed or zero.
        ("ring 2 nodes\nnemesis crash, from 25s", "nemesis crash, from 25s", "", false),
        ("ring 2 nodes\nnemesis crash, every 2s..1s", "2s..1s", "", false),
        ("ring 2 nodes\nnemesis crash, every 0ms", "0ms", "", false),
        // A repetition that ends before its first time, which by default is one interval.
        ("ring 2 nodes\nevery 1s from 3s until 2s crash n1", "2s", "", true),
        ("ring 2 nodes\nevery 3s until 2s crash n1", "2s", "", true),
        // A uniform distribution needs a range.
        ("ring 2 nodes\nnetwork latency uniform normal 10ms 2ms", "normal", "", false),
        // The columns of a file are numbered from 1.
        ("ring 2 nodes\nload file \"users.csv\" column 0", "0", "", false),
        // A name for several nodes where a single node is required.
        ("raft 3 nodes\nregion us: n1 n2\ntransfer leader to us", "us", "", false),
        ("place directory, 3 nodes\ngroup l: n1 n2\nmove a to l", "l", "", false),
        // A statement scheduled after the end of the run.
        ("ring a: 2 nodes\nend 3s\nat 5s crash n1", "at 5s crash n1", "", true),
        ("ring a: 2 nodes\nend 3s\nevery 5s crash n1", "every 5s crash n1", "", true),
        // The last voter leaves as a member of a group.
        ("raft 2 nodes\ngroup both: n1 n2\nat 1s leave both", "at 1s leave both", "", true),
        // Only a cluster that the client does not reach supports the operation.
        ("raft a: 3 nodes\nring b: 3 nodes\nb.c1: cas x 1 2", "b.c1: cas x 1 2", "", false),
        // Strategy options that cannot take effect as they are written.
        ("range 3 nodes, split at g, split at p", "split", "", false),
        ("place bounded, 3 nodes, 0% over", "over", "", false),
        ("place bounded, 3 nodes, 2.5% over", "over", "", false),
    ] {
        let diagnostics = parse(LABS, text).diagnostics;
        let actual: Vec<_> = diagnostics
            .iter()
            .map(|diagnostic| {
                let span_text = &text[diagnostic.start as usize..diagnostic.end as usize];
                (span_text, diagnostic.suggestion.as_deref().unwrap_or(""), diagnostic.is_warning)
            })
            .collect();
        assert_eq!(actual, [(span_text, suggestion, is_warning)], "{text}");
    }
}

#[test]
fn a_level_on_the_whole_key_uses_up_no_key_component() {
    let scenario = parse(LABS, "place layered, 2 nodes, key hash 2, region by eu us").scenario;
    let Strategy::Layered { levels } = &scenario.clusters[0].common.strategy else {
        panic!("expected a layered strategy");
    };
    assert_eq!([levels[0].key_part_index, levels[1].key_part_index], [None, Some(0)]);
}

#[test]
fn a_subject_that_cannot_restrict_its_command_is_an_error() {
    let diagnose = |command: &str| {
        parse(LABS, &format!("raft a: 3 nodes\nraft b: 3 nodes\nat 1s a: {command}")).diagnostics
    };
    for command in ["lose 20%", "disk sync 200ms", "node message 1ms", "heal", "traffic 5/s"] {
        let is_refused = diagnose(command).iter().any(|diagnostic| {
            !diagnostic.is_warning && diagnostic.message.contains("`a:` cannot restrict")
        });
        assert!(is_refused, "{command}");
    }
    for command in ["lose n1 20%", "disk n1 sync 200ms", "crash n1"] {
        assert!(diagnose(command).iter().all(|diagnostic| diagnostic.is_warning), "{command}");
    }
}

#[test]
fn none_parses_like_the_neutral_value() {
    // Both commands of a pair must parse identically. The `skew` pair checks the optional `+` sign.
    // `disk lie` acknowledges writes before they are durable, and `disk honest` turns that off.
    // `lose` drops messages.
    for (with_none, equivalent) in [
        ("disk n1 write none, sync none, fails none", "disk n1 write 0ms, sync 0ms, fails 0%"),
        ("disk lie none", "disk honest"),
        ("node n1 slow none", "node n1 slow 1x"),
        ("network latency none, loss none", "network latency 0ms, loss 0%"),
        ("link n1 n2 reorder none, slow none", "link n1 n2 reorder 0%, slow 1x"),
        ("lose none", "lose 0%"),
        ("lose n1 -> n2 none", "lose n1 -> n2 0%"),
        ("duplicate n1 -> n2 none", "duplicate n1 -> n2 0%"),
        ("slow n1 none", "slow n1 1x"),
        ("skew n1 +60s", "skew n1 60s"),
        ("clock n1 drift none", "clock n1 drift 0%"),
        ("drift n1 none", "drift n1 0%"),
    ] {
        let command = |text: &str| {
            let ParsedScenario { scenario, diagnostics } =
                parse(LABS, &format!("ring 3 nodes\n{text}"));
            assert!(diagnostics.is_empty(), "{text}: {diagnostics:?}");
            scenario.statements[0].command.clone()
        };
        assert_eq!(command(with_none), command(equivalent), "{with_none}");
    }
}

#[test]
fn repeated_diagnostics_are_deduplicated() {
    for (text, expected) in [
        ("ring 3 nodes\nnemesis transfer campaign, every 10ms", "requires a `raft` cluster"),
        ("raft 3 nodes\nend 2s\nnemesis crash, every 10ms", "will not execute"),
        ("ring 3 nodes\ncrash n9 n9", "unknown name"),
    ] {
        let ParsedScenario { scenario, diagnostics } = parse(LABS, text);
        // A `nemesis` line expands to many fault statements, each with the same problem. The last
        // case instead repeats the unknown name `n9` within one statement.
        assert!(scenario.statements.len() > 5 || text.contains("n9"), "{text}");
        assert_eq!(diagnostics.len(), 1, "{text}: {diagnostics:?}");
        assert!(diagnostics[0].message.contains(expected), "{text}: {diagnostics:?}");
    }
}

#[test]
fn statement_with_bidi_override_is_rejected() {
    let text = "title  שלום\nseed 7\nat 1s caption \"a \u{202e}b\"\nat 2s caption \"مرحبا\"\n";
    let ParsedScenario { scenario, diagnostics } = parse(LABS, text);
    assert_eq!((scenario.title.as_str(), scenario.statements.len()), ("שלום", 1));
    assert_eq!(diagnostics.iter().map(|diagnostic| diagnostic.line).collect::<Vec<_>>(), [3]);
    assert!(diagnostics[0].message.contains("U+202E"));
}

#[test]
fn parts_of_a_command_that_would_be_ignored_are_reported() {
    for (line, expected) in [
        ("at 1s duplicate n1 | n2", "a percentage"),
        ("traffic 100/s, closed", "the rate has no effect"),
    ] {
        let diagnostics = parse(LABS, &format!("ring 3 nodes\n{line}\n")).diagnostics;
        assert!(diagnostics[0].message.contains(expected), "{diagnostics:?}");
    }
}
