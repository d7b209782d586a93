//! Message glyphs, shared by the stage and the legend.

use crate::player::fact::Form;
use shardlab_layout::point::short;

/// An SVG path centered on the origin: arrowhead for a request, circle for a reply, square for
/// data, diamond for control, triangle for a vote request, tick or dash for a vote, double square
/// for a snapshot, and dot for a heartbeat or acknowledgement.
#[must_use]
pub fn shape(form: Form, radius: f64) -> String {
    let r = short(radius);
    match form {
        Form::Data => format!("M-{r} -{r}H{r}V{r}H-{r}Z"),
        Form::Rule => format!("M0 -{r}L{r} 0L0 {r}L-{r} 0Z"),
        Form::Stand => {
            let (a, b) = (short(radius * 1.5), short(radius * 1.1));
            format!("M0 -{a}L{a} {b}H-{a}Z")
        }
        Form::Yes | Form::No => {
            let (a, b) = (short(radius * 1.3), short(radius * 0.5));
            if form == Form::Yes {
                format!("M-{a} 0L-{b} {a}L{a} -{a}L-{b} {b}Z")
            } else {
                format!("M-{a} -{b}H{a}V{b}H-{a}Z")
            }
        }
        Form::Block => {
            let a = short(radius * 1.4);
            format!("M-{a} -{a}H{a}V{a}H-{a}ZM-{r} -{r}V{r}H{r}V-{r}Z")
        }
        Form::Pulse | Form::Ack => {
            let r = short(radius * 0.62);
            format!("M-{r} 0A{r} {r} 0 1 1 {r} 0A{r} {r} 0 1 1 -{r} 0Z")
        }
        Form::Ask => format!("M-{r} -{r}L{} 0L-{r} {r}Z", short(radius * 1.3)),
        Form::Tell => format!("M-{r} 0A{r} {r} 0 1 1 {r} 0A{r} {r} 0 1 1 -{r} 0Z"),
    }
}
