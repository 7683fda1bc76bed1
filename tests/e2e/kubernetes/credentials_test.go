package kubernetes

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"

	"ringwood/tests/e2e/kubernetes/cluster"
)

// TestStoreKeyChanges upgrades a release of chart 0.6.0, whose store has a published key, and rolls it back.
func TestStoreKeyChanges(t *testing.T) {
	const published = "ringwood:ringwood-secret"
	r := newCluster(t, "a")
	values := "--set=grafana.enabled=false,alertmanager.enabled=false,defaultRules.create=false," + *extraValues
	old := chartAt(t, "ee9b2a97")
	r.Do(t, "helm", "install", "ringwood", old, "--values", old+"/presets/small.yaml", values)
	r.waitForRollout(t)

	// The querier keeps the published key for as long as its rollout is paused.
	r.Do(t, "kubectl", "rollout", "pause", "deployment/ringwood")
	r.Do(t, "helm", "upgrade", "ringwood", chart, "--values", chart+"/presets/small.yaml", values)
	generated := r.secretText(t, "ringwood-store-keys", "AWS_ACCESS_KEY_ID") + ":" +
		r.secretText(t, "ringwood-store-keys", "AWS_SECRET_ACCESS_KEY")
	for _, workload := range []string{"statefulset/ringwood-store", "deployment/ringwood-certificates"} {
		r.Do(t, "kubectl", "rollout", "status", workload)
	}
	r.waitForStore(t, generated, "200")
	r.waitForStore(t, published, "200")

	r.Do(t, "kubectl", "rollout", "resume", "deployment/ringwood")
	r.waitForRollout(t)
	cluster.Wait(t, "the published key is withdrawn", func() error {
		if strings.Contains(r.secretText(t, "ringwood-store-users", `users\.json`), "ringwood-secret") {
			return errors.New("it is listed")
		}
		return nil
	})
	// The test's nodes pass no changes of Secrets on to pods.
	r.Do(t, "kubectl", "delete", "pod/ringwood-store-0")
	r.waitForStore(t, published, "403")

	// The Job of chart 0.6.0 needs the program of that release. It does not touch the keys.
	r.Do(t, "helm", "rollback", "ringwood", "1", "--no-hooks")
	r.waitForRollout(t)
	r.waitForStore(t, published, "200")
	r.waitForStore(t, generated, "200")
}

// checkScraperToken checks the rights of the token that targets get. The monitor of the shop needs a Secret all the same.
func (r *release) checkScraperToken(t *testing.T) {
	account := "system:serviceaccount:monitoring:" + r.field(t, "pod/ringwood-scraper-0", ".spec.serviceAccountName")
	_, err := r.Try("", "kubectl", "get", "--namespace=shop", "secret/web", "--as="+account)
	if err == nil || !strings.Contains(err.Error(), "Forbidden") {
		t.Errorf("%s reads a Secret: %v", account, err)
	}
}

func (r *release) secretText(t *testing.T, name, key string) string {
	text, err := base64.StdEncoding.DecodeString(r.field(t, "secret/"+name, ".data."+key))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// waitForStore waits until the store answers with this status when its bucket is listed with a key, which is ID:SECRET.
func (r *release) waitForStore(t *testing.T, key, status string) {
	t.Helper()
	url := "http://" + r.field(t, "service/ringwood-store", ".spec.clusterIP") + ":9000/ringwood"
	cluster.Wait(t, "the store answers with "+status, func() error {
		found, err := r.Try("", "curl", "--silent", "--noproxy", "*", "--max-time", "5", "--output", "/dev/null",
			"--write-out", "%{http_code}", "--aws-sigv4", "aws:amz:us-east-1:s3",
			"--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "--user", key, url)
		if err == nil && found != status {
			return fmt.Errorf("it answers with %s", found)
		}
		return err
	})
}
