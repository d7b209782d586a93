//! `cargo xtask screenshots`: screenshots of the page.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::json;

use crate::paths;
use crate::static_server::StaticServer;
use crate::webdriver::{Engine, Window};

/// Narrower viewports are emulated as phones.
const MIN_DESKTOP_WIDTH: u32 = 600;
const PHONE_HEIGHT: u32 = 844;

/// Selects the screenshots to take.
#[derive(Debug, Clone, clap::Args)]
pub struct ScreenshotOptions {
    /// URL suffixes (`#…` or `?…`). Defaults to the start page.
    url_suffixes: Vec<String>,
    /// Output directory.
    #[arg(long)]
    out: Option<PathBuf>,
    /// Widths in pixels; under 600 the page is shown as on a phone.
    #[arg(long, value_delimiter = ',', default_values_t = [1440, 390])]
    width: Vec<u32>,
    /// Colour schemes.
    #[arg(long, value_delimiter = ',', value_parser = ["light", "dark"], default_values_t = ["light".to_owned(), "dark".to_owned()])]
    theme: Vec<String>,
    /// Steps before each picture, separated by `;`: `click CSS`, `hover CSS`, `key Control+z`,
    /// `type text`, `wait 500`, `script return 1`, `shot name`.
    #[arg(long = "do", default_value = "")]
    steps: String,
    /// Directory of the built page. If omitted, `cargo xtask screenshots` builds it.
    #[arg(long)]
    dist: Option<PathBuf>,
    /// Capture the full page instead of the viewport.
    #[arg(long)]
    full: bool,
    /// Milliseconds to wait after the page has started.
    #[arg(long, default_value_t = 900)]
    settle: u64,
}

/// Takes screenshots and prints their paths and the console output.
pub fn run(options: &ScreenshotOptions) -> Result<(), String> {
    let dist = options.dist.as_deref().ok_or("pass --dist, or use `cargo xtask screenshots`")?;
    if !dist.join("index.html").is_file() {
        return Err(format!("no index.html in {}", dist.display()));
    }
    let server = StaticServer::open(dist)?;
    let out = options.out.clone().unwrap_or_else(|| paths::scratch().join("look"));
    let url_suffixes = if options.url_suffixes.is_empty() {
        vec![String::new()]
    } else {
        options.url_suffixes.clone()
    };
    let window = Window::open(Engine::Chromium)?;
    for (index, url_suffix) in url_suffixes.iter().enumerate() {
        for width in &options.width {
            for theme in &options.theme {
                let name = format!("{}-{width}-{theme}", file_name_prefix(index, url_suffix));
                emulate_device(&window, *width, theme)?;
                // A fragment change alone does not reload.
                window.navigate("about:blank")?;
                window.navigate(&format!("{}{url_suffix}", server.address()))?;
                wait_for_startup(&window).unwrap_or_else(|error| eprintln!("{name}: {error}"));
                std::thread::sleep(Duration::from_millis(options.settle));
                let shot = |suffix: &str| -> Result<(), String> {
                    let file = out.join(format!("{name}{suffix}.png"));
                    screenshot(&window, options.full, *width, &file)?;
                    println!("{}", file.display());
                    Ok(())
                };
                for step in options.steps.split(';').map(str::trim).filter(|step| !step.is_empty())
                {
                    run_step(&window, step, &shot)
                        .map_err(|error| format!("{name}: {step}: {error}"))?;
                }
                shot("")?;
                for line in window.console().unwrap_or_default() {
                    println!("  console {line}");
                }
            }
        }
    }
    Ok(())
}

fn wait_for_startup(window: &Window) -> Result<(), String> {
    window.wait_until(crate::e2e::IS_LIVE)?;
    window.wait_until(crate::e2e::HAS_NO_PENDING_DOWNLOAD)
}

fn emulate_device(window: &Window, width: u32, theme: &str) -> Result<(), String> {
    let features = json!([{ "name": "prefers-color-scheme", "value": theme }]);
    window.devtools("Emulation.setEmulatedMedia", &json!({ "features": features }))?;
    let phone = width < MIN_DESKTOP_WIDTH;
    // A desktop viewport has an aspect ratio of 16:10.
    let height = if phone { PHONE_HEIGHT } else { width * 5 / 8 };
    let scale = if phone { 2 } else { 1 };
    let metrics =
        json!({ "width": width, "height": height, "deviceScaleFactor": scale, "mobile": phone });
    window.devtools("Emulation.setDeviceMetricsOverride", &metrics).map(drop)
}

fn run_step(
    window: &Window,
    step: &str,
    shot: &dyn Fn(&str) -> Result<(), String>,
) -> Result<(), String> {
    let (action, argument) = step.split_once(' ').unwrap_or((step, ""));
    match action {
        "click" => window.click(argument)?,
        "hover" => window.hover(argument)?,
        "key" => window.key(argument)?,
        "type" => window.type_text(argument)?,
        "script" => println!("  script {}", window.run(argument, &[])?),
        "shot" => return shot(&format!("-{argument}")),
        "wait" => {
            let millis = argument.parse().map_err(|_| "wait takes milliseconds".to_owned())?;
            std::thread::sleep(Duration::from_millis(millis));
            return Ok(());
        }
        _ => {
            return Err(
                "unknown step; expected one of: click, hover, key, type, wait, script, shot"
                    .to_owned(),
            );
        }
    }
    // Let the page render the result.
    std::thread::sleep(Duration::from_millis(250));
    Ok(())
}

fn screenshot(
    window: &Window,
    full: bool,
    width: u32,
    file: &std::path::Path,
) -> Result<(), String> {
    if !full {
        return window.screenshot(file);
    }
    let page_height = window.run("return document.documentElement.scrollHeight", &[])?;
    let phone = width < MIN_DESKTOP_WIDTH;
    let metrics =
        json!({ "width": width, "height": page_height, "deviceScaleFactor": 1, "mobile": phone });
    window.devtools("Emulation.setDeviceMetricsOverride", &metrics)?;
    // Let the page lay itself out at the new size.
    std::thread::sleep(Duration::from_millis(400));
    window.screenshot(file)
}

/// Derives a file name from a URL suffix and its index.
fn file_name_prefix(index: usize, url_suffix: &str) -> String {
    let letters = url_suffix.chars().filter(char::is_ascii_alphanumeric).take(24);
    let slug: String = letters.collect();
    format!("{}-{}", index + 1, if slug.is_empty() { "start" } else { &slug })
}
