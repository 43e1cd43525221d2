# `make check` is what a change needs before every commit; `.ci/run` is that and everything slower.
# Versions of the tools are pinned in tools/go.mod.

GO       ?= go
TIME     ?= 60s
OLD      ?= main
BENCH    ?= .
PKGS     ?= ./...
ONLY     ?= .
SEED     ?= 1
SEEDS    ?= 300
HUNT     ?= 20m
BIN      := .bin
LINT     := $(BIN)/golangci-lint
GOFUMPT  := $(BIN)/gofumpt
COMMANDS := $(wildcard cmd/*/)

# IMAGE builds container images: docker, podman or buildah.
IMAGE    ?= docker
# PLATFORM is what the image runs on: linux/amd64, linux/arm64, or both with a comma between them.
PLATFORM ?= linux/$(shell $(GO) env GOARCH)
# BASE_IMAGE replaces the base of the image katakv-redis, which is Alpine.
BASE_IMAGE ?=
# IMAGE_FLAGS are further flags of the build, such as --pull.
IMAGE_FLAGS ?=

COMMA := ,
ARCHS = $(subst $(COMMA), ,$(subst linux/,,$(PLATFORM)))
# Docker's classic builder does not set TARGETARCH. Only builders that set it can build several platforms at once.
BUILD_IMAGE = $(IMAGE) build --platform $(PLATFORM) $(if $(word 2,$(ARCHS)),,--build-arg TARGETARCH=$(ARCHS)) $(IMAGE_FLAGS)

.PHONY: build release package image redis-image image-context docker-tests kubernetes check format vet lint test integration changed tidy race fuzz sim hunt mutants chaos moments promotions sentinel bank redis-suite compat bench bench-commands bench-failover kvrocks bench-beyond bench-beyond-quick bench-steady bench-steady-quick bench-wide pgo bench-scale tools figures clean

## build: one static binary a command, in bin/
build:
	CGO_ENABLED=0 $(GO) build -trimpath ./...
	$(if $(COMMANDS),CGO_ENABLED=0 $(GO) build -trimpath -o bin/ $(addprefix ./,$(COMMANDS)))

## release: archives, Debian packages and checksums for all platforms, in bin/release; needs goreleaser
release: build
	rm -rf bin/release && deploy/release bin/katakv bin/release

## package: the same, only for Linux on this machine's architecture
package: build
	rm -rf bin/release && deploy/release bin/katakv bin/release linux_$$($(GO) env GOARCH)

## image: the container image katakv, by IMAGE, for PLATFORM
image: image-context
	$(BUILD_IMAGE) --tag katakv --file deploy/container/Dockerfile bin/image

## redis-image: the image katakv-redis, which replaces the official Redis and Valkey images
redis-image: image-context
	$(BUILD_IMAGE) --tag katakv-redis --file deploy/container/Dockerfile.redis \
		$(if $(BASE_IMAGE),--build-arg BASE_IMAGE=$(BASE_IMAGE)) bin/image

image-context:
	rm -rf bin/image
	set -e; for arch in $(ARCHS); do \
		CGO_ENABLED=0 GOOS=linux GOARCH=$$arch $(GO) build -trimpath -o bin/linux-$$arch/ ./cmd/katakv; \
		deploy/stage-image bin/linux-$$arch/katakv bin/image $$arch; \
	done

## docker-tests: the container tests, or those whose name matches ONLY, under Docker Engine instead of Podman; needs root and .ci/install
docker-tests: $(BIN)/docker
	KATAKV_ENGINE=docker KATAKV_REQUIRE=1 .ci/integration 'test/containers:$(ONLY)'

# Debian's packages are only unpacked: installed, they would start an engine that changes the machine's network and firewall.
$(BIN)/docker:
	rm -rf $@.new && mkdir -p $@.new
	cd $@.new && apt-get download docker.io containerd tini
	set -e; for package in $@.new/*.deb; do dpkg -x $$package $@.new; rm $$package; done
	mv $@.new $@

## kubernetes: the Kubernetes guides on a real cluster, or the scenarios whose name matches ONLY; needs root and .ci/install.
## KUBE=tools/kube-kind uses an existing kind cluster
kubernetes:
	test/deploy/kubernetes '$(ONLY)'

## check: formatter, linters and the first tier of tests, fastest first
check: format vet tidy lint test

format: $(GOFUMPT)
	@files=$$($(GOFUMPT) -l $$(git ls-files --cached --others --exclude-standard '*.go')); \
	if [ -n "$$files" ]; then echo "not formatted (run $(GOFUMPT) -w on them):"; echo "$$files"; exit 1; fi

vet:
	$(GO) vet ./...

## tidy: the rules of the source tree
tidy:
	$(GO) test ./internal/testbed/tidy

lint: $(LINT)
	$(LINT) run ./...

## test: the first tier: unit tests, fixed simulator seeds and one smoke test on a real cluster
test:
	$(GO) test ./...

## integration: the second tier: all tests that start processes, or those in the directories DIRS
integration:
	.ci/integration $(DIRS)

## changed: the tests that the uncommitted changes can affect, or those since the commit BASE
changed:
	.ci/changed $(if $(BASE),--since $(BASE))

## race: everything under the race detector (needs a C compiler)
race:
	KATAKV_INTEGRATION=1 CGO_ENABLED=1 $(GO) test -race -p 1 -timeout=0 ./...

## fuzz: each fuzz target in turn, TIME each
fuzz:
	.ci/fuzz $(TIME)

## sim: the simulated cluster under faults, SEEDS seeds from SEED on
sim:
	$(GO) run ./cmd/katasim run --quiet --from $(SEED) --seeds $(SEEDS)

## hunt: new seeds, fuzz inputs, the large models and the long mutants, for HUNT in total; logs go to .hunt/
hunt:
	tools/hunt $(HUNT)

## mutants: plant known bugs one by one and report which are found
mutants:
	$(GO) run ./cmd/katasim mutants

## chaos: every scenario on real processes, two minutes each; some need the superuser
chaos:
	$(GO) run ./cmd/katakv chaos --report .chaos

## moments: kills and power cuts for TIME, then twenty random moments of the archive are restored and compared with a model; needs the superuser
moments:
	$(GO) test ./test/failures -count=1 -v -timeout=0 -run TestRestoredMoments -faults-for $(TIME)

## promotions: fifty times, a primary is killed under load, and its standby is promoted and checked
promotions:
	$(GO) test ./test/failures -count=1 -v -timeout=0 -parallel 2 -run TestPromotionAfterTheLoss -promotions 50

## sentinel: clients and job queues through Sentinel and HAProxy while nodes restart, hang, die and are partitioned; two minutes
sentinel:
	$(GO) -C test/compat test -count=1 -v -timeout 30m -parallel 1 -run 'TestSentinel|TestHAProxy' . -thorough

## bank: clients move money between all shards for TIME, ten minutes if it is not given, while nodes die, join and are drained, links are cut and shards split; needs the superuser
bank: TIME = 10m
bank:
	$(GO) run ./cmd/katakv chaos --scenario bank --duration $(TIME) --clients 6 --rate 100

## redis-suite: Redis's own tests, or its units UNITS, against a cluster; fetches them from Debian's mirror
redis-suite:
	tools/redis-suite $(UNITS)

## compat: unmodified clients and applications for Redis against a cluster whose nodes are killed, or the tests whose name matches ONLY; what is not installed is skipped
compat:
	$(GO) -C test/compat test -count=1 -v -run '$(ONLY)' .

## bench-commands: redis-benchmark and BullMQ on one and three nodes, compared with one Redis 8.8, which .ci/install installs; six minutes.
## ARGS selects, as in ARGS='-servers always,1,1x12,1@/path/to/katakv -rows ZADD -rounds 5'.
## ARGS='-sync-delay 2ms' simulates a slow disk with strace
bench-commands:
	$(GO) -C test/compat test -count=1 -v -timeout=0 -run TestCommandBenchmark . -args -bench-commands $(ARGS)

## bench-failover: outage and lost writes in containers, compared with Redis Sentinel 8.8; needs root and .ci/install; fifteen minutes
bench-failover:
	KATAKV_FIGURES=1 KATAKV_INTEGRATION=1 CGO_ENABLED=0 $(GO) test -count=1 -v -timeout=0 -run TestFailoverBenchmark ./test/containers

KVROCKS ?= $(BIN)/servers/kvrocks/bin/kvrocks
BEYOND = $(GO) build -o $(BIN)/ ./bench/beyond && PATH="$$PATH:/usr/sbin:/sbin" exec $(BIN)/beyond -kvrocks $(KVROCKS)
kvrocks:
	test -e $(KVROCKS) || micromamba create -y -q -p $(BIN)/servers/kvrocks -c conda-forge kvrocks

## bench-beyond: eight data sets of 2 GB in 512 MiB, settled, compared with Kvrocks, with 1 ms per read; needs root, micromamba, fio,
## 35 GB of disk and several hours. ARGS selects, as in ARGS='-sets hashes -rows HSET -disks fast,slow -servers bin/katakv,kvrocks'
bench-beyond: build kvrocks
	$(BEYOND) $(ARGS)

## bench-beyond-quick: one round of the same, with 400 MB in 256 MiB and one Kvrocks configuration; a quarter of an hour
bench-beyond-quick: build kvrocks
	$(BEYOND) -servers bin/katakv,kvrocks-workers -rounds 1 -data 400MB -memory 256MiB -duration 3s -ttl 4s $(ARGS)

REDIS ?= $(shell ls $(BIN)/servers/redis/bin/redis-server 2>/dev/null)
STEADY = $(GO) build -o $(BIN)/ ./bench/steady && exec $(BIN)/steady -kvrocks $(KVROCKS) -redis '$(REDIS)'

## bench-steady: seven lasting loads for two minutes each, compared with Kvrocks; needs root and micromamba; 38 minutes.
## ARGS selects, as in ARGS='-loads "queue|3x16" -servers bin/katakv,redis,/path/to/katakv -rounds 3'
bench-steady: build kvrocks
	$(STEADY) $(ARGS)

## bench-steady-quick: only expiring keys on one node, for a minute
bench-steady-quick: build kvrocks
	$(STEADY) -loads '^expiring$$' -duration 1m $(ARGS)

## bench-wide: every command, HTTP, the Go client and the tools, on one node and on three, compared with Kvrocks, and with Redis 8.8
## (from .ci/install) alone and as a cluster; twenty minutes. ARGS selects, as in ARGS='-rows "^Z.*large" -rounds 3 -servers bin/katakv,/path/to/katakv'
bench-wide: build kvrocks
	$(GO) build -o $(BIN)/ ./bench/wide && exec $(BIN)/wide -kvrocks $(KVROCKS) -redis '$(REDIS)' $(ARGS)

## pgo: records the CPU profile by which the compiler optimizes katakv; three minutes. Repeat it before a release
pgo: build
	rm -rf $(BIN)/profiles && mkdir -p $(BIN)/profiles
	$(GO) run ./bench/wide -servers bin/katakv,up@bin/katakv -rows 'small|HTTP|client' -duration 100ms -profiles $(BIN)/profiles
	$(GO) tool pprof -proto -output cmd/katakv/default.pgo bin/katakv $(BIN)/profiles/*.prof

## bench-scale: GET and SET on 3, 6 and 9 nodes with equal CPU quotas; needs root; five minutes.
## ARGS selects, as in ARGS='-rounds 5 -duration 5s -rows "GET.*plain" -nodes 3,12 -katakv /path/to/katakv'
bench-scale: build
	$(GO) build -o $(BIN)/ ./bench/scale && exec $(BIN)/scale $(ARGS)

## bench: benchmarks of PKGS at OLD and here, ten rounds in turn, then benchstat
bench: $(BIN)/benchstat
	tools/bench $(OLD) '$(BENCH)' $(PKGS)

## tools: the pinned tools, in .bin/
tools:
	cd tools && $(GO) build -o ../$(BIN)/ tool

$(LINT) $(GOFUMPT) $(BIN)/benchstat: tools/go.mod
	cd tools && $(GO) build -o ../$(BIN)/ tool
	@touch $(LINT) $(GOFUMPT) $(BIN)/benchstat

## figures: run the tests that measure something at full size, or those whose name matches ONLY, and print their figures
figures:
	tools/figures '$(ONLY)'

clean:
	rm -rf bin
