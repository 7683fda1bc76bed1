package kubernetes

import (
	"os/exec"
	"testing"
)

// previousChart is a commit with a released chart.
const previousChart = "0d532ea"

// TestUpgradeFromPrevious upgrades a release of an earlier chart with one ingester to the defaults of this one. Both run the
// present binary: `make upgrade` tests different ones.
func TestUpgradeFromPrevious(t *testing.T) {
	r, folder := newCluster(t, "a", "b", "c"), t.TempDir()
	if text, err := exec.Command("git", "-C", "../..", "archive", "-o", folder+"/chart.tar", previousChart, "deploy").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	r.Do(t, "tar", "-C", folder, "-xf", folder+"/chart.tar")
	previous, values := folder+"/deploy/helm/ringwood", "--set=ingester.extraArgs={--shards=6},querier.extraArgs={--web.enable-influx-receiver}"
	r.Do(t, "helm", "install", "ringwood", previous, "--values", previous+"/presets/small.yaml", values)
	r.waitForRollout(t)
	r.connect(t, "")
	r.waitFor(t, `sum(up{job="ringwood"})`, 3)
	before := &load{server: r.server}
	if before.writeAndQuery(); before.failures != nil {
		t.Fatal(before.failures)
	}

	// The kept values lack those that the chart has gained.
	r.Do(t, "helm", "upgrade", "ringwood", chart, "--reuse-values", "--dry-run=server")
	r.Do(t, "helm", "upgrade", "ringwood", chart, values)
	r.waitForRollout(t)
	r.waitForIngesters(t, 3)
	r.checkWrites(t, before.acknowledged)
}
