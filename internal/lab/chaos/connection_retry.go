package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// repeatPercent is the percentage of answered writes that are sent again all the same, through another node.
	repeatPercent = 10

	// retryTimeout limits how long a write is repeated. It is longer than any fault, and far shorter than a shard
	// remembers request ids.
	retryTimeout = 20 * time.Second
)

// retryConnection gives each write a request id and repeats it, through any node, until there is a reply. All attempts
// are one operation of the history.
type retryConnection struct {
	connection
	name  string // prefix of the request ids
	count int
	rng   *rand.Rand
	tally *tally
}

// exchange gives all writes request ids, sends the calls, and repeats writes of unknown outcome.
func (d *retryConnection) exchange(ctx context.Context, calls []*call) bool {
	for _, c := range calls {
		if c.op.Kind.Writes() {
			d.count++
			c.id = fmt.Sprintf("%s-%d", d.name, d.count)
		}
	}
	if !d.connection.exchange(ctx, calls) {
		return false
	}
	for _, c := range calls {
		if c.id == "" {
			continue
		}
		d.retry(ctx, c)
		if c.err == nil && d.rng.IntN(100) < repeatPercent {
			d.repeat(ctx, c)
		}
	}
	return true
}

// retry repeats a write until it has its final reply.
func (d *retryConnection) retry(ctx context.Context, c *call) {
	for until := clock.Monotonic() + retryTimeout; !isFinal(c.err) && clock.Monotonic() < until; {
		<-clock.After(retryPause)
		again := &call{op: c.op, id: c.id}
		if !d.connection.exchange(ctx, []*call{again}) {
			continue
		}
		d.tally.countRetry()
		c.op.Return = again.op.Return
		if !isFinal(again.err) && client.OutcomeOf(c.err) == katakv.OutcomeUnknown {
			d.tally.countError(again.err) // even if refused now, an earlier attempt may have taken effect
			continue
		}
		d.tally.countError(c.err)
		c.value, c.err = again.value, again.err
	}
}

// isFinal reports whether every further attempt would get the same reply. That is so for errors from the execution of
// the write, which are remembered like other replies. It is not so if a node refuses a connection or a command for lack
// of capacity.
func isFinal(err error) bool {
	var refused *client.ReplyError
	if err == nil || !errors.As(err, &refused) {
		return err == nil
	}
	return refused.Prefix == "ERR" && !strings.HasPrefix(refused.Text, "ERR max number of clients") &&
		!strings.HasPrefix(refused.Text, "ERR this node holds too many bytes")
}

// repeat sends an answered write once more: it must get the same reply and change nothing.
func (d *retryConnection) repeat(ctx context.Context, c *call) {
	d.leave()
	again := &call{op: c.op, id: c.id}
	if !d.connection.exchange(ctx, []*call{again}) {
		return
	}
	d.tally.countRetry()
	if again.err != nil {
		d.tally.countError(again.err)
	} else if again.value.Kind != c.value.Kind || again.value.Text() != c.value.Text() {
		d.tally.violate("request %s was answered %v, and then %v: %v %q",
			c.id, c.value, again.value, c.op.Kind, c.op.Keys)
	}
}
