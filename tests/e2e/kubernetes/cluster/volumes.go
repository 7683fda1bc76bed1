package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// provision creates a PersistentVolume for each claim that the scheduler has chosen a node for. Like the disks of a cloud, it
// can be used in one zone.
func (c *Cluster) provision() error {
	for _, claim := range c.claims.all() {
		name := claim.Annotations["volume.kubernetes.io/selected-node"]
		if name == "" || claim.Spec.VolumeName != "" {
			continue
		}
		var node struct{ Metadata Metadata }
		if err := c.Call("GET", "/api/v1/nodes/"+name, nil, &node); err != nil {
			return err
		}
		zone := Object{"key": zoneLabel, "operator": "In", "values": []string{node.Metadata.Labels[zoneLabel]}}
		err := c.Call("POST", "/api/v1/persistentvolumes", Object{
			"metadata": Object{"name": claim.UID},
			"spec": Object{
				"storageClassName": "folders", "capacity": claim.Spec.Resources.Requests, "accessModes": claim.Spec.AccessModes,
				"claimRef":     Object{"namespace": claim.Namespace, "name": claim.Name, "uid": claim.UID},
				"local":        Object{"path": c.file("volumes", claim.UID)},
				"nodeAffinity": Object{"required": Object{"nodeSelectorTerms": []Object{{"matchExpressions": []Object{zone}}}}},
			},
		}, nil)
		if err != nil && !errors.Is(err, errGone) {
			return err
		}
	}
	return nil
}

// mounts prepares the volumes of the container. Their files are those of this moment: later changes do not reach them.
func (w *worker) mounts(container container) (all []mount, err error) {
	folders := map[string]string{}
	for _, volume := range w.pod.Spec.Volumes {
		if folders[volume.Name], err = w.prepare(volume); err != nil {
			return nil, err
		}
	}
	for _, wanted := range container.VolumeMounts {
		source := filepath.Join(folders[wanted.Name], wanted.SubPath)
		if wanted.SubPath != "" {
			w.makeFolder(source, 0o775)
		}
		all = append(all, mount{source, wanted.MountPath, wanted.ReadOnly})
	}
	return all, nil
}

// prepare returns the folder of a volume.
func (w *worker) prepare(volume volume) (string, error) {
	folder, namespace := w.file("pods", w.pod.UID, "volumes", volume.Name), w.pod.Namespace
	w.makeFolder(folder, 0o777)
	write := func(name string, content []byte, mode uint32) {
		// Another container of the pod may be reading the file.
		aside := folder + ".new"
		check(os.WriteFile(aside, content, os.FileMode(mode)))
		check(os.Chown(aside, 0, w.pod.Spec.SecurityContext.FsGroup))
		check(os.Rename(aside, filepath.Join(folder, name)))
	}
	switch {
	case volume.HostPath != nil && (volume.HostPath.Path == "/proc" || volume.HostPath.Path == "/sys"):
		return volume.HostPath.Path, nil
	case volume.EmptyDir != nil || volume.HostPath != nil:
		// The file system of a node is empty.
	case volume.PersistentVolumeClaim != nil:
		claim, _ := w.claims.get(namespace, volume.PersistentVolumeClaim.ClaimName)
		if claim.Spec.VolumeName == "" {
			return "", fmt.Errorf("the claim of volume %s is not bound", volume.Name)
		}
		folder = w.file("volumes", claim.UID)
		w.makeFolder(folder, 0o775)
	case volume.Secret != nil:
		secret, found := w.secrets.get(namespace, volume.Secret.SecretName)
		if !found {
			return "", fmt.Errorf("there is no Secret %s", volume.Secret.SecretName)
		}
		for _, item := range volume.Secret.Items {
			if secret.Data[item.Key] == nil {
				return "", fmt.Errorf("the Secret %s has no key %s", secret.Name, item.Key)
			}
		}
		for name, content := range secret.Data {
			write(name, content, volume.Secret.DefaultMode)
		}
	case volume.ConfigMap != nil:
		configMap, found := w.configMaps.get(namespace, volume.ConfigMap.Name)
		if !found {
			return "", fmt.Errorf("there is no ConfigMap %s", volume.ConfigMap.Name)
		}
		for name, content := range configMap.Data {
			write(name, []byte(content), volume.ConfigMap.DefaultMode)
		}
	case volume.Projected != nil && strings.HasPrefix(volume.Name, "kube-api-access"):
		if err := w.requestToken(); err != nil {
			return "", err
		}
		write("token", []byte(w.token), 0o644)
		write("namespace", []byte(namespace), 0o644)
		write("ca.crt", must(os.ReadFile(w.file("ca.crt"))), 0o644)
	default:
		panic(w.pod.Name + ": the test's nodes do not support the kind of volume " + volume.Name)
	}
	return folder, nil
}

// requestToken gets a token that is valid as long as the pod exists.
func (w *worker) requestToken() error {
	if w.token != "" {
		return nil
	}
	var answer struct{ Status struct{ Token string } }
	account := Metadata{Namespace: w.pod.Namespace, Name: w.pod.Spec.ServiceAccountName}
	pod := Object{"apiVersion": "v1", "kind": "Pod", "name": w.pod.Name, "uid": w.pod.UID}
	request := Object{"spec": Object{"expirationSeconds": 86400, "boundObjectRef": pod}}
	err := w.Call("POST", account.path("serviceaccounts")+"/token", request, &answer)
	w.token = answer.Status.Token
	return err
}

func (w *worker) makeFolder(path string, mode os.FileMode) {
	check(os.MkdirAll(path, 0o755))
	check(os.Chown(path, 0, w.pod.Spec.SecurityContext.FsGroup))
	check(os.Chmod(path, mode))
}
