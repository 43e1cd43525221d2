package bulkload

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// beginState reads the state at path for an input; it returns where the load goes on.
func beginState(t *testing.T, path, input, key string, restart bool) (Position, *Checkpoint, error) {
	t.Helper()
	state := &Checkpoint{path: path, config: &Config{Key: key, Prefix: "p:"}, target: func() (string, error) { return "7", nil }}
	err := state.Begin(bufio.NewReaderSize(strings.NewReader(input), CheckpointHeadBytes), restart)
	return state.config.From, state, err
}

func TestCheckpointGoesOn(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	if err := os.WriteFile(path+".new", []byte("of a load that was killed"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, input := range []string{"one\ntwo\nthree\n", strings.Repeat("long line\n", 20_000)} {
		from, state, err := beginState(t, path, input, "name", false)
		if err != nil || from != (Position{}) {
			t.Fatalf("without a state: got %+v, %v", from, err)
		}
		half := Position{Bytes: int64(strings.Index(input, "\n") + 1), Lines: 1}
		for _, at := range []Position{half, {Bytes: int64(len(input)), Lines: int64(strings.Count(input, "\n"))}} {
			if err := state.Save(Progress{Position: at}); err != nil {
				t.Fatal(err)
			}
			from, _, err = beginState(t, path, input+"appended since\n", "name", false)
			if err != nil || from != at {
				t.Errorf("got %+v, %v, want %+v", from, err, at)
			}
		}
		if from, _, err := beginState(t, path, input, "name", true); err != nil || from.Lines != 0 {
			t.Errorf("restart: got %+v, %v", from, err)
		}
		if _, _, err := beginState(t, path, "x"+input, "name", false); err == nil {
			t.Error("another input was taken for the one that was loaded")
		}
		if _, _, err := beginState(t, path, input, "id", false); err == nil {
			t.Error("another key was taken for the one that was loaded")
		}
		if err := state.Remove(); err != nil {
			t.Fatal(err)
		}
	}
	left, err := os.ReadDir(filepath.Dir(path))
	if err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestCheckpointIsCheckedBeforeItIsBelieved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	for _, content := range []string{"", "{", "{}", `{"version":2}`, `{"version":1,"bytes":-1}`, "\x00"} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := beginState(t, path, "input\n", "name", false); err == nil || !strings.Contains(err.Error(), "--restart") {
			t.Errorf("%q: got %v", content, err)
		}
	}
}
