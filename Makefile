# The commands for work on regent. .ci/run uses them, too. "make help" lists each target that has a remark after two #.

.DEFAULT_GOAL := build
.PHONY: help check check-lint check-tests portable vuln build package install packer installation copies recipes rsyncs compose-5 compose-containerd demo demo-fast compile-tests test test-packages test-stories system privileged as-user external oldest-server newest-servers voter-server screens pictures freeze scripted-night upgrade upgrade-last long race lint model sim sim-large teeth conformance fuzz bench bench-run bench-units bench-copies bench-quick chaos chaos-short chaos-address chaos-leases chaos-pauses chaos-jobs chaos-run examples soak soak-calm vm night clean

# The version is in cmd/regent/version.go. Go adds the commit. If git refuses to read this
# directory, that step would fail the build. BUILDVCS then turns it off.
VERSION  ?= $(shell sed -n 's/^var release = "\(.*\)"/\1/p' cmd/regent/version.go)
BUILDVCS := $(if $(shell git rev-parse HEAD 2>/dev/null),auto,false)

# With the same flags for the program and its tests nothing is compiled twice, not even in another
# clone.
export GOFLAGS := -trimpath $(shell go env GOFLAGS 2>/dev/null)

DAILY = build test check lint demo
# $(call REMARKS,PATTERN) prints the targets whose names match, with their remarks.
REMARKS = sed -n "s/^\($(1)\):[^\#]*\#\# /\1|/p" Makefile | awk -F'|' '{ printf "  %-19s %s\n", $$1, $$2 }'
help: ## this list
	@echo 'Each day:'
	@for target in $(DAILY); do $(call REMARKS,$$target); done
	@printf '\nThe others. The Makefile names the programs that each one needs:\n'
	@$(call REMARKS,[a-z0-9%-]*) | grep -v $(DAILY:%=-e '^  % ') | sed 's/-%    /-SUITE/'

build: ## the program, bin/regent; "make" alone does this
	go build -buildvcs=$(BUILDVCS) -ldflags "-s -w -X main.release=$(VERSION)" -o bin/regent ./cmd/regent

# The packaged program is linked statically. With CGO=1 the build reuses what "make build" has compiled,
# which saves CI a minute. Such a program needs this machine's libc for names of hosts: don't ship it.
ARCHS ?= amd64 arm64
CGO   ?= 0
# These suites break one machine again and again. Their program forgets a failure at once, so that its apps move back.
FORGETS = -X github.com/regent/regent/internal/virtualtime.calm=1ms
bench-units bench-copies chaos-pauses copies installation compose-5 compose-containerd: FORGIVING = $(FORGETS)
recipes-%: FORGIVING = $(FORGETS)
package: packer ## deb, rpm, tar.gz, a container image and their checksums, in bin/packages
	rm -rf bin/packages && mkdir bin/packages
	for arch in $(ARCHS); do \
		CGO_ENABLED=$(CGO) GOOS=linux GOARCH=$$arch go build -buildvcs=$(BUILDVCS) -o bin/$$arch/regent \
			-ldflags "-s -w -X main.release=$(VERSION) $(FORGIVING) $(if $(filter 1,$(CGO)),-linkmode external -extldflags '-static $(CURDIR)/tests/install/testdata/filesonly.c')" ./cmd/regent && \
		bin/packer -binary bin/$$arch/regent -arch $$arch -version '$(VERSION)' -out bin/packages || exit 1; \
	done
	cd bin/packages && sha256sum regent_* >SHA256SUMS

# Run it without sudo. It calls sudo itself, for the last step only.
install: ## builds the packages for this machine's processor, and installs the deb or the rpm
	@packaging/install.sh check
	@$(MAKE) --no-print-directory package ARCHS=$$(go env GOHOSTARCH)
	@packaging/install.sh bin/packages/regent_linux_$$(go env GOHOSTARCH)

packer:
	go -C packaging build -buildvcs=false -o ../bin/packer .

demo: build ## three nodes: start, kill -9, failover, return, takeover, stop
	bin/regent demo

demo-fast: build ## the demo, only up to the failover
	bin/regent demo --fast

# Tests of whole systems run in real time, and a busy machine can fail them. They have their own target, and go through a script
# that may repeat them. The packages in SYSTEM have only such tests, and those in MIXED have some (see tests/kit/scope).
SYSTEM   = . ./tests/integration ./tests/external ./tests/run ./tests/security ./tests/examples/... ./examples/service ./manager/singleton ./manager/managertest ./tests/gate
MIXED    = ./embedded ./kv ./embedded/internal/natsd ./manager/internal/app/workload ./examples/fencing
RELEASES = ./tests/upgrade
# These suites have targets of their own. Without their flags they run no test.
FLAGGED  = ./tests/install ./tests/vm
PACKAGES = $(filter-out $(shell go list $(SYSTEM) $(RELEASES) $(FLAGGED)),$(shell go list $(ONLY)))
ONLY    ?= ./...
STORIES  = TestQuickstart|TestAppThatGetsTheShutdownSignalFirstFailsOver|TestLogsFollowTheApp|TestAppsStayTogether|TestCommandsFindTheirNodeInAnyEnvironment

# The property tests get a fixed seed; 0 means a random one.
export RAPID_SEED ?= 1
# SLOW=1 adds the slow tests. More flags for go test: make test TESTFLAGS=-v
# "make lint" runs vet. Most tests wait, so more of them run in parallel than there are cores.
SHORT  = $(if $(SLOW),,-short)
FLAGS_OF_TESTS = -vet=off -count=1 -timeout 20m $(SHORT) $(TESTFLAGS)
GOTEST = go test $(FLAGS_OF_TESTS)
# $(call GATE,PACKAGES) runs tests of whole systems. With AGAIN=0 it repeats none.
GATE   = tests/gate/run '$(1)' -vet=off -timeout $(if $(SLOW),60m,30m) $(TESTFLAGS)

# With RECORD=/FILE, a target writes the results of its tests to that file, for tests/gate/skips. With EXCEPT=/FILE, the targets
# system, privileged and test-packages leave out the tests that are finished in such a file. tests/gate/rest has the rules.
GOTESTSUM = go -C tests/internal/tools tool -n gotestsum
# $(call RECORDING,SUFFIX) stands for "go test".
RECORDING = $(if $(RECORD),"$$($(GOTESTSUM))" --format=pkgname --format-hide-empty-pkg --hide-summary=skipped --jsonfile='$(RECORD)$(1)' --,go test)
REST      = $(if $(EXCEPT),-exec="'$(CURDIR)/tests/gate/rest' '$(EXCEPT)' $(RESTFLAGS)")

# Fills Go's cache with the tests and the program that records them. It links no test.
compile-tests:
	go list -export -deps -test $(TESTFLAGS) $(ONLY) >/dev/null
	$(GOTESTSUM) >/dev/null

test: ## run this after each change; needs only Go, and takes two to three minutes on two cores
	@$(if $(RECORD),$(GOTESTSUM) >/dev/null) # otherwise one job may run this program while the other still writes it
	@$(MAKE) --no-print-directory -k -j2 test-packages test-stories

# Most of these tests have small heaps, so Go would collect garbage all the time.
test-packages:
	@GOGC=400 TEST_LEFT_TO_SYSTEM='$(MIXED)' $(call RECORDING) $(FLAGS_OF_TESTS) $(REST) -p 4 -parallel 4 $(PACKAGES)

test-stories:
	@$(call RECORDING,.stories) $(FLAGS_OF_TESTS) -parallel 2 -run '^($(STORIES))$$' ./tests/integration

# The linter gets the time in which the clusters wait.
CHECK = $(CURDIR)/bin/check
check: ## run this before a pull request: lint, portable, test and system; needs no root, and takes under ten minutes
	@rm -rf '$(CHECK)' && mkdir -p '$(CHECK)'
	@$(MAKE) --no-print-directory -j2 check-lint check-tests
	@go run ./tests/gate/skips '$(CHECK)'/test* '$(CHECK)'/system >'$(CHECK)/left-out.txt'
	@printf '\nlint, portable, test and system have passed. They have left out:\n'
	@sed '/^$$/q' '$(CHECK)/left-out.txt'
	@echo 'bin/check/left-out.txt names each of these tests, with its reason.'
	@echo 'CI also runs the tests that need root, and demo, upgrade-last, chaos-short and installation, which has a real systemd.'
	@echo '"make night" adds the slow tests, the race detector, the browser, and the other suites of "make help" but bench and vuln.'
check-lint:
	@nice -n 19 env MAKEFLAGS= $(MAKE) -s lint portable
check-tests:
	@env MAKEFLAGS= $(MAKE) -s test RECORD='$(CHECK)/test'
	@env MAKEFLAGS= $(MAKE) -s system RECORD='$(CHECK)/system' EXCEPT='$(CHECK)/test'

system: ## real nodes that are killed, frozen and cut off; SLOW=1 adds the rare cases; downloads gotestsum and the nats CLI
	@$(call GATE,$(SYSTEM) $(MIXED)) $(SHORT) $(REST) -p 2 -parallel 5 -skip '^($(STORIES))$$'

# The tests of cgroups, addresses, mounts and other users skip themselves unless they run as root.
# The packages in MIXED are left to "make system".
PRIVILEGED = ./bus/cred ./cmd/regent/internal/nodefile ./internal/host/... ./manager/local/... ./manager/internal/... ./manager/singleton/foreground ./tests/internal/rig
privileged: ## the part of "make test" that is different for root
	@$(MAKE) --no-print-directory test RESTFLAGS=-imports ONLY='$(filter-out $(shell go list $(MIXED)),$(shell go list $(PRIVILEGED)))'

external: ## a part of "make system": external NATS, other voters, new cookies
	$(call GATE,./tests/external) -parallel 6

as-user: ## "make check" as a user who is not root
	for module in $(OTHER_MODULES); do go -C $$module mod download || exit 1; done
	.ci/as-user make check AGAIN=$(AGAIN)

# The oldest server that regent accepts, and the last patch of each minor version that go.mod's Go can build.
NATS_OLDEST = 2.12.0
NATS_NEWEST = 2.12.15 2.14.10 2.15.3
STOCK_TESTS = $(shell cd tests/external && grep -ho '^func Test[A-Za-z0-9]*' \
	access_test.go account_test.go failover_test.go login_test.go preflight_test.go roles_test.go tls_test.go | cut -c6- | paste -sd '|' -)
.PRECIOUS: bin/nats-%/nats-server
bin/nats-%/nats-server:
	GOBIN='$(CURDIR)/$(@D)' go install -ldflags '-s -w' github.com/nats-io/nats-server/v2@v$*

external-%: bin/nats-%/nats-server
	TEST_NATS_SERVER='$(CURDIR)/$<' $(GOTEST) -parallel 8 ./tests/external -run '^($(STOCK_TESTS))$$'

oldest-server: external-$(NATS_OLDEST) ## the tests with stock NATS servers, on the oldest accepted version

newest-servers: $(NATS_NEWEST:%=external-%) ## the same on the last patch of each minor version

# Tests the voters on another nats-server, with a copy of go.mod. It is run by hand, because that version may need a newer Go.
voter-server: export GOFLAGS += -modfile=$(CURDIR)/bin/voter-server/go.mod
voter-server:
	@test -n '$(NATS)' || { echo 'Name a version: make voter-server NATS=2.15.4'; exit 2; }
	mkdir -p bin/voter-server && cp go.mod go.sum bin/voter-server
	go get github.com/nats-io/nats-server/v2/server@v$(NATS)
	go test -vet=off -count=1 $(TESTFLAGS) ./embedded/... ./kv ./manager/managertest
	go test -vet=off -count=1 ./tests/integration -run '^TestQuickstart$$'

# Needs npm, and Debian's chromium, tmux and prometheus. A test that fails leaves a screenshot in bin/screenshots.
SCREENS = go test -tags screens ./tests/external -count=1 -timeout 15m
screens: ## the page in a real browser, regent top in tmux, and the alert rules
	$(call GATE,./tests/external) -tags screens -run 'TestPage(Follows|Carries|IsLight|Tells)|TestTopInTmux|TestAlertRules'

pictures: ## makes docs/pictures from the real page
	$(SCREENS) -run 'TestPage(Follows|Carries)' -rewrite

freeze: ## adds new flags, fields, keys, subjects and metrics to tests/frozen
	go test ./bus ./kv ./cmd/regent ./manager/web ./tests/arch -run 'TestFrozen|TestEveryDeclaredMetric' -freeze

# TESTFLAGS=-rewrite updates the golden files in tests/external/testdata/night.
scripted-night: ## an operator's bad night, with the words that the operator sees
	go test ./tests/external -count=1 -run '^TestNight' -night -timeout 10m $(TESTFLAGS)

# These two need a clone with the whole history.
upgrade: ## the data of each release, and upgrades of running clusters
	$(call GATE,$(RELEASES)) -p 2 -parallel 4

upgrade-last: ## the same, only for the releases that can run beside this version
	TEST_LAST_RELEASE=1 $(call GATE,./tests/upgrade) $(SHORT) -parallel 4

# Each of these tests takes a minute. Run nothing else on the machine in that time.
long: ## wrong dates, attacks with messages, every change of the voters, long waits of regent run, and upgrades with the default lease
	go test ./tests/integration -count=1 -run 'TestWrongDates|TestHostile|TestBursts' -long $(TESTFLAGS)
	go test ./tests/external -count=1 -run TestVotersChangeWhileEverythingRuns -long -v $(TESTFLAGS)
	go test ./tests/run -count=1 -run 'AreQuick|IsLight|IsGone|AreGone|TestPeers$$' -long $(TESTFLAGS)
	go test ./tests/upgrade -count=1 -run TestRolloutFromRelease -lease 3s $(TESTFLAGS)
	$(SCREENS) -run TestPageIsLight -long -v $(TESTFLAGS)

# The race detector can find nothing in these packages: they mostly watch other processes, or have
# only one goroutine.
RACELESS = ./tests/external ./tests/run ./tests/examples ./tests/gate ./examples/... ./cmd/regent/internal/demo \
	./policy/... ./tests/machinetest ./tests/sim/... ./tests/model/... ./tests/internal/scenario ./tests/arch
RACE    ?= ./...
RACING   = $(filter-out $(shell go list $(RACELESS)),$(shell go list $(RACE)))
RACE_PACKAGES = $(filter-out $(RACE_SYSTEMS),$(filter $(PACKAGES),$(RACING)))
RACE_SYSTEMS  = $(filter $(shell go list $(SYSTEM) $(MIXED)),$(RACING))
race: ## the tests with the race detector; RACE=./manager/... selects packages, and SLOW=1 works here too
	@$(if $(RACE_PACKAGES),TEST_LEFT_TO_SYSTEM='$(MIXED)' $(GOTEST) -race -p 2 -parallel 2 $(RACE_PACKAGES))
	@$(if $(RACE_SYSTEMS),$(call GATE,$(RACE_SYSTEMS)) $(SHORT) -race -p 2 -parallel 3)

GOFILES = $(shell git ls-files --cached --others --exclude-standard '*.go' 2>/dev/null)

# tests/bench/clientgo and tests/bench/etcdelect are left out: their two files would compile the clients of Kubernetes and etcd.
OTHER_MODULES = packaging tests/internal/tools

lint: ## formatting, vet, staticcheck, modern Go
	@out="$$(gofmt -l $(GOFILES))"; if [ -n "$$out" ]; then echo "gofmt: $$out"; exit 1; fi
	go vet -tags screens ./...
	staticcheck="$$(go -C tests/internal/tools tool -n staticcheck)" && "$$staticcheck" -tags screens ./... && \
	for module in $(OTHER_MODULES); do (cd $$module && go vet ./... && "$$staticcheck" ./...) || exit 1; done
	@out="$$(go fix -diff ./... 2>&1)"; if [ -n "$$out" ]; then echo "$$out"; exit 1; fi

# vet needs only the types of the compiled packages, so the compiler does not optimize them for other systems.
CROSSVET = go vet -gcflags='all=-N -l -dwarf=false'
portable: ## vet for Windows and macOS
	GOOS=windows $(CROSSVET) ./...
	GOOS=darwin $(CROSSVET) ./internal/host/... ./manager/local/... ./manager/internal/app/osproc ./manager/internal/fence/warden ./manager/singleton/foreground # the rest is that of Linux or of Windows

# Needs Go's database of vulnerabilities, from the Internet. For a copy of it: make vuln VULNFLAGS='-db file:///PATH'
vuln: ## govulncheck: fails if regent calls code with a known vulnerability
	govulncheck="$$(go -C tests/internal/tools tool -n govulncheck)" && "$$govulncheck" $(VULNFLAGS) ./...

model: ## checks every state of the protocol's models; takes minutes
	go test ./tests/model -v -count=1 -timeout 30m -model

# make sim DURATION=1h FROM=1000    or    make sim SEEDS=50 HOURS=2
DURATION ?= 10m
HOURS    ?= 10
SEEDS    ?= 0
FROM     ?= 1
SINGLETON_DURATION ?= 2m
REHEARSAL_DURATION ?= 2m
SETTINGS_DURATION ?= 1m
STRANDED_DURATION ?= 1m
APART_DURATION ?= 2m
COPIES_DURATION ?= 2m
sim: ## a long simulation; a failure prints how to replay it
	go test ./tests/sim -run 'TestSim$$' -v -count=1 -timeout 0 -duration=$(DURATION) -hours=$(HOURS) -seeds=$(SEEDS) -from=$(FROM)
	go test ./tests/sim -run 'TestSim$$' -v -count=1 -timeout 0 -duration=$(REHEARSAL_DURATION) -hours=$(HOURS) -seeds=$(SEEDS) -from=$(FROM) -rehearse
	go test ./tests/sim -run 'TestSim$$' -v -count=1 -timeout 0 -duration=$(SETTINGS_DURATION) -hours=$(HOURS) -seeds=$(SEEDS) -from=$(FROM) -settings
	go test ./tests/sim -run 'TestSim$$' -v -count=1 -timeout 0 -duration=$(STRANDED_DURATION) -hours=$(HOURS) -seeds=$(SEEDS) -from=$(FROM) -stranded
	go test ./tests/sim -run 'TestSim$$' -v -count=1 -timeout 0 -duration=$(APART_DURATION) -hours=$(HOURS) -seeds=$(SEEDS) -from=$(FROM) -apart
	go test ./tests/sim -run 'TestSim$$' -v -count=1 -timeout 0 -duration=$(COPIES_DURATION) -hours=$(HOURS) -seeds=$(SEEDS) -from=$(FROM) -copies
	go test ./tests/sim/singleton -v -count=1 -timeout 0 -duration=$(SINGLETON_DURATION) -seeds=$(SEEDS) -from=$(FROM)
	go test ./tests/sim/schedule -v -count=1 -timeout 0 -years=100
	go test ./tests/sim/data -v -count=1 -timeout 0 -seeds=20000

# Takes five to ten minutes, and up to 18 GB. APPS=10000 takes more than half an hour, and needs at least 20 GB.
APPS ?= 3000
sim-large: ## 100 nodes and 3,000 apps, with the cost of a step
	GOGC=50 GOMEMLIMIT=18GiB go test ./tests/sim -run TestLargeCluster -v -count=1 -timeout 0 -nodes=100 -apps=$(APPS) -from=$(FROM)

TOOTH ?=
teeth: ## checks that the tests notice a broken protocol; takes minutes
	go test ./tests/sim -run 'TestTeeth$$' -v -count=1 -timeout 0 -teeth -tooth='$(TOOTH)'

SCENARIOS ?= *
conformance: ## the same scenarios on simulated nodes, real nodes and Erlang (if installed); takes minutes
	cd tests/conformance && go test -run 'TestConformance$$' -parallel 64 -timeout 30m -conformance='$(SCENARIOS)' $(TESTFLAGS)

# Use a number of inputs (20000x), not a time (30s). If the time ends in the middle of an input, go's
# fuzzer sometimes reports a failure ("context deadline exceeded").
FUZZTIME ?= 100000x
fuzz: ## runs every fuzz target for FUZZTIME
	@grep -rHo --exclude-dir=bin --include='*_test.go' '^func Fuzz[A-Za-z0-9]*' . | sort | sed 's|/[^/]*_test.go:func | |' | \
	while read -r dir target; do \
		echo "$$dir $$target"; \
		go test "$$dir" -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 5x || exit 1; \
	done

# These need a quiet machine, and Debian's erlang-base, etcd-server and etcd-client. The first two also
# need kube-apiserver, for example from conda-forge's kubernetes-server.
RUNS ?= 12
bench: ## measures regent, Erlang and etcd, and writes the tables of docs/measurements.md and tests/bench/results.md
	go test ./tests/bench -v -count=1 -timeout 50m -runs=$(RUNS) -write $(BENCHFLAGS)
	$(if $(findstring -run,$(BENCHFLAGS)),,$(MAKE) bench-units bench-copies)

# Needs what "make installation" needs, etcd-server, and bind9 with bind9-dnsutils. To try one size: make bench-units UNITS=30 UNITFLAGS='-run TestBenchManyUnits'
UNITS     ?= 1,10,30,100
UNITFLAGS ?= -write
bench-units: ARCHS = $(shell go env GOARCH)
bench-units: package ## only the tables about units, the package and a DNS record; needs root, and takes about eight minutes
	go test ./tests/install -run '^TestBench' -v -count=1 -timeout 30m -install -units=$(UNITS) $(UNITFLAGS)

# Needs what "make installation" needs, and 10 GB on the disk. To try one size: make bench-copies FILES=20000 UNITFLAGS=
FILES ?= 20000,200000
# SCALES=1,10 adds a file of 10 GB and a million files. That needs 40 GB.
SCALES ?= 1
# DATABASES=0.3,2,8 needs 50 GB. The writer needs python3-psycopg2.
DATABASES ?= 0.3,2
bench-copies: ARCHS = $(shell go env GOARCH)
bench-copies: package ## only the table about copy_every; needs root, and takes about ten minutes
	go test ./tests/install -run '^TestBenchCopies' -v -count=1 -timeout 60m -install -files=$(FILES) -scales=$(SCALES) -databases=$(DATABASES) $(UNITFLAGS)

bench-run: ## only the tables about regent run; takes three minutes
	$(MAKE) bench BENCHFLAGS='-run ^TestRun'

bench-quick: ## fails if regent has become much slower than the tables of bench say
	go test ./tests/bench -v -count=1 -timeout 20m -runs=5 -quick -run TestRatios

# Needs root, ip and nft. CHAOSFLAGS: -write updates the tables in docs/measurements.md and tests/chaos/results.md,
# -row=A,B* runs only some rows, -story prints what happened, -commit=REV or -regent=/PATH tests another program.
chaos: ## breaks real clusters in many ways and checks what happens; needs root
	go test ./tests/chaos/... -count=1
	go test ./tests/chaos -run 'TestChaos$$' -v -count=1 -timeout 90m -chaos=all $(CHAOSFLAGS)
	$(if $(findstring -row,$(CHAOSFLAGS)),,$(MAKE) chaos-leases chaos-pauses)

# Also needs keepalived, loop devices, and a clone with the whole history. CHAOSFLAGS='-run TestLeasePauses' selects one table.
# Run nothing else in that time: several clusters share the cores, and a stall of the machine at the end of a lease kills their nodes.
chaos-leases: ## the part of chaos that measures leases: lost machines, pauses, and the writes of an idle disk
	go test ./tests/chaos -run '^TestLease' -v -count=1 -timeout 60m -leases $(CHAOSFLAGS)

chaos-pauses: package ## the part of chaos that pauses and cuts the network under redis, a NATS queue group and a PostgreSQL lock
	go test ./tests/install -run 'TestRedisOutlivesPauses|TestPausesInARow|TestOwnerLosesOnlyTheOtherNodes|TestClientsAreBackBeforeTheQuorum' -v -count=1 -timeout 30m -install -pauses

chaos-short: ## the part of chaos that CI runs; needs root
	$(call GATE,./tests/chaos) -run 'TestChaos$$|TestObserver' -args -chaos=short $(CHAOSFLAGS)

# Also needs Debian's keepalived. CHAOSFLAGS=-times=7 repeats each fault more often than three times.
chaos-address: ## the same faults for floating_ip and for keepalived; prints a table after a quarter of an hour
	go test ./tests/chaos -run TestAddressBesideKeepalived -v -count=1 -timeout 60m -keepalived $(CHAOSFLAGS)

# Needs root, and Debian's iproute2, nftables, redis-server and busybox.
examples: ## redis and a floating address on three hosts, with faults; needs root
	go test ./tests/chaos -run '^TestExample' -count=1 -parallel 3 -timeout 10m -examples $(TESTFLAGS)

# Needs root, a clone with the whole history, and Debian's systemd, sudo, curl, rpm, iproute2, nftables, busybox, python3,
# nginx, postgresql, rsync, restic, xfsprogs, needrestart, dbus and docker.io, and compose 2: see docs/dev/testing.md. SLOW=1 adds rare faults, and needs podman, runc, bind9, bind9-dnsutils and python3-psycopg2.
installation: package ## the packages on machines with systemd: the guide, units, and the examples for "regent run"; needs root
	$(call GATE,./tests/install) -parallel 4 $(SHORT) -args -install

# Needs what "make installation" needs, and Debian's mariadb-server, slapd, python3-psycopg2, python3-pymysql and python3-ldap.
# The test of slow disks needs cgroup v1.
copies: ARCHS = $(shell go env GOARCH)
copies: package ## copy_every through 20 planned moves and 20 power losses, on slow links and disks, and with six kinds of databases
	go test ./tests/install -run '^TestCopies' -v -count=1 -parallel 1 -timeout 60m -install -copy-rounds=20 -copy-samples=30 -backups=50 $(TESTFLAGS)

# Needs what "make installation" needs, micromamba and mmdebstrap. The first run downloads both systems, which take 5 GB. RECIPE=Redis selects one recipe.
RECIPE ?=
COMPOSE_5      = bin/compose-5.5.1/bin/docker-compose
RECIPE_SERVERS = nginx certbot python3-certbot-nginx postgresql mariadb-server redis-server ?exact-name(valkey-server) mosquitto slapd dnsmasq \
	rabbitmq-server postfix dovecot-imapd samba bind9 pdns-server pdns-backend-pgsql prometheus rebar3 erlang-mnesia
RECIPE_CLIENTS = ca-certificates pebble mosquitto-clients ldap-utils python3-pika smbclient bind9-dnsutils bind9-host
recipes: recipes-trixie recipes-bookworm ## each recipe with the packages of Debian 13 and 12, through a rehearsal and a power loss
.PRECIOUS: bin/recipes-%
recipes-%: ARCHS = $(shell go env GOARCH)
recipes-%: package bin/recipes-% $(COMPOSE_5)
	COMPOSE='$(CURDIR)/$(COMPOSE_5)' go test ./tests/install -run '^TestEachRecipe|^TestQuadlet|^TestRecipes$$/$(RECIPE)' -v -count=1 -parallel 3 -timeout 90m \
		-install -recipes -root '$(CURDIR)/bin/$@' $(TESTFLAGS)

# Needs root on Debian. These releases have rsync 3.2.3, 3.2.7 and the newest. Without root, an old rsync does not confine a peer,
# as docs/limits.md says, so that test is left out.
DIRCOPY = ./manager/internal/storage/dircopy
rsyncs: rsync-bullseye rsync-bookworm rsync-sid ## the tests of one copy with the oldest and the newest rsync, and with more seeds
rsync-%:
	rm -rf bin/$@ && $(DIRCOPY)/testdata/get-rsync $* bin/$@ && bin/$@/rsync --version | head -1
	PATH='$(CURDIR)/bin/$@':"$$PATH" go test -vet=off -count=1 -timeout 30m $(DIRCOPY) -skip TestWithoutRoot -seeds 10 $(TESTFLAGS)

# These two need what "make installation" needs, micromamba and mmdebstrap. The first run downloads compose, and a newer Debian with its docker.io.
NEWER_DEBIAN  = forky
COMPOSE_TESTS = COMPOSE='$(CURDIR)/$(COMPOSE_5)' $(call GATE,./tests/install) -parallel 2 $(SHORT) -run '^TestCompose' -args -install
$(COMPOSE_5):
	micromamba create -q -y -p '$(CURDIR)/bin/compose-5.5.1' -c conda-forge docker-compose=5.5.1

# The files of test machines with another Debian. A package in ?exact-name() is one that Debian 12 lacks.
MACHINE_PACKAGES = systemd systemd-sysv dbus sudo curl rpm python3 iproute2 nftables iptables procps busybox-static e2fsprogs rsync \
	docker.io podman ?exact-name(docker-cli) ?exact-name(docker-buildx)
bin/debian-%:
	$(call DEBIAN,$(MACHINE_PACKAGES))
bin/recipes-%:
	$(call DEBIAN,$(MACHINE_PACKAGES) $(RECIPE_SERVERS) $(RECIPE_CLIENTS))
# The scripts of the packages get their own processes and host name, so that they can't signal or rename this machine.
DEBIAN = rm -rf $@.part && mkdir -p bin && unshare --pid --fork --mount-proc --uts --ipc mmdebstrap --variant=important --include='$(1)' $* $@.part http://deb.debian.org/debian && mv $@.part $@

compose-5: package $(COMPOSE_5) ## the tests of the key compose, with version 5 of compose
	$(COMPOSE_TESTS)

compose-containerd: package $(COMPOSE_5) bin/debian-$(NEWER_DEBIAN) ## the same with a newer Docker and its containerd image store
	$(COMPOSE_TESTS) -root '$(CURDIR)/bin/debian-$(NEWER_DEBIAN)' -containerd

# Needs Debian on amd64, with qemu-system-x86, busybox-static, iproute2, e2fsprogs and libedit2. The first run downloads a kernel and chrony.
# The lab of two machines also needs root on Debian 12, /dev/net/tun, 3 GB of memory and 4 GB of disk. Its first run downloads a Debian.
vm: ## tests that need a kernel of their own, in virtual machines
	go test ./tests/vm -v -count=1 -timeout 90m -vm $(TESTFLAGS)

# These four need what "make chaos" needs.
# make soak DURATION=30m SEED=17
SEED ?= 0
soak: ## random faults; a failure prints the seed
	go test ./tests/chaos -run 'TestSoak$$' -v -count=1 -timeout 0 -soak=$(DURATION) -seed=$(SEED)

# make soak-calm DURATION=30m SEED=17
soak-calm: ## random stalls and loads, and no other fault; fails if an app is killed or a node ends
	go test ./tests/chaos -run 'TestCalmSoak$$' -v -count=1 -timeout 0 -calm=$(DURATION) -seed=$(SEED) $(CHAOSFLAGS)

chaos-jobs: ## jobs that are due each minute, with a fault around each due time; takes 20 minutes
	go test ./tests/chaos -run TestJobsUnderFaults -v -count=1 -timeout 0 -jobs=20m $(CHAOSFLAGS)

# make chaos-run DURATION=20m SEED=17
chaos-run: ## ten candidates of regent run with random faults; a failure prints the seed
	go test ./tests/chaos -run 'TestCandidates$$' -v -count=1 -timeout 0 -candidates=$(DURATION) -seed=$(SEED)

# Takes hours. No test is repeated, and the property tests get random seeds. If a suite fails, the next ones still run. Each one writes to bin/night/SUITE.log.
# The suites that only compute use the time in which the others wait. Two suites with clusters must not run side by side:
# they miss their time limits. The suites that measure come first, so that their verdict is early. fuzz is last, because it can use all cores.
NIGHT_WAITING   = soak chaos-jobs chaos-run soak-calm chaos-address conformance scripted-night examples screens installation copies recipes rsyncs compose-5 compose-containerd oldest-server newest-servers upgrade test system race as-user demo
NIGHT_COMPUTING = teeth sim model lint portable fuzz
NIGHT_ALONE     = chaos vm long bench-quick sim-large
IN_TURN = env MAKEFLAGS= $(MAKE) -s $(1:%=night-%)
night: build ## all suites except bench and vuln; needs root, takes hours, and logs to bin/night
	@rm -rf bin/night && mkdir bin/night
	@$(call IN_TURN,$(NIGHT_ALONE))
	@$(MAKE) -s -j2 night-waiting night-computing
	@failed=; for suite in $(NIGHT_WAITING) $(NIGHT_COMPUTING) $(NIGHT_ALONE); do [ -e bin/night/$$suite.ok ] || failed="$$failed $$suite"; done; \
	if [ -n "$$failed" ]; then echo "failed:$$failed"; exit 1; fi; echo "all green"

night-waiting:   ; @$(call IN_TURN,$(NIGHT_WAITING))
night-computing: ; @nice -n 19 $(call IN_TURN,$(NIGHT_COMPUTING))
night-%: ## one suite with the settings of the night, such as "make night-soak"
	@mkdir -p bin/night && rm -f bin/night/$*.ok
	@begin=$$(date +%s); result=FAILED; $(MAKE) $* SLOW=1 AGAIN=0 RAPID_SEED=0 >bin/night/$*.log 2>&1 && touch bin/night/$*.ok && result=passed; \
	echo "make $* $$result after $$(($$(date +%s) - begin)) s"

clean: ## removes bin
	rm -rf bin
