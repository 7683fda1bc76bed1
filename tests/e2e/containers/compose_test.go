package containers

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const compose = "ALERTMANAGER_ADDRESS=0.0.0.0 COMPOSE_HTTP_TIMEOUT=600 docker-compose --file /inputs/ringwood/docker-compose.yml --file /inputs/compose.yml "

// TestCompose runs docker-compose.yml with one shard, and without Grafana, which has no stand-in image.
func TestCompose(t *testing.T) {
	const processes = 7
	querier := server(guestAddress + ":9090")
	alertmanager := server(guestAddress + ":9093")
	g := startGuest(t, coreWithOwnClock)
	defer g.holdIfFailed(t)
	g.startDocker(t, "alertmanager", "node-exporter", "versitygw", "busybox")
	up := compose + "up --detach --no-build " + g.do(t, compose+"config --services | grep -v grafana | xargs")
	defer g.save(t, "last.log", compose+"logs --no-color")

	g.do(t, up)
	querier.waitFor(t, fmt.Sprint(`sum(up{job="ringwood"}) == `, processes))
	querier.waitFor(t, `node_memory_MemTotal_bytes{job="node"}`)
	alertmanager.waitForText(t, "/api/v2/alerts", "Watchdog")
	now := g.now(t)
	_, err := alertmanager.send("POST", "/api/v2/silences", fmt.Sprintf(
		`{"matchers": [{"name": "alertname", "value": "Planned", "isRegex": false}], "startsAt": %q, "endsAt": %q,
		"createdBy": "test", "comment": "maintenance"}`,
		now.Format(time.RFC3339), now.Add(time.Hour).Format(time.RFC3339)))
	check(t, err)
	history := querier.samples(t)
	volumes := g.do(t, "docker volume ls --quiet")

	g.do(t, compose+"stop")
	g.save(t, "first.log", compose+"logs --no-color")
	g.checkContainers(t)
	g.do(t, compose+"down")

	g.do(t, up)
	querier.checkHistory(t, history, processes, g.now(t))
	alertmanager.waitForText(t, "/api/v2/alerts", "Watchdog")
	alertmanager.waitForText(t, "/api/v2/silences", "maintenance")
	g.checkContainers(t)
	if second := g.do(t, "docker volume ls --quiet"); second != volumes {
		t.Errorf("the second start has other volumes:\n%s\nThe first had:\n%s", second, volumes)
	}
	if g.do(t, "find /var/lib/docker/volumes/ringwood_store/_data/ringwood -type f") == "" {
		t.Error("the bucket is empty")
	}
	// The manual runs commands in the image, which has no shell.
	t.Log(g.do(t, compose+"exec -T ingester-1 ringwood ctl status --wait"))
}

// checkContainers checks that no container of Ringwood was restarted, was killed or has failed.
func (g guest) checkContainers(t *testing.T) {
	t.Helper()
	states := g.do(t, `docker inspect --format '{{.Name}} restarts={{.RestartCount}} exit={{.State.ExitCode}}' \
		$(docker ps --all --quiet --filter ancestor=ringwood)`)
	for state := range strings.SplitSeq(states, "\n") {
		if !strings.HasSuffix(state, " restarts=0 exit=0") {
			t.Error(state)
		}
	}
}
