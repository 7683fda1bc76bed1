package kubernetes

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ringwood/tests/e2e/kubernetes/cluster"
)

var podCount = flag.Int("pods", 10000, "number of pods in the comparison with Prometheus")

const (
	// Each monitor discovers all pods of its namespace, and keeps a fifth of them.
	monitorCount   = 100
	namespaceCount = 20
	measuredTime   = 2 * time.Minute
	changeInterval = 200 * time.Millisecond
)

type object = cluster.Object

// usage is what a process takes: CPU time until all targets are up and during measuredTime, and resident memory after it.
type usage struct {
	startSeconds, steadySeconds, mebibytes float64
}

// TestScale compares a whole Ringwood in one process with Prometheus, one after the other: `make bench-kubernetes`.
// Pods exist only in the API server. One HTTP server answers at all their addresses.
func TestScale(t *testing.T) {
	c := cluster.Start(t, absolute(filepath.Join(*output, t.Name())))
	c.Do(t, "ip", "route", "add", "local", "10.200.0.0/16", "dev", "lo")
	go func() { panic(http.ListenAndServe(":8080", http.HandlerFunc(export))) }()
	createPods(t, c)
	write := func(name, text string) { require(t, os.WriteFile(filepath.Join(c.Folder, name), []byte(text), 0o644)) }
	require(t, os.Mkdir(filepath.Join(c.Folder, "monitors"), 0o755))
	for app := range monitorCount {
		write(fmt.Sprintf("monitors/%d.yaml", app), fmt.Sprintf(`
kind: PodMonitor
metadata: {name: app-%[1]d, namespace: team-%[2]d}
spec: {selector: {matchLabels: {app: app-%[1]d}}, podMetricsEndpoints: [{port: http}]}`, app, app%namespaceCount))
	}
	write("resource.yaml", "{kind: Prometheus, metadata: {namespace: default, name: main}, spec: {scrapeInterval: 30s}}")
	write("empty.yml", "")

	ringwood := c.Run("ringwood", "--web.listen-address=127.0.0.1:9090", "--config.file=empty.yml",
		"--kubernetes.kubeconfig=kubeconfig", "--kubernetes.prometheus-file=resource.yaml", "--kubernetes.monitors-path=monitors")
	ours := measure(t, c, "http://127.0.0.1:9090", ringwood)
	var config struct{ Data struct{ YAML string } }
	require(t, server("http://127.0.0.1:9090").get("/api/v1/status/config", &config))
	require(t, ringwood.Kill())
	t.Logf("Ringwood:   %+v", ours)

	write("prometheus.yml", strings.ReplaceAll(config.Data.YAML, `kubeconfig_file: ""`, "kubeconfig_file: kubeconfig"))
	prometheus := c.Run("prometheus", "--web.listen-address=127.0.0.1:9091", "--storage.tsdb.path=tsdb")
	theirs := measure(t, c, "http://127.0.0.1:9091", prometheus)
	t.Logf("Prometheus: %+v", theirs)
	if ours.steadySeconds > theirs.steadySeconds || ours.mebibytes > theirs.mebibytes {
		t.Error("Ringwood takes more than Prometheus")
	}
}

func require(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func podsOf(number int) string {
	return fmt.Sprintf("/api/v1/namespaces/team-%d/pods", number%namespaceCount)
}

func createPods(t *testing.T, c *cluster.Cluster) {
	var creators sync.WaitGroup
	for team := range namespaceCount {
		name := fmt.Sprint("team-", team)
		require(t, c.Call("POST", "/api/v1/namespaces", object{"metadata": object{"name": name}}, nil))
		require(t, c.Call("POST", "/api/v1/namespaces/"+name+"/serviceaccounts", object{"metadata": object{"name": "default"}}, nil))
		creators.Go(func() {
			for number := team; number < *podCount && !t.Failed(); number += namespaceCount {
				if err := createPod(c, number); err != nil {
					t.Error(err)
				}
			}
		})
	}
	if creators.Wait(); t.Failed() {
		t.FailNow()
	}
}

func createPod(c *cluster.Cluster, number int) error {
	name, app := fmt.Sprint("pod-", number), fmt.Sprint("app-", number%monitorCount)
	container := object{"name": app, "image": "example.org/" + app + ":1.2.3", "ports": []object{{"name": "http", "containerPort": 8080}}}
	err := c.Call("POST", podsOf(number), object{
		"metadata": object{"name": name, "labels": object{"app": app, "version": "1.2.3", "pod-template-hash": "6d4cf56db6"}},
		"spec":     object{"nodeName": fmt.Sprint("node-", number/30), "containers": []object{container}},
	}, nil)
	if err != nil {
		return err
	}
	status := object{"phase": "Running", "podIP": fmt.Sprintf("10.200.%d.%d", number/250, 1+number%250)}
	return c.Call("PATCH", podsOf(number)+"/"+name+"/status", object{"status": status}, nil)
}

// measure waits until all pods are scraped, and then changes five pods a second.
func measure(t *testing.T, c *cluster.Cluster, s server, process *os.Process) usage {
	s.waitFor(t, "sum(up)", *podCount)
	start, _ := resources(t, process)
	ticks := time.Tick(changeInterval)
	for change := range int(measuredTime / changeInterval) {
		number, patch := change%*podCount, object{"metadata": object{"annotations": object{"changed": (<-ticks).String()}}}
		require(t, c.Call("PATCH", fmt.Sprint(podsOf(number), "/pod-", number), patch, nil))
	}
	end, memory := resources(t, process)
	s.waitFor(t, "sum(last_over_time(up[45s]))", *podCount)
	return usage{start, end - start, memory}
}

// resources returns the CPU time and the resident memory of a process.
func resources(t *testing.T, process *os.Process) (seconds, mebibytes float64) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", process.Pid))
	require(t, err)
	// Fields have the numbers of proc_pid_stat(5).
	field := func(number int) float64 {
		value, err := strconv.ParseFloat(strings.Fields(string(stat))[number-1], 64)
		require(t, err)
		return value
	}
	return (field(14) + field(15)) / 100, field(24) * float64(os.Getpagesize()) / (1 << 20)
}
