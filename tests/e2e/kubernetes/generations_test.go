package kubernetes

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringwood/tests/e2e/kubernetes/cluster"
)

var oldRelease = flag.String("old-release", "", "COMMIT=BINARY of a release before 0.6.0, for TestUpgradeStopped")

// withClaims gives each part that can have a claim in every generation one.
const withClaims = "grafana.enabled=true,grafana.persistence.enabled=true," +
	"prometheus.prometheusSpec.storageSpec.volumeClaimTemplate.spec.storageClassName=folders," +
	"prometheus.prometheusSpec.storageSpec.volumeClaimTemplate.spec.resources.requests.storage=80Gi," +
	"alertmanager.alertmanagerSpec.storage.volumeClaimTemplate.spec.accessModes={ReadWriteOnce}," +
	"alertmanager.alertmanagerSpec.storage.volumeClaimTemplate.spec.resources.requests.storage=1Gi"

// generation is a release that earlier charts have made, with the values of its upgrade.
type generation struct {
	name string
	// The commits of the chart that installs the release, and of those that upgrade it.
	commits []string
	// The values of these charts, in addition to withClaims.
	values string
	// The value that names the generation, which the last of these charts gets.
	marker string
	// Further values with which the upgrade would lose something, and parts of the Job's message about that.
	careless string
	reasons  []string
	// Further values by the step "Upgrade the chart" of the changelog.
	step   string
	claims int
	// Whether the upgrade is rendered without a look at the cluster, as under Argo CD.
	isBlind bool
}

func generations() []generation {
	// The first chart ignored these values, and later charts did so for its releases.
	first := generation{
		values:   "grafana.persistence.existingClaim=other,prometheus.serviceAccount.name=prometheus",
		careless: "earlierRelease=false",
		reasons:  []string{"leave pvc/ringwood-grafana behind", `existingClaim: ""`, "set serviceAccount.name: ringwood."},
		step: "earlierRelease=false,grafana.persistence.existingClaim=,serviceAccount.name=ringwood," +
			"store.persistentVolume.size=51200Mi,store.persistentVolume.storageClassName=folders",
		claims: 4,
	}
	installed, upgraded, synced := first, first, first
	installed.name, installed.commits = "0.2.0", []string{"18736bd2"}
	upgraded.name, upgraded.commits = "0.2.0_upgraded_to_0.6.0", []string{"18736bd2", "ee9b2a97"}
	synced.name, synced.commits, synced.isBlind = "0.2.0_under_Argo_CD", upgraded.commits, true
	synced.marker = "earlierRelease=true"
	later := func(name, commit, marker string, isBlind bool) generation {
		return generation{
			name: name, commits: []string{commit}, values: "scraper.buffer.persistentVolume=true", marker: marker,
			careless: "installedWith=,scraper.buffer.persistentVolume=false,fullnameOverride=other",
			reasons:  []string{"leave pvc/buffer-ringwood-pv-scraper-0 behind", "pvc/data-ringwood-ingester-0", "fullnameOverride: ringwood."},
			step:     "installedWith=", claims: 5, isBlind: isBlind,
		}
	}
	return []generation{
		installed, upgraded, synced,
		later("after_0.2.0", "456834d1", "", false),
		later("0.3.0", "27e7e9f1", "", false),
		later("0.4.0_under_Argo_CD", "d7d0b15d", "installedWith=0.4", true),
		later("0.5.0", "a3f3145c", "", false),
		later("0.6.0", "ee9b2a97", "installedWith=0.5", false),
	}
}

// TestUpgradeKeepsClaims upgrades a release of each generation of the chart. Only the upgrade Job has a program: the other pods
// are scheduled, which binds their claims, but never start.
func TestUpgradeKeepsClaims(t *testing.T) {
	programs := map[string][]string{"ringwood": images["ringwood"], "coredns": images["coredns"]}
	for _, generation := range generations() {
		t.Run(generation.name, func(t *testing.T) { generation.check(t, newClusterWith(t, t.Name(), programs, "a")) })
	}
}

func (g generation) check(t *testing.T, r *release) {
	values := []string{"--set=" + withClaims, "--set=" + g.values}
	for index, commit := range g.commits {
		if index == len(g.commits)-1 {
			values = append(values, "--set="+g.marker)
		}
		old := chartAt(t, commit)
		r.Do(t, "helm", slices.Concat([]string{"upgrade", "--install", "ringwood", old, "--values", old + "/presets/small.yaml"},
			values, []string{"--set=image.repository=absent,upgradeJob.enabled=false"})...)
	}
	r.waitForClaims(t, g.claims)
	const claims, specs = "{range .items[*]}{.metadata.uid} {.metadata.deletionTimestamp} {.spec}{end}", "{.items[*].spec}"
	get := func(kinds, path string) string { return r.Do(t, "kubectl", "get", kinds, "--output=jsonpath="+path) }
	claimsBefore, specsBefore := get("pvc", claims), get("statefulsets,deployments", specs)
	upgrade := func(more string) error {
		flags := slices.Concat([]string{"--values", chart + "/presets/small.yaml"}, values, []string{"--set=" + more})
		if g.isBlind {
			return r.sync(t, flags)
		}
		_, err := r.Try("", "helm", slices.Concat([]string{"upgrade", "ringwood", chart}, flags)...)
		return err
	}

	if upgrade(g.careless) == nil {
		t.Fatal("the careless upgrade was accepted")
	}
	if err := contains(r.upgradeLog(t), g.reasons...); err != nil {
		t.Error(err)
	}
	if get("statefulsets,deployments", specs) != specsBefore {
		t.Error("the refused upgrade has changed a workload")
	}

	// After a stop, each pod that mounts a claim is one of the present chart.
	r.Do(t, "kubectl", "delete", "jobs", "--all", "--cascade=foreground")
	r.Do(t, "kubectl", "scale", "--replicas=0", "statefulsets,deployments", "--all")
	r.waitForClaims(t, 0)
	if err := upgrade(g.step); err != nil {
		t.Fatal(err, r.upgradeLog(t))
	}
	r.waitForClaims(t, g.claims)
	if after := get("pvc", claims); after != claimsBefore {
		t.Errorf("the claims were\n%s\nand are\n%s", claimsBefore, after)
	}
	if account := r.field(t, "pod/ringwood-ingester-0", ".spec.serviceAccountName"); account != "ringwood" {
		t.Errorf("the ingester has the account %s", account)
	}
}

// TestUpgradeStopped follows the steps that the Job prints for three ingesters of a release that can't be upgraded while it runs.
func TestUpgradeStopped(t *testing.T) {
	commit, binary, isGiven := strings.Cut(*oldRelease, "=")
	if !isGiven {
		t.Skip("it needs -old-release")
	}
	programs := maps.Clone(images)
	programs["old"] = []string{binary}
	r := newClusterWith(t, t.Name(), programs, "a", "b", "c")
	values := "--set=ingester.extraArgs={--shards=3},querier.extraArgs={--web.enable-influx-receiver},querier.replicas=1," +
		"scraper.replicas=1,grafana.enabled=false,alertmanager.enabled=false,defaultRules.create=false," + *extraValues
	r.Do(t, "helm", "install", "ringwood", chartAt(t, commit), values, "--set=image.repository=old")
	r.waitForRollout(t)
	r.connect(t, "")
	r.waitForIngesters(t, 3)
	before := &load{server: r.server}
	if before.writeAndQuery(); before.failures != nil {
		t.Fatal(before.failures)
	}

	if _, err := r.Try("", "helm", "upgrade", "ringwood", chart, values, "--set=ingester.resources.limits.memory=1Mi"); err == nil {
		t.Fatal("a rolling upgrade was accepted")
	}
	log := r.upgradeLog(t)
	if err := contains(log, "Do a stopped upgrade", "Set ingester.resources.limits.memory", "scale --replicas=0"); err != nil {
		t.Fatal(err)
	}
	r.Do(t, "kubectl", strings.Fields(regexp.MustCompile(`--namespace .* scale .*`).FindString(log))...)
	r.waitForRollout(t)
	r.Do(t, "helm", "upgrade", "ringwood", chart, values)
	r.waitForRollout(t)
	r.waitForIngesters(t, 3)
	r.checkWrites(t, before.acknowledged)
	// The feature level has risen, so that the next upgrade may roll.
	r.upgrade(t, "scraper.podDisruptionBudget.enabled=false")
}

// chartAt returns a folder with the chart of a commit.
func chartAt(t *testing.T, commit string) string {
	folder := t.TempDir()
	for _, command := range [][]string{
		{"git", "-C", "../../..", "archive", "-o", folder + "/chart.tar", commit, "deploy"},
		{"tar", "-C", folder, "-xf", folder + "/chart.tar"},
	} {
		if text, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, text)
		}
	}
	return folder + "/deploy/helm/ringwood"
}

// sync upgrades as Argo CD does: it renders the chart without the cluster, runs the upgrade Job, and then applies the rest.
func (r *release) sync(t *testing.T, flags []string) error {
	render := func(more string) string {
		return r.Do(t, "helm", slices.Concat([]string{"template", "ringwood", chart, "--namespace=monitoring", more}, flags)...)
	}
	hooks := strings.Split(render("--show-only=templates/upgrade.yaml"), "\n---\n")
	hooks = slices.DeleteFunc(hooks, func(hook string) bool { return strings.Contains(hook, "helm.sh/hook: pre-rollback") })
	r.Apply(t, strings.Join(hooks, "\n---\n"))
	var conditions string
	cluster.Wait(t, "the upgrade Job has ended", func() error {
		conditions = r.Do(t, "kubectl", "get", "jobs", "--output=jsonpath={..conditions[*].type}")
		if !strings.Contains(conditions, "Complete") && !strings.Contains(conditions, "Failed") {
			return errors.New("it runs")
		}
		return nil
	})
	if strings.Contains(conditions, "Failed") {
		return errors.New("the upgrade Job has failed")
	}
	_, err := r.Try(render("--no-hooks"), "kubectl", "apply", "--filename=-")
	return err
}

// upgradeLog returns the output of the upgrade Jobs that are still there.
func (r *release) upgradeLog(t *testing.T) string {
	return r.Do(t, "kubectl", "logs", "--selector=app.kubernetes.io/component=upgrade", "--tail=-1")
}

// waitForClaims waits until pods mount this many claims, and these are bound.
func (r *release) waitForClaims(t *testing.T, count int) {
	t.Helper()
	cluster.Wait(t, fmt.Sprint("pods mount ", count, " claims"), func() error {
		mounted := strings.Fields(r.Do(t, "kubectl", "get", "pods", "--output=jsonpath={..claimName}"))
		states := r.Do(t, "kubectl", "get", "pvc", "--output=jsonpath={range .items[*]}{.metadata.name}={.status.phase} {end}")
		isUnbound := func(claim string) bool { return !slices.Contains(strings.Fields(states), claim+"=Bound") }
		if len(mounted) != count || slices.ContainsFunc(mounted, isUnbound) {
			return fmt.Errorf("pods mount %v, and the claims are %s", mounted, states)
		}
		return nil
	})
}
