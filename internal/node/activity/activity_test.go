package activity

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/store/command"
)

var noon = time.Unix(1_800_000_000, 0)

// offer passes a command to a hub as a port does, and reports whether the hub wanted it.
func offer(h *Hub, now time.Time, dice *Dice, client string, op *command.Operation) bool {
	weight, wanted := h.Pick(now, dice)
	if wanted {
		h.Record(now, Client{Address: client}, Command{Args: op.Args, Operation: *op, Weight: weight})
	}
	return wanted
}

func coldReads() []command.Operation {
	ops := make([]command.Operation, 1<<16)
	for i := range ops {
		ops[i] = command.New("get", fmt.Append(nil, "key:", i))
	}
	return ops
}

func TestHotKeyStandsOutOfManyColdOnes(t *testing.T) {
	const rate, seconds = 200_000, 18
	h, dice, cold, hot, samples := New(Config{}), Dice(1), coldReads(), command.New("incr", []byte("hot")), 0
	for i := range rate * seconds {
		client, op := "others", &cold[i%len(cold)]
		if i%16 == 0 { // a period to which sampling at fixed intervals would be blind
			client, op = "culprit", &hot
		}
		if offer(h, noon.Add(time.Duration(i)*time.Second/rate), &dice, client, op) {
			samples++
		}
	}
	r := h.recorder.report(noon.Add(seconds * time.Second))
	top := r.Keys[0]
	if top.Key.Name != "hot" || top.Value.Client.Leader.Address != "culprit" || top.Value.Writes != top.Weight ||
		math.Abs(perSecond(top.Weight)/(rate/16)-1) > 0.25 || math.Abs(perSecond(r.Commands)/rate-1) > 0.1 {
		t.Errorf("got %+v of %v ops/s, want a sixteenth of %d", top, perSecond(r.Commands), rate)
	}
	if rows := len(h.recorder.history.current.keys.index); samples > 1500*seconds || rows > tableRows {
		t.Errorf("%d samples and %d rows exceed the bounds", samples, rows)
	}
	if r := h.recorder.report(noon.Add(seconds*time.Second + 2*ratePeriod)); r.Commands != 0 || len(r.Keys) != 0 {
		t.Errorf("after the window: got %+v, want nothing", r)
	}
}

func TestFeedIsBoundedAndExpires(t *testing.T) {
	h, id, dice := New(Config{}), feedID{2, 1}, Dice(1)
	op := command.New("set", []byte("k"), make([]byte, 1<<20))
	h.monitors.poll(noon, id)
	offer(h, noon, &dice, "c", &op)
	if page := h.monitors.poll(noon, id); len(page.Events) != 1 || !strings.HasSuffix(string(page.Events[0].Line), " more bytes)\"\r\n") {
		t.Fatalf("got %d events, want one with a shortened value", len(page.Events))
	}
	for range maxFeedBytes/maxLineBytes + 1 {
		offer(h, noon, &dice, "c", &op)
	}
	if page := h.monitors.poll(noon, id); !page.Overflowed || len(page.Events) > 0 {
		t.Errorf("got %d events and overflowed %v from a full feed", len(page.Events), page.Overflowed)
	}
	if offer(h, noon.Add(2*feedLease), &dice, "c", &op); h.listeners.Load() != 0 {
		t.Error("the feed of a monitor that has vanished is still open")
	}
}

func TestProfileEndsAfterItsDuration(t *testing.T) {
	h, dice, op := New(Config{}), Dice(1), command.New("get", []byte("k"))
	h.profiler.handle(noon, query{Kind: queryStartProfile, ID: 1, Options: ProfileOptions{Net: true, Duration: time.Second}})
	offer(h, noon, &dice, "c", &op)
	offer(h, noon.Add(time.Minute), &dice, "c", &op)
	got := h.profiler.handle(noon.Add(time.Hour), query{Kind: queryProfile}).Totals
	if got.Active || got.Elapsed != time.Second || got.All.Bytes != int64(RequestBytes(op.Args)) || h.listeners.Load() != 0 {
		t.Errorf("got %+v, want one command in one second", got)
	}
}

func TestPrintable(t *testing.T) {
	for name, want := range map[string]string{
		"user:é 日本": "user:é 日本", "\x1b[2J\r\n\x7f": `\x1b[2J\x0d\x0a\x7f`, `\x1b`: `\\x1b`,
		"\u009b\u202e\xff": `\xc2\x9b\xe2\x80\xae\xff`, strings.Repeat("k", 300): strings.Repeat("k", 256) + "...",
	} {
		if got := printable(name); got != want {
			t.Errorf("%q: got %s, want %s", name, got, want)
		}
	}
}

// BenchmarkSampling is the CPU time that sampling adds to a command, by the node's throughput. No key repeats, which is
// the worst case.
func BenchmarkSampling(b *testing.B) {
	ops := coldReads()
	for _, rate := range []int{100, 10_000, 100_000, 1_000_000} {
		b.Run(fmt.Sprint(rate, "PerSecond"), func(b *testing.B) {
			h, dice, now, left := New(Config{}), Dice(1), noon, rate
			for i := 0; b.Loop(); i++ {
				if left--; left == 0 {
					now, left = now.Add(time.Second), rate
				}
				offer(h, now, &dice, "127.0.0.1:50000", &ops[uint16(i)])
			}
		})
	}
}
