//! What the binary needs when it is installed from an archive, far from any checkout.

use std::fs;
use std::process::Command;

const BINARY: &str = env!("CARGO_BIN_EXE_shardlab");

#[test]
fn completions_cover_subcommands_and_their_options() {
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        let output = Command::new(BINARY).args(["completions", shell]).output().unwrap();
        assert!(output.status.success(), "{shell}: {}", String::from_utf8_lossy(&output.stderr));
        let script = String::from_utf8_lossy(&output.stdout);
        assert!(script.contains("advise") && script.contains("max-scatter"), "{shell}");
    }
}

/// The module is invalid, so that the error shows which of the candidates was chosen.
#[test]
#[cfg(unix)]
fn quickjs_is_found_next_to_the_binary_through_a_symbolic_link() {
    let home = tempfile::tempdir_in(crate::scratch()).unwrap();
    let (unpacked, link) = (home.path().join("unpacked"), home.path().join("shardlab"));
    fs::create_dir(&unpacked).unwrap();
    // A copy could not be executed while another test's child process has inherited its descriptor.
    fs::hard_link(BINARY, unpacked.join("shardlab")).unwrap();
    fs::write(unpacked.join("quickjs.wasm"), "invalid").unwrap();
    std::os::unix::fs::symlink(unpacked.join("shardlab"), &link).unwrap();
    fs::write(home.path().join("node.lab"), "program 1 nodes \"\"\"\nlet x;\n\"\"\"\n").unwrap();

    let mut command = Command::new(link);
    command.args(["run", "node.lab"]).current_dir(&home).env_remove("SHARDLAB_QUICKJS");
    let output = command.output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.contains("unpacked/quickjs.wasm"), "{stderr}");
}
