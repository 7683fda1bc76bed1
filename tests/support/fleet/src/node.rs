//! The series of a node that dashboards select by name.

use crate::{Kind, Series};

const MODES: [&str; 8] = ["idle", "iowait", "irq", "nice", "softirq", "steal", "system", "user"];
const BOUNDS: [&str; 12] = ["0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1", "2.5", "5", "10", "+Inf"];

/// The page of a node with two CPUs, three network devices, three file systems and a web server, filled up to `count` series with
/// synthetic ones.
pub fn node_page(count: usize, rng: &mut fastrand::Rng) -> Vec<Series> {
    let mut page = Vec::new();
    let mut add = |name: &str, labels: &[(&'static str, &str)], kind| {
        let labels = labels.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        page.push(Series::of_kind(name.to_owned(), labels, kind, rng));
    };
    for (cpu, mode) in ["0", "1"].into_iter().flat_map(|cpu| MODES.map(|mode| (cpu, mode))) {
        add("node_cpu_seconds_total", &[("cpu", cpu), ("mode", mode)], Kind::Seconds);
    }
    for device in ["eth0", "ifb0", "lo"] {
        add("node_network_receive_bytes_total", &[("device", device)], Kind::Counter);
    }
    for (device, fstype, path) in [("/dev/vda1", "ext4", "/"), ("/dev/vdb", "xfs", "/data"), ("tmpfs", "tmpfs", "/run")]
    {
        add(
            "node_filesystem_avail_bytes",
            &[("device", device), ("fstype", fstype), ("mountpoint", path)],
            Kind::Bytes,
        );
    }
    add("node_load1", &[], Kind::Fraction);
    add("node_memory_MemAvailable_bytes", &[], Kind::Bytes);
    add("node_memory_MemTotal_bytes", &[], Kind::Constant);
    for handler in ["/api/v1/orders", "/api/v1/users"] {
        for (place, bound) in (1..).zip(BOUNDS) {
            add("http_request_duration_seconds_bucket", &[("handler", handler), ("le", bound)], Kind::Bucket(place));
        }
    }
    // With the help texts, 500 series are as large as a real page: 57 KB.
    page.extend((0..count.saturating_sub(page.len())).map(|at| {
        let mut series = Series { name: format!("node_synthetic_{:03}_total", at / 2), ..Series::new(at, rng) };
        series.labels.truncate(1);
        series
    }));
    page
}
