//! File downloads, SVG and PNG export, and clipboard access.

pub mod boxes;
pub mod tables;
mod trace;

pub use trace::trace_json;

use leptos::prelude::*;
use wasm_bindgen::prelude::Closure;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::{
    Blob, BlobPropertyBag, Element, HtmlAnchorElement, HtmlCanvasElement, HtmlImageElement, Url,
};

/// Computed styles copied into an exported SVG, which has no style sheet.
const STYLES: [&str; 18] = [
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

pub fn file(name: &str, kind: &str, content: &str) {
    let parts = js_sys::Array::of1(&JsValue::from_str(content));
    if let Some(url) = address_of(&parts, kind) {
        offer(name, &url);
    }
}

fn address_of(parts: &js_sys::Array, kind: &str) -> Option<String> {
    let bag = BlobPropertyBag::new();
    bag.set_type(kind);
    let blob = Blob::new_with_str_sequence_and_options(parts, &bag).ok()?;
    Url::create_object_url_with_blob(&blob).ok()
}

fn offer(name: &str, url: &str) {
    let Ok(element) = document().create_element("a") else { return };
    let anchor: HtmlAnchorElement = element.unchecked_into();
    anchor.set_href(url);
    anchor.set_download(name);
    anchor.click();
    let url = url.to_owned();
    set_timeout(
        move || {
            let _ = Url::revoke_object_url(&url);
        },
        std::time::Duration::from_secs(10),
    );
}

const DRAWINGS: &str = ".lab .stage:not(.small) .stage-drawing, .lab .spacetime svg, .lab .history-bars svg, .lab .chart-drawing svg";

/// A self-contained SVG document.
#[derive(Clone, Debug)]
pub struct Picture {
    pub text: String,
    width: f64,
    height: f64,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Around<'a> {
    pub title: &'a str,
    pub foot: &'a str,
    /// Target of the footer's hyperlink.
    pub link: &'a str,
}

const LINE: f64 = 28.0;
/// Upper estimate of the mean caption character width, in pixels.
const LETTER: f64 = 7.5;
const SVG: &str = "http://www.w3.org/2000/svg";

/// Captures the visible drawing; `overlay_svg` converts its HTML overlays to SVG.
#[must_use]
pub fn picture(over: impl Fn(&Element) -> String) -> Option<Picture> {
    let source = document().query_selector(DRAWINGS).ok()??;
    let chart = source.closest(".chart").ok()?;
    let heading = chart.as_ref().and_then(|it| it.query_selector("h3").ok()??.text_content());
    let (foot, link) = (document().title(), window().location().href().ok()?);
    let title = heading.or_else(|| {
        let clock = document().query_selector(".lab [data-role=clock]").ok()??;
        let moment = clock.get_attribute("data-at")?.parse().ok()?;
        Some(format!("{foot}, at {}", shardlab_layout::unit::moment(moment)))
    })?;
    let legend = document().query_selector(".lab .legend").ok()?.filter(|_| chart.is_none());
    let room = legend.as_ref().map_or(0.0, |it| f64::from(it.scroll_height()));
    let mut picture =
        Picture::of(&source, Around { title: &title, foot: &foot, link: &link }, (room, ""))?;
    // Overlays and the legend are HTML outside the SVG element.
    let mut marks = source.closest(".stage").ok()?.map_or_else(String::new, |it| over(&it));
    let top = source.get_bounding_client_rect().height();
    marks.extend(legend.map(|it| boxes::legend(&it, top)));
    picture.text.insert_str(picture.text.rfind("</svg>")?, &marks);
    Some(picture)
}

impl Picture {
    /// Copies an SVG element with its styles inlined, adding blank space and a wrapped note below.
    #[must_use]
    pub fn of(source: &Element, around: Around<'_>, (room, words): (f64, &str)) -> Option<Self> {
        let copy: Element = source.clone_node_with_deep(true).ok()?.unchecked_into();
        write_styles(source, &copy);
        let bounds = source.get_bounding_client_rect();
        let (width, mut height) = (bounds.width(), bounds.height() + room);
        let top = LINE;
        let ground = document().create_element_ns(Some(SVG), "rect").ok()?;
        let root = document().body()?.parent_element()?;
        let colors = window().get_computed_style(&root).ok()??;
        let set = |name, value: &str| ground.set_attribute(name, value).ok();
        set("y", &format!("{}", -top as i64))?;
        set("width", "100%")?;
        set("height", "100%")?;
        set("fill", &colors.get_property_value("background-color").ok()?)?;
        let ink = colors.get_property_value("color").ok()?;
        let line = |words: &str, y: f64, weight: u32| -> Option<web_sys::Node> {
            let line = document().create_element_ns(Some(SVG), "text").ok()?;
            line.set_text_content(Some(words));
            let style = format!("fill:{ink};font:{weight} 13px system-ui,sans-serif");
            line.unchecked_ref::<web_sys::HtmlElement>().style().set_css_text(&style);
            line.set_attribute("x", "8").ok()?;
            line.set_attribute("y", &format!("{}", y as i64)).ok()?;
            Some(line.into())
        };
        let mut rest = words;
        while !rest.is_empty() {
            let room =
                rest.char_indices().nth((width / LETTER) as usize).map(|(at, _)| &rest[..at]);
            let cut =
                room.map_or(rest.len(), |room| room.rfind(' ').map_or(rest.len(), |at| at + 1));
            height += 18.0;
            copy.append_child(&line(&rest[..cut], height - 4.0, 400)?).ok()?;
            rest = &rest[cut..];
        }
        let link = document().create_element_ns(Some(SVG), "a").ok()?;
        link.set_attribute("href", around.link).ok()?;
        link.append_child(&line(around.foot, height + 18.0, 400)?).ok()?;
        copy.append_child(&line(around.title, -9.0, 600)?).ok()?;
        copy.append_child(&link).ok()?;
        height += 2.0 * LINE;
        copy.set_attribute("xmlns", SVG).ok()?;
        let edges = [0.0, -top, width, height].map(|edge| (edge.round() as i64).to_string());
        copy.set_attribute("viewBox", &edges.join(" ")).ok()?;
        copy.set_attribute("width", &edges[2]).ok()?;
        copy.set_attribute("height", &edges[3]).ok()?;
        copy.prepend_with_node_1(&ground).ok()?;
        let text = web_sys::XmlSerializer::new().ok()?.serialize_to_string(&copy).ok()?;
        Some(Self { text, width, height })
    }
}

fn write_styles(source: &Element, copy: &Element) {
    if let Ok(Some(style)) = window().get_computed_style(source) {
        let line: String = STYLES
            .iter()
            .filter_map(|name| {
                let value = style.get_property_value(name).ok()?;
                (!value.is_empty() && value != "none" || *name == "fill" || *name == "stroke")
                    .then(|| format!("{name}:{value};"))
            })
            .collect();
        // The Content Security Policy forbids setting the `style` attribute.
        copy.unchecked_ref::<web_sys::HtmlElement>().style().set_css_text(&line);
    }
    let (from, to) = (source.children(), copy.children());
    for index in 0..from.length().min(to.length()) {
        if let (Some(one), Some(other)) = (from.item(index), to.item(index)) {
            write_styles(&one, &other);
        }
    }
}

#[must_use]
pub fn named(about: &str) -> String {
    let words =
        about.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|it| !it.is_empty());
    words.take(6).fold("shardlab".to_owned(), |name, word| name + "-" + &word.to_ascii_lowercase())
}

pub fn svg(picture: Option<&Picture>, about: &str) {
    if let Some(picture) = picture {
        file(&(named(about) + ".svg"), "image/svg+xml", &picture.text);
    }
}

/// Rasterizes at twice the on-screen size.
pub fn png(picture: Option<&Picture>, about: &str) {
    let name = named(about) + ".png";
    let Some(Picture { text, width, height }) = picture.cloned() else { return };
    let parts = js_sys::Array::of1(&JsValue::from_str(&text));
    let Some(url) = address_of(&parts, "image/svg+xml;charset=utf-8") else { return };
    let Ok(image) = HtmlImageElement::new() else { return };
    let drawn = image.clone();
    let loaded = Closure::once_into_js(move || {
        let Some(canvas) = document().create_element("canvas").ok() else { return };
        let canvas: HtmlCanvasElement = canvas.unchecked_into();
        canvas.set_width((width * 2.0) as u32);
        canvas.set_height((height * 2.0) as u32);
        let Some(context) = canvas
            .get_context("2d")
            .ok()
            .flatten()
            .and_then(|context| context.dyn_into::<web_sys::CanvasRenderingContext2d>().ok())
        else {
            return;
        };
        let _ = context.draw_image_with_html_image_element_and_dw_and_dh(
            &drawn,
            0.0,
            0.0,
            width * 2.0,
            height * 2.0,
        );
        if let Ok(data) = canvas.to_data_url_with_type("image/png") {
            offer(&name, &data);
        }
    });
    image.set_onload(Some(loaded.unchecked_ref()));
    image.set_src(&url);
}

/// Returns whether the Clipboard API is available; does not await the write.
pub fn copy(words: &str) -> bool {
    let clipboard = js_sys::Reflect::get(&window().navigator(), &JsValue::from_str("clipboard"));
    let allowed = clipboard.is_ok_and(|clipboard| !clipboard.is_undefined());
    if allowed {
        let _ = window().navigator().clipboard().write_text(words);
    }
    allowed
}
