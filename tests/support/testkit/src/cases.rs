//! Lists of test cases.

use std::fmt::Display;

/// Checks cases one by one and prints how many passed.
///
/// # Panics
/// If any case failed, with the messages of all failed ones.
pub fn check_cases<C, E: Display>(collection: &str, cases: &[C], check: impl Fn(&C) -> Result<(), E>) {
    let failures: Vec<_> =
        cases.iter().filter_map(|case| check(case).err()).map(|error| format!("{error:#}")).collect();
    println!("{collection}: {} of {} passed", cases.len() - failures.len(), cases.len());
    assert!(failures.is_empty(), "{} failed:\n{}", failures.len(), failures.join("\n"));
}
