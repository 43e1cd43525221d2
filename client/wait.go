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

// maxBlockingRound is how long the server blocks a command before the client sends it again. So a node that stops
// responding delays the call by little more, and a lost reply is requested again while the cluster still stores it.
const maxBlockingRound = 10 * time.Second

// runBlocking executes a blocking command, such as BLPOP, as a series of long polls (rounds) of equal length, at most
// maxBlockingRound each. So the client notices a hung node even if the timeout is long or unlimited. It stops at the
// first error or non-null reply, or when the timeout has passed. Within a round the command is retried like any write.
//
// All rounds send the same arguments. If the caller chose a request id, the id of each round is derived from it. So
// another process that repeats the call gets the stored replies of these rounds, and does not pop a second element.
func (c Commands) runBlocking(ctx context.Context, k *call) {
	if k.wait.AfterLastID && !c.resolveLastIDs(ctx, k) {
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
		// Each round starts from a copy of the call, without the attempts and the request id of earlier rounds.
		next := *k
		if c.set.id = roundID(id, done); k.hasKataOnce {
			// The caller wrote the id into the command: KATA ONCE id ...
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

// roundID derives the request id for one round (long poll) of a blocking command from the caller's id. Rounds count
// from one, and the first uses id itself. It returns "" if the caller has chosen no id. Each round needs its own id,
// because the shard stores the null reply of a round that timed out, and would return it again. The hash keeps the id
// within the length limit.
func roundID(id string, round int) string {
	if id == "" || round == 1 {
		return id
	}
	hash := sha256.Sum256([]byte(strconv.Itoa(round) + " " + id))
	return "round-" + base64.RawURLEncoding.EncodeToString(hash[:])
}

// resolveLastIDs replaces each $ in the arguments of a blocking XREAD by the stream's current last id. The command is
// sent again for each long poll, and the server would resolve $ anew each time, skipping entries that were added in
// between. It returns false if a lookup fails, which ends the call with that error.
func (c Commands) resolveLastIDs(ctx context.Context, k *call) bool {
	k.args = slices.Clone(k.args)
	_, args := innerCommand(k.args)
	o, _ := syntax.ParseXRead(args) // cannot fail: blockingOf has parsed the same arguments
	ids := o.IDs(args)
	for i := range ids {
		if !syntax.IsLastID(ids[i]) {
			continue
		}
		key := args[o.KeysAt+i]
		last := newCall(false, key, append([][]byte{[]byte("XREVRANGE"), key}, text("+", "-", "COUNT", "1")...)...)
		// A stale replica could return an older id, and XREAD would then deliver entries from before the call.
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
