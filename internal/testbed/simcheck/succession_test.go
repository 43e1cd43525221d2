package simcheck_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestSuccession(t *testing.T) {
	read := func(session int, at time.Duration, shard katakv.ShardID, level katakv.Level) check.Operation {
		return check.Operation{
			Kind: check.Get, Keys: []string{"k"}, Session: session, Call: at, Return: at + 2, Outcome: katakv.OutcomeApplied,
			Served: katakv.Served{Shard: shard, Index: 7, Level: level},
		}
	}
	const strong, session, eventual = katakv.LevelStrong, katakv.LevelSession, katakv.LevelEventual
	for _, c := range []struct {
		name  string
		h     check.History
		wrong bool
	}{
		{"the new shard follows the old one", check.History{read(1, 0, 1, strong), read(2, 5, 2, strong)}, false},
		{"the old one answers again", check.History{read(1, 0, 2, strong), read(2, 5, 1, strong)}, true},
		{"at the same time", check.History{read(1, 0, 2, strong), read(2, 2, 1, strong)}, false},
		{"a session that cannot know", check.History{read(1, 0, 2, strong), read(2, 5, 1, session)}, false},
		{"a session that has seen it", check.History{read(1, 0, 2, session), read(1, 5, 1, session)}, true},
		{"nothing was guaranteed", check.History{read(1, 0, 2, strong), read(1, 5, 1, eventual)}, false},
	} {
		if err := simcheck.Succession(c.h); (err != nil) != c.wrong {
			t.Errorf("%s: got %v", c.name, err)
		}
	}
}
