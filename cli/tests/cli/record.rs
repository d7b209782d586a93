//! `shardlab record` as a process: its exit status, its crash and its file. The test plays the
//! server.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

fn shardlab(directory: &Path, args: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shardlab"));
    command.current_dir(directory).args(args.split(' '));
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn record(directory: &Path, server: &TcpListener) -> Command {
    let url =
        format!("postgres://ann:hunter2@{}/shop?sslmode=disable", server.local_addr().unwrap());
    shardlab(directory, &format!("record --port 0 --upstream {url}"))
}

fn pass(mut sender: &TcpStream, mut receiver: &TcpStream, bytes: &[u8]) {
    sender.write_all(bytes).unwrap();
    receiver.read_exact(&mut vec![0; bytes.len()]).unwrap();
}

/// Starts the proxy, and returns as soon as a client has the result of one statement.
fn record_one_call(command: &mut Command, listener: &TcpListener) -> Child {
    let mut proxy = command.spawn().unwrap();
    let banner = BufReader::new(proxy.stderr.as_mut().unwrap()).lines().next().unwrap().unwrap();
    let address = banner.split(' ').find_map(|word| word.strip_prefix("postgresql://")).unwrap();
    assert!(address.starts_with("127.0.0.1:"), "the proxy must listen only on loopback: {banner}");
    let _probe = listener.accept().unwrap();
    let mut client = TcpStream::connect(address).unwrap();
    client.write_all(b"\0\0\0\x09\0\x03\0\0\0").unwrap();
    let mut server = listener.accept().unwrap().0;
    server.read_exact(&mut [0; 9]).unwrap();
    pass(&server, &client, b"R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I");
    pass(&client, &server, b"Q\0\0\0\x22delete from t where owner = 7\0");
    pass(&server, &client, b"C\0\0\0\x0dDELETE 1\0Z\0\0\0\x05I");
    proxy
}

#[cfg(unix)]
fn interrupt(proxy: Child) -> Output {
    Command::new("sh").args(["-c", &format!("kill -INT {}", proxy.id())]).status().unwrap();
    proxy.wait_with_output().unwrap()
}

#[test]
fn a_recording_survives_a_crash_and_is_not_overwritten() {
    let directory = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut proxy = record_one_call(&mut record(directory.path(), &listener), &listener);
    proxy.kill().unwrap();
    proxy.wait().unwrap();

    let second = record(directory.path(), &listener).output().unwrap();
    assert_eq!(second.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&second.stderr).contains("recording.jsonl exists already"));

    fs::write(directory.path().join("schema"), "create table t (id int, owner int);").unwrap();
    let args = "advise schema recording.jsonl --no-simulation --json";
    let advice = shardlab(directory.path(), args).output().unwrap();
    let report: serde_json::Value = serde_json::from_slice(&advice.stdout).unwrap();
    assert_eq!(report["tables"][0]["key"][0], "owner");
}

#[test]
#[cfg(unix)]
fn only_its_owner_can_read_a_recording() {
    use std::os::unix::fs::PermissionsExt;

    let directory = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    interrupt(record_one_call(&mut record(directory.path(), &listener), &listener));
    let recording = fs::metadata(directory.path().join("recording.jsonl")).unwrap();
    assert_eq!(recording.permissions().mode() & 0o777, 0o600);
}

#[test]
#[cfg(unix)]
fn the_exit_message_names_the_next_commands() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("schema.sql"), "").unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let output = interrupt(record_one_call(&mut record(directory.path(), &listener), &listener));
    assert!(output.status.success(), "{output:?}");
    let expected = format!(
        "\nRecorded 1 call in 1 transaction.\n\nTo get advice, run:\n  \
         pg_dump --schema-only 'postgres://ann@{}/shop?sslmode=disable' > schema-2.sql\n  \
         shardlab advise schema-2.sql 'recording.jsonl'\n",
        listener.local_addr().unwrap()
    );
    assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
}

/// Exports designs that shard `t` by `owner` and by `id`, to directories with those names.
#[cfg(unix)]
fn export_designs(directory: &Path) {
    fs::write(directory.join("schema"), "create table t (id int, owner int);").unwrap();
    // The second design is made from the first, and replaces the file that it was read from.
    for args in [
        "t=owner --export owner",
        "t=owner --export id",
        "t=id --design id/design.json --export id",
    ] {
        let output = shardlab(directory, &format!("advise schema --pin {args}")).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}

#[test]
#[cfg(unix)]
fn the_exit_status_reflects_the_design_and_the_command() {
    let directory = tempfile::tempdir().unwrap();
    export_designs(directory.path());
    // The command exits with the given status once the test has closed its input.
    let run = |options: &str, status: u8| {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut command = record(directory.path(), &listener);
        command.args(options.split(' ')).args(["--", "sh", "-c", &format!("cat; exit {status}")]);
        let proxy = record_one_call(command.stdin(Stdio::piped()), &listener);
        let output = proxy.wait_with_output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    assert_eq!(run("--design owner/design.json", 0).0, 0);
    assert_eq!(run("--design owner/design.json", 1).0, 3);
    assert_eq!(run("--design id/design.json --fail-on refused", 0).0, 0);
    let (status, report) = run("--design id/design.json", 0);
    assert_eq!(status, 1);
    fs::write(directory.path().join("known"), report.lines().last().unwrap()).unwrap();
    assert_eq!(run("--design id/design.json --accept known", 0).0, 0);
    assert!(!directory.path().join("recording.jsonl").exists());

    let json = shardlab(directory.path(), "advise schema --pin t=id --json").output().unwrap();
    fs::write(directory.path().join("report.json"), json.stdout).unwrap();
    assert_eq!(run("--design report.json --output kept", 0).0, 1);
    assert!(directory.path().join("kept").exists());
}

#[test]
#[cfg(unix)]
fn a_run_without_traffic_or_with_bad_input_fails() {
    let directory = tempfile::tempdir().unwrap();
    export_designs(directory.path());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    for (args, status, message) in [
        ("-- true", 1, "No file was kept"),
        ("--design id/design.json -- true", 1, "no statement used a table"),
        ("-- ./missing", 2, "cannot run ./missing"),
        ("--design schema -- true", 2, "expected the design.json"),
        ("--design id/design.json --accept schema -- true", 2, "schema: line 1"),
        ("--fail-on scatter -- true", 2, "--design"),
    ] {
        let output = record(directory.path(), &listener).args(args.split(' ')).output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.code() == Some(status) && printed.contains(message), "{printed}");
        assert!(!directory.path().join("recording.jsonl").exists());
    }
}

#[test]
#[cfg(unix)]
fn the_command_is_directed_to_the_proxy() {
    let directory = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut command = record(directory.path(), &listener);
    command.env("DATABASE_URL", format!("postgres://{}/shop", listener.local_addr().unwrap()));
    let output =
        command.args(["--", "sh", "-c", "echo $PGHOST:$PGPORT $DATABASE_URL"]).output().unwrap();
    let [printed, banner] =
        [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
    let address = banner.split(' ').find_map(|word| word.strip_prefix("postgresql://")).unwrap();
    assert!(printed.starts_with(&format!("{address} postgres://{address}/shop\n")), "{printed}");
}

#[test]
#[cfg(unix)]
fn the_command_keeps_its_tls_for_other_servers() {
    let directory = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut command = record(directory.path(), &listener);
    command.env("PGSSLMODE", "verify-full").env("DATABASE_URL", "postgres://other:5432/shop");
    let output =
        command.args(["--", "sh", "-c", "echo $PGSSLMODE $DATABASE_URL"]).output().unwrap();
    assert!(output.stdout.starts_with(b"verify-full postgres://other:5432/shop\n"), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("the proxy offers no TLS"));
}

#[test]
#[cfg(unix)]
fn an_interrupted_command_is_ended_and_does_not_pass() {
    let directory = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut command = record(directory.path(), &listener);
    let output = interrupt(record_one_call(command.args(["--", "sleep", "600"]), &listener));
    assert_eq!(output.status.code(), Some(3));
    assert!(String::from_utf8_lossy(&output.stdout).ends_with("The command was interrupted.\n"));
}
