package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"
)

// ReportUsage makes the kubelets report that each node uses 500m and 1Gi, and each container 50m and 32Mi. They also report
// constant traffic, and volumes that fill.
func (c *Cluster) ReportUsage() { c.hasUsage.Store(true) }

// UseDNS asks CoreDNS for the address of a Service every second, as workloads do.
func (c *Cluster) UseDNS() {
	resolver := net.Resolver{PreferGo: true, Dial: func(_ context.Context, network, _ string) (net.Conn, error) {
		return net.Dial(network, c.dnsAddress()+":53")
	}}
	c.every(time.Second, func() error {
		_, err := resolver.LookupHost(c.ctx, "kubernetes.default.svc.cluster.local.")
		return err
	})
}

func (c *Cluster) writeUsage(w io.Writer, node string) {
	// Like cAdvisor's, the samples have the time of their measurement.
	at := time.Now().UnixMilli()
	count := func(labels string, rate float64, names ...string) {
		for _, name := range names {
			fmt.Fprintf(w, "container_%s_total{%s} %f %d\n", name, labels, rate*float64(at)/1000, at)
		}
	}
	write := func(labels string, cores float64, bytes int) {
		count(labels, cores, "cpu_usage_seconds")
		fmt.Fprintf(w, "container_memory_working_set_bytes{%s} %d %d\n", labels, bytes, at)
	}
	write(`id="/"`, 0.5, 1<<30)
	for _, pod := range c.Pods() {
		if pod.Spec.NodeName != node {
			continue
		}
		labels := fmt.Sprintf("id=%q,namespace=%q,pod=%q", "/kubepods/"+pod.UID, pod.Namespace, pod.Name)
		write(labels, 0.05, 32<<20)
		for _, way := range []string{"network_receive", "network_transmit"} {
			count(labels+`,interface="eth0"`, 1000, way+"_bytes")
			count(labels+`,interface="eth0"`, 1, way+"_errors", way+"_packets_dropped")
		}
		labels += fmt.Sprintf(",container=%q,image=%q", pod.Spec.Containers[0].Name, pod.Spec.Containers[0].Image)
		write(labels, 0.05, 32<<20)
		count(labels, 10, "cpu_cfs_periods")
		count(labels, 1, "cpu_cfs_throttled_periods")
		count(labels+`,device="/dev/vda"`, 1000, "fs_reads_bytes", "fs_writes_bytes")
	}
}

func (c *Cluster) writeVolumes(w io.Writer) {
	const capacity = 10 << 30
	used := time.Now().Unix()
	stats := map[string]int64{
		"capacity_bytes": capacity, "used_bytes": used, "available_bytes": capacity - used, "inodes": 1000, "inodes_used": 10,
	}
	for _, claim := range c.claims.all() {
		for name, value := range stats {
			fmt.Fprintf(w, "kubelet_volume_stats_%s{namespace=%q,persistentvolumeclaim=%q} %d\n", name, claim.Namespace, claim.Name, value)
		}
	}
}
