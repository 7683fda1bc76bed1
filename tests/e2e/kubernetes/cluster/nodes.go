package cluster

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	kubeletPort = 10250
	zoneLabel   = "topology.kubernetes.io/zone"
	// tick is the pause between two looks at the cached objects.
	tick = 200 * time.Millisecond
)

//go:embed addons.yaml
var addons string

// StartNodes starts the rest of the control plane, and the nodes node-1, node-2, … in these zones. The first one has CoreDNS.
// Images maps the names of images, without their tags, to a program and its first arguments.
func (c *Cluster) StartNodes(t *testing.T, zones []string, images map[string][]string) {
	c.images = images
	flags := []string{"--kubeconfig=kubeconfig", "--leader-elect=false", "--bind-address=" + c.address(),
		"--tls-cert-file=tls.crt", "--tls-private-key-file=tls.key", "--authorization-always-allow-paths=/metrics"}
	c.Run("kube-scheduler", flags...)
	c.Run("kube-controller-manager", append(flags, controllerFlags...)...)
	c.pods.follow(c, "/api/v1/pods")
	c.secrets.follow(c, "/api/v1/secrets")
	c.configMaps.follow(c, "/api/v1/configmaps")
	c.claims.follow(c, "/api/v1/persistentvolumeclaims")
	c.services.follow(c, "/api/v1/services")
	c.slices.follow(c, "/apis/discovery.k8s.io/v1/endpointslices")
	for index, zone := range zones {
		c.startNode(fmt.Sprint("node-", index+1), zone, c.ip(nodeNet, index+1))
	}
	c.startProxy()
	c.every(time.Second, c.provision)
	c.serveKubelets()
	c.Apply(t, strings.ReplaceAll(addons, "DNS_ADDRESS", c.dnsAddress()))
	Wait(t, "CoreDNS is ready", func() error {
		if !slices.ContainsFunc(c.Pods(), Pod.IsReady) {
			return errors.New("no pod is ready")
		}
		return nil
	})
}

// LoseNode cuts the power of a node: its pods vanish without closing their connections, and the API server is not notified.
func (c *Cluster) LoseNode(name string) { c.lostNodes.Store(name, true) }

func (c *Cluster) isLost(node string) bool {
	_, isLost := c.lostNodes.Load(node)
	return isLost
}

func (c *Cluster) startNode(name, zone, address string) {
	c.addHost(address)
	labels := Object{"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", zoneLabel: zone}
	check(c.Call("POST", "/api/v1/nodes", Object{
		"metadata": Object{"name": name, "labels": labels},
		"status": Object{
			"capacity":        Object{"cpu": "2", "memory": "4Gi", "pods": "110"},
			"addresses":       []Object{{"type": "InternalIP", "address": address}},
			"daemonEndpoints": Object{"kubeletEndpoint": Object{"Port": kubeletPort}},
		},
	}, nil))
	c.every(10*time.Second, func() error {
		if c.isLost(name) {
			return nil
		}
		conditions := []Object{
			{"type": "Ready", "status": "True", "lastHeartbeatTime": now()},
			{"type": "MemoryPressure", "status": "False", "lastHeartbeatTime": now()},
		}
		return c.Call("PATCH", "/api/v1/nodes/"+name+"/status", Object{"status": Object{"conditions": conditions}}, nil)
	})
	started := map[string]bool{}
	c.every(tick, func() error {
		for _, pod := range c.Pods() {
			if pod.Spec.NodeName == name && !started[pod.UID] && !c.isLost(name) {
				started[pod.UID] = true
				c.tasks.Go(func() { c.runPod(pod, address) })
			}
		}
		return nil
	})
}

// serveKubelets answers the requests for logs and metrics on the kubelet port of all nodes.
func (c *Cluster) serveKubelets() {
	routes := http.NewServeMux()
	routes.HandleFunc("/containerLogs/{namespace}/{pod}/{container}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, c.file("logs", r.PathValue("pod")+".log"))
	})
	metrics := func(w http.ResponseWriter, r *http.Request) {
		if err := c.mayReadMetrics(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		fmt.Fprintln(w, "kubelet_running_pods", len(c.Pods()))
		if r.URL.Path == "/metrics" && c.hasUsage.Load() {
			c.writeVolumes(w)
		}
		if r.URL.Path == "/metrics/cadvisor" && c.hasUsage.Load() {
			address, _, _ := strings.Cut(r.Host, ":")
			c.writeUsage(w, "node-"+address[strings.LastIndex(address, ".")+1:])
		}
	}
	for _, path := range []string{"/metrics", "/metrics/cadvisor", "/metrics/probes"} {
		routes.HandleFunc(path, metrics)
	}
	server := &http.Server{Addr: fmt.Sprint(c.address(), ":", kubeletPort), Handler: routes, ErrorLog: c.log}
	context.AfterFunc(c.ctx, func() { c.report(server.Close()) })
	c.tasks.Go(func() { c.report(server.ListenAndServeTLS(c.file("tls.crt"), c.file("tls.key"))) })
}

// mayReadMetrics asks the API server what kubelet asks it.
func (c *Cluster) mayReadMetrics(token string) error {
	var review struct {
		Status struct {
			User    struct{ Username string }
			Allowed bool
		}
	}
	if err := c.Call("POST", "/apis/authentication.k8s.io/v1/tokenreviews", Object{"spec": Object{"token": token}}, &review); err != nil {
		return err
	}
	user := review.Status.User.Username
	access := Object{"user": user, "resourceAttributes": Object{"verb": "get", "resource": "nodes", "subresource": "metrics"}}
	err := c.Call("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", Object{"spec": access}, &review)
	if err == nil && !review.Status.Allowed {
		return fmt.Errorf("%s may not get nodes/metrics", user)
	}
	return err
}

func now() string { return time.Now().UTC().Format(time.RFC3339) }

// controllerFlags are flags of kube-controller-manager. It fills the Secrets of service accounts only if it has the signing key.
var controllerFlags = []string{"--root-ca-file=ca.crt", "--service-account-private-key-file=tls.key", "--flex-volume-plugin-dir=plugins"}
