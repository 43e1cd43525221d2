package placement

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

func TestScriptSettings(t *testing.T) {
	const level = feature.LongScripts
	for _, test := range []struct {
		level         katakv.FeatureLevel
		busy, timeout time.Duration
		refusal       string
	}{
		{level, 0, MinScriptTimeout, ""},
		{level, time.Millisecond, MaxScriptTimeout, ""},
		{level, -1, time.Second, "busy-reply-threshold is -1ns"},
		{level, time.Microsecond, time.Second, "whole milliseconds"},
		{level, 0, 0, "script-timeout is 0s"},
		{level, 0, MaxScriptTimeout + time.Millisecond, "want 10ms to 1h"},
		{level - 1, DefaultBusyThreshold, DefaultScriptTimeout, ErrNoChange.Error()},
		{level - 1, 0, DefaultScriptTimeout, "need feature level 14"},
		{level - 1, DefaultBusyThreshold, time.Second, "need feature level 14"},
	} {
		m := &Map{FeatureLevel: test.level, Settings: Settings{Replicas: 1, MaxValueBytes: 1 << 20}}
		next, err := m.Apply(Combine(
			Change{SetBusyReplyThreshold: &SetBusyReplyThreshold{test.busy}},
			Change{SetScriptTimeout: &SetScriptTimeout{test.timeout}}))
		switch {
		case (err == nil) != (test.refusal == ""), !strings.Contains(fmt.Sprint(err), test.refusal):
			t.Errorf("%+v: got %v", test, err)
		case err == nil && (next.Settings.BusyAfter() != test.busy || next.Settings.ScriptTimeLimit() != test.timeout):
			t.Errorf("%+v: got %v and %v", test, next.Settings.BusyAfter(), next.Settings.ScriptTimeLimit())
		}
	}
}
