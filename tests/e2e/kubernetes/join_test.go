package kubernetes

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"ringwood/tests/e2e/kubernetes/cluster"
)

// TestJoin has a central cluster, and an edge cluster that joins with the command that `ctl clusters invite` prints.
func TestJoin(t *testing.T) {
	programs := maps.Clone(images)
	programs["registry.k8s.io/kube-state-metrics/kube-state-metrics"] = []string{"kube-state-metrics"}
	programs["crashing"] = []string{"false"}
	home := newClusterWith(t, t.Name()+"/home", programs, "a")
	home.install(t, append(home.watchEverything(), "--values", chart+"/presets/small.yaml",
		"--set=clusterName=home,gateway.enabled=true,gateway.replicas=1,ingester.shards=2",
		"--set=alertmanager.alertmanagerSpec.replicas=2,alertmanager.configObjects.clusters.shop=home|east")...)
	home.connect(t, "")

	edge := newClusterWith(t, t.Name()+"/east", programs, "a")
	gateway := home.field(t, "service/ringwood-gateway", ".status.loadBalancer.ingress[0].ip")
	printed := strings.TrimSpace(home.clusters(t, "invite", "east", "--gateway="+gateway+":9095", "--chart="+chart))
	edge.Do(t, "env", append([]string{"PATH=" + os.Getenv("PATH"), "sh", "-c", printed + ` "$@"`, "sh"}, edge.watchEverything()...)...)
	edge.waitForRollout(t)
	home.waitFor(t, `sum(up{cluster="east",component="scraper"})`, 2)

	t.Run("restart", func(t *testing.T) {
		_, token, _ := strings.Cut(printed, "edge.joinToken=")
		home.clusters(t, "remove", "--join-token="+token)
		edge.restartWithoutCertificate(t)
		home.waitFor(t, fmt.Sprintf(`count(timestamp(up{cluster="east",component="scraper"}) > %d)`, time.Now().Unix()), 2)
	})
	home.apply(t, "crashing.yaml")
	edge.apply(t, "crashing.yaml")
	t.Run("alert", home.checkCrashLoopsArrive)
	t.Run("dashboards", home.checkDashboards)
	t.Run("remove", func(t *testing.T) {
		if err := contains(home.clusters(t, "list"), "\neast ", "\nhome "); err != nil {
			t.Error(err)
		}
		home.clusters(t, "remove", "east")
		home.waitFor(t, `absent_over_time(up{cluster="east"}[30s])`, 1)
		if listed := home.clusters(t, "list"); strings.Contains(listed, "east") {
			t.Error(listed)
		}
	})
	t.Run("authority", home.replaceAuthority)
}

// watchEverything gives all parts of the cluster something to report, and returns the flags of Helm that scrape them.
func (r *release) watchEverything() []string {
	r.ReportUsage()
	r.UseDNS()
	endpoints := "--set=kubeEtcd.endpoints={%[1]s},kubeScheduler.endpoints={%[1]s},kubeControllerManager.endpoints={%[1]s}"
	return []string{"--values", absolute("testdata/watched.yaml"), fmt.Sprintf(endpoints, r.ControlPlane()), "--set=" + *extraValues}
}

func (r *release) clusters(t *testing.T, arguments ...string) string {
	t.Helper()
	return r.Exec(t, r.pods("ingester")["ringwood-ingester-0"], append([]string{"ctl", "clusters"}, arguments...)...)
}

// restartWithoutCertificate upgrades an edge cluster, and replaces its pods. It keeps only its key.
func (r *release) restartWithoutCertificate(t *testing.T) {
	if err := contains(fmt.Sprint(r.tryUpgrade("edge.joinToken=")), "would lose its certificate"); err != nil {
		t.Error(err)
	}
	r.upgrade(t, "scraper.podDisruptionBudget.enabled=false")
	r.Do(t, "kubectl", "delete", "secret/ringwood-tls-edge")
	r.Do(t, "kubectl", "delete", "pods", "--selector=app.kubernetes.io/component in (certificates, scraper)")
	r.waitForRollout(t)
}

func (r *release) checkCrashLoopsArrive(t *testing.T) {
	var received sync.Map
	listener, err := net.Listen("tcp", r.ControlPlane()+":0")
	if err != nil {
		t.Fatal(err)
	}
	receive := func(w http.ResponseWriter, request *http.Request) {
		var message struct {
			Alerts []struct {
				Labels struct{ Alertname, Cluster, Pod string }
			}
		}
		if err := json.NewDecoder(request.Body).Decode(&message); err != nil {
			t.Error(err)
		}
		for _, alert := range message.Alerts {
			received.Store(fmt.Sprint(alert.Labels), true)
		}
	}
	receiver := httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(receive)}}
	receiver.Start()
	defer receiver.Close()
	r.Apply(t, fmt.Sprintf(`
apiVersion: monitoring.coreos.com/v1alpha1
kind: AlertmanagerConfig
metadata: {namespace: shop, name: team}
spec:
  route: {receiver: chat, groupWait: 1s, groupInterval: 5s}
  receivers: [{name: chat, webhookConfigs: [{url: %q}]}]`, receiver.URL))
	for _, alert := range []string{"{KubePodCrashLooping east till-0}", "{KubePodCrashLooping home till-0}"} {
		cluster.Wait(t, "the receiver has "+alert, func() error {
			if _, found := received.Load(alert); !found {
				return errors.New("it has not arrived")
			}
			return nil
		})
	}
}

// checkDashboards sends the queries of all dashboards, as Grafana does.
func (r *release) checkDashboards(t *testing.T) {
	replay := exec.Command("npm", "run", "--silent", "replay", "--", strings.TrimPrefix(string(r.server), "http://"))
	replay.Dir = absolute("../../../deploy/dashboards")
	output, err := replay.CombinedOutput()
	t.Logf("%s", output)
	if err != nil {
		t.Error(err)
	}
}

// replaceAuthority checks the Secrets during a change of the authority. The test's nodes pass no changes on to pods.
func (r *release) replaceAuthority(t *testing.T) {
	read := func(secret, key string) string {
		return r.Do(t, "kubectl", "get", "secret/ringwood-"+secret, fmt.Sprintf("--template={{index .data %q | base64decode}}", key))
	}
	next := r.Do(t, "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=next", "-keyout", "next.key")
	both := read("authority", "ca.crt") + next
	change := func(data, issuer string) {
		r.Do(t, "kubectl", "patch", "secret/ringwood-authority", "--patch", `{"stringData": {`+data+"}}")
		r.Do(t, "kubectl", "delete", "pods", "--selector=app.kubernetes.io/component=certificates")
		cluster.Wait(t, "the gateway has both authorities, and a certificate of "+issuer, func() error {
			found, err := r.Try(read("tls-gateway", "tls.crt"), "openssl", "x509", "-noout", "-issuer")
			return errors.Join(err, contains(found, issuer), contains(read("tls-gateway", "ca.crt"), both))
		})
	}
	change(fmt.Sprintf(`"ca.crt": %q`, both), "Ringwood")
	change(fmt.Sprintf(`"tls.crt": %q, "tls.key": %q`, next, r.Do(t, "cat", "next.key")), "next")
}
