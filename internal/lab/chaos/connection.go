package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/check"
)

// call is one operation with its result.
type call struct {
	op    check.Operation
	id    string // the request id of a write that may be sent again
	words []any  // a command that is sent instead of op
	value client.Value
	err   error
}

// connection is how a client reaches the nodes. It belongs to one goroutine.
type connection interface {
	// exchange sends the calls as one pipeline and records times and replies. It returns false if no node accepted a
	// connection; then no call was sent.
	exchange(ctx context.Context, calls []*call) bool
	// switchNode closes the connection, so that the next exchange uses another node, if there is one.
	switchNode()
	close()
}

// maxRefusals is the number of consecutive refusals after which a client tries another node, as an impatient one would.
const maxRefusals = 3

// plainConnection uses the plain port of one node at a time, and switches to the next node after errors.
type plainConnection struct {
	addrs     []string
	addrIndex int
	options   client.Options
	tally     *tally
	conn      *client.Conn
	refusals  int
}

// exchange implements connection for a test client of the plain port. It dials a node if necessary, and sends the calls
// as one pipeline. Like an application, it fails over to the next node after a failed dial, a broken connection, or
// maxRefusals pipelines in a row that end with an error.
func (d *plainConnection) exchange(ctx context.Context, calls []*call) bool {
	if d.conn == nil {
		conn, err := client.Dial(ctx, d.addrs[d.addrIndex%len(d.addrs)], d.options)
		if err != nil {
			d.tally.countError(err)
			d.addrIndex++
			return false
		}
		d.conn = conn
	}
	pipeline(ctx, d.conn, calls)
	if calls[len(calls)-1].err == nil {
		d.refusals = 0
	} else if d.refusals++; d.refusals == maxRefusals || d.conn.Err() != nil {
		d.switchNode()
	}
	return true
}

func (d *plainConnection) switchNode() {
	d.close()
	d.addrIndex++
}

func (d *plainConnection) close() {
	if d.conn != nil {
		_ = d.conn.Close()
	}
	d.conn, d.refusals = nil, 0
}

// pipeline sends all calls in one flush, and stores each one's reply or error with its call and return times, which the
// linearizability check needs.
func pipeline(ctx context.Context, conn *client.Conn, calls []*call) {
	now := clock.Monotonic()
	var failed error
	for _, c := range calls {
		c.op.Call, c.value, c.err = now, client.Value{}, nil
		if err := conn.Send(c.arguments()...); err != nil {
			failed = err
		}
	}
	if failed == nil {
		failed = conn.Flush(ctx)
	}
	for _, c := range calls {
		if c.err = failed; c.err == nil {
			c.value, c.err = conn.Receive(ctx)
			// An error reply concerns one call, but a broken connection fails all remaining ones.
			if conn.Err() != nil {
				failed = c.err
			}
		}
		c.op.Return = clock.Monotonic()
	}
}

// clusterConnection uses cluster ports and follows their redirects, with one call at a time.
type clusterConnection struct {
	addrs     []string // of all nodes
	addrIndex int
	options   client.Options
	tally     *tally
	conns     map[string]*client.Conn
	owners    map[katakv.Slot]string // target of the last redirect for each slot
}

// maxRedirects bounds how many redirects a call follows.
const maxRedirects = 4

// exchange implements connection for a test client of the cluster ports. It sends the calls one at a time, since their
// keys may belong to different nodes. If a dial fails, the remaining calls are marked as not sent. It returns false
// only if that happens to the first call.
func (d *clusterConnection) exchange(ctx context.Context, calls []*call) bool {
	for i, c := range calls {
		if !d.do(ctx, c) {
			for _, rest := range calls[i:] {
				now := clock.Monotonic()
				rest.op.Call, rest.op.Return, rest.err = now, now, errNotSent
			}
			return i > 0
		}
	}
	return true
}

// errNotSent is the error of a call for which no node accepted a connection.
var errNotSent = &client.ConnError{Doing: "dial", Unsent: true, Err: errors.New("no node accepted the connection")}

// do sends one call as a Redis Cluster client would: to the node that is cached for the key's slot, following up to
// maxRedirects MOVED replies. The result is left in c. do returns false only if a dial failed, so that the call was not
// executed.
func (d *clusterConnection) do(ctx context.Context, c *call) bool {
	s := slot.Of([]byte(c.op.Keys[0]))
	for range maxRedirects {
		addr, known := d.owners[s]
		if !known {
			addr = d.addrs[d.addrIndex%len(d.addrs)]
		}
		conn, err := d.dial(ctx, addr)
		if err != nil {
			d.tally.countError(err)
			delete(d.owners, s)
			d.addrIndex++
			return false
		}
		pipeline(ctx, conn, []*call{c})
		if conn.Err() != nil {
			delete(d.conns, addr)
		}
		if c.err == nil {
			return true
		}
		delete(d.owners, s)
		// Only MOVED is retried. After another error a write may have been applied, so the error is recorded, and the
		// next call tries another node.
		var reply *client.ReplyError
		if !errors.As(c.err, &reply) {
			d.addrIndex++
			return true
		}
		_, to, moved := reply.Moved()
		if !moved {
			d.addrIndex++
			return true
		}
		d.owners[s] = to
	}
	return true
}

// dial returns the cached connection to a node's cluster port, and opens one if there is none.
func (d *clusterConnection) dial(ctx context.Context, addr string) (*client.Conn, error) {
	if conn := d.conns[addr]; conn != nil {
		return conn, nil
	}
	conn, err := client.Dial(ctx, addr, d.options)
	if err == nil {
		d.conns[addr] = conn
	}
	return conn, err
}

func (d *clusterConnection) switchNode() {
	d.close()
	clear(d.owners)
	d.addrIndex++
}

func (d *clusterConnection) close() {
	for _, conn := range d.conns {
		_ = conn.Close()
	}
	clear(d.conns)
}

// clientTimeouts are the clients' timeouts for a reply. Some are shorter than that of the server, some longer.
var clientTimeouts = []time.Duration{1500 * time.Millisecond, 4 * time.Second, 8 * time.Second}
