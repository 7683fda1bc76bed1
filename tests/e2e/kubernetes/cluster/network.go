package cluster

import (
	"fmt"
	"strings"
	"time"
)

// The third byte of addresses. The network namespace of the test routes between all of them, and has the control plane.
const (
	controlNet = iota
	nodeNet
	serviceNet
	balancerNet
	firstPodNet
)

func (c *Cluster) ip(net, host int) string { return fmt.Sprintf("10.%d.%d.%d", c.number, net, host) }

// ControlPlane is the address of the control plane. Pods also reach servers of the test there.
func (c *Cluster) ControlPlane() string { return c.address() }

func (c *Cluster) address() string { return c.ip(controlNet, 1) }

func (c *Cluster) dnsAddress() string { return c.ip(serviceNet, 10) }

// newPodAddress is never the same twice, so that clients have to resolve the name of a new pod again.
func (c *Cluster) newPodAddress() string {
	count := int(c.addresses.Add(1))
	return c.ip(firstPodNet+count/250, 1+count%250)
}

// addHost creates a network namespace, whose name is its address.
func (c *Cluster) addHost(address string) {
	check(run(fmt.Sprintf(`netns add %[1]s
link add name v%[1]s up type veth peer name eth0 netns %[1]s
route add %[1]s dev v%[1]s src %[2]s
`, address, c.address()), "ip", "-batch", "-"))
	check(run(fmt.Sprintf(`link set lo up
link set eth0 up
address add %s dev eth0
route add default via %s dev eth0 onlink
`, address, c.address()), "ip", "-netns", address, "-batch", "-"))
}

// disconnect lets packets for a host vanish without an error, as in the network of a cloud.
func disconnect(address string) {
	check(run(fmt.Sprintf("link set v%[1]s down\nroute replace blackhole %[1]s\n", address), "ip", "-batch", "-"))
}

func removeHost(address string) {
	disconnect(address)
	check(run("", "ip", "netns", "delete", address))
}

// startProxy translates the addresses of Services. Like kube-proxy, it follows changes once a second.
func (c *Cluster) startProxy() {
	// The test's own connections need a route before their address is translated.
	check(run("", "ip", "route", "add", c.ip(serviceNet, 0)+"/24", "dev", "lo", "src", c.address()))
	applied := ""
	c.every(time.Second, func() error {
		if rules := c.rules(); rules != applied {
			check(run(rules, "nft", "--file", "-"))
			applied = rules
		}
		return c.publishBalancers()
	})
}

// rules are those for nftables. Other clusters reach only the load balancers.
func (c *Cluster) rules() string {
	own := c.ip(0, 0) + "/16"
	rules := fmt.Sprintf("ip daddr %s/24 tcp dport %d dnat to %s\n", c.ip(nodeNet, 0), kubeletPort, c.address())
	for _, service := range c.services.all() {
		for _, port := range service.Spec.Ports {
			backends := c.backends(service, port.Name)
			if service.Spec.ClusterIP == "None" || len(backends) == 0 {
				continue
			}
			action := fmt.Sprintf("%s dport %d dnat ip to numgen random mod %d map { %s }",
				strings.ToLower(port.Protocol), port.Port, len(backends), strings.Join(backends, ", "))
			rules += fmt.Sprintf("ip saddr %s ip daddr %s %s\n", own, service.Spec.ClusterIP, action)
			if service.Spec.Type == "LoadBalancer" {
				rules += fmt.Sprintf("ip daddr %s %s\n", c.balancerAddress(service), action)
			}
		}
	}
	return fmt.Sprintf(`table ip cluster%[1]d
delete table ip cluster%[1]d
table ip cluster%[1]d {
	chain services {
		%[2]s
	}
	chain arriving { type nat hook prerouting priority -100; jump services; }
	chain leaving { type nat hook output priority -100; jump services; }
	chain passing {
		type filter hook forward priority 0
		ct status dnat accept
		ip daddr %[4]s/24 reject
		ip daddr %[3]s ip saddr != %[3]s drop
	}
}
`, c.number, rules, own, c.ip(serviceNet, 0))
}

// backends are the ready endpoints of a Service's port, as the elements of a map of nftables.
func (c *Cluster) backends(service service, name string) (all []string) {
	for _, slice := range c.slices.all() {
		if slice.Namespace != service.Namespace || slice.Labels["kubernetes.io/service-name"] != service.Name {
			continue
		}
		for _, port := range slice.Ports {
			for _, endpoint := range slice.Endpoints {
				if port.Name == name && endpoint.Conditions.Ready {
					all = append(all, fmt.Sprintf("%d : %s . %d", len(all), endpoint.Addresses[0], port.Port))
				}
			}
		}
	}
	return all
}

func (c *Cluster) balancerAddress(service service) string {
	return fmt.Sprintf("10.%d.%d.%s", c.number, balancerNet, strings.Split(service.Spec.ClusterIP, ".")[3])
}

func (c *Cluster) publishBalancers() error {
	for _, service := range c.services.all() {
		if service.Spec.Type == "LoadBalancer" && len(service.Status.LoadBalancer.Ingress) == 0 {
			status := Object{"loadBalancer": Object{"ingress": []Object{{"ip": c.balancerAddress(service)}}}}
			return c.Call("PATCH", service.path("services")+"/status", Object{"status": status}, nil)
		}
	}
	return nil
}
