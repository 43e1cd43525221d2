package daemon

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/access"
)

// memoryUser is a default user without a cluster.
type memoryUser struct {
	user     *access.User
	noQuorum bool
}

func (u *memoryUser) current() *access.User { return u.user }

func (u *memoryUser) change(_ context.Context, rules ...string) error {
	if u.noQuorum {
		return errors.New("no quorum")
	}
	for _, rule := range rules {
		next, err := u.user.With([][]byte{[]byte(rule)})
		if err != nil {
			return err
		}
		u.user = next
	}
	return nil
}

// accepted returns those of the passwords a, b and c that the user accepts.
func (u *memoryUser) accepted() string {
	return strings.Join(slices.DeleteFunc([]string{"a", "b", "c"}, func(password string) bool {
		return !u.user.AnyPassword() && !u.user.AcceptsHash(access.Hash([]byte(password)))
	}), "")
}

// TestPasswordWatch begins each story with the password a, in the cluster and in the files of two running nodes. After
// each event, "=>" says which passwords work.
func TestPasswordWatch(t *testing.T) {
	for name, story := range map[string]string{
		"a change":             "file 0 b => ab; file 1 b => ab; overlap => b",
		"a file lags":          "file 0 b => ab; overlap => b; restart 1 => b; file 1 b => b",
		"a restart":            "file 0 b => ab; restart 0 => ab; overlap => b",
		"a rollback":           "file 0 b => ab; file 1 b => ab; file 1 a => ab; file 0 a => ab; overlap => a",
		"a node misses one":    "file 0 b => ab; overlap => b; file 1 c => bc; file 0 c => bc; overlap => c",
		"no quorum":            "outage => a; file 0 b => a; overlap => a; repair => ab; overlap => b",
		"an empty file":        "file 0 => a; overlap => a; file 0 b => ab",
		"set by hand":          "acl resetpass >c => c; restart 0 => c; overlap => c",
		"added by hand":        "acl >b => ab; file 0 b => ab; overlap => ab",
		"an earlier release":   "acl resetpass >c => c; forget 0 => c; overlap => c; file 0 b => bc",
		"no password and back": "none 0 => abc; overlap => abc; file 0 b => abc; restart 0 => b",
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { runPasswordStory(t, story) }) })
	}
}

func runPasswordStory(t *testing.T, story string) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	user := &memoryUser{user: access.Default()}
	check(user.change(t.Context(), ">a"))
	dirs, watches := map[string]string{"0": t.TempDir(), "1": t.TempDir()}, map[string]*passwordWatch{}
	file := func(node string) string { return filepath.Join(dirs[node], "secret") }
	start := func(node, file string) {
		cfg := &Config{Config: config.Config{Data: dirs[node], WatchPasswordFile: file}}
		w, err := newPasswordWatch(cfg, slog.New(slog.DiscardHandler))
		check(err)
		w.user, watches[node] = user, w
		_ = w.step(t.Context())
	}
	for node := range dirs {
		check(os.WriteFile(file(node), []byte("a\n"), 0o600))
		start(node, file(node))
	}
	for line := range strings.SplitSeq(story, "; ") {
		event, want, _ := strings.Cut(line, " => ")
		switch words := strings.Fields(event); words[0] {
		case "file":
			check(os.WriteFile(file(words[1]), []byte(strings.Join(words[2:], "")), 0o600))
		case "acl":
			check(user.change(t.Context(), words[1:]...))
		case "forget":
			check(os.Remove(string(watches[words[1]].recordFile)))
			start(words[1], file(words[1]))
		case "restart":
			start(words[1], file(words[1]))
		case "none":
			start(words[1], config.NoPasswordFile)
		case "overlap":
			time.Sleep(passwordOverlap) // virtual time
		case "outage", "repair":
			user.noQuorum = words[0] == "outage"
		}
		for _, node := range []string{"0", "1", "0", "1"} {
			_ = watches[node].step(t.Context()) // the passwords show the result
		}
		if got := user.accepted(); got != want {
			t.Fatalf("after %s: got the passwords %q, want %q", event, got, want)
		}
	}
}
