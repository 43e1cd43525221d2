package monitoring

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// HotKeys is a user's view of the hot keys of the node or the cluster.
type HotKeys struct {
	Context context.Context
	Hub     *activity.Hub
	Scope   activity.Scope
	User    *access.User
}

// HotKeysHandlers has the subcommands of HOTKEYS.
var HotKeysHandlers = control.Handlers[HotKeys]{
	"hotkeys|start": HotKeys.start,
	"hotkeys|stop":  HotKeys.stop,
	"hotkeys|get":   HotKeys.get,
	"hotkeys|reset": HotKeys.reset,
}

// The limits of HOTKEYS START, as in Redis. So are its errors.
const (
	defaultHotKeys, maxHotKeys = 10, 64
	maxHotKeysSeconds          = 1_000_000
)

// start answers HOTKEYS START METRICS ... [option ...]. It starts a profile that samples commands, to find the keys
// that use the most CPU time or network traffic.
func (h HotKeys) start(r *control.Request) {
	p := hotKeysParser{topology: r.Topology, scope: h.Scope, rest: r.Args[2:]}
	p.options = activity.ProfileOptions{Count: defaultHotKeys, Sample: 1}
	for p.metrics(); p.err == nil && len(p.rest) > 0; {
		p.option()
	}
	if !r.Failed(p.err) {
		okUnless(r, h.Hub.StartProfile(h.Context, h.Scope, p.options))
	}
}

func (h HotKeys) stop(r *control.Request) {
	if h.Hub.StopProfile(h.Context, h.Scope) {
		r.OK()
	} else {
		r.W.Null()
	}
}

func (h HotKeys) reset(r *control.Request) {
	okUnless(r, h.Hub.ResetProfile(h.Context, h.Scope))
}

func okUnless(r *control.Request, err error) {
	if err != nil {
		r.Fail(err.Error())
	} else {
		r.OK()
	}
}

// get answers HOTKEYS GET with the totals and the hottest keys of the running or stopped profile, or with null if there
// is none. The reply has Redis's format: an array with one map, in which some fields appear only if the profile was
// started with the corresponding option (SLOTS, SAMPLE, CPU or NET).
func (h HotKeys) get(r *control.Request) {
	s := h.Hub.Profile(h.Context, h.Scope, h.User)
	if s == nil {
		r.W.Null()
		return
	}
	o, active := s.Options, int64(0)
	if s.Active {
		active = 1
	}
	selected, sampled := len(o.Slots) > 0, len(o.Slots) > 0 && o.Sample > 1
	var fields []command.Reply
	add := func(shown bool, name string, value command.Reply) {
		if shown {
			fields = append(fields, command.BulkReply([]byte(name)), value)
		}
	}
	number := command.IntReply
	add(true, "tracking-active", number(active))
	add(true, "sample-ratio", number(o.Sample))
	add(true, "selected-slots", h.selectedSlots(r, o.Slots))
	add(sampled, "sampled-commands-selected-slots-us", number(s.Sampled.Time.Microseconds()))
	add(selected, "all-commands-selected-slots-us", number(s.Selected.Time.Microseconds()))
	add(true, "all-commands-all-slots-us", number(s.All.Time.Microseconds()))
	add(sampled, "net-bytes-sampled-commands-selected-slots", number(s.Sampled.Bytes))
	add(selected, "net-bytes-all-commands-selected-slots", number(s.Selected.Bytes))
	add(true, "net-bytes-all-commands-all-slots", number(s.All.Bytes))
	add(true, "collection-start-time-unix-ms", number(s.Started.UnixMilli()))
	add(true, "collection-duration-ms", number(s.Elapsed.Milliseconds()))
	add(o.CPU, "total-cpu-time-user-ms", number(s.UserCPU.Milliseconds()))
	add(o.CPU, "total-cpu-time-sys-ms", number(s.SystemCPU.Milliseconds()))
	add(o.Net, "total-net-bytes", number(s.KeyBytes))
	add(o.CPU, "by-cpu-time-us", keyAmounts(s.ByTime, int64(time.Microsecond)))
	add(o.Net, "by-net-bytes", keyAmounts(s.ByBytes, 1))
	r.W.ArrayHeader(1)
	r.Reply(&command.Reply{Kind: command.ReplyMap, Array: fields})
}

// keyAmounts returns a flat array of keys and their amounts for HOTKEYS GET. Each amount is divided by unit.
func keyAmounts(list []activity.KeyAmount, unit int64) command.Reply {
	reply := command.Reply{Kind: command.ReplyArray}
	for _, k := range list {
		reply.Array = append(reply.Array, command.BulkReply([]byte(k.Key)), command.IntReply(k.Amount/unit))
	}
	return reply
}

// selectedSlots returns the field selected-slots of HOTKEYS GET: the sorted slots, with consecutive ones joined into
// ranges. A range is [first, last], and a single slot is [slot]. If the profile has selected no slots, it lists all
// that are in scope: those that this node leads, or those of the whole cluster.
func (h HotKeys) selectedSlots(r *control.Request, slots []katakv.Slot) command.Reply {
	if len(slots) == 0 {
		for _, fragment := range activity.ShardRanges(r.Topology, 0, h.Scope == activity.Node) {
			for s := fragment.Slots.First; s <= fragment.Slots.Last; s++ {
				slots = append(slots, s)
			}
		}
	}
	var ranges []command.Reply
	for i, s := range slots {
		if i == 0 || s != slots[i-1]+1 {
			ranges = append(ranges, command.Reply{Kind: command.ReplyArray})
		}
		last := &ranges[len(ranges)-1]
		// The first slot of the range stays, and s becomes its last slot.
		last.Array = append(last.Array[:min(len(last.Array), 1)], command.IntReply(int64(s)))
	}
	return command.Reply{Kind: command.ReplyArray, Array: ranges}
}

// hotKeysParser parses the arguments of HOTKEYS START. It keeps only the first error, so its methods need not return
// after a failed check.
type hotKeysParser struct {
	topology *router.Topology
	scope    activity.Scope
	rest     [][]byte
	options  activity.ProfileOptions
	err      *katakv.Error
}

// require records an error if condition is false and none is recorded yet. It reports whether there is still no error.
func (p *hotKeysParser) require(condition bool, format string, args ...any) bool {
	if !condition && p.err == nil {
		p.err = katakv.Errorf(katakv.CodeInvalid, format, args...)
	}
	return p.err == nil
}

func (p *hotKeysParser) word() (word string) {
	if len(p.rest) > 0 {
		word, p.rest = strings.ToLower(string(p.rest[0])), p.rest[1:]
	}
	return word
}

// number consumes the next argument as an integer from least to most. Otherwise it records problem as the error. After
// any error it returns zero.
func (p *hotKeysParser) number(least, most int64, problem string) int64 {
	n, ok := syntax.ParseInt([]byte(p.word()))
	if !p.require(ok && least <= n && n <= most, "%s", problem) {
		return 0
	}
	return n
}

// metrics parses the mandatory clause METRICS count [CPU] [NET] of HOTKEYS START, which selects what keys are ranked
// by. An unknown metric is ignored if the other one is valid. p.require records the first error, in Redis's words, and
// parsing continues harmlessly after it.
func (p *hotKeysParser) metrics() {
	o := &p.options
	p.require(len(p.rest) >= 2 && p.word() == "metrics", "METRICS parameter is required")
	count := p.number(1, 2, "METRICS count must be > 0 and <= 2")
	p.require(int(count) <= len(p.rest), "METRICS count does not match number of metric types provided")
	for range count {
		switch p.word() {
		case "cpu":
			o.CPU = p.require(!o.CPU, "METRICS CPU defined more than once!")
		case "net":
			o.Net = p.require(!o.Net, "METRICS NET defined more than once!")
		}
	}
	p.require(o.CPU || o.Net, "METRICS no valid metrics passed. Supported: CPU|NET")
}

// option parses the next option of HOTKEYS START into p.options: COUNT (how many keys to report), DURATION, SAMPLE (the
// sampling ratio) or SLOTS. The first error is recorded in p.err.
func (p *hotKeysParser) option() {
	p.require(len(p.rest) >= 2, "syntax error")
	switch o := &p.options; p.word() {
	case "count":
		o.Count = int(p.number(1, maxHotKeys, "COUNT must be between 1 and 64"))
	case "duration":
		seconds := p.number(1, maxHotKeysSeconds, "DURATION must be between 1 and 1000000")
		o.Duration = time.Duration(seconds) * time.Second
	case "sample":
		o.Sample = p.number(1, math.MaxInt32, "SAMPLE ratio must be positive")
	case "slots":
		p.slots()
	default:
		p.require(false, "syntax error")
	}
}

// slots parses the option SLOTS count slot ... of HOTKEYS START, which restricts sampling to those slots. As in Redis
// Cluster, this node must lead each of them, and none may be repeated. The slots are stored sorted. The first error is
// recorded in p.err.
func (p *hotKeysParser) slots() {
	o, topology := &p.options, p.topology
	p.require(p.scope == activity.Node, "SLOTS parameter cannot be used in non-cluster mode")
	p.require(o.Slots == nil, "SLOTS parameter already specified")
	count := p.number(1, katakv.SlotCount, "SLOTS count must be between 1 and 16384")
	p.require(int(count) <= len(p.rest), "not enough slot numbers provided")
	for range count {
		s := katakv.Slot(p.number(0, katakv.SlotCount-1, "Invalid or out of range slot"))
		_, leader := topology.ShardAt(s)
		p.require(leader == topology.Self, "slot %d not handled by this node", s)
		o.Slots = append(o.Slots, s)
	}
	slices.Sort(o.Slots)
	p.require(len(slices.Compact(o.Slots)) == int(count), "duplicate slot number")
}
