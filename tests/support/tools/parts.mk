# The programs of other projects that tests and checks run. Each is made again when this file or its sources change.
# If one can't be had on a machine, the checks that need it say that they were skipped.

TOOLS = target/tools
PARTS = tests/support/tools
PINS = $(PARTS)/parts.mk
GO_PINS = $(PINS) $(PARTS)/go.mod $(PARTS)/go.sum

NEXTEST = $(TOOLS)/nextest/bin/cargo-nextest
CARGO_DENY = $(TOOLS)/cargo-deny/bin/cargo-deny
LINTERS = $(TOOLS)/linters/bin

.PHONY: real-parts s3-server alertmanager any-alertmanager kube-state-metrics helm

real-parts: $(addprefix $(TOOLS)/,versitygw alertmanager prometheus promtool pprof oracle read-chunks trace-receiver \
	prometheus-2 pushgateway influxd victoria-metrics vmagent helm)

# Without it buckets are folders.
s3-server: $(TOOLS)/versitygw

alertmanager: $(TOOLS)/alertmanager

# Tests need the pinned version, but any will do for `make cluster`.
any-alertmanager: $(TOOLS)/alertmanager
	@[ -x $< ] || command -v alertmanager >/dev/null || command -v prometheus-alertmanager >/dev/null || \
		$(MAKE) --silent $(TOOLS)/prometheus-alertmanager

kube-state-metrics: $(TOOLS)/kube-state-metrics

helm: $(TOOLS)/helm
	@[ -x $< ] || command -v helm >/dev/null || { echo "The chart needs Helm, or micromamba or Go to get it." >&2 && exit 1; }

# From Go's modules

# All Go programs are built with the same flags, so that they share Go's build cache. They have no debug information, and the
# compiler collects garbage less often. Prometheus has only the discoveries that Ringwood has.
#
# Without optimization, a package compiles in half the time. These packages are most of the source, and benchmarks spend no time in
# them: the clients of discoveries, of message queues and of notification services, and the programs of the Go distribution.
GO_UNOPTIMIZED = cloud.google.com cmd google.golang.org/api gopkg.in/telebot.v3 $(GO_KUBERNETES) \
	$(addprefix github.com/,apache aws Azure AzureAD digitalocean go-ldap go-openapi goccy google/gnostic-models gophercloud \
		hashicorp hetznercloud miekg moby molecule-man nats-io pb33f rabbitmq russross segmentio/kafka-go stretchr twmb urfave \
		versity/versitygw/tests)
GO_KUBERNETES = k8s.io sigs.k8s.io
GO_DISCOVERIES = aws azure consul digitalocean dns gce hetzner kubernetes moby nomad openstack puppetdb
GO_ENV = GOGC=400 GOFLAGS='-mod=mod -buildvcs=false -ldflags=-s -gcflags=all=-dwarf=false \
	$(foreach module,$(GO_UNOPTIMIZED),"-gcflags=$(module)/...=-dwarf=false -N -l") \
	"-tags=remove_all_sd $(foreach name,$(GO_DISCOVERIES),enable_$(name)_sd)"'

# $(call with-go,COMMAND)
with-go = @rm -f $@; ! command -v go >/dev/null || ($(1)) || echo "$(@F) could not be built: tests that need it are skipped"

# $(call go-part,PACKAGE,MODULE)
go-part = $(call with-go,cd $(PARTS)/$(2) && $(GO_ENV) go build -o $(CURDIR)/$@ $(1))

# `make bench-kubernetes` measures the discovery in Kubernetes, so it has a Prometheus in which that is optimized too.
KUBERNETES_PROMETHEUS = $(TOOLS)/bench-kubernetes/prometheus
$(KUBERNETES_PROMETHEUS): GO_KUBERNETES =

$(TOOLS)/prometheus $(TOOLS)/promtool $(KUBERNETES_PROMETHEUS): $(GO_PINS)
	$(call go-part,github.com/prometheus/prometheus/cmd/$(@F))

$(TOOLS)/versitygw: $(GO_PINS)
	$(call go-part,github.com/versity/versitygw/cmd/versitygw)

$(TOOLS)/pprof: $(GO_PINS)
	$(call go-part,cmd/pprof)

$(TOOLS)/oracle: $(wildcard $(PARTS)/oracle/*)
$(TOOLS)/read-chunks: $(wildcard $(PARTS)/read-chunks/*)
$(TOOLS)/trace-receiver: $(wildcard $(PARTS)/trace-receiver/*)
$(TOOLS)/oracle $(TOOLS)/read-chunks $(TOOLS)/trace-receiver: $(GO_PINS)
	$(call go-part,./$(@F))

$(TOOLS)/operator-config: $(PINS) $(wildcard $(PARTS)/operator-config/*)
	$(call go-part,.,operator-config)

$(TOOLS)/alertmanager: $(GO_PINS) $(PARTS)/build-alertmanager
	$(call with-go,$(GO_ENV) $(PARTS)/build-alertmanager $(CURDIR)/$(TOOLS))

# Without optimization, it compiles faster.
$(TOOLS)/kube-state-metrics: $(PINS)
	GOGC=400 GOBIN=$(CURDIR)/$(TOOLS) go install -ldflags=-s '-gcflags=all=-dwarf=false -N -l' k8s.io/kube-state-metrics/v2@v2.21.0

# From Debian's packages, which are not installed

# $(call debian-part,PACKAGE,PROGRAM)
debian-part = @$(PARTS)/unpack-debian $(1) $(2) $(CURDIR)/$@ || echo "$(@F) could not be unpacked: tests that need it are skipped"

$(TOOLS)/prometheus-2: $(PINS)
	$(call debian-part,prometheus,prometheus)

$(TOOLS)/pushgateway: $(PINS)
	$(call debian-part,prometheus-pushgateway,prometheus-pushgateway)

$(TOOLS)/influxd: $(PINS)
	$(call debian-part,influxdb,influxd)

$(TOOLS)/victoria-metrics: $(PINS)
	$(call debian-part,victoria-metrics,victoria-metrics)

$(TOOLS)/vmagent: $(PINS)
	$(call debian-part,victoria-metrics,vmagent)

# It finds its templates only if it runs in the root of the repository.
$(TOOLS)/prometheus-alertmanager: $(PINS)
	@$(PARTS)/unpack-debian $(@F) $(@F) $@ /usr/share/prometheus/alertmanager $(TOOLS)/alertmanager-data || \
		echo "$(@F) could not be unpacked"

# From conda-forge, because compiling them would take minutes

# $(call conda,FOLDER,PACKAGES)
conda = rm -rf $(1) && micromamba create --yes --quiet --prefix $(CURDIR)/$(1) --override-channels --channel conda-forge $(2)

# $(call conda-part,PACKAGES) makes FOLDER/bin/PROGRAM. Its files have the times of their packages.
conda-part = @! command -v micromamba >/dev/null || { $(call conda,$(@D:/bin=),$(1)) && touch $@; }

$(CARGO_DENY): $(PINS)
	$(call conda-part,cargo-deny=0.19)

$(LINTERS)/ruff: $(PINS)
	$(call conda-part,ruff=0.16 mypy=2.3 shellcheck=0.11)

$(TOOLS)/mdbook/bin/mdbook: $(PINS)
	$(call conda-part,mdbook=0.5)

$(TOOLS)/helm: $(PINS)
ifneq ($(shell command -v micromamba),)
	@$(call conda,$@-package,kubernetes-helm=4.2) && cp $@-package/bin/helm $@
else
	$(call with-go,$(GO_ENV) GOBIN=$(CURDIR)/$(TOOLS) go install helm.sh/helm/v4/cmd/helm@v4.3.3)
endif

$(NEXTEST): $(PARTS)/install-nextest
	@rm -rf $(TOOLS)/nextest && $< $(CURDIR)/$(TOOLS)/nextest && touch $@
