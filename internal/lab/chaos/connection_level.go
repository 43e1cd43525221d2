package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

// levels are the consistencies of clients that read below LevelStrong, in turn.
var levels = []katakv.Consistency{
	{Level: katakv.LevelSession},
	{Level: katakv.LevelBounded, Bound: 50 * time.Millisecond},
	{Level: katakv.LevelEventual},
	{Level: katakv.LevelSession},
	{Level: katakv.LevelStrong, Replica: true},
}

// movePercent is the percentage of exchanges after which a levelConnection switches to another node.
const movePercent = 20

// levelConnection reads at a certain consistency and asks how each reply was made. It often switches to the next node,
// which learns only from the session token what the session has written and seen.
type levelConnection struct {
	plainConnection
	rng     *rand.Rand
	level   katakv.Consistency
	session int // the session's number in histories
	token   string
}

// exchange implements connection for a test client that reads at a chosen consistency level. It follows each call with
// KATA LAST, which returns the index and level at which the call was served, and ends the pipeline by fetching the
// session token. A new connection first sets the level and presents the previous token. The client often switches
// nodes, to test that the token alone carries the session's guarantees.
func (d *levelConnection) exchange(ctx context.Context, calls []*call) bool {
	var greeting []*call
	if d.conn == nil {
		greeting = append(greeting, kata("CONSISTENCY", d.level.String()))
		if d.token != "" {
			greeting = append(greeting, kata("SESSION", d.token))
		}
	}
	all, served := slices.Clone(greeting), make([]*call, len(calls))
	for i, c := range calls {
		served[i] = kata("LAST")
		all = append(all, c, served[i])
	}
	token := kata("SESSION")
	if !d.plainConnection.exchange(ctx, append(all, token)) {
		return false
	}
	kept := d.accepted(append(greeting, token))
	good := kept
	for i, c := range calls {
		d.recordServed(c, served[i])
		if kept { // without the new token, the session's guarantees do not cover the operation
			c.op.Session = d.session
		}
		good = good && c.err == nil
	}
	if kept {
		d.token = token.value.Text()
	}
	if !good || d.rng.IntN(100) < movePercent {
		d.switchNode()
	}
	return true
}

// accepted reports whether all the given commands succeeded. They are those that set the consistency level and present
// or fetch the session token; if one failed, the session's guarantees cannot be checked for that pipeline. It counts an
// error reply in the tally.
func (d *levelConnection) accepted(calls []*call) bool {
	for _, c := range calls {
		var refused *client.ReplyError
		if errors.As(c.err, &refused) {
			d.tally.countError(c.err)
		}
		if c.err != nil {
			return false
		}
	}
	return true
}

// recordServed stores in c the consistency that was requested, and the shard, index and level at which c was served.
// served is the KATA LAST command that followed c. If that command failed, a read is marked as failed too, since the
// checkers could not tell which guarantee applies to it. A write has taken effect anyway, and keeps its outcome.
func (d *levelConnection) recordServed(c, served *call) {
	c.op.Asked = d.level
	switch {
	case c.err != nil:
	case served.err == nil && len(served.value.Elems) == 1:
		c.op.Served = served.value.Elems[0].Served()
	case served.err == nil:
		d.tally.violate("KATA LAST answers %v after a command on one shard: %v", served.value, &c.op)
	case !c.op.Kind.Writes():
		c.err = fmt.Errorf("KATA LAST: %w", served.err)
	}
}

// kata returns a KATA command about the connection.
func kata(words ...any) *call { return &call{words: append([]any{"KATA"}, words...)} }
