//! Legacy keyword spellings parse to the same scenario as their canonical names.

use shardlab::LABS;
use shardlab::scenario::aliases::{self, Alias, AliasTable};
use shardlab::scenario::{Command, ParsedScenario, keywords, parse, vary};
use shardlab::text::KeywordDoc;

/// A dump of the parsed scenario without source text or positions.
fn parsed(text: &str) -> String {
    let ParsedScenario { scenario, diagnostics } = parse(LABS, text);
    assert!(diagnostics.iter().all(|diagnostic| diagnostic.is_warning), "{text}: {diagnostics:?}");
    let statements = Vec::from_iter(
        scenario.statements.iter().map(|statement| (&statement.when, &statement.command)),
    );
    let assertions =
        Vec::from_iter(scenario.expectations.iter().map(|expectation| &expectation.assertion));
    format!("{:?} {:?} {statements:?} {assertions:?}", scenario.clusters, scenario.bugs)
}

/// Substitutes each spelling for `$` in `template` and compares the results.
fn assert_equivalent(template: &str, alias: &str, canonical: &str) {
    let parse_with = |keyword| parsed(&template.replace('$', keyword));
    assert_eq!(parse_with(alias), parse_with(canonical), "`{alias}` in `{template}`");
}

#[test]
fn aliases_parse_like_canonical_names() {
    for (table, statement) in [
        (aliases::FAULTS, "nemesis $"),
        (aliases::BUGS, "bug $"),
        (aliases::TRIGGERS, "when $ stop\nwhen n1 $ stop"),
        (aliases::INVARIANTS, "expect $"),
        (aliases::METRICS, "expect $ = 0\nexpect $ = $"),
    ] {
        for Alias { spelling: alias, canonical } in table {
            assert_equivalent(&format!("raft 3 nodes\n{statement}"), alias, canonical);
        }
    }
}

#[test]
fn metric_aliases_parse_as_separate_words() {
    // A hyphenated metric may also be written with spaces. `not-begun` is the exception, because
    // the `not` in `expect not begun` would negate the expectation.
    let metric_aliases = aliases::METRICS.iter().filter(|alias| alias.spelling != "not-begun");
    for Alias { spelling: alias, canonical } in metric_aliases {
        assert_equivalent("raft 3 nodes\nexpect $ = 0", &alias.replace('-', " "), canonical);
    }
}

#[test]
fn statement_and_option_aliases_parse_like_canonical_names() {
    for (template, alias, canonical) in [
        ("raft 3 nodes\nat 1s $ n1 | n2", "cut", "partition"),
        ("raft 3 nodes\ntraffic c: 10/s\nat 1s $ c", "quiet", "stop-traffic"),
        ("raft 3 nodes\nwhen leader $ \"Elected.\"", "say", "caption"),
        ("raft 3 nodes\nnode $ 1MB/s\nnode n1 $ 2MB/s", "card", "nic"),
        ("raft 3 nodes\ndisk $\ndisk n1 $", "grouped", "group-commit"),
        ("raft 3 nodes\nnemesis crash, $ leader", "aim", "target"),
        ("raft 3 nodes, $ 2kB", "piece", "chunk"),
        ("ring 3 nodes, $ 50ms", "beat", "heartbeat"),
        ("shards 3 regions, balance $", "apart", "group-per-shard"),
        ("transfers 3 shards, $", "at-first", "shard-coordinated"),
        ("transfers 3 shards, $", "at-client", "client-coordinated"),
    ] {
        assert_equivalent(template, alias, canonical);
    }
}

#[test]
fn user_defined_names_are_not_treated_as_aliases() {
    // `quiet` is an alias of `stop-traffic`. `cut` is an alias too, but here it names the traffic.
    let scenario = parse(LABS, "raft 3 nodes\ntraffic cut: 10/s\nat 1s quiet cut").scenario;
    assert_eq!(scenario.statements[1].command, Command::StopTraffic("cut".into()));
}

#[test]
fn legacy_option_can_be_varied() {
    // `vary` yields one scenario per value. `piece` is the legacy spelling of `chunk`.
    let variants = vary::variants(LABS, "vary piece 1kB 2kB\nraft 3 nodes, piece 4kB\n");
    assert_eq!(variants[1].text, "raft 3 nodes, piece 2kB\n");
}

#[test]
fn aliases_do_not_shadow_keywords() {
    let assert_disjoint = |table: AliasTable, documented: Vec<KeywordDoc>| {
        for KeywordDoc { keyword, .. } in documented {
            assert_eq!(aliases::resolve(table, keyword), keyword);
        }
    };
    assert_disjoint(aliases::STATEMENTS, keywords::statement_keywords(LABS).collect());
    assert_disjoint(aliases::FAULTS, keywords::NEMESIS_FAULTS.to_vec());
    assert_disjoint(aliases::BUGS, LABS.bugs().collect());
    assert_disjoint(aliases::TRIGGERS, keywords::events(LABS).collect());
    let invariants =
        keywords::invariants(LABS).map(|entry| KeywordDoc::new(entry.keyword, entry.help));
    assert_disjoint(aliases::INVARIANTS, invariants.collect());
    let metrics = keywords::metrics(LABS).map(|entry| KeywordDoc::new(entry.keyword, entry.help));
    assert_disjoint(aliases::METRICS, metrics.collect());
}

#[test]
fn renamed_options_remain_valid_group_names() {
    for name in ["nic", "group-commit"] {
        let scenario = parsed(&format!("raft 3 nodes\ngroup {name}: n2\nat 1s crash n1 {name}"));
        assert!(scenario.contains(&format!("{:?}", ["n1", name])), "{scenario}");
    }
}
