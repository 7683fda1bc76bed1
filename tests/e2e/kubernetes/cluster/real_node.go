package cluster

import (
	"strings"
	"testing"
)

// RealNode has the settings for the kubelet and the network plugin of another machine.
type RealNode struct{ Kubeconfig, PodNetwork, DNSAddress string }

// ExpectRealNode takes the place of StartNodes. It starts the rest of the control plane for one machine with a real kubelet and
// kube-proxy, which has this name, address and image of CoreDNS.
func (c *Cluster) ExpectRealNode(t *testing.T, name, address, dnsImage string) RealNode {
	flags := []string{"--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0"}
	c.Run("kube-scheduler", flags...)
	// The clock of an emulated machine may be slow, and with it the heartbeats of its kubelet.
	c.Run("kube-controller-manager", append(append(flags, "--node-monitor-grace-period=1h"), controllerFlags...)...)
	c.pods.follow(c, "/api/v1/pods")
	check(run("", "ip", "route", "add", c.ip(0, 0)+"/16", "via", address))
	c.Apply(t, strings.NewReplacer(
		"DNS_ADDRESS", c.dnsAddress(),
		"nodeName: node-1", "nodeSelector: {kubernetes.io/hostname: "+name+"}",
		"image: coredns", "image: "+dnsImage,
	).Replace(addons))
	return RealNode{
		Kubeconfig: c.Do(t, "kubectl", "config", "view", "--flatten"),
		PodNetwork: c.ip(firstPodNet, 0) + "/24",
		DNSAddress: c.dnsAddress(),
	}
}
