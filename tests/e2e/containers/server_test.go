package containers

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"ringwood/tests/e2e/kubernetes/cluster"
)

var client = http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

// server is the address of Ringwood or of an Alertmanager.
type server string

func (s server) send(method, path, document string) (string, error) {
	request, err := http.NewRequest(method, "http://"+string(s)+path, strings.NewReader(document))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s: %s", path, response.Status, text)
	}
	return string(text), err
}

func (s server) waitForText(t *testing.T, path, part string) {
	t.Helper()
	cluster.Wait(t, path+" has "+part, func() error {
		text, err := s.send("GET", path, "")
		if err != nil {
			return err
		}
		return contains(text, part)
	})
}

type series struct {
	Metric map[string]string
	Values [][2]json.Number
}

// waitFor waits until an expression has a result, and returns it.
func (s server) waitFor(t *testing.T, expression string) []series {
	t.Helper()
	var answer struct{ Data struct{ Result []series } }
	cluster.Wait(t, expression, func() error {
		text, err := s.send("GET", "/api/v1/query?query="+url.QueryEscape(expression), "")
		if err != nil {
			return err
		}
		check(t, json.Unmarshal([]byte(text), &answer))
		if len(answer.Data.Result) == 0 {
			return fmt.Errorf("the answer is %s", text)
		}
		return nil
	})
	return answer.Data.Result
}

// samples returns those of `up` of the last hour, as a set of texts.
func (s server) samples(t *testing.T) map[string]bool {
	t.Helper()
	all := map[string]bool{}
	for _, series := range s.waitFor(t, "up[1h]") {
		for _, sample := range series.Values {
			all[fmt.Sprint(series.Metric, sample)] = true
		}
	}
	return all
}

// checkHistory waits for new scrapes of this many processes of Ringwood, and checks that all earlier samples are still there.
func (s server) checkHistory(t *testing.T, earlier map[string]bool, processes int, since time.Time) {
	t.Helper()
	s.waitFor(t, fmt.Sprintf(`sum(up{job="ringwood"} and timestamp(up) > %d) == %d`, since.Unix(), processes))
	present := s.samples(t)
	for sample := range earlier {
		if !present[sample] {
			t.Fatalf("%s is lost", sample)
		}
	}
	t.Logf("all %d earlier samples are there", len(earlier))
}
