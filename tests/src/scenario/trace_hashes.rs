//! Trace hashes of the gallery's example scenarios, from native (not wasm) runs. A trace hash
//! digests all events of a run. The hashes are computed once per process.

use std::sync::LazyLock;

use shardlab_cli::scenario::report::run_scenario;

use crate::paths;

/// A gallery scenario with the hash of its native run.
#[derive(Debug)]
pub struct TracedScenario {
    pub name: String,
    pub text: String,
    /// Hexadecimal, as in the JavaScript API.
    pub hash: String,
}

static GALLERY: LazyLock<Result<Vec<TracedScenario>, String>> = LazyLock::new(|| {
    let files = paths::files(&paths::root().join("static/scenarios"));
    let traced = files.iter().map(|file| {
        let (name, text) = (file.display().to_string(), paths::read(file)?);
        let hash =
            format!("{:016x}", run_scenario(&name, &text).map_err(|error| error.to_string())?.hash);
        Ok(TracedScenario { name, text, hash })
    });
    traced.collect()
});

/// All scenarios of the gallery.
pub fn gallery() -> Result<&'static [TracedScenario], String> {
    GALLERY.as_deref().map_err(Clone::clone)
}
