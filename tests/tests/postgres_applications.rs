//! Runs the statements of real applications, if a copy exists, here and on PostgreSQL.

use harness::compatibility::application_directories;
use harness::postgres::Server;
use shardlab_compat::applications;
use shardlab_compat::grade::Grade;
use shardlab_test_scale::corpora;
use shardlab_testkit::report_skipped;

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn no_statement_differs_silently() {
    let Some(corpus) = corpora::find_or_skip("schemas") else { return };
    let directories = application_directories(&corpus);
    if directories.is_empty() {
        // The recorded statements have no public source, so a download lacks them.
        return report_skipped("no schema in SHARDLAB_CORPORA has a `statements.csv`");
    }
    let Some(server) = Server::start_or_skip() else { return };
    for directory in directories {
        let results = applications::run(&server.connection_string(), &directory).unwrap();
        let applications::CallCounts { executed, calls } = applications::executed_calls(&results);
        assert!(executed * 2 > calls, "{directory:?}: only {executed} of {calls} calls ran");
        for result in results {
            assert!(!matches!(result.grade, Grade::Wrong | Grade::Accepted), "{result}");
        }
    }
}
