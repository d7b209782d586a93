//! Runs that are long enough for the controller to forget old shard maps and commands.

use crate::LABS;
use shardlab_lab_sql::Process;
use shardlab_sharding::configuration::CONTROLLER;
use shardlab_testkit::{assert_holds, run_to_end};

/// g3 joins after the first shard maps are gone, so it must skip them.
const MANY_MOVES: &str = "\
sql 2 shards, 3 controllers
workload bank, 20 accounts, 10/s, for 125s
every 600ms from 1s until 120s move s0 to g2
every 600ms from 1300ms until 120s move s0 to g1
every 6s from 1010ms until 120s cancel-move s0
nemesis crash pause partition duplicate, every 5s..10s, lasting 200ms..1s, from 1s, until 110s
at 122s join g3
at 124s move s0 to g3
end 135s
expect shard-moves > 300
expect atomic-commits
expect consistent-tables
expect isolated-transactions
expect cleaned-up
expect shard-count = 3
";

#[test]
#[ignore = "slow: moves a shard hundreds of times under faults"]
fn hundreds_of_moves_keep_the_tables_consistent_and_the_histories_short() {
    let session = run_to_end(LABS, MANY_MOVES);
    assert_holds(&session);
    let view = session.lab_view::<Process>(0).expect("the scenario should have a database");
    for node in view.cluster.nodes() {
        let Some(Process::Server(server)) = view.cluster.machine(node) else { continue };
        let history = match server.replica(CONTROLLER) {
            Some(replica) => replica.state().controller.history(),
            None => server.history(),
        };
        assert!(history.base_epoch() > 100 && history.retained().len() < 250, "{node:?}");
    }
}

/// The controller remembers only the last 4,096 of these commands.
#[test]
fn forgotten_commands_are_not_reported_as_lost() {
    let scenario = "sql 1 shard\n\
        at 200ms ann: run \"create table t (id int primary key); insert into t values (1)\"\n\
        every 5ms from 500ms until 22s move s0 to g1\nend 23s\nexpect cleaned-up\n";
    assert_holds(&run_to_end(LABS, scenario));
}
