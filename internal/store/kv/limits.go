package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/traces"
)

// SetLimits sets the limits on the cluster's databases, of which each shard has its part; nil: there are none. It costs
// nothing if all is as the last time.
func (e *Evaluator) SetLimits(all *placement.DatabaseLimits) {
	if all == e.allLimits {
		return
	}
	e.allLimits = all
	limits := placement.DatabaseLimits{}
	if all != nil && e.shard.meta.Slots != nil {
		limits = all.In(*e.shard.meta.Slots)
	}
	l := e.limited
	switch {
	case limits == placement.DatabaseLimits{}:
		e.limited, e.shard.traces = nil, nil
		return
	case l != nil && l.limits == limits:
		return
	}
	if l == nil || !sameDatabases(&l.limits, &limits) {
		l = &limited{held: newHeld()}
		if last, ok := e.overlay.last(); ok {
			l.untracked = last.index
		}
		e.overlay.showExpired()
		e.limited = l
	}
	l.limits, l.hands = limits, [layout.Databases]hand{}
	if e.shard.traces == nil {
		e.shard.traces = &Traces{Table: traces.New(0, e.shard.meta.Time)}
	}
	e.shard.traces = &Traces{Table: e.shard.traces.Table, of: limits}
}

// sameDatabases reports whether the same databases have a limit.
func sameDatabases(a, b *placement.DatabaseLimits) bool {
	for database := range a {
		if (a[database].MaxBytes == 0) != (b[database].MaxBytes == 0) {
			return false
		}
	}
	return true
}

// proposed adds what an entry changes, once it is in the log.
func (l *limited) proposed(index katakv.Index, g *growth) {
	if l.recount || g == nil {
		l.held, l.measuring, l.untracked = newHeld(), 0, index
		return
	}
	l.held.add(g)
	l.evicted += g.evicted
}

// DatabaseSize is the size of a database with a limit, in one shard.
type DatabaseSize struct {
	Database uint8
	Bytes    int64
	Keys     int64
}

// Sizes returns the sizes of the databases with a limit after all proposed entries, as far as they are counted, and how
// many keys this leader has evicted.
func (e *Evaluator) Sizes() (sizes []DatabaseSize, evicted uint64) {
	l := e.limited
	if l == nil {
		return nil, 0
	}
	for database := range uint8(layout.Databases) {
		if l.counts(database) && l.held.known {
			sizes = append(sizes, DatabaseSize{database, l.held.bytes[database], l.held.keys[database]})
		}
	}
	return sizes, l.evicted
}
