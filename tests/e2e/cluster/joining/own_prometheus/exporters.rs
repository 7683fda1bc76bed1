//! The exporters of small Kubernetes clusters. Their samples have timestamps, so that all who scrape them store the same ones.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, OnceLock};

/// The page and the job of each target of a site.
pub(super) const JOBS: [(&str, &str); 6] = [
    ("state", "kube-state-metrics"),
    ("second-state", "kube-state-metrics"),
    ("node", "node-exporter"),
    ("kubelet", "kubelet"),
    ("cadvisor", "kubelet"),
    ("apiserver", "apiserver"),
];

pub(super) fn now_ms() -> i64 {
    stdx::Clock::system().wall_ms()
}

/// The time of the rules.
#[derive(Clone, Copy)]
pub(super) struct Time {
    pub(super) speed: i64,
    start_ms: i64,
}

impl Time {
    pub(super) fn minute_ms(self) -> i64 {
        60_000 / self.speed
    }

    pub(super) fn at(self, minute: i64) -> i64 {
        self.start_ms + minute * self.minute_ms()
    }
}

/// Serves `/SITE/PAGE` until the process exits. Pages are empty until [`Self::begin`].
pub(super) struct Exporters {
    pub(super) port: u16,
    speed: i64,
    time: Arc<OnceLock<Time>>,
}

impl Exporters {
    pub(super) fn start(speed: i64) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let exporters = Self { port: listener.local_addr().unwrap().port(), speed, time: Arc::default() };
        let time = exporters.time.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let time = time.get().copied();
                // The client may close the connection.
                std::thread::spawn(move || drop(serve(stream, time)));
            }
        });
        exporters
    }

    /// The time if it began now.
    pub(super) fn time(&self) -> Time {
        Time { speed: self.speed, start_ms: now_ms() }
    }

    pub(super) fn begin(&self) -> Time {
        *self.time.get_or_init(|| self.time())
    }
}

fn serve(mut stream: TcpStream, time: Option<Time>) -> std::io::Result<()> {
    let mut lines = BufReader::new(stream.try_clone()?).lines();
    let request = lines.next().transpose()?.unwrap_or_default();
    while lines.next().transpose()?.is_some_and(|line| !line.is_empty()) {}
    let path: Vec<&str> = request.split([' ', '/']).collect();
    let (status, text) = match (time, &path[..]) {
        (Some(time), [_, _, site, page, ..]) => {
            let minute = (now_ms() - time.start_ms) / time.minute_ms();
            let line = |(series, value): (String, f64)| {
                format!("{} {value} {}\n", series.replace('\'', "\""), time.at(minute))
            };
            match Page::of(site, page, minute) {
                Some(page) => (200, page.series.into_iter().map(line).collect()),
                None => (503, String::new()),
            }
        }
        _ => (200, String::new()),
    };
    let head = "Content-Type: text/plain; version=0.0.4\r\nConnection: close\r\nContent-Length:";
    write!(stream, "HTTP/1.1 {status} Status\r\n{head} {}\r\n\r\n{text}", text.len())
}

/// The series of a target in one minute. Most events begin or end during the outage.
struct Page {
    minute: i64,
    /// Gives each site other values.
    size: f64,
    series: Vec<(String, f64)>,
}

impl Page {
    /// `None` if the scrape fails.
    fn of(site: &str, name: &str, minute: i64) -> Option<Self> {
        let mut page = Self { minute, size: site.len() as f64, series: Vec::new() };
        match name {
            "state" => page.objects(),
            "second-state" if site == "twice" && page.during(7, 16) => page.objects(),
            "node" => page.node(),
            "kubelet" if page.during(13, 16) => return None,
            "kubelet" => page.kubelet(),
            "cadvisor" => page.containers(),
            "apiserver" => page.apiserver(),
            _ => {}
        }
        Some(page)
    }

    fn during(&self, from: i64, until: i64) -> bool {
        (from..until).contains(&self.minute)
    }

    fn gauge(&mut self, series: &str, value: f64) {
        self.series.push((series.to_owned(), value));
    }

    fn flag(&mut self, series: &str, is_set: bool) {
        self.gauge(series, f64::from(u8::from(is_set)));
    }

    /// It grows faster and faster, so that a rate over too few samples has another value.
    fn counter(&mut self, series: &str, per_minute: f64) {
        let minute = self.minute as f64;
        self.gauge(series, per_minute * self.size * (100.0 + minute + minute * minute / 64.0));
    }

    /// The name of each pod, and whether it runs. One is replaced during the outage, and one never starts.
    fn pods(&self) -> Vec<(&'static str, bool)> {
        let pods = [("loop", true), (if self.minute < 14 { "web-1" } else { "web-2" }, true), ("stuck", false)];
        pods.into_iter().filter(|(pod, _)| *pod != "stuck" || self.minute >= 13).collect()
    }

    fn objects(&mut self) {
        for (pod, is_running) in self.pods() {
            let of = format!("namespace='shop',pod='{pod}',uid='{pod}'");
            self.gauge(&format!("kube_pod_info{{{of},node='n'}}"), 1.0);
            self.gauge(&format!("kube_pod_owner{{{of},owner_kind='StatefulSet',owner_name='web'}}"), 1.0);
            self.flag(&format!("kube_pod_status_phase{{{of},phase='Running'}}"), is_running);
            self.flag(&format!("kube_pod_status_phase{{{of},phase='Pending'}}"), !is_running);
            self.flag(&format!("kube_pod_status_ready{{{of},condition='true'}}"), is_running);
            for kind in ["requests", "limits"] {
                for resource in ["cpu", "memory"] {
                    let series = format!(
                        "kube_pod_container_resource_{kind}{{{of},container='c',node='n',resource='{resource}'}}"
                    );
                    self.gauge(&series, self.size);
                }
            }
        }
        let reason = "namespace='shop',pod='loop',uid='loop',container='c',reason='CrashLoopBackOff'";
        // This alert fires in minute 18, three minutes after the last alert of the node's group has ended. A third group counts
        // the alerts, and may read each of the two groups a tick late. If one alert began while another ended, the count
        // could then have a value that the other system never has.
        self.flag(&format!("kube_pod_container_status_waiting_reason{{{reason}}}"), self.minute >= 3);
        self.flag("kube_node_status_condition{node='n',condition='Ready',status='true'}", !self.during(8, 15));
        self.gauge("kube_node_status_allocatable{node='n',resource='cpu'}", 2.5 * self.size);
        self.gauge("kube_node_status_allocatable{node='n',resource='memory'}", 100.0);
    }

    fn node(&mut self) {
        for (mode, per_minute) in [("idle", 0.3), ("user", 0.05)] {
            self.counter(&format!("node_cpu_seconds_total{{cpu='0',mode='{mode}',node='n'}}"), per_minute);
        }
        for name in ["receive_bytes", "transmit_bytes", "receive_drop", "transmit_drop"] {
            self.counter(&format!("node_network_{name}_total{{device='eth0'}}"), 1000.0);
        }
        self.counter("node_disk_io_time_seconds_total{device='sda'}", 0.1);
        self.counter("node_disk_io_time_weighted_seconds_total{device='sda'}", 0.1);
        self.counter("node_vmstat_pgmajfault", 1.0);
        self.gauge("node_load1", 0.01 * self.minute as f64);
        self.gauge("node_memory_MemTotal_bytes", 1000.0);
        self.gauge("node_memory_MemAvailable_bytes", 900.0 - self.minute as f64);
        for (unit, from, until) in [("always", 0, 99), ("ends", 0, 14), ("begins", 13, 99)] {
            self.flag(&format!("node_systemd_unit_state{{name='{unit}',state='failed'}}"), self.during(from, until));
        }
        for (device, from, until) in [("always", 0, 99), ("within", 13, 15)] {
            self.flag(&format!("node_md_disks{{device='{device}',state='failed'}}"), self.during(from, until));
        }
    }

    fn kubelet(&mut self) {
        for (bound, per_minute) in [("0.1", 8.0), ("1.0", 10.0), ("+Inf", 10.0)] {
            self.counter(&format!("kubelet_pleg_relist_duration_seconds_bucket{{node='n',le='{bound}'}}"), per_minute);
        }
        self.gauge("kubelet_certificate_manager_client_ttl_seconds{node='n'}", 500_000.0);
    }

    fn containers(&mut self) {
        for (pod, _) in self.pods().into_iter().filter(|(_, is_running)| *is_running) {
            let of = format!("{{namespace='shop',pod='{pod}',container='c',node='n'}}");
            self.counter(&format!("container_cpu_usage_seconds_total{of}"), 0.1);
            for kind in ["working_set_bytes", "rss", "cache", "swap"] {
                self.gauge(&format!("container_memory_{kind}{of}"), self.size * (100 + self.minute) as f64);
            }
        }
    }

    fn apiserver(&mut self) {
        for verb in ["GET", "PUT"] {
            self.counter(&format!("apiserver_request_total{{verb='{verb}',resource='pods',code='200'}}"), 100.0);
            let errors = 400.0 * self.size * (self.minute.clamp(14, 23) - 14) as f64;
            self.gauge(&format!("apiserver_request_total{{verb='{verb}',resource='pods',code='500'}}"), errors);
            for (bound, per_minute) in [("1.0", 99.9), ("+Inf", 100.0)] {
                let labels = format!("verb='{verb}',resource='pods',scope='resource',le='{bound}'");
                self.counter(&format!("apiserver_request_sli_duration_seconds_bucket{{{labels}}}"), per_minute);
            }
        }
    }
}
