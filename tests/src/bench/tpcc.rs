//! Playback speed and memory use of TPC-C on a replicated SQL cluster.

use std::path::Path;

use shardlab::session::encode_link;
use shardlab_bench_report::Measurement;

use super::browser::{ReleasePage, open_release_page};
use super::{SPEED_UNIT, numbers};

pub(super) const SCENARIO: &str = "\
sql      4 shards, 3 replicas
workload tpcc, 4 warehouses, 200/s, 32 clients
end      60s
";

/// Opens a link and plays at top speed until the run ends, or for at most 150 s. The real time
/// includes simulating ahead, replaying and rendering. Returns the simulated seconds, the real
/// seconds, the number of commits and the megabytes of memory.
///
/// Only the statements view shows the commits, so the script opens it once the time and the memory have
/// been read.
const PLAY: &str = "
    const find = (role) => document.querySelector(`[data-role=${role}]`);
    const began = performance.now();
    const elapsed = () => (performance.now() - began) / 1000;
    const until = async (isDone) => {
        do await new Promise(resolve => setTimeout(resolve, 50)); while (!isDone() && elapsed() < 150);
    };
    location.hash = arguments[0];
    await until(() => find('show-statements'));
    find('speed').value = find('speed').max;
    find('speed').dispatchEvent(new Event('input', { bubbles: true }));
    if (find('play').ariaLabel !== 'Pause') find('play').click();
    await until(() => find('play').ariaLabel !== 'Pause');
    const realSeconds = elapsed(), megabytes = window.wasmBindings.memory_bytes() / 1e6;
    if (find('play').ariaLabel === 'Pause') find('play').click();
    find('show-statements').click();
    await until(() => find('sql-workload'));
    const commits = Number(document.querySelector('[data-commits]').dataset.commits);
    return [find('clock').dataset.at / 1e6, realSeconds, commits, megabytes];";

pub(super) fn tpcc(dist: &Path) -> Result<(), String> {
    let ReleasePage { server: _server, window } = open_release_page(dist)?;
    window.resize(1440, 900)?;
    // Wait for the start page, so that its loading is not measured.
    window.find("#app:not([inert]) .card")?;
    let link = format!("{}&at=1000&view=nodes", encode_link(SCENARIO));
    let result = window.run_async(PLAY, &[link.into()])?;
    let [simulated, real, commits, megabytes] = numbers(&result)?[..] else {
        return Err(format!("expected four numbers from the page, found {result}"));
    };
    Measurement::new("Simulated time played", simulated, "s").at_least(60.0).report();
    Measurement::new("Speed", simulated / real, SPEED_UNIT).at_least(4.0).report();
    // Arrivals are random, and TPC-C rolls back 1% of new orders.
    Measurement::new("Commits per simulated second", commits / simulated, "")
        .at_least(190.0)
        .report();
    let memory = Measurement::new("Memory at that point", megabytes, "MB");
    // The target is for the whole minute, so a shorter run must not appear to meet it.
    let memory = if simulated >= 60.0 { memory.at_most(500.0) } else { memory };
    memory.report();
    Ok(())
}
