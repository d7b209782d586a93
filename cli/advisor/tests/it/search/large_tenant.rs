//! A large database with one busy tenant: its isolation, the servers and the number of shards.

use super::{assert_advice, best, input, with_sizes};
use shardlab_advisor::Advisor;
use shardlab_advisor::export::{export, report::text};
use shardlab_advisor::model::{Call, Input, Options, Pin, Placement, Server, Target};
use shardlab_base::hash::mix;

const BUSY_TENANT: u64 = 987_654;
const TB: u64 = 1_000_000_000_000;

/// An invoicing service with 21 TB, in which one tenant makes `percent` of the 80 calls a second.
pub(crate) fn invoicing(percent: u64) -> Input {
    let schema = "
        create table tenants (id bigint primary key, name text not null);
        create table invoices (id bigint primary key, tenant_id bigint not null references tenants);
        create table invoice_lines (id bigint primary key,
            tenant_id bigint not null references tenants,
            invoice_id bigint not null references invoices);";
    let statements = [
        (1000, "select * from invoices where tenant_id = $1 and id = $2"),
        (1000, "select * from invoice_lines where tenant_id = $1 and invoice_id = $2"),
        (200, "select * from invoices where tenant_id = $1"),
    ];
    let sizes = [("tenants", 1_000_000), ("invoices", 5 * TB), ("invoice_lines", 16 * TB)];
    let mut input = with_sizes(input(schema, &statements), &sizes);
    for number in 0..1000 {
        let tenant = if number % 100 < percent { BUSY_TENANT } else { mix(number) % 5000 };
        let arguments = vec![tenant.to_string(), mix(number + 1000).to_string()];
        let templates = 0..if number % 5 == 0 { 3 } else { 2 };
        let calls = templates.map(|template| Call { template, arguments: arguments.clone() });
        input.workload.sample.push(calls.collect());
    }
    (input.workload.is_traced, input.workload.seconds) = (true, Some(27.5));
    input
}

fn on_citus(input: Input, options: Options) -> Advisor {
    Advisor::new(input, Options { target: Target::Citus, ..options }).unwrap()
}

fn with_server(server: Server) -> Options {
    Options { server, ..Options::default() }
}

#[test]
fn a_tenant_that_fits_on_a_server_is_isolated() {
    let advisor = on_citus(invoicing(45), Options { shards: 8, ..Options::default() });
    assert_advice(&advisor, "invoices=tenant_id invoice_lines=tenant_id");
    let report = advisor.report();
    let advice = report.isolation.as_ref().unwrap();
    assert_eq!(advice.design, report.candidates[0].name);
    assert!(advice.steps[1].command.contains("isolate_tenant_to_new_shard"));
    assert!(!text(&report).contains(&BUSY_TENANT.to_string()));

    // The tenant's shard also has an eighth of the other 55 %, which is all that remains after it.
    let relief = advisor.ranking.evaluations[0].large_tenant.unwrap().relief;
    assert!((relief.busiest_before - (0.45 + 0.55 / 8.0)).abs() < 0.02, "{relief:?}");
    assert!((relief.busiest_after - 0.55 / 8.0).abs() < 0.02, "{relief:?}");
}

#[test]
fn isolation_is_only_an_alternative_unless_the_tenant_is_known_to_fit() {
    let mut untimed = invoicing(45);
    untimed.workload.seconds = None;
    let no_larger_server = with_server(Server { max_scale: Some(1.0), ..Server::default() });
    for (input, options, expected) in [
        (untimed, Options::default(), "which the input does not show"),
        (invoicing(45), no_larger_server, "outgrows the largest server"),
    ] {
        let advisor = on_citus(input, options);
        assert_advice(&advisor, "invoices=id");
        let advice = advisor.report().isolation.unwrap();
        assert!(advice.explanation.contains(expected), "{advice:?}");
    }
}

#[test]
fn isolation_needs_a_large_tenant_and_a_target_that_can_place_it() {
    assert_eq!(on_citus(invoicing(0), Options::default()).report().isolation, None);
    for target in Target::ALL {
        let advisor = Advisor::new(invoicing(45), Options { target, ..Options::default() });
        let steps = advisor.unwrap().report().isolation.map_or(0, |advice| advice.steps.len());
        assert_eq!(steps > 1, target.abilities().isolates_tenants, "{target:?}");
    }
}

#[test]
fn the_verdict_follows_the_horizon_and_the_server() {
    let headline = |options: Options| on_citus(invoicing(0), options).report().verdict.headline;
    // The largest server may hold 70 % of 32 TB, which 21 TB reach after two or three months.
    assert!(
        headline(Options::default()).starts_with("Shard: the largest server reaches its limit")
    );
    let next_month = Options { horizon_months: Some(1.0), ..Options::default() };
    assert!(headline(next_month).starts_with("Prepare to shard"));
    let large = Server { disk_gb: Some(100_000.0), memory_gb: Some(1000.0), ..Server::default() };
    assert_eq!(headline(with_server(large)), "Do not shard: use one database");
}

#[test]
fn the_export_has_the_recommended_number_of_shards() {
    // After a year there are 29.9 TB, and the fullest shard has 10 % more than its share.
    for (disk_gb, shards) in [(8000.0, 6), (2000.0, 24)] {
        let server = Server { disk_gb: Some(disk_gb), ..Server::default() };
        let advisor = on_citus(invoicing(0), with_server(server));
        let explanation = advisor.report().verdict.explanation;
        assert!(explanation.contains(&format!("It takes {shards} shards")), "{explanation}");
        let files = export(&advisor.input.schema, best(&advisor), &advisor.options).files;
        let setting = format!("citus.shard_count = {shards};");
        assert!(files.iter().any(|file| file.text.contains(&setting)));
    }
    let too_few = on_citus(invoicing(0), Options { shards: 3, ..Options::default() }).report();
    assert!(
        too_few.verdict.explanation.contains("the 3 of the designs and the export are too few")
    );
}

#[test]
fn an_invalid_server_or_horizon_is_refused() {
    for (options, expected) in [
        (with_server(Server { cores: Some(f64::NAN), ..Server::default() }), "cores"),
        (with_server(Server { disk_gb: Some(-1.0), ..Server::default() }), "disk"),
        (Options { horizon_months: Some(0.0), ..Options::default() }, "horizon"),
    ] {
        let error = Advisor::new(invoicing(0), options).err().unwrap();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn the_options_of_an_old_link_keep_their_meaning() {
    let json = r#"{"target": "citus", "shards": 4, "growth": 1.0, "pins": []}"#;
    let options = on_citus(invoicing(0), serde_json::from_str(json).unwrap()).options;
    assert_eq!((options.shards, options.growth), (4, Some(1.0)));
}

#[test]
fn a_shrinking_load_must_still_be_borne_today() {
    let server = Server { max_scale: Some(1.0), ..Server::default() };
    let verdict = |growth: f64| {
        let options = Options { growth: Some(growth), ..with_server(server) };
        on_citus(invoicing(0), options).report().verdict
    };
    assert_eq!(verdict(0.2).should_shard, Some(true));
    assert!(verdict(1e9).explanation.contains("too few"));
}

#[test]
fn the_verdict_warns_if_whole_tables_overfill_a_shard() {
    let warns = |table: &str| {
        let placement = Some(Placement::Unsharded);
        let pins = vec![Pin { table: table.into(), placement, ..Pin::default() }];
        let report = on_citus(invoicing(0), Options { pins, ..Options::default() }).report();
        report.verdict.explanation.contains("too much for one shard")
    };
    assert!(warns("invoice_lines") && !warns("tenants"));
}

#[test]
fn the_commands_for_isolation_fit_the_target() {
    let steps = |target: Target| {
        let advisor = Advisor::new(invoicing(45), Options { target, ..Options::default() });
        advisor.unwrap().report().isolation.unwrap().steps
    };
    assert!(steps(Target::Vitess)[0].command.starts_with("SELECT `tenant_id`"));
    assert!(steps(Target::Postgres)[1].command.contains("FROM \"invoice"));
}

#[test]
fn the_shard_that_receives_the_tenant_is_sized_before_the_migration() {
    for target in [Target::Postgres, Target::Citus, Target::Vitess] {
        let options = Options { target, shards: 6, ..Options::default() };
        let advisor = Advisor::new(invoicing(45), options).unwrap();
        // The shard gets 45 % of 21 TB and a sixth of the rest, and a server may hold 5.6 TB.
        let explanation = advisor.report().isolation.unwrap().explanation;
        for part in ["stores 11.4 TB today", "3 times as large as the others from the start"] {
            assert!(explanation.contains(part), "{explanation}");
        }
        let files = advisor.export(&advisor.report()).files;
        let runbook = &files.iter().find(|file| file.name == "runbook.md").unwrap().text;
        assert!(runbook.contains("large enough for it from the start"), "{runbook}");
        let has_estimate = runbook.contains("the fullest stores 11.4 TB");
        assert_eq!(has_estimate, target == Target::Postgres, "{runbook}");
    }
}

#[test]
fn the_copy_lasts_as_long_as_the_fullest_shard_needs() {
    let runbook = |input: Input| {
        let pins = vec![Pin {
            table: "invoice_lines".into(),
            key: Some(vec!["tenant_id".into()]),
            ..Pin::default()
        }];
        let options = Options { target: Target::Postgres, shards: 6, pins, ..Options::default() };
        let advisor = Advisor::new(input, options).unwrap();
        let files = advisor.export(&advisor.report()).files;
        files.into_iter().find(|file| file.name == "runbook.md").unwrap().text
    };
    // At 20 MB/s, storing 3.5 TB takes two days, and storing 11.4 TB takes more than six.
    let (even, skewed) = (runbook(invoicing(0)), runbook(invoicing(45)));
    assert!(even.contains("spread evenly") && even.contains("stored | 2.0 days"), "{even}");
    assert!(!skewed.contains("spread evenly") && skewed.contains("stored | 6.6 days"), "{skewed}");
}
