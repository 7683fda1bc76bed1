package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"
)

// restartPause is the time between the end of a container and its next start.
const restartPause = 3 * time.Second

// worker runs one pod.
type worker struct {
	*Cluster
	pod             Pod
	container       container
	podIP, hostIP   string
	phase           string
	state           Object
	lastState       Object
	restarts        int
	sidecars        []*exec.Cmd
	isReady         atomic.Bool
	reported, token string
}

// runPod returns when the pod is deleted, or its node is lost.
func (c *Cluster) runPod(pod Pod, hostIP string) {
	w := &worker{Cluster: c, pod: pod, container: pod.Spec.Containers[0], podIP: hostIP, hostIP: hostIP, phase: "Pending"}
	if !pod.Spec.HostNetwork {
		w.podIP = c.newPodAddress()
		c.addHost(w.podIP)
		defer removeHost(w.podIP)
	}
	for w.refresh() && w.pod.DeletionGracePeriodSeconds == nil {
		if w.phase == "Succeeded" || w.phase == "Failed" {
			w.reportStatus()
			sleep(c.ctx, tick)
		} else if command, err := w.startContainers(); err != nil {
			c.log.Printf("%s can't start yet: %v", pod.Name, err)
			sleep(c.ctx, time.Second)
		} else {
			code := w.supervise(command)
			w.stopSidecars()
			w.ended(code)
		}
	}
	for ; w.refresh(); sleep(c.ctx, tick) {
		options := Object{"gracePeriodSeconds": 0, "preconditions": Object{"uid": pod.UID}}
		if err := c.Call("DELETE", pod.path("pods"), options, nil); !errors.Is(err, errGone) {
			c.report(err)
		}
	}
	c.report(os.RemoveAll(c.file("pods", pod.UID)))
}

// startContainers runs the init containers, and starts the others. Only the first is supervised: the rest start and end with it.
func (w *worker) startContainers() (*exec.Cmd, error) {
	for _, container := range w.pod.Spec.InitContainers {
		command, err := w.startContainer(container)
		if err != nil {
			return nil, err
		}
		if err := command.Wait(); err != nil {
			return nil, fmt.Errorf("%s: %w", container.Name, err)
		}
	}
	for _, container := range w.pod.Spec.Containers[1:] {
		command, err := w.startContainer(container)
		if err != nil {
			w.stopSidecars()
			return nil, err
		}
		w.sidecars = append(w.sidecars, command)
	}
	command, err := w.startContainer(w.container)
	if err != nil {
		w.stopSidecars()
	}
	return command, err
}

func (w *worker) stopSidecars() {
	for _, command := range w.sidecars {
		w.report(command.Process.Kill())
		w.log.Printf("a sidecar of %s has ended: %v", w.pod.Name, command.Wait())
	}
	w.sidecars = nil
}

// refresh reads the pod from the cache. It returns false if the pod or its node is gone.
func (w *worker) refresh() bool {
	pod, _ := w.pods.get(w.pod.Namespace, w.pod.Name)
	if pod.UID != w.pod.UID {
		return false
	}
	w.pod = pod
	return w.ctx.Err() == nil && !w.isLost(pod.Spec.NodeName)
}

// supervise probes a container, and stops it when its pod is deleted. It returns the exit code.
func (w *worker) supervise(command *exec.Cmd) int {
	w.log.Printf("%s runs on %s at %s", w.pod.Name, w.pod.Spec.NodeName, w.podIP)
	w.phase, w.state = "Running", Object{"running": Object{"startedAt": now()}}
	running, ended := context.WithCancel(context.Background())
	go func(name string) {
		w.log.Printf("%s has ended: %v", name, command.Wait())
		ended()
	}(w.pod.Name)
	signalAfter := func(pause time.Duration, signal syscall.Signal) {
		if sleep(running, pause); running.Err() == nil {
			w.report(command.Process.Signal(signal))
		}
	}
	go w.runProbes(running, func() { signalAfter(0, syscall.SIGKILL) })
	for isStopping := false; running.Err() == nil; sleep(running, tick) {
		if !w.refresh() {
			if !w.pod.Spec.HostNetwork {
				disconnect(w.podIP)
			}
			signalAfter(0, syscall.SIGKILL)
			continue
		}
		if grace := w.pod.DeletionGracePeriodSeconds; grace != nil && !isStopping {
			isStopping = true
			w.log.Printf("%s is being deleted", w.pod.Name)
			go signalAfter(seconds(w.container.Lifecycle.PreStop.Sleep.Seconds), syscall.SIGTERM)
			go signalAfter(seconds(*grace), syscall.SIGKILL)
		}
		w.reportStatus()
	}
	return command.ProcessState.ExitCode()
}

func (w *worker) ended(code int) {
	w.isReady.Store(false)
	reason := map[bool]string{true: "Completed", false: "Error"}[code == 0]
	w.state = Object{"terminated": Object{"exitCode": code, "reason": reason, "finishedAt": now()}}
	if !w.refresh() {
		return
	}
	policy := w.pod.Spec.RestartPolicy
	isOver := policy == "Never" || policy == "OnFailure" && code == 0 || w.pod.DeletionGracePeriodSeconds != nil
	switch {
	case !isOver:
		w.restarts++
		w.lastState = w.state
		w.state = Object{"waiting": Object{"reason": "CrashLoopBackOff"}}
		defer sleep(w.ctx, restartPause)
	case code == 0:
		w.phase = "Succeeded"
	default:
		w.phase = "Failed"
	}
	w.reportStatus()
}

// reportStatus writes the status if it has changed, or if the node controller has marked the pod as not ready.
func (w *worker) reportStatus() {
	isReady := w.isReady.Load()
	summary := fmt.Sprint(w.phase, w.state, isReady)
	if summary == w.reported && (isReady == w.pod.IsReady() || w.pod.DeletionGracePeriodSeconds != nil) {
		return
	}
	ready := map[bool]string{true: "True", false: "False"}[isReady]
	err := w.Call("PATCH", w.pod.path("pods")+"/status", Object{
		"metadata": Object{"uid": w.pod.UID},
		"status": Object{
			"phase": w.phase, "podIP": w.podIP, "hostIP": w.hostIP,
			"conditions": []Object{{"type": "Ready", "status": ready, "lastTransitionTime": now()}},
			"containerStatuses": []Object{{
				"name": w.container.Name, "image": w.container.Image, "ready": isReady, "restartCount": w.restarts, "state": w.state,
				"lastState": w.lastState,
			}},
		},
	}, nil)
	if w.report(err); err == nil {
		w.reported = summary
	}
}
