package account

import (
	"context"
	"time"
)

const (
	// readCopies is how often what a read holds is in memory: also in the engine's blocks, or in its encoded reply.
	readCopies = 2
	// creditPatience is how long the queue for credits may stand still. A read that waits keeps a view of the engine.
	creditPatience = 5 * time.Second
)

// Credit is the memory of a long read. Unlike a [Loan] it waits while it grows, because the read is too slow to repeat.
// Its budget must have an oversize lane, in which the first of several growing reads continues.
type Credit struct {
	ctx    context.Context
	memory Reservation
	lent   int
	denied bool
}

// NewCredit returns an empty credit, which waits until ctx ends at most.
func (b *Budget) NewCredit(ctx context.Context) *Credit {
	return &Credit{ctx: ctx, memory: b.Reserve()}
}

// Lend raises the credit to at least total bytes, and returns its size. That is less if no memory became available.
// It grants a quarter more, so that a growing reply seldom uses the shared counters.
func (c *Credit) Lend(total int) int {
	if total <= c.lent || c.denied {
		return c.lent
	}
	wanted := total + total/4
	err := c.memory.Resize(c.ctx, readCopies*wanted, creditPatience)
	c.denied = err != nil
	if !c.denied {
		c.lent = wanted
	}
	return c.lent
}

// Denied reports whether Lend has failed since the last Repay.
func (c *Credit) Denied() bool { return c.denied }

// Repay returns the memory.
func (c *Credit) Repay() {
	c.lent, c.denied = 0, false
	c.memory.Release()
}
