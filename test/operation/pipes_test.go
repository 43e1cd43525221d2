package operation

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestFilesThroughPipes runs as in a pod: only the data directory can hold temporary files.
func TestFilesThroughPipes(t *testing.T) {
	t.Parallel()
	const fields = 1500 // of 1 KiB, so that the export needs a temporary file
	source := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2}).Nodes[0]
	target := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1}).Nodes[0]
	from, into, dir := harness.Dial(t, source.Plain), harness.Dial(t, target.Plain), t.TempDir()
	hash := []any{"HSET", "large"}
	for i := range fields {
		hash = append(hash, i, strings.Repeat("v", 1024))
	}
	harness.Do(t, from, hash...)
	harness.Do(t, from, "MSET", "a", 1, "b", 2)

	for _, step := range []struct {
		script string
		code   int
		says   string
		keys   int64 // in the target
	}{
		{`save - | load -`, 0, "Wrote standard output: 3 keys", 3},
		{`save /dev/stdout | load /dev/stdin`, 0, "3 keys read, 3 compared: 0 refused, 0 differed", 3},
		{`mkfifo fifo; save fifo & load fifo && wait $! && test -p fifo`, 0, "Wrote fifo: 3 keys", 3},
		{`save - --json >json.rdb && load json.rdb`, 0, `"fileBytes"`, 3},
		{`save /dev/stdout >dump.rdb && load - <dump.rdb`, 0, "consistent snapshot at", 3},
		{`load /dev/stdin <dump.rdb`, 0, "3 keys read, 3 compared", 3},
		{`head -c $(($(wc -c <dump.rdb) - 4)) dump.rdb | load -`, 1, "ends within its checksum", 3},
		{`head -c 10 dump.rdb | load -`, 1, "the RDB file ends within", 0},
		{`load - </dev/null`, 1, "the input is empty", 0},
		{`printf '*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n' | load -`, 1, "a pipe must carry an RDB file", 0},
		{`KATAKV_DATA= save - >/dev/null`, 1, "set TMPDIR", 0},
		{`"$KATAKV" backup - --addr $SOURCE`, 2, "katakv export -", 0},
		{`"$KATAKV" restore - --addr $TARGET`, 2, "katakv import -", 0},
		{`echo '{"id":"a"}' | "$KATAKV" load /dev/fd/0 --key id --addr $TARGET`, 0, "1 record", 1},
	} {
		harness.Do(t, into, "FLUSHALL")
		const functions = `save() { "$KATAKV" export --addr $SOURCE "$@"; }; load() { "$KATAKV" import --addr $TARGET "$@"; }; `
		cmd := exec.CommandContext(t.Context(), "sh", "-c", functions+step.script)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "KATAKV="+harness.Executable, "SOURCE="+source.Plain, "TARGET="+target.Plain,
			"TMPDIR="+filepath.Join(dir, "missing"), "KATAKV_DATA="+source.Data)
		output, err := cmd.CombinedOutput()
		// An import warns of bytes that follow the RDB data.
		if cmd.ProcessState.ExitCode() != step.code || !bytes.Contains(output, []byte(step.says)) ||
			bytes.Contains(output, []byte("is ignored")) {
			t.Errorf("%s: got %v, want exit code %d and %q:\n%s", step.script, err, step.code, step.says, output)
		}
		if keys := harness.Do(t, into, "DBSIZE").Int; keys != step.keys {
			t.Errorf("%s: the target has %d keys, want %d", step.script, keys, step.keys)
		}
		if got := harness.Do(t, into, "HLEN", "large").Int; step.keys == 3 && got != fields {
			t.Errorf("%s: the hash has %d fields, want %d", step.script, got, fields)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "-")); err == nil {
		t.Error(`a file named "-" was created`)
	}
}
