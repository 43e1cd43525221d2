package chaos

import (
	"fmt"
	"maps"
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/resptest"
)

// fake is a store of one process that answers the commands of the workload, right or wrong.
type fake struct {
	listener net.Listener

	mu struct {
		sync.Mutex
		data    map[string]string
		writes  int
		conns   int
		sick    sickness
		twice   bool              // the next INCR or APPEND takes effect twice
		old     map[string]string // what was there when it fell ill
		oldAt   int               // and after how many writes
		replies map[string][]byte // answers by request id
		leader  string            // whom it sends everybody to, if not empty
	}
}

// sickness is what a fake does wrong.
type sickness int

const (
	sound           sickness = iota
	losesWrites              // it acknowledges some writes and forgets them
	staleReads               // half of its connections read what was there when it fell ill
	writesTwice              // INCR and APPEND take effect twice now and then
	deaf                     // it answers with an internal failure now and then
	leavesDoubt              // it says of some requests only when they are repeated that they took effect
	forgetsIDs               // it executes a request again that it has answered
	staleSessions            // at level session it reads what was there when it fell ill
	denialOfAge              // at level bounded likewise, and calls that young
	falseIndexes             // at level eventual likewise, and says that it is the newest state
	eventuallyNever          // at level eventual likewise, for ever
)

// everyNth is how often a sick fake does what it does wrong.
const everyNth = 97

func startFake(t *testing.T) *fake {
	t.Helper()
	f := &fake{}
	f.mu.data, f.mu.replies = map[string]string{}, map[string][]byte{}
	f.listener = resptest.Serve(t, func() resptest.Answer {
		c := f.connect()
		return func(w *resp.Writer, args [][]byte) bool {
			f.answer(w, c, args)
			return true
		}
	})
	return f
}

func (f *fake) addresses() placement.Addresses {
	addr := f.listener.Addr().String()
	return placement.Addresses{Plain: addr, Cluster: addr}
}

// fallIll changes what the fake does from now on.
func (f *fake) fallIll(s sickness) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.sick, f.mu.old, f.mu.oldAt = s, maps.Clone(f.mu.data), f.mu.writes
}

// deferTo sends everybody to another fake from now on.
func (f *fake) deferTo(leader *fake) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.leader = leader.addresses().Cluster
}

func (f *fake) connect() *fakeConn {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.conns++
	return &fakeConn{number: f.mu.conns}
}

// answer executes one command.
func (f *fake) answer(w *resp.Writer, c *fakeConn, args [][]byte) {
	text := make([]string, len(args))
	for i, arg := range args {
		text[i] = string(arg)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.leader != "" {
		w.Error(fmt.Sprintf("MOVED %d %s", slot.Of(args[1]), f.mu.leader))
		return
	}
	if text[0] == "KATA" {
		f.kata(w, c, text[1:])
		return
	}
	f.execute(w, c, text)
}

// execute executes a command on keys, as well as the fake can.
func (f *fake) execute(w *resp.Writer, c *fakeConn, text []string) {
	data := f.mu.data
	switch text[0] {
	case "GET", "MGET", "EXISTS", "STRLEN":
		if f.mu.sick == staleReads && c.number%2 == 0 {
			data = f.mu.old
		}
		if c.answeredBy(f); c.last.old {
			data = f.mu.old
		}
	default:
		if f.mu.writes++; f.mu.writes%everyNth == 0 {
			switch f.mu.sick {
			case losesWrites:
				data = maps.Clone(data)
			case writesTwice:
				f.mu.twice = true
			case deaf:
				w.Error("ERR something broke inside")
				return
			}
		}
		if f.mu.twice && (text[0] == "INCR" || text[0] == "APPEND") {
			f.mu.twice = false
			execute(resp.NewWriter(nil, 2), data, text)
		}
		c.last = fakeServed{index: f.mu.writes, level: "strong"}
	}
	execute(w, data, text)
}

func bulkOrNull(w *resp.Writer, data map[string]string, key string) {
	if value, ok := data[key]; ok {
		w.BulkString(value)
		return
	}
	w.Null()
}

// execute is the sound store.
func execute(w *resp.Writer, data map[string]string, args []string) {
	switch name, keys := args[0], args[1:]; name {
	case "GET":
		bulkOrNull(w, data, keys[0])
	case "MGET":
		w.ArrayHeader(len(keys))
		for _, key := range keys {
			bulkOrNull(w, data, key)
		}
	case "STRLEN":
		w.Int(int64(len(data[keys[0]])))
	case "EXISTS", "DEL":
		count := int64(0)
		for _, key := range keys {
			if _, ok := data[key]; ok {
				count++
			}
			if name == "DEL" {
				delete(data, key)
			}
		}
		w.Int(count)
	case "MSET":
		for i := 0; i < len(keys); i += 2 {
			data[keys[i]] = keys[i+1]
		}
		w.SimpleString("OK")
	case "INCR", "INCRBY":
		delta := int64(1)
		if name == "INCRBY" {
			delta, _ = strconv.ParseInt(args[2], 10, 64)
		}
		number, _ := strconv.ParseInt(data[keys[0]], 10, 64)
		data[keys[0]] = strconv.FormatInt(number+delta, 10)
		w.Int(number + delta)
	case "APPEND":
		data[keys[0]] += args[2]
		w.Int(int64(len(data[keys[0]])))
	default:
		executeSet(w, data, args)
	}
}

func executeSet(w *resp.Writer, data map[string]string, args []string) {
	old, present := data[args[1]]
	option := ""
	if len(args) > 3 {
		option = args[3]
	}
	refused := (option == "NX" || args[0] == "SETNX") && present || option == "XX" && !present
	if !refused {
		data[args[1]] = args[2]
	}
	switch {
	case args[0] == "SETNX" && refused:
		w.Int(0)
	case args[0] == "SETNX":
		w.Int(1)
	case option == "GET" && present:
		w.BulkString(old)
	case option == "GET" || refused:
		w.Null()
	default:
		w.SimpleString("OK")
	}
}
