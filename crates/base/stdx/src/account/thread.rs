//! What the operating system knows of the calling thread.

use std::io;
use std::time::Duration;

/// The CPU time of the calling thread.
#[expect(unsafe_code, reason = "the standard library has no CPU clock")]
pub(super) fn cpu_time() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the pointer is to a local value of the right type, and is not kept.
    let status = unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &raw mut time) };
    debug_assert_eq!(status, 0, "every thread has this clock");
    Duration::new(time.tv_sec.unsigned_abs(), time.tv_nsec.unsigned_abs() as u32)
}

/// Makes the calling thread yield to all threads of normal priority, for the rest of its life.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "the standard library has no priorities of threads")]
pub(super) fn lower_priority() -> io::Result<()> {
    // SAFETY: the structure has only integers, and the policy needs them to be 0. The thread is the calling one, and the pointer is
    // not kept.
    let status = unsafe {
        let parameters: libc::sched_param = std::mem::zeroed();
        libc::pthread_setschedparam(libc::pthread_self(), libc::SCHED_IDLE, &raw const parameters)
    };
    if status == 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(status)) }
}

#[cfg(not(target_os = "linux"))]
pub(super) fn lower_priority() -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}
