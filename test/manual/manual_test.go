package manual

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/powercut"
	"github.com/katakv/katakv/internal/testbed/manual"
	"github.com/katakv/katakv/internal/testbed/require"
)

// pageTimeout bounds a page, or the README with the tutorials: clusters start in it, and programs are built.
const pageTimeout = 8 * time.Minute

// manualTools are what the pages use.
var manualTools = []string{"unshare", "ip", "bash", "redis-cli", "redis-server", "curl", "go", "git", "tar"}

const (
	docs      = "../../docs/"
	indexPage = docs + "README.md"
)

// Readers follow the tutorials after the README, in this order, with the data that the earlier pages have left.
const (
	redisTutorial    = docs + "getting-started/first-hour-redis.md"
	operatorTutorial = docs + "getting-started/first-hour-operators.md"
)

// TestManual runs the code of the manual as it stands there. Each page has ports and processes of its own, so that the ports are
// those that are printed. Where a page does not show `katakv up`, it runs all the same.
func TestManual(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long: left out by -short")
	}
	for _, tool := range manualTools {
		require.Tool(t, tool)
	}
	require.Root(t)
	for _, page := range append([]string{"../../README.md"}, manualPages(t)...) {
		if page == redisTutorial || page == operatorTutorial {
			continue
		}
		t.Run(filepath.Base(page), func(t *testing.T) {
			var s manualScript
			readme := page == "../../README.md"
			s.begin(readPage(t, page))
			if s.write(page, readPage(t, page)); readme {
				s.writeBesideRedis(redisTutorial, readPage(t, redisTutorial))
				s.text.WriteString("interrupt\n")
				s.write(operatorTutorial, readPage(t, operatorTutorial))
			}
			if len(s.steps) == 0 {
				return
			}
			t.Parallel()
			env, dir := manualReader(t, readme)
			ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
			defer cancel()
			cmd := exec.CommandContext(ctx, "unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-c",
				powercut.LeaveToOthers("")+s.text.String())
			cmd.Env, cmd.Dir = env, dir
			out, err := cmd.CombinedOutput()
			s.check(t, string(out))
			if err != nil {
				t.Errorf("the page ended with %v:\n%s", err, out)
			}
		})
	}
}

// manualPages returns the paths of the pages that the index must list. The decisions have an index of their own.
func manualPages(t *testing.T) []string {
	t.Helper()
	var pages []string
	err := filepath.WalkDir(docs, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "decisions":
			return fs.SkipDir
		case filepath.Ext(path) == ".md" && path != indexPage:
			pages = append(pages, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

func readPage(t *testing.T, page string) []manual.Block {
	t.Helper()
	blocks, err := manual.Read(page)
	if err != nil {
		t.Fatal(err)
	}
	return blocks
}

// manualReader returns the environment and the folder of somebody who follows a page: katakv is installed, and a clone is in ~/katakv.
func manualReader(t *testing.T, inClone bool) (env []string, dir string) {
	t.Helper()
	home := t.TempDir()
	bin, clone, dir := filepath.Join(home, "programs"), filepath.Join(home, "katakv"), filepath.Join(home, "work")
	for _, path := range []string{bin, clone, dir} {
		if err := os.Mkdir(path, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(executable, filepath.Join(bin, "katakv")); err != nil {
		t.Fatal(err)
	}
	copying := exec.CommandContext(t.Context(), "bash", "-c",
		`cd ../.. && git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$0"`, clone)
	if out, err := copying.CombinedOutput(); err != nil {
		t.Fatalf("copy the clone: %v: %s", err, out)
	}
	out, err := exec.CommandContext(t.Context(), "go", "env", "GOMODCACHE", "GOCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	modules, cache, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	env = append(os.Environ(), "HOME="+home, "PATH="+bin+":"+os.Getenv("PATH"), "GOCACHE="+cache,
		"GOMODCACHE="+modules, "GOPROXY=file://"+modules+"/cache/download", "GONOSUMDB=*") // there is no network
	if inClone {
		dir = clone
		// With an empty cache the README's first command compiles for minutes. Do that before the page's timeouts begin.
		build := exec.CommandContext(t.Context(), "go", "run", "./cmd/katakv", "version")
		build.Env, build.Dir = env, clone
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("build the clone: %v: %s", err, out)
		}
	}
	return env, dir
}

// manualScript runs the steps of a page, and prints a mark before each.
type manualScript struct {
	text    strings.Builder
	steps   []manual.Step
	pages   []string // of each step
	page    string   // being written
	program string   // shown, and not saved yet
}

const manualPreparation = `
ip link set lo up
folder=$PWD
echo silent >~/.curlrc # as on a terminal
ready() { # LOG: waits until what runs there is ready
	for _ in $(seq 1800); do
		grep -qE 'Ctrl-C|listens:|Ready to accept connections' "$1" && return
		sleep 0.1
	done
	cat "$1"
	exit 1
}
streamed() { # LOG COUNT: waits for that many lines, and prints them. Empty lines and heartbeats do not count.
	for _ in $(seq 600); do
		[ "$(grep -cvE '^:?$' "$1")" -ge "$2" ] && break
		sleep 0.1
	done
	grep -vE '^:?$' "$1"
}
interrupt() { # presses Ctrl-C for every "sh server" block, each of which has its own process group
	for server in $servers; do
		kill -INT -- -$server
		wait $server
	done >/dev/null 2>&1
	servers=
}
`

// begin prepares for the first page.
func (s *manualScript) begin(blocks []manual.Block) {
	s.text.WriteString(manualPreparation)
	serves := false
	for _, b := range blocks {
		serves = serves || b.Mode == "server" && strings.HasSuffix(b.Code, "katakv up\n")
	}
	if !serves {
		s.text.WriteString("katakv up >up.log 2>&1 &\nready up.log\n")
	}
}

// writeBesideRedis adds a page whose reader has a Redis on the usual port, which must keep its keys and stay writable.
func (s *manualScript) writeBesideRedis(page string, blocks []manual.Block) {
	s.text.WriteString("redis-server --save '' >redis.log &\nready redis.log\nredis-cli MSET mine 1 also 2 >/dev/null\n")
	s.write(page, blocks)
	const check = "redis-cli INCR mine; redis-cli DBSIZE"
	s.add(manual.Step{Command: check, Output: "2\n2\n"}, check)
}

// write adds a page, which begins in the reader's folder.
func (s *manualScript) write(page string, blocks []manual.Block) {
	s.page = filepath.Base(page)
	s.text.WriteString("cd \"$folder\"\n")
	var streams []manual.Step
	for _, b := range blocks {
		switch {
		case b.Mode == "not-run":
		case b.Language == "go" && b.Mode != "":
			fmt.Fprintf(&s.text, "cat >%s <<'END OF PROGRAM'\n%sEND OF PROGRAM\n", b.Mode, b.Code)
		case b.Language == "go":
			s.program = b.Code
		case b.Language == "console" && b.Mode == "server":
			for _, step := range b.Transcript() {
				s.startStream(step)
				streams = append(streams, step)
			}
		case b.Language == "console":
			for _, step := range b.Transcript() {
				s.add(step, step.Command)
			}
		case b.Language == "sh" && b.Mode == "server":
			s.add(manual.Step{Line: b.Line, Output: "..."}, fmt.Sprintf(
				"set -m\n{\n%s} >server-%d.log 2>&1 </dev/null &\nset +m\nservers+=\" $!\"\nready server-%[2]d.log", b.Code, len(s.steps)))
		case b.Language == "sh":
			if s.program != "" {
				fmt.Fprintf(&s.text, "mkdir ~/program && cd ~/program\ncat >main.go <<'END OF PROGRAM'\n%sEND OF PROGRAM\n", s.program)
				s.program = ""
			}
			s.add(manual.Step{Line: b.Line, Output: "..."}, "set -e\n"+b.Code+"set +e")
		}
	}
	for _, step := range streams {
		lines := strings.FieldsFunc(step.Output, func(r rune) bool { return r == '\n' })
		s.add(step, fmt.Sprintf("streamed %s %d", streamLog(step), len(lines)))
	}
	s.text.WriteString("true\n") // a console may show what fails
}

// startStream runs a command in the background, and waits for its first line. The page's end checks its output.
func (s *manualScript) startStream(step manual.Step) {
	fmt.Fprintf(&s.text, ": >%[2]s\nset -m\n{\n%[1]s} >%[2]s 2>&1 </dev/null &\nset +m\nservers+=\" $!\"\nstreamed %[2]s 1 >/dev/null\n",
		step.Command, streamLog(step))
}

func streamLog(step manual.Step) string { return fmt.Sprintf("~/stream-%d.log", step.Line) }

func (s *manualScript) add(step manual.Step, code string) {
	fmt.Fprintf(&s.text, "printf '\\n@@ line %d\\n'\n%s\n", step.Line, code)
	s.steps, s.pages = append(s.steps, step), append(s.pages, s.page)
}

// check compares what was printed with what the page shows.
func (s *manualScript) check(t *testing.T, out string) {
	t.Helper()
	printed := regexp.MustCompile(`(?m)^@@ line [0-9]+\n`).Split(out, -1)[1:]
	for i, output := range printed {
		if step := s.steps[i]; !step.Printed(output) {
			t.Errorf("%s:%d: %s\ngot:\n%s\nwant:\n%s", s.pages[i], step.Line, step.Command, output, step.Output)
		}
	}
	if len(printed) < len(s.steps) {
		t.Errorf("%s:%d was not reached", s.pages[len(printed)], s.steps[len(printed)].Line)
	}
}
