package fanout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/syntax"
)

// slotQuery holds the arguments of CLUSTER SLOT-STATS.
type slotQuery struct {
	slots slot.Range
	order int // by number of keys: 1 ascending, -1 descending; 0 by slot
	limit int64
}

// SlotStats answers CLUSTER SLOT-STATS with the number of keys in each slot, either for a range of slots or ordered by
// that number. With LocalOnly it covers only the slots that this node leads. The only metric is key-count, as with
// Redis's default configuration.
func (d Database) SlotStats(r *control.Request) {
	if !r.CheckLevel() {
		return
	}
	q := slotQuery{slots: slot.All, limit: katakv.SlotCount}
	if refusal := q.parse(r.Args[2:]); refusal != "" {
		r.Fail(refusal)
		return
	}
	ranges, keys := d.shardRanges(q.slots, true), map[katakv.Slot]int64{}
	var slots []katakv.Slot
	for _, fragment := range ranges {
		for s := fragment.First; s <= fragment.Last; s++ {
			slots = append(slots, s)
		}
	}
	err := d.forwardAll(ranges, shardsAtOnce, keyspace.CountSlots, func(p keyspace.KeyPage) {
		maps.Insert(keys, p.SlotCounts())
	})
	if r.Failed(err) {
		return
	}
	// The sort is stable, so ties stay in slot order. Without ORDERBY, q.order is 0 and all slots tie.
	slices.SortStableFunc(slots, func(a, b katakv.Slot) int { return q.order * cmp.Compare(keys[a], keys[b]) })
	slots = slots[:min(len(slots), int(q.limit))]
	r.W.ArrayHeader(len(slots))
	for _, s := range slots {
		r.W.ArrayHeader(2)
		r.W.Int(int64(s))
		r.W.MapHeader(1)
		r.W.IntField("key-count", keys[s])
	}
}

// parse reads the arguments of CLUSTER SLOT-STATS into q: either SLOTSRANGE first last, or ORDERBY and its options. It
// returns Redis's error message if they are invalid, and otherwise an empty string.
func (q *slotQuery) parse(args [][]byte) (refusal string) {
	if control.EqualFold(args[0], "orderby") {
		return q.parseOrder(args[1], args[2:])
	}
	if len(args) != 3 || !control.EqualFold(args[0], "slotsrange") {
		return "unknown subcommand or wrong number of arguments for 'SLOT-STATS'. Try CLUSTER HELP."
	}
	first, ok1 := syntax.ParseInt(args[1])
	last, ok2 := syntax.ParseInt(args[2])
	switch {
	case !ok1 || !ok2 || min(first, last) < 0 || max(first, last) >= katakv.SlotCount:
		return "Invalid or out of range slot"
	case first > last:
		return fmt.Sprintf("Start slot number %d is greater than end slot number %d", first, last)
	}
	q.slots = slot.Range{First: katakv.Slot(first), Last: katakv.Slot(last)}
	return ""
}

// parseOrder reads ORDERBY metric [LIMIT n] [ASC | DESC] of CLUSTER SLOT-STATS into q. The default order is descending.
// As in Redis, LIMIT and the direction may each appear only once. It returns Redis's error message, or an empty string.
func (q *slotQuery) parseOrder(metric []byte, options [][]byte) (refusal string) {
	if !control.EqualFold(metric, "key-count") {
		return "Unrecognized sort metric for ORDERBY."
	}
	q.order = -1
	for limits, orders := 0, 0; len(options) > 0; options = options[1:] {
		switch {
		case len(options) > 1 && control.EqualFold(options[0], "limit"):
			options, limits = options[1:], limits+1
			var ok bool
			if q.limit, ok = syntax.ParseInt(options[0]); !ok || q.limit < 1 || q.limit > katakv.SlotCount {
				return "Limit has to lie in between 1 and 16384 (maximum number of slots)."
			}
		case control.EqualFold(options[0], "asc"):
			q.order, orders = 1, orders+1
		case control.EqualFold(options[0], "desc"):
			orders++
		default:
			return "syntax error"
		}
		if limits > 1 || orders > 1 {
			return "Multiple filters of the same type are disallowed."
		}
	}
	return ""
}
