# Plain `make` lists the targets.

GO       ?= go
VERSION  ?= $(shell cat VERSION)
REVISION := $(shell git rev-parse --short=12 HEAD 2>/dev/null || echo unknown)
BRANCH   := $(shell git rev-parse --abbrev-ref HEAD 2>/dev/null || echo unknown)
DATE     := $(shell git log -1 --format=%cd --date=format:%Y%m%d-%H:%M:%S 2>/dev/null)
INFO     := github.com/prometheus/common/version
LDFLAGS  := -s -w -X $(INFO).Version=$(VERSION) -X $(INFO).Revision=$(REVISION) \
            -X $(INFO).Branch=$(BRANCH) -X $(INFO).BuildDate=$(DATE)

# Without cgo, like the binaries that users get. Linters, and tests without the race detector, share one build.
PURE     := CGO_ENABLED=0 $(GO)
LINT     := $(PURE) tool -modfile=.ci/tools/go.mod golangci-lint
PACKAGES ?= ./...
TAGS     ?=
FUZZTIME ?= 30s
DIFFTIME ?= 1h
SIMTIME  ?= 1h
SIM      ?= TestSimulation
COUNT    ?= 10

# Modules of their own: tests that need programs' libraries which no node links.
MODULES  = $(patsubst ./%/go.mod,%,$(shell find . -name go.mod -mindepth 2 -not -path './.*' -not -path '*/testdata/*' -not -path '*/node_modules/*'))

# The sources of the web page, whose built files are in the repository.
PAGE     := cmd/barograph/page

# Prometheus' own test scripts are single-threaded, and take minutes under the race detector.
NORACE   := querier/queriertest

# Tests of these packages call them from a single goroutine, where the race detector finds nothing. Tests of others run their code with it.
SINGLE   := cluster/placement cmd/barograph/overlay cmd/barograph/promdata storage/textfile ingest/exposition ingest/otlp ingest/quorum \
            ingest/share ingest/textimport querier/cache querier/estimate querier/merge querier/partial querier/plan ruler/alert/peer ruler/ledger \
            storage/cardinality storage/chunk storage/frame storage/series storage/storagetest/golden

# Slow tests of other packages that do the same, or measure memory or CPU time.
ALONE    := TestWhatHasNoRoomIsToldSo|TestDecode[12]AgainstGogo|TestLargeRequestsAreWrittenInPieces|TestListsOfValues|TestWeights|TestRefusedQueries|TestDownsampledProperties|TestExpansiveRequests
ALONE_IN := ingest ingest/remotewrite querier

# The longest simulations take ten times as long under the race detector. The others run the same code with it, and so do `make sim` and `make sim-long`.
LONG_SIMS := TestLargeCluster|TestManyShards|TestMovedShards|TestFaultsInTwoZones|TestSharedWork|TestDownsamplingOnThreeNodes

.DEFAULT_GOAL := help
.PHONY: help go build run test quick check fmt lint page browser generate tidy golden fuzz bench differential sim sim-long failover upgrade outage years regions-test crash stress cover clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

go:
	@command -v $(GO) >/dev/null || { echo "Go 1.26 or newer is needed to build Barograph: https://go.dev/dl/ (or set GO=/path/to/go)" >&2; exit 1; }

build: go ## build bin/barograph; TAGS=all_sd adds the service discovery of all clouds
	CGO_ENABLED=0 $(GO) build -trimpath -tags '$(TAGS)' -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...

run: build ## build and start a node on :11013 with its data in ./data
	bin/barograph serve --storage.path=data $(ARGS)

# `make check` vets.
test: go ## run all tests, with the race detector and costly invariants
	GORACE=atexit_sleep_ms=0 CGO_ENABLED=1 $(GO) test -race -vet=off -tags invariants -timeout 30m $(if $(filter ./...,$(PACKAGES)),-skip '$(ALONE)|$(LONG_SIMS)' \
		$$($(GO) list ./... | grep -v $(patsubst %,-e '/barograph/%$$',$(NORACE) $(SINGLE))),$(PACKAGES))
	@if [ "$(PACKAGES)" = ./... ]; then $(MAKE) --no-print-directory test-single && \
		$(MAKE) --no-print-directory -j 3 --output-sync $(addprefix test-in/,$(NORACE) $(MODULES)); fi

.PHONY: test-single
test-single:
	$(PURE) test -vet=off -timeout 30m $(addprefix ./,$(SINGLE))
	$(PURE) test -vet=off -timeout 30m -run '$(ALONE)' $(addprefix ./,$(ALONE_IN))
	$(PURE) test -vet=off -tags invariants -timeout 30m -run '$(LONG_SIMS)|$(ALONE)' ./cmd/barograph/node

# These leave processors idle by themselves.
test-in/%:
	cd $* && $(PURE) test -vet=off -timeout 30m ./...

# Slow tests that `make quick` leaves out: half of the time of all, as measured with `go test -json`.
SLOW := AgainstModel|AtEvery|PowerLoss|Conformance|DamagedBlocks|ImportsOfOthers|TestRules(Alert|Go|Record)|TestOutage|SendersAndRules|TestSlabs|NoRoomIsToldSo|DeletedIsReadLast|OwnersMoveLittle|WrittenInPieces|TestBombs|TestExamples|TestSize$$|TestRun$$|TestFold(Month|ForSpace)

# Many tests wait most of the time, so two packages run per processor. Without cgo, as in releases, test binaries are linked faster.
quick: go ## run the quick tests: no race detector, no e2e
	CGO_ENABLED=0 $(GO) test -p $$((2 * $$(getconf _NPROCESSORS_ONLN))) -tags invariants -short -skip '$(SLOW)' \
		$$($(GO) list $(PACKAGES) | grep -v -e '/e2e$$' -e '/$(NORACE)$$')

check: go fmt-check lint ## check format, lint, go.mod, import edges and generated docs
	@# Of go.sum, lines for tests of dependencies come and go with what the proxy has; builds and downloads hold it to what is used.
	@if $(GO) mod tidy -e -diff 2>/dev/null | sed -n '/^diff current\/go.mod/,/^diff current\/go.sum/p' | grep .; then echo 'run `make tidy`' >&2; exit 1; fi
	@set -e; for m in $(MODULES); do (cd $$m && $(PURE) vet ./...); done
	@if command -v npm >/dev/null && $(MAKE) --no-print-directory $(PAGE)/node_modules; then $(MAKE) --no-print-directory page-check; \
	else echo 'npm or its packages are missing: the web page is not compared with its sources' >&2; fi

# With `make check test`, as on a new machine, the tests and the downloads of modules have done this.
ifeq ($(filter test,$(MAKECMDGOALS)),)
check: check-alone
endif

.PHONY: check-alone
check-alone: go
	$(GO) mod verify
	$(PURE) test -run 'TestImportEdges|TestDocs' ./cmd/barograph/ ./cmd/barograph/node/

.PHONY: page-check
page-check: $(PAGE)/node_modules
	cd $(PAGE) && npm run --silent test && npm run --silent build -- --outDir node_modules/.built --logLevel warn
	@diff -r $(PAGE)/built $(PAGE)/node_modules/.built || { echo 'run `make page`' >&2; exit 1; }

.PHONY: fmt-check
fmt-check: go
	@$(LINT) fmt --diff ./... || { echo 'run `make fmt`' >&2; exit 1; }

fmt: go ## format the code
	$(LINT) fmt ./...

lint: go ## run the linters
	$(LINT) run ./...

browser: go ## use the web page in Chromium, Firefox and WebKit, as people do
	cd $(PAGE)/browser && $(GO) test -tags invariants -timeout 30m . -args $(ARGS)

page: $(PAGE)/node_modules ## build the web page from its sources; needs Node.js 20 or newer
	cd $(PAGE) && npm run build

$(PAGE)/node_modules: $(PAGE)/package-lock.json
	cd $(PAGE) && npm ci --no-audit --no-fund
	@touch $@

generate: go ## write the docs that are made from the code
	$(GO) test -count=1 -run TestDocs ./cmd/barograph/node/ -golden

tidy: go ## tidy go.mod; a test of a dependency needs a module that is gone, hence -e
	$(GO) mod tidy -e
	@set -e; for m in $(MODULES); do (cd $$m && $(GO) mod tidy -e); done

golden: go ## rewrite the golden files of tests and nothing else; read the diff
	$(GO) test -tags invariants -count=1 -run '^TestGolden' $$(grep -rl --include=*_test.go 'storagetest/golden"' . | xargs -n1 dirname | sort -u) -golden

fuzz: go ## fuzz each target for FUZZTIME (30s)
	@set -e; for f in $$(grep -rho --include=*_test.go '^func Fuzz[A-Za-z0-9_]*' . | awk '{print $$2}' | sort -u); do \
		for d in $$(grep -rl --include=*_test.go "^func $$f(" . | xargs -n1 dirname | sort -u); do \
			echo "$$d $$f"; $(GO) test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x $$d; \
		done; \
	done

bench: build ## measure beside Debian's prometheus and victoria-metrics
	$(GO) run ./bench $(ARGS)

differential: go ## compare new random queries with promql, in each way for DIFFTIME (1h)
	$(GO) test -tags invariants -timeout 0 -run 'Differential|TestDownsampledProperties|TestCached(InCluster)?$$' -v ./querier/ -differential.seed=0 -differential.time=$(DIFFTIME)

sim: go ## simulate a cluster under the faults of SEED, and print its history
	@test -n "$(SEED)" || { echo 'say which: make sim SEED=1' >&2; exit 1; }
	$(GO) test -race -tags invariants -count=1 -run '^$(SIM)$$' -v ./cmd/barograph/node/ -sim.seed=$(SEED)

sim-long: go ## simulate clusters under faults of new seeds, of each kind for SIMTIME (1h)
	$(GO) test -race -tags invariants -timeout 0 -run '^Test(Simulat(ion|edCopy)|FaultsInTwoZones|LargeCluster|(Targets|Pushes)UnderFaults)$$' -v ./cmd/barograph/node/ -sim.time=$(SIMTIME)

failover: go ## kill the process that evaluates rules every 20 s for 5 minutes
	$(GO) test -race -tags invariants -count=1 -timeout 20m -run '^TestRulesOutliveProcesses$$' -v ./cmd/barograph/e2e/ -failover.kills=15 -failover.every=20s

upgrade: go ## upgrade 12 nodes of the last release under load, one at a time, and regroup them
	$(GO) test -tags invariants -count=1 -timeout 40m -run '^TestUpgradeAndRegroup$$' -v ./cmd/barograph/e2e/ -upgrade.nodes=12 $(ARGS)

outage: go ## stop all nodes for 11 minutes while a Prometheus goes on scraping
	$(GO) test -tags invariants -count=1 -timeout 40m -run '^TestOutage' -v ./cmd/barograph/e2e/ -outage.time=11m

years: go ## fold a year in a cluster of processes, while one is away and one is replaced
	$(GO) test -tags invariants -count=1 -timeout 1h -run '^TestYears$$' -v ./cmd/barograph/e2e/ -years.trial=10s

regions-test: go ## as root: cut links between data centres, kill nodes, promote a copy, and measure it
	$(GO) test -tags invariants -count=1 -timeout 1h -run '^Test(CopyAtAnotherSite|RegionsOfAnEarlierBuild|RegionsWithOldData|RegionsFigures)$$' -v ./cmd/barograph/e2e/ -regions.series=20000

crash: go ## run the crash and kill tests COUNT (10) times, and once at every operation on the disk
	$(GO) test -tags invariants -count=$(COUNT) -run 'Crash|Kill|PowerLoss' $(PACKAGES)
	$(GO) test -tags invariants -timeout 1h -run 'Crash|PowerLoss|Conformance' ./storage/ -thorough

stress: go ## run the tests of PACKAGES COUNT (10) times in random order
	$(GO) test -race -tags invariants -count=$(COUNT) -shuffle=on -timeout 0 $(PACKAGES)

cover: go ## write coverage.out and print the total
	$(GO) test -tags invariants -coverprofile=coverage.out -coverpkg=./... $(PACKAGES)
	$(GO) tool cover -func=coverage.out | tail -1

.PHONY: dist dist-test dist-dashboards dist-licences
dist: go ## write all packages to bin/dist; ARGS='-platforms linux/amd64' writes fewer
	cd .ci/dist && $(GO) run . -version '$(VERSION)' $(ARGS)

dist-test: ## install and run what `make dist` has written; as root on Debian
	.ci/dist/tools
	cd .ci/dist && $(GO) vet ./... && $(GO) test -count=1 -timeout 60m -v ./...

# Writes the dashboards of docs/grafana from their code.
dist-dashboards: go
	cd .ci/dist && $(GO) run ./dashboards

# Writes the licences of what the web page contains.
dist-licences: $(PAGE)/node_modules
	cd $(PAGE) && node --input-type=module -e "import { build } from 'vite'; await build({ logLevel: 'warn', \
		build: { outDir: 'node_modules/.licensed', emptyOutDir: true, license: { fileName: 'licences.md' } } })"
	cp $(PAGE)/node_modules/.licensed/licences.md .ci/dist/files/page-licences.md

clean: ## remove what was built; ./data stays
	rm -rf bin coverage.out
