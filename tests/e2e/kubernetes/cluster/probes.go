package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
)

// runProbes probes a container while it runs, and calls kill if its startup or liveness probe fails.
func (w *worker) runProbes(running context.Context, kill func()) {
	starting, started := context.WithCancel(running)
	defer started()
	w.repeat(starting, w.container.StartupProbe, started, kill)
	go w.repeat(running, w.container.LivenessProbe, func() {}, kill)
	w.repeat(running, w.container.ReadinessProbe, func() { w.isReady.Store(true) }, func() { w.isReady.Store(false) })
}

func (w *worker) repeat(ctx context.Context, probe *probe, passed, failed func()) {
	if probe == nil {
		passed()
		return
	}
	for failures := 0; ; sleep(ctx, seconds(probe.PeriodSeconds)) {
		err := w.try(probe)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			failures = 0
			passed()
		} else if failures++; failures == probe.FailureThreshold {
			w.log.Printf("a probe has failed: %v", err)
			failed()
		}
	}
}

func (w *worker) try(probe *probe) error {
	limit := seconds(probe.TimeoutSeconds)
	if probe.TCPSocket != nil {
		connection, err := net.DialTimeout("tcp", w.endpoint(probe.TCPSocket.Port), limit)
		if err != nil {
			return err
		}
		return connection.Close()
	}
	client := http.Client{Timeout: limit, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + w.endpoint(probe.HTTPGet.Port) + probe.HTTPGet.Path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= 400 {
		return fmt.Errorf("%s: %s", response.Request.URL, response.Status)
	}
	return nil
}

// endpoint is the address of a port, which is a name or a number.
func (w *worker) endpoint(port any) string {
	for _, declared := range w.container.Ports {
		if declared.Name == port {
			port = declared.ContainerPort
		}
	}
	return fmt.Sprintf("%s:%v", w.podIP, port)
}
