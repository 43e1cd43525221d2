package sim

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// leaderboard is a sorted set of players. Several clients raise scores by one at a time while others read all scores.
// In the history each player is a counter.
type leaderboard struct {
	load
	key     []byte
	db      uint8
	players int
	history check.History
}

const (
	// firstScorer is the first client number of these clients. Others use other ranges.
	firstScorer      = 1 << 24
	leaderboardShare = 0.4
	scorers          = 4
)

// newLeaderboard starts the clients in a share of the plans.
func newLeaderboard(c *Cluster) *leaderboard {
	rng := newRand(c.opts.Seed, "leaderboard")
	l := &leaderboard{load: load{cluster: c}, key: []byte("leaderboard"), db: pick(rng, uint8(0), 0, 3)}
	l.players = pick(rng, 10, 400) // 400 are more than fit into one record, or are counted in one node of the index
	if !c.runsLoad("leaderboard", rng, leaderboardShare) {
		l.key = nil
		return l
	}
	for i := range scorers {
		s := &scorer{board: l, loadClient: newLoadClient(&l.load, firstScorer+i, l.db)}
		s.repeat(s.act)
	}
	return l
}

// scorer is a client of the leaderboard.
type scorer struct {
	loadClient
	board *leaderboard
}

func player(i int) string { return fmt.Sprintf("player %02d", i) }

// act reads the scores or changes them.
func (s *scorer) act() {
	switch s.rng.IntN(12) {
	case 0:
		s.enroll()
	case 1, 2, 3, 4:
		s.board.readScores(s.rng, func(error) { s.next() })
	default:
		s.raise()
	}
}

// raise adds one to a player's score.
func (s *scorer) raise() {
	name := player(s.rng.IntN(s.board.players))
	op := command.New("zincrby", s.board.key, []byte{'1'}, []byte(name))
	if s.rng.IntN(3) == 0 {
		op = command.New("zadd", s.board.key, []byte("INCR"), []byte{'1'}, []byte(name))
	}
	s.send(maxPatience, op, func(a requestResult) {
		done := check.Operation{
			Client: s.number, Kind: check.IncrBy, Keys: []string{name}, Delta: 1, Call: a.call, Return: a.end,
			Outcome: a.outcome,
		}
		if a.outcome == katakv.OutcomeApplied {
			n, err := strconv.ParseInt(string(a.reply.Bulk), 10, 64)
			if err != nil {
				s.cluster.fail(fmt.Errorf("%q of %s is answered %+v", op.Args, name, a.reply))
			}
			done.Reply = check.Reply{Kind: check.Int, Int: n}
		}
		s.board.record(&done)
		s.next()
	})
}

// enroll gives a score of zero to all players without a score.
func (s *scorer) enroll() {
	args := [][]byte{s.board.key, []byte("NX")}
	for i := range s.board.players {
		args = append(args, []byte{'0'}, []byte(player(i)))
	}
	s.send(maxPatience, command.New("zadd", args...), func(requestResult) { s.next() })
}

func (l *leaderboard) record(op *check.Operation) {
	l.history = append(l.history, *op)
	if l.cluster.trace.hasLog() {
		l.cluster.logf("leaderboard: %v", op)
	}
}

// readScores reads all scores and the rank of one player in one transaction, and checks that they agree.
func (l *leaderboard) readScores(rng *rand.Rand, done func(error)) {
	name := player(rng.IntN(l.players))
	t := txn.Transaction{DB: l.db, Commands: []command.Operation{
		command.New("zrange", l.key, []byte("0"), []byte("-1"), []byte("WITHSCORES")),
		command.New("zrank", l.key, []byte(name)),
		command.New("zrevrank", l.key, []byte(name)),
		command.New("zcard", l.key),
	}}
	op, _ := t.Operation()
	e := &request{cluster: l.cluster, rng: rng, number: firstScorer, op: op, patience: maxPatience}
	e.done = func(a requestResult) {
		if a.outcome != katakv.OutcomeApplied {
			done(errors.New("no answer"))
			return
		}
		scores, err := l.compare(name, a.reply.Array)
		if err != nil {
			l.cluster.fail(fmt.Errorf("the leaderboard answers %+v: %w", a.reply, err))
		}
		seen := check.Operation{
			Client: firstScorer, Kind: check.MGet, Call: a.call, Return: a.end, Outcome: a.outcome,
			Reply: check.Reply{Kind: check.Array},
		}
		for i := range l.players {
			score := check.Reply{}
			if text, there := scores[player(i)]; there {
				score = check.Reply{Kind: check.Bulk, Bulk: text}
			}
			seen.Keys, seen.Reply.Array = append(seen.Keys, player(i)), append(seen.Reply.Array, score)
		}
		l.record(&seen)
		done(nil)
	}
	e.run()
}

// compare returns the scores by player. It returns an error if they, the ranks of one player and the count disagree.
func (l *leaderboard) compare(name string, replies []command.Reply) (scores map[string]string, err error) {
	if len(replies) != 4 {
		return nil, errors.New("not four replies")
	}
	scores = make(map[string]string)
	pairs, last, lastName := replies[0].Array, int64(0), ""
	rank := -1
	for i := 0; i+1 < len(pairs); i += 2 {
		player, text := string(pairs[i].Bulk), string(pairs[i+1].Bulk)
		score, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return nil, err
		}
		if i > 0 && cmp.Or(cmp.Compare(last, score), cmp.Compare(lastName, player)) >= 0 {
			return nil, fmt.Errorf("%s stands behind %s", player, lastName)
		}
		if scores[player], last, lastName = text, score, player; player == name {
			rank = i / 2
		}
	}
	count := len(pairs) / 2
	switch {
	case int(replies[3].Int) != count:
		return nil, fmt.Errorf("%d players are counted", replies[3].Int)
	case rank < 0 && (replies[1].Kind != command.ReplyNil || replies[2].Kind != command.ReplyNil):
		return nil, fmt.Errorf("%s has a rank and no score", name)
	case rank >= 0 && (int(replies[1].Int) != rank || int(replies[2].Int) != count-1-rank ||
		replies[1].Kind != command.ReplyInt):
		return nil, fmt.Errorf("%s has another rank than %d", name, rank)
	}
	return scores, nil
}

// check reads the final scores and checks the history.
func (l *leaderboard) check() error {
	if l.key == nil {
		return nil
	}
	rng, read := newRand(l.cluster.opts.Seed, "last scores"), false
	var again func()
	again = func() {
		l.readScores(rng, func(err error) {
			if read = err == nil; !read {
				l.cluster.after(readRetry, kindClient, firstScorer, again)
			}
		})
	}
	again()
	if err := l.cluster.RunUntil(readTime, func() bool { return read }); err != nil {
		return err
	}
	if !read {
		return fmt.Errorf("the leaderboard could not be read within %v", readTime)
	}
	final, last := make(map[string]string), &l.history[len(l.history)-1]
	for i, name := range last.Keys {
		if score := last.Reply.Array[i].Bulk; score != "0" { // enroll writes zeros, which are not in the history
			final[name] = score
		}
	}
	return errors.Join(check.ExactlyOnce(l.history, final), check.Growth(l.history))
}
