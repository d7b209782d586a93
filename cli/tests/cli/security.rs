//! The promises of `SECURITY.md` about a stranger's scenario and about `shardlab sql --listen`.

use std::path::Path;
use std::process::Command;

use shardlab::scenario::link::encode_link;
use shardlab_cli::fs;
use shardlab_cli::scenario::report::run_scenario;
use shardlab_server::Server;

use crate::CliRun;

/// Runs the CLI, and returns its standard output followed by its standard error.
fn shardlab(directory: &Path, args: &str) -> CliRun {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    let output = command.args(args.split(' ')).current_dir(directory).output().unwrap();
    let printed = String::from_utf8_lossy_owned([output.stdout, output.stderr].concat());
    CliRun { code: output.status.code(), printed }
}

#[test]
fn a_scenario_reads_no_file_outside_its_directory() {
    let home = tempfile::tempdir().unwrap();
    let secret = home.path().join("secret");
    fs::write(&secret, "hunter2\n").unwrap();
    fs::write(&home.path().join("lab/data/keys"), "a\nb\n").unwrap();
    let run_with_keys_from = |name: &str| {
        let scenario = format!("place jump, 4 nodes\nload file \"{name}\"\n");
        fs::write(&home.path().join("lab/a.lab"), &scenario).unwrap();
        shardlab(home.path(), "run lab/a.lab")
    };
    let CliRun { code, printed } = run_with_keys_from("./data/keys");
    assert_eq!(code, Some(0), "{printed}");
    let mut outside = vec!["../secret", "data/../../secret", secret.to_str().unwrap()];
    #[cfg(unix)]
    {
        std::os::unix::fs::symlink("../secret", home.path().join("lab/linked")).unwrap();
        std::os::unix::fs::symlink("..", home.path().join("lab/up")).unwrap();
        outside.extend(["linked", "up/secret"]);
    }
    for name in outside {
        let CliRun { code, printed } = run_with_keys_from(name);
        assert!(code == Some(2) && printed.contains("outside the scenario's"), "{name}: {printed}");
    }
}

#[test]
fn a_scenario_with_control_characters_is_refused() {
    let home = tempfile::tempdir().unwrap();
    // The first clears the screen, and the others let later text overwrite a line.
    for attack in ["\u{1b}[2J", "\u{9b}2K", "\r"] {
        let scenario = format!("title a{attack}b\ndatabase x = 1\nt1: read x\nt2: read x\n");
        fs::write(&home.path().join("a.lab"), &scenario).unwrap();
        let decode = format!("link --decode {}", encode_link(&scenario));
        for args in ["run a.lab", "sweep a.lab --seeds 0..1", "interleavings a.lab", &decode] {
            let CliRun { code, printed } = shardlab(home.path(), args);
            assert!(code == Some(2) && printed.contains("control character"), "{args}: {printed}");
            assert!(!printed.contains(attack), "{args}: {printed:?}");
        }
    }
    fs::write(&home.path().join("a.lab"), "# A\ttab.\r\nring 3 nodes\r\nend 1ms\r\n").unwrap();
    assert_eq!(shardlab(home.path(), "run a.lab").code, Some(0));
}

/// A scenario can also compute a control character, as with SQL's `chr(27)`.
#[test]
fn a_report_prints_no_control_characters() {
    let mut report = run_scenario("a.lab", "ring 3 nodes\nend 1ms\n").unwrap();
    report.title = "a\u{1b}[2Jb".to_owned();
    assert!(report.render(/* include_zeros */ false).starts_with("a [2Jb\n"));
}

#[test]
fn a_diagnostic_prints_no_decoded_control_characters() {
    let home = tempfile::tempdir().unwrap();
    let scenario = "sql 1 shards\nann: run \"select interval E'\\x1b[2J'\"\n";
    fs::write(&home.path().join("a.lab"), scenario).unwrap();
    let CliRun { printed, .. } = shardlab(home.path(), "run a.lab");
    assert!(printed.contains("interval: \" [2J\""), "{printed:?}");
}

#[test]
fn json_escapes_computed_control_characters() {
    let home = tempfile::tempdir().unwrap();
    let scenario = "sql 1 shards\nann: run \"select chr(155)\"\nexpect result(ann) = 5\nend 3s\n";
    fs::write(&home.path().join("a.lab"), scenario).unwrap();
    for args in ["run a.lab --json", "sweep a.lab --seeds 0..1 --json"] {
        let CliRun { printed, .. } = shardlab(home.path(), args);
        assert!(printed.contains("\\u009b") && !printed.contains('\u{9b}'), "{args}: {printed:?}");
    }
}

#[test]
fn the_sql_server_warns_unless_it_listens_on_loopback() {
    let warns = |address: &str| Server::bind(address).unwrap().banner().contains("full access");
    assert!(warns("0.0.0.0:0") && !warns("127.0.0.1:0"));
}
