package containers

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
)

// cli starts a redis-cli command with the examples' password.
const cli = "redis-cli --no-auth-warning -a secret "

// resumeTimeout exceeds the kernel's connect timeout of two minutes, on which some clients rely by default.
const resumeTimeout = 3 * time.Minute

// program is a client in testdata/application. It makes numbered writes, and prints "acknowledged N" when the server
// has stored one, and "done N" when it is processed. Other lines are diagnostics.
type program struct {
	name    string
	command string
	prefix  string // each write leaves a key with this prefix and its number; empty: a worker deletes the write
}

var (
	writer   = program{"the writer", "/usr/bin/python3 writer.py", "written:"}
	programs = []program{
		writer,
		{"BullMQ", "$NODE bullmq.mjs", "bull:jobs:job-"},
		{"PHP sessions", "php sessions.php", "PHPREDIS_SESSION:"},
		{"Sidekiq", "sidekiq --require ./sidekiq_jobs.rb --concurrency 1 --environment none", ""},
		{"Celery", "/celery/bin/python3 celery_jobs.py", ""},
	}
)

// progress is what a program has reported.
type progress struct {
	acknowledged []int
	done         []int
	diagnostics  []string
	last         time.Time     // of the last acknowledgment
	outage       time.Duration // the longest time between two
}

// tail returns the last lines of the diagnostics.
func (p progress) tail(lines int) string {
	return strings.Join(p.diagnostics[max(0, len(p.diagnostics)-lines):], "\n")
}

// process is a running program.
type process struct {
	program
	mu struct {
		sync.Mutex
		progress
	}
}

func (p *process) record(line string) {
	event, rest, _ := strings.Cut(line, " ")
	number, _ := strconv.Atoi(rest)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch event {
	case "acknowledged":
		if !p.mu.last.IsZero() {
			p.mu.outage = max(p.mu.outage, time.Since(p.mu.last))
		}
		p.mu.acknowledged, p.mu.last = append(p.mu.acknowledged, number), time.Now()
	case "done":
		p.mu.done = append(p.mu.done, number)
	default:
		p.mu.diagnostics = append(p.mu.diagnostics, line)
	}
}

func (p *process) progress() progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.progress
}

// takeOutage returns the longest time without an acknowledgment since the last call.
func (p *process) takeOutage() (outage time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	outage, p.mu.outage = p.mu.outage, 0
	return outage.Round(time.Millisecond)
}

// application is a container in the project's network, with the machine's interpreters and libraries.
type application struct {
	*host
	processes []*process
}

// nodeProgram returns the Node.js that .ci/install has chosen.
func nodeProgram() (string, error) {
	if path, err := exec.LookPath(repository + "/.bin/nodejs/bin/node"); err == nil {
		return filepath.Abs(path)
	}
	return exec.LookPath("node")
}

// installPackages installs the locked npm packages of test/compat, in a directory that no other test run changes.
var installPackages = sync.OnceValue(func() error {
	node, err := nodeProgram()
	if err == nil {
		_, err = execute("sh", "-ec", `mkdir "$1"; cp ../compat/package*.json "$1"; cd "$1"
			PATH=$2:$PATH npm ci --prefer-offline --omit optional --no-audit --no-fund`,
			"sh", engineDir+"/npm", filepath.Dir(node))
	}
	return err
})

func startApplication(h *host, programs ...program) *application {
	celery := absolute(h.t, repository+"/.bin/celery")
	require.Tool(h.t, celery+"/bin/celery")
	require.Tool(h.t, "sidekiq")
	_, err := execute("sh", "-ec", "php --ri redis; /usr/bin/python3 -c 'import redis'")
	require.Available(h.t, err)
	require.Available(h.t, installPackages())
	node, _ := nodeProgram()
	source, packages := absolute(h.t, "testdata/application"), engineDir+"/npm/node_modules"
	command := []string{
		"docker run --detach --pull=never --name application --network", project + "_default",
		"--env REDIS_URL=redis://:secret@redis:6379 --env C_FORCE_ROOT=1", "--volume '" + celery + ":/celery:ro'",
		fmt.Sprintf("--env NODE=%q --env NODE_PATH=%q --workdir %q", node, packages, source),
	}
	for _, path := range slices.Compact([]string{
		filepath.Dir(filepath.Dir(node)), "/usr", "/lib", "/lib64", "/etc/alternatives", "/etc/php", source, packages,
	}) {
		if _, err := os.Stat(path); err == nil {
			command = append(command, fmt.Sprintf("--volume '%s:%[1]s:ro'", path))
		}
	}
	h.sh(strings.Join(command, " ") + " localhost/base sleep infinity")
	a := &application{host: h}
	for _, p := range programs {
		a.start(p)
	}
	a.awaitProgress()
	return a
}

// start runs a program until the container ends. Nothing restarts it.
func (a *application) start(what program) {
	p := &process{program: what}
	a.processes = append(a.processes, p)
	command := a.shell("docker exec application sh -c 'exec " + p.command + "'")
	cmd := exec.Command(command[0], command[1:]...)
	out, err := cmd.StdoutPipe()
	must(a.t, err)
	cmd.Stderr = cmd.Stdout
	must(a.t, cmd.Start())
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			p.record(lines.Text())
		}
		p.record(fmt.Sprint("exited: ", cmd.Wait()))
	}()
}

// awaitProgress waits until every program has made and processed new writes.
func (a *application) awaitProgress() {
	a.t.Helper()
	const inTransit = 3 // writes that may be older than this call, though they are reported after it
	var marks []int
	for _, p := range a.processes {
		marks = append(marks, len(p.progress().acknowledged)+inTransit)
	}
	for i, p := range a.processes {
		require.Eventually(a.t, resumeTimeout, func() error {
			now := p.progress()
			if len(now.acknowledged) > marks[i] && now.done != nil &&
				slices.Max(now.done) >= now.acknowledged[marks[i]] {
				return nil
			}
			return fmt.Errorf("%s makes no progress, with %d writes acknowledged and %d done:\n%s", p.name,
				len(now.acknowledged), len(now.done), now.tail(30))
		})
	}
}

// ask repeats a redis-cli command until the server replies without an error.
func (a *application) ask(server, command string) string {
	a.t.Helper()
	return a.await("docker exec application " + cli + "-e -h " + server + " " + command)
}

// lost returns the acknowledged writes whose keys a server does not have.
func (a *application) lost(p *process, server string) []int {
	a.t.Helper()
	acknowledged := slices.Clone(p.progress().acknowledged)
	stored := map[string]bool{}
	for key := range strings.FieldsSeq(a.ask(server, "KEYS '"+p.prefix+"*'")) {
		stored[key] = true
	}
	return slices.DeleteFunc(acknowledged, func(number int) bool { return stored[p.prefix+strconv.Itoa(number)] })
}

// wantNothingLost checks the keys of all acknowledged writes.
func (a *application) wantNothingLost(server string) {
	a.t.Helper()
	for _, p := range a.processes {
		if p.prefix == "" {
			continue
		}
		if lost := a.lost(p, server); len(lost) > 0 {
			a.t.Fatalf("%s: %s lacks the acknowledged writes %v", p.name, server, lost)
		}
	}
}

// wantJobsRun checks the queues whose jobs leave no key. Their workers delete a job as they fetch it, so a broken
// connection can cost jobs with any server.
func (a *application) wantJobsRun(disconnections int) {
	a.t.Helper()
	const fetchedJobs = 4 // Celery's prefetch limit
	for _, p := range a.processes {
		if p.prefix != "" {
			continue
		}
		jobs := p.progress().acknowledged
		a.awaitProgress()
		done := p.progress().done
		missing := slices.DeleteFunc(slices.Clone(jobs), func(job int) bool { return slices.Contains(done, job) })
		a.t.Logf("%s: of %d jobs, these have not run: %v", p.name, len(jobs), missing)
		if limit := disconnections * fetchedJobs; len(missing) > limit {
			a.t.Errorf("%s: got %d missing jobs, want at most %d", p.name, len(missing), limit)
		}
	}
}
