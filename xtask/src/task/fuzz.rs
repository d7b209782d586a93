//! `cargo xtask fuzz`: runs the targets of `tests/fuzz` with cargo-fuzz.
//!
//! A fuzzer mutates inputs, and keeps those that reach new code in its *corpus*. From nothing, it
//! would take hours to find one valid scenario. Each target therefore starts from *seeds*, which
//! are files of this repository, and has a *dictionary* of the keywords in its reader's source.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use clap::builder::PossibleValuesParser;
use xtask::shell::{self, cargo, files, root, short_hash};
use xtask::tools::Tool;

use Seeds::{Files, Folders, NamedFiles};

const FUZZ_DIR: &str = "tests/fuzz";
/// The inputs that the ordinary tests replay, in a folder for each target. They are seeds too.
const KEPT_INPUTS_DIR: &str = "tests/untrusted/inputs";
/// The line between the parts of an input, as `tests/untrusted` defines it.
const SEPARATOR: &[u8] = b"\n====\n";
/// Longer string literals are messages rather than keywords.
const MAX_KEYWORD_BYTES: usize = 32;

/// The readers have no `unsafe` code, so a sanitizer would find nothing, and would need a nightly
/// compiler. libFuzzer can learn keywords by tracing comparisons, but that slows every run down,
/// and the dictionaries already supply them.
const BUILD_OPTIONS: &str = "--dev --sanitizer none --no-trace-compares";
/// An input counts as a failure if it takes a minute or 2 GB. Fast inputs are mutated more often.
const LIBFUZZER_OPTIONS: [&str; 4] =
    ["-max_len=16384", "-timeout=60", "-rss_limit_mb=2048", "-entropic_scale_per_exec_time=1"];

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Defaults to all targets, one after another.
    #[arg(value_parser = PossibleValuesParser::new(TARGETS.map(|target| target.name)))]
    targets: Vec<String>,
    /// How long to run each target.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..))]
    minutes: u16,
}

/// A function of `tests/untrusted`, with what the fuzzer needs to know about its input.
struct Target {
    name: &'static str,
    seeds: &'static [Seeds],
    /// The source directories whose string literals make up the dictionary.
    readers: &'static [&'static str],
}

/// A directory of examples, and the way in which they become inputs.
enum Seeds {
    /// Each file is an input.
    Files(&'static str),
    /// Each file is an input, after a line with its name.
    NamedFiles(&'static str),
    /// The files of each subdirectory, with their names, are the parts of one input.
    Folders(&'static str),
}

const SCENARIOS: &[Seeds] = &[Files("static/scenarios"), Files("tests/verdicts")];
const SCENARIO_READERS: &[&str] = &["core/runtime/src/scenario", "core/labs"];
const SQL_FIXTURES: Seeds = Files("core/sql/tests/it/statements/postgres_fixtures");
const SQL_READERS: &[&str] = &["core/sql/syntax/src", "core/sql/query/src", "core/sql/value/src"];

const TARGETS: [Target; 11] = [
    Target { name: "link", seeds: &[Files("static/scenarios/ring")], readers: &[] },
    Target { name: "scenario", seeds: SCENARIOS, readers: SCENARIO_READERS },
    Target { name: "simulation", seeds: SCENARIOS, readers: SCENARIO_READERS },
    Target { name: "sql", seeds: &[SQL_FIXTURES], readers: SQL_READERS },
    Target { name: "dump", seeds: &[SQL_FIXTURES], readers: &["core/sql/import/src"] },
    Target {
        name: "log",
        seeds: &[NamedFiles("static/advisor"), Folders("static/advisor")],
        readers: &["core/advisor/src/input", "core/sql/import/src"],
    },
    Target {
        name: "advice",
        seeds: &[Folders("static/advisor")],
        readers: &["core/advisor/model/src", "core/sql/syntax/src"],
    },
    Target {
        name: "history",
        seeds: &[Files("tests/golden/histories")],
        readers: &["core/check/src/reader"],
    },
    Target { name: "server", seeds: &[], readers: &["cli/server/src", "core/sql/syntax/src"] },
    Target { name: "proxy", seeds: &[], readers: &["cli/record/src", "core/advisor/src/input"] },
    Target {
        name: "course",
        seeds: &[NamedFiles("static/course"), Folders("static/exercises")],
        readers: &["course"],
    },
];

/// Runs the chosen targets. Each stops at its first failure, and the others still run.
pub(crate) fn run(options: &Options) -> Result<()> {
    Tool::CargoFuzz.ensure_installed()?;
    let is_chosen = |target: &&Target| {
        options.targets.is_empty() || options.targets.iter().any(|name| name == target.name)
    };
    let mut failed = Vec::new();
    for target in TARGETS.iter().filter(is_chosen) {
        target.seed_corpus()?;
        shell::run(&mut target.cargo_fuzz("build"))?;
        let mut fuzz = target.cargo_fuzz("run");
        fuzz.arg("--").args(LIBFUZZER_OPTIONS);
        fuzz.arg(format!("-dict={}", target.write_dictionary()?.display()));
        fuzz.arg(format!("-max_total_time={}", u32::from(options.minutes) * 60));
        if shell::run(&mut fuzz).is_err() {
            failed.push(target.name);
        }
    }
    ensure!(failed.is_empty(), "{} failed; see {FUZZ_DIR}/artifacts", failed.join(", "));
    Ok(())
}

impl Target {
    fn cargo_fuzz(&self, subcommand: &str) -> Command {
        cargo(&format!("fuzz {subcommand} --fuzz-dir {FUZZ_DIR} {BUILD_OPTIONS} {}", self.name))
    }

    /// Adds the seeds to the corpus, which keeps the inputs of earlier runs.
    fn seed_corpus(&self) -> Result<()> {
        let mut inputs =
            read_each(&root().join(KEPT_INPUTS_DIR).join(self.name), shell::read_bytes)?;
        for seeds in self.seeds {
            inputs.extend(seeds.read()?);
        }
        let corpus = root().join(FUZZ_DIR).join("corpus").join(self.name);
        inputs.iter().try_for_each(|input| shell::write(&corpus.join(short_hash(input)), input))
    }

    /// Writes the dictionary in libFuzzer's format, and returns its path.
    fn write_dictionary(&self) -> Result<PathBuf> {
        let mut entries = BTreeSet::from([format!("\"{}\"\n", escape(SEPARATOR))]);
        for dir in self.readers {
            let sources = files(&root().join(dir))?.into_iter();
            for file in sources.filter(|file| file.extension().is_some_and(|ending| ending == "rs"))
            {
                entries.extend(keywords(&shell::read(&file)?).map(|word| format!("\"{word}\"\n")));
            }
        }
        let path = root().join(FUZZ_DIR).join("target").join(self.name).with_extension("dict");
        shell::write(&path, entries.into_iter().collect::<String>())?;
        Ok(path)
    }
}

impl Seeds {
    fn read(&self) -> Result<Vec<Vec<u8>>> {
        match self {
            Files(dir) => read_each(&root().join(dir), shell::read_bytes),
            NamedFiles(dir) => read_each(&root().join(dir), read_with_name),
            Folders(dir) => {
                let paths = fs::read_dir(root().join(dir))?.flatten().map(|entry| entry.path());
                let join_parts =
                    |folder: PathBuf| Ok(read_each(&folder, read_with_name)?.join(SEPARATOR));
                paths.filter(|path| path.is_dir()).map(join_parts).collect()
            }
        }
    }
}

fn read_each(dir: &Path, read: fn(&Path) -> Result<Vec<u8>>) -> Result<Vec<Vec<u8>>> {
    files(dir)?.iter().map(|file| read(file)).collect()
}

fn read_with_name(file: &Path) -> Result<Vec<u8>> {
    let name = file.file_name().unwrap_or_default().as_encoded_bytes();
    Ok([name, b"\n", &shell::read_bytes(file)?].concat())
}

/// Spells every byte as `\xNN`, which is how a dictionary writes one that is not printable.
fn escape(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("\\x{byte:02x}")).collect()
}

/// The short string literals of Rust code that have no escapes or placeholders. Counting the quotes
/// of each line is inexact, but a wrong entry only wastes a few mutations.
fn keywords(source: &str) -> impl Iterator<Item = &str> {
    let literals = source.lines().flat_map(|line| line.split('"').skip(1).step_by(2));
    literals.filter(|literal| {
        let is_plain = |byte: u8| matches!(byte, b' '..=b'~') && !matches!(byte, b'\\' | b'{');
        (1..=MAX_KEYWORD_BYTES).contains(&literal.len()) && literal.bytes().all(is_plain)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keywords_are_the_short_plain_literals() {
        let source = r#"matches!(word, "put" | "order by") || fail("no {word}", "a\n", "")"#;
        assert_eq!(keywords(source).collect::<Vec<_>>(), ["put", "order by"]);
    }

    #[test]
    fn every_target_is_listed_with_directories_that_exist() -> Result<()> {
        let programs = files(&root().join(FUZZ_DIR).join("fuzz_targets"))?;
        let expected: BTreeSet<_> =
            programs.iter().filter_map(|file| file.file_stem()?.to_str()).collect();
        assert_eq!(BTreeSet::from(TARGETS.map(|target| target.name)), expected);
        for target in TARGETS {
            for seeds in target.seeds {
                assert!(!seeds.read()?.is_empty(), "{}", target.name);
            }
            assert!(target.readers.iter().all(|dir| root().join(dir).is_dir()), "{}", target.name);
        }
        Ok(())
    }
}
