//! The publishing workflow uses commands that exist.

use std::process::Command;

use harness::place;

#[test]
fn the_page_is_published_as_it_was_tested() {
    let workflow = place::read(&place::root().join("deploy/page.yml")).expect("the workflow");
    // Help is given for parts that there are, and refused for others.
    let known = |arguments: &[&str]| {
        let output = Command::new(env!("CARGO_BIN_EXE_lab"))
            .args(arguments)
            .arg("--help")
            .output()
            .expect("the harness runs");
        (String::from_utf8_lossy(&output.stdout).into_owned(), output.status.code())
    };
    let commands =
        workflow.lines().filter_map(|line| line.trim().strip_prefix("- run: cargo lab "));
    let commands: Vec<Vec<&str>> = commands.map(|line| line.split(' ').collect()).collect();
    for command in &commands {
        assert_eq!(known(command).1, Some(0), "{command:?}");
        assert_eq!(known(&[&command[..], &["nothing"]].concat()).1, Some(2), "{command:?}");
    }
    assert!(commands.iter().any(|command| command.contains(&"page")), "the page is not tested");
    // What is taken along is the folder that a build writes.
    let taken = workflow.split_once("upload-pages-artifact").expect("something is taken along").1;
    let path = taken.split_once("path: ").and_then(|(_, rest)| rest.lines().next());
    let (told, _) = known(&["build"]);
    assert!(path.is_some_and(|path| told.contains(&format!("`{path}/`"))), "{path:?}: {told}");
    assert!(workflow.contains("needs: build"), "it is published whatever its tests say");
}
