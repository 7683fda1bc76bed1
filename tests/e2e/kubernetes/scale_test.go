package kubernetes

import (
	"flag"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"

	"ringwood/tests/e2e/kubernetes/cluster"
)

var podCount = flag.Int("pods", 10000, "number of pods in the comparison with Prometheus")

// TestScale provides the control plane for `bench kubernetes`, and runs that: `make bench-kubernetes`.
// Pods exist only in the API server. One HTTP server answers at all their addresses.
func TestScale(t *testing.T) {
	c := cluster.Start(t, absolute(filepath.Join(*output, t.Name())))
	c.Do(t, "ip", "route", "add", "local", "10.200.0.0/16", "dev", "lo")
	go func() { panic(http.ListenAndServe(":8080", http.HandlerFunc(export))) }()
	c.Run("kubectl", "proxy", "--port=8001")
	prometheus, err := exec.LookPath("prometheus")
	if err != nil {
		t.Fatal(err)
	}
	t.Log(c.Do(t, "bench", "kubernetes", fmt.Sprint("--pods=", *podCount), "--api-url=http://127.0.0.1:8001",
		"--kubeconfig="+c.Kubeconfig(), "--folder="+c.Folder, "--prometheus="+prometheus))
}
