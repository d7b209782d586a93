//! Packs the exported files into one ZIP archive.
//!
//! An export has dozens of files that refer to each other, so they are unpacked into one directory.
//! `rawzip` writes the format, and the compressor is the one that share links already use.

use std::io::Write;

use miniz_oxide::deflate::compress_to_vec;
use rawzip::time::UtcDateTime;
use rawzip::{CompressionMethod, DataDescriptorOutput, Error, ZipArchiveWriter, crc32};
use shardlab_advisor_model::ExportFile;

/// The default level of zlib.
const COMPRESSION_LEVEL: u8 = 6;
// The Unix modes of regular files.
const SCRIPT_MODE: u32 = 0o100_755;
const DOCUMENT_MODE: u32 = 0o100_644;

/// An archive with `files` in `directory`. A file that names its interpreter is executable.
pub(crate) fn zip(
    directory: &str,
    files: &[ExportFile],
    unix_seconds: i64,
) -> Result<Vec<u8>, Error> {
    let mut archive = ZipArchiveWriter::new(Vec::new());
    for ExportFile { name, text } in files {
        let path = format!("{directory}/{name}");
        let (mut entry, _) = archive
            .new_file(path.as_str())
            .compression_method(CompressionMethod::DEFLATE)
            .unix_permissions(if text.starts_with("#!") { SCRIPT_MODE } else { DOCUMENT_MODE })
            .last_modified(UtcDateTime::from_unix(unix_seconds))
            .start()?;
        entry.write_all(&compress_to_vec(text.as_bytes(), COMPRESSION_LEVEL))?;
        entry.finish(DataDescriptorOutput::new(crc32(text.as_bytes()), text.len() as u64))?;
    }
    archive.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use miniz_oxide::inflate::decompress_to_vec;
    use rawzip::ZipArchive;
    use std::io::Read;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn archive_reads_back_with_executable_scripts() {
        let expected = [
            ("migrate.sh", "#!/usr/bin/env bash\necho done\n", 0o755),
            ("runbook.md", "# Größe ≈ 3 TB\n", 0o644),
            ("empty.sql", "", 0o644),
        ];
        let files =
            expected.map(|(name, text, _)| ExportFile { name: name.into(), text: text.into() });
        let bytes = zip("design", &files, 1_800_000_000).unwrap();
        let archive = ZipArchive::from_slice(&bytes).unwrap();
        let mut entries = archive.entries();
        for (name, text, permissions) in expected {
            let header = entries.next_entry().unwrap().expect(name);
            assert_eq!(header.file_path().as_ref(), format!("design/{name}").as_bytes());
            assert_eq!(header.mode().permissions(), permissions, "{name}");
            let entry = archive.get_entry(header.wayfinder()).unwrap();
            let inflated = decompress_to_vec(entry.data()).unwrap();
            // This reader fails if the size or the checksum is wrong.
            let mut actual = String::new();
            entry.verifying_reader(&inflated[..]).read_to_string(&mut actual).unwrap();
            assert_eq!(actual, text);
        }
        assert!(entries.next_entry().unwrap().is_none());
    }
}
