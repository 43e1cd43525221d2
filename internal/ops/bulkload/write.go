package bulkload

import (
	"cmp"
	"context"
	"io"
	"strconv"

	"github.com/katakv/katakv/client"
)

// Write writes every record of in. After an error, or when ctx ends, the position in Progress is where to continue.
func Write(ctx context.Context, in io.Reader, config Config) (Progress, error) {
	config, err := config.withDefaults()
	if err != nil {
		return Progress{Position: config.From}, err
	}
	return distribute(ctx, in, config, func(f *distributor, index int) worker {
		// The index selects the first address, so that the workers spread over the nodes.
		return &writer{distributor: f, link: newLink(&f.config, config.Addrs, index)}
	})
}

// writer is a worker that writes batches, through one connection at a time.
type writer struct {
	distributor *distributor
	link        *link
}

var wordSet, wordExpireAt = []byte("SET"), []byte("PXAT")

// send buffers the commands that store one record: a transaction for a hash or JSON document, and otherwise SET, with
// the record's expiry if it has one.
func send(conn *client.Conn, r record) error {
	if r.fields != nil {
		return sendHash(conn, r)
	}
	if r.document {
		return sendDocument(conn, r)
	}
	if r.expires == nil {
		return conn.SendBytes(wordSet, r.key, r.value)
	}
	return conn.SendBytes(wordSet, r.key, r.value, wordExpireAt, strconv.AppendInt(nil, r.expires.UnixMilli(), 10))
}

// sendDocument replaces the key atomically, as SET does. JSON.SET alone would keep a TTL, and fail on another type.
func sendDocument(conn *client.Conn, r record) error {
	set := []any{"JSON.SET", r.key, "$", r.value}
	if r.expires != nil {
		set = []any{"KATA", "JSON.SET", r.key, "$", r.value, wordExpireAt, r.expires.UnixMilli()}
	}
	return cmp.Or(conn.Send("MULTI"), conn.Send("DEL", r.key), conn.Send(set...), conn.Send("EXEC"))
}

func (w *writer) close() { w.link.close() }

// process writes a batch of records in order, and retries until all are acknowledged. After a failure it resends the
// failed record and all later ones to the next address, so that the last of several lines with the same key still wins.
// A record that gets ERR maxRefusals times goes to giveUp. Any other permanent error ends the run.
func (w *writer) process(ctx context.Context, records batch) error {
	refusals := 0
	for len(records) > 0 {
		var refused error
		written, err := w.link.exchange(ctx, records,
			send,
			func(_ record, _ client.Value, err error) bool { refused = err; return err == nil })
		if written > 0 {
			w.link.succeeded()
			w.distributor.tracker.count(written)
			records = records[written:]
			refusals = 0
		}
		switch {
		case err == nil && refused == nil:
			continue
		case refused == nil: // the connection broke: records in flight may have been written, and are sent again
			refused = err
		case prefixOf(refused) == "ERR":
			if refusals++; refusals >= maxRefusals {
				if err := w.giveUp(records[0], refused); err != nil {
					return err
				}
				records, refusals = records[1:], 0
				continue
			}
		case !retryable[prefixOf(refused)]:
			return explain(w.link.addr(), refused)
		}
		w.distributor.tracker.retry(len(records), refused)
		if err := w.link.failed(ctx, refused); err != nil {
			return err
		}
	}
	return nil
}

// giveUp handles a record that the servers have rejected repeatedly, such as one with too large a value. With SkipBad
// it counts a bad line and returns nil. Otherwise its error ends the run.
func (w *writer) giveUp(r record, refused error) error {
	err := &LineError{Line: r.line, Err: explain(w.link.addr(), refused)}
	if !w.distributor.config.SkipBad {
		return err
	}
	w.distributor.tracker.skip(err)
	return nil
}
