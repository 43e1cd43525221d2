package transport

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
)

func forwardScripts(numbers ...int) *wire.Forward {
	m := &wire.Forward{Operations: []command.Operation{command.New("get", []byte("k"))}}
	for _, n := range numbers {
		source := fmt.Sprintf("return %d --%s", n, strings.Repeat("x", 2000))
		m.Operations = append(m.Operations, command.New([]string{"eval", "eval_ro"}[n%2], []byte(source), []byte("0")))
	}
	return m
}

// drain empties a queue, and returns its frames.
func drain(q *queue) (data []byte) {
	batch := q.take()
	_ = batch.Write(func(part []byte) error {
		data = append(data, part...)
		return nil
	})
	q.written(batch)
	return data
}

// TestScriptsArrive forwards more scripts than the table holds, while messages are refused and connections break.
func TestScriptsArrive(t *testing.T) {
	random, q, conn := rand.New(rand.NewPCG(1, 2)), newQueue(10_000, 0, 10), &bytes.Buffer{}
	frames := newFrameReader(conn, wire.MaxPayloadBytes, readBufferBytes)
	for range 1000 {
		if random.IntN(200) == 0 {
			_ = q.enqueue(forwardScripts(random.IntN(200)))
			q.down()
			q.up(nil, "")
			frames = newFrameReader(conn, wire.MaxPayloadBytes, readBufferBytes)
		}
		numbers := []int{random.IntN(200), random.IntN(3), random.IntN(200)}
		m := forwardScripts(numbers...)
		if err := q.enqueue(m); err != nil {
			t.Fatal(err)
		}
		if random.IntN(200) == 0 && !errors.Is(q.enqueue(forwardScripts(0, 201, 202, 203, 204, 205, 206)), errFull) {
			t.Fatal("the queue took more than its capacity")
		}
		conn.Write(drain(&q))
		got, _, err := frames.next()
		if want := forwardScripts(numbers...); err != nil || !reflect.DeepEqual(m, want) ||
			!reflect.DeepEqual(got.(*wire.Forward).Operations, want.Operations) {
			t.Fatalf("scripts %v: got other operations, or %v", numbers, err)
		}
	}
}

func TestScriptIsSentOnce(t *testing.T) {
	q, m := newQueue(1<<20, 0, 100), forwardScripts(1)
	for range 10 {
		if err := q.enqueue(m); err != nil {
			t.Fatal(err)
		}
	}
	if got := bytes.Count(drain(&q), []byte("return 1")); got != 1 {
		t.Errorf("the source was sent %d times, want once", got)
	}
}

func TestUnknownScriptEntryIsMalformed(t *testing.T) {
	var table wire.ScriptTable
	table.Compress(forwardScripts(1))
	data := frame(t, table.Compress(forwardScripts(1)))
	_, _, err := newFrameReader(bytes.NewReader(data), wire.MaxPayloadBytes, readBufferBytes).next()
	if !errors.Is(err, wire.ErrMalformed) {
		t.Errorf("got %v, want %v", err, wire.ErrMalformed)
	}
}

// TestInvalidForwardFailsAlone checks that the next forward arrives, with a script that only the invalid one has carried.
func TestInvalidForwardFailsAlone(t *testing.T) {
	for name, spoil := range map[string]func(ops []command.Operation){
		"unknown command": func(ops []command.Operation) { ops[0].Args[0] = []byte("future") },
		"id on a read":    func(ops []command.Operation) { ops[0].Idempotent = &command.Idempotent{ID: []byte("id")} },
		"long key":        func(ops []command.Operation) { ops[0].Args[1] = make([]byte, 1<<20) },
		"invalid script":  func(ops []command.Operation) { ops[1].Args[2] = []byte("9") },
	} {
		var table wire.ScriptTable
		bad, good := forwardScripts(1), forwardScripts(1)
		spoil(bad.Operations)
		data := append(frame(t, table.Compress(bad)), frame(t, table.Compress(good))...)
		frames := newFrameReader(bytes.NewReader(data), wire.MaxPayloadBytes, readBufferBytes)
		if m, _, err := frames.next(); err != nil || m.(*wire.Forward).Invalid == nil {
			t.Fatalf("%s: got %v, want a forward that is marked as invalid", name, err)
		}
		if m, _, err := frames.next(); err != nil || !reflect.DeepEqual(m, good) {
			t.Errorf("%s: the next forward differs, or fails with %v", name, err)
		}
	}
}

// TestScriptTableIsBoundedInBytes forwards 128 scripts of 100 KB twice. Only those that fit into 2 MiB are left out
// the second time.
func TestScriptTableIsBoundedInBytes(t *testing.T) {
	var sender, receiver wire.ScriptTable
	forward := func(n, size int) (omitted bool) {
		source := fmt.Appendf(nil, "return %*d", size, n)
		m := sender.Compress(&wire.Forward{Operations: []command.Operation{command.New("eval", source, []byte("0"))}})
		omitted = len(m.Operations[0].Args[1]) == 0
		err := receiver.Expand(m)
		if err != nil || !bytes.Equal(m.Operations[0].Args[1], source) {
			t.Fatalf("script %d: got another source, or %v", n, err)
		}
		return omitted
	}
	for n := range 128 {
		forward(n, 100_000)
	}
	kept := 0
	for n := 127; n >= 0 && forward(n, 100_000); n-- {
		kept++
	}
	if want := 2 << 20 / 100_000; kept != want {
		t.Errorf("the table has kept %d scripts, want %d", kept, want)
	}
	forward(0, 128_000) // it fits in place of any other
	for n := range 3 * 128 {
		forward(n, 16_000) // now the table is full of smaller scripts
	}
	forward(1, 128_000)
	if forward(1, 128_000) {
		t.Error("a script was stored beyond the limit")
	}
}
