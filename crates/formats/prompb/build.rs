//! Compiles `prompb.proto` without protoc.

use std::error::Error;

const FILE: &str = "prompb.proto";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={FILE}");
    let descriptors = protox::compile([FILE], ["."])?;
    // Every `bytes` field is a slice of the message that it came in.
    tonic_prost_build::configure().bytes(".").compile_fds(descriptors)?;
    Ok(())
}
