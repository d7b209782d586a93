//! Encodes a scenario in a URL: `1.` followed by the base64url of its zlib stream.
//!
//! Chat programs and mail clients often cut long links short. Both encodings can be decoded from
//! the front, so a damaged link still yields the beginning of its scenario. It is reported as
//! damaged all the same, because a partial scenario would give different results.
//!
//! Links are permanent. A new format needs a new version prefix, and old ones must stay readable.

use super::parse::MAX_SOURCE_BYTES;
use alloc::string::String;
use alloc::vec::Vec;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use miniz_oxide::inflate::core::{DecompressorOxide, decompress, inflate_flags};

/// The highest level that `miniz_oxide` supports.
const COMPRESSION_LEVEL: u8 = 10;

/// The reason why a link could not be decoded, with whatever could be saved from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkError {
    pub message: String,
    /// The prefix of the scenario that could be decoded.
    pub recovered: String,
}

/// The part of a URL that holds the scenario `text`.
#[must_use]
pub fn encode_link(text: &str) -> String {
    let compressed = miniz_oxide::deflate::compress_to_vec_zlib(text.as_bytes(), COMPRESSION_LEVEL);
    let mut link = String::from("1.");
    URL_SAFE_NO_PAD.encode_string(compressed, &mut link);
    link
}

/// The scenario text of a link that [`encode_link`] made.
pub fn decode_link(link: &str) -> Result<String, LinkError> {
    let fail = |message: &str, recovered: String| {
        Err(LinkError { message: String::from(message), recovered })
    };
    let version = link.split('.').next().unwrap_or("");
    let Some(body) = link.strip_prefix("1.") else {
        let has_numeric_version =
            !version.is_empty() && version.bytes().all(|byte| byte.is_ascii_digit());
        return if has_numeric_version && link.contains('.') {
            fail("This link was created by a newer version of Shardlab.", String::new())
        } else {
            fail("This is not a Shardlab link.", String::new())
        };
    };
    // Base64 adds a third and zlib very little, so this admits the link of any valid scenario.
    if body.len() > MAX_SOURCE_BYTES * 2 {
        return fail("This link exceeds the maximum scenario size.", String::new());
    }
    let compressed = decode_base64_prefix(body);
    let Inflated { bytes, is_complete } = inflate(&compressed);
    // The last base64 character may have unused bits, which zlib's checksum never sees. Comparing
    // with the canonical encoding detects damage to them, and any invalid character.
    let is_canonical = URL_SAFE_NO_PAD.encode(&compressed) == body;
    match String::from_utf8(bytes) {
        Ok(text) if is_complete && is_canonical => Ok(text),
        Ok(text) => fail(DAMAGED_LINK_MESSAGE, text),
        Err(error) => {
            let valid_len = error.utf8_error().valid_up_to();
            let recovered = String::from_utf8_lossy(&error.as_bytes()[..valid_len]).into_owned();
            fail(DAMAGED_LINK_MESSAGE, recovered)
        }
    }
}

const DAMAGED_LINK_MESSAGE: &str = "This link is damaged: it was truncated or modified.";

/// Decodes everything before the first character that is not base64url.
fn decode_base64_prefix(body: &str) -> Vec<u8> {
    let is_base64 = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_".contains(byte);
    let mut decodable_len = body.bytes().take_while(is_base64).count();
    // A single trailing base64 character does not encode a whole byte.
    if decodable_len % 4 == 1 {
        decodable_len -= 1;
    }
    let lenient_decoder = base64::engine::GeneralPurpose::new(
        &base64::alphabet::URL_SAFE,
        base64::engine::GeneralPurposeConfig::new()
            .with_encode_padding(false)
            .with_decode_allow_trailing_bits(true)
            .with_decode_padding_mode(base64::engine::DecodePaddingMode::RequireNone),
    );
    lenient_decoder.decode(&body.as_bytes()[..decodable_len]).unwrap_or_default()
}

/// The output of a zlib stream that may be damaged.
struct Inflated {
    bytes: Vec<u8>,
    /// Whether the stream ended with a valid checksum and no trailing data.
    is_complete: bool,
}

/// Decompresses as much as possible. The output buffer is fixed, which defeats a decompression
/// bomb.
fn inflate(compressed: &[u8]) -> Inflated {
    let mut decompressor = DecompressorOxide::new();
    let flags = inflate_flags::TINFL_FLAG_PARSE_ZLIB_HEADER
        | inflate_flags::TINFL_FLAG_USING_NON_WRAPPING_OUTPUT_BUF
        | inflate_flags::TINFL_FLAG_COMPUTE_ADLER32;
    let mut out = alloc::vec![0; MAX_SOURCE_BYTES + 1];
    let (status, read, written) =
        decompress(&mut decompressor, compressed, &mut out, /* out_pos */ 0, flags);
    out.truncate(written);
    let is_complete = status == miniz_oxide::inflate::TINFLStatus::Done && read == compressed.len();
    Inflated { bytes: out, is_complete }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;

    #[test]
    fn round_trips() {
        for text in ["", "seed 7\n", "title Ünïcode → ok\nring b: 4 nodes\n"] {
            assert_eq!(decode_link(&encode_link(text)).as_deref(), Ok(text));
        }
    }

    #[test]
    fn damaged_link_recovers_prefix() {
        let text =
            "title Four shards become five\nseed 7\nring b: 4 nodes, 150 vnodes\nat 1s join n5\n";
        let link = encode_link(text);
        let truncated = decode_link(&link[..link.len() * 3 / 4]);
        let recovered = truncated.as_ref().err().map_or_default(|error| error.recovered.as_str());
        assert!(text.starts_with(recovered) && recovered.len() > 10, "{truncated:?}");
        let mut changed = link.clone().into_bytes();
        let middle = changed.len() / 2;
        changed[middle] = if changed[middle] == b'A' { b'B' } else { b'A' };
        let changed = String::from_utf8(changed).unwrap_or_default();
        assert!(decode_link(&changed).is_err());
        assert!(decode_link("2.abc").is_err_and(|error| error.message.contains("newer")));
        assert!(decode_link("hello").is_err_and(|error| error.message.contains("not a Shardlab")));
    }

    #[test]
    fn rejects_extended_or_truncated_link() {
        // Vary the length to cover every base64 alignment.
        for length in 0..40 {
            let text = "ring b: 4 nodes, 150 vnodes, 3 replicas\n"[..length].to_string();
            let link = encode_link(&text);
            assert_eq!(decode_link(&link).as_deref(), Ok(&*text));
            for character in "AQgwz9-_.= %".chars() {
                let extended_link = alloc::format!("{link}{character}");
                let error = decode_link(&extended_link).expect_err(&extended_link);
                assert_eq!(
                    (&*error.message, &*error.recovered),
                    (DAMAGED_LINK_MESSAGE, &*text),
                    "{extended_link}"
                );
            }
            for end in "1.".len()..link.len() {
                assert!(decode_link(&link[..end]).is_err(), "{}", &link[..end]);
            }
            // Nonzero trailing bits must be rejected.
            for character in
                "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_".chars()
            {
                let altered_link = alloc::format!("{}{character}", &link[..link.len() - 1]);
                assert!(
                    altered_link == link || decode_link(&altered_link).is_err(),
                    "{altered_link}"
                );
            }
        }
    }

    #[test]
    fn rejects_decompression_bomb() {
        let bomb = encode_link(&"a".repeat(50_000_000));
        assert!(decode_link(&bomb).is_err());
    }
}
