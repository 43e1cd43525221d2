package kv_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/kv"
)

func TestInfoInScripts(t *testing.T) {
	for _, c := range []struct {
		level         katakv.FeatureLevel
		standby       bool
		section, want string
	}{
		{katakv.MinFeatureLevel, false, "replication", "role:master"},
		{katakv.MinFeatureLevel, true, "replication", "role:slave"},
		{katakv.MinFeatureLevel, false, "everything", "role:master"},
		{katakv.MinFeatureLevel, false, "memory", "send INFO memory outside the script"},
		// A stored participant may have had its trial run at this level.
		{15, false, "replication", `""`},
		{15, false, "memory", `""`},
		{15, false, "server", "redis_version:"},
	} {
		p := newPlace(t)
		p.m.Standby = c.standby
		e := kv.NewEvaluator(p.e, p.m.Frozen())
		e.Settings().FeatureLevel = c.level
		script := do("eval", "return redis.call('info', ARGV[1])", "1", "k", c.section)
		_, replies := evaluate(t, e, p.m.Meta().Applied+1, p.clock, script)
		if got := text(replies[0]); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestLastSaveInScripts(t *testing.T) {
	for level, rejected := range map[katakv.FeatureLevel]bool{
		feature.NoScriptLastSave - 1: false, feature.NoScriptLastSave: true,
	} {
		p := newPlace(t)
		e := kv.NewEvaluator(p.e, p.m.Frozen())
		e.Settings().FeatureLevel = level
		_, replies := evaluate(t, e, p.m.Meta().Applied+1, p.clock, do("eval", "return redis.call('lastsave')", "1", "k"))
		got := text(replies[0])
		if strings.Contains(got, "send it outside the script") != rejected {
			t.Errorf("level %d: got %s", level, got)
		}
	}
}
