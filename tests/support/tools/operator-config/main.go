// Operator-config prints the Prometheus configurations that the real prometheus-operator generates.
//
// It reads requests from its standard input and writes answers to its standard output, one JSON object a line. See the types
// below for the fields. It ends with its input. With the arguments `alertmanager FILE`, see printAlertmanager.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"os"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"github.com/prometheus-operator/prometheus-operator/pkg/assets"
	"github.com/prometheus-operator/prometheus-operator/pkg/k8s"
	"github.com/prometheus-operator/prometheus-operator/pkg/operator"
	"github.com/prometheus-operator/prometheus-operator/pkg/prometheus"
	metrics "github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/cache"
)

// request is a cluster with one Prometheus or PrometheusAgent object, and the features that the operator has.
type request struct {
	EndpointSlices   bool              `json:"endpoint_slices"`
	PodTopology      bool              `json:"pod_topology"`
	TopologySharding bool              `json:"topology_sharding"`
	Retention        bool              `json:"retention"`
	Objects          []json.RawMessage `json:"objects"`
}

// answer is the configuration, and why objects were rejected, by kind, namespace and name.
type answer struct {
	Config   string            `json:"config,omitempty"`
	Rejected map[string]string `json:"rejected,omitempty"`
	Error    string            `json:"error,omitempty"`
}

// world holds the objects of a request.
type world struct {
	server          *monitoringv1.Prometheus
	agent           *monitoringv1alpha1.PrometheusAgent
	serviceMonitors []*monitoringv1.ServiceMonitor
	podMonitors     []*monitoringv1.PodMonitor
	probes          []*monitoringv1.Probe
	scrapeConfigs   []*monitoringv1alpha1.ScrapeConfig
	namespaces      []*corev1.Namespace
	references      []runtime.Object
}

func main() {
	if len(os.Args) == 3 && os.Args[1] == "alertmanager" {
		if err := printAlertmanager(os.Args[2]); err != nil {
			log.Fatal(err)
		}
		return
	}
	decoder := json.NewDecoder(bufio.NewReaderSize(os.Stdin, 1<<20))
	out := bufio.NewWriter(os.Stdout)
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	for decoder.More() {
		var asked request
		if err := decoder.Decode(&asked); err != nil {
			log.Fatal(err)
		}
		answered, err := generate(asked)
		if err != nil {
			answered.Error = err.Error()
		}
		if err := encoder.Encode(answered); err != nil {
			log.Fatal(err)
		}
		out.Flush()
	}
}

func generate(asked request) (answered answer, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	objects, err := readObjects(asked.Objects)
	if err != nil {
		return answered, err
	}
	ctx, logger := context.Background(), slog.New(slog.DiscardHandler)
	p, options := objects.resource(), asked.options()
	common, namespace := p.GetCommonPrometheusFields(), p.GetObjectMeta().GetNamespace()
	client := fake.NewClientset(objects.references...)
	store := assets.NewStoreBuilder(client.CoreV1(), client.CoreV1())
	// The configuration is written from what the store has, which otherwise depends on what was checked before.
	for _, reference := range objects.references {
		if err := store.AddObject(reference); err != nil {
			return answered, err
		}
	}
	// An event that nobody reads needs a place in the buffer.
	recorder := operator.NewFakeRecorder(len(asked.Objects), nil)
	selector, err := prometheus.NewResourceSelector(
		logger, p, store, informer(objects.namespaces), operator.NewMetrics(metrics.NewRegistry()), recorder)
	if err != nil {
		return answered, err
	}
	answered.Rejected = map[string]string{}
	serviceMonitors, err := selector.SelectServiceMonitors(ctx, list(objects.serviceMonitors))
	if err != nil {
		return answered, err
	}
	podMonitors, err := selector.SelectPodMonitors(ctx, list(objects.podMonitors))
	if err != nil {
		return answered, err
	}
	probes, err := selector.SelectProbes(ctx, list(objects.probes))
	if err != nil {
		return answered, err
	}
	scrapeConfigs, err := selector.SelectScrapeConfigs(ctx, list(objects.scrapeConfigs))
	if err != nil {
		return answered, err
	}
	collect(answered.Rejected, "PodMonitor", podMonitors)
	if objects.isForEachNode() {
		// Other objects are not used.
		options = append(options, prometheus.WithDaemonSet())
	} else {
		collect(answered.Rejected, "ServiceMonitor", serviceMonitors)
		collect(answered.Rejected, "Probe", probes)
		collect(answered.Rejected, "ScrapeConfig", scrapeConfigs)
	}

	generator, err := prometheus.NewConfigGenerator(logger, p, options...)
	if err != nil {
		return answered, err
	}
	if err := prometheus.AddAPIServerConfigToStore(ctx, store, namespace, common.APIServerConfig); err != nil {
		return answered, err
	}
	if err := prometheus.AddScrapeClassesToStore(ctx, store, namespace, common.ScrapeClasses); err != nil {
		return answered, err
	}
	secrets := client.CoreV1().Secrets(namespace)
	additional, err := k8s.LoadSecretRef(ctx, logger, secrets, common.AdditionalScrapeConfigs)
	if err != nil {
		return answered, err
	}
	var config []byte
	if objects.agent != nil {
		config, err = generator.GenerateAgentConfiguration(
			serviceMonitors.ValidResources(), podMonitors.ValidResources(), probes.ValidResources(),
			scrapeConfigs.ValidResources(), store, additional)
	} else {
		config, err = generator.GenerateServerConfiguration(
			objects.server, serviceMonitors.ValidResources(), podMonitors.ValidResources(), probes.ValidResources(),
			scrapeConfigs.ValidResources(), store, additional, nil, nil, nil)
	}
	answered.Config = string(config)
	return answered, err
}

// resource is what selects the other objects.
func (w *world) resource() monitoringv1.PrometheusInterface {
	if w.agent != nil {
		return w.agent
	}
	return w.server
}

// isForEachNode tells whether there is an agent on each node, for the pods of that node.
func (w *world) isForEachNode() bool {
	return w.agent != nil && w.agent.Spec.Mode != nil &&
		*w.agent.Spec.Mode == monitoringv1alpha1.DaemonSetPrometheusAgentMode
}

func (asked request) options() []prometheus.ConfigGeneratorOption {
	var options []prometheus.ConfigGeneratorOption
	if asked.EndpointSlices {
		options = append(options, prometheus.WithEndpointSliceSupport())
	}
	if asked.PodTopology {
		options = append(options, prometheus.WithPodTopologyLabelsSupport())
	}
	if asked.TopologySharding {
		options = append(options, prometheus.WithPrometheusTopologySharding())
	}
	if asked.Retention {
		options = append(options, prometheus.WithPrometheusRetentionPolicies())
	}
	return options
}

func readObjects(texts []json.RawMessage) (*world, error) {
	objects := &world{}
	for _, text := range texts {
		var kind metav1.TypeMeta
		if err := json.Unmarshal(text, &kind); err != nil {
			return nil, err
		}
		if err := objects.read(kind.Kind, text); err != nil {
			return nil, fmt.Errorf("%s: %w", kind.Kind, err)
		}
	}
	if objects.server == nil && objects.agent == nil {
		return nil, fmt.Errorf("there is no object of kind Prometheus or PrometheusAgent")
	}
	return objects, nil
}

func (w *world) read(kind string, text []byte) (err error) {
	switch kind {
	case "Prometheus":
		w.server, err = read[monitoringv1.Prometheus](text)
	case "PrometheusAgent":
		w.agent, err = read[monitoringv1alpha1.PrometheusAgent](text)
	case "ServiceMonitor":
		err = add(&w.serviceMonitors, text)
	case "PodMonitor":
		err = add(&w.podMonitors, text)
	case "Probe":
		err = add(&w.probes, text)
	case "ScrapeConfig":
		err = add(&w.scrapeConfigs, text)
	case "Namespace":
		err = add(&w.namespaces, text)
	case "Secret":
		var secret *corev1.Secret
		secret, err = read[corev1.Secret](text)
		w.references = append(w.references, secret)
	case "ConfigMap":
		var configMap *corev1.ConfigMap
		configMap, err = read[corev1.ConfigMap](text)
		w.references = append(w.references, configMap)
	default:
		err = fmt.Errorf("unknown kind")
	}
	return err
}

func read[T any](text []byte) (*T, error) {
	value := new(T)
	return value, json.Unmarshal(text, value)
}

func add[T any](to *[]*T, text []byte) error {
	value, err := read[T](text)
	*to = append(*to, value)
	return err
}

// informer is one that knows the namespaces already.
func informer(namespaces []*corev1.Namespace) cache.SharedIndexInformer {
	informer := cache.NewSharedIndexInformer(&cache.ListWatch{}, &corev1.Namespace{}, 0, cache.Indexers{})
	for _, namespace := range namespaces {
		if err := informer.GetStore().Add(namespace); err != nil {
			log.Fatal(err)
		}
	}
	return informer
}

// list selects from objects as the API server does.
func list[T metav1.Object](objects []T) prometheus.ListAllByNamespaceFn {
	return func(namespace string, selector labels.Selector, appendFn cache.AppendFunc) error {
		for _, object := range objects {
			if object.GetNamespace() == namespace && selector.Matches(labels.Set(object.GetLabels())) {
				appendFn(object)
			}
		}
		return nil
	}
}

func collect[T operator.ConfigurationResource](
	rejected map[string]string, kind string, selected operator.TypedResourcesSelection[T],
) {
	for key, resource := range selected {
		for _, condition := range resource.Conditions() {
			if condition.Status == monitoringv1.ConditionFalse {
				rejected[kind+"/"+key] = condition.Message
			}
		}
	}
}
