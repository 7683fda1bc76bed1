# Alerts about machines. Their tests are in tests/e2e/chart/scenes/nodes.yml.
groups:
  - name: nodeExporterAlerting
    rules:
      - alert: NodeFilesystemSpaceFillingUp
        expr: |
          last_over_time(node_filesystem_avail_bytes{job="node-exporter", fstype!=""}[5m])
            /
          last_over_time(node_filesystem_size_bytes{job="node-exporter", fstype!=""}[5m]) < 0.15
            and
          predict_linear(node_filesystem_avail_bytes{job="node-exporter", fstype!=""}[6h], 24 * 3600) < 0
            unless
          last_over_time(node_filesystem_readonly{job="node-exporter", fstype!=""}[5m]) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A file system is running out of space.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.mountpoint }} ({{ $labels.device }}) on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its space left."
          runbook: docs/kubernetes-runbooks/nodes.md#nodefilesystemspacefillingup
      - alert: NodeFilesystemSpaceFillingUp
        expr: |
          last_over_time(node_filesystem_avail_bytes{job="node-exporter", fstype!=""}[5m])
            /
          last_over_time(node_filesystem_size_bytes{job="node-exporter", fstype!=""}[5m]) < 0.1
            and
          predict_linear(node_filesystem_avail_bytes{job="node-exporter", fstype!=""}[6h], 4 * 3600) < 0
            unless
          last_over_time(node_filesystem_readonly{job="node-exporter", fstype!=""}[5m]) == 1
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: A file system is running out of space.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.mountpoint }} ({{ $labels.device }}) on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its space left."
          runbook: docs/kubernetes-runbooks/nodes.md#nodefilesystemspacefillingup
      - alert: NodeFilesystemAlmostOutOfSpace
        expr: |
          last_over_time(node_filesystem_avail_bytes{job="node-exporter", fstype!=""}[5m])
            /
          last_over_time(node_filesystem_size_bytes{job="node-exporter", fstype!=""}[5m]) < 0.05
            unless
          last_over_time(node_filesystem_readonly{job="node-exporter", fstype!=""}[5m]) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A file system has almost no space left.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.mountpoint }} ({{ $labels.device }}) on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its space left."
          runbook: docs/kubernetes-runbooks/nodes.md#nodefilesystemalmostoutofspace
      - alert: NodeFilesystemAlmostOutOfSpace
        expr: |
          last_over_time(node_filesystem_avail_bytes{job="node-exporter", fstype!=""}[5m])
            /
          last_over_time(node_filesystem_size_bytes{job="node-exporter", fstype!=""}[5m]) < 0.03
            unless
          last_over_time(node_filesystem_readonly{job="node-exporter", fstype!=""}[5m]) == 1
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: A file system has almost no space left.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.mountpoint }} ({{ $labels.device }}) on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its space left."
          runbook: docs/kubernetes-runbooks/nodes.md#nodefilesystemalmostoutofspace
      - alert: NodeFilesystemFilesFillingUp
        expr: |
          last_over_time(node_filesystem_files_free{job="node-exporter", fstype!=""}[5m])
            /
          last_over_time(node_filesystem_files{job="node-exporter", fstype!=""}[5m]) < 0.4
            and
          predict_linear(node_filesystem_files_free{job="node-exporter", fstype!=""}[6h], 24 * 3600) < 0
            unless
          last_over_time(node_filesystem_readonly{job="node-exporter", fstype!=""}[5m]) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A file system is running out of inodes.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.mountpoint }} ({{ $labels.device }}) on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its inodes left."
          runbook: docs/kubernetes-runbooks/nodes.md#nodefilesystemfilesfillingup
      - alert: NodeFilesystemFilesFillingUp
        expr: |
          last_over_time(node_filesystem_files_free{job="node-exporter", fstype!=""}[5m])
            /
          last_over_time(node_filesystem_files{job="node-exporter", fstype!=""}[5m]) < 0.2
            and
          predict_linear(node_filesystem_files_free{job="node-exporter", fstype!=""}[6h], 4 * 3600) < 0
            unless
          last_over_time(node_filesystem_readonly{job="node-exporter", fstype!=""}[5m]) == 1
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: A file system is running out of inodes.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.mountpoint }} ({{ $labels.device }}) on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its inodes left."
          runbook: docs/kubernetes-runbooks/nodes.md#nodefilesystemfilesfillingup
      - alert: NodeFilesystemAlmostOutOfFiles
        expr: |
          last_over_time(node_filesystem_files_free{job="node-exporter", fstype!=""}[5m])
            /
          last_over_time(node_filesystem_files{job="node-exporter", fstype!=""}[5m]) < 0.05
            unless
          last_over_time(node_filesystem_readonly{job="node-exporter", fstype!=""}[5m]) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A file system has almost no inodes left.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.mountpoint }} ({{ $labels.device }}) on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its inodes left."
          runbook: docs/kubernetes-runbooks/nodes.md#nodefilesystemalmostoutoffiles
      - alert: NodeFilesystemAlmostOutOfFiles
        expr: |
          last_over_time(node_filesystem_files_free{job="node-exporter", fstype!=""}[5m])
            /
          last_over_time(node_filesystem_files{job="node-exporter", fstype!=""}[5m]) < 0.03
            unless
          last_over_time(node_filesystem_readonly{job="node-exporter", fstype!=""}[5m]) == 1
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: A file system has almost no inodes left.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.mountpoint }} ({{ $labels.device }}) on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its inodes left."
          runbook: docs/kubernetes-runbooks/nodes.md#nodefilesystemalmostoutoffiles
      - alert: NodeNetworkReceiveErrs
        expr: |
          rate(node_network_receive_errs_total{job="node-exporter"}[5m])
            /
          rate(node_network_receive_packets_total{job="node-exporter"}[5m])
            > 0.01
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A network interface has errors in received packets.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.device }} on {{ $labels.instance }} has errors in {{ $value | humanizePercentage }} of the received packets."
          runbook: docs/kubernetes-runbooks/nodes.md#nodenetworkreceiveerrs
      - alert: NodeNetworkTransmitErrs
        expr: |
          rate(node_network_transmit_errs_total{job="node-exporter"}[5m])
            /
          rate(node_network_transmit_packets_total{job="node-exporter"}[5m])
            > 0.01
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A network interface has errors in sent packets.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.device }} on {{ $labels.instance }} has errors in {{ $value | humanizePercentage }} of the sent packets."
          runbook: docs/kubernetes-runbooks/nodes.md#nodenetworktransmiterrs
      - alert: NodeHighNumberConntrackEntriesUsed
        expr: |
          last_over_time(node_nf_conntrack_entries{job="node-exporter"}[5m])
            /
          (last_over_time(node_nf_conntrack_entries_limit{job="node-exporter"}[5m]) > 0) > 0.75
        labels: {severity: warning}
        annotations:
          summary: The connection tracking table is filling up.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its conntrack entries."
          runbook: docs/kubernetes-runbooks/nodes.md#nodehighnumberconntrackentriesused
      - alert: NodeTextFileCollectorScrapeError
        expr: last_over_time(node_textfile_scrape_error{job="node-exporter"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: node-exporter cannot read a text file.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The metrics of a text file on {{ $labels.instance }} are missing."
          runbook: docs/kubernetes-runbooks/nodes.md#nodetextfilecollectorscrapeerror
      - alert: NodeClockSkewDetected
        expr: |
          abs(last_over_time(node_timex_offset_seconds{job="node-exporter"}[5m])) > 0.05
            unless
          last_over_time(node_timex_offset_seconds{job="node-exporter"}[5m]) * delta(node_timex_offset_seconds{job="node-exporter"}[5m]) < 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A clock is wrong, and is not being corrected.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/nodes.md#nodeclockskewdetected
      - alert: NodeClockNotSynchronising
        expr: |
          last_over_time(node_timex_maxerror_seconds{job="node-exporter"}[5m]) >= 16
            unless
          min_over_time(node_timex_sync_status{job="node-exporter"}[5m]) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A clock has no time source.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The clock of {{ $labels.instance }} is not synchronized."
          runbook: docs/kubernetes-runbooks/nodes.md#nodeclocknotsynchronising
      - alert: NodeRAIDDegraded
        expr: |
          last_over_time(node_md_disks_required{job="node-exporter"}[5m])
            -
          sum without (state) (last_over_time(node_md_disks{job="node-exporter", state="active"}[5m])) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: A RAID array lacks disks.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.device }} on {{ $labels.instance }} lacks {{ $value | humanize }} active disks."
          runbook: docs/kubernetes-runbooks/nodes.md#noderaiddegraded
      - alert: NodeRAIDDiskFailure
        expr: last_over_time(node_md_disks{job="node-exporter", state="failed"}[5m]) >= 1
        labels: {severity: warning}
        annotations:
          summary: A disk of a RAID array has failed.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.device }} on {{ $labels.instance }} has {{ $value | humanize }} failed disks."
          runbook: docs/kubernetes-runbooks/nodes.md#noderaiddiskfailure
      - alert: NodeFileDescriptorLimit
        expr: |
          last_over_time(node_filefd_allocated{job="node-exporter"}[5m])
            /
          last_over_time(node_filefd_maximum{job="node-exporter"}[5m]) > 0.7
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A machine is running out of file descriptors.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the kernel's file descriptors."
          runbook: docs/kubernetes-runbooks/nodes.md#nodefiledescriptorlimit
      - alert: NodeFileDescriptorLimit
        expr: |
          last_over_time(node_filefd_allocated{job="node-exporter"}[5m])
            /
          last_over_time(node_filefd_maximum{job="node-exporter"}[5m]) > 0.9
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: A machine is running out of file descriptors.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the kernel's file descriptors."
          runbook: docs/kubernetes-runbooks/nodes.md#nodefiledescriptorlimit
      # A failed scrape lowers both rates alike.
      - alert: NodeCPUHighUsage
        expr: |
          sum without (cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait"}[5m]))
            /
          sum without (cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter"}[5m]))
            > 0.9
        for: 15m
        labels: {severity: info}
        annotations:
          summary: The CPUs of a machine are over 90 % busy.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its CPU time."
          runbook: docs/kubernetes-runbooks/nodes.md#nodecpuhighusage
      - alert: NodeSystemSaturation
        expr: |
          last_over_time(node_load1{job="node-exporter"}[5m])
            >
          2 * count without (cpu, mode) (last_over_time(node_cpu_seconds_total{job="node-exporter", mode="idle"}[5m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The load of a machine is over twice its CPUs.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} has a load of {{ $value | humanize }}."
          runbook: docs/kubernetes-runbooks/nodes.md#nodesystemsaturation
      - alert: NodeMemoryMajorPagesFaults
        expr: rate(node_vmstat_pgmajfault{job="node-exporter"}[5m]) > 500
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A machine keeps reading memory pages from disk.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} has {{ $value | humanize }} major page faults a second."
          runbook: docs/kubernetes-runbooks/nodes.md#nodememorymajorpagesfaults
      - alert: NodeMemoryHighUtilization
        expr: |
          last_over_time(node_memory_MemAvailable_bytes{job="node-exporter"}[5m])
            /
          last_over_time(node_memory_MemTotal_bytes{job="node-exporter"}[5m]) < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A machine uses over 90 % of its memory.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} has {{ $value | humanizePercentage }} of its memory available."
          runbook: docs/kubernetes-runbooks/nodes.md#nodememoryhighutilization
      - alert: NodeDiskIOSaturation
        expr: rate(node_disk_io_time_weighted_seconds_total{job="node-exporter", device!~"(loop|ram|zram|sr|fd)[0-9]+"}[5m]) > 10
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A disk has a long queue.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.device }} on {{ $labels.instance }} has {{ $value | humanize }} pending requests on average."
          runbook: docs/kubernetes-runbooks/nodes.md#nodediskiosaturation
      # The last value would do for a failed scrape, but a unit may fail as its machine shuts down.
      - alert: NodeSystemdServiceFailed
        expr: |
          node_systemd_unit_state{job="node-exporter", state="failed"} > 0
            or
          min_over_time(node_systemd_unit_state{job="node-exporter", state="failed"}[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A systemd unit has failed.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.name }} on {{ $labels.instance }} has failed."
          runbook: docs/kubernetes-runbooks/nodes.md#nodesystemdservicefailed
      - alert: NodeSystemdServiceCrashlooping
        expr: increase(node_systemd_service_restart_total{job="node-exporter"}[5m]) > 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A systemd service keeps restarting.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.name }} on {{ $labels.instance }} restarted {{ $value | humanize }} times in five minutes."
          runbook: docs/kubernetes-runbooks/nodes.md#nodesystemdservicecrashlooping
      - alert: NodeBondingDegraded
        expr: last_over_time(node_bonding_active{job="node-exporter"}[5m]) < last_over_time(node_bonding_slaves{job="node-exporter"}[5m])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A bonded interface has lost a link.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.master }} on {{ $labels.instance }} has only {{ $value | humanize }} active links."
          runbook: docs/kubernetes-runbooks/nodes.md#nodebondingdegraded

  - name: network
    rules:
      # Five minutes have enough samples for three changes, also with one scrape a minute.
      - alert: NodeNetworkInterfaceFlapping
        expr: changes(node_network_up{job="node-exporter", device!~"(veth|cali|lxc).+"}[5m]) > 2
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A network interface keeps going down and up.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.device }} on {{ $labels.instance }} changed its state {{ $value | humanize }} times in five minutes."
          runbook: docs/kubernetes-runbooks/nodes.md#nodenetworkinterfaceflapping
