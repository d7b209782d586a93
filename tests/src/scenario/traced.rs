//! The gallery with the hashes that its traces have natively. It is run once, however many engines are held against it.

use std::sync::LazyLock;

use shardlab_cli::scenario::report::report;

use crate::place;

/// One scenario.
#[derive(Debug)]
pub struct Traced {
    /// Its file.
    pub name: String,
    /// Its text.
    pub text: String,
    /// The hash of its trace, as a report in JavaScript has it.
    pub hash: String,
}

static GALLERY: LazyLock<Result<Vec<Traced>, String>> = LazyLock::new(|| {
    let files = place::files(&place::root().join("static/scenarios"));
    let traced = files.iter().map(|file| {
        let (name, text) = (file.display().to_string(), place::read(file)?);
        let hash =
            format!("{:016x}", report(&name, &text).map_err(|error| error.to_string())?.hash);
        Ok(Traced { name, text, hash })
    });
    traced.collect()
});

/// All scenarios of the gallery.
pub fn gallery() -> Result<&'static [Traced], String> {
    GALLERY.as_deref().map_err(Clone::clone)
}
