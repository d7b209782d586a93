//! Ports of MIT 6.5840's shardkv tests (2025), DSLabs lab 4 and TiKV's pd-simulator cases.
//!
//! The original pass thresholds apply, but long runs are shortened, and seeded message orders
//! replace DSLabs' state search. A *configuration* assigns shards to groups. A join takes two here:
//! the first adds the group without shards, and the second moves shards to it.
//!
//! Tests keep their upstream names, in which a "clerk" is a client, "ctrler" and "master" mean the
//! controller, and `5a` to `5c` are parts of the MIT lab.
//!
//! Scenarios name nodes `n1`, replica groups `g1`, shards `s0` and clients `c1`. A region is a
//! range shard, as in TiKV. The metric `unserved` counts the shards that no group serves.
//! `shard-moves` counts completed migrations, and `failed` counts failed client operations.
//! `partition n1` isolates that node, and `partition a | b` separates the two sides.

mod dslabs;
mod mit;
mod pd_simulator;

use std::fmt::Write;
use std::rc::Rc;

use shardlab_base::Time;
use shardlab_lab_shards::Process;
use shardlab_lab_shards::configuration::Configuration;
use shardlab_lab_shards::controller::Controller;
use shardlab_runtime::session::Session;
use shardlab_testkit::{run, scale};

use crate::LABS;

const RELIABLE: &str = "network latency 1ms..3ms\n";
/// MIT's network loses a tenth of all messages and holds each back for up to 27 ms.
const UNRELIABLE: &str = "network latency 1ms..27ms, loss 10%\n";
/// The unreliable network of DSLabs.
const LOSSY: &str = "network latency 1ms..3ms, loss 20%\n";
/// `one-owner`: at most one group serves a shard at a time. `settled`: at the end, every group has
/// the latest configuration and all migrations have finished. `durable`: no acknowledged write is
/// lost.
const INVARIANTS: &str = "expect linearizable\nexpect durable\nexpect one-owner\nexpect settled\n";
const OPERATION_MIX: &str = "40% get 20% put 20% cas 20% append";
/// Events to simulate per call of `Session::compute`, which returns true once it is done.
const EVENTS_PER_BATCH: u32 = 1_000_000;

/// Asserts all expectations. `one-owner` and `settled` may stay untested, as when no shard moves.
fn run_checked(scenario: &str) -> Session {
    let session = run(LABS, scenario);
    for verdict in session.verdicts() {
        let is_unexercised =
            verdict.is_untested() && ["one-owner", "settled"].contains(&&*verdict.text);
        assert!(
            verdict.holds == Some(true) || is_unexercised,
            "{scenario}\n{}: {}",
            verdict.text,
            verdict.reason
        );
    }
    session
}

/// Runs traffic on 12 shards and 60 keys for `seconds`. The store starts with one group, but has
/// enough nodes for `groups` groups of three. `script` holds further scenario lines.
fn run_store(network: &str, groups: u32, clients: u32, seconds: u32, script: &str) -> Session {
    let (machines, rate) = (3 * groups, clients * if network == RELIABLE { 30 } else { 3 });
    run_checked(&format!(
        "{network}shards {machines} machines, 1 group, 12 shards, timeout 200ms, deadline 20s\nload 60 keys \"user:{{n}}\"\n\
        traffic c: {rate}/s, {OPERATION_MIX}, keys uniform of 60, {clients} clients\n{script}\nat {seconds}s stop-traffic c\nend {}s\n\
        {INVARIANTS}expect failed = 0\n",
        seconds + 1
    ))
}

/// A group's three dedicated nodes. The three controller nodes come after all storage nodes, so in
/// a store with nodes for two groups, `nodes_of(3)` names the controllers.
fn nodes_of(group: u32) -> String {
    format!("n{} n{} n{}", 3 * group - 2, 3 * group - 1, 3 * group)
}

/// Seeks to `millis` and returns a metric, converted from millionths to whole units.
fn metric_at(session: &mut Session, millis: u64, name: &str) -> i64 {
    session.seek(Time(millis * 1_000));
    while !session.compute(EVENTS_PER_BATCH) {}
    let found = session.metrics().into_iter().find(|metric| metric.name == name);
    found.unwrap_or_else(|| panic!("missing metric `{name}`")).value / 1_000_000
}

/// A configuration, and the number of shards that it gives to each group.
#[derive(PartialEq)]
struct CountedConfig {
    shard_counts: Vec<usize>,
    config: Rc<Configuration>,
}

/// Every configuration of the run, oldest first.
fn configurations(session: &mut Session) -> Vec<CountedConfig> {
    session.seek(session.end());
    while !session.compute(EVENTS_PER_BATCH) {}
    let view = session.lab_views::<Process>().next().expect("scenario should have a sharded store");
    let shard_counts = |config: &Configuration| {
        let owned_by = |id| config.owners.iter().filter(|owner| **owner == Some(id)).count();
        config.groups.iter().map(|group| owned_by(group.id)).collect()
    };
    view.lab_metrics()
        .expect("lab metrics should exist")
        .configurations
        .iter()
        .map(|published| CountedConfig {
            shard_counts: shard_counts(&published.config),
            config: published.config.clone(),
        })
        .collect()
}

fn final_shard_counts(session: &mut Session) -> Vec<usize> {
    let CountedConfig { shard_counts, .. } =
        configurations(session).pop().expect("a configuration should exist");
    shard_counts
}

/// Scenario lines that apply `command` to each group in turn, `step_ms` apart.
fn staggered(
    command: &str,
    groups: std::ops::RangeInclusive<u32>,
    start_ms: u32,
    step_ms: u32,
) -> String {
    (0..)
        .zip(groups)
        .map(|(round, group)| format!("at {}ms {command} g{group}\n", start_ms + round * step_ms))
        .collect()
}

/// A finished run, and the numbers of its reads that succeeded and failed.
struct OutageReads {
    session: Session,
    succeeded: i64,
    failed: i64,
}

/// Reads every key while `group` is down. Returns the success and failure counts.
fn read_with_group_down(group: u32, shards: u32, script: &str) -> OutageReads {
    let reads: String = (0..60).map(|key| format!("at 4s c{key}: get user:{key}\n")).collect();
    let mut session = run_checked(&format!(
        "{RELIABLE}shards 6 machines, 1 group, {shards} shards, deadline 1s\nload 60 keys \"user:{{n}}\"\n{script}\n\
        at 3500ms crash {}\n{reads}end 6s\nexpect linearizable\nexpect one-owner\n",
        nodes_of(group)
    ));
    let [total, failed] = ["operations", "failed"].map(|name| metric_at(&mut session, 6_000, name));
    let CountedConfig { config: last, .. } =
        configurations(&mut session).pop().expect("a configuration should exist");
    let is_down = |key: &u32| {
        let owner = last.owner(last.shard(&shardlab_storage::Key::new(&format!("user:{key}"))));
        owner.is_some_and(|owner_id| owner_id.0 == group)
    };
    assert_eq!(
        (total, failed),
        (60, (0..60).filter(is_down).count() as i64),
        "exactly the keys of the crashed group should fail"
    );
    OutageReads { session, succeeded: total - failed, failed }
}
