//! Divides the wasm module into parts that load separately.
//!
//! Most links need only one lab, and should not have to download the others. The whole page is
//! nevertheless compiled as one module. In a release build, Leptos's splitter then cuts it at
//! the *split points* that [`load_from!`] marks. Code that only a part's split points can reach
//! moves into that part's file, code that several parts reach moves into a file that they share,
//! and the rest stays in the first download.
//!
//! A split point returns plain values, such as a function pointer. The first download calls through
//! that pointer, which the splitter cannot follow. Conversely, naming a function of a lab anywhere
//! outside a split point pulls it, and all that it calls, back into the first download.
//!
//! For example, `load_from!(sql, fn(u32) -> Vec<f64>, time_sql).await` downloads the files of the
//! part `sql` and yields a pointer to `time_sql`. That function and the SQL engine behind it are in
//! those files, because nothing in the first download names them.
//!
//! In a development build there is only one file, and a split point returns at once. The page still
//! loads its parts in the same order, so both builds run the same logic.

use std::pin::Pin;
use std::sync::OnceLock;

use leptos::wasm_split::SplitLoaderError;
use shardlab_ui::download::Download;

/// A future of `Result<$type, String>` that downloads the part `$part`, unless this thread has it
/// already, and then evaluates `$value` in it. The error is a sentence.
macro_rules! load_from {
    ($part:ident, $type:ty, $value:expr) => {
        async {
            #[cfg_attr(
                feature = "split",
                leptos::wasm_split::wasm_split($part, fallible, wasm_split_path = leptos::wasm_split)
            )]
            fn split_point() -> Result<$type, leptos::wasm_split::SplitLoaderError> {
                Ok($value)
            }
            let loaded = split_point();
            // The attribute makes the function asynchronous.
            #[cfg(feature = "split")]
            let loaded = loaded.await;
            loaded.map_err($crate::parts::explain)
        }
    };
}

/// The initializer of `static $static: Part<$type>`, whose contents are `$value` in the part
/// `$part`. `$name` is what the user is told is loading.
///
/// The macro needs the name of the static because a [`Download`] consists of function pointers,
/// which cannot capture the place in which they store the contents.
macro_rules! part {
    ($static:ident: $type:ty, $part:ident, $name:literal, $value:expr) => {
        $crate::parts::Part {
            contents: std::sync::OnceLock::new(),
            download: shardlab_ui::download::Download {
                name: $name,
                file: "",
                is_loaded: |_| $static.contents.get().is_some(),
                load: |_| {
                    Box::pin(async {
                        let contents = $crate::parts::load_from!($part, $type, $value).await?;
                        $static.contents.get_or_init(|| contents);
                        Ok(())
                    })
                },
            },
        }
    };
}

pub(crate) use {load_from, part};

/// The result of an asynchronous function that is called through a pointer.
pub(crate) type Pending<T> = Pin<Box<dyn Future<Output = T>>>;

/// A value from a separately loaded part that views need without waiting, such as a lab.
pub(crate) struct Part<T> {
    /// Empty until `download` has completed.
    pub(crate) contents: OnceLock<T>,
    pub(crate) download: Download,
}

/// The reason for a failed download. The splitter's error has no details, so they come from the
/// script that made the request.
pub(crate) fn explain(_: SplitLoaderError) -> String {
    shardlab_ui::shell::download_failure()
}
