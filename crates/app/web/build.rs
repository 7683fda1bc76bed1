//! Bundles the web application with Node. Where there is no Node, the list of its files is empty, and servers have a small page
//! for queries instead.

use std::error::Error;
use std::fmt::Write;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Relative, for this program may have been compiled for another checkout that shares the target folder.
const SOURCE: &str = "../../../web";

fn main() -> Result<(), Box<dyn Error>> {
    let source = Path::new(SOURCE);
    for input in ["src", "build.js", "package.json", "package-lock.json"] {
        println!("cargo::rerun-if-changed={}", source.join(input).display());
    }
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    let built = out.join("web");
    let files = match bundle(source, &built) {
        Ok(()) => files(&built)?,
        Err(why) => {
            println!(
                "cargo::warning=this build has only a small page for queries, since the web application could not be built: {why}"
            );
            Vec::new()
        }
    };
    let mut code = "/// The files; none in a build without Node.\npub static ASSETS: &[api::Asset] = &[\n".to_owned();
    for file in files {
        let path = file.strip_prefix(&built)?.display().to_string();
        let include = |ending| format!("include_bytes!(concat!(env!(\"OUT_DIR\"), \"/web/{path}{ending}\"))");
        let plain = include("");
        let gzip = include(".gz");
        let brotli = include(".br");
        writeln!(code, "    api::Asset {{ path: {path:?}, plain: {plain}, gzip: {gzip}, brotli: {brotli} }},")?;
    }
    code.push_str("];\n");
    fs::write(out.join("assets.rs"), code)?;
    Ok(())
}

fn bundle(source: &Path, out: &Path) -> Result<(), Box<dyn Error>> {
    run(Command::new("node").arg("--version"))?;
    // Several builds may run at the same time.
    let lock = File::create(source.join(".lock"))?;
    lock.lock()?;
    let installed = source.join("node_modules/.package-lock.json");
    let is_fresh = match (installed.metadata(), source.join("package-lock.json").metadata()) {
        (Ok(installed), Ok(wanted)) => installed.modified()? >= wanted.modified()?,
        _ => false,
    };
    if !is_fresh {
        run(Command::new("npm").args(["ci", "--omit=dev", "--ignore-scripts"]).current_dir(source))?;
    }
    run(Command::new("node").arg("build.js").arg(out).current_dir(source))
}

fn run(command: &mut Command) -> Result<(), Box<dyn Error>> {
    let output = command.output().map_err(|error| format!("{}: {error}", command.get_program().display()))?;
    if output.status.success() {
        return Ok(());
    }
    let text = String::from_utf8_lossy(&output.stderr);
    let line = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    Err(format!("{} failed ({}): {line}", command.get_program().display(), output.status).into())
}

/// The files without their compressed forms.
fn files(folder: &Path) -> Result<Vec<PathBuf>, Box<dyn Error>> {
    let mut found = vec![folder.join("index.html")];
    for entry in fs::read_dir(folder.join("assets"))? {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending != "gz" && ending != "br") {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}
