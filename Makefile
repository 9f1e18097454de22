# Plain `make` lists the targets.

GO       ?= go
VERSION  ?= $(shell cat VERSION)
REVISION := $(shell git rev-parse --short=12 HEAD 2>/dev/null || echo unknown)
BRANCH   := $(shell git rev-parse --abbrev-ref HEAD 2>/dev/null || echo unknown)
DATE     := $(shell git log -1 --format=%cd --date=format:%Y%m%d-%H:%M:%S 2>/dev/null)
INFO     := github.com/prometheus/common/version
LDFLAGS  := -s -w -X $(INFO).Version=$(VERSION) -X $(INFO).Revision=$(REVISION) \
            -X $(INFO).Branch=$(BRANCH) -X $(INFO).BuildDate=$(DATE)

# All targets compile like the released binaries, so that they and all checkouts share Go's build cache.
export CGO_ENABLED := 0
override export GOFLAGS := $(strip -trimpath $(filter-out -trimpath,$(shell GOFLAGS='$(GOFLAGS)' $(GO) env GOFLAGS 2>/dev/null)))

# The targets below may run long simulations and end-to-end tests. `make test` leaves them out with -short.
export BAROGRAPH_TEST_LONG := 1

LINT     := "$$($(GO) -C '$(CURDIR)' tool -n -modfile=.ci/tools/go.mod golangci-lint)"
PACKAGES ?=
TAGS     ?=
# Kubernetes' client is large, so the tests do without it.
BUILD_TAGS = $(strip enable_kubernetes_sd $(TAGS))
FUZZTIME ?=
DIFFTIME ?= 1h
SIMTIME  ?= 1h
SIM      ?= TestSimulation
COUNT    ?= 10
SINCE    ?= HEAD

# Nested modules, which keep the libraries of packaging and of some tests out of go.mod.
MODULES  = $(patsubst ./%/go.mod,%,$(shell find . -name go.mod -mindepth 2 -not -path './.*' -not -path '*/testdata/*' -not -path '*/node_modules/*'))

# PACKAGES, or all packages of the main module.
SELECTED = $(or $(PACKAGES),./...)

# Lines that are older than this commit are exempt from the check of assignments in conditions.
NEW_CODE_SINCE := 3f1dfd4a

# The tests that `make check` runs.
CHECKED := TestImportEdges|TestImportsOf(Node|Others)|TestDocs|TestEachTestHasATier

# The directories of the tests whose names start with $(1).
tests-of = $$(grep -rlE --include=*_test.go --exclude-dir=node_modules '^func ($(1))' . | xargs -n1 dirname | sort -u)

# The build of `make test-long`. It has Pebble's checks, and lets simulated time pass while a disk stalls under a mutex; see
# storage/storagetest/bubble.
INVARIANTS := -ldflags=-checklinkname=0 -tags invariants,stalls

# Also runs the tests that opt out of the race detector with testenv.NoRace.
RACE_ALL := CGO_ENABLED=1 BAROGRAPH_TEST_RACE=all $(GO) test -race $(INVARIANTS),pebblegozstd

# The sources of the web UI. Its built files are in the repository.
PAGE     := cmd/barograph/web/page

.DEFAULT_GOAL := help
.PHONY: help go build run test test-changed test-ci test-long check fmt lint page page-tour page-bench dashboard-notes browser generate tidy golden fuzz bench aged-drill timing differential sim sim-long sim-month failover upgrade outage years backup-test remote-write-test regions-test active-sites crash stress cover clean

##@ Every day

help:
	@awk -F ':.*## ' '/^##@ / { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } /^[a-z-]+:.*## / { printf "  %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

go:
	@command -v $(GO) >/dev/null || { echo "Go 1.27.4 or newer is needed to build Barograph: https://go.dev/dl/ (or set GO=/path/to/go)" >&2; exit 1; }

build: go ## build bin/barograph, with service discovery for Kubernetes; TAGS=all_sd adds that of all clouds
	$(GO) build -tags '$(BUILD_TAGS)' -ldflags '$(LDFLAGS)' -o bin/ ./cmd/barograph ./cmd/barotool

run: build ## build and start a node on :11013 with its data in ./data
	bin/barograph serve --storage.path=data $(ARGS)

# Linking takes a large share of the time, and is faster if the linker collects garbage less often.
test: go ## run the quick tests of all packages, or of PACKAGES; needs only Go
	$(GO) test -short -tags short -vet=off -toolexec='env GOGC=400' $(SELECTED)

test-changed: go ## run all tests, also with the race detector, of the packages that differ from the commit SINCE (HEAD)
	@$(GO) run ./cmd/runtests -long -changed='$(or $(SINCE),HEAD)'

test-ci: go ## run the slow tests that .ci/run adds to `make test`
	@$(GO) run ./cmd/runtests -ci

check: go fmt-check lint ## check format, lint, types under all build tags, go.mod, import edges, generated docs and the web UI
	$(GO) run ./cmd/checkcode types
	@# Only go.mod is compared: the lines of go.sum for tests of dependencies vary with the module proxy.
	@if $(GO) mod tidy -e -diff 2>/dev/null | sed -n '/^diff current\/go.mod/,/^diff current\/go.sum/p' | grep .; then echo 'run `make tidy`' >&2; exit 1; fi
	$(GO) mod verify
	@# The linters have vetted cmd/dist.
	@set -e; for m in $(filter-out cmd/dist,$(MODULES)); do echo "go vet in $$m"; $(GO) -C $$m vet ./...; done
	$(GO) test -count=1 -vet=off -tags short -run '^($(CHECKED))' $(call tests-of,$(CHECKED))
	@if command -v npm >/dev/null && $(MAKE) --no-print-directory $(PAGE)/node_modules; then $(MAKE) --no-print-directory page-check; \
	else echo 'npm or its packages are missing, so the web UI was not checked' >&2; case "$$CI" in true | 1) exit 1;; esac; fi

.PHONY: page-check
page-check: $(PAGE)/node_modules
	cd $(PAGE) && npm run --silent lint
	cd $(PAGE) && npm run --silent test && npm run --silent build -- --outDir node_modules/.built --logLevel warn
	@diff -r $(PAGE)/built $(PAGE)/node_modules/.built || { echo 'run `make page`' >&2; exit 1; }

.PHONY: fmt-check
fmt-check: go
	@$(LINT) fmt --diff ./... || { echo 'run `make fmt`' >&2; exit 1; }

fmt: go ## format the code
	$(LINT) fmt ./...
	@if command -v npm >/dev/null; then $(MAKE) --no-print-directory $(PAGE)/node_modules && cd $(PAGE) && npm run --silent fmt; \
	else echo 'npm is missing, so TypeScript was not formatted' >&2; fi

lint: go ## run the Go linters
	$(LINT) run ./...
	cd cmd/dist && $(LINT) run --build-tags dist ./...
	$(GO) run ./cmd/checkcode assignments $(NEW_CODE_SINCE)

generate: go ## write the docs that are made from the code
	$(GO) test -count=1 -tags short -run TestDocs ./cmd/barograph/node/ ./cmd/barograph/web/access/ -golden
	$(GO) test -count=1 -tags short -run TestDocsOfCommands ./cmd/barograph/ -golden

tidy: go ## tidy go.mod; a test of a dependency needs a module that is gone, hence -e
	$(GO) mod tidy -e
	@set -e; for m in $(MODULES); do (cd $$m && $(GO) mod tidy -e); done

golden: go ## rewrite the golden files of tests and nothing else; read the diff
	$(GO) test $(INVARIANTS) -count=1 -run '^TestGolden' $$(grep -rl --include=*_test.go 'storagetest/golden"' . | xargs -n1 dirname | sort -u) -golden

clean: ## remove what was built; ./data stays
	rm -rf bin coverage.out screenshots

##@ The web UI

page: $(PAGE)/node_modules ## build the web UI from its sources; needs Node.js
	cd $(PAGE) && npm run build

$(PAGE)/node_modules: $(PAGE)/package-lock.json
	cd $(PAGE) && npm ci --no-audit --no-fund
	@touch $@

browser: go ## use the web UI in Chromium, Firefox and WebKit, as people do
	cd $(PAGE)/browser && PATH="$$PATH:$${XDG_CACHE_HOME:-$$HOME/.cache}/barograph/geckodriver/bin" $(GO) test $(INVARIANTS) -timeout 30m . -args -all-browsers $(ARGS)

# VIEWS is a pattern of subtests, such as admin/alerts or /dashboard. FLINK=false, AXE=false, SCREENSHOTS= and PICTURES= leave parts out.
page-tour: FLINK       ?= true
page-tour: AXE         ?= true
page-tour: SCREENSHOTS ?= screenshots
page-tour: PICTURES    ?= docs/pictures
page-tour: go page ## open every view with Flink and axe-core, and take screenshots and the manual's pictures
	$(GO) -C $(PAGE)/browser test -count=1 -v -timeout 60m -run '^Test(Tour|Notifications)$$/$(VIEWS)' . -args -tour.flink=$(FLINK) -tour.axe=$(AXE) \
		-screenshots='$(abspath $(SCREENSHOTS))' -tour.pictures='$(abspath $(PICTURES))'

page-bench: go ## measure how fast the web UI is in Chromium, and compare that with its budgets; needs an idle machine
	$(GO) -C $(PAGE)/browser test -count=1 -v -timeout 30m -run '^Test(FirstGraph|GraphOfManySeries|ManyMetrics|LongLists|Dashboards|Problems|DeadNodes)$$' . -args -budgets

dashboard-notes: go ## list what the web UI ignores in the dashboards of the folder DIR
	@test -d '$(DIR)' || { echo 'usage: make dashboard-notes DIR=FOLDER' >&2; exit 2; }
	$(GO) -C $(PAGE)/browser test -count=1 -v -run '^TestDashboardNotes$$' . -args -dashboards='$(abspath $(DIR))'

##@ Searching for faults

test-long: go ## run all tests, with Pebble's checks and the race detector; PACKAGES selects some
	@$(GO) run ./cmd/runtests -long $(PACKAGES)
	@$(if $(PACKAGES),,$(GO) test -vet=off -tags enable_kubernetes_sd -run '^TestKubernetes$$' ./cluster/discover)

stress: go ## run the tests of PACKAGES COUNT (10) times in random order
	$(GO) run ./cmd/runtests -long -count=$(COUNT) -shuffle=on -timeout=0 $(SELECTED)

fuzz: go ## fuzz each target of PACKAGES with a fixed number of inputs, or for FUZZTIME
	@$(GO) run ./cmd/runtests -fuzz -fuzztime='$(FUZZTIME)' -timeout=0 $(PACKAGES)

crash: go ## run the crash and kill tests COUNT (10) times, and once at every operation on the disk
	$(GO) test $(INVARIANTS) -timeout 1h -count=$(COUNT) -run 'Crash|Kill|PowerLoss' $(SELECTED)
	$(GO) test $(INVARIANTS) -timeout 1h -run 'Crash|PowerLoss|Conformance' ./storage/ -thorough

differential: go ## run each differential query test with new seeds for DIFFTIME (1h)
	$(GO) test $(INVARIANTS) -timeout 0 -run 'Differential|TestDownsampledProperties|TestCached(InCluster)?$$' -v ./querier/ -differential.seed=0 -differential.time=$(DIFFTIME)

sim: go ## simulate a cluster under the faults of SEED, and print its history
	@test -n "$(SEED)" || { echo 'say which: make sim SEED=1' >&2; exit 1; }
	$(RACE_ALL) -count=1 -run '^$(SIM)$$' -v ./cmd/barograph/node/ -sim.seed=$(SEED)

sim-long: go ## simulate clusters under faults of new seeds, of each kind for SIMTIME (1h)
	$(RACE_ALL) -timeout 0 -run '^Test(Simulat(ion|edCopy)|FaultsInTwoZones|LargeCluster|RemovedSeries|ReturningNodes|Pager|LifeOfSamples|(Two|Active)Sites|(Targets|Pushes)UnderFaults)$$' -v ./cmd/barograph/node/ -sim.time=$(SIMTIME)

sim-month: go ## simulate a month of operations with COUNT (10) new seeds and those that have failed before, and list the failures
	$(GO) test $(INVARIANTS) -count=1 -timeout 0 -run '^TestMonthOfOperations$$' -v ./cmd/barograph/node/ -month.fresh=$(COUNT) -month.failed $(ARGS)

cover: go ## write coverage.out and print the total
	$(GO) test -tags invariants -coverprofile=coverage.out -coverpkg=./... $(SELECTED)
	$(GO) tool cover -func=coverage.out | tail -1

##@ Long tests with real processes

failover: go ## kill the process that evaluates rules every 20 s for 5 minutes
	$(GO) test $(INVARIANTS) -count=1 -timeout 20m -run '^TestRulesOutliveProcesses$$' -v ./cmd/barograph/e2e/ -failover.kills=15 -failover.every=20s -timing

upgrade: go ## upgrade the previous release under load and roll it back, upgrade older ones, and regroup 12 nodes
	$(GO) test $(INVARIANTS) -count=1 -timeout 40m -run '^Test(RollingUpgrade|Rollback|UpgradeOfAnOlderCluster)' -v ./cmd/barograph/e2e/
	$(GO) test $(INVARIANTS) -count=1 -timeout 40m -run '^TestUpgradeAndRegroup$$' -v ./cmd/barograph/e2e/ -upgrade.nodes=12 $(ARGS)

outage: go ## stop all nodes for 11 minutes while a Prometheus goes on scraping
	$(GO) test $(INVARIANTS) -count=1 -timeout 40m -run '^TestOutage' -v ./cmd/barograph/e2e/ -outage.time=11m

years: go ## downsample a year in a cluster of processes, while one is away and one is replaced
	$(GO) test $(INVARIANTS) -count=1 -timeout 1h -run '^TestYears$$' -v ./cmd/barograph/e2e/ -years.trial=10s

backup-test: go ## back up to a directory, Garage and SeaweedFS, restore each into 1, 3 and 9 nodes, and kill processes meanwhile
	$(GO) test $(INVARIANTS) -count=1 -timeout 1h -run '^TestBackup' -v ./cmd/barograph/e2e/ -backup.full -backup.seed=$(or $(SEED),0)

remote-write-test: go ## send to real receivers while nodes are killed, and simulate a receiver's outage of three hours
	$(GO) test $(INVARIANTS) -count=1 -timeout 20m -run '^TestRemoteWriteToRealReceivers$$' -v ./cmd/barograph/e2e/ $(ARGS)
	$(GO) test $(INVARIANTS) -count=1 -timeout 1h -run '^TestRemoteWrite$$' ./cmd/barograph/node/ -sim.scenario=outage -sim.outage=3h

regions-test: go ## as root: cut links between data centres, kill nodes, promote a standby, and measure it
	$(GO) test $(INVARIANTS) -count=1 -timeout 20m -run '^TestGlobalRules$$' -v ./cmd/barograph/e2e/ -global.stop=2m
	$(GO) test $(INVARIANTS) -count=1 -timeout 1h -run '^Test(CopyAtAnotherSite|RegionsOfAnEarlierBuild|RegionsWithOldData|RegionsFigures)$$' -v ./cmd/barograph/e2e/ -regions.series=20000

active-sites: go ## as root: kill either of two active sites for 10 minutes, beside node_exporter, Flink and Prometheus
	$(GO) test $(INVARIANTS) -count=1 -timeout 45m -run '^TestActiveSites$$' -v ./cmd/barograph/e2e/ -active.outage=10m $(ARGS)

##@ Measuring

bench: build ## compare with the prometheus and victoria-metrics on the PATH, or those named in ARGS
	$(GO) run ./bench $(ARGS)

aged-drill: build ## add, replace, drain and kill nodes that hold 399 days of a million series; ARGS are flags of bench aged
	$(GO) run ./bench aged -parts drill -pods 836 -pod-life 30m -lasting 200 -max-query-bytes 4MiB -shards 64 $(ARGS)

timing: go ## check the limits on real time of the end-to-end tests; needs an idle machine
	$(GO) test $(INVARIANTS) -count=1 -timeout 20m -run '^Test(ClusterUnderLoad|ClusterGrowsAndShrinks|HostileQueries|PairOfPrometheus|RulesOutliveProcesses)$$' -v ./cmd/barograph/e2e/ -timing
	$(GO) test -count=1 -run '^TestFactsSpreadInPackets$$' -v ./cluster/gossip/ -large

##@ Packaging

.PHONY: release operator-test pods-test dist dist-test dist-tools dist-dashboards dist-manifests dist-licences
release: go ## write all packages, if the sources are committed and .ci/full has nothing left to run
	@test -z "$$(git status --porcelain)" || { git status --short; echo 'commit or remove these changes first: the packages name their commit' >&2; exit 1; }
	@test '$(VERSION)' = "$$(cat VERSION)" || { echo 'a release takes its version from the file VERSION' >&2; exit 1; }
	@$(GO) run ./cmd/runtests -status
	@$(MAKE) --no-print-directory dist ARGS=

dist: go ## write all packages to bin/dist; ARGS='-platforms linux/amd64' writes fewer
	cd cmd/dist && $(GO) run . -version '$(VERSION)' $(ARGS)

dist-test: ## install and run what `make dist` has written; as root on Debian
	cmd/dist/install-tools
	cd cmd/dist && PATH="$$PATH:$${XDG_CACHE_HOME:-$$HOME/.cache}/barograph/kubernetes/bin" $(GO) test -tags dist -count=1 -timeout 60m -v ./...

pods-test: ## follow the manual with the Helm chart, on a real kubelet in an emulated guest; as root on Debian (amd64)
	cmd/dist/install-tools pods
	cd cmd/dist && $(GO) test -tags dist -count=1 -timeout 3h -run '^TestPods$$' -v . -pods.run

operator-test: build ## let prometheus-operator run a cluster, with `operator` and `prometheus-config-reloader` from PATH
	cmd/dist/install-tools kubernetes
	cd cmd/dist && $(GO) test -tags dist -count=1 -timeout 30m -run '^Test(Operator|Discovery)' -v . -barograph=../../bin/barograph $(ARGS)

# Installs the tools of dist-test and operator-test, for .ci/full.
dist-tools:
	cmd/dist/install-tools
	cmd/dist/install-tools operator

# Writes the dashboards of docs/grafana from their code.
dist-dashboards: go
	cd cmd/dist && $(GO) run ./dashboards

# Writes the example manifests for Kubernetes from the chart. It needs Helm.
dist-manifests:
	cmd/dist/render-manifests docs/examples/kubernetes

# Writes the licences of what the web UI contains.
dist-licences: $(PAGE)/node_modules
	cd $(PAGE) && node --input-type=module -e "import { build } from 'vite'; await build({ logLevel: 'warn', \
		build: { outDir: 'node_modules/.licensed', emptyOutDir: true, license: { fileName: 'licences.md' } } })"
	cp $(PAGE)/node_modules/.licensed/licences.md cmd/dist/files/page-licences.md
