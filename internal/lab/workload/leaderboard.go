package workload

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/lab/check"
)

// Leaderboard is a sorted set whose clients increment scores and read them all. In the history each player is a
// counter.
type Leaderboard struct {
	Key     string
	Players int

	history check.History
	scores  map[string]string // from the latest read
}

func player(i int) string { return fmt.Sprintf("player %02d", i) }

// Play is the [Action] of a leaderboard's clients, which test a sorted set. At random it adds the missing players with
// a score of zero, reads the scores and checks them against the ranks, or increments a score.
func (l *Leaderboard) Play(c *Client, done func()) {
	switch c.Rand.IntN(12) {
	case 0:
		enroll := Command{"zadd", l.Key, "NX"}
		for i := range l.Players {
			enroll = append(enroll, "0", player(i))
		}
		c.Send(retryable(enroll), func(Result) { done() })
	case 1, 2, 3, 4:
		l.read(c, func(bool) { done() })
	default:
		l.increment(c, done)
	}
}

// increment adds one to a random player's score. The history records that as an INCRBY of a key with the player's name,
// so that the checkers of counters can find lost or duplicated increments.
func (l *Leaderboard) increment(c *Client, done func()) {
	name := player(c.Rand.IntN(l.Players))
	command := Command{"zincrby", l.Key, "1", name}
	if c.Rand.IntN(3) == 0 {
		command = Command{"zadd", l.Key, "INCR", "1", name}
	}
	c.Send(retryable(command), func(r Result) {
		if r.Applied() {
			score, err := strconv.ParseInt(r.Reply.Bulk, 10, 64)
			if err != nil {
				c.Fail(fmt.Errorf("%q returned %v", command, r.Reply))
			}
			r.Reply = check.Reply{Kind: check.Int, Int: score}
		}
		l.record(c, r.Complete(check.Operation{Kind: check.IncrBy, Keys: []string{name}, Delta: 1}))
		done()
	})
}

func (l *Leaderboard) record(c *Client, op check.Operation) {
	op.Client = c.Number
	l.history = append(l.history, op)
	c.Logf("leaderboard: %v", &op)
}

// read reads all scores and the rank of one player in a transaction, and checks that they agree. The history records it
// as an MGET of one counter for each player, so that stale scores are found. l.scores keeps the result for the final
// check.
func (l *Leaderboard) read(c *Client, done func(ok bool)) {
	name := player(c.Rand.IntN(l.Players))
	c.Send(NoRetry(
		Command{"zrange", l.Key, "0", "-1", "WITHSCORES"},
		Command{"zrank", l.Key, name}, Command{"zrevrank", l.Key, name}, Command{"zcard", l.Key},
	), func(r Result) {
		if !r.Applied() {
			done(false)
			return
		}
		var err error
		if l.scores, err = parseScores(name, r.Reply.Array); err != nil {
			c.Fail(fmt.Errorf("inconsistent leaderboard %v: %w", r.Reply, err))
		}
		r.Reply = check.Reply{Kind: check.Array, Array: make([]check.Reply, l.Players)}
		names := make([]string, l.Players)
		for i := range names {
			names[i] = player(i)
			if score, found := l.scores[names[i]]; found {
				r.Reply.Array[i] = check.Reply{Kind: check.Bulk, Bulk: score}
			}
		}
		l.record(c, r.Complete(check.Operation{Kind: check.MGet, Keys: names}))
		done(true)
	})
}

// parseScores returns the scores by player. It fails if their order, the ranks of name and the count disagree.
func parseScores(name string, replies []check.Reply) (map[string]string, error) {
	if len(replies) != 4 {
		return nil, errors.New("expected four replies")
	}
	pairs, rank, reverse, count := replies[0].Array, replies[1], replies[2], replies[3].Int
	scores := make(map[string]string)
	position, last, lastMember := int64(-1), int64(0), ""
	for i := 0; i+1 < len(pairs); i += 2 {
		member, text := pairs[i].Bulk, pairs[i+1].Bulk
		score, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return nil, err
		}
		if i > 0 && cmp.Or(cmp.Compare(last, score), cmp.Compare(lastMember, member)) >= 0 {
			return nil, fmt.Errorf("%s is sorted after %s", member, lastMember)
		}
		if scores[member], last, lastMember = text, score, member; member == name {
			position = int64(i / 2)
		}
	}
	switch {
	case int(count) != len(pairs)/2:
		return nil, fmt.Errorf("ZCARD counts %d players", count)
	case position < 0 && (rank.Kind != check.Nil || reverse.Kind != check.Nil):
		return nil, fmt.Errorf("%s has a rank but no score", name)
	case position >= 0 && (rank.Kind != check.Int || rank.Int != position || reverse.Int != count-1-position):
		return nil, fmt.Errorf("%s should have rank %d", name, position)
	}
	return scores, nil
}

// FinalReads implements [Checker].
func (l *Leaderboard) FinalReads() []FinalRead { return []FinalRead{l.read} }

// Check implements [Checker]. It treats each player's score as a counter: the scores of the last read must include each
// acknowledged increment exactly once, and no read may have seen a stale score.
func (l *Leaderboard) Check() error {
	final := make(map[string]string)
	for i := range l.Players {
		// The zeros of enrolled players are not in the history, so they count as absent.
		final[player(i)] = strings.TrimPrefix(l.scores[player(i)], "0")
	}
	return errors.Join(check.ExactlyOnce(l.history, final), check.Growth(l.history))
}
