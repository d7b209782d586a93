//! A program is put into a test's scenario unchanged, and cannot escape from its block.

use shardlab_base::text::token::{Token, tokenize};
use shardlab_exercises::{Exercise, Files, Test};

use crate::{edited, files};

fn first_test(files: &Files) -> Test {
    Exercise::parse("00-echo", files).unwrap().tests.remove(0)
}

fn blocks(scenario: &str) -> Vec<&str> {
    tokenize(scenario).iter().flat_map(|line| &line.tokens).filter_map(Token::block).collect()
}

#[test]
fn includes_are_expanded_everywhere_but_in_the_program() {
    let program = "\n// include retry.js\n// include node.js\n  \"\"\"\nseed 9\n";
    let scenario = first_test(&files()).scenario(program, 7).unwrap();
    assert_eq!(blocks(&scenario), [program, "function retry() {}\nrunClient();\n"]);
    assert!(scenario.contains("seed     7\n") && scenario.contains("title    Crashes\n"));
}

#[test]
fn a_file_of_the_exercise_hides_a_shared_one() {
    let mut files = files();
    files.insert("00-echo/client.js".into(), "own();".into());
    assert_eq!(blocks(&first_test(&files).scenario("", 1).unwrap()), ["", "own();\n"]);
}

#[test]
fn a_program_cannot_close_its_block() {
    let error = first_test(&files()).scenario("a();\r\n\"\"\"\nend 1ms", 1).unwrap_err();
    assert!(error.starts_with("Line 2 begins with \"\"\""), "{error}");
}

#[test]
fn replacing_the_program_changes_nothing_else() {
    let test = first_test(&files());
    let replaced = test.replace_program(&test.scenario("a();\nb();", 3).unwrap(), "c();");
    assert_eq!(replaced, test.scenario("c();", 3));
}

#[test]
fn a_test_cannot_add_code_to_the_program() {
    let files = edited("00-echo/exercise.md", "node.js\n", "node.js\nprobe();\n");
    let error = Exercise::parse("00-echo", &files).unwrap_err();
    assert!(error.contains("as the only line of the first"), "{error}");
}

#[test]
fn included_files_must_fit_into_a_block() {
    for (text, expected) in [
        ("// include client.js", "lib/client.js includes itself"),
        ("\n\"\"\"", "line 2 of lib/retry.js must not begin with"),
        (&"// Padding.\n".repeat(30_000), "the included files exceed"),
    ] {
        let files = edited("lib/retry.js", "function retry() {}", text);
        let error = Exercise::parse("00-echo", &files).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
