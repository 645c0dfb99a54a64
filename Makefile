SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.NOTPARALLEL:
.DELETE_ON_ERROR:

STEP := tools/step
FUZZTIME ?= 5s
# More packages at a time than there are CPUs, since many tests wait for real nodes: most, without the race detector.
cpus_plus = $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + $(1))))
TESTFLAGS := -vet=off -p $(call cpus_plus,1)
QUICKFLAGS := -vet=off -p $(call cpus_plus,3)
# The packages that take longest begin, so that none is left alone at the end. Tests in virtual time have no deadline
# to miss while they give way to the other row of tools/beside.
VIRTUAL_TIME := ./actors ./actors/internal/endpoint ./cluster ./changefeed
REAL_TIME := ./persistence ./cmd/node ./load/run ./cmd/loadtest/cli ./cluster/gossip
# Go has a second build of the race detector, with vector instructions.
RACE_ENV := $(shell grep -qsw avx2 /proc/cpuinfo && echo GOAMD64=v3)
# The race build of libraries does without pointer checks, and that of those which tests hardly run without inlining,
# which is a third of compiling. The last pattern that matches a package holds.
LIBRARY := -dwarf=false -d=checkptr=0
RACE := -race '-gcflags=all=$(LIBRARY)' \
	$(foreach host,github.com google.golang.org golang.org go.opentelemetry.io go.yaml.in,'-gcflags=$(host)/...=$(LIBRARY) -l') \
	$(foreach maker,dgraph-io hashicorp,'-gcflags=github.com/$(maker)/...=$(LIBRARY)') -gcflags=rollcall/...=-dwarf=false
# Compilers, the linter and make quick trade memory for time. Other tests keep the collector that a node has.
COMPILE_ENV := GOGC=$(or $(GOGC),300)
# All targets, clones and CI share one build cache, without paths and without the tables that only a debugger needs.
export GOFLAGS := $(sort -trimpath -gcflags=all=-dwarf=false $(GOFLAGS))
# Without these programs the desktop agent's tests and benchmarks are skipped, or fail in CI.
NEED_DESKTOP := tools/need dbus-daemon Xvfb=xvfb pulseaudio parec=pulseaudio-utils gio=libglib2.0-bin || true
export PLAYWRIGHT_SKIP_BROWSER_DOWNLOAD := 1

.PHONY: help
help: ## print this list
	@awk -F ':.*## ' '/^[a-z][a-z0-9-]*:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: ## build the programs of cmd/ into bin/
	@$(COMPILE_ENV) $(STEP) build go build -o bin/ ./cmd/...

PREFIX ?= /usr/local

.PHONY: install
install: ## install the program as rollcall, with man page and completions, below PREFIX (/usr/local)
	@$(STEP) build go build -ldflags '-s -w' -o bin/rollcall ./cmd/node
	@$(STEP) install tools/stage bin/rollcall "$(DESTDIR)$(patsubst ~/%,$(HOME)/%,$(PREFIX))"

.PHONY: packages
packages: ## archives, deb, rpm, images and the chart into dist/; PLATFORMS=linux/amd64 for one platform
	@$(STEP) packages tools/packages dist

.PHONY: deploy-test
deploy-test: ## this machine's packages, the image, the chart and the compose file; most of it needs root
	@$(STEP) deploy-test tools/deploytest

.PHONY: trial
trial: ## the steps of docs/operations.md with the deb, in a container with systemd; needs root
	@$(STEP) trial tools/trial

.PHONY: quick
quick: build lint bin/dex bin/slapd bin/kamailio radicale ## the daily round: build, linter with vet, Go tests without the race detector; two minutes, less after small changes
	@$(COMPILE_ENV) $(STEP) test-quick go test $(QUICKFLAGS) $(REAL_TIME) ./...

.PHONY: test
test: build bin/slapd bin/kamailio tools/oidc/node_modules/.package-lock.json ## all tests: Go with the race detector, browser, Graph client, SDK; installs what they need
	@tools/beside "compile-race test-go" "test-norace e2e acceptance sdk monitoring"

.PHONY: test-go
test-go: bin/dex bin/slapd bin/kamailio radicale ## the Go tests alone
	@[ "$$(id -u)" -ne 0 ] || tools/need mkfs.ext4=e2fsprogs mount || true # for the tests that mount disks
	@$(NEED_DESKTOP)
	@tools/need curl jq || true # without them the test of the recipes is skipped, or fails in CI
	@$(RACE_ENV) GORACE=atexit_sleep_ms=0 $(STEP) test-go \
		go test $(RACE) $(TESTFLAGS) -shuffle=on -timeout 20m $(VIRTUAL_TIME) $(REAL_TIME) ./...

.PHONY: test-norace
test-norace: bin/slapd ## the Go tests that leave the race detector out: of one goroutine, or of great sizes
	@PATH=$$PATH:/usr/sbin tools/need haproxy /usr/lib/python3/dist-packages/websockets=python3-websockets \
		|| true # without them two tests in clustertest are skipped, or fail in CI
	@$(STEP) test-norace tools/norace $(TESTFLAGS)

SEEDS ?= 20000
FIRST ?= 1

.PHONY: sim
sim: ## play SEEDS (20000) histories of faults against the replication protocol, from seed FIRST (1) on
	@ROLLCALL_SIM_SEEDS=$(SEEDS) ROLLCALL_SIM_FIRST=$(FIRST) $(STEP) sim \
		go test ./replication/protocol -count=1 -timeout 0 -v -run TestAnyHistory

.PHONY: e2e
e2e: ## the browser tests of the page, in headless Chromium
	@$(STEP) e2e tools/e2e

.PHONY: page
page: sdk/node_modules/.package-lock.json ## after a change to web/src or sdk/src: bundle the page and the admin page; the bundles are committed
	@$(STEP) page tools/page

.PHONY: page-check
page-check: sdk/node_modules/.package-lock.json ## fail when the page's bundle is not up to date
	@$(STEP) page-check tools/page --check

.PHONY: page-bench
page-bench: build bin/centrifugo test/e2e/node_modules/.package-lock.json ## measure the page in Chromium beside other clients, three minutes; with MINUTES=60 its memory
	@tools/browser
	@tools/pagebench $(MINUTES)

.PHONY: picture
picture: build test/e2e/node_modules/.package-lock.json ## take the README's picture of the page anew: docs/page.png
	@tools/browser
	@cd test/e2e && ROLLCALL_NODE="$(CURDIR)/bin/node" PICTURE="$(CURDIR)/docs/page.png" ../../$(STEP) picture \
		node_modules/.bin/playwright test looks.spec.ts -g 'picture of the README'

.PHONY: load-pictures
load-pictures: build test/e2e/node_modules/.package-lock.json ## take the pictures of docs/loadtest.md anew, from a run of the scenario chaos; two minutes
	@tools/browser
	@cd test/e2e && LOADTEST="$(CURDIR)/bin/loadtest" PICTURES="$(CURDIR)/docs" ../../$(STEP) load-pictures \
		node_modules/.bin/playwright test loadtest.spec.ts

.PHONY: demo-cluster
demo-cluster: ## three nodes on this machine with the page on each, until Ctrl-C
	@tools/democluster

.PHONY: acceptance
acceptance: ## Microsoft's Graph clients against a running node
	@$(STEP) acceptance tools/acceptance

.PHONY: sdk
sdk: build sdk/node_modules/.package-lock.json examples/next/node_modules/.package-lock.json ## build the TypeScript SDK and test it, against a running node and in Chromium
	@tools/browser
	@cd sdk && ROLLCALL_NODE="$(CURDIR)/bin/node" ../$(STEP) sdk npm test

.PHONY: monitoring
monitoring: ## the alert rules, the dashboard and a cluster's metrics, by promtool
	@PROMTOOL=$$(tools/promtool); export PROMTOOL; $(STEP) monitoring go test -vet=off ./deploy/monitoring

.PHONY: demo-check
demo-check: ## the demo cluster starts, a publish through one node is read through another, it ends
	@$(STEP) demo-check tools/democluster --check

.PHONY: cluster-test
cluster-test: ## every scenario of clustertest with real nodes: killed, wiped, paused, cut off, restarted, without power; half an hour
	@$(STEP) cluster-test tools/clustertest full

.PHONY: cluster-test-short
cluster-test-short: ## the short scenarios: a minute and a half
	@$(STEP) cluster-test-short tools/clustertest short

.PHONY: order-test
order-test: SEEDS := 100
order-test: PARALLEL := 3
order-test: ## look for acknowledged writes that faults undo: SEEDS (100) from FIRST (1) on, PARALLEL (3) at a time
	@$(STEP) order-test tools/ordertest $(FIRST) $(SEEDS) $(PARALLEL)

.PHONY: fuzz-user
fuzz-user: SECONDS := 600
fuzz-user: ## anybody's legal calls, with faults between, for SECONDS (600), each time others; a failure says how to play it again
	@$(STEP) fuzz-user tools/fuzzuser $(SECONDS)

.PHONY: soak
soak: MINUTES ?= 90
soak: SEED ?= 1
soak: ## three nodes under load for MINUTES (90), with faults by SEED (1), a rollback and an upgrade; needs root
	@$(STEP) soak tools/clustertest upgrade -run='^TestSoak$$' -timeout=0 -clustertest.soak=$(MINUTES)m -clustertest.seed=$(SEED)

.PHONY: upgrade-test
upgrade-test: ## rolling upgrade from each release and rollback to it, with its data, backups and clients; three minutes
	@$(STEP) upgrade-test tools/clustertest upgrade

.PHONY: check
check: modules fmt-check build check-rest test ## everything that must hold before a commit; with -k it goes on after a failure

# check-rest is the part of check that make test does not cover. CI runs the two at the same time.
.PHONY: check-rest compile-race
check-rest:
	@tools/beside lint "cluster-test-short upgrade-test deploy-test demo-check api-check generate-check page-check cross-check bench"

compile-race:
	@$(RACE_ENV) $(COMPILE_ENV) $(STEP) compile-race go list $(RACE) -export -test -f '{{""}}' ./...

.PHONY: modules
modules: ## fetch the Go modules
	@$(STEP) modules tools/retry go mod download

.PHONY: fmt-check
fmt-check: ## fail when gofmt would change a file
	@$(STEP) fmt-check tools/fmtcheck

.PHONY: vet
vet: ## go vet alone; make lint has its checks too
	@$(STEP) vet go vet ./...

.PHONY: lint
lint: bin/golangci-lint ## golangci-lint, in the version that tools/golangci pins
	@$(COMPILE_ENV) $(STEP) lint bin/golangci-lint run ./...
	@cd tools && ./step "lint of tools" ../bin/golangci-lint run ./...

.PHONY: api-check
api-check: ## fail when a Go program written against the last release would no longer compile
	@tools/buildrelease cb9ce71
	@cd tools && ./step "tests of apicheck" go test -vet=off ./apicheck
	@cd tools && ./step api-check go run ./apicheck ../bin/cb9ce71 ..

.PHONY: cross-check
cross-check: ## compile the desktop agent's code for Windows and macOS
	@for os in windows darwin; do \
		CGO_ENABLED=0 GOOS=$$os $(COMPILE_ENV) $(STEP) "cross-check $$os" go build ./internal/agent/sense ./internal/agent/autostart; done

.PHONY: bench
bench: build bin/kamailio ## every benchmark once
	@$(NEED_DESKTOP)
	@$(STEP) bench tools/bench

.PHONY: figures
figures: ## measure a node built from the tree and rewrite the table of docs/performance.md; 12 minutes
	@$(STEP) figures tools/figures

.PHONY: sizing
sizing: ## measure clusters of 1 to 9 nodes, fit the cost model and rewrite the tables of docs/sizing.md; 12 minutes
	go build -o bin/ ./cmd/loadtest
	bin/loadtest sizing --into docs/sizing.md

.PHONY: compare
compare: ROUNDS := 3
compare: bin/centrifugo bin/nats-server ## measure a node beside mosquitto, NATS and Centrifugo for docs/performance.md; 5 minutes for each of ROUNDS (3), with compare-cluster
	@tools/compare -rounds $(ROUNDS) -into docs/performance.md
	@$(MAKE) --no-print-directory compare-cluster ROUNDS=$(ROUNDS)

.PHONY: compare-cluster
compare-cluster: ROUNDS := 3
compare-cluster: bin/nats-server ## measure three nodes beside three NATS servers with a key-value bucket; 2 minutes for each of ROUNDS (3)
	@tools/compare -cluster -rounds $(ROUNDS) -into docs/performance.md

.PHONY: fuzz-short
fuzz-short: ## each fuzz target for FUZZTIME (5s)
	@$(STEP) fuzz-short tools/fuzz $(FUZZTIME)

GENERATORS := bin/protoc-gen-go bin/protoc-gen-go-vtproto tools/node_modules/.package-lock.json

.PHONY: generate
generate: $(GENERATORS) ## regenerate messages/*.pb.go from messages/*.proto
	@$(STEP) generate tools/generate

.PHONY: generate-check
generate-check: $(GENERATORS) ## fail when the generated code is not up to date
	@$(STEP) generate-check tools/generate --check

.PHONY: clean
clean: ## remove what was built, installed and printed by tests; keeps Go's own caches
	rm -rf bin dist test/e2e/node_modules test/e2e/test-results examples/dist examples/next/.next examples/next/node_modules sdk/dist sdk/node_modules tools/node_modules tools/oidc/node_modules

# Tools: built or installed only when missing or when their pins changed.

TOOLS := tools/go.mod tools/go.sum

bin/golangci-lint: tools/golangci
	@$(COMPILE_ENV) $(STEP) golangci-lint tools/golangci

bin/dex: tools/dex/go.mod tools/dex/go.sum
	@$(STEP) dex tools/dex/build

# Without it the tests of LDAP are skipped, or fail in CI.
bin/slapd:
	@$(STEP) slapd tools/unpack $@ slapd libltdl7 libodbc2 libwrap0 || true

# Without it the test of CalDAV is skipped, or fails in CI. This package starts no service.
.PHONY: radicale
radicale:
	@tools/need /usr/lib/python3/dist-packages/radicale=python3-radicale || true

# Without it the tests with a telephone system are skipped, or fail in CI.
bin/kamailio:
	@$(STEP) kamailio tools/unpack $@ kamailio kamailio-presence-modules sip-tester libxml2 'libicu72|libicu76' libncursesw6 \
		'libgsl27|libgsl28' libgslcblas0 'libpcap0.8|libpcap0.8t64' libdbus-1-3 libsctp1 || true

bin/centrifugo:
	@GOBIN="$(CURDIR)/bin" $(STEP) centrifugo tools/retry go install github.com/centrifugal/centrifugo/v6@v6.9.1

bin/nats-server:
	@GOBIN="$(CURDIR)/bin" $(STEP) nats-server tools/retry go install github.com/nats-io/nats-server/v2@v2.15.3

bin/benchstat: $(TOOLS)
	@$(STEP) benchstat tools/gobuild golang.org/x/perf/cmd/benchstat

bin/protoc-gen-go: $(TOOLS)
	@$(STEP) protoc-gen-go tools/gobuild google.golang.org/protobuf/cmd/protoc-gen-go

bin/protoc-gen-go-vtproto: $(TOOLS)
	@$(STEP) protoc-gen-go-vtproto tools/gobuild github.com/planetscale/vtprotobuf/cmd/protoc-gen-go-vtproto

# No package here needs its install script: buf ships its binary, and Playwright's would fetch a browser.
NPM_CI := ../tools/retry npm ci --ignore-scripts --no-fund --no-audit

tools/node_modules/.package-lock.json: tools/package.json tools/package-lock.json
	@cd tools && ../$(STEP) "npm packages of tools" $(NPM_CI)
	@touch $@

tools/oidc/node_modules/.package-lock.json: tools/oidc/package.json tools/oidc/package-lock.json
	@cd tools/oidc && ../../$(STEP) "npm packages of oidc" ../$(NPM_CI)
	@touch $@

test/e2e/node_modules/.package-lock.json: test/e2e/package.json test/e2e/package-lock.json
	@cd test/e2e && ../../$(STEP) "npm packages of e2e" ../$(NPM_CI)
	@touch $@

sdk/node_modules/.package-lock.json: sdk/package.json sdk/package-lock.json
	@cd sdk && ../$(STEP) "npm packages of sdk" $(NPM_CI)
	@touch $@

examples/next/node_modules/.package-lock.json: examples/next/package.json examples/next/package-lock.json
	@cd examples/next && ../../$(STEP) "npm packages of the Next.js example" ../$(NPM_CI)
	@touch $@
