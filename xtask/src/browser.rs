//! Finds or installs the browsers that the tests run in, and their WebDriver servers.
//!
//! A test controls a browser through a *driver*, a separate program that speaks the WebDriver
//! protocol. Both must be present, and for Chromium their versions must match. Programs that are
//! already installed are preferred, then a download into the user's cache, and then system
//! packages.

use std::env::consts::{ARCH, OS};
use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use crate::shell::{self, command, stdout, tool_dir, which};
use crate::tools::{self, Tool};

/// A browser engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "lower")]
pub enum Engine {
    /// Chromium or Chrome; `CHROME_BIN` selects the binary.
    Chromium,
    /// Firefox.
    Firefox,
    /// WebKitGTK (Linux only).
    WebKit,
}

/// An installed browser.
#[derive(Debug, Clone)]
pub struct Browser {
    /// The browser's engine.
    pub engine: Engine,
    /// Path of the WebDriver server.
    pub driver: PathBuf,
    /// Path of the browser.
    pub binary: PathBuf,
}

impl Engine {
    /// All supported engines.
    pub const ALL: [Self; 3] = [Self::Chromium, Self::Firefox, Self::WebKit];

    /// The name used in reports and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Chromium => "chromium",
            Self::Firefox => "firefox",
            Self::WebKit => "webkit",
        }
    }

    /// Finds the browser and its driver without installing anything.
    pub fn find(self) -> Option<Browser> {
        match self {
            Self::Chromium if chosen_chrome().is_some() => find_system_chrome(),
            Self::Chromium => find_system_chrome().or_else(find_cached_chrome),
            Self::Firefox => {
                let macos = "/Applications/Firefox.app/Contents/MacOS/firefox";
                let binary = ["firefox-esr", "firefox", macos].iter().find_map(which)?;
                Some(Browser { engine: self, driver: which("geckodriver")?, binary })
            }
            Self::WebKit => {
                // WebKitGTK has no headless mode, so it also needs Xvfb, a virtual X display.
                let _display_server = which("Xvfb")?;
                let driver = which("WebKitWebDriver")?;
                Some(Browser { engine: self, driver, binary: find_mini_browser()? })
            }
        }
    }

    /// Finds or installs the browser. System packages are the last resort.
    pub fn find_or_install(self) -> Result<Browser> {
        if let Some(browser) = self.find() {
            return Ok(browser);
        }
        let packages = match self {
            Self::Chromium => {
                if let Some(binary) = chosen_chrome() {
                    bail!("cannot find {binary}, which CHROME_BIN selects, or chromedriver");
                }
                download_chrome().unwrap_or_else(|error| eprintln!("  {error}"));
                "chromium chromium-driver"
            }
            Self::Firefox => {
                Tool::Geckodriver.ensure_installed()?;
                "firefox-esr"
            }
            Self::WebKit => "webkit2gtk-driver xvfb",
        };
        let install_hint =
            || format!("{} is not installed (Debian packages: {packages})", self.name());
        if self.find().is_none() {
            apt_install(packages).with_context(install_hint)?;
        }
        self.find().with_context(install_hint)
    }
}

/// Headless, with reproducible rendering and no background network traffic.
const CHROMIUM_FLAGS: [&str; 10] = [
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-dev-shm-usage",
    "--hide-scrollbars",
    "--force-color-profile=srgb",
];

impl Browser {
    /// WebDriver capabilities that start this browser for testing.
    pub fn capabilities(&self) -> Value {
        let binary = self.binary.to_string_lossy();
        match self.engine {
            Engine::Chromium => {
                let mut args = CHROMIUM_FLAGS.to_vec();
                // Chromium refuses to run its sandbox as root.
                args.extend(shell::is_root().then_some("--no-sandbox"));
                json!({
                    "goog:chromeOptions": { "binary": binary, "args": args },
                    "goog:loggingPrefs": { "browser": "ALL" },
                })
            }
            Engine::Firefox => {
                json!({ "moz:firefoxOptions": { "binary": binary, "args": ["-headless"] } })
            }
            Engine::WebKit => {
                json!({ "webkitgtk:browserOptions": { "binary": binary, "args": ["--automation"] } })
            }
        }
    }
}

/// The binary that the user has selected, for which no other may be substituted.
fn chosen_chrome() -> Option<String> {
    std::env::var("CHROME_BIN").ok().filter(|binary| !binary.is_empty())
}

fn find_system_chrome() -> Option<Browser> {
    let macos = "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome";
    // Prefer Google Chrome to Chromium, because Ubuntu's AppArmor policy allows Chrome's sandbox.
    let names = ["google-chrome", "chromium", "chromium-browser", macos];
    let binary = match chosen_chrome() {
        Some(chosen) => which(chosen)?,
        None => names.iter().find_map(which)?,
    };
    Some(Browser { engine: Engine::Chromium, driver: which("chromedriver")?, binary })
}

/// Finds the browser that `download_chrome` installed.
fn find_cached_chrome() -> Option<Browser> {
    let files = shell::files(&tool_dir().join("chrome")).ok()?;
    let find = |name| {
        let file = files.iter().find(|file| file.ends_with(name))?;
        // A minimal Linux system may lack the shared libraries.
        stdout(command(file).arg("--version")).is_ok().then(|| file.clone())
    };
    let (driver, binary) = (find("chromedriver")?, find("chrome-headless-shell")?);
    Some(Browser { engine: Engine::Chromium, driver, binary })
}

/// Downloads the stable Chrome for Testing and its matching driver.
fn download_chrome() -> Result<()> {
    const STABLE: &str =
        "https://googlechromelabs.github.io/chrome-for-testing/LATEST_RELEASE_STABLE";
    const DOWNLOADS: &str = "https://storage.googleapis.com/chrome-for-testing-public";
    let platform = match (OS, ARCH) {
        ("linux", "x86_64") => "linux64",
        ("macos", "x86_64") => "mac-x64",
        ("macos", "aarch64") => "mac-arm64",
        _ => bail!("no Chrome for Testing build for this platform"),
    };
    let _lock = tools::lock_cache()?;
    eprintln!("Installing Chrome for Testing into {}", tool_dir().display());
    let version = stdout(&mut tools::curl(STABLE))?;
    for name in ["chrome-headless-shell", "chromedriver"] {
        let url = format!("{DOWNLOADS}/{version}/{platform}/{name}-{platform}.zip");
        tools::download(&url, &tool_dir().join("chrome"))?;
    }
    Ok(())
}

/// Finds `MiniBrowser`, the browser that ships with WebKitGTK.
fn find_mini_browser() -> Option<PathBuf> {
    let dirs = [&format!("/usr/lib/{ARCH}-linux-gnu"), "/usr/lib", "/usr/libexec"];
    let in_dirs = |version| dirs.map(|dir| format!("{dir}/{version}/MiniBrowser"));
    ["webkit2gtk-4.1", "webkitgtk-6.0"].into_iter().flat_map(in_dirs).find_map(which)
}

/// Installs system packages if that needs no password, as in containers and CI.
fn apt_install(packages: &str) -> Result<()> {
    ensure!(which("apt-get").is_some(), "apt-get is not available");
    eprintln!("Installing {packages} with apt-get");
    let sudo = if shell::is_root() { "" } else { "sudo -n" };
    let apt = |action: &str| {
        let line = format!("{sudo} env DEBIAN_FRONTEND=noninteractive apt-get -y -q {action}");
        // The outer `env` merely runs `line`, whether or not that starts with `sudo`.
        stdout(command("env").args(line.split_whitespace())).map(drop)
    };
    let install = format!("install --no-install-recommends {packages}");
    // A fresh container has no package lists, so update them if the first attempt fails.
    apt(&install).or_else(|_| apt("update").and_then(|()| apt(&install)))
}
