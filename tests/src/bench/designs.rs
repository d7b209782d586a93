//! The time and memory that each system design needs to show its result.

use std::path::Path;

use shardlab_bench_report::Measurement;

use super::browser::{ReleasePage, open_release_page};
use super::number;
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
    if (elapsed() >= 60) throw new Error(`${arguments[0]} shows no result`);
    const { memory } = await window.wasmBindings.default();
    return [elapsed(), memory.buffer.byteLength / 1e6];";

pub(super) fn designs(dist: &Path) -> Result<(), String> {
    let files = paths::files(&paths::root().join("static/scenarios/sql"));
    let names = files.iter().filter_map(|file| file.file_stem()?.to_str());
    for name in names.filter(|name| name.starts_with("design-")) {
        // Wasm memory never shrinks, so each design needs a fresh page.
        let ReleasePage { server: _server, window } = open_release_page(dist)?;
        window.resize(1440, 900)?;
        window.find("#app:not([inert]) .card")?;
        let result = window.run_async(OPEN, &[name.into()])?;
        let (seconds, megabytes) = (number(&result[0])?, number(&result[1])?);
        Measurement::new(format!("`{name}`: time"), seconds, "s").at_most(5.0).report();
        Measurement::new(format!("`{name}`: memory"), megabytes, "MB").at_most(300.0).report();
    }
    Ok(())
}
