//! Any text as a configuration, as the web configuration, and as the settings of an HTTP client.
#![no_main]

use std::io;
use std::path::{Path, PathBuf};

use config::{Files, Mode};

/// Every file has this text, so that no input reads the files of the machine.
struct Everywhere<'a>(&'a str);

impl Files for Everywhere<'_> {
    fn read(&self, _: &Path) -> io::Result<Vec<u8>> {
        Ok(self.0.into())
    }

    fn matching(&self, pattern: &Path) -> io::Result<Vec<PathBuf>> {
        Ok(vec![pattern.to_owned()])
    }

    fn variable(&self, _: &str) -> Option<String> {
        None
    }
}

libfuzzer_sys::fuzz_target!(|text: &str| {
    let path = Path::new("/nowhere/prometheus.yml");
    let files = Everywhere(text);
    drop(config::load(path, Mode::Server, &files));
    drop(config::load_web(path, &files));
    drop(config::load_http(path, &files));
});
