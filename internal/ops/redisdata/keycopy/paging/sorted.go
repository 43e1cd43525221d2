package paging

import (
	"bytes"
	"cmp"
	"maps"
	"strconv"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/store/rdb"
)

const (
	// firstEdgeMembers is how many members are first read at both ends of a sorted set to find those that were popped.
	firstEdgeMembers = 64
	// maxRereadMembers bounds that number as it grows, and the members that are read again in one step.
	maxRereadMembers = 8 * dump.PageElements
)

// sortedCollector is the [Collector] of a sorted set, which it reads by ZSCAN.
//
// Commands such as ZPOPMIN do not name the members that they remove, so those stay here for the time being. After the
// scan both ends of the set are read, and all members beyond them are dropped. ZCARD then proves that none is left.
// A member whose new score depends on an old one that is not known for sure is read again.
type sortedCollector struct {
	key     string
	tracked bool // all changes are applied
	scores  map[string]float64
	cursor  string // "" once the scan is complete
	// surplus is set if scores may have members that the source has removed.
	surplus   bool
	uncertain map[string]bool
	// asked are the uncertain members that are being read, and edge is how many are being read at each end.
	asked     []string
	edge      int
	finishing int // steps since the scan
}

// Next returns the commands for the next step of reading a sorted set. They begin with ZCARD, which proves
// completeness, and a ZSCORE for members whose scores are uncertain. During the scan a ZSCAN of about n members
// follows. After the scan, if commands such as ZPOPMIN have removed unnamed members, both ends of the set are read,
// twice as far in each step.
func (s *sortedCollector) Next(n int) [][]any {
	commands := [][]any{{"ZCARD", s.key}}
	s.asked = s.asked[:0]
	for member := range s.uncertain {
		if len(s.asked) == maxRereadMembers {
			break
		}
		s.asked = append(s.asked, member)
		commands = append(commands, []any{"ZSCORE", s.key, member})
	}
	switch {
	case s.cursor != "":
		return append(commands, []any{"ZSCAN", s.key, s.cursor, "COUNT", n})
	case s.surplus:
		s.edge = min(max(2*s.edge, firstEdgeMembers), maxRereadMembers)
		return append(commands,
			[]any{"ZRANGE", s.key, 0, s.edge - 1, "WITHSCORES"}, []any{"ZREVRANGE", s.key, 0, s.edge - 1, "WITHSCORES"})
	}
	return commands
}

// Take stores the replies to Next, and reports whether the sorted set is complete. If changes are tracked, that
// requires after the scan that no score is uncertain and that the count equals ZCARD, which proves that no removed
// member is left. It returns ErrChanged if maxFinishingSteps further reads do not achieve that.
func (s *sortedCollector) Take(replies []client.Value) (complete bool, err error) {
	for i, member := range s.asked {
		if reply := replies[1+i]; reply.IsNull() {
			s.remove(member)
		} else {
			s.set(member, parseScore(reply.Bytes))
		}
	}
	switch rest := replies[1+len(s.asked):]; {
	case s.cursor != "":
		var pairs []client.Value
		if s.cursor, pairs, err = scanPage(rest[0]); err != nil {
			return false, err
		}
		s.setAll(pairs)
	case len(rest) == 2:
		s.replaceEdges(rest[0].Elems, rest[1].Elems)
	}
	if s.cursor != "" {
		return false, nil
	}
	if !s.tracked || len(s.uncertain) == 0 && int64(len(s.scores)) == replies[0].Int {
		return true, nil
	}
	if s.finishing++; s.finishing > maxFinishingSteps {
		return false, ErrChanged
	}
	return false, nil
}

func parseScore(text []byte) float64 {
	score, _ := strconv.ParseFloat(string(text), 64)
	return score
}

func (s *sortedCollector) set(member string, score float64) {
	s.scores[member] = score
	delete(s.uncertain, member)
}

func (s *sortedCollector) remove(member string) {
	delete(s.scores, member)
	delete(s.uncertain, member)
}

// setAll sets members and their scores, which alternate.
func (s *sortedCollector) setAll(pairs []client.Value) {
	for i := 0; i+1 < len(pairs); i += 2 {
		s.set(string(pairs[i].Bytes), parseScore(pairs[i+1].Bytes))
	}
}

// replaceEdges drops the members that commands such as ZPOPMIN have removed at the source without naming them. lowest
// and highest are the source's current ends, from ZRANGE and ZREVRANGE WITHSCORES. Every local member beyond the
// innermost member of either reply is deleted, and then the members of the replies are stored.
func (s *sortedCollector) replaceEdges(lowest, highest []client.Value) {
	if len(lowest) < 2 || len(highest) < 2 {
		return
	}
	low, lowScore := string(lowest[len(lowest)-2].Bytes), parseScore(lowest[len(lowest)-1].Bytes)
	high, highScore := string(highest[len(highest)-2].Bytes), parseScore(highest[len(highest)-1].Bytes)
	maps.DeleteFunc(s.scores, func(member string, score float64) bool {
		return score < lowScore || score == lowScore && member < low ||
			score > highScore || score == highScore && member > high
	})
	s.setAll(lowest)
	s.setAll(highest)
}

func (s *sortedCollector) Value() *rdb.Value {
	v := &rdb.Value{Type: rdb.SortedSet, Elements: make([][]byte, 0, 2*len(s.scores))}
	for member, score := range s.scores {
		v.Elements = append(v.Elements, []byte(member), strconv.AppendFloat(nil, score, 'g', -1, 64))
	}
	return v
}

// Apply applies a replicated command to the partly read sorted set, and returns false for an unknown one. args follow
// the key. Pops and range removals do not name their members, so they only set surplus: the removed members are found
// after the scan.
func (s *sortedCollector) Apply(name string, args [][]byte) bool {
	switch name {
	case "zadd":
		s.add(args)
	case "zincrby":
		s.update(string(args[1]), parseScore(args[0]), zaddOptions{incr: true})
	case "zrem":
		for _, member := range args {
			s.remove(string(member))
		}
	case "zpopmin", "zpopmax", "zremrangebyrank", "zremrangebyscore", "zremrangebylex":
		s.surplus = true
	default:
		return false
	}
	return true
}

// zaddOptions are the options of ZADD that make its effect depend on the previous score.
type zaddOptions struct{ nx, xx, gt, lt, incr bool }

// add applies a replicated ZADD to the partly read sorted set: it parses the options, and updates each member. CH is
// accepted and ignored, since it affects only the reply.
func (s *sortedCollector) add(args [][]byte) {
	var o zaddOptions
	flags := map[string]*bool{"nx": &o.nx, "xx": &o.xx, "gt": &o.gt, "lt": &o.lt, "incr": &o.incr, "ch": new(bool)}
	for ; len(args) > 0; args = args[1:] {
		flag := flags[string(bytes.ToLower(args[0]))]
		if flag == nil {
			break
		}
		*flag = true
	}
	if len(args) == 2 { // the command was replicated, so its condition held for the only member
		o = zaddOptions{incr: o.incr}
	}
	for ; len(args) >= 2; args = args[2:] {
		s.update(string(args[1]), parseScore(args[0]), o)
	}
}

// update applies ZADD or ZINCRBY to one member of the partly read sorted set. With any option the result depends on the
// previous score. If that is not known for sure, the member is marked uncertain and read again later.
func (s *sortedCollector) update(member string, score float64, o zaddOptions) {
	before, exists := s.scores[member]
	// A stored member may have been popped (surplus), and a missing one may not have been scanned yet.
	if o != (zaddOptions{}) && (s.uncertain[member] || exists && s.surplus || !exists && s.cursor != "") {
		s.uncertain[member] = true
		return
	}
	if o.incr && exists {
		score += before
	}
	order := cmp.Compare(score, before)
	if exists && (o.nx || o.gt && order <= 0 || o.lt && order >= 0) || !exists && o.xx {
		return
	}
	s.set(member, score)
}
