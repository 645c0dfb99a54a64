SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.NOTPARALLEL:
.DELETE_ON_ERROR:

.PHONY: help
help: ## print this list
	@awk -F ':.*## ' '/^[a-z][a-z0-9-]*:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@echo "ONLY=REGEXP chooses steps of test, check and long by their names. One that matches none lists them."

.PHONY: build
build: ## build the programs of cmd/ into bin/
	@GOGC=400 go build -o bin/ ./cmd/...

PREFIX ?= /usr/local

.PHONY: install
install: ## install the program as rollcall, with man page and completions, below PREFIX (/usr/local)
	@go build -ldflags '-s -w' -o bin/rollcall ./cmd/node
	@tools/stage bin/rollcall "$(DESTDIR)$(patsubst ~/%,$(HOME)/%,$(PREFIX))"

.PHONY: packages
packages: ## archives, deb, rpm, images and the chart into dist/; PLATFORMS=linux/amd64 for one platform
	@tools/packages dist

.PHONY: demo-cluster
demo-cluster: ## three nodes on this machine with the page on each, until Ctrl-C
	@tools/democluster

# The tiers of tests. tools/tier has their steps, and ONLY=regexp chooses among them.

.PHONY: test
test: ## the ordinary tests: Go, three real nodes, the page in a browser, the SDK; fetches what they need into this folder
	@tools/tier test

.PHONY: check
check: test ## make test, and the race detector, linters, outside programs, packages and the upgrade from the last release
	@tools/tier check

.PHONY: long
long: ## all cluster scenarios, the order test, the simulator, all upgrades and the soak; hours, and it resumes
	@tools/tier long

.PHONY: cluster-test
cluster-test: ## the part of make long with real nodes that are killed, wiped, paused and cut off; half an hour
	@ONLY=^scenario/ tools/tier long

.PHONY: conformance
conformance: ## judge a client of your own by the ten rules; CLIENT='./my-client' starts its driver; a minute
	@go run ./test/conformance -- $(CLIENT)

.PHONY: trial
trial: ## the steps of docs/install.md with the deb, in a container with systemd; needs root
	@tools/trial

# Committed files that are made from others.

.PHONY: page
page: sdk/node_modules/.package-lock.json ## after a change to web/src or sdk/src: bundle the page and the admin page; the bundles are committed
	@tools/page

.PHONY: generate generators
generate: generators ## regenerate messages/*.pb.go from messages/*.proto
	@tools/generate

generators: bin/protoc-gen-go bin/protoc-gen-go-vtproto tools/node_modules/.package-lock.json

.PHONY: picture
picture: build test/e2e/node_modules/.package-lock.json ## take the manual's pictures of the page, the board and the admin page anew
	@[ -n "$${CHROMIUM:-}" ] || tools/need chromium
	@cd test/e2e && PICTURES="$(CURDIR)/docs" npm run --silent picture -- -g 'picture of the manual'

.PHONY: load-pictures
load-pictures: build test/e2e/node_modules/.package-lock.json ## take the pictures of docs/loadtest.md anew, from a run of the scenario chaos; two minutes
	@[ -n "$${CHROMIUM:-}" ] || tools/need chromium
	@cd test/e2e && SCENARIO=chaos PICTURES="$(CURDIR)/docs" npm run --silent picture -- loadtest.spec.ts

# Measurements.

.PHONY: figures
figures: ## measure a node built from the tree and rewrite the table of docs/performance.md; ten minutes
	@tools/figures

.PHONY: sizing
sizing: ## measure the scenario office, and rewrite the tables of docs/sizing.md; half an hour
	go build -o bin/ ./cmd/loadtest
	bin/loadtest sizing --into docs/sizing.md

.PHONY: compare
compare: ROUNDS := 3
compare: bin/centrifugo bin/nats-server ## measure a node beside mosquitto, NATS and Centrifugo for docs/performance.md; 5 minutes for each of ROUNDS (3), with compare-cluster
	@tools/compare -rounds $(ROUNDS) -into docs/performance.md
	@$(MAKE) --no-print-directory compare-cluster ROUNDS=$(ROUNDS)

.PHONY: compare-day
compare-day: ROUNDS := 3
compare-day: bin/centrifugo bin/nats-server ## measure a working day with TLS beside mosquitto, NATS and Centrifugo; 10 minutes for each of ROUNDS (3)
	@tools/compare -day -rounds $(ROUNDS) -into docs/performance.md

.PHONY: compare-cluster
compare-cluster: ROUNDS := 3
compare-cluster: bin/nats-server ## measure three nodes beside three NATS servers with a key-value bucket; 2 minutes for each of ROUNDS (3)
	@tools/compare -cluster -rounds $(ROUNDS) -into docs/performance.md

.PHONY: compare-release
compare-release: ## measure the tree beside the last release; 15 minutes for each of ROUNDS (3)
	@tools/compare-release office fanout login-storm reconnect-storm test/serial/testdata/logins*.yaml -loads=. -cluster

.PHONY: compare-rooms
compare-rooms: ROUNDS := 3
compare-rooms: bin/centrifugo ## measure rooms beside Centrifugo's presence; 2 minutes for each of ROUNDS (3); SCENARIOS='fill|idle' only prints those
	@tools/compare -rooms -rounds $(ROUNDS) $(if $(SCENARIOS),-loads '$(SCENARIOS)',-into docs/performance.md)

.PHONY: page-bench
page-bench: build bin/centrifugo test/e2e/node_modules/.package-lock.json test/e2e/graph/node_modules/.package-lock.json ## measure the page in Chromium beside other clients, three minutes; with MINUTES=60 its memory
	@tools/pagebench $(MINUTES)

.PHONY: clean
clean: ## remove what was built, fetched and printed by tests; keeps Go's and npm's own caches
	rm -rf bin dist test/e2e/test-results examples/dist examples/own-users/dist examples/next/.next sdk/dist \
		$(addsuffix /node_modules,sdk test/e2e test/e2e/graph examples/next examples/own-users tools tools/oidc)

# Tools, which are built or fetched only when they are missing or their pins have changed.

TOOLS := tools/go.mod tools/go.sum

bin/benchstat: $(TOOLS)
	@tools/gobuild golang.org/x/perf/cmd/benchstat

bin/apidiff: $(TOOLS)
	@tools/gobuild golang.org/x/exp/cmd/apidiff

bin/protoc-gen-go: $(TOOLS)
	@tools/gobuild google.golang.org/protobuf/cmd/protoc-gen-go

bin/protoc-gen-go-vtproto: $(TOOLS)
	@tools/gobuild github.com/planetscale/vtprotobuf/cmd/protoc-gen-go-vtproto

bin/%:
	@tools/need $*

# No package here needs its install script: buf ships its binary, and Playwright's would fetch a browser.
%/node_modules/.package-lock.json: %/package.json %/package-lock.json
	@tools/retry npm --prefix $* ci --ignore-scripts --no-fund --no-audit
	@touch $@
