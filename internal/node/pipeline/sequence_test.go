package pipeline_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

var ranges = slot.Split(3)

func sharded() *router.Topology {
	m := &placement.Map{Shards: []placement.Shard{{ID: katakv.MetaShard}}}
	for i := range ranges {
		m.Shards = append(m.Shards, placement.Shard{ID: katakv.ShardID(i + 1), Slots: &ranges[i]})
	}
	return router.NewTopology(1, m, func(katakv.ShardID) katakv.NodeID { return 1 })
}

// parse returns the calls of commands that are separated by semicolons. The words A, B and C are keys of the first,
// second and third shard, and A2 is a key in another slot of the first.
func parse(t *testing.T, text string) (calls []router.Call) {
	t.Helper()
	keys := map[string]slot.Range{
		"A": {First: 0, Last: 99}, "A2": {First: 100, Last: 199}, "B": ranges[1], "C": ranges[2],
	}
	for line := range strings.SplitSeq(strings.TrimSuffix(text, ";"), ";") {
		var args [][]byte
		for _, word := range strings.Fields(line) {
			if slots, isKey := keys[word]; isKey {
				word = slots.Key(word)
			}
			args = append(args, []byte(word))
		}
		op, err := command.Parse(args)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		calls = append(calls, router.Call{Operation: op})
	}
	return calls
}

// fault changes the replies of a stage, which has a number from zero on.
type fault func(number int, stage *router.Batch)

// run executes a batch, in which every command succeeds unless spoil says otherwise. It describes the stages.
func run(topology *router.Topology, batch router.Batch, spoil fault) string {
	var stages []string
	sequence := pipeline.New(batch)
	for stage, more := sequence.Next(topology); more && len(stages) < 50; stage, more = sequence.Next(topology) {
		kind := "parallel"
		switch {
		case stage.Atomic != nil:
			kind = "joined"
		case stage.Serial:
			kind = "serial"
		case stage.Dated:
			kind = "reads"
		}
		for i := range stage.Calls {
			call := &stage.Calls[i]
			call.Reply = command.OKReply()
			if shard, _ := topology.ShardAt(call.Operation.Slot()); topology.InOneShard(&call.Operation) {
				call.Served = katakv.Served{Shard: shard.ID, Index: 1}
			} else {
				call.ServedByShard = []katakv.Served{{Shard: shard.ID, Index: 1}}
			}
		}
		if spoil != nil {
			spoil(len(stages), &stage)
		}
		stages = append(stages, fmt.Sprint(kind, " ", len(stage.Calls)))
	}
	return strings.Join(stages, ", ")
}

func TestStages(t *testing.T) {
	sets, gets := strings.Repeat("set A 1; set B 1;", 5), strings.Repeat("get A; get B;", 5)
	for _, tt := range []struct {
		order      router.Order
		text, want string
	}{
		{router.OrderStrict, "hset A f v; lpush B 1", "parallel 1, parallel 1"},
		{router.OrderStrict, "set A 1; get A2; incr A; set B 1", "serial 3, parallel 1"},
		{router.OrderStrict, "set A 1; set B 1; set C 1; set A 1", "joined 4"},
		{router.OrderStrict, "del A B; set C 1; del A B; set C 1", "joined 4"},
		{router.OrderStrict, "mset A 1 A2 1; rename A A2; get A", "serial 3"},
		{router.OrderStrict, "eval x 2 A B; eval x 2 A B", "joined 2"},
		{router.OrderStrict, "eval x 1 A; eval y 1 A", "serial 2"},
		{router.OrderStrict, strings.Repeat("eval x 1 A; eval x 1 B;", 4), "joined 8"},
		{router.OrderStrict, gets, "reads 10"},
		{router.OrderStrict, "del A B; incr C;" + gets, "joined 2, reads 10"},
		{router.OrderStrict, sets, "joined 10"},
		{router.OrderStrict, sets + "lpush C 1", "joined 11"},
		{router.OrderStrict, strings.Repeat(sets+"incr C;", 3), "joined 33"},
		{router.OrderStrict, "kata each del A B; kata each del A B", "parallel 1, parallel 1"},
		{router.OrderStrict, "kata once x incr A; kata once y incr A2; kata once z incr B", "serial 2, parallel 1"},
		{router.OrderStrict, "kata once x del A A2; del A B", "joined 1, joined 1"},
		{router.OrderPerShard, "set A 1; lpush B 1; get C; del A B; set C 1", "parallel 3, joined 2"},
		{router.Unordered, "del A B; mget A B; get C; set A 1", "parallel 3, parallel 1"},
	} {
		got := run(sharded(), router.Batch{Order: tt.order, Calls: parse(t, tt.text)}, nil)
		if got != tt.want {
			t.Errorf("order %d, %s: got %s, want %s", tt.order, tt.text, got, tt.want)
		}
	}
}

func failing(number, call int, err *katakv.Error) fault {
	return func(n int, stage *router.Batch) {
		if n == number {
			stage.Calls[call].Reply = command.ErrorReply(err)
		}
	}
}

// tearing marks a call as torn in the first stages that lock nothing.
func tearing(stages, call int) fault {
	return func(n int, stage *router.Batch) {
		stage.Calls[min(call, len(stage.Calls)-1)].Torn = n < stages && stage.Atomic == nil
	}
}

func TestRepetitionsAndFailures(t *testing.T) {
	unknown, down := katakv.Errorf(katakv.CodeUnknown, "x"), katakv.Errorf(katakv.CodeClusterDown, "x")
	full, wrongType := katakv.Errorf(katakv.CodeFull, "x"), katakv.Errorf(katakv.CodeWrongType, "x")
	for _, tt := range []struct {
		name, text string
		spoil      fault
		// want describes the stages, and errors the replies: - is none, and s is [pipeline.ErrSkipped].
		want, errors string
	}{
		{"unknown write", "set A 1; get B; set C 1; get B", failing(0, 0, unknown), "parallel 1, parallel 1", "uss-"},
		{"lost reply", "lpop A; set B 1", failing(0, 0, new(*command.ErrLostReply)), "parallel 1, parallel 1", "u-"},
		{"lost result", "eval x 1 A; set B 1", failing(0, 0, command.ErrLostResult), "parallel 1, parallel 1", "u-"},
		{"full disk", "set A 1; set B 1", failing(0, 0, katakv.Errorf(katakv.CodeReadOnly, "x")), "parallel 1", "rs"},
		{"failed read", "get A; set B 1", failing(0, 0, down), "parallel 1, parallel 1", "c-"},
		{"error of Redis", "incr A; set B 1", failing(0, 0, wrongType), "parallel 1, parallel 1", "w-"},
		{"unavailable shard", "del A B; set C 1; kata once x incr A", func(_ int, stage *router.Batch) {
			stage.Refuse(down)
		}, "joined 2", "ccs"},
		{"full database", "del A B; del A B; set C 1; del A B", func(_ int, stage *router.Batch) {
			for i := range stage.Calls {
				if stage.Calls[i].Operation.DenyOOM() {
					stage.Refuse(full)
				}
			}
		}, "joined 4, joined 2, joined 2, parallel 1, joined 1", "--f-"},
		{"split", "set A 1; set A2 1; set A 2", func(n int, stage *router.Batch) {
			for i := 1; n == 0 && i < len(stage.Calls); i++ {
				stage.Calls[i].Postpone()
			}
		}, "serial 3, serial 2", "---"},
		{"undeclared keys", "set A 1; eval x 1 A; get A", failing(0, 1, command.ErrLacksSlots), "serial 3, joined 2", "---"},
		{"new last value", "get A; get B", tearing(1, 1), "reads 2", "--"},
		{"new value", "get B; get A; get A2; get B; get C", tearing(1, 1), "reads 5, reads 2", "-----"},
		{"torn MGET", "get C; mget A B; get C", tearing(1, 1), "reads 3, reads 2", "---"},
		{"hot MGET", "mget A B", tearing(9, 0), "parallel 1, parallel 1, parallel 1, joined 1", "-"},
		{"hot GETs", strings.Repeat("get A; get B;", 4), tearing(9, 0), "reads 8, reads 7, reads 6, joined 5", "--------"},
		{"large replies", "get A; set B 1; set C 1", func(_ int, stage *router.Batch) {
			stage.Calls[0].Reply = command.BulkReply(make([]byte, katakv.MaxReplyBytes))
		}, "parallel 1", "-nn"},
	} {
		batch := router.Batch{Order: router.OrderStrict, Calls: parse(t, tt.text)}
		got, errors := run(sharded(), batch, tt.spoil), ""
		for i := range batch.Calls {
			switch err := batch.Calls[i].Reply.Err; err {
			case nil:
				errors += "-"
			case pipeline.ErrSkipped:
				errors += "s"
			default:
				errors += err.Code.String()[:1]
			}
		}
		if got != tt.want || errors != tt.errors {
			t.Errorf("%s: got %s with errors %s, want %s with %s", tt.name, got, errors, tt.want, tt.errors)
		}
	}
}

// A client whose MGETs keep failing validation soon locks at once, and stops doing so when the keys calm down.
func TestLocksAtOnceUnderContention(t *testing.T) {
	var memory router.TornReads
	count := func(spoil fault, want string) (n int) {
		for range 100 {
			batch := router.Batch{Order: router.OrderStrict, Calls: parse(t, "mget A B"), TornReads: &memory}
			if run(sharded(), batch, spoil) == want {
				n++
			}
		}
		return n
	}
	if hot, calm := count(tearing(9, 0), "joined 1"), count(nil, "parallel 1"); hot < 90 || calm < 68 {
		t.Errorf("of 100 reads, %d locked hot keys at once, and %d did not lock calm keys", hot, calm)
	}
}

func TestTransactionsShareStages(t *testing.T) {
	refuseFirst := func(n int, stage *router.Batch) {
		if n == 0 {
			stage.Refuse(katakv.Errorf(katakv.CodeFull, "x"))
		}
	}
	for _, tt := range []struct {
		text, want string // | separates transactions of two commands
		spoil      fault
	}{
		{"incr A; incr A | incr A2; get A2", "serial 2", nil},
		{"incr A; incr B | incr C; get C | incr A; get B", "joined 6", nil},
		{strings.Repeat("incr A; incr A | incr B; incr B |", 4) + "incr C; incr C", "joined 18", nil},
		{"incr A; incr B | incr A; incr C", "joined 4, joined 2, joined 2", refuseFirst},
	} {
		batch := router.Batch{Order: router.OrderStrict}
		for text := range strings.SplitSeq(tt.text, "|") {
			commands := parse(t, text)
			call, ok := pipeline.MultiCall([]command.Operation{commands[0].Operation, commands[1].Operation})
			if batch.Calls = append(batch.Calls, call); !ok {
				t.Fatalf("%s cannot share a stage", text)
			}
		}
		if got := run(sharded(), batch, tt.spoil); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.text, got, tt.want)
		}
		for _, call := range batch.Calls {
			if strings.HasPrefix(tt.want, "joined") && len(call.Reply.Array) != 2 {
				t.Errorf("%s: got the reply %+v", tt.text, call.Reply)
			}
		}
	}
}

// standalone returns the topology of one node with one shard.
func standalone() *router.Topology {
	m := &placement.Map{
		FeatureLevel: katakv.MaxFeatureLevel, Nodes: []placement.Node{{ID: 1}},
		Shards: []placement.Shard{{ID: katakv.MetaShard}, {ID: 1, Slots: new(slot.All)}},
	}
	return router.NewTopology(1, m, func(katakv.ShardID) katakv.NodeID { return 1 })
}

// TestTransactionMeetsASplit has a watched key that has left the shard since the transaction was packed.
func TestTransactionMeetsASplit(t *testing.T) {
	commands := parse(t, "incr A; incr A2")
	op, _ := (&txn.Transaction{
		Watched: []txn.Watched{{Key: []byte("w")}}, Commands: []command.Operation{commands[0].Operation, commands[1].Operation},
	}).Operation()
	for changed, replies := range map[bool]int{false: 2, true: 0} {
		calls := []router.Call{{Operation: op, Multi: router.MultiInSeveralSlots}}
		batch := router.Batch{Mode: router.Forward, Order: router.OrderStrict, Calls: calls}
		got := run(standalone(), batch, func(_ int, stage *router.Batch) {
			if stage.Atomic != nil {
				stage.Atomic.Changed = changed && len(stage.Atomic.Watched) == 1
			} else if stage.Calls[0].Operation.AnySlot {
				stage.Calls[0].Reply = command.ErrorReply(command.ErrLacksSlots)
			}
		})
		if reply := calls[0].Reply; got != "parallel 1, joined 2" || reply.Err != nil || len(reply.Array) != replies {
			t.Errorf("changed %t: got the stages %q and %v", changed, got, reply)
		}
	}
}
