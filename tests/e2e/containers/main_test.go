// Tests of the image in real containers, in a guest of QEMU: `make containers`.
package containers

import (
	"bytes"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ringwood/tests/e2e/kubernetes/cluster"
)

var (
	checkout = absolute("../../..")
	// output has the disks of the guest, and a folder with logs for each test.
	output = filepath.Join(checkout, "target/containers")

	hold = flag.Bool("hold", false, "after a failure, keep the guest until its QEMU is ended")
)

func TestMain(m *testing.M) { cluster.Main(m.Run) }

func absolute(path string) string {
	path, err := filepath.Abs(path)
	if err != nil {
		panic(err)
	}
	return path
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// try runs a program on the host, and returns its standard output.
func try(program string, arguments ...string) (string, error) {
	var messages bytes.Buffer
	command := exec.Command(program, arguments...)
	command.Stderr = &messages
	text, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", command, err, text, &messages)
	}
	return strings.TrimSpace(string(text)), err
}

func onHost(t *testing.T, script string) {
	t.Helper()
	_, err := try("sh", "-ec", script)
	check(t, err)
}

func contains(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("%q is not in:\n%s", part, text)
		}
	}
	return nil
}
