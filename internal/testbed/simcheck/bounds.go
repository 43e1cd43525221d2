package simcheck

import (
	"fmt"
	"strings"
)

// Bounds checks that queues and buffers stay within their limits, and remembers their peaks. The zero value is ready to
// use.
type Bounds struct {
	all []*Bound
}

// Bound is one limit.
type Bound struct {
	name        string
	limit, peak int64
}

// Limit adds a limit. The name says what is counted and in which unit, such as "proposals in flight, bytes".
func (b *Bounds) Limit(name string, limit int64) *Bound {
	bound := &Bound{name: name, limit: limit}
	b.all = append(b.all, bound)
	return bound
}

// Observe records the current value.
func (b *Bound) Observe(value int64) error {
	b.peak = max(b.peak, value)
	if value > b.limit {
		return fmt.Errorf("%s: %d, limit %d", b.name, value, b.limit)
	}
	return nil
}

// Peak returns the largest observed value.
func (b *Bound) Peak() int64 { return b.peak }

// String returns all peaks, one in each line, in the order in which the limits were added.
func (b *Bounds) String() string {
	var text strings.Builder
	for _, bound := range b.all {
		fmt.Fprintf(&text, "%s: %d of %d\n", bound.name, bound.peak, bound.limit)
	}
	return text.String()
}
