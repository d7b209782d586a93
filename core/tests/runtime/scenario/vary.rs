//! The `vary` statement, which derives one scenario text per value of a parameter.

use shardlab::LABS;
use shardlab::scenario::vary::*;

fn first_variant(text: &str) -> String {
    variants(LABS, text).into_iter().next().map_or_default(|variant| variant.text)
}

#[test]
fn each_value_yields_a_variant() {
    let text = "vary nodes 1..8\nraft a: 3 nodes, reads log\nring b: 3 nodes, 3 replicas\nexpect nodes = 3\n";
    let generated = variants(LABS, text);
    let values: Vec<&str> = generated.iter().map(|variant| variant.value.as_str()).collect();
    // A range is swept by doubling.
    assert_eq!(values, ["1", "2", "4", "8"]);
    assert_eq!(
        generated[3].text,
        "raft a: 8 nodes, reads log\nring b: 8 nodes, 3 replicas\nexpect nodes = 3\n"
    );
}

#[test]
fn substitutes_value_before_or_after_keyword() {
    for (text, expected) in [
        ("disk write 200us sync 2ms\nvary sync 9ms 8ms", "disk write 200us sync 9ms\n"),
        (
            "network latency 1ms..2ms, loss 1%\nvary latency 5ms 6ms\n",
            "network latency 5ms, loss 1%\n",
        ),
        ("raft 3 nodes, reads log\nvary reads index lease\n", "raft 3 nodes, reads index\n"),
        (
            "ring 3 nodes\ntraffic c: 10/s, 50% get 50% put\nvary rate 20/s 30/s",
            "ring 3 nodes\ntraffic c: 20/s, 50% get 50% put\n",
        ),
        (
            "ring 3 nodes\ntraffic c: 10/s, 50% get 50% put\nvary get 20% 30%",
            "ring 3 nodes\ntraffic c: 10/s, 20% get 50% put\n",
        ),
        ("seed 7\nvary seed 1 2", "seed 1\n"),
    ] {
        assert_eq!(first_variant(text), expected);
    }
}

#[test]
fn invalid_vary_is_diagnosed() {
    for (text, expected) in [
        ("ring 3 nodes\nvary clients 1 2", "parameter `clients` does not occur"),
        ("ring 3 nodes\nvary nodes 1", "at least two values"),
        ("ring 3 nodes\nvary nodes 1 2\nvary nodes 1 2", "only one `vary`"),
        ("ring 3 nodes\nvary", "expected a parameter"),
    ] {
        let diagnostics = shardlab::scenario::parse(LABS, text).diagnostics;
        assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.message.contains(expected)),
            "{text}: {diagnostics:?}"
        );
    }
    assert!(variants(LABS, "ring 3 nodes").is_empty());
}

#[test]
fn a_timing_clause_is_not_the_value_of_its_command() {
    assert_eq!(first_variant("at 1s lose 5%\nvary lose 1% 2%"), "at 1s lose 1%\n");
}

#[test]
fn a_range_doubles_the_whole_number_or_is_refused() {
    assert_eq!(variants(LABS, "load 9 keys\nvary keys 1_500..6_000")[1].value, "3000");
    assert!(variants(LABS, "network latency 1ms\nvary latency 1.5ms..6ms").is_empty());
}
