//! File downloads, SVG and PNG export, and clipboard access.
//!
//! A drawing on the page gets its appearance from the style sheet, which an exported file lacks.
//! [`SvgImage::capture`] therefore clones the SVG element, copies each descendant's computed style
//! into it, and adds a background, a title and a link that replays the run. A PNG is that same
//! image painted on a canvas.

pub mod page;
pub mod tables;
mod trace;

pub use trace::download_trace;

use leptos::prelude::*;
use wasm_bindgen::JsCast;
use wasm_bindgen::prelude::Closure;
use wasm_bindgen_futures::JsFuture;
use web_sys::{
    Blob, BlobPropertyBag, Element, HtmlAnchorElement, HtmlCanvasElement, HtmlImageElement, Url,
};

/// Computed styles copied into an exported SVG, which has no style sheet.
const INLINED_STYLES: [&str; 18] = [
    "fill",
    "fill-opacity",
    "stroke",
    "stroke-width",
    "stroke-opacity",
    "stroke-dasharray",
    "stroke-dashoffset",
    "stroke-linecap",
    "stroke-linejoin",
    // Keeps text halos behind the text.
    "paint-order",
    "opacity",
    "font-family",
    "font-size",
    "font-weight",
    "text-anchor",
    "display",
    "visibility",
    "transform",
];

/// Makes the browser save `content` as a file called `name`.
pub fn download_text(name: &str, mime_type: &str, content: &str) {
    download_bytes(name, mime_type, content.as_bytes());
}

/// Like [`download_text`], for a binary file.
pub fn download_bytes(name: &str, mime_type: &str, content: &[u8]) {
    let parts = js_sys::Array::of1(&js_sys::Uint8Array::from(content));
    if let Some(url) = blob_url(&parts, mime_type) {
        download_url(name, &url);
    }
}

fn blob_url(parts: &js_sys::Array, mime_type: &str) -> Option<String> {
    let options = BlobPropertyBag::new();
    options.set_type(mime_type);
    let blob = Blob::new_with_u8_array_sequence_and_options(parts, &options).ok()?;
    Url::create_object_url_with_blob(&blob).ok()
}

fn download_url(name: &str, url: &str) {
    let Ok(element) = document().create_element("a") else { return };
    let anchor: HtmlAnchorElement = element.unchecked_into();
    anchor.set_href(url);
    anchor.set_download(name);
    anchor.click();
    revoke_later(url.to_owned());
}

/// Frees the blob behind `url`. The browser fetches it asynchronously, so the URL must stay valid
/// for a while.
fn revoke_later(url: String) {
    set_timeout(
        move || {
            let _ = Url::revoke_object_url(&url);
        },
        std::time::Duration::from_secs(10),
    );
}

/// Matches every kind of drawing that the lab page can export.
const DRAWING_SELECTOR: &str = ".lab .stage:not(.small) .stage-drawing, .lab .spacetime svg, \
    .lab .history-bars svg, .lab .chart-drawing svg";

/// A self-contained SVG document.
#[derive(Clone, Debug)]
pub struct SvgImage {
    pub text: String,
    width: f64,
    height: f64,
}

/// The text above and below an exported image.
#[derive(Clone, Copy, Debug, Default)]
pub struct Captions<'a> {
    pub title: &'a str,
    pub footer: &'a str,
    /// Target of the footer's hyperlink.
    pub link: &'a str,
}

const CAPTION_HEIGHT: f64 = 28.0;
const LINE_HEIGHT: f64 = 18.0;
const NORMAL_FONT_WEIGHT: u32 = 400;
const BOLD_FONT_WEIGHT: u32 = 600;
/// Upper estimate of the mean caption character width, in pixels.
const CHAR_WIDTH: f64 = 7.5;
const SVG_NAMESPACE: &str = "http://www.w3.org/2000/svg";

/// Captures the visible drawing: the stage (the picture of the clusters), a space-time diagram, a
/// timeline of client operations or a chart.
pub async fn capture_visible_drawing() -> Option<SvgImage> {
    let source = document().query_selector(DRAWING_SELECTOR).ok()??;
    // A lab that is drawn in HTML has nothing in the stage's SVG, so the page stands in for it.
    if source.query_selector(":scope > :not(defs)").ok()?.is_none() {
        return page::capture().await;
    }
    let chart = source.closest(".chart").ok()?;
    let heading = chart.as_ref().and_then(|chart| chart.query_selector("h3").ok()??.text_content());
    let (page_title, link) = (document().title(), window().location().href().ok()?);
    // A chart has its own heading. Other drawings are titled by the page and the playback time.
    let title = heading.or_else(|| {
        let clock = document().query_selector(".lab [data-role=clock]").ok()??;
        let micros = clock.get_attribute("data-at")?.parse().ok()?;
        Some(format!("{page_title}, at {}", shardlab_layout::unit::timestamp(micros)))
    })?;
    let captions = Captions { title: &title, footer: &page_title, link: &link };
    SvgImage::capture(&source, captions, /* note */ "")
}

/// The descendants of `root` that match a CSS selector, in document order.
#[must_use]
pub fn query_all(root: &Element, selector: &str) -> Vec<Element> {
    let Ok(matches) = root.query_selector_all(selector) else { return Vec::new() };
    (0..matches.length()).filter_map(|index| matches.get(index)?.dyn_into().ok()).collect()
}

impl SvgImage {
    /// Copies an SVG element with its styles inlined. From top to bottom, the image has the title,
    /// the drawing, the wrapped `note` and the footer.
    #[must_use]
    pub fn capture(source: &Element, captions: Captions<'_>, note: &str) -> Option<Self> {
        let copy: Element = source.clone_node_with_deep(true).ok()?.unchecked_into();
        inline_styles(source, &copy);
        let bounds = source.get_bounding_client_rect();
        let (width, mut height) = (bounds.width(), bounds.height());
        // The title lies at negative y, so that the drawing keeps its coordinates.
        let title_height = CAPTION_HEIGHT;
        // Use the colors of the current theme.
        let root = document().body()?.parent_element()?;
        let colors = window().get_computed_style(&root).ok()??;
        let background_color = colors.get_property_value("background-color").ok()?;
        let background = background_rect(-title_height, &background_color)?;
        let text_color = colors.get_property_value("color").ok()?;
        let text_line =
            |text: &str, y: f64, font_weight: u32| caption_line(text, y, font_weight, &text_color);
        // Add the note, the footer and the title.
        for line in wrap(note, (width / CHAR_WIDTH) as usize) {
            height += LINE_HEIGHT;
            copy.append_child(&text_line(line, height - 4.0, NORMAL_FONT_WEIGHT)?).ok()?;
        }
        let link = document().create_element_ns(Some(SVG_NAMESPACE), "a").ok()?;
        link.set_attribute("href", captions.link).ok()?;
        link.append_child(&text_line(captions.footer, height + LINE_HEIGHT, NORMAL_FONT_WEIGHT)?)
            .ok()?;
        copy.append_child(&text_line(captions.title, -9.0, BOLD_FONT_WEIGHT)?).ok()?;
        copy.append_child(&link).ok()?;
        // One caption row each for the title and the footer.
        height += 2.0 * CAPTION_HEIGHT;
        // Turn the copy into a document of its own, whose view includes the captions.
        copy.set_attribute("xmlns", SVG_NAMESPACE).ok()?;
        let [left, top, view_width, view_height] =
            [0.0, -title_height, width, height].map(|pixels| (pixels.round() as i64).to_string());
        copy.set_attribute("viewBox", &format!("{left} {top} {view_width} {view_height}")).ok()?;
        copy.set_attribute("width", &view_width).ok()?;
        copy.set_attribute("height", &view_height).ok()?;
        copy.prepend_with_node_1(&background).ok()?;
        let text = web_sys::XmlSerializer::new().ok()?.serialize_to_string(&copy).ok()?;
        Some(Self { text, width, height })
    }
}

/// A rectangle that fills an image whose upper edge is at y = `top`.
fn background_rect(top: f64, color: &str) -> Option<Element> {
    let rect = document().create_element_ns(Some(SVG_NAMESPACE), "rect").ok()?;
    rect.set_attribute("y", &(top as i64).to_string()).ok()?;
    rect.set_attribute("width", "100%").ok()?;
    rect.set_attribute("height", "100%").ok()?;
    rect.set_attribute("fill", color).ok()?;
    Some(rect)
}

/// A left-aligned line of text on the baseline `y`.
fn caption_line(text: &str, y: f64, font_weight: u32, color: &str) -> Option<web_sys::Node> {
    let line = document().create_element_ns(Some(SVG_NAMESPACE), "text").ok()?;
    line.set_text_content(Some(text));
    set_style(&line, &format!("fill:{color};font:{font_weight} 13px system-ui,sans-serif"));
    line.set_attribute("x", "8").ok()?;
    line.set_attribute("y", &(y as i64).to_string()).ok()?;
    Some(line.into())
}

/// Sets an inline style. The Content Security Policy blocks the `style` attribute, but allows the
/// `style` property. An SVG element has that property too, so the cast is harmless.
fn set_style(element: &Element, css: &str) {
    element.unchecked_ref::<web_sys::HtmlElement>().style().set_css_text(css);
}

/// Breaks `text` after the last space within `max_chars`. If a line has no such space, it takes all
/// the remaining text.
fn wrap(text: &str, max_chars: usize) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        let overflow = rest.char_indices().nth(max_chars).map(|(offset, _)| offset);
        let last_space = overflow.and_then(|offset| rest[..offset].rfind(' '));
        let (line, remainder) = rest.split_at(last_space.map_or(rest.len(), |offset| offset + 1));
        lines.push(line);
        rest = remainder;
    }
    lines
}

/// Whether an exported element needs this computed style. Omitting `none` keeps the file small, but
/// would make a hidden element visible, and a paint would be inherited or default to black.
fn is_inlined(property: &str, value: &str) -> bool {
    let is_set = !value.is_empty() && value != "none";
    is_set || matches!(property, "fill" | "stroke" | "display")
}

/// Copies the computed styles of `source` and its descendants to their clones under `copy`.
fn inline_styles(source: &Element, copy: &Element) {
    if let Ok(Some(style)) = window().get_computed_style(source) {
        let declaration = |name: &&str| {
            let value = style.get_property_value(name).ok()?;
            is_inlined(name, &value).then(|| format!("{name}:{value};"))
        };
        let css: String = INLINED_STYLES.iter().filter_map(declaration).collect();
        set_style(copy, &css);
    }
    let (from, to) = (source.children(), copy.children());
    for index in 0..from.length().min(to.length()) {
        if let (Some(source_child), Some(copy_child)) = (from.item(index), to.item(index)) {
            inline_styles(&source_child, &copy_child);
        }
    }
}

/// A file name without extension, from the first six words of a title: `shardlab-keys-moved`.
#[must_use]
pub fn file_stem(title: &str) -> String {
    let words = title.split(|ch: char| !ch.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    words.take(6).fold("shardlab".to_owned(), |name, word| name + "-" + &word.to_ascii_lowercase())
}

/// Does nothing without an image, so that callers can pass on the result of a capture.
pub fn download_svg(image: Option<&SvgImage>, title: &str) {
    if let Some(image) = image {
        download_text(&(file_stem(title) + ".svg"), "image/svg+xml", &image.text);
    }
}

/// Rasterizes at twice the on-screen size.
pub fn download_png(image: Option<&SvgImage>, title: &str) {
    let name = file_stem(title) + ".png";
    let Some(SvgImage { text, width, height }) = image.cloned() else { return };
    // Some browsers refuse to read a canvas back after painting HTML from a blob URL on it.
    let encoded = String::from(js_sys::encode_uri_component(&text));
    let url = format!("data:image/svg+xml;charset=utf-8,{encoded}");
    let Ok(image) = HtmlImageElement::new() else { return };
    let loaded_image = image.clone();
    // The browser decodes the SVG asynchronously, and it can be painted only afterward.
    let on_load = Closure::once_into_js(move || {
        let Some(canvas) = document().create_element("canvas").ok() else { return };
        let canvas: HtmlCanvasElement = canvas.unchecked_into();
        canvas.set_width((width * 2.0) as u32);
        canvas.set_height((height * 2.0) as u32);
        let Ok(Some(context)) = canvas.get_context("2d") else { return };
        let Ok(context) = context.dyn_into::<web_sys::CanvasRenderingContext2d>() else { return };
        let drawn = context.draw_image_with_html_image_element_and_dw_and_dh(
            &loaded_image,
            0.0,
            0.0,
            width * 2.0,
            height * 2.0,
        );
        if let Ok(data) = drawn.and_then(|()| canvas.to_data_url_with_type("image/png")) {
            download_url(&name, &data);
        }
    });
    image.set_onload(Some(on_load.unchecked_ref()));
    image.set_src(&url);
}

/// Writes `text` to the clipboard, and later tells `on_done` whether the browser allowed that. The
/// caller's component may be gone by then, so `on_done` may set its signals but must not read them.
pub fn copy_to_clipboard(text: &str, on_done: impl FnOnce(bool) + 'static) {
    let clipboard = window().navigator().clipboard();
    // A page that is not served securely has no clipboard.
    if clipboard.is_undefined() {
        return on_done(false);
    }
    // The write starts outside the task, because browsers allow it only during the user's gesture.
    let write = JsFuture::from(clipboard.write_text(text));
    wasm_bindgen_futures::spawn_local(async move { on_done(write.await.is_ok()) });
}

#[cfg(test)]
mod tests {
    use super::is_inlined;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn hidden_elements_stay_hidden() {
        assert!(is_inlined("display", "none"));
        assert!(!is_inlined("transform", "none"));
    }
}
