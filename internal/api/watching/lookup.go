package watching

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/rdb"
)

const (
	// smallValueBytes is the largest value that is read before its memory is reserved.
	smallValueBytes = 1 << 10
	// fetchedBytes is the size from which a lane reads no further large values at the same time.
	fetchedBytes = 1 << 20
	// memoryPatience is how long the queue for that memory may stand still.
	memoryPatience = 5 * time.Second
	// retryTime is how long failed reads are repeated. It outlasts an election. After it, clients try another node.
	retryTime = 3 * time.Second
)

var retryDelays = backoff.Exponential{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}

// lookup is the read of one key for its topics.
type lookup struct {
	database   uint8
	key        []byte
	topics     []*topic
	wantsValue bool

	// record has the revision zero if the key is absent.
	record keyrange.Record
	err    *katakv.Error
}

// lacksValue reports whether the value was too large for the read so far.
func (l *lookup) lacksValue() bool {
	r := &l.record
	hasValue := r.Revision != 0 && (r.Type == "" || r.Type == rdb.DocumentModule)
	return l.err == nil && l.wantsValue && hasValue && r.Value == nil
}

// read executes lookups, and publishes their results.
func (h *Hub) read(lookups []*lookup) {
	h.scan(lookups, smallValueBytes)
	var complete, large []*lookup
	for _, l := range lookups {
		if l.lacksValue() {
			large = append(large, l)
		} else {
			complete = append(complete, l)
		}
	}
	h.publish(complete)
	for len(large) > 0 {
		count, size := 0, 0
		for count < len(large) && size < fetchedBytes {
			count, size = count+1, size+large[count].record.Size
		}
		h.readLarge(large[:count], size)
		large = large[count:]
	}
}

// readLarge is read for values whose total size is about known.
func (h *Hub) readLarge(lookups []*lookup, size int) {
	memory := h.cfg.Memory.Replies.Reserve()
	defer memory.Release()
	err := memory.Resize(h.ctx, min(size, memory.Limit()), memoryPatience)
	if err == nil {
		h.scan(lookups, katakv.MaxValueBytes)
	} else {
		for _, l := range lookups {
			l.err = errNoMemory
		}
	}
	h.publish(lookups)
	for _, l := range lookups {
		l.record.Value = nil // the topics may drop it before the batch ends
	}
}

// scan sets the results of lookups, with the values of up to maxValueBytes.
func (h *Hub) scan(lookups []*lookup, maxValueBytes int) {
	calls := make([]router.Call, len(lookups))
	for i, l := range lookups {
		scan := internode.ScanOfKey(l.database, l.key)
		scan.ValuesBelow = 0
		if l.wantsValue {
			scan.ValuesBelow = maxValueBytes + 1
		}
		calls[i].Operation = scan.Operation(l.database)
	}
	h.execute(h.ctx, calls)
	for i, l := range lookups {
		l.record, l.err = recordOf(&calls[i].Reply)
		l.record.Key = l.key
	}
}

// recordOf decodes the reply to the scan of one key.
func recordOf(reply *command.Reply) (keyrange.Record, *katakv.Error) {
	if reply.Err != nil {
		return keyrange.Record{}, reply.Err
	}
	var records []keyrange.Record
	page, err := internode.DecodePage(reply)
	if err == nil {
		records, err = page.Records()
	}
	switch {
	case err != nil:
		return keyrange.Record{}, katakv.Errorf(katakv.CodeInternal, "read a watched key: %v", err)
	case len(records) == 0:
		return keyrange.Record{}, nil
	}
	r := records[0]
	r.Value = bytes.Clone(r.Value) // it is kept for long, and the reply may share a much larger buffer
	return r, nil
}

// execute fills in the replies of reads. It repeats those that fail, for retryTime.
func (h *Hub) execute(ctx context.Context, calls []router.Call) {
	open := make([]*router.Call, len(calls))
	for i := range calls {
		open[i] = &calls[i]
	}
	began := clock.Monotonic()
	for retry := 0; len(open) > 0; retry++ {
		operations := make([]command.Operation, len(open))
		for i, call := range open {
			operations[i] = call.Operation
		}
		answers := h.cfg.Ask(ctx, operations...)
		for i, call := range open {
			call.Reply = answers[i].Reply
		}
		open = slices.DeleteFunc(open, func(call *router.Call) bool { return call.Reply.Err == nil })
		mayRetry := len(open) > 0 && clock.Monotonic()-began < retryTime
		if !mayRetry || !clock.SleepUnless(ctx.Done(), retryDelays.Delay(retry)) {
			return
		}
	}
}
