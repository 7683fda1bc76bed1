//! A terminal in a temporary folder that looks like the repository after a build.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use tempfile::TempDir;
use testkit::workspace_root;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::watched::Watched;

pub(super) struct Shell {
    folder: TempDir,
    /// The commands that run before each other one.
    profile: String,
}

impl Shell {
    /// `ringwood` is the binary of this test, in `target/debug`, in `target/release` and in the `PATH`.
    pub(super) fn new() -> Self {
        let shell = Self { folder: tempfile::tempdir().unwrap(), profile: "PATH=$PWD/target/release:$PATH\n".into() };
        for folder in ["target/debug", "target/release"] {
            fs::create_dir_all(shell.path(folder)).unwrap();
            symlink(binary(), shell.path(folder).join("ringwood")).unwrap();
        }
        for folder in ["deploy", "xtask", "target/tools"] {
            symlink(workspace_root().join(folder), shell.path(folder)).unwrap();
        }
        shell
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn save(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    /// Runs these commands before each later one, so that the variables that they export last.
    pub(super) fn source(&mut self, commands: &str) {
        self.profile += &format!("{commands}\n");
    }

    /// Runs a command that must succeed, and returns its output.
    #[track_caller]
    pub(super) fn run(&self, command: &str) -> String {
        self.try_run(command).unwrap_or_else(|output| panic!("{command} has failed:\n{output}"))
    }

    /// The output of a command, which is an error if it has failed.
    pub(super) fn try_run(&self, command: &str) -> Result<String, String> {
        let run = self.command(&with_recipe(command)).output().unwrap();
        let output = String::from_utf8([run.stdout, run.stderr].concat()).unwrap();
        if run.status.success() { Ok(output) } else { Err(output) }
    }

    /// Starts a server, whose output goes to the file `NAME.log`.
    pub(super) fn start(&self, name: &str, command: &str) -> Server {
        let log = self.path(&format!("{name}.log"));
        let output = File::create(&log).unwrap();
        let command = with_recipe(command);
        let mut command = self.command(&format!("exec {}", command.trim_start_matches("exec ")));
        let child = command.stdout(output.try_clone().unwrap()).stderr(output).spawn().unwrap();
        Server { process: Watched::new(child, &log), log }
    }

    fn command(&self, script: &str) -> Command {
        let mut shell = Command::new("sh");
        shell.arg("-ec").arg(format!("{}{script}", self.profile)).current_dir(self.folder.path()).stdin(Stdio::null());
        shell.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        shell
    }
}

/// Replaces `make TARGET` by the recipe of that target in the Makefile, which leaves out the build of its prerequisites.
fn with_recipe(command: &str) -> String {
    let ["make", target, ..] = command.split_whitespace().collect::<Vec<_>>()[..] else { return command.to_owned() };
    let makefile = fs::read_to_string(workspace_root().join("Makefile")).unwrap();
    let rule = makefile.lines().skip_while(|line| !line.starts_with(&format!("{target}:"))).skip(1);
    let recipe: Vec<&str> = rule.map_while(|line| line.strip_prefix('\t')).collect();
    assert!(!recipe.is_empty(), "the Makefile has no recipe for {target}");
    recipe.join("\n").replace("$$", "$")
}

/// A process that runs in a terminal of its own. It is killed on drop.
pub(super) struct Server {
    process: Watched,
    log: PathBuf,
}

impl Server {
    pub(super) fn wait_for_log(&self, text: &str) {
        let has_text = || fs::read_to_string(&self.log).unwrap().contains(text).then_some(());
        wait_until(&format!("{} has {text:?}", self.log.display()), TIMEOUT, has_text);
    }

    /// Stops it as Ctrl-C does.
    pub(super) fn interrupt(self) {
        assert!(Command::new("kill").args(["-INT", &self.process.id().to_string()]).status().unwrap().success());
        let status = self.process.wait_for_end("the process ends");
        assert!(status.success(), "the process of {} has ended with {status}", self.log.display());
    }
}

/// The commands of a code block of the language `console`, each with the output that the block shows.
pub(super) fn transcript<const N: usize>(block: &str) -> [(&str, &str); N] {
    let steps = block.strip_prefix("$ ").unwrap().split("\n$ ").map(|step| step.split_once('\n').unwrap_or((step, "")));
    steps.collect::<Vec<_>>().try_into().unwrap()
}
