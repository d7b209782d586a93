//! `cargo xtask corpora`: downloads the *corpora*, the test data that other projects wrote.
//!
//! The data is large and under several licenses, so the repository holds only a list of it,
//! `xtask/corpora.txt`. The list pins each file to a revision of its source, so that everyone tests
//! with the same data. `SHARDLAB_CORPORA` names the directory that receives the files.

use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context, Result, bail, ensure};

use crate::shell::{root, stdout};
use crate::tools::curl;

const MANIFEST: &str = include_str!("../corpora.txt");
/// Serves the files of GitHub's repositories, at `OWNER/REPOSITORY/REVISION/PATH`.
const GITHUB_FILES: &str = "https://raw.githubusercontent.com";

/// One file of the corpora.
struct CorpusFile {
    /// The file's address at its source, relative to [`GITHUB_FILES`].
    source: String,
    /// The file's path, relative to the directory of the corpora.
    path: &'static str,
}

/// Downloads the files that are missing. Existing files are never replaced.
pub fn download() -> Result<()> {
    let directory = directory()?;
    download_from(GITHUB_FILES, &directory)?;
    println!("The corpora are in {}", directory.display());
    Ok(())
}

/// Fails if a file is missing.
pub fn ensure_complete() -> Result<()> {
    let directory = directory()?;
    let missing = missing_files(&directory)?;
    if let Some(first) = missing.first() {
        bail!(
            "{} lacks {} files, such as {}; run `cargo xtask corpora` or set SHARDLAB_CORPORA",
            directory.display(),
            missing.len(),
            first.path,
        );
    }
    Ok(())
}

fn directory() -> Result<PathBuf> {
    // `.cargo/config.toml` provides the default.
    Ok(root().join(env::var_os("SHARDLAB_CORPORA").context("SHARDLAB_CORPORA is not set")?))
}

/// Parses the list of files. Its format is described at its top.
fn listed_files() -> Result<Vec<CorpusFile>> {
    let mut files = Vec::new();
    let mut snapshot = None;
    for line in MANIFEST.lines().filter(|line| !line.starts_with('#')) {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [] => {}
            ["from", repository, revision] => snapshot = Some(format!("{repository}/{revision}")),
            [source_path, path] => {
                let snapshot =
                    snapshot.as_ref().context("expected `from` before the first file")?;
                files.push(CorpusFile { source: format!("{snapshot}/{source_path}"), path });
            }
            _ => bail!("expected `from REPOSITORY REVISION` or two paths, found `{line}`"),
        }
    }
    Ok(files)
}

fn missing_files(directory: &Path) -> Result<Vec<CorpusFile>> {
    let mut files = listed_files()?;
    files.retain(|file| !directory.join(file.path).is_file());
    Ok(files)
}

/// Continues after a failure, so that one unavailable source does not withhold the others.
fn download_from(server: &str, directory: &Path) -> Result<()> {
    // An interrupted download must not look like a complete file, so it gets its name only at the
    // end.
    let partial = directory.join("download.partial");
    let mut failure_count = 0;
    for file in missing_files(directory)? {
        eprintln!("Downloading {}", file.path);
        let destination = directory.join(file.path);
        let parent = destination.parent().unwrap_or(directory);
        fs::create_dir_all(parent)
            .with_context(|| format!("cannot create {}", parent.display()))?;
        let url = format!("{server}/{}", file.source);
        match stdout(curl(&url).arg("--output").arg(&partial)) {
            Ok(_) => fs::rename(&partial, &destination)?,
            Err(error) => {
                eprintln!("  {error:#}");
                failure_count += 1;
            }
        }
    }
    ensure!(failure_count == 0, "{failure_count} of the downloads failed; run again to retry them");
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::shell::{files, read, recreate_dir, write};

    #[test]
    fn every_file_has_a_path_of_its_own_and_a_pinned_source() -> Result<()> {
        let mut paths = BTreeSet::new();
        for file in listed_files()? {
            assert!(paths.insert(file.path), "{} is listed twice", file.path);
            let revision = file.source.split('/').nth(2).context("no revision")?;
            let is_commit = revision.chars().all(|digit| digit.is_ascii_hexdigit());
            let is_postgres_release = revision.starts_with("REL_") && !revision.contains("STABLE");
            assert!(is_commit || is_postgres_release, "{}", file.source);
        }
        Ok(())
    }

    /// A local directory stands in for GitHub. Each of its files contains its own address.
    #[test]
    fn downloads_from_a_stand_in_and_retries_only_what_failed() -> Result<()> {
        let scratch = env::temp_dir().join(format!("shardlab-corpora-{}", std::process::id()));
        recreate_dir(&scratch)?;
        let (stand_in, corpora) = (scratch.join("stand-in"), scratch.join("corpora"));
        let server = format!("file://{}", stand_in.display());
        let publish = |file: &CorpusFile| write(&stand_in.join(&file.source), &file.source);
        let listed = listed_files()?;
        let (delayed, available) = listed.split_first().context("no files are listed")?;

        available.iter().try_for_each(publish)?;
        let error = download_from(&server, &corpora).unwrap_err();
        assert!(error.to_string().starts_with("1 of the downloads failed"), "{error}");
        let missing: Vec<_> = missing_files(&corpora)?.iter().map(|file| file.path).collect();
        assert_eq!(missing, [delayed.path]);

        // The second attempt would fail if it asked for any other file again.
        recreate_dir(&stand_in)?;
        publish(delayed)?;
        download_from(&server, &corpora)?;
        for file in &listed {
            assert_eq!(read(&corpora.join(file.path))?, file.source);
        }
        assert_eq!(files(&corpora)?.len(), listed.len());
        Ok(fs::remove_dir_all(scratch)?)
    }
}
