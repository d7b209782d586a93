//! Checks that a prepared statement keeps its route, which `verify` itself cannot show, because it
//! sends each call with its arguments filled in.

use super::{SHARDS, advisor, installed};
use postgres::{Client, NoTls};
use shardlab_advisor::export::postgres::{Endpoint, setup};
use shardlab_advisor::model::Target;
use shardlab_advisor_cli::servers::{Package, Postgres};

/// The number of shards to which the coordinator has connected after ten calls with one key.
fn contacted_shards(coordinator: &mut Client) -> u64 {
    let statement = coordinator.prepare("select * from orders where user_id = $1").unwrap();
    for _ in 0..10 {
        coordinator.execute(&statement, &[&1_i64]).unwrap();
    }
    coordinator.execute("select from postgres_fdw_get_connections()", &[]).unwrap()
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_prepared_statement_stays_on_the_shard_of_its_key() {
    let Some(bin_dir) = installed(Package::POSTGRES) else { return };
    let servers = Postgres::start(&bin_dir, SHARDS + 1, &[]).unwrap();
    let connect = |server: usize| servers.config(server).connect(NoTls).unwrap();
    let endpoint = |server: usize| Endpoint {
        host: servers.socket_dir().display().to_string(),
        port: servers.config(server).get_ports()[0],
        database: "postgres".into(),
        user: "postgres".into(),
        password: None,
    };
    let advisor = advisor(Target::Postgres);
    let endpoints: Vec<_> = (0..SHARDS).map(endpoint).collect();
    let setup = setup(&advisor.input.schema, &advisor.ranking.candidates[0].design, &endpoints);
    for (server, statements) in setup.shards.iter().chain([&setup.coordinator]).enumerate() {
        connect(server).batch_execute(&statements.join(";\n")).unwrap();
    }
    assert_eq!(contacted_shards(&mut connect(SHARDS)), 1);

    let mut with_default = connect(SHARDS);
    with_default.batch_execute("set plan_cache_mode = auto").unwrap();
    assert_eq!(contacted_shards(&mut with_default), SHARDS as u64);
}
