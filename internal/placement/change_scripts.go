package placement

import (
	"cmp"
	"fmt"
	"time"
)

const (
	// DefaultBusyThreshold is Redis's default.
	DefaultBusyThreshold = 5 * time.Second

	// DefaultScriptTimeout is enough for a script that works through a million jobs on a slow machine.
	DefaultScriptTimeout = 5 * time.Minute
	// MinScriptTimeout keeps ordinary scheduling delays from ending short scripts.
	MinScriptTimeout = 10 * time.Millisecond
	// MaxScriptTimeout bounds the outage that an endless script causes if nobody kills it.
	MaxScriptTimeout = time.Hour
)

// BusyThreshold is the stored form of the setting busy-reply-threshold. Zero means DefaultBusyThreshold.
type BusyThreshold time.Duration

// neverBusy stores the threshold that users write as 0.
const neverBusy BusyThreshold = -1

func (t BusyThreshold) duration() time.Duration {
	if t == neverBusy {
		return 0
	}
	return cmp.Or(time.Duration(t), DefaultBusyThreshold)
}

// String returns the threshold as `katakv set` takes it.
func (t BusyThreshold) String() string { return t.duration().String() }

// BusyAfter returns how long a script runs before other clients get BUSY. Zero means never: they wait. As in Redis,
// there is no maximum, so adding the result to a time can overflow.
func (s *Settings) BusyAfter() time.Duration { return s.BusyReplyThreshold.duration() }

// ScriptTimeLimit returns how long a script runs before it is ended and rolled back.
func (s *Settings) ScriptTimeLimit() time.Duration {
	return cmp.Or(s.ScriptTimeout, DefaultScriptTimeout)
}

func checkBusyThreshold(d time.Duration) error {
	if d < 0 || d%time.Millisecond != 0 {
		return fmt.Errorf("settings: busy-reply-threshold is %v, want 0 or more, in whole milliseconds", d)
	}
	return nil
}

func checkScriptTimeout(name string, d time.Duration) error {
	if d < MinScriptTimeout || d > MaxScriptTimeout || d%time.Millisecond != 0 {
		return fmt.Errorf("settings: %s is %v, want %v to %v, in whole milliseconds",
			name, d, MinScriptTimeout, MaxScriptTimeout)
	}
	return nil
}

// SetBusyReplyThreshold changes [Settings.BusyAfter]. Zero means never.
type SetBusyReplyThreshold struct {
	Threshold time.Duration `json:"threshold" minimum:"0" doc:"0: never."`
}

// String says what the step does.
func (b *SetBusyReplyThreshold) String() string {
	if b.Threshold == 0 {
		return "let clients wait for a running script instead of replying BUSY"
	}
	return fmt.Sprintf("reply BUSY once a script has run for %v", b.Threshold)
}

func (b *SetBusyReplyThreshold) apply(m *Map) (*Map, error) {
	if err := checkBusyThreshold(b.Threshold); err != nil {
		return nil, err
	}
	if b.Threshold == m.Settings.BusyAfter() {
		return nil, ErrNoChange
	}
	return m.withSettings(func(s *Settings) { s.BusyReplyThreshold = cmp.Or(BusyThreshold(b.Threshold), neverBusy) })
}

// admitScriptTimeout refuses zero, which would be stored as the default. The limit in effect is no change.
func admitScriptTimeout(m *Map, d time.Duration) error {
	if d == m.Settings.ScriptTimeLimit() {
		return ErrNoChange
	}
	return checkScriptTimeout("script-timeout", d)
}

func parseBusyThreshold(text string) (SetBusyReplyThreshold, error) {
	d, err := time.ParseDuration(text)
	return SetBusyReplyThreshold{Threshold: d}, err
}
