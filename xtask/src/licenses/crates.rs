//! Finds the crates that are linked into a product, and the texts of their licenses.
//!
//! Invariant: every crate gets at least one text, or the build fails.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use super::APACHE_LICENSE;
use crate::shell::{self, cargo};

/// The beginnings of the names of license files and of directories of them, in lower case.
const LICENSE_NAMES: [&str; 6] =
    ["license", "licence", "unlicense", "copying", "copyright", "notice"];

/// A crate as its manifest describes it.
#[derive(Debug, Default)]
pub(super) struct Crate {
    pub(super) name: String,
    version: String,
    /// Whether the crate comes from a registry and not from this workspace.
    pub(super) is_third_party: bool,
    /// An SPDX expression, such as `MIT OR Apache-2.0`.
    license: String,
    authors: Vec<String>,
    /// The directory of the crate's sources.
    dir: PathBuf,
}

/// The crates that `package` contains when it is built for `target`, sorted by name.
pub(super) fn linked_into(package: &str, target: &str) -> Result<Vec<Crate>> {
    // `cargo metadata` enables the features that any member of the workspace needs, and so lists
    // too many dependencies. `cargo tree` selects them as a build of this one package does.
    let mut tree = cargo("tree --all-features --edges normal,no-proc-macro --prefix none");
    let tree = shell::stdout(tree.args(["--package", package, "--target", target]))?;
    // A line begins with the name and the version, as in `serde v1.0.228`.
    let linked: BTreeSet<(&str, &str)> = tree
        .lines()
        .filter_map(|line| line.split_once(" v"))
        .map(|(name, rest)| (name, rest.split(' ').next().unwrap_or(rest)))
        .collect();

    let mut metadata = cargo("metadata --all-features --format-version 1 --filter-platform");
    let metadata: Value = shell::stdout(metadata.arg(target))?.parse()?;
    let manifests = metadata["packages"].as_array().context("expected `packages`")?;
    let describe = |(name, version): (&str, &str)| {
        let is_wanted =
            |manifest: &&Value| manifest["name"] == name && manifest["version"] == version;
        let manifest = manifests.iter().find(is_wanted);
        manifest.map(Crate::from_manifest).with_context(|| format!("no metadata for {name}"))
    };
    linked.into_iter().map(describe).collect()
}

impl Crate {
    fn from_manifest(manifest: &Value) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        Self {
            name: text(&manifest["name"]),
            version: text(&manifest["version"]),
            is_third_party: !manifest["source"].is_null(),
            license: text(&manifest["license"]),
            authors: manifest["authors"].as_array().into_iter().flatten().map(text).collect(),
            dir: Path::new(&text(&manifest["manifest_path"])).with_file_name(""),
        }
    }

    pub(super) fn title(&self) -> String {
        let Self { name, version, license, .. } = self;
        format!("{name} {version} ({license}), https://crates.io/crates/{name}")
    }

    /// The crate's license files. They may be in subdirectories, next to code that it has copied.
    pub(super) fn license_texts(&self) -> Result<Vec<String>> {
        let mut texts = Vec::new();
        for file in shell::files(&self.dir)? {
            if is_license_file(file.strip_prefix(&self.dir)?) {
                texts.push(String::from_utf8_lossy_owned(shell::read_bytes(&file)?));
            }
        }
        if texts.is_empty() { self.standard_texts() } else { Ok(texts) }
    }

    /// Many crates are published without the license file at the root of their repository. Such a
    /// crate gets a line that credits its authors, and the standard text of a license that it
    /// offers.
    fn standard_texts(&self) -> Result<Vec<String>> {
        // Old manifests separate the alternatives with a slash.
        let alternatives = self.license.replace('/', " OR ");
        let requires_several = self.license.contains(" AND ");
        let offers = |wanted: &str| {
            !requires_several && alternatives.split(" OR ").any(|license| license.trim() == wanted)
        };
        // LLVM's exception only waives some of the Apache License's conditions.
        let license = if offers("Apache-2.0") || offers("Apache-2.0 WITH LLVM-exception") {
            APACHE_LICENSE
        } else if offers("MIT") {
            mit_terms()?
        } else {
            bail!(
                "{} has no license file, and {} has no standard text for `{}`",
                self.name,
                file!(),
                self.license
            )
        };
        let authors = match self.authors.as_slice() {
            [] => format!("the authors of {}", self.name),
            authors => authors.join(", "),
        };
        Ok(vec![format!("Copyright (c) {authors}"), license.to_owned()])
    }
}

/// The MIT License without its title and copyright line.
fn mit_terms() -> Result<&'static str> {
    let own_license = include_str!("../../../LICENSE-MIT");
    let start = own_license.find("Permission is hereby granted").context("LICENSE-MIT changed")?;
    Ok(&own_license[start..])
}

/// Whether `path`, which is relative to its crate, is a license file or in a directory of them.
fn is_license_file(path: &Path) -> bool {
    let has_license_name = path.iter().any(|part| {
        let part = part.to_string_lossy().to_lowercase();
        LICENSE_NAMES.iter().any(|name| part.starts_with(name))
    });
    // Wasmtime's copying garbage collector is in `copying.rs`.
    has_license_name && path.extension().is_none_or(|extension| extension != "rs")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_license_files() {
        for path in ["LICENSE-MIT", "license.txt", "LICENSES/MIT.txt", "third_party/fiat/LICENSE"] {
            assert!(is_license_file(Path::new(path)), "{path}");
        }
        for path in ["README.md", "src/gc/copying.rs"] {
            assert!(!is_license_file(Path::new(path)), "{path}");
        }
    }

    #[test]
    fn crate_without_a_license_file_gets_a_standard_text_or_fails() -> Result<()> {
        let texts = |license: &str| {
            let (license, authors) = (license.to_owned(), vec!["Ann".to_owned()]);
            let dir = shell::root().join(".cargo");
            Crate { license, authors, dir, ..Crate::default() }.license_texts()
        };
        assert_eq!(texts("Unlicense/MIT")?, ["Copyright (c) Ann", mit_terms()?]);
        assert_eq!(texts("Zlib OR Apache-2.0")?, ["Copyright (c) Ann", APACHE_LICENSE]);
        for license in ["", "ISC", "MIT AND ISC", "(Zlib OR MIT OR Apache-2.0) AND ISC"] {
            assert!(texts(license).is_err(), "{license}");
        }
        Ok(())
    }
}
