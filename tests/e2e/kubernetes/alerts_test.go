package kubernetes

import (
	"testing"

	"ringwood/tests/e2e/kubernetes/cluster"
)

// checkAlertmanagerConfigs follows an alert from a PrometheusRule to the receiver of an object, beside an invalid one.
func (r *release) checkAlertmanagerConfigs(t *testing.T) {
	r.apply(t, "routes.yaml")
	alertmanager := server("http://" + r.pods("alertmanager")["ringwood-alertmanager-0"].Status.PodIP + ":9093")
	waitForReceiver := func(name string) {
		cluster.Wait(t, "the alert has the receiver "+name, func() error {
			alerts, err := alertmanager.send("GET", "/api/v2/alerts?receiver="+name, "")
			if err != nil {
				return err
			}
			return contains(string(alerts), "ShopClosed")
		})
	}
	waitForReceiver("shop/good/chat")
	cluster.Wait(t, "the invalid object has an event", func() error {
		return contains(r.Do(t, "kubectl", "describe", "--namespace=shop", "alertmanagerconfig/bad"), "Warning", "undefined receiver")
	})
	r.Do(t, "kubectl", "delete", "--namespace=shop", "alertmanagerconfig/good")
	waitForReceiver("null")
}

// checkDefaultAlerts checks that the queriers have loaded the default alerts.
func (r *release) checkDefaultAlerts(t *testing.T) {
	rules, err := r.send("GET", "/api/v1/rules", "")
	if err != nil {
		t.Fatal(err)
	}
	if err := contains(string(rules), `"KubePodNotReady"`); err != nil {
		t.Error(err)
	}
}
