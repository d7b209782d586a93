//! Calls `shardlab_conformance::oracle`, natively or as wasm in a browser. That module exposes the
//! engine's checks of test vectors (known inputs and outputs) and of operation histories.

use std::path::{Path, PathBuf};

use serde_json::json;
use shardlab_conformance::oracle;
use shardlab_conformance::vectors::VectorFile;

use crate::paths;
use crate::static_server::StaticServer;
use crate::webdriver::{Engine, Window};

/// Where the oracle runs: in this process, or as wasm in a browser that `server` supplies.
#[derive(Debug)]
pub enum OracleClient {
    Native,
    Browser { window: Box<Window>, server: StaticServer },
}

/// Requests per WebDriver call.
const BATCH_SIZE: usize = 500;

impl OracleClient {
    /// Loads the wasm build of the oracle from `dir` into a browser.
    pub fn in_browser(engine: Engine, dir: &Path) -> Result<Self, String> {
        paths::write(&dir.join("index.html"), PAGE)?;
        let server = StaticServer::open(dir)?;
        let window = Window::open(engine)?;
        window.navigate(&server.address())?;
        window.wait_until("window.oracle")?;
        Ok(Self::Browser { window: Box::new(window), server })
    }

    /// Checks vector files and describes each vector that does not match.
    pub fn check_vectors(&mut self, paths: &[PathBuf]) -> Result<Vec<String>, String> {
        let mut failures = Vec::new();
        for path in paths {
            let file = VectorFile::read(path)
                .map_err(|error| shardlab_cli::error::format_chain(&error))?;
            let responses = self.evaluate(&file.requests())?;
            failures.extend(
                file.tally(&responses)
                    .map_err(|error| shardlab_cli::error::format_chain(&error))?
                    .failures,
            );
        }
        Ok(failures)
    }

    /// Checks each test vector request. A response starts with `ok`, `differs` or `unknown`.
    pub fn evaluate(&mut self, requests: &[String]) -> Result<Vec<String>, String> {
        match self {
            Self::Native => {
                Ok(requests.iter().map(|request| oracle::check_vector(request)).collect())
            }
            Self::Browser { window, .. } => {
                let mut responses = Vec::new();
                for batch in requests.chunks(BATCH_SIZE) {
                    let script = "return arguments[0].map(request => window.oracle(request));";
                    let response = window.run(script, &[json!(batch)])?;
                    let response =
                        response.as_array().ok_or("the oracle did not return an array")?;
                    responses.extend(
                        response.iter().map(|line| line.as_str().unwrap_or_default().to_owned()),
                    );
                }
                Ok(responses)
            }
        }
    }

    /// Returns the checker's verdict as JSON. `work_budget` limits the number of search steps.
    pub fn check_history(
        &mut self,
        format: &str,
        bytes: &[u8],
        work_budget: u64,
    ) -> Result<String, String> {
        match self {
            Self::Native => Ok(oracle::check_history(format, bytes, work_budget)),
            Self::Browser { window, .. } => {
                // Encode as Latin-1 so that invalid UTF-8 survives.
                let latin1: String = bytes.iter().map(|byte| char::from(*byte)).collect();
                let script = "
                    const bytes = Uint8Array.from(arguments[1], letter => letter.charCodeAt(0));
                    const began = performance.now();
                    const answer = JSON.parse(window.checkHistory(arguments[0], bytes, BigInt(arguments[2])));
                    if (!answer.problem) {
                        answer.microseconds = Math.round(1000 * (performance.now() - began));
                    }
                    return JSON.stringify(answer);";
                let response =
                    window.run(script, &[json!(format), json!(latin1), json!(work_budget)])?;
                Ok(response.as_str().ok_or("the checker did not return a string")?.to_owned())
            }
        }
    }
}

const PAGE: &str = r#"<!doctype html>
<meta charset="utf-8">
<title>Oracle</title>
<script type="module">
  import init, { check_history, check_vector } from "./oracle.js";
  await init();
  window.checkHistory = check_history;
  window.oracle = check_vector;
</script>
"#;
