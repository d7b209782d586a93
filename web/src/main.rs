//! Entry point of the wasm module.

fn main() {
    // Web workers load the same module for its exports, and have no window.
    if web_sys::window().is_some() {
        shardlab_web::start();
    }
}
