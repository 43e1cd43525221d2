package failures_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

func TestOverwriteAsksOnATerminal(t *testing.T) {
	t.Parallel()
	plain := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1}).Nodes[0].Plain
	redis := startSource(t)
	fill(t, redis.addr, "key")
	cluster, server := harness.Dial(t, plain), harness.Dial(t, redis.addr)
	harness.Do(t, cluster, "MSET", "key0", 1, "a", 1, "b", 1)
	flags := []string{"redis://" + redis.addr, "--overwrite", "--addr", plain}
	export := append([]string{"export"}, flags...)
	move := slices.Concat([]string{"import", "--switch", "--writers-stopped"}, flags,
		[]string{"--state", filepath.Join(t.TempDir(), "state")})

	if onTerminal(t, "has 50 keys. --overwrite will DELETE 49", "n\n", export...) == nil {
		t.Error("a declined export succeeds")
	}
	if onTerminal(t, "has 3 keys. --overwrite will DELETE 2", "\x03", move...) == nil {
		t.Error("an import succeeds after Ctrl-C")
	}
	wantKeyCount(t, server, sourceKeys)
	wantKeyCount(t, cluster, 3)
	if err := onTerminal(t, "[y/N]", "y\n", move...); err != nil {
		t.Error(err)
	}
	wantKeyCount(t, cluster, sourceKeys)
	harness.Do(t, cluster, "DEL", "key0")
	if err := onTerminal(t, "compared", "", append(export, "--yes")...); err != nil {
		t.Error(err)
	}
	wantKeyCount(t, server, sourceKeys-1)
}

// onTerminal runs katakv on a pseudo-terminal, and types an answer once it has printed some words.
func onTerminal(t *testing.T, words, answer string, args ...string) error {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer keyboard.Close()
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	p := &importing{Cmd: exec.CommandContext(t.Context(), harness.Executable, args...)}
	p.Stdin, p.Stdout, p.Stderr = terminal, terminal, terminal
	p.SysProcAttr = &unix.SysProcAttr{Setsid: true, Setctty: true}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(p, keyboard) }() // ends when the terminal is closed
	harness.Eventually(t, func() error { return p.said(words) })
	if _, err := io.WriteString(keyboard, answer); err != nil {
		t.Fatal(err)
	}
	return p.Wait()
}
