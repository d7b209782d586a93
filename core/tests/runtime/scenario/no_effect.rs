//! The parser reports statements and options that would have no effect on the declared clusters.
//!
//! Each scenario starts by declaring clusters, optionally named, as in `raft a: 3 nodes`. A later
//! `a:` or `a.` prefix addresses that cluster. `place` only computes a key placement.

use shardlab::LABS;
use shardlab::scenario::parse;

#[test]
fn ineffective_statements_and_undeclared_names_are_diagnosed() {
    // Each scenario yields one diagnostic, whose span ends with `span_text`. An option or command
    // that the cluster would ignore is a warning; the undeclared name `z` is an error.
    for (text, span_text, is_warning) in [
        ("raft 3 nodes\nat 1s weight n1 2", "weight n1 2", true),
        ("quorum 3 nodes\nat 1s weight n1 2", "weight n1 2", true),
        ("place jump, 3 nodes\nat 1s weight n1 2", "weight n1 2", true),
        ("cassandra 3 nodes\nat 1s weight n1 2", "weight n1 2", true),
        ("ring 2 nodes, n1 at 10%, n2 at 60%\nat 1s weight n1 2", "weight n1 2", true),
        ("list 2 nodes, eu on n1, us on n2\nat 1s weight n1 2", "weight n1 2", true),
        ("ring 3 nodes\nat 1s split \"m\"", "split \"m\"", true),
        ("raft 3 nodes\nat 1s merge \"m\"", "merge \"m\"", true),
        ("ring 3 nodes\nat 1s move k to n1", "move k to n1", true),
        ("ring 3 nodes\nat 1s explain user = 17", "explain user = 17", true),
        // The planted bug `early-ack` belongs to the ring lab.
        ("raft 3 nodes\nbug early-ack", "early-ack", true),
        ("raft a: 3 nodes\nrange b: 3 nodes\na: split m", "a: split m", true),
        ("raft a: 3 nodes\nquorum b: 3 nodes\nat 1s repair a.n1", "repair a.n1", true),
        ("ring 3 nodes\nstop-traffic z", "z", false),
        ("ring a: 3 nodes\nring b: 3 nodes\ntraffic on z, 5/s", "z", false),
        ("range a: 3 nodes\nrange b: 3 nodes\nz: split m", "z", false),
        // Splitting by load needs range sharding, which the `regions` option selects.
        ("shards 4 shards, split-load 50/s", "split-load", true),
        // The second commit protocol overrides the first.
        ("transfers 3 shards, two-phase, saga", "saga", true),
        // `g1` is a replica group, but `crash` expects a node.
        ("shards 3 machines\nat 1s c1: put x 1\nat 2s crash g1", "crash g1", true),
        // ID generators (`ids`) and storage engines (`engine`) only run their own workloads.
        ("ids ulid\nat 1s split m", "split m", true),
        ("ids i: ulid\nrange b: 3 nodes\ni: split m", "i: split m", true),
        ("ids ulid\ntraffic 5/s", "traffic 5/s", true),
        ("ids ulid\nload 9 keys", "load 9 keys", true),
        ("ids ulid\nat 1s c1: put x 1", "put x 1", true),
        ("engine lsm\nload 9 keys", "load 9 keys", true),
        // A directory places whole tenants (the prefix before `:`), and these keys have only one.
        ("place directory, 3 nodes\nload 9 keys \"user:{n}\"", "\"user:{n}\"", true),
        ("database a: serializable, x = 10\ntraffic 5/s", "traffic 5/s", true),
    ] {
        let diagnostics = parse(LABS, text).diagnostics;
        let actual: Vec<_> = diagnostics
            .iter()
            .map(|diagnostic| {
                (&text[diagnostic.start as usize..diagnostic.end as usize], diagnostic.is_warning)
            })
            .collect();
        let [(actual_span, actual_is_warning)] = actual[..] else {
            panic!("{text}: expected one diagnostic, found {diagnostics:?}");
        };
        assert_eq!(actual_is_warning, is_warning, "{text}: {diagnostics:?}");
        assert!(actual_span.ends_with(span_text), "{text}: {diagnostics:?}");
    }
    // In these similar scenarios, every statement takes effect.
    for text in [
        "ring 3 nodes\nat 1s weight n1 2",
        "place a: jump, 3 nodes\nplace b: ring, 3 nodes\nat 1s weight n1 2",
        "range 3 nodes\nat 1s split \"m\"",
        "place slots, 3 nodes\nat 1s move k to n1",
        "ring 3 nodes\nbug early-ack",
        "shards 3 machines, split-load 50/s, 2 regions",
        "transfers 3 shards, saga, 4 clients",
        // In the next two, `g1` also names a client, which can crash.
        "shards 3 machines\nat 1s g1: put x 1\nat 2s crash g1",
        "shards 3 machines\ntraffic g: 5/s, 2 clients\nat 2s crash g1",
        "place directory, 3 nodes\nload 9 keys \"t{n}:user\"",
        "place directory, 3 nodes\nload 9 keys \"a:{n}\"\nload 9 keys \"b:{n}\"",
        "ring 3 nodes\ntraffic z: 5/s\nat 1s stop-traffic z",
        "raft a: 3 nodes\nrange b: 3 nodes\nsplit m",
        "ids i: ulid\nraft b: 3 nodes\nload 9 keys\ntraffic 5/s\nat 1s c1: get x",
        "place jump, 3 nodes\nload 9 keys",
    ] {
        let diagnostics = parse(LABS, text).diagnostics;
        assert!(diagnostics.is_empty(), "{text}: {diagnostics:?}");
    }
}
