//! `cargo xtask animation`: records the README's animation from the real page.
//!
//! The recording follows a visitor who watches the start page's database, kills a leader and adds a
//! machine. A screenshot takes longer than a frame of the animation, so the page runs in slow
//! motion, and each screenshot is taken at a fixed time of the page's slowed clock. A slow computer
//! therefore records the same story as a fast one. FFmpeg then joins the screenshots into a GIF.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::paths;
use crate::static_server::StaticServer;
use crate::webdriver::{Engine, Window};

const OUTPUT: &str = "static/picture/demo.gif";
const FRAMES_PER_SECOND: u32 = 8;
const DURATION_SECONDS: u32 = 14;
/// The button to press at each of these seconds.
const CLICKS: [(u32, &str); 2] = [(2, "[data-role=hero-crash]"), (7, "[data-role=hero-add]")];

/// Lets `setSpeed` scale the clocks from which the page derives its playback time.
const SLOW_MOTION: &str = "
    const realNow = performance.now.bind(performance);
    const realRequest = requestAnimationFrame;
    let origin = { real: 0, scaled: 0 };
    let speed = 1;
    performance.now = () => origin.scaled + (realNow() - origin.real) * speed;
    globalThis.requestAnimationFrame = (callback) => realRequest(() => callback(performance.now()));
    globalThis.setSpeed = (value) => {
        origin = { scaled: performance.now(), real: realNow() };
        speed = value;
    };";

/// Runs the page for `arguments[0]` milliseconds of its own time, and then stops its clock.
const ADVANCE: &str = "
    const end = performance.now() + arguments[0];
    setSpeed(0.25);
    while (performance.now() < end) await new Promise(requestAnimationFrame);
    setSpeed(0);";

/// Returns the rectangle of the start page's demo, in the format of FFmpeg's `crop` filter.
const DEMO_BOUNDS: &str = "
    const { x, y, width, height } = document.querySelector('.hero-demo').getBoundingClientRect();
    return [width, height, x, y].map(Math.round).join(':');";

/// Records the page in `dist` and replaces the README's animation.
pub fn record(dist: &Path) -> Result<(), String> {
    let frames_dir = paths::scratch().join("animation");
    // Frames of a longer, earlier recording would be appended to this one.
    drop(std::fs::remove_dir_all(&frames_dir));
    let server = StaticServer::open(dist)?;
    let window = open_start_page(&server)?;
    for frame in 0..DURATION_SECONDS * FRAMES_PER_SECOND {
        for (second, button) in CLICKS {
            // The button is hovered half a second early, so that the viewer sees what is pressed.
            if frame + FRAMES_PER_SECOND / 2 == second * FRAMES_PER_SECOND {
                window.hover(button)?;
            } else if frame == second * FRAMES_PER_SECOND {
                window.click(button)?;
            }
        }
        window.run_async(ADVANCE, &[(1000 / FRAMES_PER_SECOND).into()])?;
        window.screenshot(&frames_dir.join(format!("{frame:04}.png")))?;
    }
    let crop = window.run(DEMO_BOUNDS, &[])?;
    encode(&frames_dir, crop.as_str().ok_or("the start page has no demo")?)
}

fn open_start_page(server: &StaticServer) -> Result<Window, String> {
    let window = Window::open(Engine::Chromium)?;
    let size = json!({ "width": 1440, "height": 900, "deviceScaleFactor": 1, "mobile": false });
    window.devtools("Emulation.setDeviceMetricsOverride", &size)?;
    let light = json!({ "features": [{ "name": "prefers-color-scheme", "value": "light" }] });
    window.devtools("Emulation.setEmulatedMedia", &light)?;
    window.devtools("Page.addScriptToEvaluateOnNewDocument", &json!({ "source": SLOW_MOTION }))?;
    window.navigate(&server.address())?;
    window.find("#app:not([inert]) .hero [data-live]")?;
    window.run("setSpeed(0)", &[])?;
    Ok(window)
}

/// `crop` is the part of the screenshots to keep, as `width:height:x:y`.
fn encode(frames_dir: &Path, crop: &str) -> Result<(), String> {
    // One palette for all frames, and no dithering, let the GIF store only the pixels that change.
    let filter = format!(
        "crop={crop},split[a][b];[a]palettegen=max_colors=128[palette];\
         [b][palette]paletteuse=dither=none"
    );
    let output = paths::root().join(OUTPUT);
    let mut ffmpeg = Command::new("ffmpeg");
    ffmpeg.args(["-y", "-loglevel", "error", "-framerate", &FRAMES_PER_SECOND.to_string(), "-i"]);
    ffmpeg.arg(frames_dir.join("%04d.png")).args(["-filter_complex", &filter]).arg(&output);
    let status = ffmpeg.status().map_err(|error| format!("cannot run ffmpeg: {error}"))?;
    if !status.success() {
        return Err(format!("ffmpeg failed with {status}"));
    }
    println!("{}", output.display());
    Ok(())
}
