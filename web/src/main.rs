//! Entry point of the wasm module, which both the page and its web workers load.

fn main() {
    if web_sys::window().is_some() {
        shardlab_web::start();
    } else {
        shardlab_web::worker::set_panic_hook();
    }
}
