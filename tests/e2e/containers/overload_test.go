package containers

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

var (
	memoryMiB = flag.Int("memory", 300, "memory limit of the overloaded container in MiB")
	percent   = flag.Int("percent", 5, "size of the loads, in percent of those of make overload")
	minutes   = flag.Int("minutes", 3, "duration of the loads")
	interval  = flag.Int("interval", 15, "interval of the second tenant's scrapes and rules in seconds")
)

// TestOverload runs the test of `make overload` against one container that has all roles, and one of the guest's two cores.
func TestOverload(t *testing.T) {
	g := startGuest(t, twoCoresInRealTime)
	defer g.holdIfFailed(t)
	g.startDocker(t)
	defer g.save(t, "ringwood.log", "docker logs overloaded")

	loads := exec.Command("sh", "-c",
		"ulimit -n $(ulimit -Hn) && exec cargo test --offline --workspace --test cluster overload:: -- --nocapture")
	loads.Dir = checkout
	loads.Env = append(os.Environ(),
		"OVERLOAD_CONTAINER="+absolute("guest/overloaded"),
		fmt.Sprintf("OVERLOAD_LIMITS=--memory=%dm --cpus=1", *memoryMiB),
		fmt.Sprint("OVERLOAD_PERCENT=", *percent),
		fmt.Sprint("OVERLOAD_INTERVAL=", *interval),
		fmt.Sprint("OVERLOAD_SECONDS=", 60**minutes))
	loads.Stdout = os.Stdout
	loads.Stderr = os.Stderr
	if err := loads.Run(); err != nil {
		t.Errorf("the overload test has failed: %v", err)
	}

	check(t, contains(g.do(t, "docker inspect --format '{{json .State}}' overloaded"), `"Running":true`, `"OOMKilled":false`))
	t.Log(g.do(t, `grep VmHWM /proc/$(docker inspect --format '{{.State.Pid}}' overloaded)/status
		cd /sys/fs/cgroup/docker/$(docker inspect --format '{{.Id}}' overloaded)
		grep . memory.max memory.peak memory.events cpu.max cpu.stat`))
	checkBudget(t, server(guestAddress+":9090"))
}

// checkBudget checks that the process, which has no flag for it, has sized itself by its cgroup and not by the guest.
func checkBudget(t *testing.T, process server) {
	page, err := process.send("GET", "/metrics", "")
	check(t, err)
	value := func(name string) int {
		_, rest, _ := strings.Cut(page, "\n"+name+" ")
		text, _, _ := strings.Cut(rest, "\n")
		number, err := strconv.ParseFloat(text, 64)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return int(number)
	}
	limit := *memoryMiB << 20
	for name, wanted := range map[string]int{"ringwood_memory_limit_bytes": limit, "ringwood_ingester_head_memory_limit_bytes": limit / 2} {
		if found := value(name); found != wanted {
			t.Errorf("%s is %d instead of %d", name, found, wanted)
		}
	}
	runtime, err := process.send("GET", "/api/v1/status/runtimeinfo", "")
	check(t, err)
	check(t, contains(runtime, `"GOMAXPROCS":1,`))
}
