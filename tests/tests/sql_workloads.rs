//! TPC-C, SmallBank and YCSB: consistency checks, comparison with PostgreSQL and cross-shard
//! transaction rates.

use clap::ValueEnum;
use harness::postgres::{Client, Server};
use shardlab_cli::sql::workload::{Name, Workload, run};
use shardlab_testkit::report_skipped;

fn wish(name: Name, scale: u64, transactions: u64) -> Workload {
    Workload {
        name,
        shards: 3,
        scale,
        transactions,
        remote_lines: 1,
        remote_payments: 15,
        seed: 1,
        print: false,
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_server_answers_each_statement_alike() {
    match Server::start("workloads") {
        Ok(server) => run_all(Some(Client::open(&server))),
        Err(why) => report_skipped(format!("PostgreSQL is not available ({why})")),
    }
}

#[test]
fn workloads_pass_their_consistency_checks() {
    run_all(None);
}

/// Runs every workload, and compares each result with PostgreSQL's if there is a client.
fn run_all(mut client: Option<Client>) {
    for name in Name::value_variants() {
        client.iter_mut().for_each(|it| drop(it.ask("drop table if exists usertable;")));
        let costs = run(&wish(*name, 2, 100), &mut |sql, rows| {
            let Some(client) = &mut client else { return };
            let plain: Vec<&str> =
                sql.lines().map(|it| if it.starts_with("  shard by") { ";" } else { it }).collect();
            let ours: Vec<String> = rows.iter().map(|it| it.join("|")).collect();
            assert_eq!(ours, client.ask(&(plain.join("\n") + ";")), "{sql}");
        });
        let kinds = match name {
            Name::Tpcc => 5,
            Name::Smallbank => 6,
            Name::YcsbC => 1,
            _ => 2,
        };
        assert_eq!(costs.expect("the workload runs").len(), kinds, "{name:?}");
    }
}

#[test]
fn a_tenth_of_new_orders_and_a_seventh_of_payments_cross_shards() {
    for (kind, cost) in run(&wish(Name::Tpcc, 3, 800), &mut |_, _| {}).expect("it runs") {
        let expected = match kind {
            "new-order" => 6..14,
            "payment" => 11..20,
            _ => 0..1,
        };
        assert!(
            expected.contains(&(100 * cost.distributed / cost.count)) && cost.scatters == 0,
            "{kind}: {cost:?}"
        );
    }
}
