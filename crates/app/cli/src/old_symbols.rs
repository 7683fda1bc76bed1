//! Lets a binary that was built on Debian 12 start on RHEL 9 and Amazon Linux 2023, which have glibc 2.34 and the libstdc++ of GCC 11.
//!
//! The linker takes the newest version of a symbol, and two are newer than that. `build.rs` redirects their calls to these
//! functions, which call the earlier versions. `deploy/dist try` fails if another symbol is too new.

#![expect(unsafe_code, reason = "only a symbol's name can select its version")]

use std::ffi::c_void;

unsafe extern "C" {
    /// The version of glibc 2.35 lacks only an error handler that programs can't enable.
    #[cfg_attr(target_arch = "x86_64", link_name = "hypot@GLIBC_2.2.5")]
    #[cfg_attr(target_arch = "aarch64", link_name = "hypot@GLIBC_2.17")]
    safe fn old_hypot(x: f64, y: f64) -> f64;

    /// `std::condition_variable::wait`. The version of GCC 12 differs only for threads that are canceled, and none is.
    #[link_name = "_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE@GLIBCXX_3.4.11"]
    fn old_wait(condition: *mut c_void, lock: *mut c_void);
}

#[unsafe(export_name = "__wrap_hypot")]
extern "C" fn hypot(x: f64, y: f64) -> f64 {
    old_hypot(x, y)
}

/// # Safety
/// The arguments must be valid for `std::condition_variable::wait`.
#[unsafe(export_name = "__wrap__ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE")]
unsafe extern "C" fn wait(condition: *mut c_void, lock: *mut c_void) {
    // SAFETY: both versions have the same parameters and preconditions.
    unsafe { old_wait(condition, lock) }
}
