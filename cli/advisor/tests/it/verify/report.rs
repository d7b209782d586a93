//! Checks that `verify` confirms a true report, and refutes one with a planted error.

use super::{connect, installed, pin, postgres_url};
use shardlab_advisor::Advisor;
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{Input, Metrics, Options, Route, Target};
use shardlab_advisor_cli::servers::{Package, Postgres};
use shardlab_advisor_cli::verify::{Experiment, FigureCheck, Omission, Servers, Verification};
use shardlab_routing::{Abilities, Joins};

const SCHEMA: &str = "
    create table bids (buyer_id bigint not null, id bigint not null, amount int,
        primary key (buyer_id, id));
    create table offers (seller_id bigint not null, id bigint not null, buyer_id bigint not null,
        bid_id bigint not null, primary key (seller_id, id),
        foreign key (buyer_id, bid_id) references bids);";

/// Half of the calls join a bid to its offer. Only a lookup join would find the bid's shard.
const COUNTERS: &str = "query,calls,total_exec_time,rows
SELECT b.amount FROM offers o JOIN bids b ON b.buyer_id = o.buyer_id AND b.id = o.bid_id \
    WHERE o.seller_id = $1 AND o.id = $2,500,100.0,500
SELECT * FROM bids WHERE buyer_id = $1,500,100.0,500
";

const ROUTES_DIFFER: &str = "the routes differ";
const FIGURES_DIFFER: &str = "the report's figures differ";

fn input(workload: &str) -> Input {
    read_all(&[
        InMemoryFile { name: "schema.sql", bytes: SCHEMA.as_bytes() },
        InMemoryFile { name: "workload", bytes: workload.as_bytes() },
    ])
    .unwrap()
}

fn advisor(workload: &str, target: Target) -> Advisor {
    let pins = ["offers=seller_id", "bids=buyer_id"].map(pin).into();
    Advisor::new(input(workload), Options { target, shards: 4, pins, ..Options::default() })
        .unwrap()
}

/// One server that holds the databases of all runs of a test.
pub(super) struct TestServer {
    servers: Servers,
    _server: Postgres,
}

impl TestServer {
    pub(super) fn start() -> Option<Self> {
        let server = Postgres::start(&installed(Package::POSTGRES)?, 1, &[]).unwrap();
        Some(Self { servers: connect(postgres_url(&server)), _server: server })
    }

    pub(super) fn verify(&self, advisor: &Advisor) -> Verification {
        Experiment::new(advisor).unwrap().run(&self.servers).unwrap()
    }

    /// Verifies on PostgreSQL a report that credits it with the abilities of another target.
    fn verify_with_abilities_of(&self, workload: &str, target: Target) -> Verification {
        let mut advisor = advisor(workload, target);
        advisor.options.target = Target::Postgres;
        let mut experiment = Experiment::new(&advisor).unwrap();
        experiment.abilities = *target.abilities();
        experiment.run(&self.servers).unwrap()
    }
}

fn figure<'a>(result: &'a Verification, name: &str) -> &'a FigureCheck {
    result.figures.iter().find(|figure| figure.name == name).unwrap()
}

#[track_caller]
fn assert_routes_differ(result: &Verification, difference: &str) {
    assert_eq!(result.failures, [ROUTES_DIFFER, FIGURES_DIFFER], "{result}");
    assert!(result.to_string().contains(difference), "{result}");
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_join_that_postgres_scatters_is_reported_and_observed_as_a_scatter() {
    let Some(server) = TestServer::start() else { return };
    let result = server.verify(&advisor(COUNTERS, Target::Postgres));
    assert!(result.passed, "{result}");
    for (name, value) in [("One shard", 0.5), ("Scatter", 0.5), ("Shards per call", 2.5)] {
        let figure = figure(&result, name);
        assert_eq!([figure.reported, figure.observed, figure.coverage], [value, value, 1.0]);
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_planted_error_in_the_abilities_fails() {
    let Some(server) = TestServer::start() else { return };
    // With lookup joins, the report shows no scatter, as it did when it measured our own planner.
    let with_lookups = server.verify_with_abilities_of(COUNTERS, Target::Vitess);
    let scatter = figure(&with_lookups, "Scatter");
    assert_eq!([scatter.reported, scatter.observed], [0.0, 0.5]);
    assert_routes_differ(&with_lookups, "bids was used on the shards {0, 1, 2, 3}");

    let refusing_joins = server.verify_with_abilities_of(COUNTERS, Target::Citus);
    assert_routes_differ(&refusing_joins, "the servers ran the statement");

    let upsert = "insert into bids values (1, 1, 1) on conflict (buyer_id, id) do nothing;\n";
    let with_upserts = server.verify_with_abilities_of(&upsert.repeat(5), Target::Citus);
    assert_routes_differ(&with_upserts, "refused: there is no unique or exclusion constraint");

    // The report and the prediction must come from the same abilities.
    let advisor = advisor(COUNTERS, Target::Postgres);
    let mut experiment = Experiment::new(&advisor).unwrap();
    experiment.abilities = Abilities { joins: Joins::ByLookup, ..Abilities::POSTGRES_FDW };
    assert_eq!(experiment.run(&server.servers).unwrap().failures, [ROUTES_DIFFER]);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn a_planted_error_in_any_figure_fails() {
    let Some(server) = TestServer::start() else { return };
    // One transaction in four has two buyers, and one more scatters.
    let transaction = |number: usize| {
        let filter = match number % 4 {
            0 => format!("buyer_id = {}", number + 1_000),
            1 => format!("amount = {number}"),
            _ => format!("buyer_id = {number}"),
        };
        format!(
            "begin; update bids set amount = 1 where buyer_id = {number}; \
             select * from bids where {filter}; commit;\n"
        )
    };
    let log: String = (0..120).map(transaction).collect();
    let result = server.verify(&advisor(&log, Target::Postgres));
    assert!(result.passed && result.figures.len() == 4, "{result}");

    let errors: [fn(&mut Metrics); 5] = [
        |metrics| metrics.scatter_share = Some(0.1),
        |metrics| metrics.single_shard_share = Some(0.9),
        |metrics| metrics.routes.extend([(Route::SeveralKeys, 0.02)]),
        |metrics| metrics.shards_per_call = Some(1.3),
        |metrics| metrics.cross_shard_share = Some(0.3),
    ];
    for plant in errors {
        let mut advisor = advisor(&log, Target::Postgres);
        plant(&mut advisor.ranking.candidates[0].estimated);
        let result = server.verify(&advisor);
        assert_eq!(result.failures, [FIGURES_DIFFER], "{result}");
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn statements_without_a_compared_call_are_taken_out_of_the_figures() {
    let Some(server) = TestServer::start() else { return };
    let with_unsent = |calls: u64| {
        let unsent = format!("SELECT pg_sleep($1) FROM bids,{calls},1.0,1\n");
        server.verify(&advisor(&(COUNTERS.to_owned() + &unsent), Target::Postgres))
    };
    let result = with_unsent(250);
    assert!(result.passed, "{result}");
    let FigureCheck { reported, coverage, expected, observed, .. } = *figure(&result, "Scatter");
    let percentages = [reported, coverage, expected, observed].map(|share| (share * 100.0).round());
    assert_eq!(percentages, [60.0, 80.0, 50.0, 50.0]);

    let failures = with_unsent(1_500).failures;
    assert_eq!(failures, ["the compared statements have less than half of the calls"]);
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn transactions_are_compared_with_their_own_expectation() {
    let Some(server) = TestServer::start() else { return };
    // Of four transactions, one scatters, one stays on a shard, and two have a refused upsert.
    let transaction = |number: usize| {
        let statement = match number % 4 {
            0 => format!("select * from bids where amount = {number}"),
            1 => format!("select * from bids where buyer_id = {number}"),
            _ => format!(
                "insert into bids values ({number}, 1, 1) on conflict (buyer_id, id) do nothing"
            ),
        };
        format!(
            "begin; update bids set amount = 1 where buyer_id = {number}; {statement}; commit;\n"
        )
    };
    let log: String = (0..120).map(transaction).collect();
    let result = server.verify(&advisor(&log, Target::Postgres));
    assert!(result.passed, "{result}");
    let FigureCheck { reported, coverage, expected, observed, tolerance, .. } =
        *figure(&result, "Cross-shard transactions");
    let shares = [reported, coverage, expected, observed, tolerance];
    assert_eq!(shares.map(|share| (share * 100.0).round()), [25.0, 50.0, 50.0, 50.0, 1.0]);
    assert_eq!(result.transactions.as_ref().unwrap().left_out, [(Omission::Refused, 60)].into());
    for sentence in ["60 of 120: a statement was refused", "Only 60 of 120 transactions"] {
        assert!(result.to_string().contains(sentence), "{result}");
    }
}
