package failures_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestEveryCopyIsConsistent runs one workload, makes every kind of copy meanwhile, and checks the workload's invariants
// in each. Backup and export run with the permissions that the manual names.
func TestEveryCopyIsConsistent(t *testing.T) {
	t.Parallel()
	c := harness.StartFaulty(t, localcluster.Options{})
	archive, copies := t.TempDir(), t.TempDir()
	harness.Change(t, c, "set", "archive="+archive)
	harness.LoadWorkload(t, c.Nodes[0].Plain)
	keeper := userFlags(t, c.Nodes[0], "keeper", "~* +info +save")
	exporter := userFlags(t, c.Nodes[0], "exporter", "~* +@read +@connection +info +function|dump")
	w := harness.StartWorkload(t, c.Nodes[0].Plain, c.Nodes[1].Plain)

	acknowledged := make(map[string]harness.WorkloadProgress)
	copyTo := func(name, command string, flags []string) {
		acknowledged[name] = w.Advance(t)
		wantConsistentCopy(t, append([]string{command, filepath.Join(copies, name)}, flags...)...)
	}
	acknowledged["archive"] = w.Advance(t)
	began := time.Now()
	copyTo("backup", "backup", keeper)
	copyTo("dump.rdb", "export", exporter)
	restorePoint := harness.ArchivedAfter(t, archive, began).Format(time.RFC3339Nano)
	acknowledged["failover"] = w.Advance(t)
	if err := c.Nodes[2].Kill(); err != nil {
		t.Fatal(err)
	}
	wantConsistentCopy(t, append([]string{"backup", filepath.Join(copies, "failover")}, keeper...)...)
	w.Stop()
	c.Stop()

	target := harness.Start(t, localcluster.Options{Nodes: 1}).Nodes[0]
	emptyTarget := func(t *testing.T) {
		conn := harness.Dial(t, target.Plain)
		harness.Do(t, conn, "FLUSHALL")
		harness.Do(t, conn, "FUNCTION", "FLUSH")
	}
	for _, restore := range []struct {
		name string
		args []string
	}{
		{"backup", []string{filepath.Join(copies, "backup")}},
		{"failover", []string{filepath.Join(copies, "failover")}},
		{"archive", []string{archive, "--at", restorePoint, "--scratch", t.TempDir()}},
	} {
		t.Run(restore.name, func(t *testing.T) {
			emptyTarget(t)
			r := harness.RunKatakv(t, append([]string{"restore", "--without-users", "--addr", target.HTTP}, restore.args...)...)
			if r.Code != 0 {
				t.Fatalf("%+v", r)
			}
			harness.CheckWorkload(t, target.Plain, acknowledged[restore.name])
		})
	}
	emptyTarget(t)
	if r := harness.RunKatakv(t, "import", filepath.Join(copies, "dump.rdb"), "--addr", target.Plain); r.Code != 0 {
		t.Fatalf("%+v", r)
	}
	exported := acknowledged["dump.rdb"]
	t.Run("import of the export", func(t *testing.T) { harness.CheckWorkload(t, target.Plain, exported) })

	// This Redis lacks the JSON module, so it loads a second export of the same data without the documents.
	harness.DeleteWorkloadDocuments(t, target.Plain)
	exported.Orders = 0
	wantConsistentCopy(t, "export", filepath.Join(copies, "redis.rdb"), "--addr", target.Plain)
	redis := startRedis(t, "--dir", copies, "--dbfilename", "redis.rdb")
	t.Run("export", func(t *testing.T) { harness.CheckWorkload(t, redis.addr, exported) })
	t.Run("import", func(t *testing.T) { // the workload continues on the exported data
		emptyTarget(t)
		w := harness.StartWorkload(t, redis.addr)
		w.Advance(t)
		w.ExpectClosed()
		startImport(t, "import", "redis://"+redis.addr, "--switch", "--addr", target.Plain,
			"--state", filepath.Join(t.TempDir(), "state")).wantSwitched(t)
		harness.CheckWorkload(t, target.Plain, w.Stop())
	})
}

// userFlags creates a user, and returns the flags with which a command connects to the node as that user.
func userFlags(t *testing.T, n *localcluster.Node, name, rules string) []string {
	t.Helper()
	args := []any{"ACL", "SETUSER", name, "on", ">secret"}
	for rule := range strings.FieldsSeq(rules) {
		args = append(args, rule)
	}
	harness.Do(t, harness.Dial(t, n.Plain), args...)
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--addr", n.Plain, "--user", name, "--password-file", file}
}

func wantConsistentCopy(t *testing.T, args ...string) {
	t.Helper()
	if r := harness.RunKatakv(t, args...); r.Code != 0 || strings.Contains(r.Stdout+r.Stderr, "not a consistent snapshot") {
		t.Fatalf("katakv %s: %+v", strings.Join(args, " "), r)
	}
}
