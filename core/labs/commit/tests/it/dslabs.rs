//! The transaction tests of lab 4 of DSLabs, a distributed systems course, by original name.
//!
//! Test 7, which moves shards constantly, is omitted because this lab does not migrate accounts.
//!
//! In the scenarios, an `auditor` sums all accounts and `transferred` counts committed transfers.
//! `bank-total` checks that money is conserved.
//! `consistent-audits` checks that every audit reads the correct total, and `outcome-matches-reply`
//! that clients are told what the shards did. `12 accounts = 100` sets each initial balance.

use shardlab_runtime::session::Session;
use shardlab_testkit::{assert_holds, run, scale};

use crate::LABS;

const RELIABLE: &str = "network latency 1ms..3ms\n";
/// The unreliable network of DSLabs drops a fifth of all messages.
const LOSSY: &str = "network latency 1ms..3ms, loss 20%\n";
const UNORDERED: &str = "network latency 1ms..40ms, duplicate 20%, reorder 50%\n";
/// The lossy network defeats most audits, so the loss ends before the one that follows the last
/// commit.
const FINAL_AUDIT: &str = "at 5s lose 0%\nat 5500ms audit\n";

fn run_bank(seed: u64, network: &str, topology: &str, script: &str) -> Session {
    let session = run(
        LABS,
        &format!(
            "seed {seed}\n{network}transfers {topology}, 12 accounts = 100, two-phase, snapshot-reads\n{script}\nend 6s\n\
        expect bank-total\nexpect atomic-commit\nexpect outcome-matches-reply\n"
        ),
    );
    assert_holds(&session);
    session
}

#[test]
fn transactions_test01_single_basic() {
    // Accounts are assigned round-robin, so accounts 1 and 3 are on the same shard.
    // A transfer within one shard does not exercise `atomic-commit`.
    assert_holds(&run(
        LABS,
        &format!(
            "seed 1\n{RELIABLE}\
             transfers 2 shards, 3 replicas, 12 accounts = 100, two-phase, snapshot-reads\n\
             at 1s pay 30 from 1 to 3\nend 6s\n\
             expect transferred = 1\nexpect bank-total\nexpect outcome-matches-reply"
        ),
    ));
}

#[test]
fn transactions_test02_multi_basic() {
    run_bank(
        1,
        RELIABLE,
        "2 shards, 3 replicas",
        "at 1s pay 30 from 1 to 2\nexpect transferred = 1",
    );
}

#[test]
fn transactions_test03_no_progress() {
    // The partition between the two shards blocks the second transfer.
    // `shard-coordinated` makes a transfer's first shard its coordinator.
    let script = "at 1s pay 30 from 1 to 2\nat 2s partition n1 | n2\nat 3s pay 30 from 1 to 2\nexpect transferred = 1";
    run_bank(1, RELIABLE, "2 shards, shard-coordinated", script);
}

#[test]
fn transactions_test04_to_test06_put_get_isolation() {
    for network in [RELIABLE, LOSSY] {
        let script = "expect consistent-audits\nexpect transferred > 0\nexpect audits > 0";
        let topology = "3 shards, 3 replicas, 5 clients, 1 auditor, until 4s";
        run_bank(1, network, topology, &format!("{FINAL_AUDIT}{script}"));
    }
}

/// The DSLabs "search" tests model-check message orders. This test samples orders by seed instead.
#[test]
fn transactions_test08_to_test12_searches() {
    let quick_run_seed_count = 8;
    for seed in scale::seeds(quick_run_seed_count, 0..=19) {
        let topology =
            ["2 shards, 2 clients, 1 auditor", "2 shards, 3 replicas, 2 clients, 1 auditor"]
                [seed as usize % 2];
        run_bank(
            seed,
            UNORDERED,
            &format!("{topology}, until 4s"),
            "expect consistent-audits\nexpect no-orphaned-locks",
        );
    }
}
