package kubernetes

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// withoutPods are values with which only the upgrade Job runs: Ringwood's other pods wait for certificates that nobody provides.
const withoutPods = "--set=tls.provider=secrets,grafana.enabled=false,grafana.defaultDashboardsEnabled=false,defaultRules.create=false"

// repeats are values that repeat a variable of the chart, a variable of their own, and the address of a host alias.
const repeats = "--set=querier.extraEnv[0].name=NODE_NAME,querier.extraEnv[0].value=a," +
	"querier.extraEnv[1].name=TZ,querier.extraEnv[1].value=UTC,querier.extraEnv[2].name=TZ,querier.extraEnv[2].value=CET," +
	"prometheus.prometheusSpec.hostAliases[0].ip=192.0.2.1,prometheus.prometheusSpec.hostAliases[0].hostnames={a}," +
	"prometheus.prometheusSpec.hostAliases[1].ip=192.0.2.1,prometheus.prometheusSpec.hostAliases[1].hostnames={b}"

// newClusterForHelm4 has only the programs that the upgrade Job needs.
func newClusterForHelm4(t *testing.T) *release {
	r := newClusterWith(t, t.Name(), map[string][]string{"ringwood": images["ringwood"], "coredns": images["coredns"]}, "a", "b", "c")
	if version := r.Do(t, "helm", "version", "--short"); !strings.HasPrefix(version, "v4.") {
		t.Fatalf("this test needs Helm 4, not %s", version)
	}
	return r
}

// TestShortUpgrades has the upgrades that the server-side apply of Helm 4 could refuse.
func TestShortUpgrades(t *testing.T) {
	r := newClusterForHelm4(t)
	r.Do(t, "helm", "install", "ringwood", chart, withoutPods)
	t.Run("kubectl_scale", r.upgradeAfterScaling)
	t.Run("autoscaler", r.upgradeAfterAutoscaling)
	t.Run("repeats", func(t *testing.T) {
		r.Do(t, "helm", "upgrade", "ringwood", chart, withoutPods, repeats)
		r.expect(t, "deployment/ringwood", variable("NODE_NAME"), "a")
		r.expect(t, "deployment/ringwood", variable("TZ"), "CET")
		r.expect(t, "deployment/ringwood", ".spec.template.spec.hostAliases[*].hostnames", `["a","b"]`)
	})
}

func (r *release) upgradeAfterScaling(t *testing.T) {
	const counts = "--output=jsonpath={.items[*].spec.replicas}"
	installed := r.Do(t, "kubectl", "get", "statefulsets,deployments", counts)
	for _, command := range [][]string{{"upgrade", "ringwood", chart, withoutPods}, {"rollback", "ringwood", "1"}} {
		r.Do(t, "kubectl", "scale", "--replicas=3", "deployments", "--all")
		r.Do(t, "kubectl", "scale", "--replicas=0", "statefulsets", "--all")
		r.Do(t, "kubectl", "rollout", "restart", "deployment/ringwood")
		r.Do(t, "helm", command...)
		if found := r.Do(t, "kubectl", "get", "statefulsets,deployments", counts); found != installed {
			t.Errorf("after the %s, the numbers of pods are %s instead of %s", command[0], found, installed)
		}
	}
	// An upgrade to the number that kubectl has set must not leave kubectl as a second manager of the field.
	r.Do(t, "kubectl", "scale", "--replicas=4", "statefulset/ringwood-ingester")
	for _, count := range []string{"4", "3"} {
		r.Do(t, "helm", "upgrade", "ringwood", chart, withoutPods, "--set=ingester.replicas="+count)
		r.expect(t, "statefulset/ringwood-ingester", ".spec.replicas", count)
	}
}

func (r *release) upgradeAfterAutoscaling(t *testing.T) {
	// An autoscaler needs no metrics to raise the number from 2 to its minimum.
	upgrade := func(keepReplicas string) {
		r.Do(t, "helm", "upgrade", "ringwood", chart, withoutPods,
			"--set=querier.autoscaling.enabled=true,querier.autoscaling.minReplicas=3,querier.autoscaling.keepReplicas="+keepReplicas)
	}
	upgrade("true")
	r.waitForOutput(t, "^3$", "get", "deployment/ringwood", "--output=jsonpath={.spec.replicas}")
	// Each change of the number counts here, also one that the autoscaler has undone.
	generation := r.field(t, "deployment/ringwood", ".metadata.generation")
	for _, keepReplicas := range []string{"true", "false"} {
		upgrade(keepReplicas)
		r.expect(t, "deployment/ringwood", ".metadata.generation", generation)
	}
	r.Do(t, "helm", "upgrade", "ringwood", chart, withoutPods)
	r.expect(t, "deployment/ringwood", ".spec.replicas", "2")
}

// TestUpgradeFromHelm3 upgrades a release of chart 0.6.0 whose name was cut, and which has repeats from a client-side apply.
func TestUpgradeFromHelm3(t *testing.T) {
	r := newClusterForHelm4(t)
	const name = "prod-eu-central-1-monitoring-stack-of-the-platform-01"
	full := name[:40]
	install := []string{"helm3", "install"}
	if _, err := exec.LookPath("helm3"); err != nil {
		t.Log("there is no helm3, so Helm 4 installs the release in the way of Helm 3")
		install = []string{"helm", "install", "--server-side=false"}
	}
	// With this value, chart 0.6.0 accepts the name of Alertmanager, as it does in an upgrade from an earlier chart.
	flags := []string{name, chartAt(t, "ee9b2a97"), withoutPods, repeats, "--set=earlierRelease=true"}
	r.Do(t, install[0], slices.Concat(install[1:], flags)...)
	ingesters := r.field(t, "statefulset/"+full+"-ingester", ".metadata.uid")
	r.Do(t, "kubectl", "scale", "--replicas=1", "deployment/"+full)

	r.Do(t, "helm", "upgrade", name, chart, withoutPods, repeats)
	r.expect(t, "statefulset/"+full+"-ingester", ".metadata.uid", ingesters)
	r.expect(t, "deployment/"+full, ".spec.replicas", "2")
	r.expect(t, "deployment/"+full, variable("TZ"), "UTC CET")
	r.waitForOutput(t, "alertmgr-1", "get", "pods", "--output=name")

	r.Do(t, "kubectl", "scale", "--replicas=1", "deployment/"+full)
	r.Do(t, "helm", "upgrade", name, chart, withoutPods, "--server-side=true")
	r.expect(t, "deployment/"+full, ".spec.replicas", "2")

	// This name has the same first 40 characters.
	r.Do(t, "helm", "install", strings.Replace(name, "-01", "-02", 1), chart, withoutPods)
}

// variable is the path of the values of a variable in a workload.
func variable(name string) string {
	return `.spec.template.spec.containers[0].env[?(@.name=="` + name + `")].value`
}

func (r *release) expect(t *testing.T, object, path, wanted string) {
	t.Helper()
	if found := r.field(t, object, path); found != wanted {
		t.Errorf("%s of %s is %q instead of %q", path, object, found, wanted)
	}
}
