package bench_test

import (
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/testbed/resptest"
)

// fakeCluster is a cluster of nodes in this process that keep one map. A node owns the slots below its bound.
type fakeCluster struct {
	t *testing.T

	mu       sync.Mutex
	addrs    []string
	bounds   []int // node i owns slots up to bounds[i], exclusive
	shown    []int // what CLUSTER SLOTS says instead, if not nil
	data     map[string]string
	sets     int
	waits    int
	replicas int64                       // what WAIT answers
	refuse   func(command string) string // an error to answer, or ""
	hangUp   func(command string) bool   // whether to close the connection instead of an answer
}

func startCluster(t *testing.T, bounds ...int) *fakeCluster {
	t.Helper()
	c := &fakeCluster{t: t, bounds: bounds, data: map[string]string{}}
	for i := range bounds {
		listener := resptest.Serve(t, func() resptest.Answer {
			return func(w *resp.Writer, args [][]byte) bool { return c.answer(w, i, args) }
		})
		c.addrs = append(c.addrs, listener.Addr().String())
	}
	return c
}

// answer executes one command; it returns false to hang up.
func (c *fakeCluster) answer(w *resp.Writer, node int, args [][]byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := string(args[0])
	if c.hangUp != nil && c.hangUp(name) {
		return false
	}
	if c.refuse != nil {
		if text := c.refuse(name); text != "" {
			w.Error(text)
			return true
		}
	}
	switch name {
	case "CLUSTER":
		c.writeSlots(w)
	case "WAIT":
		c.waits++
		w.Int(c.replicas)
	case "GET", "SET":
		if owner := c.owner(slot.Of(args[1])); owner != node {
			w.Error("MOVED " + strconv.Itoa(int(slot.Of(args[1]))) + " " + c.addrs[owner])
			return true
		}
		if name == "SET" {
			c.sets++
			c.data[string(args[1])] = string(args[2])
			w.SimpleString("OK")
			return true
		}
		if value, ok := c.data[string(args[1])]; ok {
			w.BulkString(value)
			return true
		}
		w.Null()
	default:
		w.Error("ERR unknown command")
	}
	return true
}

func (c *fakeCluster) owner(s katakv.Slot) int {
	for i, bound := range c.bounds {
		if int(s) < bound {
			return i
		}
	}
	c.t.Errorf("nobody owns slot %d", s)
	return 0
}

func (c *fakeCluster) writeSlots(w *resp.Writer) {
	bounds := c.bounds
	if c.shown != nil {
		bounds = c.shown
	}
	w.ArrayHeader(len(bounds))
	first := 0
	for i, bound := range bounds {
		host, port, _ := net.SplitHostPort(c.addrs[i])
		number, _ := strconv.Atoi(port)
		w.ArrayHeader(3)
		w.Int(int64(first))
		w.Int(int64(bound - 1))
		w.ArrayHeader(2)
		w.BulkString(host)
		w.Int(int64(number))
		first = bound
	}
}
