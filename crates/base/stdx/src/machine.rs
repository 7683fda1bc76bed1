//! The memory and the processors that this process may use, by its control group or else by the machine.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// What Linux tells this process about its limits. On other systems nothing is known.
#[derive(Clone, Debug)]
pub struct Machine {
    /// The folder that has `proc` and `sys`.
    root: PathBuf,
}

impl Default for Machine {
    fn default() -> Self {
        Self { root: "/".into() }
    }
}

impl Machine {
    /// The memory that the process may use: the lowest limit of its control groups, and at most that of the machine.
    pub fn memory_bytes(&self) -> Option<u64> {
        let files = ["memory.max", "memory.high", "memory.limit_in_bytes"];
        let limits = self.groups("memory").into_iter().flat_map(|group| files.map(|file| number(&group.join(file), 0)));
        limits.flatten().chain(self.kib_field("proc/meminfo", "MemTotal:")).min()
    }

    /// The resident memory of the process that the kernel can't drop.
    pub fn anonymous_bytes(&self) -> Option<u64> {
        self.kib_field("proc/self/status", "RssAnon:")
    }

    /// The CPU time that its control groups allow, in processors; `None` without a quota.
    pub fn cpu_quota(&self) -> Option<f64> {
        let quota_of = |group: PathBuf| {
            let read =
                |place, v1_file| number(&group.join("cpu.max"), place).or_else(|| number(&group.join(v1_file), 0));
            Some(read(0, "cpu.cfs_quota_us")? as f64 / read(1, "cpu.cfs_period_us")?.max(1) as f64)
        };
        self.groups("cpu").into_iter().filter_map(quota_of).min_by(f64::total_cmp)
    }

    /// The folders of the groups of the process and of their ancestors, in both versions of cgroups. In a container, the folder of its
    /// own group is often mounted as the root.
    fn groups(&self, controller: &str) -> Vec<PathBuf> {
        let mut folders = Vec::new();
        for line in read_to_string(self.root.join("proc/self/cgroup")).unwrap_or_default().lines() {
            let [_, controllers, path] = line.splitn(3, ':').collect::<Vec<_>>()[..] else { continue };
            let mount = match controllers {
                "" => self.root.join("sys/fs/cgroup"),
                _ if controllers.split(',').any(|it| it == controller) => {
                    self.root.join("sys/fs/cgroup").join(controller)
                }
                _ => continue,
            };
            folders.extend(Path::new(path.trim_start_matches('/')).ancestors().map(|group| mount.join(group)));
        }
        folders
    }

    /// The bytes of a line such as `MemTotal: 1024 kB`.
    fn kib_field(&self, file: &str, name: &str) -> Option<u64> {
        let text = read_to_string(self.root.join(file)).ok()?;
        let kib = text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?;
        kib.parse::<u64>().ok()?.checked_mul(1024)
    }
}

/// The text of a file of the kernel. These report no size, so [`std::fs::read_to_string`] would need up to ten system calls.
fn read_to_string(file: impl AsRef<Path>) -> io::Result<String> {
    let mut text = String::with_capacity(4 << 10);
    File::open(file)?.take(u64::MAX).read_to_string(&mut text)?;
    Ok(text)
}

/// A word of a file as a number. `max` and `-1`, which mean that there is no limit, are none.
fn number(file: &Path, place: usize) -> Option<u64> {
    read_to_string(file).ok()?.split_whitespace().nth(place)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits(cgroup: &str, files: &[(&str, &str)]) -> (Option<u64>, Option<f64>) {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            std::fs::create_dir_all(root.path().join(path).parent().unwrap()).unwrap();
            std::fs::write(root.path().join(path), text).unwrap();
        };
        write("proc/self/cgroup", cgroup);
        write("proc/meminfo", "MemTotal:  1000 kB\nMemFree: 1 kB\n");
        files.iter().for_each(|(path, text)| write(&format!("sys/fs/cgroup/{path}"), text));
        let machine = Machine { root: root.path().to_owned() };
        (machine.memory_bytes(), machine.cpu_quota())
    }

    #[test]
    fn the_lowest_limit_of_a_group_or_an_ancestor_counts() {
        let unlimited = [("pod/app/memory.max", "max\n"), ("pod/app/cpu.max", "max 100000\n")];
        assert_eq!(limits("0::/pod/app\n", &unlimited), (Some(1_024_000), None));
        let of_pod = [("pod/memory.max", "5000\n"), ("pod/cpu.max", "50000 100000\n")];
        assert_eq!(limits("0::/pod/app\n", &[unlimited, of_pod].concat()), (Some(5000), Some(0.5)));
        assert_eq!(limits("0::/\n", &[("memory.max", "7000")]), (Some(7000), None));
    }

    #[test]
    fn a_container_with_version_1_has_its_group_at_the_root() {
        let files = [
            ("memory/memory.limit_in_bytes", "9000"),
            ("cpu/cpu.cfs_quota_us", "200"),
            ("cpu/cpu.cfs_period_us", "100"),
        ];
        assert_eq!(limits("4:memory:/docker/a\n3:cpu,cpuacct:/docker/a\n", &files), (Some(9000), Some(2.0)));
    }
}
