//! The interface of a file that the page fetches only when it is needed, such as a lab.

use std::pin::Pin;

use shardlab_layout::wording::capitalize;

/// A handle to a file that is fetched on demand. The page and each web worker load their own copy.
#[derive(Clone, Copy)]
pub struct Download {
    /// Completes the sentence "Loading …". It must be unique, unless `file` differs.
    pub name: &'static str,
    /// The path of a data file, which the two functions receive. It is empty for code.
    pub file: &'static str,
    pub is_loaded: fn(&'static str) -> bool,
    /// May be called again, both during a download and after a failed one.
    pub load: fn(&'static str) -> PendingDownload,
}

impl PartialEq for Download {
    fn eq(&self, other: &Self) -> bool {
        (self.name, self.file) == (other.name, other.file)
    }
}

/// Resolves once the file is ready for use, or to a sentence that says why it is not.
pub type PendingDownload = Pin<Box<dyn Future<Output = Result<(), String>>>>;

impl Download {
    /// This download, unless it has completed.
    #[must_use]
    pub fn if_missing(self) -> Option<Self> {
        (!(self.is_loaded)(self.file)).then_some(self)
    }

    /// Loads the file.
    ///
    /// # Errors
    /// Returns a message for the user that names the file and the cause of the failure.
    pub async fn run(self) -> Result<(), String> {
        let explain = |cause| format!("{} could not be loaded. {cause}", capitalize(self.name));
        (self.load)(self.file).await.map_err(explain)
    }
}
