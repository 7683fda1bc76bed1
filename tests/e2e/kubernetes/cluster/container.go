package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// launch describes a container to the process that becomes it.
type launch struct {
	Root, Hostname, Resolver string
	Arguments, Environment   []string
	Mounts                   []mount
	User, Group, VolumeGroup int
}

type mount struct {
	Source, Target string
	IsReadOnly     bool
}

func (w *worker) startContainer(container container) (*exec.Cmd, error) {
	if container.Command != nil {
		panic(w.pod.Name + ": the test's nodes run a container only with the entry point of its image")
	}
	image, _, _ := strings.Cut(container.Image, ":")
	entry, found := w.images[image]
	if !found {
		return nil, fmt.Errorf("the test has no program for the image %s", image)
	}
	volumes, err := w.mounts(container)
	if err != nil {
		return nil, err
	}
	variables, err := w.environment(container)
	if err != nil {
		return nil, err
	}
	program, security := "/image/"+filepath.Base(entry[0]), w.pod.Spec.SecurityContext
	l := launch{
		Root: w.file("pods", w.pod.UID, "root"), Hostname: w.pod.Name,
		Resolver: fmt.Sprintf("search %s.svc.cluster.local svc.cluster.local cluster.local\nnameserver %s\noptions ndots:5\n",
			w.pod.Namespace, w.dnsAddress()),
		Mounts: append(volumes, mount{must(exec.LookPath(entry[0])), program, true}),
		User:   security.RunAsUser, Group: security.RunAsGroup, VolumeGroup: security.FsGroup,
	}
	for _, argument := range slices.Concat([]string{program}, entry[1:], container.Args) {
		l.Arguments = append(l.Arguments, expand(argument, variables))
	}
	for name, value := range variables {
		l.Environment = append(l.Environment, name+"="+value)
	}
	output := w.logFile(w.pod.Name)
	defer output.Close()
	command := l.command(w.podIP)
	command.Stdout, command.Stderr = output, output
	w.launches.Store(w.pod.UID, l)
	return command, command.Start()
}

func (l launch) command(address string) *exec.Cmd {
	// `ip netns exec` also creates a mount namespace.
	command := exec.Command("ip", "netns", "exec", address, Self(), string(must(json.Marshal(l))))
	command.Env = []string{stage + "=container"}
	command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS, Setsid: true}
	return command
}

// Exec runs the program of a pod with other arguments, like `kubectl exec`. It must succeed.
func (c *Cluster) Exec(t *testing.T, pod Pod, arguments ...string) string {
	t.Helper()
	started, _ := c.launches.Load(pod.UID)
	l := started.(launch)
	l.Arguments = slices.Concat(l.Arguments[:1], arguments)
	output, err := l.command(pod.Status.PodIP).CombinedOutput()
	if err != nil {
		t.Fatalf("%s in %s: %v\n%s", arguments, pod.Name, err, output)
	}
	return string(output)
}

func (w *worker) environment(container container) (map[string]string, error) {
	variables := map[string]string{"KUBERNETES_SERVICE_HOST": w.ip(serviceNet, 1), "KUBERNETES_SERVICE_PORT": "443"}
	for _, source := range container.EnvFrom {
		secret, found := w.secrets.get(w.pod.Namespace, source.SecretRef.Name)
		if !found && !source.SecretRef.Optional {
			return nil, fmt.Errorf("there is no Secret %s", source.SecretRef.Name)
		}
		for name, value := range secret.Data {
			variables[name] = string(value)
		}
	}
	for _, variable := range container.Env {
		value := expand(variable.Value, variables)
		if from := variable.ValueFrom; from != nil && from.SecretKeyRef != nil {
			secret, _ := w.secrets.get(w.pod.Namespace, from.SecretKeyRef.Name)
			content, found := secret.Data[from.SecretKeyRef.Key]
			if !found {
				return nil, fmt.Errorf("there is no key %s in a Secret %s", from.SecretKeyRef.Key, from.SecretKeyRef.Name)
			}
			value = string(content)
		} else if from != nil {
			value = w.field(from.FieldRef.FieldPath, variable.Name)
		}
		variables[variable.Name] = value
	}
	return variables, nil
}

// field is the value of a field of the pod for a variable. As with a kubelet, a missing label is empty.
func (w *worker) field(path, variable string) string {
	if label, isLabel := strings.CutPrefix(path, "metadata.labels['"); isLabel {
		return w.pod.Labels[strings.TrimSuffix(label, "']")]
	}
	fields := map[string]string{"metadata.name": w.pod.Name, "spec.nodeName": w.pod.Spec.NodeName, "status.podIP": w.podIP}
	if fields[path] == "" {
		panic(w.pod.Name + ": the test's nodes do not support the source of the variable " + variable)
	}
	return fields[path]
}

func expand(text string, variables map[string]string) string {
	for name, value := range variables {
		text = strings.ReplaceAll(text, "$("+name+")", value)
	}
	return text
}

// enterContainer builds a root with the libraries of this machine, and replaces the process with the container's program.
func enterContainer(description string) error {
	var l launch
	check(json.Unmarshal([]byte(description), &l))
	check(os.MkdirAll(l.Root, 0o755))
	check(syscall.Mount("tmpfs", l.Root, "tmpfs", 0, "mode=755"))
	check(syscall.Mount("proc", "/proc", "proc", 0, ""))
	for _, path := range []string{"/usr", "/lib", "/lib64", "/etc/ssl/certs", "/proc", "/dev/null", "/dev/urandom"} {
		if _, err := os.Stat(path); err == nil {
			mount{path, path, true}.below(l.Root)
		}
	}
	for _, volume := range l.Mounts {
		volume.below(l.Root)
	}
	check(syscall.Chroot(l.Root))
	check(os.Chdir("/"))
	check(os.WriteFile("/etc/resolv.conf", []byte(l.Resolver), 0o644))
	check(os.WriteFile("/etc/hosts", []byte("127.0.0.1 localhost\n"), 0o644))
	check(syscall.Mount("", "/", "", syscall.MS_REMOUNT|syscall.MS_BIND|syscall.MS_RDONLY, ""))
	check(syscall.Sethostname([]byte(l.Hostname)))
	check(syscall.Setgroups([]int{l.VolumeGroup}))
	check(syscall.Setgid(l.Group))
	check(syscall.Setuid(l.User))
	return syscall.Exec(l.Arguments[0], l.Arguments, l.Environment)
}

func (m mount) below(root string) {
	target := filepath.Join(root, m.Target)
	if must(os.Stat(m.Source)).IsDir() {
		check(os.MkdirAll(target, 0o755))
	} else {
		check(os.MkdirAll(filepath.Dir(target), 0o755))
		check(os.WriteFile(target, nil, 0o644))
	}
	check(syscall.Mount(m.Source, target, "", syscall.MS_BIND, ""))
	if m.IsReadOnly {
		check(syscall.Mount("", target, "", syscall.MS_REMOUNT|syscall.MS_BIND|syscall.MS_RDONLY, ""))
	}
}
