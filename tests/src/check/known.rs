//! Golden and external histories with known linearizability verdicts.

use std::path::{Path, PathBuf};

use shardlab_cli::check::Told;

use crate::place;
use crate::vector::Asked;

#[derive(Debug, Clone)]
pub struct Known {
    pub file: PathBuf,
    pub kind: String,
    pub linearizable: bool,
}

const ETCD: [&str; 10] = ["002", "005", "007", "018", "025", "031", "038", "045", "048", "049"];

impl Known {
    /// Checked-in histories. File names encode the format and the verdict.
    #[must_use]
    pub fn own() -> Vec<Self> {
        let files = place::files(&place::root().join("tests/golden/histories"));
        let known = |file: PathBuf| {
            let name = name(&file);
            let mut parts = name.split('.');
            let kind = parts.next()?.to_owned();
            let linearizable = parts.next()? == "yes";
            Some(Self { file, kind, linearizable })
        };
        files.into_iter().filter_map(known).collect()
    }

    /// The third-party corpus, or `None` if it is not available.
    #[must_use]
    pub fn outside() -> Option<Vec<Self>> {
        let folder = place::root().join("../shared/outside/histories");
        let below = |kind: &str, of: &str, linearizable: &dyn Fn(&str) -> bool| {
            let files = place::files(&folder.join(of)).into_iter();
            let known = files.map(|file| {
                let linearizable = linearizable(&name(&file));
                Self { file, kind: kind.to_owned(), linearizable }
            });
            known.collect::<Vec<_>>()
        };
        let etcd = |name: &str| ETCD.iter().any(|number| name.contains(number));
        let found = [
            below("etcd", "etcd", &etcd),
            below("porcupine-kv", "kv", &|name| name.contains("ok")),
            below("knossos-cas", "knossos", &|name| name.starts_with("memstress")),
        ];
        folder.is_dir().then(|| found.concat())
    }

    /// Describes the mismatch if the checker's verdict differs from the known one.
    pub fn check(&self, asked: &mut Asked) -> Result<Option<String>, String> {
        let file = self.file.display().to_string();
        let bytes = std::fs::read(&self.file).map_err(|error| format!("{file}: {error}"))?;
        let answer = asked.judge(&self.kind, &bytes, shardlab::check::Budget::default().work)?;
        let told = Told::of(&file, &answer).map_err(|error| error.to_string())?;
        let right = told.linearizable == Some(self.linearizable);
        Ok((!right).then(|| format!("{file}: {}", told.json)))
    }
}

fn name(file: &Path) -> String {
    file.file_name().map_or_else(String::new, |name| name.to_string_lossy().into_owned())
}
