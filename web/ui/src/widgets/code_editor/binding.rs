//! Bindings to `web/editor/editor.js`, which wraps CodeMirror and is downloaded on first use.

use std::cell::{Cell, RefCell};

use js_sys::{Object, Promise, Reflect};
use leptos::prelude::*;
use serde::Serialize;
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::JsFuture;
use web_sys::HtmlElement;

use super::{CodeError, Language, Options, Position};

thread_local! {
    static MODULE: RefCell<Option<EditorModule>> = const { RefCell::new(None) };
    static FAILED_IMPORTS: Cell<u32> = const { Cell::new(0) };
}

#[wasm_bindgen]
extern "C" {
    /// The generated code contains a literal `import(url)`, which needs no `eval`.
    #[wasm_bindgen(js_name = import)]
    fn import_module(url: &str) -> Promise;

    #[derive(Clone)]
    pub(super) type EditorModule;

    #[wasm_bindgen(method, catch, js_name = createEditor)]
    fn create_editor(
        this: &EditorModule,
        host: &HtmlElement,
        options: &Object,
    ) -> Result<EditorHandle, JsValue>;

    type EditorHandle;

    #[wasm_bindgen(method, js_name = setText)]
    fn set_text(this: &EditorHandle, text: &str);

    #[wasm_bindgen(method, js_name = setErrors)]
    fn set_errors(this: &EditorHandle, errors: &JsValue);

    #[wasm_bindgen(method, js_name = goTo)]
    fn go_to(this: &EditorHandle, line: u32, column: u32);

    #[wasm_bindgen(method)]
    fn destroy(this: &EditorHandle);
}

/// Imports the module that `<link rel="editor">` names. Returns `None` if that fails.
pub(super) async fn load() -> Option<EditorModule> {
    if let Some(module) = MODULE.with_borrow(Clone::clone) {
        return Some(module);
    }
    let link = document().query_selector("link[rel=editor]").ok()??;
    let mut url = link.unchecked_into::<web_sys::HtmlLinkElement>().href();
    // A browser remembers that an import has failed, so each retry needs a URL of its own.
    if FAILED_IMPORTS.get() > 0 {
        url += &format!("#retry-{}", FAILED_IMPORTS.get());
    }
    let Ok(module) = JsFuture::from(import_module(&url)).await else {
        FAILED_IMPORTS.set(FAILED_IMPORTS.get() + 1);
        return None;
    };
    MODULE.set(Some(module.unchecked_into()));
    MODULE.with_borrow(Clone::clone)
}

/// A mounted editor, which is destroyed when this is dropped.
pub(super) struct Editor {
    handle: EditorHandle,
    _on_change: Closure<dyn Fn(String)>,
    _on_run: Closure<dyn Fn()>,
    _sql_callbacks: Vec<Closure<dyn Fn(String) -> JsValue>>,
}

impl Editor {
    /// Returns `None` if the browser lacks something that CodeMirror needs.
    pub(super) fn mount(
        module: &EditorModule,
        host: &HtmlElement,
        text: &str,
        options: Options,
    ) -> Option<Self> {
        let Options { label, language, example, opens_at_todo, on_change, on_run } = options;
        let on_change = Closure::<dyn Fn(String)>::new(move |text| on_change.run(text));
        let on_run = Closure::<dyn Fn()>::new(move || on_run.run(()));
        let mut sql_callbacks = Vec::new();
        let language = match language {
            Language::JavaScript { api } => ("api", api()),
            Language::Sql { highlight, complete } => {
                let stretches = move |text: String| {
                    let length = |start, end| text[start..end].encode_utf16().count();
                    let spans = highlight(&text).into_iter();
                    to_js(&Vec::from_iter(
                        spans.map(|span| (length(span.start, span.end), span.class)),
                    ))
                };
                sql_callbacks = vec![
                    Closure::new(stretches),
                    Closure::new(move |text| to_js(&complete.run(text))),
                ];
                let values = sql_callbacks.iter().map(|callback| callback.as_ref().clone());
                ("sql", to_object(["highlight", "complete"].into_iter().zip(values))?.into())
            }
        };
        let properties = to_object([
            ("doc", text.into()),
            ("label", label.into()),
            ("example", example.into()),
            ("opensAtTodo", opens_at_todo.into()),
            language,
            ("onChange", on_change.as_ref().clone()),
            ("onRun", on_run.as_ref().clone()),
        ])?;
        let handle = module.create_editor(host, &properties).ok()?;
        Some(Self { handle, _on_change: on_change, _on_run: on_run, _sql_callbacks: sql_callbacks })
    }

    /// Has no effect if the editor already holds this text.
    pub(super) fn set_text(&self, text: &str) {
        self.handle.set_text(text);
    }

    pub(super) fn set_errors(&self, errors: &[CodeError]) {
        self.handle.set_errors(&to_js(errors));
    }

    /// Moves the cursor and the keyboard focus.
    pub(super) fn go_to(&self, position: Position) {
        self.handle.go_to(position.line, position.column);
    }
}

impl Drop for Editor {
    fn drop(&mut self) {
        self.handle.destroy();
    }
}

fn to_object(properties: impl IntoIterator<Item = (&'static str, JsValue)>) -> Option<Object> {
    let object = Object::new();
    for (name, value) in properties {
        Reflect::set(&object, &name.into(), &value).ok()?;
    }
    Some(object)
}

fn to_js(value: &(impl Serialize + ?Sized)) -> JsValue {
    serde_wasm_bindgen::to_value(value).expect("the value contains only plain data")
}
