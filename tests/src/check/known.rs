//! Golden and external histories with known linearizability verdicts.

use std::path::{Path, PathBuf};

use shardlab_cli::check::LinearizabilityReport;
use shardlab_test_scale::corpora;

use crate::oracle_client::OracleClient;
use crate::paths;

/// A file with a recorded history, and the verdict that a checker must reach on it.
#[derive(Debug, Clone)]
pub struct KnownHistory {
    pub file: PathBuf,
    pub format: String,
    pub linearizable: bool,
}

/// The numbers in the file names of those Jepsen etcd histories that are linearizable.
const LINEARIZABLE_ETCD_LOGS: [&str; 10] =
    ["002", "005", "007", "018", "025", "031", "038", "045", "048", "049"];

impl KnownHistory {
    /// Checked-in histories. A file name starts with `<format>.yes.` if it is linearizable.
    #[must_use]
    pub fn bundled() -> Vec<Self> {
        let files = paths::files(&paths::root().join("tests/golden/histories"));
        let known = |file: PathBuf| {
            let name = name(&file);
            let mut parts = name.split('.');
            let format = parts.next()?.to_owned();
            let linearizable = parts.next()? == "yes";
            Some(Self { file, format, linearizable })
        };
        files.into_iter().filter_map(known).collect()
    }

    /// The third-party corpus, or `None` if it is not available.
    ///
    /// # Panics
    /// If the corpus is present, but has no histories of one of the three formats.
    #[must_use]
    pub fn external() -> Option<Vec<Self>> {
        let dir = corpora::find("histories")?;
        let load_dir = |format: &str, subdir: &str, linearizable: &dyn Fn(&str) -> bool| {
            let files = paths::files(&dir.join(subdir));
            assert!(!files.is_empty(), "`histories/{subdir}` is empty; run `cargo xtask corpora`");
            let known = files.into_iter().map(|file| {
                let linearizable = linearizable(&name(&file));
                Self { file, format: format.to_owned(), linearizable }
            });
            known.collect::<Vec<_>>()
        };
        let etcd = |name: &str| LINEARIZABLE_ETCD_LOGS.iter().any(|number| name.contains(number));
        // The Knossos corpus's linearizable histories are those named `memstress*`.
        let found = [
            load_dir("etcd", "etcd", &etcd),
            load_dir("porcupine-kv", "kv", &|name| name.contains("ok")),
            load_dir("knossos-cas", "knossos", &|name| name.starts_with("memstress")),
        ];
        Some(found.concat())
    }

    /// Describes the mismatch if our checker differs from the known verdict. `checker_client` calls
    /// the checker under test, natively or as wasm in a browser.
    pub fn check(&self, checker_client: &mut OracleClient) -> Result<Option<String>, String> {
        let file = self.file.display().to_string();
        let bytes = std::fs::read(&self.file).map_err(|error| format!("{file}: {error}"))?;
        let response = checker_client.check_history(
            &self.format,
            &bytes,
            shardlab::check::Budget::default().work,
        )?;
        let report =
            LinearizabilityReport::parse(&file, &response).map_err(|error| error.to_string())?;
        let matches = report.linearizable == Some(self.linearizable);
        Ok((!matches).then(|| format!("{file}: {}", report.json)))
    }
}

fn name(file: &Path) -> String {
    file.file_name().map_or_else(String::new, |name| name.to_string_lossy().into_owned())
}
