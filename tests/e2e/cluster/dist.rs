//! The packages that `make dist` writes: each is installed into an empty root, and runs there.

use std::process::Command;

use crate::cluster::binary;

#[test]
fn packages_run_in_an_empty_root() {
    let folder = tempfile::tempdir().unwrap();
    let script = testkit::workspace_root().join("deploy/dist");
    let binary = binary();
    let out = folder.path().join("dist");
    for arguments in
        [["pack".as_ref(), binary.as_os_str(), out.as_os_str()].as_slice(), &["try".as_ref(), out.as_os_str()]]
    {
        // The default level takes minutes for a binary of the tests.
        let ran = Command::new(&script).args(arguments).env("DPKG_DEB_COMPRESSOR_LEVEL", "0").output().unwrap();
        let said = [ran.stdout, ran.stderr].concat();
        assert!(ran.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&said));
    }
}
