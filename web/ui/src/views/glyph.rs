//! The shapes that tell the classes of message apart in a picture.

use crate::player::session::MessageClass;
use shardlab_layout::point::format_px;

/// An SVG path centered on the origin: arrowhead for a request, circle for a reply, square for
/// data, diamond for control, triangle for a vote request (`Election`), tick or dash for a granted
/// or denied vote (`Accept`, `Reject`), double square for a Raft snapshot (`Bulk`), and dot for a
/// heartbeat or acknowledgement.
#[must_use]
pub fn glyph_path(class: MessageClass, radius: f64) -> String {
    let r = format_px(radius);
    match class {
        MessageClass::Data => format!("M-{r} -{r}H{r}V{r}H-{r}Z"),
        MessageClass::Control => format!("M0 -{r}L{r} 0L0 {r}L-{r} 0Z"),
        MessageClass::Election => {
            let (outer, inner) = (format_px(radius * 1.5), format_px(radius * 1.1));
            format!("M0 -{outer}L{outer} {inner}H-{outer}Z")
        }
        MessageClass::Accept | MessageClass::Reject => {
            let (outer, inner) = (format_px(radius * 1.3), format_px(radius * 0.5));
            if class == MessageClass::Accept {
                format!("M-{outer} 0L-{inner} {outer}L{outer} -{outer}L-{inner} {inner}Z")
            } else {
                format!("M-{outer} -{inner}H{outer}V{inner}H-{outer}Z")
            }
        }
        MessageClass::Bulk => {
            let outer = format_px(radius * 1.4);
            format!("M-{outer} -{outer}H{outer}V{outer}H-{outer}ZM-{r} -{r}V{r}H{r}V-{r}Z")
        }
        MessageClass::Heartbeat | MessageClass::Ack => {
            let r = format_px(radius * 0.62);
            format!("M-{r} 0A{r} {r} 0 1 1 {r} 0A{r} {r} 0 1 1 -{r} 0Z")
        }
        MessageClass::Request => format!("M-{r} -{r}L{} 0L-{r} {r}Z", format_px(radius * 1.3)),
        MessageClass::Response => format!("M-{r} 0A{r} {r} 0 1 1 {r} 0A{r} {r} 0 1 1 -{r} 0Z"),
    }
}
