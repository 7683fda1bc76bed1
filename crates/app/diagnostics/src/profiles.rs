//! Profiles of CPU time and of the heap in the format of pprof, with the names of functions.

use std::ffi::c_void;
use std::path::PathBuf;
use std::time::Duration;

use jemalloc_pprof::{Mapping, PROF_CTL, StackProfile, WeightedStack};
use pprof::{ProfilerGuard, ProfilerGuardBuilder};
use stdx::{Clock, CpuPool};

/// Samples per second of CPU time. It does not divide the intervals of timers.
const FREQUENCY: i32 = 99;

/// Why there is no profile.
#[derive(Debug, thiserror::Error)]
pub enum ProfileError {
    /// A process has one timer for CPU profiles.
    #[error("another CPU profile is being recorded")]
    Busy,
    /// The sampler has failed.
    #[error("record a CPU profile")]
    Cpu(#[from] pprof::Error),
    /// The allocator does not sample.
    #[error("heap profiles are off: start the process with _RJEM_MALLOC_CONF=prof:true")]
    HeapIsOff,
    /// The allocator has not written its samples.
    #[error("record a heap profile")]
    Heap(#[source] anyhow::Error),
    /// Both kinds need a temporary file.
    #[error("create a temporary file for the profile: set TMPDIR to a folder that can be written")]
    File(#[from] std::io::Error),
}

/// Records profiles of this process.
pub struct Profiler {
    folder: PathBuf,
    thread: CpuPool,
    clock: Clock,
}

impl Profiler {
    /// `folder` takes the temporary files if the usual one is read-only.
    pub fn new(folder: PathBuf, clock: Clock) -> Self {
        Self { folder, thread: CpuPool::new(1), clock }
    }

    /// Samples all threads for some time.
    ///
    /// # Errors
    /// See [`ProfileError`].
    pub async fn cpu(&self, duration: Duration) -> Result<Vec<u8>, ProfileError> {
        self.choose_folder()?;
        let sampler = self.thread.run(start_sampler).await.map_err(|error| match error {
            pprof::Error::Running => ProfileError::Busy,
            error => error.into(),
        })?;
        self.clock.sleep(duration).await;
        self.thread.run(move || finish(sampler)).await
    }

    /// The memory in use, by where it was allocated.
    ///
    /// # Errors
    /// See [`ProfileError`].
    pub async fn heap(&self) -> Result<Vec<u8>, ProfileError> {
        self.choose_folder()?;
        let mut allocator = PROF_CTL.as_ref().ok_or(ProfileError::HeapIsOff)?.lock().await;
        self.thread.run(move || allocator.dump_profile().map(encode_heap)).await.map_err(ProfileError::Heap)
    }

    fn choose_folder(&self) -> std::io::Result<()> {
        if tempfile::tempfile().is_err() {
            tempfile::tempfile_in(&self.folder)?;
            // It fails only if it was set before.
            drop(tempfile::env::override_temp_dir(&self.folder));
        }
        Ok(())
    }
}

#[expect(unsafe_code, reason = "no safe function sends a signal to the calling thread")]
fn start_sampler() -> pprof::Result<ProfilerGuard<'static>> {
    // The unwinder allocates its tables at the first signal, which therefore must not interrupt the allocator.
    let slow = ProfilerGuardBuilder::default().frequency(1).build()?;
    // SAFETY: `slow` has installed the handler of this signal.
    unsafe { libc::raise(libc::SIGPROF) };
    drop(slow);
    ProfilerGuardBuilder::default().frequency(FREQUENCY).build()
}

/// Replaces the function of libgcc that finds the start of the function around an address, and returns the address itself.
///
/// The sampler's signal handler calls this function to compare stacks. If libgcc was built for a glibc before 2.35, its version
/// takes the lock of the dynamic loader. The allocator takes the same lock for each sample of the heap, so a signal at that moment
/// would deadlock the process. Comparing the addresses themselves needs no lock, and the sampler does so on macOS.
#[expect(unsafe_code, reason = "the sampler has no setting for how it compares stacks")]
// SAFETY: The signature is that of libgcc. Callers only compare the result, and unwinding does not use it.
#[unsafe(export_name = "_Unwind_FindEnclosingFunction")]
extern "C" fn address_without_lookup(address: *mut c_void) -> *mut c_void {
    address
}

fn finish(sampler: ProfilerGuard<'static>) -> Result<Vec<u8>, ProfileError> {
    let report = sampler.report().build_unresolved()?;
    drop(sampler);
    let mut profile = StackProfile { mappings: vec![whole_process()], ..StackProfile::default() };
    for (stack, count) in report.data {
        let addrs = stack.frames.iter().rev().map(|frame| frame.ip).filter(|address| *address != 0).collect();
        profile.push_stack(WeightedStack { addrs, weight: count as f64 * 1e9 / f64::from(FREQUENCY) }, None);
    }
    Ok(profile.to_pprof(("cpu", "nanoseconds"), ("cpu", "nanoseconds"), None))
}

/// `go tool pprof` asks the server for the names of all addresses that lie in no mapping with names.
fn whole_process() -> Mapping {
    Mapping {
        memory_start: 0,
        memory_end: usize::MAX,
        memory_offset: 0,
        file_offset: 0,
        pathname: "ringwood".into(),
        build_id: None,
    }
}

/// Each stack ends with the caller of the allocator.
fn encode_heap(mut profile: StackProfile) -> Vec<u8> {
    for (stack, _) in &mut profile.stacks {
        let last_caller = stack.addrs.iter().rposition(|address| !is_in_allocator(*address));
        stack.addrs.truncate(last_caller.unwrap_or(0) + 1);
    }
    StackProfile { mappings: vec![whole_process()], ..profile }.to_pprof(
        ("inuse_space", "bytes"),
        ("space", "bytes"),
        None,
    )
}

/// jemalloc's functions are those without a Rust path.
fn is_in_allocator(return_address: usize) -> bool {
    let mut name = String::new();
    backtrace::resolve(std::ptr::without_provenance_mut(return_address), |symbol| {
        name = symbol.name().map(|it| format!("{it:#}")).unwrap_or_default();
    });
    !name.contains("::") || name.contains("alloc::raw_vec::") || name.starts_with("__rustc::")
}
