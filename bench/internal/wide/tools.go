package wide

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/bench/internal/servers"
)

// toolKeys is the number of keys that the tools move, and toolValueBytes about the size of each.
const toolKeys, toolValueBytes = 100_000, 300

// tools are arguments of the program. The last ones are timed, and those before them provide the data.
var tools = []struct{ name, script string }{
	{"load", load},
	{"export", load + "; export dump.rdb"},
	{"backup", load + "; backup backup"},
	{"import", load + "; export dump.rdb; " + emptying + "; import dump.rdb"},
	{"restore", load + "; backup backup --rate 1GiB; " + emptying + "; restore backup"},
}

const load, emptying = "load records.csv --key id", "FLUSHALL"

// toolRows returns the rows of the tools that move data.
func toolRows(o *Options) (rows []row) {
	keys := max(int(toolKeys*o.Scale), 1)
	for _, tool := range tools {
		prepare := func(ctx context.Context, t *target) ([]worker, error) {
			if !t.spec.IsKataKV() {
				return nil, errRefused
			}
			dir, err := os.MkdirTemp(t.dir, "tool")
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, "records.csv"), records(o.Prefix, keys), 0o600)
			}
			steps := strings.Split(tool.script, "; ")
			for i := 0; i < len(steps)-1 && err == nil; i++ {
				err = t.runTool(ctx, dir, steps[i])
			}
			return []worker{func() (int, error) { return keys, t.runTool(ctx, dir, steps[len(steps)-1]) }}, err
		}
		rows = append(rows, row{name: "katakv " + tool.name, prepare: prepare, runsOnce: true})
	}
	return append(rows, liveImportRow(o, keys))
}

// liveImportRow times the copy, the comparison and the cutover of a running Redis that has no other clients.
func liveImportRow(o *Options, keys int) row {
	prepare := func(ctx context.Context, t *target) ([]worker, error) {
		if !t.spec.IsKataKV() {
			return nil, errRefused
		}
		dir, err := os.MkdirTemp(t.dir, "tool")
		if err != nil {
			return nil, err
		}
		t.source, err = startSource(ctx, o, dir, keys)
		if err != nil {
			return nil, err
		}
		step := "import redis://" + t.source[0].Addr + " --switch --rate 1GiB"
		return []worker{func() (int, error) { return keys, t.runTool(ctx, dir, step) }}, nil
	}
	return row{name: "katakv import, live", prepare: prepare, runsOnce: true}
}

// startSource starts a Redis with the keys that `katakv load` makes of [records].
func startSource(ctx context.Context, o *Options, dir string, keys int) (servers.Cluster, error) {
	// By default, Redis answers a new replica only after five seconds, however few keys it has.
	spec, err := servers.Parse("redis:appendonly=no:repl-diskless-sync-delay=0", o.Peers)
	if err != nil {
		return nil, err
	}
	source, err := servers.Start(ctx, spec, servers.Setup{Volume: dir, LogDir: dir})
	if err != nil {
		return nil, err
	}
	commands := [][]string{{"FLUSHALL"}} // removes the key that has shown that the server is ready
	for key, value := range values(o.Prefix, keys) {
		commands = append(commands, []string{"SET", key, fmt.Sprintf(`{"id":%q,"value":%q}`, key, value)})
	}
	redis := &target{spec: spec, cluster: source}
	err = redis.send(ctx, commands)
	if err != nil {
		return nil, errors.Join(err, source.Stop())
	}
	return source, nil
}

// values returns keys with random values, the same each time.
func values(prefix string, keys int) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		random, value := rand.NewChaCha8([32]byte{}), make([]byte, toolValueBytes/2)
		for i := range keys {
			_, _ = random.Read(value) // never fails
			if !yield(prefix+strconv.Itoa(i), hex.EncodeToString(value)) {
				return
			}
		}
	}
}

// records returns a CSV file of [values].
func records(prefix string, keys int) []byte {
	file := slices.Grow([]byte("id,value\n"), keys*toolValueBytes)
	for key, value := range values(prefix, keys) {
		file = fmt.Appendf(file, "%s,%s\n", key, value)
	}
	return file
}

func (t *target) runTool(ctx context.Context, dir, step string) error {
	if step == emptying {
		_, err := t.control.Do(ctx, emptying)
		return err
	}
	program, err := filepath.Abs(t.spec.Program)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, program, append(strings.Fields(step), "--addr", t.cluster[0].Addr)...)
	cmd.Dir = dir
	output, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("katakv %s: %w: %s", step, err, output)
	}
	return nil
}
