package kubernetes

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"ringwood/tests/e2e/kubernetes/cluster"
)

const (
	// shopTargets are six pods for each of three monitors, which are scraped at this interval.
	shopTargets = 18
	interval    = 5 * time.Second
	// writtenSeries are enough to reach all shards.
	writtenSeries = 24
)

// load writes and queries through the Service of the queriers, twice a second.
type load struct {
	server
	mutex sync.Mutex
	// acknowledged has the timestamps of successful writes, which are also their values.
	acknowledged []int64
	failures     []string
}

// tolerance is what a step may cost. Nothing may cost an acknowledged sample.
type tolerance struct {
	failedRequests bool
	missedScrapes  int
}

func startLoad(t *testing.T, s server) *load {
	l := &load{server: s}
	go func() {
		for ; t.Context().Err() == nil; time.Sleep(500 * time.Millisecond) {
			l.writeAndQuery()
		}
	}()
	return l
}

func (l *load) writeAndQuery() {
	now, lines := time.Now(), ""
	for series := range writtenSeries {
		lines += fmt.Sprintf("written,series=%d time=%[2]d %[2]d\n", series, now.UnixMilli())
	}
	_, err := l.send("POST", "/write?precision=ms", lines)
	isWritten := err == nil
	if isWritten {
		_, err = l.query("count(written_time)")
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if isWritten {
		l.acknowledged = append(l.acknowledged, now.UnixMilli())
	}
	if err != nil {
		l.failures = append(l.failures, fmt.Sprint(now.Format(time.TimeOnly), " ", err))
	}
}

// check checks all writes so far, and the scrapes and requests since a time.
func (l *load) check(t *testing.T, since time.Time, allowed tolerance) {
	end := time.Now()
	l.waitFor(t, fmt.Sprintf(`count(timestamp(up{namespace="shop",cluster="home"}) > %d)`, end.Unix()), shopTargets)
	var acknowledged []int64
	var failures []string
	cluster.Wait(t, "a write is acknowledged", func() error {
		l.mutex.Lock()
		defer l.mutex.Unlock()
		if len(l.acknowledged) == 0 || slices.Max(l.acknowledged) < end.UnixMilli() {
			return fmt.Errorf("failures: %q", l.failures)
		}
		acknowledged, failures, l.failures = slices.Clone(l.acknowledged), l.failures, nil
		return nil
	})
	if len(failures) > 0 && !allowed.failedRequests {
		t.Errorf("requests have failed: %q", failures)
	}
	l.checkWrites(t, acknowledged)
	l.checkScrapes(t, "home", since, allowed.missedScrapes)
	t.Logf("%d samples are acknowledged; %d requests have failed", len(acknowledged)*writtenSeries, len(failures))
}

func (s server) checkWrites(t *testing.T, acknowledged []int64) {
	found, err := s.query("written_time[3h]")
	if err != nil || len(found) != writtenSeries {
		t.Fatalf("%d written series are found: %v", len(found), err)
	}
	for _, series := range found {
		stored := map[string]bool{}
		for _, sample := range series.Values {
			stored[sample[1].String()] = true
		}
		for _, written := range acknowledged {
			if !stored[fmt.Sprint(written)] {
				t.Fatalf("%v lacks the acknowledged sample of %s", series.Metric, time.UnixMilli(written))
			}
		}
	}
}

// checkScrapes checks the distances between the successful scrapes of the shop in a ring.
func (s server) checkScrapes(t *testing.T, ring string, since time.Time, mayMiss int) {
	found, err := s.query(fmt.Sprintf(`orders_total{namespace="shop",kind="0",cluster=%q}[3h]`, ring))
	if err != nil || len(found) != shopTargets {
		t.Fatalf("%d scraped series are found: %v", len(found), err)
	}
	// A scrape that starts late on a loaded machine has a later timestamp. A missed one doubles the distance.
	limit, longest := interval*time.Duration(mayMiss)+interval*9/5, time.Duration(0)
	for _, series := range found {
		var previous time.Time
		for _, sample := range series.Values {
			seconds, err := sample[0].Float64()
			if err != nil {
				t.Fatal(err)
			}
			at := time.UnixMilli(int64(seconds * 1000))
			if gap := at.Sub(previous); at.After(since) && !previous.IsZero() {
				if longest = max(longest, gap); gap > limit {
					t.Errorf("%s of job %s has no sample for %s before %s",
						series.Metric["pod"], series.Metric["job"], gap, at.Format(time.TimeOnly))
				}
			}
			previous = at
		}
	}
	t.Logf("the longest distance between two scrapes in %s is %s", ring, longest)
}
