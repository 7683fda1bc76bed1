//! Compiles `proto/prometheus/` without protoc.

use std::error::Error;

const ROOT: &str = "../../../proto";
const FILES: [&str; 3] = ["prometheus/exposition.proto", "prometheus/remote.proto", "prometheus/write.proto"];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={ROOT}/prometheus");
    let descriptors = protox::compile(FILES, [ROOT])?;
    // Every `bytes` field is a slice of the message that it came in.
    tonic_prost_build::configure().bytes(".").compile_fds(descriptors)?;
    Ok(())
}
