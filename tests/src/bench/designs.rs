//! The time and memory that each system design needs to show its result.

use std::path::Path;

use super::browser::{ReleasePage, open_release_page};
use super::report_target;
use crate::paths;

/// Opens a gallery scenario and waits, for at most a minute, until its answer is on the page.
const OPEN: &str = "
    const began = performance.now();
    const elapsed = () => (performance.now() - began) / 1000;
    location.hash = `gallery=${arguments[0]}`;
    while (!document.querySelector('[data-role=answer] [data-outcome]') && elapsed() < 60) {
        document.querySelector('[data-role=answer-reveal]')?.click();
        await new Promise(resolve => setTimeout(resolve, 50));
    }
    const { memory } = await window.wasmBindings.default();
    return [elapsed(), memory.buffer.byteLength / 1e6];";

pub(super) fn designs(dist: &Path) -> Result<bool, String> {
    let mut all_met = true;
    let files = paths::files(&paths::root().join("static/scenarios/sql"));
    let names = files.iter().filter_map(|file| file.file_stem()?.to_str());
    for name in names.filter(|name| name.starts_with("design-")) {
        // Wasm memory never shrinks, so each design needs a fresh page.
        let ReleasePage { server: _server, window } = open_release_page(dist)?;
        window.resize(1440, 900)?;
        window.find(".topic:last-child .card")?;
        let result = window.run_async(OPEN, &[name.into()])?;
        let [seconds, megabytes] = [0, 1].map(|index| result[index].as_f64().unwrap_or(f64::NAN));
        all_met &= report_target(
            name,
            &format!("{seconds:.1} s, {megabytes:.0} MB"),
            "5 s and 300 MB at most",
            seconds <= 5.0 && megabytes <= 300.0,
        );
    }
    Ok(all_met)
}
