package containers

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringwood/tests/e2e/kubernetes/cluster"
)

// TestKubelet installs the preset small on a real kubelet with containerd. The control plane runs on the host.
func TestKubelet(t *testing.T) {
	const processes = 3
	g := startGuest(t, coreWithOwnClock)
	defer g.holdIfFailed(t)
	c := cluster.Start(t, filepath.Join(g.logs, "control-plane"))
	node := c.ExpectRealNode(t, "guest", guestAddress, "coredns:stand-in")
	// Otherwise the certificate of the API server would not be valid yet.
	g.do(t, fmt.Sprint("date --set=@", time.Now().Unix()))
	g.do(t, "cat >/etc/kubeconfig <<'END'\n"+node.Kubeconfig+"END")
	g.do(t, "/inputs/start-node "+node.PodNetwork+" "+node.DNSAddress)
	defer g.save(t, "node.log", "tail -n +1 /var/log/containerd.log /var/log/kube*.log")
	defer g.save(t, "pods.log", "find /var/log/pods -type f -exec tail -v -n +1 {} +")
	c.Do(t, "kubectl", "rollout", "status", "--namespace=kube-system", "deployment/coredns", "--timeout=6m")

	chart := filepath.Join(checkout, "deploy/helm/ringwood")
	c.Do(t, "kubectl", "create", "namespace", "monitoring")
	c.Do(t, "kubectl", "apply", "--filename", absolute("testdata/volumes.yaml"))
	defer func() { t.Log(c.Do(t, "kubectl", "events", "--types=Warning")) }()
	c.Do(t, "helm", "install", "ringwood", chart, "--wait", "--timeout=20m",
		"--values", chart+"/presets/small.yaml", "--values", absolute("testdata/values.yaml"))
	querier := server(c.Do(t, "kubectl", "get", "service/ringwood", "--output=jsonpath={.spec.clusterIP}") + ":9090")

	for job, targets := range map[string]int{"ringwood": processes, "kubelet": 3, "node-exporter": 1, "alertmanager": 1, "coredns": 1} {
		querier.waitFor(t, fmt.Sprintf("sum(up{job=%q}) == %d", job, targets))
	}
	checkNodeMetrics(t, querier)
	g.checkSecurityContexts(t)
	c.Do(t, "helm", "test", "ringwood")
	checkNoRestarts(t, c)

	history := querier.samples(t)
	c.Do(t, "kubectl", "delete", "pod/ringwood-ingester-0", "--timeout=6m")
	querier.checkHistory(t, history, processes, g.now(t))
	// cAdvisor's samples have timestamps. Without staleness markers, the container that has ended would count for five more minutes.
	memory := `container_memory_working_set_bytes{pod="ringwood-ingester-0", container="ringwood"}`
	querier.waitFor(t, fmt.Sprintf("count(%[1]s) == 1 and count(last_over_time(%[1]s[4m])) == 2", memory))
	checkNoRestarts(t, c)
}

// checkNodeMetrics checks what cAdvisor, the kubelet and the node_exporter measure.
func checkNodeMetrics(t *testing.T, querier server) {
	const ingester = `{namespace="monitoring", pod="ringwood-ingester-0", container="ringwood"}`
	for _, expression := range []string{
		"ringwood_memory_limit_bytes" + ingester + " == 768 * 2^20",
		"container_memory_rss" + ingester + " / on (pod) ringwood_memory_used_bytes > 0.5 < 2",
		"rate(container_cpu_usage_seconds_total" + ingester + "[5m]) > 0 < 1",
		`container_network_receive_bytes_total{pod="ringwood-ingester-0"} > 0`,
		`count(prober_probe_total{pod="ringwood-ingester-0", result="successful"} > 0) == 3`,
		`kubelet_volume_stats_used_bytes{persistentvolumeclaim="data-ringwood-ingester-0"} > 0`,
		`node_filesystem_size_bytes{mountpoint="/", fstype="ext4"} > 0`,
		`namespace_memory:container_usage:sum{namespace="monitoring"} > 0`,
	} {
		querier.waitFor(t, expression)
	}
}

// checkSecurityContexts asks the kernel about each process of Ringwood.
func (g guest) checkSecurityContexts(t *testing.T) {
	for pid := range strings.FieldsSeq(g.do(t, "pidof ringwood")) {
		state := g.do(t, "cd /proc/"+pid+"; cat status mounts")
		check(t, contains(state, "CapBnd:\t0000000000000000", "NoNewPrivs:\t1", "Seccomp:\t2", " / overlay ro,"))
		if strings.Contains(state, "Uid:\t0\t") {
			t.Errorf("a process runs as root:\n%s", state)
		}
	}
}

func checkNoRestarts(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for _, pod := range c.Pods() {
		for _, container := range pod.Status.ContainerStatuses {
			if container.RestartCount > 0 {
				t.Errorf("a container of %s was restarted", pod.Name)
			}
		}
	}
}
