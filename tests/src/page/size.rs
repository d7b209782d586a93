//! What a finished page weighs, and whether it would work in any folder of any host.

use std::path::Path;

use crate::{place, say, site};

/// What the page weighs at most on its way to a visitor, without the engines that come only with their labs. It weighed
/// 392 kB with the ring as its one tenant, and 965 with all ways to place keys, ids, logs and reads of replicated stores,
/// judges, sweeps and shrinking, and a store without a leader. That one and all later labs have parts of their own.
const SHARED_MAX: u64 = 1_000_000;
/// What the engine of a lab weighs at most that comes when it is opened.
const LAB_MAX: u64 = 300_000;

/// What comes before the start page is live: the page with its style, the script, the first part of the engine and who unpacks it.
const FIRST_VIEW: [&str; 4] = ["index.html", "shardlab-", "engine-", "worker-"];
/// What that weighs at most.
const FIRST_VIEW_MAX: u64 = 350_000;
/// The later part that is no lab's own.
const SHARED: &str = "lab-";
/// How a file ends that is a part of the engine.
const PART: &str = ".lzma";

/// Prints each file, raw and compressed, the first view and the total; a page that is too heavy is an error.
pub(super) fn print(dist: &Path) -> Result<(), String> {
    let (mut total, mut first, mut labs) = ((0, 0), 0, Vec::new());
    println!("{:>10} {:>10}  file in dist/", "raw", "gzip");
    for file in place::files(dist) {
        let content =
            std::fs::read(&file).map_err(|error| format!("{}: {error}", file.display()))?;
        let (raw, packed) = (content.len() as u64, compressed(&content)?);
        let name = file.strip_prefix(dist).unwrap_or(&file).display().to_string();
        println!("{:>10} {:>10}  {name}", say::bytes(raw), say::bytes(packed));
        total = (total.0 + raw, total.1 + packed);
        if FIRST_VIEW.iter().any(|start| name.starts_with(start)) {
            first += packed;
        } else if name.ends_with(PART) && !name.starts_with(SHARED) {
            labs.push(packed);
        }
    }
    println!("{:>10} {:>10}  in all", say::bytes(total.0), say::bytes(total.1));
    println!("first view {} gzip, of {} at most", say::bytes(first), say::bytes(FIRST_VIEW_MAX));
    if let Some(policy) = super::finish::policy(&place::read(&dist.join("index.html"))?) {
        println!(
            "a host that sends a policy of its own has to allow what the page does:\n{policy}"
        );
    }
    let shared = total.1 - labs.iter().sum::<u64>();
    let own = labs.iter().max().copied().unwrap_or_default();
    for (what, packed, most) in [
        ("first view", first, FIRST_VIEW_MAX),
        ("page without the engines of labs", shared, SHARED_MAX),
        ("engine of a lab", own, LAB_MAX),
    ] {
        if packed > most {
            let most = say::bytes(most);
            return Err(format!("the {what} weighs more than {most} compressed"));
        }
    }
    Ok(())
}

/// Refuses a page that names files by an address from the root of a host.
pub(super) fn check_addresses(dist: &Path) -> Result<(), String> {
    let page = place::read(&dist.join("index.html"))?;
    match rooted_address(&page) {
        Some(found) => Err(format!("dist/index.html works only at the root of a host: {found}")),
        None => Ok(()),
    }
}

fn rooted_address(page: &str) -> Option<String> {
    let starts = ["src=\"/", "href=\"/", "from '/", "from \"/", "module_or_path: '/", "url(/"];
    let found = starts.iter().find_map(|start| page.find(start))?;
    Some(page[found..].chars().take(60).collect())
}

fn compressed(content: &[u8]) -> Result<u64, String> {
    Ok(site::packed(content)?.len() as u64)
}

#[cfg(test)]
mod tests {
    use super::rooted_address;

    #[test]
    fn an_address_from_the_root_is_refused() {
        assert!(rooted_address("<script src=\"/app.js\"></script>").is_some());
        assert!(rooted_address("<script src=\"./app.js\"></script><a href=\"#\">").is_none());
    }
}
