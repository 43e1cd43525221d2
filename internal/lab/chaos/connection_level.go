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

// exchange sends each call followed by KATA LAST, and finally asks for the session token.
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
		if kept { // otherwise the next node does not learn of the operation
			c.op.Session = d.session
		}
		good = good && c.err == nil
	}
	if kept {
		d.token = token.value.Text()
	}
	if !good || d.rng.IntN(100) < movePercent {
		d.leave()
	}
	return true
}

// accepted reports whether the node accepted all commands about the session.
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

// recordServed records how a call was answered. If that is unknown, a read counts as failed.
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
