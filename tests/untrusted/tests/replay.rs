//! Runs every target on the inputs that are kept for it, and on some that are too large to keep.

use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, thread};

use shardlab_advisor::Advisor;
use shardlab_advisor::model::{Input, Options};
use shardlab_untrusted as targets;

/// The stack size of a main thread, on which the CLI and the fuzzer run. Test threads have less.
const STACK_BYTES: usize = 8 << 20;
/// No input needs more than a few seconds, whereas those that revealed a hang took many minutes.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Fails if `target` panics or hangs.
#[track_caller]
fn run(target: fn(&[u8]), name: &str, input: impl Into<Vec<u8>>) {
    let (input, (finished, wait)) = (input.into(), mpsc::channel());
    let thread = thread::Builder::new().name(name.into()).stack_size(STACK_BYTES);
    let call_target = move || {
        target(&input);
        finished.send(())
    };
    thread.spawn(call_target).unwrap();
    assert_eq!(wait.recv_timeout(TIMEOUT), Ok(()), "{name}");
}

fn replay(target: fn(&[u8]), dir: &str) {
    let files = files(&path(dir));
    assert!(!files.is_empty(), "{dir} is empty");
    for file in files {
        run(target, &file.to_string_lossy(), fs::read(&file).unwrap());
    }
}

fn path(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(relative)
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

/// Concatenates `count` copies of `pattern`, in each of which `#` stands for its number.
fn numbered(pattern: &str, count: usize) -> String {
    (0..count).map(|number| pattern.replace('#', &number.to_string())).collect()
}

macro_rules! replay_kept_inputs {
    ($($target:ident),*) => {$(
        #[test]
        fn $target() {
            replay(targets::$target, concat!("inputs/", stringify!($target)));
        }
    )*};
}

replay_kept_inputs!(
    advice, course, dump, history, link, log, proxy, scenario, server, simulation, sql
);

#[test]
fn gallery_scenarios_survive_printing_and_sharing() {
    replay(targets::scenario, "../../static/scenarios");
    replay(targets::link, "../../static/scenarios");
}

#[test]
fn an_event_with_many_fields_is_read_quickly() {
    let fields = numbered(":f# 1 ", 150_000);
    run(targets::history, "fields", format!("{{:process 0 :type :invoke :f :read {fields}}}"));
}

#[test]
fn large_definitions_are_imported_quickly() {
    let brackets = "x = any(array[".repeat(100_000);
    run(targets::dump, "brackets", format!("create view v as select {brackets}"));
    let (columns, checks) = (numbered("c# int, ", 1_500), numbered("check (x# > 0), ", 30_000));
    run(targets::dump, "clauses", format!("create table t ({columns}{checks}a int)"));
    let options = numbered("option# ", 200_000);
    run(targets::dump, "warnings", format!("create table t (a int {options})"));
}

/// A target returns quietly if it cannot read its input. If the format of a link changed, the tests
/// that start from this example would pass without reaching the advisor.
#[test]
fn the_advisor_accepts_the_example_link() {
    let link = fs::read_to_string(path("inputs/advice/example_link")).unwrap();
    let (input, options): (Input, Options) = serde_json::from_str(&link).unwrap();
    assert!(Advisor::new(input, options).is_ok());
}

#[test]
fn a_link_that_repeats_a_long_argument_is_not_expanded() {
    let link = fs::read_to_string(path("inputs/advice/example_link")).unwrap();
    let (uses, argument) = (", $1".repeat(30_000), "9".repeat(400_000));
    let link = link.replace("u.id = $1", &format!("u.id in ($1{uses})"));
    let link = link.replace(r#""arguments": ["1"]"#, &format!(r#""arguments": ["'{argument}'"]"#));
    assert!(link.len() > uses.len() + argument.len());
    run(targets::advice, "argument", link);
}
