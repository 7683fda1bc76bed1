package cluster

// Metadata identifies an object. Like the other types of this file, it has only the fields that the tests act on.
type Metadata struct {
	Name, Namespace, UID       string
	Labels, Annotations        map[string]string
	DeletionGracePeriodSeconds *int
}

func (m Metadata) key() string { return m.Namespace + "/" + m.Name }

// path is that of an object in the core group.
func (m Metadata) path(resource string) string {
	return "/api/v1/namespaces/" + m.Namespace + "/" + resource + "/" + m.Name
}

// Pod is a pod.
type Pod struct {
	Metadata `json:"metadata"`
	Spec     struct {
		NodeName, ServiceAccountName, RestartPolicy string
		HostNetwork                                 bool
		SecurityContext                             struct{ RunAsUser, RunAsGroup, FsGroup int }
		Containers, InitContainers                  []container
		Volumes                                     []volume
	}
	Status struct {
		Phase, PodIP      string
		Conditions        []struct{ Type, Status string }
		ContainerStatuses []struct{ RestartCount int }
	}
}

// IsReady tells whether the pod is ready and not being deleted.
func (p Pod) IsReady() bool {
	for _, condition := range p.Status.Conditions {
		if condition.Type == "Ready" {
			return condition.Status == "True" && p.DeletionGracePeriodSeconds == nil
		}
	}
	return false
}

type container struct {
	Name, Image   string
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   *struct {
			FieldRef     struct{ FieldPath string }
			SecretKeyRef *struct{ Name, Key string }
		}
	}
	EnvFrom []struct {
		SecretRef struct {
			Name     string
			Optional bool
		}
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts []struct {
		Name, MountPath, SubPath string
		ReadOnly                 bool
	}
	StartupProbe, LivenessProbe, ReadinessProbe *probe
	Lifecycle                                   struct {
		PreStop struct{ Sleep struct{ Seconds int } }
	}
}

type probe struct {
	HTTPGet, TCPSocket *struct {
		Path string
		Port any
	}
	PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

type volume struct {
	Name              string
	Secret, ConfigMap *struct {
		Name, SecretName string
		DefaultMode      uint32
		Items            []struct{ Key string }
	}
	PersistentVolumeClaim *struct{ ClaimName string }
	HostPath              *struct{ Path string }
	EmptyDir, Projected   *struct{}
}

type secret struct {
	Metadata `json:"metadata"`
	Data     map[string][]byte
}

type configMap struct {
	Metadata `json:"metadata"`
	Data     map[string]string
}

type claim struct {
	Metadata `json:"metadata"`
	Spec     struct {
		VolumeName  string
		AccessModes []string
		Resources   struct{ Requests Object }
	}
}

type port struct {
	Name, Protocol string
	Port           int
}

type service struct {
	Metadata `json:"metadata"`
	Spec     struct {
		Type, ClusterIP string
		Ports           []port
	}
	Status struct{ LoadBalancer struct{ Ingress []Object } }
}

type endpointSlice struct {
	Metadata  `json:"metadata"`
	Ports     []port
	Endpoints []struct {
		Addresses  []string
		Conditions struct{ Ready bool }
	}
}
