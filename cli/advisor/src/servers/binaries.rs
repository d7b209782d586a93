//! Finds the programs of a database package.

use crate::Result;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{env, fs};

/// Debian installs PostgreSQL's servers in `VERSION/bin` under this directory, outside PATH.
const DEBIAN_POSTGRES_ROOT: &str = "/usr/lib/postgresql";

/// Programs that are installed in one directory, and the packages that provide them.
#[derive(Clone, Copy, Debug)]
pub struct Package {
    programs: &'static [&'static str],
    debian: Option<&'static str>,
    conda: &'static str,
}

impl Package {
    pub const POSTGRES: Self =
        Self { programs: &["initdb", "postgres"], debian: Some("postgresql"), conda: "postgresql" };
    pub const MONGODB: Self =
        Self { programs: &["mongod", "mongos"], debian: None, conda: "mongodb" };
    pub const VALKEY: Self =
        Self { programs: &["valkey-server", "valkey-cli"], debian: None, conda: "valkey-server" };
    pub const ETCD: Self = Self { programs: &["etcd"], debian: Some("etcd-server"), conda: "etcd" };

    /// Returns the directory of the programs. If `bin_dir` is given, no other is searched.
    pub fn find(self, bin_dir: Option<&Path>) -> Result<PathBuf> {
        let candidates = bin_dir.map_or_else(search_path, |dir| vec![dir.into()]);
        let is_complete =
            |dir: &PathBuf| self.programs.iter().all(|program| is_executable(&dir.join(program)));
        let found = candidates.into_iter().find(is_complete);
        let directory = found.ok_or_else(|| self.missing_message(bin_dir))?;
        // The servers run in another working directory.
        Ok(std::path::absolute(directory)?)
    }

    fn missing_message(self, bin_dir: Option<&Path>) -> String {
        format!(
            "could not find {} in {}. Run {}`micromamba create -p DIR -c conda-forge {}` and pass \
             --bin-dir DIR/bin",
            self.programs.join(" and "),
            bin_dir.map_or("PATH or CONDA_PREFIX".into(), Path::to_string_lossy),
            self.debian.map_or_default(|package| format!("`apt install {package}`, or ")),
            self.conda,
        )
    }
}

fn is_executable(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

/// The directories to search: PATH, Debian's PostgreSQL from the newest version down, and the
/// active conda environment.
fn search_path() -> Vec<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let mut directories: Vec<_> = env::split_paths(&path).collect();
    if let Ok(entries) = fs::read_dir(DEBIAN_POSTGRES_ROOT) {
        let mut versions: Vec<_> = entries.flatten().collect();
        versions.sort_by_key(|entry| entry.file_name().to_string_lossy().parse::<u32>().ok());
        directories.extend(versions.iter().rev().map(|entry| entry.path().join("bin")));
    }
    directories.extend(env::var_os("CONDA_PREFIX").map(|prefix| Path::new(&prefix).join("bin")));
    // A relative entry would run programs from whatever directory the user is in.
    directories.retain(|dir| dir.is_absolute());
    directories
}
