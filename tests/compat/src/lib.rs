//! Measures compatibility with PostgreSQL. `docs/compatibility.md` describes the method.

/// A regular expression that is compiled once.
macro_rules! regex {
    ($pattern:expr) => {{
        static REGEX: std::sync::LazyLock<regex_lite::Regex> = std::sync::LazyLock::new(|| {
            regex_lite::Regex::new($pattern).expect("the pattern is valid")
        });
        &*REGEX
    }};
}

pub mod applications;
mod engines;
pub mod grade;
pub mod regress;
mod rows;
mod script;

/// Its error means that the measurement itself failed, as opposed to a statement under test.
pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn read(path: &std::path::Path) -> Result<String> {
    Ok(std::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?)
}
