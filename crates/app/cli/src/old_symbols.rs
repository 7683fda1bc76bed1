//! Lets a binary that was built on Debian 12 start on RHEL 9 and Amazon Linux 2023, which have glibc 2.34.
//!
//! The linker takes the newest version of a symbol, and two are newer than that. `build.rs` redirects their calls to these
//! functions, which need nothing that new. `deploy/dist try` fails if another symbol is too new.

#![expect(unsafe_code, reason = "only a symbol's name can select its version")]

unsafe extern "C" {
    /// The version of glibc 2.35 lacks only an error handler that programs can't enable.
    #[cfg_attr(target_arch = "x86_64", link_name = "hypot@GLIBC_2.2.5")]
    #[cfg_attr(target_arch = "aarch64", link_name = "hypot@GLIBC_2.17")]
    safe fn old_hypot(x: f64, y: f64) -> f64;
}

#[unsafe(export_name = "__wrap_hypot")]
extern "C" fn hypot(x: f64, y: f64) -> f64 {
    old_hypot(x, y)
}

/// Only the C++ library of Debian 12 calls this function, for `std::random_device`. glibc has it since 2.36.
#[unsafe(export_name = "__wrap_arc4random")]
extern "C" fn arc4random() -> u32 {
    getrandom::u32().expect("the kernel has random numbers")
}
