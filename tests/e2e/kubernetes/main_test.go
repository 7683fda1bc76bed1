// Tests of the Helm chart on a real control plane: `make kubernetes`.
package kubernetes

import (
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"testing"
	"time"

	"ringwood/tests/e2e/kubernetes/cluster"
)

var output = flag.String("output", "../../../target/kubernetes", "folder for the volumes and logs of the clusters")

var extraValues = flag.String("set", "", "further values for installations, such as fewer shards or jobs for a debug build")

var images = map[string][]string{
	"ringwood":           {"ringwood"},
	"versity/versitygw":  {"versitygw"},
	"prom/alertmanager":  {"alertmanager"},
	"prom/node-exporter": {"prometheus-node-exporter"},
	"coredns":            {"coredns"},
	"exporter":           {cluster.Self(), "exporter"},
	// The real program takes minutes to build.
	"registry.k8s.io/kube-state-metrics/kube-state-metrics": {cluster.Self(), "exporter"},
}

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "exporter" {
		go func() { log.Fatal(http.ListenAndServe(":8081", http.HandlerFunc(export))) }()
		log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(export)))
	}
	cluster.Main(m.Run)
}

// export serves twenty series at every path. The path /private needs a password.
func export(w http.ResponseWriter, r *http.Request) {
	if _, password, _ := r.BasicAuth(); r.URL.Path == "/private" && password != "sesame" {
		http.Error(w, "wrong password", http.StatusUnauthorized)
		return
	}
	for series := range 20 {
		fmt.Fprintf(w, "orders_total{kind=\"%d\"} %d\n", series, time.Now().Unix())
	}
}
