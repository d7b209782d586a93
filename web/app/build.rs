//! Embeds the metadata for the cards of the gallery scenarios, sorted by file name.
//!
//! The output is `scenarios.rs`, which defines `HEADERS` and is included by `pages/scenarios.rs`.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// A scenario's viewing time is estimated as this much playback, plus the time to read its summary
/// and captions, plus a pause at each caption.
const PLAYBACK_SECONDS: usize = 20;
const WORDS_PER_SECOND: usize = 2;
const SECONDS_PER_CAPTION: usize = 3;

fn main() -> std::io::Result<()> {
    let folder = Path::new("../../static/scenarios");
    println!("cargo:rerun-if-changed={}", folder.display());
    let mut files: Vec<PathBuf> = Vec::new();
    for lab in std::fs::read_dir(folder)?.flatten().filter(|lab| lab.path().is_dir()) {
        files.extend(std::fs::read_dir(lab.path())?.flatten().map(|file| file.path()));
    }
    files.retain(|file| file.extension().is_some_and(|extension| extension == "lab"));
    files.sort_by(|left, right| left.file_name().cmp(&right.file_name()));
    // Links identify a scenario by its file name alone.
    for pair in files.windows(2) {
        assert_ne!(pair[0].file_name(), pair[1].file_name(), "duplicate scenario name");
    }
    let mut headers = String::from("static HEADERS: &[ScenarioHeader] = &[\n");
    for file in files {
        println!("cargo:rerun-if-changed={}", file.display());
        let name = file.file_stem().and_then(|name| name.to_str()).unwrap_or_default();
        let text = std::fs::read_to_string(&file)?;
        let [title, summary, tags] =
            ["title", "summary", "tags"].map(|keyword| field(&text, keyword));
        let word_count = |text: &str| text.split_whitespace().count();
        let captions = text.lines().filter_map(|line| line.split_once("caption \""));
        let caption_seconds = captions
            .map(|(_, caption)| word_count(caption) / WORDS_PER_SECOND + SECONDS_PER_CAPTION)
            .sum::<usize>();
        let seconds = PLAYBACK_SECONDS + word_count(summary) / WORDS_PER_SECOND + caption_seconds;
        // Writing to a string cannot fail.
        let _ = writeln!(
            headers,
            "    ScenarioHeader {{ name: {name:?}, title: {title:?}, summary: {summary:?}, \
             tags: {tags:?}, estimated_seconds: {seconds} }},"
        );
    }
    let out = std::env::var_os("OUT_DIR").map_or_default(PathBuf::from);
    std::fs::write(out.join("scenarios.rs"), format!("{headers}];\n"))
}

/// The rest of the first line that starts with `keyword`.
fn field<'t>(text: &'t str, keyword: &str) -> &'t str {
    let mut remainders = text.lines().filter_map(|line| line.strip_prefix(keyword));
    remainders.find(|rest| rest.starts_with([' ', '\t'])).map_or_default(str::trim)
}
