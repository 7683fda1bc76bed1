package kubernetes

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"ringwood/tests/e2e/kubernetes/cluster"
)

// TestInstall installs the chart with its defaults, in a cluster that has never had prometheus-operator.
func TestInstall(t *testing.T) {
	r := newCluster(t, "a", "b", "c")
	r.install(t)
	r.connect(t, "")
	r.apply(t, "shop.yaml")
	r.apply(t, "mistakes.yaml")
	r.waitForIngesters(t, 3)
	t.Run("targets", r.checkTargets)
	t.Run("zone", func(t *testing.T) {
		var flags struct{ Data map[string]string }
		if err := r.get("/api/v1/status/flags", &flags); err != nil {
			t.Fatal(err)
		}
		if zone := flags.Data["cluster.zone"]; zone != "a" && zone != "b" && zone != "c" {
			t.Errorf("a querier is in the zone %q", zone)
		}
	})
	t.Run("mistakes", r.checkMistakes)
	t.Run("helm_test", r.checkHelmTest)
	t.Run("release_size", func(t *testing.T) {
		// Kubernetes refuses a Secret of more than 1 MiB.
		size := len(r.field(t, "secret/sh.helm.release.v1.ringwood.v1", ".data.release")) * 3 / 4
		if t.Logf("the release has %d KiB", size>>10); size > 600<<10 {
			t.Fail()
		}
	})
	t.Run("uninstall", r.checkUninstall)
}

// TestShort is a quick check that a debug build passes, too: one node, monitors, and a second scraper under load.
func TestShort(t *testing.T) {
	r := newCluster(t, "a")
	r.install(t, "--values", absolute("testdata/values.yaml"), "--values", chart+"/presets/small.yaml",
		"--set=kubeApiServer.enabled=false")
	r.connect(t, "/metrics-store")
	r.apply(t, "shop.yaml")
	r.waitFor(t, `sum(up{namespace="shop"})`, shopTargets)
	t.Run("token", r.checkScraperToken)
	start, load := time.Now(), startLoad(t, r.server)
	r.upgrade(t, "scraper.replicas=2")
	r.Do(t, "helm", "test", "ringwood", "--logs")
	load.check(t, start, tolerance{missedScrapes: 1})
	t.Run("alertmanager_configs", r.checkAlertmanagerConfigs)
	t.Run("default_alerts", r.checkDefaultAlerts)
}

func (r *release) checkTargets(t *testing.T) {
	jobs := map[string]int{
		"ringwood": 8, "kubelet": 9, "apiserver": 1, "coredns": 1, "node-exporter": 3, "kube-state-metrics": 1,
		"alertmanager": 2, "web": 6, "shop/web": 6,
	}
	for job, targets := range jobs {
		r.waitFor(t, fmt.Sprintf("sum(up{job=%q})", job), targets)
	}
	r.waitFor(t, "shop:targets", 12)
	label := fmt.Sprintf(`"cluster":%q`, r.field(t, "namespace/kube-system", ".metadata.uid"))
	for _, name := range []string{"ringwood-alertmanager-0", "ringwood-alertmanager-1"} {
		alertmanager := server("http://" + r.pods("alertmanager")[name].Status.PodIP + ":9093")
		cluster.Wait(t, name+" has the alert Watchdog", func() error {
			alerts, err := alertmanager.send("GET", "/api/v2/alerts", "")
			if err != nil {
				return err
			}
			return errors.Join(contains(string(alerts), "Watchdog"), contains(string(alerts), label))
		})
	}
	for _, pod := range r.Pods() {
		if pod.Status.ContainerStatuses[0].RestartCount > 0 {
			t.Errorf("%s was restarted", pod.Name)
		}
	}
}

func (r *release) checkMistakes(t *testing.T) {
	reasons := map[string]string{
		"ServiceMonitor shop/no-secret":   "spec.endpoints[0].authorization",
		"ServiceMonitor shop/wrong-port":  `port_name is "http"`,
		"PodMonitor shop/broken-selector": "spec.selector",
	}
	for object, reason := range reasons {
		kind, name, _ := strings.Cut(object, " shop/")
		cluster.Wait(t, object+" is in the warnings", func() error {
			var targets struct{ Warnings []string }
			if err := r.get("/api/v1/targets", &targets); err != nil {
				return err
			}
			return contains(strings.Join(targets.Warnings, "\n"), object, reason)
		})
		cluster.Wait(t, object+" has an event", func() error {
			return contains(r.Do(t, "kubectl", "describe", "--namespace=shop", kind, name), "Warning", reason)
		})
	}
	events := r.Do(t, "kubectl", "get", "events", "--namespace=shop", "--field-selector=source=ringwood", "--no-headers")
	if t.Log(events); strings.Count(events, "\n") != len(reasons) {
		t.Error("two scrapers should write one event for each mistake, and none for valid monitors")
	}
}

func (r *release) checkHelmTest(t *testing.T) {
	passed := r.Do(t, "helm", "test", "ringwood", "--logs")
	if err := contains(passed, "blocks can be written, read and deleted", "kubelet: 3 of 3 targets are up", "each target has one scraper"); err != nil {
		t.Error(err)
	}
	r.Do(t, "kubectl", "scale", "deployment/ringwood-kube-state-metrics", "--replicas=0")
	r.waitFor(t, `absent(up{job="kube-state-metrics"} == 1)`, 1)
	if _, err := r.Try("", "helm", "test", "ringwood"); err == nil {
		t.Fatal("helm test passes although a job has no target")
	}
	if err := contains(r.Do(t, "kubectl", "logs", "ringwood-test"), "kube-state-metrics: no targets"); err != nil {
		t.Error(err)
	}
}

// checkUninstall includes an ingester that still waits for its cluster: it must not use its hours of grace.
func (r *release) checkUninstall(t *testing.T) {
	waitForIngesterPods := func(count int) {
		cluster.Wait(t, fmt.Sprint(count, " ingesters run"), func() error {
			pods := r.pods("ingester")
			if len(pods) != count || count > 0 && pods["ringwood-ingester-0"].Status.Phase != "Running" {
				return fmt.Errorf("there are %d pods", len(pods))
			}
			return nil
		})
	}
	for _, replicas := range []int{0, 1} {
		r.Do(t, "kubectl", "scale", "statefulset/ringwood-ingester", fmt.Sprint("--replicas=", replicas))
		waitForIngesterPods(replicas)
	}
	r.Do(t, "helm", "uninstall", "ringwood")
	waitForIngesterPods(0)
	r.Do(t, "kubectl", "get", "--namespace=shop", "servicemonitor/web")
}
