package main

import (
	"context"
	"log/slog"
	"os"

	"github.com/blang/semver/v4"
	"github.com/prometheus-operator/prometheus-operator/pkg/alertmanager"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"github.com/prometheus-operator/prometheus-operator/pkg/assets"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/yaml"
)

// printAlertmanager prints the configuration of Alertmanager for a YAML file with a base, a Secret and AlertmanagerConfig objects.
func printAlertmanager(path string) error {
	var input struct {
		Base    string
		Secret  corev1.Secret
		Objects []*monitoringv1alpha1.AlertmanagerConfig
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := yaml.UnmarshalStrict(text, &input); err != nil {
		return err
	}
	input.Secret.Data = map[string][]byte{}
	for key, value := range input.Secret.StringData {
		input.Secret.Data[key] = []byte(value)
	}
	client := fake.NewClientset(&input.Secret).CoreV1()
	store := assets.NewStoreBuilder(client, client)
	builder := alertmanager.NewConfigBuilder(slog.Default(), semver.MustParse("0.34.0"), store, &monitoringv1.Alertmanager{})
	if err := builder.InitializeFromRawConfiguration([]byte(input.Base)); err != nil {
		return err
	}
	objects := map[string]*monitoringv1alpha1.AlertmanagerConfig{}
	for _, object := range input.Objects {
		objects[object.Namespace+"/"+object.Name] = object
	}
	if err := builder.AddAlertmanagerConfigs(context.Background(), objects); err != nil {
		return err
	}
	config, err := builder.MarshalJSON()
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(config)
	return err
}
