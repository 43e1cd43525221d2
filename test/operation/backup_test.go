package operation

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestBackup backs up a cluster, killed in the middle at first, and restores that into five nodes.
func TestBackup(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{ServeArgs: []string{"--copy-rate", "1MiB"}})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	want := map[string]string{"": "the empty key", "empty": "", "\x00\r\n\xff": "\xff\x00", "long": strings.Repeat("x", 1<<20)}
	for i := range 2000 {
		want["k"+strconv.Itoa(i)] = strings.Repeat("v", i)
	}
	for key, value := range want {
		harness.Do(t, conn, "SET", key, value)
	}
	harness.Do(t, conn, "SET", "later", "x", "EX", 3600)
	harness.Do(t, conn, "SELECT", 3)
	harness.Do(t, conn, "SET", "a", "of database 3")
	script := harness.Do(t, conn, "SCRIPT", "LOAD", "return 7").Text()
	wantNewestFunction(t, c.Nodes)
	harness.Do(t, conn, "ACL", "SETUSER", "guest", "on", ">password", "+ping")

	dir := filepath.Join(t.TempDir(), "backup")
	killMidway(t, dir, "backup", dir, "--addr", c.Nodes[2].HTTP)
	harness.WantFailure(t, 1, "the backup was interrupted", "backup", "verify", dir)
	harness.WantFailure(t, 1, "the backup was interrupted", "restore", dir, "--addr", c.Nodes[0].HTTP)
	wantSuccess(t, "backup", dir, "--addr", c.Nodes[2].HTTP)
	wantSuccess(t, "backup", "verify", dir)
	harness.WantFailure(t, 1, "restore into a new cluster", "restore", dir, "--addr", c.Nodes[0].HTTP)
	wantSuccess(t, "restore", dir, "--addr", c.Nodes[0].HTTP, "--database", "3", "--into", "9")

	c = harness.Start(t, localcluster.Options{Nodes: 5})
	wantSuccess(t, "restore", dir, "--addr", c.Nodes[0].HTTP)
	conn = harness.Dial(t, c.Nodes[4].Plain)
	for key, value := range want {
		if got := harness.Do(t, conn, "GET", key); got.IsNull() || got.Text() != value {
			t.Fatalf("%q: got %d bytes, want %d", key, len(got.Text()), len(value))
		}
	}
	if got := harness.Do(t, conn, "TTL", "later"); got.Int < 3000 || got.Int > 3600 {
		t.Errorf("a key of an hour has %d s to live", got.Int)
	}
	if got := harness.Do(t, conn, "DBSIZE"); got.Int != int64(len(want)+1) {
		t.Errorf("got %d keys, want %d", got.Int, len(want)+1)
	}
	harness.Do(t, conn, "SELECT", 3)
	if got := harness.Do(t, conn, "GET", "a"); got.Text() != "of database 3" {
		t.Errorf("got %q in database 3", got.Text())
	}
	if got := harness.Do(t, conn, "EVALSHA", script, 0); got.Int != 7 {
		t.Errorf("the loaded script: got %v", got)
	}
	if got := harness.Do(t, conn, "FCALL", "version", 0); got.Int != functionVersions {
		t.Errorf("the function: got %v", got)
	}
	if got := harness.Do(t, conn, "AUTH", "guest", "password"); got.Text() != "OK" {
		t.Errorf("the user: got %v", got)
	}
}

const functionVersions = 9

// wantNewestFunction replaces a function again and again: afterwards no node calls an older one.
func wantNewestFunction(t *testing.T, nodes []*localcluster.Node) {
	t.Helper()
	conns := make([]*client.Conn, len(nodes))
	for i, n := range nodes {
		conns[i] = harness.Dial(t, n.Plain)
	}
	for version := range functionVersions {
		harness.Do(t, conns[version%len(conns)], "FUNCTION", "LOAD", "REPLACE",
			fmt.Sprintf("#!lua name=app\nredis.register_function('version', function() return %d end)", version+1))
		for i, conn := range conns {
			if got := harness.Do(t, conn, "FCALL", "version", 0); got.Int != int64(version+1) {
				t.Errorf("node %d: got %v after version %d was loaded", i+1, got, version+1)
			}
		}
	}
}

// TestBackupToFullDisk runs out of space: nothing passes for a backup, and the next one begins anew in the same place.
func TestBackupToFullDisk(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	for i := range 20 {
		harness.Do(t, conn, "SET", harness.Key(i), strings.Repeat("x", 1<<20))
	}
	dir := filepath.Join(t.TempDir(), "small")
	harness.SmallDisk(t, 16, dir)
	harness.WantFailure(t, 1, "no space left on device", "backup", dir, "--addr", c.Nodes[0].HTTP)
	harness.WantFailure(t, 1, "the backup was interrupted", "backup", "verify", dir)
	for i := range 15 {
		harness.Do(t, conn, "DEL", harness.Key(i))
	}
	wantSuccess(t, "backup", dir, "--addr", c.Nodes[0].HTTP)
}

func wantSuccess(t *testing.T, args ...string) {
	t.Helper()
	if r := harness.RunKatakv(t, args...); r.Code != 0 {
		t.Fatalf("katakv %s: got exit code %d and %q", strings.Join(args, " "), r.Code, r.Stderr)
	}
}

// killMidway starts the binary and kills it once there is a file in a directory.
func killMidway(t *testing.T, dir string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), harness.Executable, args...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		entries, err := os.ReadDir(dir)
		if err == nil && len(entries) == 0 {
			err = errors.New("nothing is copied yet")
		}
		return err
	})
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // it was killed
}
