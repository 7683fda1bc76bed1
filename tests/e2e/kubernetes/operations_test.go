package kubernetes

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"ringwood/tests/e2e/kubernetes/cluster"
)

// TestOperations changes a release under load. Each step can also run alone: -run Operations/rollback.
func TestOperations(t *testing.T) {
	r := newCluster(t, "a", "b", "c", "a", "b", "c")
	r.defineKindsOfOperator(t)
	r.install(t, "--values", absolute("testdata/values.yaml"))
	r.connect(t, "/metrics-store")
	r.apply(t, "shop.yaml")
	r.waitForIngesters(t, 3)
	r.waitFor(t, `sum(up{namespace="shop"})`, shopTargets)
	r.waitFor(t, `sum(up{job="ringwood"})`, 8)
	load := startLoad(t, r.server)
	// The Service has the querier of a lost node until Kubernetes notices the loss.
	ofLostNode := &tolerance{failedRequests: true, missedScrapes: 1}
	loseNode := func(t *testing.T) {
		// The lease of the lost scraper then begins again after an election. Both together can take more than an interval.
		if r.loseNode(t) == scraperAndMetaLeader {
			ofLostNode.missedScrapes = 2
		}
	}
	for _, step := range []struct {
		name    string
		run     func(*testing.T)
		allowed *tolerance
	}{
		{"scrapers", r.scaleScrapers, &tolerance{}},
		{"rollback", r.upgradeAndRollBack, &tolerance{}},
		{"api_server", r.loseAPIServer, &tolerance{}},
		{"volumes", r.growVolumes, &tolerance{}},
		// Until they are replaced, queriers look for blocks in the stand-in.
		{"bucket", r.nameBucket, &tolerance{failedRequests: true}},
		{"edge", r.addEdge, &tolerance{}},
		{"shards", r.changeShards, &tolerance{}},
		{"ingesters", r.scaleIngesters, &tolerance{}},
		{"lost_node", loseNode, ofLostNode},
	} {
		t.Run(step.name, func(t *testing.T) {
			start := time.Now()
			step.run(t)
			load.check(t, start, *step.allowed)
		})
	}
}

// defineKindsOfOperator applies the definitions of prometheus-operator. Without the shared corpus, the scrapers define the kinds.
func (r *release) defineKindsOfOperator(t *testing.T) {
	shared := os.Getenv("RINGWOOD_SHARED")
	if shared == "" {
		fmt.Printf("SKIPPED kubernetes %s: the operator's definitions: there is no shared folder\n", t.Name())
		if os.Getenv("RINGWOOD_REQUIRE_ALL") != "" {
			t.Fatal("RINGWOOD_REQUIRE_ALL is set, so nothing may be skipped")
		}
		return
	}
	r.Do(t, "kubectl", "create", "--filename", absolute(shared+"/corpus/crds/definitions"))
}

func (r *release) scaleScrapers(t *testing.T) {
	for _, count := range []int{1, 4, 2} {
		r.upgrade(t, fmt.Sprint("scraper.replicas=", count))
		r.waitFor(t, fmt.Sprintf(`sum(up{component="scraper"} and timestamp(up) > %d)`, time.Now().Unix()), count)
	}
}

// changeShards waits until the retired shards are removed, too.
func (r *release) changeShards(t *testing.T) {
	pod := r.field(t, "pod/ringwood-ingester-0", ".metadata.uid")
	for _, count := range []int{8, 32, 8} {
		r.upgrade(t, fmt.Sprint("ingester.shards=", count))
		cluster.Wait(t, fmt.Sprint("there are ", count, " shards"), func() error {
			status, err := r.status()
			// Meta is listed as a shard.
			if err == nil && (status.IsResharding || len(status.Shards) != count+1) {
				return fmt.Errorf("there are %d", len(status.Shards)-1)
			}
			return err
		})
	}
	if r.field(t, "pod/ringwood-ingester-0", ".metadata.uid") != pod {
		t.Error("the ingesters were restarted")
	}
}

func (r *release) scaleIngesters(t *testing.T) {
	r.refuse(t, "ingester.replicas=1", "3 replicas of each shard")
	var volumes []string
	for _, count := range []int{6, 3, 6} {
		r.upgrade(t, fmt.Sprint("ingester.replicas=", count))
		r.waitForIngesters(t, count)
		volumes = append(volumes, r.field(t, "pvc/data-ringwood-ingester-5", ".spec.volumeName"))
	}
	if volumes[0] != volumes[2] {
		t.Errorf("the volume was not kept: %v", volumes)
	}
}

func (r *release) upgradeAndRollBack(t *testing.T) {
	checkImage := func(isNext bool) {
		for _, component := range []string{"ingester", "scraper", "querier", "compactor"} {
			for name, pod := range r.pods(component) {
				if image := pod.Spec.Containers[0].Image; (image == "ringwood:next") != isNext {
					t.Errorf("%s has the image %s", name, image)
				}
			}
		}
	}
	r.upgrade(t, "image.tag=next")
	checkImage(true)
	r.Do(t, "helm", "rollback", "ringwood")
	r.waitForRollout(t)
	checkImage(false)
}

func (r *release) loseAPIServer(t *testing.T) {
	r.KillAPIServer()
	r.waitFor(t, `max_over_time(up{job="apiserver"}[1m])`, 0)
	r.StartAPIServer(t)
	r.Apply(t, `
apiVersion: monitoring.coreos.com/v1alpha1
kind: ScrapeConfig
metadata: {name: later}
spec: {scrapeInterval: 5s, staticConfigs: [{targets: ["web.shop.svc:80"], labels: {made: later}}]}`)
	r.waitFor(t, `up{made="later"}`, 1)
	r.waitForRollout(t)
}

func (r *release) growVolumes(t *testing.T) {
	r.refuse(t, "ingester.persistentVolume.size=10Gi", "can't shrink")
	r.upgrade(t, "ingester.persistentVolume.size=30Gi,store.persistentVolume.size=0.5Ti")
	for claim, size := range map[string]string{"ingester-0": "30Gi", "ingester-2": "30Gi", "store-0": "512Gi"} {
		if found := r.field(t, "pvc/data-ringwood-"+claim, ".spec.resources.requests.storage"); found != size {
			t.Errorf("the claim of %s is %s", claim, found)
		}
	}
	r.Do(t, "helm", "rollback", "ringwood", "1")
	r.waitForRollout(t)
}

func (r *release) nameBucket(t *testing.T) {
	r.apply(t, "bucket.yaml")
	r.waitForRollout(t)
	cluster.Wait(t, "the stand-in has blocks", func() error {
		status, err := r.status()
		if err == nil && status.Blocks.Count == 0 {
			return errors.New("the catalog is empty")
		}
		return err
	})
	access := ",objectStorage.existingSecret=bucket,objectStorage.settings.aws_endpoint=http://s3.default.svc:9000"
	r.refuse(t, "objectStorage.url=s3://misspelled"+access, "blocks can't be written")
	r.upgrade(t, "objectStorage.url=s3://metrics/home"+access)
	if len(r.pods("store")) > 0 {
		t.Error("the stand-in still runs")
	}
	// This reads all blocks, and compares them with the catalog.
	r.Exec(t, r.pods("ingester")["ringwood-ingester-0"], "ctl", "verify", "s3://metrics/home",
		"--bucket.setting=aws_endpoint=http://s3.default.svc:9000", "--url=http://localhost:9090")
}

// addEdge follows the manual for a cluster without a join token.
func (r *release) addEdge(t *testing.T) {
	r.upgrade(t, "gateway.enabled=true,gateway.rings={east}")
	edge := newCluster(t, "a")
	edge.Apply(t, `{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "gateway"}, "data": `+
		r.field(t, "secret/ringwood-tls-ring-east", ".data")+"}")
	gateway := r.field(t, "service/ringwood-gateway", ".status.loadBalancer.ingress[0].ip")
	edge.install(t, "--values", absolute("testdata/values.yaml"), "--values", chart+"/presets/edge.yaml",
		"--set", "clusterName=east,edge.tlsSecret=gateway,edge.gateway="+gateway+":9095")
	edge.apply(t, "shop.yaml")
	r.waitFor(t, `sum(up{namespace="shop",cluster="east"})`, shopTargets)

	start := time.Now()
	for _, replicas := range []int{0, 2} {
		r.upgrade(t, fmt.Sprint("gateway.replicas=", replicas))
	}
	r.waitFor(t, fmt.Sprintf(`count(timestamp(up{namespace="shop",cluster="east"}) > %d)`, time.Now().Unix()), shopTargets)
	r.checkScrapes(t, "east", start, 0)

	edge.Do(t, "helm", "uninstall", "ringwood")
	r.waitFor(t, `group(ALERTS{alertname="RingwoodRingSilent",ring="east"})`, 1)
}

// loss is what a lost node had.
type loss int

const (
	otherPods loss = iota
	scraperAndMetaLeader
)

// loseNode loses an ingester for so long that its replicas are replaced. Then its pod returns with the old volume.
func (r *release) loseNode(t *testing.T) loss {
	r.upgrade(t, "ingester.replicas=6")
	r.waitForIngesters(t, 6)
	node := r.nodeToLose(t)
	lost := r.lossOf(t, node)
	r.LoseNode(node)
	r.waitForIngesters(t, 5)
	r.Do(t, "kubectl", "delete", "node", node)
	r.waitForRollout(t)
	r.waitForIngesters(t, 6)
	return lost
}

func (r *release) lossOf(t *testing.T, node string) loss {
	status, err := r.status()
	if err != nil {
		t.Fatal(err)
	}
	var leader string
	for _, ingester := range status.Nodes {
		if ingester.ID == status.MetaLeader {
			leader, _, _ = strings.Cut(ingester.Address, ".")
		}
	}
	leaderNode := r.pods("ingester")[leader].Spec.NodeName
	t.Logf("%s on %s leads meta", leader, leaderNode)
	for _, scraper := range r.pods("scraper") {
		if scraper.Spec.NodeName == node && leaderNode == node {
			return scraperAndMetaLeader
		}
	}
	return otherPods
}

// nodeToLose has one ingester, and if possible a scraper. It is neither the first one nor that of the stand-in for a bucket.
func (r *release) nodeToLose(t *testing.T) (chosen string) {
	components := map[string]string{}
	for _, pod := range r.Pods() {
		components[pod.Spec.NodeName] += " " + pod.Labels["app.kubernetes.io/component"]
	}
	for node, has := range components {
		isPossible := node != "node-1" && strings.Count(has, "ingester") == 1 && !strings.Contains(has, "store")
		if isPossible && (chosen == "" || strings.Contains(has, "scraper")) {
			chosen = node
		}
	}
	if chosen == "" {
		t.Fatalf("the ingesters are not spread over the nodes: %v", components)
	}
	t.Logf("losing %s with%s", chosen, components[chosen])
	return chosen
}
