# tests/e2e/chart/scenes.rs describes the format.

- alert: NodeFilesystemSpaceFillingUp
  minutes: 66
  labels: {job: node-exporter, instance: a, device: sda, fstype: ext4, mountpoint: "/"}
  series:
    - 'node_filesystem_size_bytes 10000'
    - 'node_filesystem_readonly 0'
    - 'node_filesystem_avail_bytes 900 | 900-5x70'
  fires:
    - {severity: warning}
    - {severity: critical}

- alert: NodeFilesystemAlmostOutOfSpace
  minutes: 36
  labels: {job: node-exporter, instance: a, device: sda, fstype: ext4, mountpoint: "/"}
  series:
    - 'node_filesystem_size_bytes 10000'
    - 'node_filesystem_readonly 1 | 0'
    - 'node_filesystem_avail_bytes 200'
  fires:
    - {severity: warning}
    - {severity: critical}

- alert: NodeFilesystemFilesFillingUp
  minutes: 66
  labels: {job: node-exporter, instance: a, device: sda, fstype: ext4, mountpoint: "/"}
  series:
    - 'node_filesystem_files 10000'
    - 'node_filesystem_readonly 0'
    - 'node_filesystem_files_free 900 | 900-5x70'
  fires:
    - {severity: warning}
    - {severity: critical}

- alert: NodeFilesystemAlmostOutOfFiles
  minutes: 66
  labels: {job: node-exporter, instance: a, device: sda, fstype: ext4, mountpoint: "/"}
  series:
    - 'node_filesystem_files 10000'
    - 'node_filesystem_readonly 1 | 0'
    - 'node_filesystem_files_free 200'
  fires:
    - {severity: warning}
    - {severity: critical}

- alert: NodeNetworkReceiveErrs
  minutes: 66
  labels: {job: node-exporter, instance: a, device: eth0}
  series:
    - 'node_network_receive_packets_total +1000'
    - 'node_network_receive_errs_total +5 | +20'
  fires: [{severity: warning}]

- alert: NodeNetworkTransmitErrs
  minutes: 66
  labels: {job: node-exporter, instance: a, device: eth0}
  series:
    - 'node_network_transmit_packets_total +1000'
    - 'node_network_transmit_errs_total +5 | +20'
  fires: [{severity: warning}]

- alert: NodeHighNumberConntrackEntriesUsed
  minutes: 6
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_nf_conntrack_entries 75 | 76'
    - 'node_nf_conntrack_entries_limit 100'
  fires: [{severity: warning}]

- alert: NodeTextFileCollectorScrapeError
  minutes: 6
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_textfile_scrape_error 0 | 1'
  fires: [{severity: warning}]

- alert: NodeClockSkewDetected
  minutes: 16
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_timex_offset_seconds -1+0.01x20 | -0.06'
  fires: [{severity: warning}]

- alert: NodeClockNotSynchronising
  minutes: 16
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_timex_maxerror_seconds 16'
    - 'node_timex_sync_status 1 | 0'
  fires: [{severity: warning}]

- alert: NodeRAIDDegraded
  minutes: 21
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_md_disks_required{device="md0"} 2'
    - 'node_md_disks{device="md0", state="active"} 2 | 1'
  fires: [{severity: critical, device: md0}]

- alert: NodeRAIDDiskFailure
  minutes: 6
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_md_disks{device="md0", state="failed"} 0 | 1'
  fires: [{severity: warning, device: md0, state: failed}]

- alert: NodeFileDescriptorLimit
  minutes: 21
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_filefd_allocated 70 | 91'
    - 'node_filefd_maximum 100'
  fires:
    - {severity: warning}
    - {severity: critical}

- alert: NodeCPUHighUsage
  minutes: 21
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_cpu_seconds_total{cpu="0", mode="idle"} +10 | +3'
    - 'node_cpu_seconds_total{cpu="0", mode="user"} +50 | +57'
  fires: [{severity: info}]

- alert: NodeSystemSaturation
  minutes: 21
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_load1 4 | 5'
    - 'node_cpu_seconds_total{cpu="0", mode="idle"} +1'
    - 'node_cpu_seconds_total{cpu="1", mode="idle"} +1'
  fires: [{severity: warning}]

- alert: NodeMemoryMajorPagesFaults
  minutes: 21
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_vmstat_pgmajfault +24000 | +48000'
  fires: [{severity: warning}]

- alert: NodeMemoryHighUtilization
  minutes: 21
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_memory_MemAvailable_bytes 11 | 9'
    - 'node_memory_MemTotal_bytes 100'
  fires: [{severity: warning}]

- alert: NodeDiskIOSaturation
  minutes: 36
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_disk_io_time_weighted_seconds_total{device="sda"} +540 | +900'
  fires: [{severity: warning, device: sda}]

- alert: NodeSystemdServiceFailed
  minutes: 11
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_systemd_unit_state{name="cron", state="failed"} 0 | 1'
  fires: [{severity: warning, name: cron, state: failed}]

- alert: NodeSystemdServiceCrashlooping
  minutes: 21
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_systemd_service_restart_total{name="cron"} 7 | +1'
  fires: [{severity: warning, name: cron}]

- alert: NodeBondingDegraded
  minutes: 11
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_bonding_slaves{master="bond0"} 2'
    - 'node_bonding_active{master="bond0"} 2 | 1'
  fires: [{severity: warning, master: bond0}]

- alert: NodeNetworkInterfaceFlapping
  minutes: 8
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_network_up{device="eth0"} 1x4 0 1x4 | 1 0 1 0 1 0 1 0 1'
  fires: [{severity: warning, device: eth0}]
