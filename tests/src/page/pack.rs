//! Packs the engine tighter than a host would; `static/unpack.js` unpacks it in the page.

use std::io::{Read as _, Write as _};
use std::path::Path;

use lzma_rust2::{EncodeMode, LzmaOptions, LzmaReader, LzmaWriter, MfType};
use wasm_encoder::{CustomSection, Section as _};

/// What suits wasm, whose code has no columns of four bytes. Five bits of the byte before say most of the next in the large parts.
fn options(length: usize) -> LzmaOptions {
    LzmaOptions {
        dict_size: u32::try_from(length.max(1 << 16)).unwrap_or(u32::MAX),
        lc: 5,
        lp: 0,
        pb: 0,
        mode: EncodeMode::Normal,
        nice_len: LzmaOptions::NICE_LEN_MAX,
        mf: MfType::Bt4,
        depth_limit: 512,
        preset_dict: None,
    }
}

/// The bytes as an `.lzma` file that says their length.
fn pack(bytes: &[u8]) -> Result<Vec<u8>, String> {
    let told = |error: std::io::Error| format!("packing: {error}");
    let length = Some(bytes.len() as u64);
    let mut writer =
        LzmaWriter::new_use_header(Vec::new(), &options(bytes.len()), length).map_err(told)?;
    writer.write_all(bytes).map_err(told)?;
    writer.finish().map_err(told)
}

/// Packs a part of the engine where it lies, and with it the style of what it draws.
pub(super) fn pack_file(file: &Path, style: &str) -> Result<(), String> {
    let told = |error: std::io::Error| format!("{}: {error}", file.display());
    let mut wasm = std::fs::read(file).map_err(told)?;
    if !style.is_empty() {
        let section = CustomSection { name: "style".into(), data: style.as_bytes().into() };
        section.append_to(&mut wasm);
    }
    std::fs::write(file, pack(&wasm)?).map_err(told)
}

/// A packed part with other bytes inside, and no shorter, as a page knows how long its files are; nothing if it is
/// damaged.
pub fn repack(packed: &[u8], change: impl FnOnce(&[u8]) -> Vec<u8>) -> Option<Vec<u8>> {
    let length = packed.len();
    let mut bytes = Vec::new();
    LzmaReader::new_mem_limit(packed, u32::MAX, None).ok()?.read_to_end(&mut bytes).ok()?;
    let mut packed = pack(&change(&bytes)).ok()?;
    packed.resize(packed.len().max(length), 0);
    Some(packed)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use shardlab::base::rng::Rng;

    use super::{pack, repack};
    use crate::place;

    /// Bytes that repeat themselves near and far, as code does, and some that do not.
    fn bytes(rng: &mut Rng) -> Vec<u8> {
        let mut bytes = Vec::new();
        for _ in 0..rng.below(80) {
            let (count, from) = (rng.between(1, 400), rng.below(200));
            match rng.below(4) {
                0 => bytes.extend((0..count % 40).map(|_| rng.bits() as u8)),
                1 => bytes.extend((0..count).map(|_| from as u8)),
                2 => bytes.extend((0..count % 60).map(|more| (from + more) as u8)),
                _ => {
                    let start = rng.below(bytes.len() as u64 + 1) as usize;
                    let end = bytes.len().min(start + count as usize);
                    bytes.extend_from_within(start..end);
                }
            }
        }
        bytes
    }

    #[test]
    fn the_page_unpacks_what_was_packed() {
        if Command::new("node").arg("--version").output().is_err() {
            eprintln!("skipped: Node is not on this machine");
            return;
        }
        let folder = place::scratch().join("packed");
        place::make(&folder).expect("a folder of our own");
        let mut rng = Rng::derive(1, 2);
        let program = std::env::current_exe().expect("this is a program");
        let mut program = std::fs::read(program).expect("and a file");
        program.truncate(2_000_000);
        let some = (0..200).map(|_| bytes(&mut rng));
        for (number, plain) in some.chain([program]).enumerate() {
            let packed = pack(&plain).expect("packing works");
            assert!(plain.len() < 100_000 || packed.len() < plain.len() / 2);
            let case = folder.join(number.to_string());
            place::write(&case.join("packed"), packed).expect("a file of our own");
            place::write(&case.join("plain"), plain).expect("a file of our own");
        }
        let mut node = Command::new("node");
        node.arg(place::root().join("tests/src/page/unpacks.mjs"));
        node.arg(place::root().join("static/unpack.js")).arg(&folder);
        let told = node.output().expect("Node runs");
        assert!(told.status.success(), "{}", String::from_utf8_lossy(&told.stderr));
        assert_eq!(String::from_utf8_lossy(&told.stdout), "201 files\n");
    }

    #[test]
    fn what_is_packed_again_is_no_shorter() {
        let packed = pack(&[7; 1000]).expect("packing works");
        let length = packed.len();
        let again = repack(&packed, |bytes| bytes[..3].to_vec()).expect("it is whole");
        assert!(again.len() >= length);
    }
}
