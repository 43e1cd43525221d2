package bulkload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/resp"
)

var retryBackoff = backoff.Exponential{First: 20 * time.Millisecond, Max: time.Second}

// maxRefusals is how often one record is sent if the server answers with an error that does not seem temporary.
const maxRefusals = 3

// retryable are the prefixes of errors that are temporary, or that another node may not have. UNKNOWN is among them
// because writing the same record twice is harmless.
var retryable = map[string]bool{
	"UNKNOWN": true, "CLUSTERDOWN": true, "TRYAGAIN": true, "LOADING": true, "MISCONF": true, "MASTERDOWN": true,
	"BUSY": true, "READONLY": true,
}

// link is a connection to one of several addresses. After a failure it connects to the next one.
type link struct {
	config  *Config
	addrs   []string
	current int // position in addrs
	conn    *client.Conn

	backoff     time.Duration
	lastSuccess time.Time // when something last succeeded
}

func newLink(config *Config, addrs []string, first int) *link {
	return &link{config: config, addrs: addrs, current: first % len(addrs), lastSuccess: clock.Wall()}
}

func (l *link) close() {
	if l.conn != nil {
		_ = l.conn.Close()
		l.conn = nil
	}
}

func (l *link) addr() string { return l.addrs[l.current] }

// succeeded resets the pause and the time after which the run gives up.
func (l *link) succeeded() { l.backoff, l.lastSuccess = 0, clock.Wall() }

// failed prepares a retry after the error cause: it closes the connection, moves to the next address, and sleeps with
// exponential backoff. It returns an error instead if a retry is useless, or if nothing has succeeded for GiveUpAfter.
func (l *link) failed(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if isWrongAddress(cause) {
		return cause
	}
	if clock.Wall().Sub(l.lastSuccess) > l.config.GiveUpAfter {
		return fmt.Errorf("no success for %v: %w", l.config.GiveUpAfter, cause)
	}
	l.close()
	l.current = (l.current + 1) % len(l.addrs)
	l.backoff = retryBackoff.Next(l.backoff)
	return clock.Sleep(ctx, l.backoff)
}

// isWrongAddress reports whether the address speaks another protocol, or refuses the user. Then retrying is useless.
func isWrongAddress(err error) bool {
	return errors.As(err, new(*resp.ForeignError)) || prefixOf(err) == "WRONGPASS" || prefixOf(err) == "NOAUTH"
}

// exchange pipelines a batch of records over the link, and connects first if necessary. send buffers the commands of
// each record, and handle gets each record's reply or error reply, in order. Once handle returns false, the remaining
// replies are read and dropped, so that the connection stays in step. handled counts the leading records that handle
// accepted; the caller retries from there. After an error the connection is closed.
func (l *link) exchange(
	ctx context.Context, records []record, send func(*client.Conn, record) error,
	handle func(record, client.Value, error) bool,
) (handled int, err error) {
	if l.conn == nil {
		options := l.config.Access
		options.Timeout = l.config.Timeout
		// Records need no order across keys. But with per-shard order, each MULTI would take a consensus round.
		options.PerShardOrder = records[0].fields == nil && !records[0].document
		if l.conn, err = client.Dial(ctx, l.addr(), options); err != nil {
			return 0, err
		}
		if l.config.Database != 0 {
			if _, err := l.conn.Do(ctx, "SELECT", l.config.Database); err != nil {
				l.close()
				return 0, fmt.Errorf("select database %d: %w", l.config.Database, err)
			}
		}
	}
	commands := make([]int, len(records)) // a listing mixes strings and documents, which take more
	for i, r := range records {
		before := l.conn.Pending()
		if err := send(l.conn, r); err != nil {
			l.close()
			return 0, err
		}
		commands[i] = l.conn.Pending() - before
	}
	if err := l.conn.Flush(ctx); err != nil {
		l.close()
		return 0, err
	}
	handling := true
	for i, r := range records {
		value, err := l.receive(ctx, commands[i])
		var reply *client.ReplyError
		if err != nil && !errors.As(err, &reply) {
			l.close()
			if !handling {
				return handled, nil // the caller already knows a better reason: the reply that handle refused
			}
			return handled, err
		}
		if handling = handling && handle(r, value, err); handling {
			handled++
		}
	}
	return handled, nil
}

// receive reads the n replies for one record. It returns the last reply and the first error, which may be inside the
// reply to EXEC.
func (l *link) receive(ctx context.Context, n int) (value client.Value, first error) {
	for range n {
		var err error
		value, err = l.conn.Receive(ctx)
		first = cmp.Or(first, err)
	}
	for _, element := range value.Elems {
		first = cmp.Or(first, element.Err())
	}
	return value, first
}

// explain adds to an error reply what to do about it, if retrying does not help.
func explain(addr string, err error) error {
	if prefix := prefixOf(err); prefix == "MOVED" || prefix == "ASK" || prefix == "CROSSSLOT" {
		return fmt.Errorf("%s is a cluster port, which serves only its own slots: use the plain port (%w)", addr,
			err)
	}
	return fmt.Errorf("%s: %w", addr, err)
}

// prefixOf returns the prefix of an error reply, or "".
func prefixOf(err error) string {
	var reply *client.ReplyError
	if errors.As(err, &reply) {
		return reply.Prefix
	}
	return ""
}
