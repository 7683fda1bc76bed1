package kubernetes

import (
	"errors"
	"fmt"
	"regexp"
	"testing"

	"ringwood/tests/e2e/kubernetes/cluster"
)

const otherAdapter = `
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1beta1.external.metrics.k8s.io}
spec:
  group: external.metrics.k8s.io
  version: v1beta1
  groupPriorityMinimum: 100
  versionPriority: 100
  service: {namespace: default, name: other-adapter}
`

// TestAutoscaling registers Ringwood as all three metrics APIs, and lets the real autoscaler act on them.
func TestAutoscaling(t *testing.T) {
	const external = "apiservice/v1beta1.external.metrics.k8s.io"
	r := newCluster(t, "a")
	r.ReportUsage()
	r.Apply(t, otherAdapter)
	r.install(t, "--values", absolute("testdata/values.yaml"), "--values", chart+"/presets/small.yaml",
		"--set=kubeApiServer.enabled=false,alertmanager.enabled=false,defaultRules.create=false",
		"--set=prometheus.prometheusSpec.scrapeInterval=10s,querier.extraArgs={--metrics-api.relist-interval=5s}",
		"--set=metricsApi.custom.enabled=true,metricsApi.external.enabled=true,metricsApi.resource.enabled=true",
		"--set=scraper.autoscaling.enabled=true,scraper.autoscaling.minReplicas=1,scraper.autoscaling.maxReplicas=2",
		"--set=scraper.autoscaling.targetCPUUtilizationPercentage=0,scraper.autoscaling.targetSamplesPerSecond=10")
	r.connect(t, "/metrics-store")

	r.waitForOutput(t, "because the Service default/other-adapter serves it", "logs", "deployment/ringwood-metrics-api")
	if name := r.field(t, external, ".spec.service.name"); name != "other-adapter" {
		t.Fatalf("the APIService of another adapter leads to %s", name)
	}
	r.Do(t, "kubectl", "delete", external)
	r.apply(t, "autoscaling.yaml")

	r.waitForOutput(t, `node-1 +(49\d|50\d)m +2\d% +1024Mi +25%`, "top", "nodes")
	r.waitForOutput(t, `ringwood-ingester-0 +(49|50|51)m +32Mi`, "top", "pods")
	r.waitForOutput(t, `shop +web-\S+ +web +\d+m +32Mi`, "top", "pods", "--all-namespaces", "--containers")
	replicas := "--output=jsonpath={.status.readyReplicas}"
	r.waitForOutput(t, "^3$", "get", "--namespace=shop", "deployment/web", replicas)
	r.waitForOutput(t, "^2$", "get", "--namespace=shop", "deployment/worker", replicas)
	r.waitForOutput(t, "^2$", "get", "statefulset/ringwood-scraper", replicas)
	t.Log("\n" + r.Do(t, "kubectl", "get", "hpa", "--all-namespaces"))

	// The API server decides what a user may read, and nobody else can name a user.
	r.Do(t, "kubectl", "create", "rolebinding", "guest", "--namespace=shop", "--clusterrole=view", "--user=guest")
	r.waitForOutput(t, `web-\S+ +\d+m`, "top", "pods", "--namespace=shop", "--as=guest")
	if _, err := r.Try("", "kubectl", "top", "pods", "--as=guest"); err == nil {
		t.Error("a user reads the metrics of another namespace")
	}
	direct := "--server=https://" + r.field(t, "service/ringwood-metrics-api", ".spec.clusterIP")
	_, err := r.Try("", "kubectl", "get", "--raw=/apis/metrics.k8s.io/v1beta1/nodes", direct, "--insecure-skip-tls-verify")
	if err == nil || contains(err.Error(), "the client has no certificate") != nil {
		t.Errorf("a request that bypasses the API server has the result %v", err)
	}

	registered := []string{"get", "apiservices", "--selector=app.kubernetes.io/part-of=ringwood", "--output=jsonpath={..spec.group}"}
	r.upgrade(t, "metricsApi.custom.enabled=false")
	r.waitForOutput(t, `^external\.metrics\.k8s\.io metrics\.k8s\.io$`, registered...)
	r.Do(t, "helm", "uninstall", "ringwood")
	r.waitForOutput(t, "^$", registered...)
}

// waitForOutput waits until kubectl succeeds, and its output matches a regular expression.
func (r *release) waitForOutput(t *testing.T, pattern string, arguments ...string) {
	t.Helper()
	cluster.Wait(t, fmt.Sprint("kubectl ", arguments, " prints ", pattern), func() error {
		output, err := r.Try("", "kubectl", arguments...)
		if err == nil && !regexp.MustCompile(pattern).MatchString(output) {
			return errors.New(output)
		}
		return err
	})
}
