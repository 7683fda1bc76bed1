package containers

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"ringwood/tests/e2e/kubernetes/cluster"
)

// guestAddress is set by guest/init. The host is 10.0.0.1, and has no route to the outside.
const guestAddress = "10.0.0.2"

// guest is an emulated machine. Changes of its disk end with it.
type guest struct{ logs string }

// processor has the flags of QEMU for a guest's cores and clock.
type processor []string

var (
	// The clock of this core counts a nanosecond for each instruction, and follows the host only while the core is idle.
	// So timeouts in the guest do not depend on the speed or the load of the host.
	coreWithOwnClock = processor{"-smp", "1", "-icount", "shift=0"}
	// These are for tests that compare the guest's time with the host's.
	twoCoresInRealTime = processor{"-smp", "2"}
)

func startGuest(t *testing.T, cores processor) guest {
	g := guest{logs: filepath.Join(output, t.Name())}
	check(t, os.RemoveAll(g.logs))
	check(t, os.MkdirAll(g.logs, 0o755))
	t.Logf("logs are in %s", g.logs)
	onHost(t, "ip tuntap add guest mode tap; ip address add 10.0.0.1/24 dev guest; ip link set guest up")

	qemu := exec.Command("qemu-system-x86_64", "-accel", "tcg", "-cpu", "Westmere,+rdrand", "-m", "3072",
		"-nodefaults", "-display", "none", "-no-reboot", "-serial", "file:"+filepath.Join(g.logs, "console.log"),
		"-kernel", "kernel", "-initrd", "initrd",
		// Without norandmaps, QEMU would translate a program again for each of its processes.
		"-append", "console=ttyS0 root=/dev/vda rw init=/init panic=-1 mitigations=off apparmor=0 tsc=reliable no_timer_check norandmaps",
		"-snapshot", "-drive", "file=root.ext4,format=raw,if=virtio", "-drive", "file=inputs.ext4,format=raw,if=virtio",
		"-netdev", "tap,id=host,ifname=guest,script=no,downscript=no", "-device", "virtio-net-pci,netdev=host,romfile=")
	qemu.Args = append(qemu.Args, cores...)
	qemu.Dir = output
	qemu.Stderr = os.Stderr
	check(t, qemu.Start())
	ended := make(chan struct{})
	go func() {
		t.Logf("the guest has ended: %v", qemu.Wait())
		close(ended)
	}()
	t.Cleanup(func() {
		if err := qemu.Process.Kill(); err != nil {
			t.Errorf("stop the guest: %v", err)
		}
		<-ended
		t.Logf("it took %s of CPU time", (qemu.ProcessState.UserTime() + qemu.ProcessState.SystemTime()).Round(time.Second))
		onHost(t, "ip link delete guest; nft flush ruleset")
	})
	cluster.Wait(t, "the guest answers", func() error {
		select {
		case <-ended:
			t.Fatal("the guest did not start: see console.log")
		default:
		}
		_, err := g.try("true")
		return err
	})
	return g
}

func (g guest) try(script string) (string, error) { return try("guest/ssh", "set -e; "+script) }

// do runs a script that must succeed.
func (g guest) do(t *testing.T, script string) string {
	t.Helper()
	text, err := g.try(script)
	check(t, err)
	return text
}

// now returns the time of the guest, which may be behind that of the host.
func (g guest) now(t *testing.T) time.Time {
	now, err := time.Parse(time.RFC3339, g.do(t, "date --iso-8601=seconds"))
	check(t, err)
	return now
}

// save writes the output of a script into a log.
func (g guest) save(t *testing.T, name, script string) {
	text, err := g.try("exec 2>&1; " + script)
	if err != nil {
		t.Errorf("save %s: %v", name, err)
	}
	check(t, os.WriteFile(filepath.Join(g.logs, name), []byte(text), 0o644))
}

// holdIfFailed is deferred, because a control plane ends before the cleanups of its test run.
func (g guest) holdIfFailed(t *testing.T) {
	if !*hold || !t.Failed() {
		return
	}
	t.Logf("for a shell in the guest, run: nsenter --net --target PID_OF_QEMU %s", absolute("guest/ssh"))
	for _, err := g.try("true"); err == nil; _, err = g.try("true") {
		time.Sleep(20 * time.Second)
	}
}

// startDocker loads Ringwood's image, which it also tags as latest, and these stand-in images.
func (g guest) startDocker(t *testing.T, standIns ...string) {
	// dockerd would wait only briefly for a containerd of its own.
	g.do(t, `containerd >/var/log/containerd.log 2>&1 &
		ctr --connect-timeout=2m version
		dockerd --containerd=/run/containerd/containerd.sock >/var/log/dockerd.log 2>&1 &`)
	t.Cleanup(func() { g.save(t, "dockerd.log", "cat /var/log/dockerd.log") })
	cluster.Wait(t, "Docker answers", func() error {
		_, err := g.try("docker version")
		return err
	})
	for _, image := range append(standIns, "ringwood") {
		t.Log(g.do(t, "docker load --quiet --input /inputs/images/"+image+".tar"))
	}
	g.do(t, "docker tag ringwood:$(/inputs/ringwood/deploy/version) ringwood:latest")
}
