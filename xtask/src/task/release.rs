//! `cargo xtask release`: builds the files of a release into `dist-release`.
//!
//! The release workflow only calls these steps and uploads their results, so that each step can
//! also run on a contributor's machine. A CLI archive is built for the machine's own platform.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use xtask::shell::{self, cargo, command, root, stdout, target_dir};
use xtask::{licenses, quickjs};

use super::build;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const OUTPUT_DIR: &str = "dist-release";

/// `cli/quickjs` looks for this file in the directory of the executable.
const QUICKJS_FILE: &str = "quickjs.wasm";
/// Without this setting, the C code of our dependencies would need the builder's version of macOS.
const OLDEST_MACOS: &str = "11.0";
/// Each shell, with the name under which it looks for a command's completions.
const COMPLETIONS: [(&str, &str); 3] =
    [("bash", "shardlab.bash"), ("fish", "shardlab.fish"), ("zsh", "_shardlab")];
/// The CLI's archive has these at the same paths as a checkout, so that the commands in the
/// documents work in either.
const EXAMPLE_DIRS: [&str; 2] = ["static/advisor", "static/scenarios"];

/// A step of the release workflow.
#[derive(clap::Subcommand)]
pub(crate) enum Step {
    /// Fail unless this Git tag names the workspace's version.
    CheckTag { tag: String },
    /// Write this version's section of the changelog to `notes.md`.
    Notes,
    /// Build and archive the page.
    Page {
        /// Archive the page in this directory instead of building it.
        #[arg(long)]
        dist: Option<PathBuf>,
    },
    /// Build and archive the JavaScript package, for `npm install FILE`.
    Package {
        /// Archive the package in this directory instead of building it.
        #[arg(long)]
        dist: Option<PathBuf>,
    },
    /// Build and archive the CLI for this platform, and try the archive as a user would.
    Cli {
        /// Archive this `shardlab` binary instead of building it.
        #[arg(long)]
        binary: Option<PathBuf>,
    },
}

pub(crate) fn run(step: Step) -> Result<()> {
    let file = match step {
        Step::CheckTag { tag } => return check_tag(&tag),
        Step::Notes => write_notes()?,
        Step::Page { dist } => {
            archive_page(&dist.map_or_else(|| build::release_page(/* public_url */ None), Ok)?)?
        }
        Step::Package { dist } => archive_package(&dist.map_or_else(build::package, Ok)?)?,
        Step::Cli { binary } => archive_cli(&binary.map_or_else(build_cli, Ok)?)?,
    };
    println!("{:>9.1} kB  {}", fs::metadata(&file)?.len() as f64 / 1e3, file.display());
    Ok(())
}

fn check_tag(tag: &str) -> Result<()> {
    ensure!(tag == format!("v{VERSION}"), "the tag is {tag}, but Cargo.toml has version {VERSION}");
    Ok(())
}

fn write_notes() -> Result<PathBuf> {
    let changelog = shell::read(&root().join("CHANGELOG.md"))?;
    let file = root().join(OUTPUT_DIR).join("notes.md");
    shell::write(&file, changelog_section(&changelog, VERSION)?)?;
    Ok(file)
}

/// The text under the heading `## VERSION`, which may continue with a date.
fn changelog_section<'a>(changelog: &'a str, version: &str) -> Result<&'a str> {
    for section in changelog.split("\n## ").skip(1) {
        let Some((heading, text)) = section.split_once('\n') else { continue };
        if heading.split(' ').next() == Some(version) && !text.trim().is_empty() {
            return Ok(text.trim());
        }
    }
    bail!("the changelog has nothing on {version}")
}

fn archive_page(dist: &Path) -> Result<PathBuf> {
    let name = format!("shardlab-{VERSION}-page");
    let staging = Staging::new(&name)?;
    staging.add_dir(dist, "")?;
    staging.compress(&format!("{name}.tar.gz"))
}

/// Uses the layout and the file name of `npm pack`, which would need Node.js.
fn archive_package(dist: &Path) -> Result<PathBuf> {
    let staging = Staging::new("package")?;
    staging.add_dir(dist, "")?;
    staging.compress(&format!("shardlab-{VERSION}.tgz"))
}

fn build_cli() -> Result<PathBuf> {
    let mut build = cargo("build --locked --profile fast --package shardlab-cli");
    shell::run(build.env("MACOSX_DEPLOYMENT_TARGET", OLDEST_MACOS))?;
    Ok(target_dir().join("fast/shardlab"))
}

fn archive_cli(binary: &Path) -> Result<PathBuf> {
    let platform = stdout(command("rustc").args(["--print", "host-tuple"]))?;
    let name = format!("shardlab-{VERSION}-{platform}");
    let staging = Staging::new(&name)?;
    let staged_binary = staging.dir.join("shardlab");
    // Unlike `shell::copy`, this keeps the permission to execute.
    fs::copy(binary, &staged_binary)
        .with_context(|| format!("cannot copy {}", binary.display()))?;
    shell::copy(&quickjs::ensure_built()?, &staging.dir.join(QUICKJS_FILE))?;
    shell::copy(&root().join("docs/installation.md"), &staging.dir.join("INSTALL.md"))?;
    shell::write(&staging.dir.join(licenses::FILE), licenses::for_cli(&platform)?)?;
    for (shell_name, file) in COMPLETIONS {
        let script = stdout(command(&staged_binary).args(["completions", shell_name]))?;
        shell::write(&staging.dir.join("completions").join(file), script + "\n")?;
    }
    for dir in EXAMPLE_DIRS {
        staging.add_dir(&root().join(dir), dir)?;
    }
    let archive = staging.compress(&format!("{name}.tar.gz"))?;
    try_cli_archive(&archive, &name).context("the archive does not work")?;
    Ok(archive)
}

/// Installs an archive, whose top directory is `name`, as `docs/installation.md` describes. Then
/// runs a scenario, the advisor and the grader through the symbolic link.
fn try_cli_archive(archive: &Path, name: &str) -> Result<()> {
    let home = target_dir().join("xtask/installation");
    shell::recreate_dir(&home)?;
    shell::run(command("tar").arg("-xzf").arg(archive).current_dir(&home))?;
    let (unpacked, link) = (home.join(name), home.join("shardlab"));
    shell::run(command("ln").arg("-s").arg(unpacked.join("shardlab")).arg(&link))?;
    let shardlab = |args: &str| {
        let mut shardlab = command(&link);
        stdout(shardlab.args(args.split(' ')).current_dir(&home).env_remove("SHARDLAB_QUICKJS"))
    };

    let version = shardlab("--version")?;
    ensure!(version == format!("shardlab {VERSION}"), "the binary is {version}");
    shardlab(&format!("run {name}/static/scenarios/raft/raft-election.lab"))?;
    shardlab(&format!("advise {name}/static/advisor/shop/schema.sql"))?;
    shell::copy(&root().join("static/exercises/00-echo/solution.js"), &home.join("echo.js"))?;
    let grade = || shardlab("exercise grade echo echo.js");
    grade()?;

    // On the machine that built it, the binary could also have found the checkout's QuickJS. If
    // damaging the archive's copy makes grading fail, that copy is the one in use.
    shell::write(&unpacked.join(QUICKJS_FILE), "damaged")?;
    ensure!(grade().is_err(), "the binary ignores the {QUICKJS_FILE} next to it");
    Ok(())
}

/// The top directory of an archive, while its files are collected.
struct Staging {
    dir: PathBuf,
}

impl Staging {
    /// Creates the directory with Shardlab's own licenses, which every archive must include.
    fn new(name: &str) -> Result<Self> {
        let dir = target_dir().join("xtask/release").join(name);
        shell::recreate_dir(&dir)?;
        for license in ["LICENSE-APACHE", "LICENSE-MIT"] {
            shell::copy(&root().join(license), &dir.join(license))?;
        }
        Ok(Self { dir })
    }

    /// Copies the files below `source` to the path `destination` within the archive.
    fn add_dir(&self, source: &Path, destination: &str) -> Result<()> {
        for file in shell::files(source)? {
            shell::copy(&file, &self.dir.join(destination).join(file.strip_prefix(source)?))?;
        }
        Ok(())
    }

    /// Writes the archive into the output directory, and returns its path.
    fn compress(&self, file_name: &str) -> Result<PathBuf> {
        ensure!(self.dir.join(licenses::FILE).exists(), "{file_name} lacks {}", licenses::FILE);
        let output_dir = root().join(OUTPUT_DIR);
        fs::create_dir_all(&output_dir)?;
        let archive = output_dir.join(file_name);
        let mut tar = command("tar");
        tar.arg("-czf").arg(&archive).arg(self.dir.file_name().unwrap_or_default());
        // The variable keeps macOS from adding a `._` file with the metadata of each file.
        shell::run(tar.current_dir(self.dir.join("..")).env("COPYFILE_DISABLE", "1"))?;
        Ok(archive)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tag_must_name_the_version() {
        assert!(check_tag(&format!("v{VERSION}")).is_ok());
        for tag in [VERSION, "v0.0.1", &format!("v{VERSION}-rc1")] {
            assert!(check_tag(tag).is_err(), "{tag}");
        }
    }

    #[test]
    fn notes_are_the_section_of_one_version() -> Result<()> {
        let changelog = "# Changelog\n\n## 2.0.0\n\n## 1.0.10\n\nNew.\n\n\
                         ## 1.0.1 - 2027-01-31\n\nText.\n\n### Fixed\n\n## 1.0.0\n\nOld.\n";
        assert_eq!(changelog_section(changelog, "1.0.1")?, "Text.\n\n### Fixed");
        assert_eq!(changelog_section(changelog, "1.0.0")?, "Old.");
        for version in ["2.0.0", "1.0"] {
            assert!(changelog_section(changelog, version).is_err(), "{version}");
        }
        Ok(())
    }

    #[test]
    fn changelog_describes_this_version() -> Result<()> {
        changelog_section(&shell::read(&root().join("CHANGELOG.md"))?, VERSION).map(drop)
    }
}
