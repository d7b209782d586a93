//! Takes exports out of a wasm file that nobody calls, so that the optimizer drops what they hold.

use std::path::Path;

use wasm_encoder::reencode::{Error, Reencode, RoundtripReencoder};
use wasm_encoder::{ExportSection, Module, RawSection};
use wasmparser::{Parser, Payload};

/// What only a server-side build would call. Leptos brings them along, and an export keeps alive all
/// that it reaches.
const UNUSED: [&str; 2] = ["intounderlying", "_WASM_SPLIT_MARKER"];

/// Rewrites a wasm file without those exports.
pub(super) fn prune(file: &Path) -> Result<(), String> {
    let told = |error: &dyn std::fmt::Display| format!("{}: {error}", file.display());
    let wasm = std::fs::read(file).map_err(|error| told(&error))?;
    let pruned = pruned(&wasm, &UNUSED).map_err(|error| told(&error))?;
    std::fs::write(file, pruned).map_err(|error| told(&error))
}

/// The file without the exports whose names speak of something unused, and without what only a linker reads; all other
/// sections stay as they are.
fn pruned(wasm: &[u8], unused: &[&str]) -> Result<Vec<u8>, Error> {
    let mut module = Module::new();
    for payload in Parser::new(0).parse_all(wasm) {
        let payload = payload?;
        let is_linked = |name: &str| name == "linking" || name.starts_with("reloc.");
        if matches!(&payload, Payload::CustomSection(it) if is_linked(it.name())) {
            continue;
        }
        if let Payload::ExportSection(exports) = payload {
            let mut kept = ExportSection::new();
            for export in exports {
                let export = export?;
                if !unused.iter().any(|word| export.name.contains(word)) {
                    RoundtripReencoder.parse_export(&mut kept, export)?;
                }
            }
            module.section(&kept);
        } else if let Some((id, range)) = payload.as_section() {
            module
                .section(&RawSection { id, data: &wasm[range.start as usize..range.end as usize] });
        }
    }
    Ok(module.finish())
}

#[cfg(test)]
mod tests {
    use super::pruned;

    /// A wasm file with an empty section of types and two exports of function 0.
    const WASM: &[u8] = b"\0asm\x01\0\0\0\x01\x01\0\x07\x0c\x02\x03run\0\0\x02un\0\0";

    #[test]
    fn only_what_is_unused_is_taken_out() {
        let expected = b"\0asm\x01\0\0\0\x01\x01\0\x07\x06\x01\x02un\0\0";
        assert_eq!(pruned(WASM, &["run"]).ok().as_deref(), Some(expected.as_slice()));
        assert_eq!(pruned(WASM, &[]).ok().as_deref(), Some(WASM));
    }

    #[test]
    fn what_only_a_linker_reads_is_taken_out() {
        let linked = [WASM, b"\0\x08\x07linking\0\x0b\x0areloc.CODE"].concat();
        assert_eq!(pruned(&linked, &[]).ok().as_deref(), Some(WASM));
    }

    #[test]
    fn what_is_cut_short_is_refused() {
        // Behind the head and behind the first section it is whole.
        for end in (1..WASM.len()).filter(|end| ![8, 11].contains(end)) {
            assert!(pruned(&WASM[..end], &[]).is_err(), "{end}");
        }
    }
}
