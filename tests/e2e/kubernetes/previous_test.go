package kubernetes

import (
	"os/exec"
	"testing"
)

// previousChart is a commit with a released chart.
const previousChart = "18736bd"

// TestUpgradeFromPrevious upgrades a release of an earlier chart with one ingester to the defaults of this one, without the
// upgrade Job. Both run the present binary: `make upgrade` tests different ones.
func TestUpgradeFromPrevious(t *testing.T) {
	r, folder := newCluster(t, "a", "b", "c"), t.TempDir()
	if text, err := exec.Command("git", "-C", "../../..", "archive", "-o", folder+"/chart.tar", previousChart, "deploy").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	r.Do(t, "tar", "-C", folder, "-xf", folder+"/chart.tar")
	previous, values := folder+"/deploy/helm/ringwood", "--set=ingester.extraArgs={--shards=6},querier.extraArgs={--web.enable-influx-receiver}"
	// The earlier chart gives this class only to ingesters, and accepts the selector without effect.
	values += ",prometheus.prometheusSpec.storageSpec.volumeClaimTemplate.spec.storageClassName=folders," +
		"alertmanager.alertmanagerSpec.alertmanagerConfigSelector.matchLabels.team=a," + *extraValues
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
	notes := r.Do(t, "helm", "upgrade", "ringwood", chart, values, "--set=upgradeJob.enabled=false,scraper.buffer.persistentVolume=true")
	if err := contains(notes, "newly take effect", "a new release would be refused", "with the uid prometheus", "folders has no effect"); err != nil {
		t.Error(err)
	}
	r.waitForRollout(t)
	r.waitForIngesters(t, 3)
	r.waitFor(t, `sum(up{component="compactor"})`, 1)
	r.checkWrites(t, before.acknowledged)
	if phase := r.field(t, "pvc/buffer-ringwood-pv-scraper-1", ".status.phase"); phase != "Bound" {
		t.Errorf("the claim of a scraper is %s", phase)
	}

	// The release stays an earlier one.
	notes = r.Do(t, "helm", "upgrade", "ringwood", chart, "--reuse-values", "--dry-run=server")
	if err := contains(notes, "a new release would be refused", "with the uid prometheus"); err != nil {
		t.Error(err)
	}
}
