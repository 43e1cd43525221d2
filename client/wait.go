package client

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv/internal/store/syntax"
)

// maxBlockingRound is how long a blocking command waits before the client sends it again. So a node that stops
// responding delays the call by little more, and a lost reply is asked for while the cluster still remembers it.
const maxBlockingRound = 10 * time.Second

// runBlocking executes a blocking command until its timeout, in rounds of equal length; within a round the command is
// retried as any write. All rounds send the same arguments and, with a [RequestID], ids that follow from the caller's.
// So the same call from another process gets the replies to the rounds of this one.
func (c Commands) runBlocking(ctx context.Context, k *call) {
	if k.wait.AfterLastID && !c.learnLastIDs(ctx, k) {
		return
	}
	rounds, round := 0, maxBlockingRound // zero rounds: no limit
	timeout := k.wait.Timeout
	if timeout > 0 {
		rounds = int((timeout-1)/maxBlockingRound) + 1
		round = timeout / time.Duration(rounds)
	}
	until := time.Now().Add(timeout)
	k.args, k.blockFor = slices.Clone(k.args), round
	k.args[k.wait.TimeoutAt] = k.wait.AppendTimeout(nil, round)
	id := c.set.id
	for done := 1; ; done++ {
		next := *k
		if c.set.id = roundID(id, done); k.hasKataOnce {
			next.args = slices.Clone(k.args)
			next.args[2] = []byte(roundID(string(k.args[2]), done))
		}
		c.runAll(ctx, []*call{&next})
		if next.err != nil || !next.value.IsNull() || done == rounds || rounds > 0 && !time.Now().Before(until) {
			*k = next
			return
		}
	}
}

// roundID returns the request id of a round, counted from one; "" if the caller has chosen none. The shard remembers
// that a round was in vain, and would answer the next one alike if it had the same id.
func roundID(id string, round int) string {
	if id == "" || round == 1 {
		return id
	}
	hash := sha256.Sum256([]byte(strconv.Itoa(round) + " " + id))
	return "round-" + base64.RawURLEncoding.EncodeToString(hash[:])
}

// learnLastIDs puts ids in place of the $ of XREAD, so that no round misses what has come since the first began. It
// returns false if the call has ended with an error.
func (c Commands) learnLastIDs(ctx context.Context, k *call) bool {
	k.args = slices.Clone(k.args)
	_, args := innerCommand(k.args)
	o, _ := syntax.ParseXRead(args) // blockingOf has accepted them
	ids := o.IDs(args)
	for i := range ids {
		if !syntax.IsLastID(ids[i]) {
			continue
		}
		key := args[o.KeysAt+i]
		last := newCall(false, key, append([][]byte{[]byte("XREVRANGE"), key}, text("+", "-", "COUNT", "1")...)...)
		if c.With(Strong()).runAll(ctx, []*call{last}); last.err != nil {
			k.done, k.err = true, last.err
			return false
		}
		id := "0-0" // the stream has no entries
		if entries := last.value.Elems; len(entries) > 0 && len(entries[0].Elems) > 0 {
			id = entries[0].Elems[0].Text()
		}
		ids[i] = []byte(id)
	}
	return true
}

// blockingOperation returns the operation of a blocking command. The timeout is appended to args; zero means for ever.
func blockingOperation[T any](
	decode func(Value) (T, error), key string, timeout time.Duration, args ...[]byte,
) operation[T] {
	wait := &syntax.Blocking{Timeout: timeout, TimeoutAt: len(args)}
	text := []byte("0")
	if timeout != 0 {
		text = wait.AppendTimeout(nil, timeout)
	}
	o := writeOperation(decode, key, append(args, text)...)
	if o.call.wait = wait; timeout < 0 {
		o.call.fail(errNegative, nil)
	}
	return o
}
