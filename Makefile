# `make help` lists what there is.

# The binary of the slow tests: a release build, unless BINARY names another.
RELEASE = $(abspath $(or $(BINARY),$(or $(CARGO_TARGET_DIR),target)/release/ringwood))

.DEFAULT_GOAL := help
include tests/support/tools/parts.mk

.PHONY: help build binary-to-run run dist kubernetes containers cluster cluster-down test test-crate test-slow build-packages test-packages packages web-packages deny lint lint-scripts \
	test-binaries kubernetes-short tools test-neon dashboards dashboard-packages dashboard-picture test-dashboards screenshots release \
	bench bench-fleet bench-memory bench-storage bench-history bench-tenants bench-explosion bench-sums bench-access bench-kubernetes bench-push bench-query bench-rules fuzz fuzz-monitors fuzz-promql compare-api compare-pushes corpus promqltest-cluster sim sim-one sim-rules sim-lasting sim-scale sim-bugs chaos careless overload many-clusters site-rules two-centres upgrade figures year

# A line `##@ Title` begins a section, and a target with a comment `## Text` is listed in it.
help:
	@awk -F ':.*## ' '/^##@ / {print gap substr($$0, 5); gap = "\n"} /^[a-z-]+:.*## / {printf "  %-19s %s\n", $$1, $$2}' Makefile

##@ Run and package

build-packages:
	@xtask/toolchain/packages build

# With the second package and `--examples`, all dependencies get the features of `make test`, which then reuses this build.
build: build-packages ## Build target/debug/ringwood, which compiles sooner and runs slower.
	cargo build --package ringwood-cli --package ringwood-features --bin ringwood --examples

release: build-packages ## Build target/release/ringwood, for production and for measuring.
	cargo build --release --package ringwood-cli

binary-to-run:
	@[ "$$(xtask/toolchain/folder-to-run)" = release ] || $(MAKE) --no-print-directory build

run: binary-to-run ## Build and run a whole cluster in one process: http://localhost:9090.
	exec $${CARGO_TARGET_DIR:-target}/$$(xtask/toolchain/folder-to-run)/ringwood --storage.path=data

cluster: build s3-server any-alertmanager ## Start three ingesters, two scrapers, a querier, a compactor and two Alertmanagers on this machine.
	deploy/cluster up

cluster-down: ## Stop the cluster that `make cluster` started.
	deploy/cluster down

.PHONY: fleet-packages fleet fleet-cut fleet-restore fleet-explode fleet-down
fleet-packages: build-packages
	@xtask/toolchain/packages fleet

fleet: fleet-packages build ## Start a centre, a gateway and three sites with example metrics on this machine: docs/start/fleet.md.
	@deploy/fleet up

fleet-cut: ## Cut the link of one of these sites: make fleet-cut SITE=eu-west-1.
	@deploy/fleet cut "$$SITE"

fleet-restore: ## Restore that link: make fleet-restore SITE=eu-west-1.
	@deploy/fleet restore "$$SITE"

fleet-explode: ## Let a label of one of these sites explode: make fleet-explode SITE=eu-west-1.
	@deploy/fleet explode "$$SITE"

fleet-down: ## Stop the fleet that `make fleet` started.
	@deploy/fleet down

dist: packages helm ## Build with profile-guided optimization, write a tarball, a Debian package, an image, an SBOM and the chart into dist/, and try each. BINARY=PATH skips the build.
	$(if $(BINARY),,deploy/optimize $${CARGO_TARGET_DIR:-target}/optimized/ringwood)
	deploy/dist pack $(or $(BINARY),$${CARGO_TARGET_DIR:-target}/optimized/ringwood) dist
	deploy/dist chart dist
	deploy/dist try dist

dashboards: dashboard-packages ## Generate the Grafana dashboards of the chart from deploy/dashboards.
	cd deploy/dashboards && npm run --silent generate

dashboard-picture: export RINGWOOD_BINARY = $(RELEASE)
dashboard-picture: $(if $(BINARY),,release) dashboard-packages ## Take the README's picture of a dashboard (needs Grafana and Chromium): make dashboard-picture OPTIONS=--sites=100.
	cd deploy/dashboards && npm run --silent picture -- $(OPTIONS)

MDBOOK ?= $(TOOLS)/mdbook/bin/mdbook

.PHONY: book
book: $(filter $(TOOLS)/%,$(MDBOOK)) ## Build the manual into a site with search in target/book/site, and check its links (needs Python, and micromamba or MDBOOK=PATH).
	python3 xtask/book.py $(MDBOOK)

dashboard-packages:
	@cd deploy/dashboards && { [ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --ignore-scripts; }

##@ Test

test-packages:
	@xtask/toolchain/packages test

packages:
	@xtask/toolchain/packages all

# A test that can't run on this machine adds a line to this file, which its target prints in the end.
test test-crate test-slow test-slow-waiting test-slow-computing test-dashboards: export RINGWOOD_SKIPPED = $(CURDIR)/target/skipped-by-$@.txt
CLEAR_SKIPPED = @mkdir -p target && rm -f $(RINGWOOD_SKIPPED)
REPORT_SKIPPED = @tests/support/report-skipped $(RINGWOOD_SKIPPED)

# $(call skip,REASON) does the same for a whole target.
skip = echo "SKIPPED make $@: $(1)" && [ -z "$${RINGWOOD_REQUIRE_ALL:-}" ]

# The folder of docs/internals/test-data.md; empty if there is none.
SHARED = $(shell RINGWOOD_SHARED='$(RINGWOOD_SHARED)' tests/support/find-shared)

# .config/nextest.toml has the tests of each size, and explains the slots.
SLOTS ?= $(shell echo $$((3 * $$(nproc))))
RUN_TESTS = $(NEXTEST) nextest run --cargo-quiet --test-threads=$(SLOTS)

# nextest does not run the examples in the documentation. `cargo test --doc` ignores `doctest = false`, and would start rustdoc for
# each library. `cargo xtask tidy` checks that the libraries with that setting have no examples.
WITHOUT_EXAMPLES = $(shell sed -n 's/^name = "\(ringwood-.*\)"/\1/p' $$(grep -l '^doctest = false' crates/*/*/Cargo.toml))
test: test-packages web-packages $(NEXTEST) ## Run the unit tests, the tests within one process, and a few of the binary. `.ci/run` runs all checks.
	$(CLEAR_SKIPPED)
	cd web && npm run --silent test
	@echo "cargo test --doc" && cargo test --workspace $(addprefix --exclude=,$(WITHOUT_EXAMPLES)) --quiet --doc
	RINGWOOD_HIDE_TOOLS=1 $(RUN_TESTS) --profile=quick --workspace --exclude=ringwood-bench --exclude=ringwood-compare-promql
	$(REPORT_SKIPPED)

# The second package keeps the features of all dependencies as they are in `make test`.
EDITED = profile.dev.package.ringwood-$(CRATE)
test-crate: $(NEXTEST) ## Run the tests of one crate, which is compiled incrementally: make test-crate CRATE=head ONLY=deltas.
	$(if $(CRATE),,$(error CRATE must name a crate, such as CRATE=head))
	$(CLEAR_SKIPPED)
	$(RUN_TESTS) --package=ringwood-$(CRATE) --package=ringwood-features \
		--config=$(EDITED).incremental=true --config=$(EDITED).codegen-units=256 $(ONLY)
	$(REPORT_SKIPPED)

test-slow: test-binaries real-parts $(NEXTEST) ## Run the Rust tests that `make test` leaves out (needs Go, and root for some).
	$(CLEAR_SKIPPED)
	$(RUN_TESTS) --profile=quick --workspace --ignore-default-filter --filterset='not default()'
	$(REPORT_SKIPPED)

# `.ci/run` runs the slow tests in these two parts at the same time. The tests that only compute do not depend on the real time.
COMPUTING = (binary_id(ringwood-sim::simulated) & test(/^seeds::/) - test(/plans_that_have_failed_before/) | binary_id(ringwood-cli::chart))
.PHONY: test-slow-waiting test-slow-computing
test-slow-waiting: test-binaries real-parts $(NEXTEST)
	$(CLEAR_SKIPPED)
	$(RUN_TESTS) --profile=quick --workspace --ignore-default-filter --filterset='not default() and not $(COMPUTING)'
	$(REPORT_SKIPPED)

test-slow-computing: test-binaries real-parts $(NEXTEST)
	$(CLEAR_SKIPPED)
	$(RUN_TESTS) --profile=idle --workspace --filterset='$(COMPUTING)'
	$(REPORT_SKIPPED)

# The tools for the web application's tests; a build needs fewer.
web-packages: test-packages
	@{ [ -x web/node_modules/.bin/tsc ] && [ web/node_modules/.package-lock.json -nt web/package-lock.json ]; } || \
		(cd web && npm ci --ignore-scripts)

# Advisories are not checked: their database is on the internet.
deny: $(CARGO_DENY) ## Check the licences and sources of all crates against deny.toml (needs micromamba).
	@if [ -x $(CARGO_DENY) ]; then $(CARGO_DENY) --locked check licenses sources; \
		else $(call skip,it needs micromamba); fi

# rustdoc needs the metadata of all dependencies, which Clippy has just written. Cargo reuses them if it sees the wrapper and the
# environment of `cargo clippy`, and if the dependencies have the same features, which `--examples` gives them.
# The other binaries have the names of libraries, so rustdoc can't have pages for both.
AS_CLIPPY = RUSTC_WORKSPACE_WRAPPER="$$(rustc --print sysroot)/bin/clippy-driver" CLIPPY_ARGS=
DOCUMENTED = --lib --examples $(addprefix --bin=,ringwood bench fuzz-promql xtask)

lint: web-packages lint-scripts ## Check the formatting, the types, the linters, the layers and the links.
	cd web && npm run --silent check
	cargo fmt --all --check
	cargo xtask tidy
	CARGO_BUILD_WARNINGS=deny cargo clippy --workspace --all-targets --features ringwood-fuzz/targets --quiet
	$(AS_CLIPPY) RUSTDOCFLAGS="-D warnings" cargo doc --workspace $(DOCUMENTED) --no-deps --quiet

lint-scripts: test-packages $(LINTERS)/ruff
	@if [ -x $(LINTERS)/ruff ]; then PATH=$(CURDIR)/$(LINTERS):$$PATH cargo xtask scripts; \
		else $(call skip,it needs micromamba); fi

test-binaries: packages web-packages
	cargo test --workspace --quiet --no-run

test-dashboards: export RINGWOOD_BINARY = $(abspath $(or $(BINARY),$(or $(CARGO_TARGET_DIR),target)/debug/ringwood))
test-dashboards: $(if $(BINARY),,test-binaries) dashboard-packages ## Check that the dashboards are up to date, and replay their queries: make test-dashboards BINARY=PATH.
	$(CLEAR_SKIPPED)
	cd deploy/dashboards && npm run --silent check && npm run --silent test
	$(REPORT_SKIPPED)

.PHONY: test-manual manual-short
test-manual: $(if $(BINARY),,test-binaries) ## Run the manual's commands for lost disks, shards and blocks, and the fleet tutorial (needs Python): make test-manual BINARY=PATH ONLY=blocks.
	python3 -B tests/e2e/manual/run.py $(or $(BINARY),$(or $(CARGO_TARGET_DIR),target)/debug/ringwood) $(if $(ONLY),--only $(ONLY))

# The other scenarios wait for half a minute, or need seven processes.
manual-short:
	@if command -v python3 >/dev/null; then $(MAKE) --no-print-directory test-manual ONLY='one_ingester blocks bucket fleet explosion'; \
		else $(call skip,it needs Python); fi

tools: $(addprefix $(TOOLS)/,prometheus promtool oracle read-chunks operator-config versitygw alertmanager helm) ## Build Prometheus, promtool, its PromQL engine, prometheus-operator, Alertmanager and an S3 server for tests into target/tools (needs Go).
	@for program in $^; do [ -x $$program ] || { echo "$$program could not be built: it needs Go." >&2 && exit 1; }; done

test-neon: ## Compare the functions for NEON with their scalar twins under an emulator (needs rustup and Debian's qemu-user).
	rustup target add aarch64-unknown-linux-musl
	CARGO_TARGET_AARCH64_UNKNOWN_LINUX_MUSL_LINKER=rust-lld CARGO_TARGET_AARCH64_UNKNOWN_LINUX_MUSL_RUNNER=qemu-aarch64 \
		cargo test --package ringwood-simd --lib --target aarch64-unknown-linux-musl

screenshots: packages web-packages real-parts ## Save all web pages in both themes in target/screenshots.
	RINGWOOD_SCREENSHOTS=$(CURDIR)/target/screenshots cargo test --workspace --test cluster browser::

# $(call kubernetes-test,BINARY...) needs Go, and root for its namespaces. It leaves the logs of all programs in target/kubernetes.
# Without debug information, it shares the compiled standard library with the programs of `make real-parts`.
kubernetes-test = tests/support/tools/kubernetes/install $(CURDIR)/target/tools/kubernetes && \
	PATH=$(subst / /,/:/,$(dir $(abspath $(1)))):$(CURDIR)/target/tools:$(CURDIR)/target/tools/kubernetes/bin:$$PATH \
	RINGWOOD_SHARED='$(SHARED)' go test -C tests/e2e/kubernetes -gcflags=all=-dwarf=false -v -timeout=2h

# Compiling a control plane would take longer than all other tests, so this needs micromamba, or the programs of `make kubernetes`.
kubernetes-short: test-binaries real-parts
	@if [ "$$(id -u)" = 0 ] && unshare --net --mount true && command -v go >/dev/null && [ -x target/tools/versitygw ] && \
		[ -x target/tools/helm ] && { command -v micromamba >/dev/null || [ -x target/tools/kubernetes/bin/coredns ]; }; \
		then $(call kubernetes-test,$(or $(CARGO_TARGET_DIR),target)/debug/ringwood) -run Short; \
		else $(call skip,it needs Go and micromamba and must run as root with namespaces); fi

kubernetes: $(if $(BINARY),,release) packages real-parts kube-state-metrics dashboard-packages ## Install, scale and upgrade the Helm chart on a real control plane: make kubernetes ONLY=Operations/edge.
	$(call kubernetes-test,$(RELEASE)) -run "$${ONLY:-Install|Operations|Upgrade|Autoscaling|Join}"

CONTAINER_PARTS = Compose Overload Kubelet
containers: export PATH := $(CURDIR)/target/tools:$(CURDIR)/target/tools/kubernetes/bin:$(PATH)
containers: $(if $(BINARY),,release) packages s3-server alertmanager helm ## Run Compose, an overloaded container and the chart on a real kubelet in a QEMU guest (as root): make containers ONLY=Compose BINARY=PATH.
	$(if $(filter-out $(CONTAINER_PARTS),$(ONLY)),$(error ONLY must be one of: $(CONTAINER_PARTS)))
	@xtask/toolchain/packages guest
	tests/support/tools/kubernetes/install $(CURDIR)/target/tools/kubernetes
	$(if $(filter Overload,$(or $(ONLY),Overload)),cargo test --workspace --test cluster --no-run)
	tests/e2e/containers/guest/make-disk target/containers
	tests/e2e/containers/guest/make-inputs $(RELEASE) target/containers
	go test -C tests/e2e/containers -v -timeout=90m -run "$$(echo $(ONLY) | tr ' ' '|')" $(WITH)

PREVIOUS = $(file < tests/e2e/upgrade/PREVIOUS)
OLDER = $(file < tests/e2e/upgrade/OLDER)
upgrade: ## Test a rolling upgrade from the previous release, and a stopped upgrade from an older release.
	tests/e2e/upgrade/build $(PREVIOUS)
	tests/e2e/upgrade/build $(OLDER)
	UPGRADE_FROM=$(CURDIR)/target/upgrade/ringwood-$(PREVIOUS) UPGRADE_FROM_OLDER=$(CURDIR)/target/upgrade/ringwood-$(OLDER) \
		cargo test --workspace --test cluster upgrade:: -- --include-ignored --nocapture --test-threads=1

.PHONY: recording
recording: $(if $(BINARY),,release) ## Record a killed cluster of a release, whose data all later versions must open (needs Python): make recording BINARY=PATH VERSION=0.6.0.
	python3 -B tests/e2e/recording/record.py $(RELEASE) $(or $(VERSION),$$(deploy/version))

##@ Inject faults

sim: ## Simulate clusters with injected faults, one run per seed: make sim SEEDS=1000 FIRST=1.
	cargo run --profile=$${PROFILE:-release} --package ringwood-sim -- --seeds=$${SEEDS:-1000} --first=$${FIRST:-1} $(WITH)

sim-one: ## Show the events of one simulation run: make sim-one SEED=7 WITH=--shrink.
	cargo run --release --package ringwood-sim -- --seed=$(SEED) $(WITH)

sim-rules: ## Simulate late sites with generated rules, and check their alerts: make sim-rules SEEDS=1000 FIRST=1.
	cargo run --profile=$${PROFILE:-release} --package ringwood-sim -- --rules --seeds=$${SEEDS:-1000} --first=$${FIRST:-1} $(WITH)

sim-lasting: ## Simulate a part that stays slow or half connected, and check that the service goes on: make sim-lasting SEEDS=500 FIRST=1.
	cargo run --profile=$${PROFILE:-release} --package ringwood-sim -- --lasting --seeds=$${SEEDS:-500} --first=$${FIRST:-1} $(WITH)

sim-scale: ## Simulate 200 ingesters and 2,000 scrapers that lose a zone, and print the load of each machine.
	cargo run --release --package ringwood-sim -- --scale=1

sim-bugs: ## Check that the simulator finds each of a list of injected bugs.
	cargo run --release --package ringwood-sim --features bug-injection -- --bugs --seeds=$${SEEDS:-30}

chaos: $(if $(BINARY),,release) s3-server ## Inject faults into clusters, disks, networks and buckets, and check the data after each: make chaos ROUNDS=500 ONLY=hardware.
	CHAOS_ROUNDS=$${ROUNDS:-100} RINGWOOD_BINARY=$(RELEASE) cargo test --workspace --test cluster -- --nocapture --test-threads=1 \
		--include-ignored $${ONLY:-chaos:: hardware:: buckets:: elastic:: zones:: flips:: growth:: hot:: rules::}

careless: $(if $(BINARY),,release) ## Let a careless operator run the manual's commands in random order, and check the history after each: make careless STEPS=2000 JOBS=16 SEED=1.
	CARELESS_STEPS=$${STEPS:-200} CARELESS_JOBS=$${JOBS:-8} CARELESS_SEED=$(SEED) CARELESS_ONLY=$(ONLY) \
		RINGWOOD_BINARY=$(RELEASE) \
		cargo test --workspace --test cluster careless::random -- --ignored --nocapture

overload: $(if $(BINARY),,release) s3-server ## Let one tenant overload a cluster with 1 GiB per process, and check a second one: make overload MINUTES=30.
	ulimit -n $$(ulimit -Hn) && OVERLOAD_SECONDS=$$((60 * $${MINUTES:-30})) OVERLOAD_PERCENT=100 \
		RINGWOOD_BINARY=$(RELEASE) \
		cargo test --workspace --test cluster overload:: -- --nocapture

many-clusters: $(if $(BINARY),,release) ## Join small rings by token, with certificates of 30 seconds and an outage of the centre: make many-clusters RINGS=100.
	ulimit -n $$(ulimit -Hn) && JOIN_RINGS=$${RINGS:-100} JOIN_LIFETIME_SECONDS=30 \
		RINGWOOD_BINARY=$(RELEASE) \
		cargo test --workspace --test cluster joining::trial:: -- --nocapture

site-rules: $(if $(BINARY),,release) tools $(TOOLS)/vmagent ## Compare the chart's rules with a Prometheus for each site, while links and rulers fail, for half an hour: make site-rules SPEED=1.
	RULES_SPEED=$${SPEED:-1} RINGWOOD_BINARY=$(RELEASE) \
		cargo test --workspace --test cluster joining::own_prometheus:: -- --nocapture

year: $(if $(BINARY),,release) ## Let a fleet live through 400 days, and check that nothing grows and no alert is late: make year WITH='--hop-days=15 --keep=DIR' RINGWOOD_SHARED=DIR.
	PYTHONPATH=$$(tests/support/find-shared)/faults python3 -B tests/e2e/year/run.py $(RELEASE) $(WITH)

two-centres: $(if $(BINARY),,release) alertmanager ## Lose one of a site's two centres, and check notifications and samples: make two-centres OUTAGE=300.
	OUTAGE_SECONDS=$${OUTAGE:-300} RINGWOOD_BINARY=$(RELEASE) \
		cargo test --workspace --test cluster joining::two_centres:: -- --nocapture

fuzz: ## Fuzz one parser for a minute: make fuzz TARGET=chunk (needs nightly Rust and cargo-fuzz; `ls fuzz/targets`).
	cargo +nightly fuzz run --fuzz-dir fuzz --features libfuzzer $(TARGET) -- -max_total_time=$${SECONDS_PER_TARGET:-60}

##@ Compare results with Prometheus

compare-api: release tools ## Compare the HTTP API with that of Prometheus, with fixed and random requests: make compare-api RANDOM_REQUESTS=20000 SEED=1.
	cargo run --release --package ringwood-compare-api -- --ringwood=$${CARGO_TARGET_DIR:-target}/release/ringwood \
		api --random=$${RANDOM_REQUESTS:-20000} --seed=$${SEED:-1}

compare-pushes: release real-parts ## Compare generated pushes with Prometheus (OTLP), Pushgateway and InfluxDB: make compare-pushes SEEDS=20 SEED=1.
	cargo run --release --package ringwood-compare-api -- --ringwood=$${CARGO_TARGET_DIR:-target}/release/ringwood \
		pushes --seeds=$${SEEDS:-20} --seed=$${SEED:-1}

corpus: release tools ## Compare the results of public dashboard and rule queries with Prometheus, over recorded scrapes with changing values, before and after compaction, and after an import.
	@[ -n "$(SHARED)" ] || { $(call skip,there is no shared folder); exit; }; \
	for storage in "" --compacted --imported; do \
		cargo run --release --package ringwood-compare-api -- --ringwood=$${CARGO_TARGET_DIR:-target}/release/ringwood corpus $$storage || exit 1; \
	done

fuzz-promql: release tools ## Compare the PromQL engine, and then whole clusters, with Prometheus on random queries: make fuzz-promql SECONDS=60 SEED=1 SLICE_SECONDS=0 CLUSTERS=16.
	cargo run --release --package ringwood-compare-promql --bin fuzz-promql -- \
		--seconds=$${SECONDS:-60} --seed=$${SEED:-1} --slice-seconds=$${SLICE_SECONDS:-0}
	cargo run --release --package ringwood-compare-promql --bin fuzz-promql -- \
		--ringwood=$${CARGO_TARGET_DIR:-target}/release/ringwood --clusters=$${CLUSTERS:-16} --seed=$${SEED:-1}

fuzz-monitors: tools ## Compare the translation of random monitoring objects with prometheus-operator: make fuzz-monitors CLUSTERS=5000 SEED=1.
	CLUSTERS=$${CLUSTERS:-5000} cargo test --package ringwood-monitors --test operator -- --nocapture --ignored random
	cargo test --package ringwood-alertmanager_config --test config_objects -- --ignored

# Three expectations of the scripts are results that Prometheus 3.17 has corrected: see docs/internals/testing.md.
promqltest-cluster: release ## Run Prometheus' PromQL test scripts on clusters: make promqltest-cluster RINGWOOD_SHARED=DIR (has conformance/promqltest).
	@[ -n "$(SHARED)" ] || { $(call skip,there is no shared folder); exit; }; \
	scripts=$$(mktemp -d) && trap 'rm -r "$$scripts"' EXIT && cp "$(SHARED)"/conformance/promqltest/*.test "$$scripts" && \
	sed -i -E '/ 0s (min_of\(NaN, 3\)|min_of\(3, NaN\)|max_of\(3, NaN\))$$/{n;s/NaN/3/}' "$$scripts/functions.test" || exit 1; \
	for options in --shards=1 "--shards=1 --ship" --shards=4 "--shards=4 --ship" "--shards=4 --ship --compact" "--shards=4 --ship --compact --slice=1m --queriers=3"; do \
		echo "$$options" && $${CARGO_TARGET_DIR:-target}/release/ringwood tool promqltest --cluster $$options \
			"$$scripts"/*.test || exit 1; \
	done

##@ Measure

BENCH = $${CARGO_TARGET_DIR:-target}/release/bench

# Built on their own, the benchmarks would get other features of the dependencies than Ringwood, which would then be compiled twice.
bench-programs: build-packages
	cargo build --release --package ringwood-cli --package ringwood-bench --package ringwood-fleet

.PHONY: bench-programs recordings bench-site

RECORDINGS = $(CURDIR)/target/recordings

recordings: helm ## Fetch the recorded pages and rules of the README's comparison from GitHub into target/recordings (needs Git and Python).
	PATH=$(CURDIR)/$(TOOLS):$$PATH tests/bench/fetch-recordings $(RECORDINGS) $(if $(GIT_HOST),--host=$(GIT_HOST))

# These benchmarks take their pages and rules from the shared folder, or else from the fetched recordings.
NEEDED_RECORDINGS = $(if $(or $(SHARED),$(wildcard $(RECORDINGS)/corpus)),,recordings)
BENCH_OF_RECORDINGS = RINGWOOD_SHARED='$(or $(SHARED),$(RECORDINGS))' $(BENCH)

bench: bench-programs tools ## Compare the costs of a Kubernetes cluster and of a synthetic fleet with Prometheus: make bench WITH='--victoria=PATH --vmalert=PATH' COST=--nodes=30 FLEET=--intervals=4.
	$(BENCH) cost $(WITH) $(COST)
	$(BENCH) fleet $(WITH) $(FLEET)

bench-site: bench-programs tools $(NEEDED_RECORDINGS) ## Compare the costs of scraping one Kubernetes cluster and of its rules with Prometheus: make bench-site WITH=--nodes=4.
	$(BENCH_OF_RECORDINGS) cost --dashboards=0 --refresh=0 $(WITH)

bench-fleet: bench-programs tools $(NEEDED_RECORDINGS) ## Compare the costs of many Kubernetes clusters behind gateways with one Prometheus: make bench-fleet WITH='--sites=40 --ingesters=9'.
	$(BENCH_OF_RECORDINGS) sites $(WITH)

bench-memory: bench-programs ## Measure the memory per series in the steady state, with scaled time: make bench-memory WITH='--push --victoria=PATH'.
	$(BENCH) memory $(WITH)

bench-storage: bench-programs tools ## Compare the bytes per sample in the log and at rest with Prometheus, and measure the cost of TLS between processes.
	$(BENCH) storage $(WITH)

bench-push: bench-programs tools $(NEEDED_RECORDINGS) ## Compare the cost of remote write from Prometheus agents: make bench-push WITH='--sender-shards=8 --victoria=PATH'.
	$(BENCH_OF_RECORDINGS) push $(WITH)

bench-query: bench-programs tools ## Compare the CPU time of dashboard queries with Prometheus: make bench-query WITH='--recent-series=100000 --old-series=10000'.
	$(BENCH) query $(WITH)

bench-history: bench-programs tools ## Compare queries over a month and over 13 months in a slow bucket with Prometheus: make bench-history WITH=--victoria=PATH.
	$(BENCH) history $(WITH)

bench-rules: bench-programs tools ## Compare the CPU time of public rules with Prometheus: make bench-rules WITH='--seconds=300' RINGWOOD_SHARED=DIR (has corpus).
	$(BENCH) rules $(WITH)

bench-tenants: bench-programs ## Measure the latencies of a quiet tenant while another floods the cluster, and the cost of 1,000 idle tenants.
	$(BENCH) tenants $(WITH)

bench-explosion: bench-programs ## Let a label explode at one of ten sites, under memory limits, and check that the others lose nothing: make bench-explosion WITH=--exploding-series=2000000.
	$(BENCH) explosion $(WITH)

bench-sums: bench-programs ## Compare an entry that sums over 200 pods with all series, and with vmagent's stream aggregation: make bench-sums WITH=--vmagent=PATH.
	$(BENCH) sums $(WITH)

bench-access: bench-programs ## Measure the time that access control adds to a request.
	$(BENCH) access

bench-kubernetes: bench-programs packages real-parts $(KUBERNETES_PROMETHEUS) ## Compare CPU and memory with Prometheus for 100 monitors: make bench-kubernetes PODS=10000.
	$(call kubernetes-test,$(RELEASE) $(KUBERNETES_PROMETHEUS)) -run Scale -pods=$${PODS:-10000}

figures: bench-programs ## Measure the recovery times of a cluster and its idle resource use: make figures SERIES=100000 LOSSES=30.
	$(BENCH) recovery --series=$${SERIES:-1000000} --losses=$${LOSSES:-30}
