package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const adminToken = "administrator"

// timeout is how long a test waits for a condition on a loaded machine.
const timeout = 6 * time.Minute

var clusters atomic.Int32

// Cluster is a Kubernetes cluster. Number N has the addresses 10.N.0.0/16: see network.go.
type Cluster struct {
	// Folder has the files of the cluster, with the output of all programs in its folder logs.
	Folder string

	number    int
	ctx       context.Context
	tasks     sync.WaitGroup
	log       *log.Logger
	client    *http.Client
	apiServer *os.Process
	images    map[string][]string
	addresses atomic.Int32
	lostNodes sync.Map
	launches  sync.Map
	hasUsage  atomic.Bool

	pods       cache[Pod]
	secrets    cache[secret]
	configMaps cache[configMap]
	claims     cache[claim]
	services   cache[service]
	slices     cache[endpointSlice]
}

// Start starts etcd and the API server, which end with the test. Programs are found in PATH.
func Start(t *testing.T, folder string) *Cluster {
	c := &Cluster{Folder: folder, number: int(clusters.Add(1)), ctx: t.Context()}
	t.Cleanup(c.tasks.Wait)
	check(os.RemoveAll(folder))
	check(os.MkdirAll(c.file("logs"), 0o755))
	c.log = log.New(c.logFile("nodes"), "", log.Ltime|log.Lmicroseconds)
	check(run("", "ip", "address", "add", c.address(), "dev", "lo"))
	c.writeCredentials()
	store := "http://" + c.address()
	c.Run("etcd", "--data-dir="+t.TempDir(), "--unsafe-no-fsync", "--listen-client-urls="+store+":2379",
		"--advertise-client-urls="+store+":2379", "--listen-peer-urls="+store+":2380")
	c.StartAPIServer(t)
	return c
}

func (c *Cluster) writeCredentials() {
	check(run("", "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=authority",
		"-keyout", c.file("ca.key"), "-out", c.file("ca.crt")))
	check(run("", "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=kubernetes",
		"-CA", c.file("ca.crt"), "-CAkey", c.file("ca.key"), "-addext", "basicConstraints=CA:FALSE",
		"-addext", "subjectAltName=DNS:kubernetes,IP:"+c.address()+",IP:"+c.ip(serviceNet, 1),
		"-keyout", c.file("tls.key"), "-out", c.file("tls.crt")))
	// With this certificate, the API server passes requests on to aggregated APIs.
	check(run("", "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=front-proxy",
		"-CA", c.file("ca.crt"), "-CAkey", c.file("ca.key"), "-addext", "basicConstraints=CA:FALSE",
		"-keyout", c.file("proxy.key"), "-out", c.file("proxy.crt")))
	check(os.WriteFile(c.file("tokens.csv"), []byte(adminToken+",admin,1,system:masters\n"), 0o600))
	check(os.WriteFile(c.Kubeconfig(), fmt.Appendf(nil, `
apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: admin, user: {token: %s}}]
contexts: [{name: test, context: {cluster: test, user: admin, namespace: monitoring}}]
`, c.server(), c.file("ca.crt"), adminToken), 0o600))
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(must(os.ReadFile(c.file("ca.crt"))))
	c.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authorities}, ForceAttemptHTTP2: true}}
}

// StartAPIServer starts the API server, and waits until it is ready.
func (c *Cluster) StartAPIServer(t *testing.T) {
	c.apiServer = c.Run("kube-apiserver", "--etcd-servers=http://"+c.address()+":2379",
		"--bind-address="+c.address(), "--advertise-address="+c.address(),
		"--tls-cert-file=tls.crt", "--tls-private-key-file=tls.key", "--token-auth-file=tokens.csv",
		"--authorization-mode=RBAC", "--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file=tls.key", "--service-account-signing-key-file=tls.key",
		"--proxy-client-cert-file=proxy.crt", "--proxy-client-key-file=proxy.key",
		"--requestheader-client-ca-file=ca.crt", "--requestheader-allowed-names=front-proxy",
		"--requestheader-username-headers=X-Remote-User", "--requestheader-group-headers=X-Remote-Group",
		"--requestheader-extra-headers-prefix=X-Remote-Extra-",
		"--service-cluster-ip-range="+c.ip(serviceNet, 0)+"/24")
	Wait(t, "the API server is ready", func() error { return c.Call("GET", "/readyz", nil, nil) })
}

// KillAPIServer kills the API server.
func (c *Cluster) KillAPIServer() { check(c.apiServer.Kill()) }

// Kubeconfig is the file with the credentials of an administrator. Its default namespace is monitoring.
func (c *Cluster) Kubeconfig() string { return c.file("kubeconfig") }

// Run starts a program in the cluster's folder. It ends with the cluster.
func (c *Cluster) Run(program string, arguments ...string) *os.Process {
	command, output := c.command(program, arguments), c.logFile(program)
	defer output.Close()
	command.Stdout, command.Stderr = output, output
	check(command.Start())
	c.tasks.Go(func() { c.log.Printf("%s has ended: %v", program, command.Wait()) })
	return command.Process
}

// Try runs a client such as helm or kubectl, and returns its standard output.
func (c *Cluster) Try(input, program string, arguments ...string) (string, error) {
	var messages bytes.Buffer
	command := c.command(program, arguments)
	command.Stdin, command.Stderr = strings.NewReader(input), &messages
	output, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", command, err, output, &messages)
	}
	return string(output), err
}

// Do runs a client that must succeed.
func (c *Cluster) Do(t *testing.T, program string, arguments ...string) string {
	t.Helper()
	output, err := c.Try("", program, arguments...)
	if err != nil {
		t.Fatal(err)
	}
	return output
}

// Apply creates or changes the objects of a manifest.
func (c *Cluster) Apply(t *testing.T, manifest string) {
	t.Helper()
	if _, err := c.Try(manifest, "kubectl", "apply", "--server-side", "--filename=-"); err != nil {
		t.Fatal(err)
	}
}

// Pods are the last known pods of all namespaces.
func (c *Cluster) Pods() []Pod { return c.pods.all() }

// Wait waits until a condition returns no error.
func Wait(t *testing.T, what string, condition func() error) {
	t.Helper()
	start := time.Now()
	for err := condition(); err != nil; err = condition() {
		if time.Since(start) > timeout {
			t.Fatalf("waited %s until %s: %v", timeout, what, err)
		}
		time.Sleep(time.Second)
	}
	t.Logf("%s %s, after %.0f s", time.Now().Format(time.TimeOnly), what, time.Since(start).Seconds())
}

// every repeats a step until the cluster ends. Errors are logged: the API server may be away.
func (c *Cluster) every(pause time.Duration, step func() error) {
	c.tasks.Go(func() {
		for ; c.ctx.Err() == nil; sleep(c.ctx, pause) {
			c.report(step())
		}
	})
}

func (c *Cluster) report(err error) {
	if err != nil {
		c.log.Print(err)
	}
}

func (c *Cluster) command(program string, arguments []string) *exec.Cmd {
	command := exec.CommandContext(c.ctx, program, arguments...)
	command.Dir, command.Env = c.Folder, []string{"KUBECONFIG=" + c.Kubeconfig(), "HOME=" + c.Folder}
	return command
}

func (c *Cluster) server() string { return "https://" + c.address() + ":6443" }

func (c *Cluster) file(path ...string) string { return filepath.Join(c.Folder, filepath.Join(path...)) }

func (c *Cluster) logFile(name string) *os.File {
	return must(os.OpenFile(c.file("logs", name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644))
}

func sleep(ctx context.Context, pause time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
}

func seconds(count int) time.Duration { return time.Duration(count) * time.Second }
