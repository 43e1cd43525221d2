package operation

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// tourCommand is `katakv tour` with a temporary directory of its own, which must be empty in the end.
func tourCommand(t *testing.T, args ...string) (cmd *exec.Cmd, temp string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	temp = t.TempDir()
	cmd = exec.CommandContext(ctx, harness.Executable, append([]string{"tour"}, args...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+temp)
	return cmd, temp
}

// nothingLeft checks that a tour took everything away: its directory, and the nodes, whose command lines name it.
func nothingLeft(t *testing.T, temp string) {
	t.Helper()
	if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
		t.Errorf("the tour left %v, %v", left, err)
	}
	lines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range lines {
		if line, err := os.ReadFile(path); err == nil && bytes.Contains(line, []byte(temp)) {
			t.Errorf("%s lives on: %q", path, line)
		}
	}
}

// TestTour takes the whole tour without asking, and looks at what it found.
func TestTour(t *testing.T) {
	t.Parallel()
	report := filepath.Join(t.TempDir(), "tour.md")
	cmd, temp := tourCommand(t, "--auto", "--report", report)
	began := time.Now()
	out, err := cmd.CombinedOutput()
	took := time.Since(began)
	if err != nil {
		t.Fatalf("the tour ended with %v:\n%s", err, out)
	}
	nothingLeft(t, temp)
	data, err := os.ReadFile(report)
	if err != nil {
		t.Fatal(err)
	}
	page := string(data)
	t.Log(page)
	for what, want := range map[string]string{
		"of which lost": "0", "copies that came to any other node": "0", "writes meanwhile that were not acknowledged": "0",
		"another node with the token": `{"name":"Bob"}`, "the cut replica with the session's token": "refused",
	} {
		if got := measured(page, what); got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	modulo, own := leadingNumber(t, page, "would move by hash(key) % nodes, 3 → 4"), leadingNumber(t, page, "move by KataKV's table of shards")
	if modulo < 70 || own > 30 {
		t.Errorf("%v %% of the keys move by modulo and %v %% by the table of shards", modulo, own)
	}
	require.Figure(t, "time of the tour", took.Seconds(), "s")
	require.Figure(t, "steps of the tour", float64(strings.Count(page, "\n## ")), "")
	require.Figure(t, "acknowledged writes that the tour lost", leadingNumber(t, page, "of which lost"), "")
}

// measured returns what the summary says of something.
func measured(page, what string) string {
	match := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(what) + ` \| (.*) \|$`).FindStringSubmatch(page)
	if match == nil {
		return ""
	}
	return match[1]
}

func leadingNumber(t *testing.T, page, what string) float64 {
	t.Helper()
	word, _, _ := strings.Cut(measured(page, what), " ")
	number, err := strconv.ParseFloat(word, 64)
	if err != nil {
		t.Fatalf("%s: %v in\n%s", what, err, page)
	}
	return number
}

// TestTourAnswers walks by hand: to one step, to one that is not there, and out.
func TestTourAnswers(t *testing.T) {
	t.Parallel()
	cmd, temp := tourCommand(t)
	cmd.Stdin = strings.NewReader("put\n9\nq\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("the tour ended with %v:\n%s", err, out)
	}
	for _, want := range []string{"2  The journey of a PUT", "quorum: entry", "Enter: 3 A leader dies", `There is no step "9"`, "What you have seen"} {
		if !bytes.Contains(out, []byte(want)) {
			t.Errorf("the tour does not say %q:\n%s", want, out)
		}
	}
	nothingLeft(t, temp)
}

// TestTourInterrupted stops a tour in the middle, as Ctrl-C does.
func TestTourInterrupted(t *testing.T) {
	t.Parallel()
	cmd, temp := tourCommand(t)
	stdin, err := cmd.StdinPipe() // never answers
	if err != nil {
		t.Fatal(err)
	}
	defer stdin.Close()
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	said := make([]byte, 0, 8<<10)
	for !bytes.Contains(said, []byte("Enter: 1")) {
		n, err := stdout.Read(said[len(said):cap(said)])
		if err != nil {
			t.Fatalf("the tour said only %q: %v", said, err)
		}
		said = said[:len(said)+n]
	}
	if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	rest, _ := io.ReadAll(stdout)
	if err := cmd.Wait(); err != nil || !bytes.Contains(rest, []byte("Interrupted.")) {
		t.Errorf("the tour ended with %v: %q", err, rest)
	}
	nothingLeft(t, temp)
}
