package placement

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestScriptSettings(t *testing.T) {
	for _, test := range []struct {
		busy, timeout time.Duration
		refusal       string
	}{
		{0, MinScriptTimeout, ""},
		{time.Millisecond, MaxScriptTimeout, ""},
		{-1, time.Second, "busy-reply-threshold is -1ns"},
		{time.Microsecond, time.Second, "whole milliseconds"},
		{0, 0, "script-timeout is 0s"},
		{0, MaxScriptTimeout + time.Millisecond, "want 10ms to 1h"},
		{DefaultBusyThreshold, DefaultScriptTimeout, ErrNoChange.Error()},
	} {
		m := &Map{Settings: Settings{Replicas: 1, MaxValueBytes: 1 << 20}}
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
