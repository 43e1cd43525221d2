package parameters

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
)

// Configure sets parameters from a configuration file, as one CONFIG SET would. The names are in lower case. An error
// from the cluster is a [*katakv.Error].
func (t *Table) Configure(values map[string]string) error {
	var c change
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if err := t.stage(&c, name, values[name]); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return t.apply(&c, nil)
}

// Check returns why Configure would refuse a value. It needs no node, so a wrong value is reported before data is
// loaded.
func Check(name, value string) error { return detachedTable().stage(new(change), name, value) }

// ClusterChange returns the change of the cluster's settings that a value stands for. It returns false if the parameter
// is no such setting, or if [Check] refuses the value.
func ClusterChange(name, value string) (placement.Change, bool) {
	var c change
	err := detachedTable().stage(&c, name, value)
	return placement.Combine(c.settings...), err == nil && c.settings != nil
}

// detachedTable returns a table that belongs to no port, and can only stage values.
func detachedTable() *Table {
	return New(Config{
		Recorder: monitoring.NewRecorder(clock.Wall, nil), LogLevel: new(slog.LevelVar), IdleTimeout: noTimeout{},
		SharedMaxMemory: true, MaxConnections: new(atomic.Int64),
	})
}

// stage validates a parameter's value from a configuration file and adds it to a change, which has no effect until it
// is applied. It fails for an unknown or read-only parameter.
func (t *Table) stage(c *change, name, value string) error {
	p := t.find(name)
	if p == nil || p.set == nil {
		return errors.New("it cannot be set")
	}
	if wrong := p.set(c, value); wrong != "" {
		return errors.New(wrong)
	}
	return nil
}

// noTimeout is the [IdleTimeout] of a table that belongs to no port.
type noTimeout struct{}

func (noTimeout) Seconds() int64   { return 0 }
func (noTimeout) SetSeconds(int64) {}
