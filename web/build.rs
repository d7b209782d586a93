//! Gathers the scenarios of the gallery in the order of their names: what their cards say, which comes with the first
//! view, and their texts, which are asked for later. Those of a lab whose engine is a part of its own come with that.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// How long a run plays before one has seen it, in seconds, how many words one reads in a second, and how long one looks
/// for what a caption speaks of.
const PLAYED: usize = 20;
const READ: usize = 2;
const LOOKED: usize = 3;

/// The labs whose engines are parts of their own: the word that begins their lines, and the folder of their tenant, by
/// which the build of the page knows what belongs to them.
const LABS: [(&str, &str); 6] = [
    ("database", "transactions"),
    ("engine", "storage"),
    ("sql", "sql"),
    ("shards", "shards"),
    ("transfers", "commit"),
    ("quorum", "quorum"),
];

fn main() -> std::io::Result<()> {
    let folder = Path::new("../static/scenarios");
    println!("cargo:rerun-if-changed={}", folder.display());
    let mut files: Vec<PathBuf> = Vec::new();
    for lab in std::fs::read_dir(folder)?.flatten().filter(|lab| lab.path().is_dir()) {
        files.extend(std::fs::read_dir(lab.path())?.flatten().map(|file| file.path()));
    }
    files.retain(|file| file.extension().is_some_and(|kind| kind == "lab"));
    files.sort_by(|a, b| a.file_name().cmp(&b.file_name()));
    // Links identify a scenario by its file name alone.
    for pair in files.windows(2) {
        assert_ne!(pair[0].file_name(), pair[1].file_name(), "duplicate scenario name");
    }
    let mut headers = String::from("static HEADERS: &[Header] = &[\n");
    let mut arms = vec![String::new(); LABS.len() + 1];
    for file in files {
        println!("cargo:rerun-if-changed={}", file.display());
        let name = file.file_stem().and_then(|name| name.to_str()).unwrap_or_default();
        let text = std::fs::read_to_string(&file)?;
        let [title, summary, tags] = ["title", "summary", "tags"].map(|word| field(&text, word));
        let words = |text: &str| text.split_whitespace().count();
        let captions = text.lines().filter_map(|line| line.split_once("say \""));
        let said = captions.map(|line| words(line.1) / READ + LOOKED).sum::<usize>();
        let seconds = PLAYED + words(summary) / READ + said;
        let begins = |(word, _): &(&str, &str)| {
            text.lines().any(|line| line.split(' ').next() == Some(word))
        };
        let lab = LABS.iter().position(begins);
        let word = lab.map_or("", |lab| LABS[lab].0);
        // What the card says is not downloaded twice.
        let rest =
            text.strip_prefix(&format!("title    {title}\nsummary  {summary}\ntags     {tags}\n"));
        let (is_cut, text) = (rest.is_some(), rest.unwrap_or(&text));
        // Writing to a string cannot fail.
        let _ = writeln!(
            headers,
            "    Header {{ name: {name:?}, title: {title:?}, summary: {summary:?}, tags: {tags:?}, seconds: {seconds}, word: {word:?}, is_cut: {is_cut} }},"
        );
        let _ = writeln!(arms[lab.unwrap_or(LABS.len())], "        {name:?} => {text:?},");
    }
    let text = |arms: &String| {
        format!(
            "#[inline(never)]\npub(crate) fn text(name: &str) -> &'static str {{\n    match name {{\n{arms}        _ => \"\",\n    }}\n}}\n"
        )
    };
    let mut texts = text(&arms[LABS.len()]);
    texts += "mod tenant {\n";
    for ((_, folder), arms) in LABS.iter().zip(&arms) {
        let _ = write!(texts, "pub(crate) mod {folder} {{\n{}}}\n", text(arms));
    }
    texts += "}\nfn text_of(header: &Header) -> &'static str {\n    match header.word {\n";
    for (word, folder) in LABS {
        let _ = writeln!(texts, "        {word:?} => tenant::{folder}::text(header.name),");
    }
    texts += "        _ => text(header.name),\n    }\n}\n";
    let out = std::env::var_os("OUT_DIR").map(PathBuf::from).unwrap_or_default();
    std::fs::write(out.join("scenarios.rs"), format!("{headers}];\n\n{texts}"))
}

/// What a text says of itself behind a word.
fn field<'t>(text: &'t str, word: &str) -> &'t str {
    let mut rests = text.lines().filter_map(|line| line.strip_prefix(word));
    rests.find(|rest| rest.starts_with([' ', '\t'])).map(str::trim).unwrap_or_default()
}
