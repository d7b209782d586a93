//! Playback speed and memory use of TPC-C on a replicated SQL cluster.

use std::path::Path;

use shardlab::session::encode_link;

use super::browser::{ReleasePage, open_release_page};
use super::report_target;

pub(super) const SCENARIO: &str = "\
sql      4 shards, 3 replicas
workload tpcc, 4 warehouses, 200/s, 32 clients
end      60s
";

/// Opens a link and plays at top speed until the run ends, or for at most 150 s. The real time
/// includes simulating ahead, replaying and rendering.
const PLAY: &str = "
    const find = (role) => document.querySelector(`[data-role=${role}]`);
    const began = performance.now();
    const elapsed = () => (performance.now() - began) / 1000;
    const until = async (isDone) => {
        do await new Promise(resolve => setTimeout(resolve, 50)); while (!isDone() && elapsed() < 150);
    };
    location.hash = arguments[0];
    await until(() => find('sql-workload'));
    find('speed').value = find('speed').max;
    find('speed').dispatchEvent(new Event('input', { bubbles: true }));
    if (find('play').ariaLabel !== 'Pause') find('play').click();
    await until(() => find('play').ariaLabel !== 'Pause');
    const commits = Number(document.querySelector('[data-commits]').dataset.commits);
    return [find('clock').dataset.at / 1e6, elapsed(), commits, window.wasmBindings.memory_bytes() / 1e6];";

pub(super) fn tpcc(dist: &Path) -> Result<bool, String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    window.resize(1440, 900)?;
    // Wait for the last section of the gallery, so that its rendering is not measured.
    window.find(".topic:last-child .card")?;
    let link = format!("{}&at=1000&view=nodes", encode_link(SCENARIO));
    let result = window.run_async(PLAY, &[link.into()])?;
    let [simulated, real, commits, megabytes] =
        [0, 1, 2, 3].map(|index| result[index].as_f64().unwrap_or(f64::NAN));
    let (speed, rate, is_complete) = (simulated / real, commits / simulated, simulated >= 60.0);
    println!("TPC-C at 200/s on 4 shards of 3 replicas, played in Chromium");
    let results = [
        report_target("  simulated time played", &format!("{simulated:.1} s"), "60 s", is_complete),
        // Arrivals are random, and TPC-C rolls back 1% of new orders.
        report_target(
            "  commits per simulated second",
            &format!("{rate:.0}"),
            "190 at least",
            rate >= 190.0,
        ),
        report_target(
            "  simulated seconds per real second",
            &format!("{speed:.2}"),
            "1 at least",
            speed >= 1.0,
        ),
        report_target(
            "  all wasm memory of the page",
            &format!("{megabytes:.0} MB"),
            "500 MB at most, after 60 s",
            is_complete && megabytes <= 500.0,
        ),
    ];
    Ok(results.iter().all(|passed| *passed))
}
