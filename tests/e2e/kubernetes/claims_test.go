package kubernetes

import (
	"errors"
	"strings"
	"testing"

	"ringwood/tests/e2e/kubernetes/cluster"
)

// TestInstallWithoutDefaultClass names a storage class after an installation whose claims are pending, as on a new cluster of EKS.
func TestInstallWithoutDefaultClass(t *testing.T) {
	const class = "prometheus.prometheusSpec.storageSpec.volumeClaimTemplate.spec.storageClassName="
	r := newCluster(t, "a")
	r.Do(t, "kubectl", "annotate", "storageclass/folders", "storageclass.kubernetes.io/is-default-class-")
	r.Do(t, "kubectl", "label", "namespace/monitoring", "pod-security.kubernetes.io/enforce=restricted")
	notes := r.beginInstall(t, "--values", absolute("testdata/values.yaml"), "--values", chart+"/presets/small.yaml")
	if err := contains(notes, "Pod Security refuses the pods of node-exporter"); err != nil {
		t.Error(err)
	}
	cluster.Wait(t, "both claims are pending", func() error {
		if phases := r.Do(t, "kubectl", "get", "pvc", "--output=jsonpath={..phase}"); phases != "Pending Pending" {
			return errors.New(phases)
		}
		return nil
	})

	r.upgrade(t, class+"folders,ingester.persistentVolume.size=10Gi,"+
		"alertmanager.alertmanagerSpec.storage.volumeClaimTemplate.spec.storageClassName=folders,"+
		"alertmanager.alertmanagerSpec.storage.volumeClaimTemplate.spec.resources.requests.storage=1Gi")
	r.connect(t, "/metrics-store")
	r.waitFor(t, `sum(up{job="ringwood"})`, 3)
	claims := r.Do(t, "kubectl", "get", "pvc", "--output=jsonpath={..uid}")
	if len(strings.Fields(claims)) != 3 {
		t.Errorf("ingester, store and Alertmanager have the claims %s", claims)
	}

	// The Job asks the running processes for their memory, also below the queriers' route prefix.
	r.refuse(t, "querier.resources.limits.memory=1Mi", "its limit would be 1Mi. Set querier.resources.limits.memory")

	// Bound claims stay, and values that would silence alerts are refused.
	r.upgrade(t, class+"other")
	if after := r.Do(t, "kubectl", "get", "pvc", "--output=jsonpath={..uid}"); after != claims {
		t.Errorf("the claims were %s, and are %s", claims, after)
	}
	if r.tryUpgrade("alertmanager.alertmanagerSpec.useExistingSecret=true") == nil {
		t.Error("a value that silences alerts was accepted")
	}
}
