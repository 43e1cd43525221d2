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

// exchange implements connection for a test client that checks exactly-once execution. It gives each write a request
// id, sends the calls, and retries each failed write under the same id. It also resends some successful writes, which
// must then get the same reply.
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

// retry resends a failed write under its request id, until the reply is final or retryTimeout has passed. All attempts
// count as one operation of the history, so c keeps its call time and gets the last attempt's return time.
func (d *retryConnection) retry(ctx context.Context, c *call) {
	for until := clock.Monotonic() + retryTimeout; !isFinal(c.err) && clock.Monotonic() < until; {
		<-clock.After(retryPause)
		again := &call{op: c.op, id: c.id}
		if !d.connection.exchange(ctx, []*call{again}) {
			continue
		}
		d.tally.countRetry()
		c.op.Return = again.op.Return
		// An unknown outcome stays unknown until a final reply settles it.
		if !isFinal(again.err) && client.OutcomeOf(c.err) == katakv.OutcomeUnknown {
			d.tally.countError(again.err) // even if refused now, an earlier attempt may have taken effect
			continue
		}
		d.tally.countError(c.err)
		c.value, c.err = again.value, again.err
	}
}

// isFinal reports whether a write's result is settled, so that a retry under its request id would get the same reply.
// That is so for success, and for ERR replies from executing the write, which the shard stores like other replies. It
// is not so for two ERR replies with which an overloaded node rejects a connection or a command.
func isFinal(err error) bool {
	var refused *client.ReplyError
	if err == nil || !errors.As(err, &refused) {
		return err == nil
	}
	return refused.Prefix == "ERR" && !strings.HasPrefix(refused.Text, "ERR max number of clients") &&
		!strings.HasPrefix(refused.Text, "ERR this node holds too many bytes")
}

// repeat tests idempotency: it resends an acknowledged write under the same request id, on a new connection to the next
// node. A reply that differs from the first one is a violation.
func (d *retryConnection) repeat(ctx context.Context, c *call) {
	d.switchNode()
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
