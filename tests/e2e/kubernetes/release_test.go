package kubernetes

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringwood/tests/e2e/kubernetes/cluster"
)

var chart = absolute("../../../deploy/helm/ringwood")

// Each request has its own connection, which the Service passes to any of its pods.
var client = http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

func absolute(path string) string {
	path, err := filepath.Abs(path)
	if err != nil {
		panic(err)
	}
	return path
}

// server is the URL of a Prometheus HTTP API.
type server string

type series struct {
	Metric map[string]string
	Value  [2]json.Number
	Values [][2]json.Number
}

func (s server) send(method, path, body string) ([]byte, error) {
	request, err := http.NewRequest(method, string(s)+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Read-Consistency", "strong")
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		return nil, fmt.Errorf("%s: %s: %s", path, response.Status, text)
	}
	return text, err
}

func (s server) get(path string, answer any) error {
	text, err := s.send("GET", path, "")
	if err != nil {
		return err
	}
	return json.Unmarshal(text, answer)
}

func (s server) query(expression string) ([]series, error) {
	var answer struct{ Data struct{ Result []series } }
	err := s.get("/api/v1/query?query="+url.QueryEscape(expression), &answer)
	return answer.Data.Result, err
}

// waitFor waits until an expression has one sample with this value.
func (s server) waitFor(t *testing.T, expression string, value int) {
	t.Helper()
	cluster.Wait(t, fmt.Sprint(expression, " is ", value), func() error {
		found, err := s.query(expression)
		if err == nil && (len(found) != 1 || found[0].Value[1].String() != fmt.Sprint(value)) {
			return fmt.Errorf("the result is %v", found)
		}
		return err
	})
}

type status struct {
	Nodes []struct {
		ID                   int
		Address, Zone, State string
	}
	Shards       []struct{ Replicas, Joining, Leaving []int }
	MetaLeader   int
	IsResharding bool
	Blocks       struct{ Count int }
}

func (s server) status() (status, error) {
	var answer struct{ Data status }
	err := s.get("/api/v1/status/cluster", &answer)
	return answer.Data, err
}

// release is the chart in the namespace monitoring of a cluster.
type release struct {
	*cluster.Cluster
	server
}

func newCluster(t *testing.T, zones ...string) *release {
	return newClusterWith(t, t.Name(), images, zones...)
}

func newClusterWith(t *testing.T, folder string, images map[string][]string, zones ...string) *release {
	c := cluster.Start(t, absolute(filepath.Join(*output, folder)))
	t.Logf("logs are in %s/logs", c.Folder)
	c.StartNodes(t, zones, images)
	c.Do(t, "kubectl", "create", "namespace", "monitoring")
	return &release{Cluster: c}
}

func (r *release) install(t *testing.T, flags ...string) {
	t.Helper()
	r.beginInstall(t, flags...)
	r.waitForRollout(t)
}

// beginInstall returns the notes. It leaves out Grafana, for which the nodes have no program.
func (r *release) beginInstall(t *testing.T, flags ...string) string {
	t.Helper()
	return r.Do(t, "helm", append([]string{"install", "ringwood", chart, "--set=grafana.enabled=false", "--set=" + *extraValues}, flags...)...)
}

// connect finds the queriers, whose paths have this prefix.
func (r *release) connect(t *testing.T, prefix string) {
	r.server = server("http://" + r.field(t, "service/ringwood", ".spec.clusterIP") + ":9090" + prefix)
}

func (r *release) tryUpgrade(values string) error {
	_, err := r.Try("", "helm", "upgrade", "ringwood", chart, "--reuse-values", "--set", values)
	return err
}

func (r *release) upgrade(t *testing.T, values string) {
	t.Helper()
	if err := r.tryUpgrade(values); err != nil {
		t.Fatal(err)
	}
	r.waitForRollout(t)
}

// refuse checks that an upgrade fails, and that its hook says why.
func (r *release) refuse(t *testing.T, values, reason string) {
	t.Helper()
	if r.tryUpgrade(values) == nil {
		t.Fatalf("%s was accepted", values)
	}
	if err := contains(r.Do(t, "kubectl", "logs", "job/ringwood-upgrade"), reason); err != nil {
		t.Fatal(err)
	}
}

func (r *release) field(t *testing.T, object, path string) string {
	t.Helper()
	return r.Do(t, "kubectl", "get", object, "--output=jsonpath={"+path+"}")
}

// apply applies a file of testdata, as soon as its kinds are defined.
func (r *release) apply(t *testing.T, name string) {
	t.Helper()
	cluster.Wait(t, name+" is applied", func() error {
		_, err := r.Try("", "kubectl", "apply", "--filename", absolute("testdata/"+name))
		return err
	})
}

// waitForRollout waits until exactly the wanted pods exist, and are ready.
func (r *release) waitForRollout(t *testing.T) {
	t.Helper()
	cluster.Wait(t, "all pods are rolled out", func() error {
		for _, kind := range []string{"statefulsets", "deployments"} {
			if err := r.isRolledOut(kind); err != nil {
				return err
			}
		}
		for _, pod := range r.Pods() {
			if pod.Spec.RestartPolicy == "Always" && !pod.IsReady() {
				return fmt.Errorf("%s is not ready", pod.Name)
			}
		}
		return nil
	})
}

func (r *release) isRolledOut(kind string) error {
	var list struct {
		Items []struct {
			Metadata struct {
				Name       string
				Generation int
			}
			Spec   struct{ Replicas int }
			Status struct{ ObservedGeneration, Replicas, UpdatedReplicas, ReadyReplicas int }
		}
	}
	err := r.Call("GET", "/apis/apps/v1/"+kind, nil, &list)
	for _, set := range list.Items {
		wanted, status := set.Spec.Replicas, set.Status
		if status.ObservedGeneration != set.Metadata.Generation ||
			status.Replicas != wanted || status.UpdatedReplicas != wanted || status.ReadyReplicas != wanted {
			return fmt.Errorf("%s wants %d pods: %+v", set.Metadata.Name, wanted, status)
		}
	}
	return err
}

// waitForIngesters waits until the cluster has this many nodes, each with replicas, and every shard is in all three zones.
func (r *release) waitForIngesters(t *testing.T, count int) {
	t.Helper()
	cluster.Wait(t, fmt.Sprint(count, " ingesters have the shards"), func() error {
		status, err := r.status()
		if err != nil {
			return err
		}
		zones, holders := map[int]string{}, map[int]bool{}
		for _, node := range status.Nodes {
			if node.State != "gone" {
				zones[node.ID] = node.Zone
			}
		}
		for _, shard := range status.Shards {
			covered := map[string]bool{}
			for _, node := range shard.Replicas {
				holders[node], covered[zones[node]] = true, true
			}
			if !covered["a"] || !covered["b"] || !covered["c"] || len(shard.Joining)+len(shard.Leaving) > 0 {
				return fmt.Errorf("a shard is %+v, the nodes are %+v", shard, status.Nodes)
			}
		}
		if len(zones) != count || len(holders) != count {
			return fmt.Errorf("%v have replicas, of %+v", holders, status.Nodes)
		}
		return nil
	})
}

// pods are those of a component, by name.
func (r *release) pods(component string) map[string]cluster.Pod {
	pods := map[string]cluster.Pod{}
	for _, pod := range r.Pods() {
		if pod.Labels["app.kubernetes.io/component"] == component {
			pods[pod.Name] = pod
		}
	}
	return pods
}

func contains(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("%q is not in:\n%s", part, text)
		}
	}
	return nil
}
