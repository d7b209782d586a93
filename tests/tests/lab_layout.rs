//! Every lab has the same four folders, and a learner can read `system` without the others.

use shardlab_testkit::files;
use std::fs;
use std::path::{Path, PathBuf};

fn entries(directory: &Path) -> Vec<PathBuf> {
    let mut paths =
        Vec::from_iter(fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()));
    paths.sort();
    paths
}

fn files_under(path: &Path) -> Vec<PathBuf> {
    if path.is_dir() {
        entries(path).iter().flat_map(|entry| files_under(entry)).collect()
    } else {
        vec![path.into()]
    }
}

fn lab_sources() -> Vec<PathBuf> {
    let labs = entries(&files::root().join("core/labs")).into_iter();
    labs.chain([files::root().join("tests/toy")]).map(|lab| lab.join("src")).collect()
}

/// The first path in `source` that enters `check` or `view`, such as `crate::view::display`.
fn path_out_of_system(source: &str) -> Option<&str> {
    let code = source.lines().filter(|line| !line.trim_start().starts_with("//"));
    let mut paths =
        code.flat_map(|line| line.split(|ch: char| !ch.is_alphanumeric() && !"_:".contains(ch)));
    paths.find(|path| {
        path.contains("::") && path.split("::").any(|module| ["check", "view"].contains(&module))
    })
}

#[test]
fn every_lab_has_the_four_folders() {
    for source in lab_sources() {
        let names = entries(&source).into_iter().map(|path| path.file_stem().unwrap().to_owned());
        let names = Vec::from_iter(names.filter(|name| name != "tests"));
        assert_eq!(
            names,
            ["check", "language", "lib", "system", "view"],
            "in {}",
            source.display()
        );
    }
}

#[test]
fn no_system_imports_a_checker_or_a_view() {
    assert_eq!(path_out_of_system("use crate::view::display;"), Some("crate::view::display"));
    assert!(path_out_of_system("use crate::{Message, check::metrics};").is_some());
    for source in lab_sources() {
        for file in files_under(&source.join("system")) {
            let text = fs::read_to_string(&file).unwrap();
            assert_eq!(path_out_of_system(&text), None, "in {}", file.display());
        }
        // A re-export would be a way around the rule.
        let root = fs::read_to_string(source.join("lib.rs")).unwrap();
        for line in root.lines().filter(|line| line.starts_with("pub use")) {
            assert_eq!(path_out_of_system(line), None, "in {}", source.display());
        }
    }
}
