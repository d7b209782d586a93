//! Runs every target on the inputs that are kept for it.

use std::path::{Path, PathBuf};
use std::{fs, thread};

/// The stack of a main thread, on which the CLI and the fuzzer run. Test threads have less.
const STACK_BYTES: usize = 8 << 20;

/// Calls `target` on each file below `dir`, in a thread whose name identifies the file if it fails.
fn replay(target: fn(&[u8]), dir: &str) {
    let files = files(&Path::new(env!("CARGO_MANIFEST_DIR")).join(dir));
    assert!(!files.is_empty(), "{dir} is empty");
    let fails = |file: &&PathBuf| {
        let input = fs::read(file).unwrap();
        let thread = thread::Builder::new().name(file.display().to_string());
        thread.stack_size(STACK_BYTES).spawn(move || target(&input)).unwrap().join().is_err()
    };
    let failed: Vec<_> = files.iter().filter(fails).collect();
    assert!(failed.is_empty(), "{failed:#?}");
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

macro_rules! replay_kept_inputs {
    ($($target:ident),*) => {$(
        #[test]
        fn $target() {
            replay(shardlab_untrusted::$target, concat!("inputs/", stringify!($target)));
        }
    )*};
}

replay_kept_inputs!(
    advice, course, dump, history, link, log, proxy, scenario, server, simulation, sql
);

#[test]
fn gallery_scenarios_survive_printing_and_sharing() {
    replay(shardlab_untrusted::scenario, "../../static/scenarios");
    replay(shardlab_untrusted::link, "../../static/scenarios");
}
