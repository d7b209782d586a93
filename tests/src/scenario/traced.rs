//! Native trace hashes of the gallery, computed once per process.

use std::sync::LazyLock;

use shardlab_cli::scenario::report::report;

use crate::place;

#[derive(Debug)]
pub struct Traced {
    pub name: String,
    pub text: String,
    /// Hexadecimal, as in the JavaScript API.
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
