package bench

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
)

const (
	// keyDigits and keyPrefix form "key:000000000042".
	keyDigits = 12
	keyPrefix = "key:"

	// valueBlockBytes is the size of the block of random bytes from which all values are cut at random positions. That
	// is cheaper than new random bytes, and as hard to compress.
	valueBlockBytes = 64 << 10

	// errorPause is the pause after a round without success. It doubles each time, up to maxErrorPause, like the pauses
	// of Redis clients that are told to try again.
	errorPause    = 10 * time.Millisecond
	maxErrorPause = 500 * time.Millisecond
)

var (
	wordGet  = []byte("GET")
	wordSet  = []byte("SET")
	wordWait = []byte("WAIT")
	wordZero = []byte("0")
)

// operation is one GET or SET.
type operation struct {
	key  int64
	read bool
}

// nodeFragment is the part of a round for one node.
type nodeFragment struct {
	conn   *client.Conn
	ops    []operation
	writes int
	sent   bool
}

// worker sends rounds of operations, one after another.
type worker struct {
	run   *run
	index int

	random *rand.Rand
	key    []byte
	wait   []byte

	fragments  []nodeFragment // by node
	roundNodes []int          // nodes with operations in this round
	retry      []operation

	tally      *tally
	begun      time.Time     // when this round was sent, or was due
	succeeded  int           // operations of this round that succeeded
	pause      time.Duration // the last pause after a round without success
	isMeasured bool          // the operations of this round count, whenever they end
	lastError  string

	sequence    int64     // number of the next key of Fill
	lastSuccess time.Time // of any operation, or the start of the worker
}

// newWorker returns benchmark worker number index, with its own counts and reproducible random generator. key is its
// reusable buffer for key names, and wait is the number of replicas as the argument of WAIT.
func newWorker(r *run, index int) *worker {
	return &worker{
		run: r, index: index, tally: &tally{}, lastSuccess: clock.Wall(),
		random: rand.New(rand.NewPCG(r.config.Seed, uint64(index))),
		key:    append([]byte(keyPrefix), make([]byte, keyDigits)...),
		wait:   strconv.AppendInt(nil, int64(r.config.WaitReplicas), 10),
	}
}

// randomBlock returns the random bytes from which a benchmark's values are cut at random offsets, so that none has to
// be generated during the run.
func randomBlock(config *Config) []byte {
	random := rand.New(rand.NewPCG(config.Seed, math.MaxUint64))
	block := make([]byte, valueBlockBytes+config.ValueBytes)
	for i := range block {
		block[i] = byte(random.Uint32())
	}
	return block
}

// loop runs a benchmark worker's rounds (pipelines of operations) until the run ends, ctx ends, or no work is left.
// After a round without success it backs off, unless a fixed rate sets the pace.
func (w *worker) loop(ctx context.Context) {
	defer w.close()
	for ctx.Err() == nil {
		fresh := w.run.takeOperations(w)
		if fresh == 0 && len(w.retry) == 0 {
			return
		}
		if !w.awaitDue(ctx, fresh) {
			return
		}
		if w.run.config.Exchange != nil {
			w.exchange(ctx, fresh)
		} else {
			w.round(ctx, fresh)
		}
		if w.succeeded > 0 {
			w.pause = 0
		} else if w.run.schedule == nil && !w.run.pauseAfterErrors(ctx, w) {
			return
		}
	}
}

func (w *worker) close() {
	for i := range w.fragments {
		w.drop(i)
	}
}

// round executes one pipeline of a benchmark worker: the operations to repeat and fresh new ones. It divides them by
// node, and sends to all nodes before it receives any reply, so that the nodes work in parallel.
func (w *worker) round(ctx context.Context, fresh int) {
	slots := w.run.topology.current.Load()
	for len(w.fragments) < len(slots.nodes) {
		w.fragments = append(w.fragments, nodeFragment{})
	}
	w.roundNodes, w.succeeded = w.roundNodes[:0], 0
	again := w.retry
	w.retry = nil
	for _, op := range again {
		w.assign(slots, op)
	}
	for range fresh {
		w.assign(slots, w.run.next(w))
	}
	for _, node := range w.roundNodes {
		w.send(ctx, node, slots.nodes[node])
	}
	for _, node := range w.roundNodes {
		if w.fragments[node].sent {
			w.receive(ctx, node)
		}
	}
}

// assign adds an operation to the round's part for the node that owns its slot. Outside cluster mode each worker uses
// one fixed node.
func (w *worker) assign(slots *slotMap, op operation) {
	node := w.index % len(slots.nodes)
	if w.run.config.Cluster {
		node = int(slots.owner[slot.Of(w.keyOf(op.key))])
	}
	p := &w.fragments[node]
	if len(p.ops) == 0 {
		p.writes, p.sent = 0, false
		w.roundNodes = append(w.roundNodes, node)
	}
	p.ops = append(p.ops, op)
	if !op.read {
		p.writes++
	}
}

// keyOf formats a key. The result is valid until the next call.
func (w *worker) keyOf(number int64) []byte {
	for i := len(w.key) - 1; i >= len(keyPrefix); i-- {
		w.key[i] = byte('0' + number%10)
		number /= 10
	}
	return w.key
}

// value returns random bytes, which must not be changed.
func (w *worker) value() []byte {
	from := w.random.IntN(valueBlockBytes)
	return w.run.valueBlock[from : from+w.run.config.ValueBytes]
}

// send sends the operations for one node, and connects to it first if necessary.
func (w *worker) send(ctx context.Context, node int, addr string) {
	p := &w.fragments[node]
	if p.conn == nil {
		conn, err := client.Dial(ctx, addr, w.run.options)
		if err != nil {
			w.connectionFailed(ctx, node, 0, err)
			return
		}
		p.conn = conn
	}
	var err error
	for _, op := range p.ops {
		if err != nil {
			break
		}
		if op.read {
			err = p.conn.SendBytes(wordGet, w.keyOf(op.key))
			continue
		}
		err = p.conn.SendBytes(wordSet, w.keyOf(op.key), w.value())
	}
	if err == nil && p.writes > 0 && w.run.config.WaitReplicas > 0 {
		err = p.conn.SendBytes(wordWait, w.wait, wordZero)
	}
	if err == nil {
		err = p.conn.Flush(ctx)
	}
	if err != nil {
		w.connectionFailed(ctx, node, 0, err)
		return
	}
	p.sent = true
}

// receive receives and counts the replies of one node to a benchmark round. All its operations count as ended when the
// last reply has arrived. With WaitReplicas, writes succeed only if the WAIT after them confirms enough replicas.
func (w *worker) receive(ctx context.Context, node int) {
	p := &w.fragments[node]
	reads, writes, misses := 0, 0, 0
	for i, op := range p.ops {
		value, err := p.conn.Receive(ctx)
		switch {
		case err != nil:
			var reply *client.ReplyError
			if !errors.As(err, &reply) {
				w.count(reads, 0, misses)
				if p.writes == 0 || w.run.config.WaitReplicas == 0 {
					w.count(0, writes, 0)
				}
				w.connectionFailed(ctx, node, i, err)
				return
			}
			w.errorReply(ctx, op, reply)
		case op.read:
			reads++
			if value.IsNull() {
				misses++
			}
		default:
			writes++
		}
	}
	if p.writes > 0 && w.run.config.WaitReplicas > 0 {
		value, err := p.conn.Receive(ctx)
		if err != nil || value.Int < int64(w.run.config.WaitReplicas) {
			w.countErrors("WAIT", waitProblem(value, err), writes)
			writes = 0
			if p.conn.Err() != nil {
				w.drop(node)
			}
		}
	}
	w.count(reads, writes, misses)
	p.ops = p.ops[:0]
}

func waitProblem(value client.Value, err error) string {
	if err != nil {
		return err.Error()
	}
	return "WAIT answered " + value.Text()
}

// count records operations of a benchmark that have just succeeded, with the latency since their round was sent or due.
// Outside the measured time, as in the warm-up, they only count as the worker's progress. misses are the reads of
// absent keys.
func (w *worker) count(reads, writes, misses int) {
	if reads+writes == 0 {
		return
	}
	now := clock.Wall()
	w.succeeded += reads + writes
	w.lastSuccess = now
	if !w.isMeasured && !w.run.measuring(now) {
		return
	}
	took := now.Sub(w.begun)
	if reads > 0 {
		w.tally.reads.Record(took, reads)
		w.tally.misses += int64(misses)
	}
	if writes > 0 {
		w.tally.writes.Record(took, writes)
	}
}

// errorReply handles an error reply to a benchmark operation. A redirect updates the slot map, and the next round
// follows it. Other errors are counted, and only [Fill] retries the operation.
func (w *worker) errorReply(ctx context.Context, op operation, reply *client.ReplyError) {
	if slot, addr, ok := reply.Moved(); ok && w.run.config.Cluster {
		w.run.topology.moved(ctx, slot, addr)
		w.retry = append(w.retry, op)
		if w.isMeasured || w.run.measuring(clock.Wall()) {
			w.tally.redirects++
		}
		return
	}
	w.countErrors(reply.Prefix, reply.Text, 1)
	if w.run.fill {
		w.retry = append(w.retry, op)
	}
}

// connectionFailed closes a node's connection and counts its operations from index on as failed. [Fill] retries them.
// In cluster mode it refreshes the slot map, since another node may have taken over.
func (w *worker) connectionFailed(ctx context.Context, node, index int, err error) {
	p := &w.fragments[node]
	kind := "CONNECTION"
	var conn *client.ConnError
	if errors.As(err, &conn) && conn.Timeout() {
		kind = "TIMEOUT"
	}
	w.countErrors(kind, err.Error(), len(p.ops)-index)
	if w.run.fill {
		w.retry = append(w.retry, p.ops[index:]...)
	}
	w.drop(node)
	p.ops = p.ops[:0]
	if w.run.config.Cluster && ctx.Err() == nil {
		w.run.topology.refresh(ctx)
	}
}

func (w *worker) drop(node int) {
	if conn := w.fragments[node].conn; conn != nil {
		_ = conn.Close()
		w.fragments[node].conn = nil
	}
}

// countErrors counts n failed operations of a benchmark, unless they fall outside the measured time. It always keeps
// the text, for the error with which [Fill] gives up.
func (w *worker) countErrors(kind, text string, n int) {
	if n == 0 {
		return
	}
	w.lastError = text
	if w.isMeasured || w.run.measuring(clock.Wall()) {
		w.tally.fail(kind, text, n)
	}
}
