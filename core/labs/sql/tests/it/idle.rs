//! An idle cluster stops polling for configurations, but still learns of them promptly.

use shardlab_lab_sql::Process;
use shardlab_testkit::{events, run_to_end};

use crate::LABS;

#[test]
fn idle_servers_do_not_poll() {
    let polls_until = |end: &str| {
        let session = run_to_end(LABS, &format!("sql 2 shards\nend {end}"));
        events(&session).iter().filter(|event| event.text.contains("get configurations")).count()
    };
    let polls = polls_until("11s");
    assert!(polls > 0);
    assert_eq!(polls_until("14s"), polls);
}

/// The runs end before the watches, which begin at about 10 s, could expire.
#[test]
fn a_new_configuration_wakes_idle_servers_despite_faults() {
    for (controllers, faults) in [
        ("3 controllers", "at 11s crash controller1"),
        ("3 controllers", "at 11s partition n1 | controller1"),
        ("1 controller", "at 11s crash controller1\nat 11500ms restart controller1"),
        ("1 controller", "at 12s partition n1 | controller1\nat 13200ms heal"),
    ] {
        let scenario =
            format!("sql 2 shards, {controllers}\n{faults}\nat 13s move s0 to g2\nend 13500ms");
        let session = run_to_end(LABS, &scenario);
        let view = session.final_lab_views::<Process>().next().expect("a SQL cluster");
        for node in view.cluster.nodes() {
            if let Some(Process::Server(server)) = view.cluster.machine(node) {
                assert_eq!(server.latest_config().epoch, 2, "{scenario}");
            }
        }
    }
}
