// Package cluster runs Kubernetes clusters for tests, without a container runtime.
//
// etcd, the API server, the controller manager, the scheduler and CoreDNS are the real programs. This package takes the parts
// of kubelet, kube-proxy, a load balancer and a volume provisioner. A container is a program of this machine that runs as
// process 1 on a read-only root, in the network namespace of its pod.
package cluster

import (
	"bytes"
	"fmt"
	"log"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
)

// stage is the environment variable that tells the test binary why it was started again.
const stage = "RINGWOOD_TEST_STAGE"

// Main runs the tests in new namespaces. They have no route to the outside, and all their processes, mounts and network
// devices end with them.
func Main(tests func() int) {
	switch os.Getenv(stage) {
	case "container":
		log.Fatal(enterContainer(os.Args[1]))
	case "tests":
		check(syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""))
		check(syscall.Mount("proc", "/proc", "proc", 0, ""))
		check(syscall.Mount("tmpfs", "/run", "tmpfs", 0, ""))
		check(run("", "ip", "link", "set", "lo", "up"))
		check(os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0))
		os.Exit(tests())
	}
	// Pdeathsig is sent when the starting thread ends.
	runtime.LockOSThread()
	command := exec.Command(Self(), os.Args[1:]...)
	command.Env = append(os.Environ(), stage+"=tests")
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	command.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID,
		Pdeathsig:  syscall.SIGKILL,
	}
	if err := command.Start(); err != nil {
		log.Fatalf("create namespaces, which needs root: %v", err)
	}
	if command.Wait() != nil {
		os.Exit(1)
	}
}

// Self is the path of the test binary.
func Self() string { return must(os.Executable()) }

func run(input, program string, arguments ...string) error {
	command := exec.Command(program, arguments...)
	command.Stdin = strings.NewReader(input)
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s\n%s", command, err, bytes.TrimSpace(output), input)
	}
	return nil
}

// check ends the tests if their own machinery fails.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
