package wide

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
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
	return rows
}

// records returns a CSV file with random values.
func records(prefix string, keys int) []byte {
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, toolValueBytes/2)
	file := slices.Grow([]byte("id,value\n"), keys*toolValueBytes)
	for i := range keys {
		_, _ = random.Read(value) // never fails
		file = append(hex.AppendEncode(fmt.Appendf(file, "%s%d,", prefix, i), value), '\n')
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
