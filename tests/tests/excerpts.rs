//! The code excerpts in the guided tour match the files that they quote.
//!
//! Every `rust` code fence in `docs/design/tour` is an excerpt. Its first line is a comment with
//! the path of the quoted file, and a line `// ...` stands for any amount of omitted code. These
//! omissions divide an excerpt into *passages*. Each passage must occur in the file as consecutive
//! lines, and after the previous passage.
//!
//! Indentation, blank lines and comment lines are ignored on both sides, and an excerpt names no
//! line numbers. It therefore needs an update only when the quoted code itself changes.

use harness::paths;

const OMISSION: &str = "// ...";

/// The lines that take part in the comparison, without their indentation.
fn code_lines<'a>(lines: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let trimmed = lines.into_iter().map(str::trim);
    trimmed.filter(|line| !line.is_empty() && !line.starts_with("//")).collect()
}

/// The code between an excerpt's omissions.
fn passages(excerpt: &str) -> Vec<Vec<&str>> {
    let lines: Vec<&str> = excerpt.lines().collect();
    let parts = lines.split(|line| line.trim() == OMISSION);
    parts.map(|part| code_lines(part.iter().copied())).filter(|code| !code.is_empty()).collect()
}

/// Returns the position just after the first occurrence of `passage` in `source`. If there is none,
/// the error describes the first difference at the place where the most lines agree.
fn find_passage(passage: &[&str], source: &[&str]) -> Result<usize, String> {
    let (mut best_start, mut best_length) = (0, 0);
    for start in 0..source.len() {
        let pairs = passage.iter().zip(&source[start..]);
        let length = pairs.take_while(|(quoted, actual)| quoted == actual).count();
        if length > best_length {
            (best_start, best_length) = (start, length);
        }
    }
    let end = best_start + best_length;
    let Some(quoted) = passage.get(best_length) else { return Ok(end) };
    Err(match source.get(end) {
        Some(actual) if best_length > 0 => {
            format!("the excerpt has `{quoted}` where the source has `{actual}`")
        }
        _ => format!("`{quoted}` is missing or out of order"),
    })
}

/// Checks that `excerpt` quotes `source`.
fn compare(excerpt: &str, source: &str) -> Result<(), String> {
    let (passages, source) = (passages(excerpt), code_lines(source.lines()));
    if passages.is_empty() {
        return Err("the excerpt has no code".to_owned());
    }
    let mut position = 0;
    for passage in &passages {
        position += find_passage(passage, &source[position..])?;
    }
    Ok(())
}

/// Checks the contents of a code fence against the file that its first line names.
fn check_fence(fence: &str) -> Result<(), String> {
    let (first_line, excerpt) = fence.split_once('\n').unwrap_or((fence, ""));
    let Some(path) = first_line.strip_prefix("// ") else {
        return Err(format!("expected `// PATH`, found `{first_line}`"));
    };
    let source = paths::read(&paths::root().join(path))?;
    compare(excerpt, &source).map_err(|difference| format!("{path}: {difference}"))
}

/// The contents of the `rust` code fences.
fn rust_fences(markdown: &str) -> impl Iterator<Item = &str> {
    markdown.split("```").skip(1).step_by(2).filter_map(|block| block.strip_prefix("rust\n"))
}

#[test]
fn the_tour_quotes_the_current_source() {
    let (mut count, mut problems) = (0, Vec::new());
    for chapter in paths::files(&paths::root().join("docs/design/tour")) {
        let markdown = paths::read(&chapter).expect("the chapter is readable");
        for fence in rust_fences(&markdown) {
            count += 1;
            if let Err(problem) = check_fence(fence) {
                problems.push(format!("{}: {problem}", chapter.display()));
            }
        }
    }
    assert!(count > 0, "no `rust` code fences found");
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

const SOURCE: &str = "
fn vote() {
    persist();
    // The reply waits for the write.

    reply();
}

fn append() {
    persist();
    acknowledge();
}
";

#[test]
fn layout_comments_and_omissions_are_ignored() {
    for excerpt in [
        "persist();\nreply();",
        "fn vote() {\n  // Another comment.\n\n  persist();",
        "fn vote() {\n    // ...\n}\n// ...\nacknowledge();",
        // The first line also occurs earlier, with another continuation.
        "persist();\nacknowledge();",
    ] {
        assert_eq!(compare(excerpt, SOURCE), Ok(()), "{excerpt}");
    }
}

#[test]
fn the_first_differing_line_is_reported() {
    for (excerpt, difference) in [
        (
            "fn vote() {\npersist();\nrespond();\nreturn;",
            "the excerpt has `respond();` where the source has `reply();`",
        ),
        ("fn vote() {\nreply();", "the excerpt has `reply();` where the source has `persist();`"),
        ("fn elect() {\npersist();", "`fn elect() {` is missing or out of order"),
        ("acknowledge();\n// ...\nreply();", "`reply();` is missing or out of order"),
        ("reply();\n// ...\nreply();", "`reply();` is missing or out of order"),
        ("acknowledge();\n}\nfn read() {", "`fn read() {` is missing or out of order"),
        ("// ...", "the excerpt has no code"),
    ] {
        assert_eq!(compare(excerpt, SOURCE), Err(difference.to_owned()), "{excerpt}");
    }
}

#[test]
fn an_excerpt_must_name_an_existing_file() {
    assert!(check_fence("fn vote() {}\n").is_err_and(|error| error.contains("// PATH")));
    let moved = check_fence("// core/moved.rs\nfn vote() {}\n");
    assert!(moved.is_err_and(|error| error.contains("moved.rs")));
}
