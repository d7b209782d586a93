//! `shardlab link`: encodes and decodes links to the playground, Shardlab's web page.
//!
//! A link carries the whole scenario, compressed, in its URL fragment, so sharing needs no server.

use std::path::{Path, PathBuf};

use shardlab::scenario::link::{decode_link, encode_link};
use shardlab::scenario::parse::MAX_SOURCE_BYTES;

use crate::fs;
use crate::terminal::{ControlCharacterError, ensure_printable};

/// A link could not be encoded or decoded.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("scenario too long for a link: expected at most {MAX_SOURCE_BYTES} bytes, found {0}")]
    TooLong(usize),
    #[error("invalid link: {}", .0.message)]
    Decode(shardlab::scenario::link::LinkError),
    #[error("the link's scenario is not plain text")]
    NotPlainText(#[from] ControlCharacterError),
}

/// Arguments of `shardlab link`.
#[derive(Debug, Clone, clap::Args)]
pub struct LinkArgs {
    /// A scenario file, or `-` for standard input.
    file: Option<PathBuf>,
    /// Playground URL to prefix the link with.
    #[arg(long, alias = "page", default_value = "")]
    base_url: String,
    /// Decode this URL or URL fragment and print its scenario.
    #[arg(long, alias = "read", conflicts_with = "file", required_unless_present = "file")]
    decode: Option<String>,
}

/// Prints the link or the decoded scenario.
pub fn link(args: &LinkArgs) -> Result<bool, LinkError> {
    if let Some(url) = &args.decode {
        let text = decode_url(url)?;
        ensure_printable(&text)?;
        print!("{text}");
        return Ok(true);
    }
    let text = fs::read(args.file.as_deref().unwrap_or(Path::new("-")))?;
    println!("{}#{}", args.base_url, encode(&text)?);
    Ok(true)
}

/// Rejects scenarios above the decoder's size limit.
fn encode(text: &str) -> Result<String, LinkError> {
    if text.len() > MAX_SOURCE_BYTES {
        return Err(LinkError::TooLong(text.len()));
    }
    Ok(encode_link(text))
}

/// Ignores parameters after the scenario, such as `&at=`.
fn decode_url(url: &str) -> Result<String, LinkError> {
    let fragment = url.rsplit_once('#').map_or(url, |(_, fragment)| fragment);
    let link = fragment.split('&').next().unwrap_or_default();
    decode_link(link).map_err(LinkError::Decode)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::format_chain;

    #[test]
    fn scenario_round_trips_through_url() {
        let text = "ring 3 nodes\nload 10 keys\n";
        let link = encode_link(text);
        for url in [link.clone(), format!("#{link}"), format!("lab/#{link}&at=120")] {
            assert_eq!(decode_url(&url).unwrap(), text, "{url}");
        }
        assert!(decode_url("lab/").is_err());
        assert!(decode_url(&link[..link.len() - 4]).is_err());
    }

    #[test]
    fn rejects_oversized_scenario() {
        let longest = "#".repeat(MAX_SOURCE_BYTES);
        let link = encode(&longest).unwrap();
        assert_eq!(decode_url(&link).unwrap(), longest);
        let message = format_chain(&encode(&(longest + "#")).unwrap_err());
        assert!(message.contains(&format!("at most {MAX_SOURCE_BYTES}")), "{message}");
    }
}
