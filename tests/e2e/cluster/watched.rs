//! Processes that must run until their test ends them. Each wait of the test fails at once if one has ended by itself.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus};
use std::sync::{Arc, Mutex, Weak};

use crate::cluster::{TIMEOUT, wait_until};

/// How many lines of a log are shown.
const LAST_LINES: usize = 12;

thread_local! {
    /// The processes of the test that runs on this thread.
    static WATCHED: RefCell<Vec<Weak<Process>>> = const { RefCell::new(Vec::new()) };
}

/// A process that is killed on drop.
pub(crate) struct Watched(Arc<Process>);

struct Process {
    /// `None` after its planned end.
    child: Mutex<Option<Child>>,
    log: PathBuf,
}

impl Watched {
    /// `log` is the file with its output, by which failures name it.
    pub(crate) fn new(child: Child, log: &Path) -> Self {
        let process = Arc::new(Process { child: Mutex::new(Some(child)), log: log.to_owned() });
        WATCHED.with_borrow_mut(|watched| watched.push(Arc::downgrade(&process)));
        Self(process)
    }

    pub(crate) fn id(&self) -> u32 {
        self.0.child.lock().unwrap().as_ref().unwrap().id()
    }

    /// Waits for the end that the test has caused.
    pub(crate) fn wait_for_end(self, what: &str) -> ExitStatus {
        WATCHED.with_borrow_mut(|watched| watched.retain(|process| !process.ptr_eq(&Arc::downgrade(&self.0))));
        let status = wait_until(what, TIMEOUT, || self.0.exit_status());
        self.0.child.lock().unwrap().take();
        status
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.0.assert_running();
        }
        if let Some(mut child) = self.0.child.lock().unwrap().take() {
            // It may have ended meanwhile.
            drop(child.kill());
            drop(child.wait());
        }
    }
}

impl Process {
    fn exit_status(&self) -> Option<ExitStatus> {
        self.child.lock().unwrap().as_mut()?.try_wait().unwrap()
    }

    fn assert_running(&self) {
        if let Some(status) = self.exit_status() {
            panic!(
                "the process of {} has ended unplanned, with {status}:\n{}",
                self.log.display(),
                last_lines(&self.log)
            );
        }
    }
}

/// Fails if a process of this test has ended unplanned.
pub(crate) fn assert_all_running() {
    let watched: Vec<_> = WATCHED.with_borrow(|watched| watched.iter().filter_map(Weak::upgrade).collect());
    watched.iter().for_each(|process| process.assert_running());
}

/// The end of a log.
pub(crate) fn last_lines(log: &Path) -> String {
    let log = std::fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(LAST_LINES)..].join("\n")
}

#[test]
fn a_wait_fails_at_once_if_a_process_has_ended() {
    let waited = std::panic::catch_unwind(|| {
        let _process = Watched::new(std::process::Command::new("true").spawn().unwrap(), Path::new("true.log"));
        wait_until("nothing", TIMEOUT, || None::<()>);
    });
    let message = waited.unwrap_err().downcast::<String>().unwrap();
    assert!(message.starts_with("the process of true.log has ended unplanned"), "{message}");
}
