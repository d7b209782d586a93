//! `shardlab link`: encodes and decodes playground links.

use std::path::{Path, PathBuf};

use shardlab::scenario::link::{link_of, text_of};
use shardlab::scenario::parse::TEXT_MAX;

use crate::fs;

/// A link could not be encoded or decoded.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("scenario too long for a link: expected at most {TEXT_MAX} bytes, found {0}")]
    TooLong(usize),
    #[error("invalid link: {}", .0.message)]
    Decode(shardlab::scenario::link::LinkError),
}

/// Arguments of `shardlab link`.
#[derive(Debug, Clone, clap::Args)]
pub struct Link {
    /// A scenario file, or `-` for standard input.
    file: Option<PathBuf>,
    /// Playground URL to prefix the link with.
    #[arg(long, default_value = "")]
    page: String,
    /// Decode this URL or URL fragment and print its scenario.
    #[arg(long, conflicts_with = "file", required_unless_present = "file")]
    read: Option<String>,
}

pub fn link(args: &Link) -> Result<bool, LinkError> {
    if let Some(address) = &args.read {
        print!("{}", text_behind(address)?);
        return Ok(true);
    }
    let text = fs::read(args.file.as_deref().unwrap_or(Path::new("-")))?;
    println!("{}#{}", args.page, link_with(&text)?);
    Ok(true)
}

/// Rejects scenarios above the decoder's size limit.
fn link_with(text: &str) -> Result<String, LinkError> {
    if text.len() > TEXT_MAX {
        return Err(LinkError::TooLong(text.len()));
    }
    Ok(link_of(text))
}

/// Ignores parameters after the scenario, such as `&at=`.
fn text_behind(address: &str) -> Result<String, LinkError> {
    let behind = address.rsplit_once('#').map_or(address, |(_, behind)| behind);
    let link = behind.split('&').next().unwrap_or_default();
    text_of(link).map_err(LinkError::Decode)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::describe;

    #[test]
    fn a_text_comes_back_from_its_address() {
        let text = "ring 3 nodes\nload 10 keys\n";
        let link = link_of(text);
        for address in [link.clone(), format!("#{link}"), format!("lab/#{link}&at=120")] {
            assert_eq!(text_behind(&address).unwrap(), text, "{address}");
        }
        assert!(text_behind("lab/").is_err());
        assert!(text_behind(&link[..link.len() - 4]).is_err());
    }

    #[test]
    fn a_text_that_is_too_long_for_a_link_is_refused() {
        let longest = "#".repeat(TEXT_MAX);
        let link = link_with(&longest).unwrap();
        assert_eq!(text_behind(&link).unwrap(), longest);
        let told = describe(&link_with(&(longest + "#")).unwrap_err());
        assert!(told.contains(&format!("at most {TEXT_MAX}")), "{told}");
    }
}
