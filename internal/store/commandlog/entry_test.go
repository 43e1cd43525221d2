package commandlog_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/commandlog"
	"github.com/katakv/katakv/internal/store/engine"
)

func applyAlone(data []byte) (commandlog.SystemOperations, error) {
	e, all := engine.NewMemory(), slot.All
	return commandlog.Apply(e, e.NewBatch(), &commandlog.Shard{Slots: &all}, 1, data)
}

func TestMalformedEntries(t *testing.T) {
	const (
		set   = "\x20\x00\x00\x01\x01\x01k\x01v"
		get   = "\x01\x00\x00\x01\x00\x01k"
		split = "\x41\x00\x00\x00\x01\x01s"
	)
	for _, c := range []struct{ name, data, want string }{
		{"a blind write", "\x01\x00\x01" + set, ""},
		{"a write with a request id", "\x02\x01\x00\x01\x80\x05\x02id" + set, ""},
		{"a split", "\x02\x01\x00\x01" + split, ""},
		{"no payload", "", ""},
		{"short", "\x02\x00", "truncated header in 2 bytes"},
		{"a newer version", "\x03\x00\x00\x01" + set, "version 3"},
		{"unknown flags", "\x02\x02\x00\x01" + set, "flags 0x2"},
		{"a stamp beyond any date", "\x02\x00\xff\xff\xff\xff\xff\xff\xff\xff\x7f\x01" + set, "stamp"},
		{"more operations than bytes", "\x02\x00\x00\x7f" + set, "count of 127"},
		{"bytes behind the last", "\x02\x00\x00\x01" + set + "x", "1 extra bytes"},
		{"a read that was not announced", "\x02\x00\x00\x01" + get, "reads in an entry"},
		{"an unknown kind", "\x02\x01\x00\x01\x7f\x00\x00\x00\x00", "unknown kind 127"},
		{"two keys for SET", "\x02\x00\x00\x01\x20\x00\x00\x02\x01\x01k\x01l\x01v", "2 keys"},
		{"exclusive flags", "\x02\x01\x00\x01\x20\x03\x00\x01\x01\x01k\x01v", "exclude"},
		{"an unknown flag", "\x02\x01\x00\x01\x20\x08\x00\x01\x01\x01k\x01v", "flags 0x8"},
		{"no revision", "\x02\x01\x00\x01\x26\x08\x00\x01\x01\x01k\x01v", "revision 0"},
		{"a slot that does not exist", "\x02\x01\x00\x01\x05\x00\x01\x00\x00", "slot -1"},
		{"a shard that does not exist", "\x02\x01\x00\x01\x42\x00\x01\x00\x00", "shard -1"},
		{"a read with a request id", "\x02\x01\x00\x01\x80\x05\x02id" + get, "request id"},
		{"an empty request id", "\x02\x01\x00\x01\x80\x05\x00" + set, "request id"},
		{"remembered for months", "\x02\x01\x00\x01\x80\xff\xff\xff\xff\x0f\x02id" + set, "retention"},
		{"a key longer than the entry", "\x02\x00\x00\x01\x20\x00\x00\x01\x01\x09k\x01v", "keys"},
		{"a split among others", "\x02\x01\x00\x02" + split + set, "split among 2"},
	} {
		_, err := applyAlone([]byte(c.data))
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}

func TestEntriesCutShort(t *testing.T) {
	for _, h := range readHistories(t) {
		for _, s := range h.Steps[:20] {
			for n := 1; n < min(len(s.Entry), 500); n++ {
				if _, err := applyAlone(s.Entry[:n]); err == nil {
					t.Fatalf("%s: %d bytes of %x are taken for an entry", h.Name, n, s.Entry)
				}
			}
		}
	}
}

// FuzzApply takes any bytes for an entry, on a replica that has applied some.
func FuzzApply(f *testing.F) {
	histories := readHistories(f)
	for _, h := range histories {
		for _, s := range h.Steps[60%len(h.Steps):][:4] {
			f.Add(s.Entry)
		}
	}
	h := histories[0]
	e, before := engine.NewMemory(), h.Before
	b := e.NewBatch()
	next := h.First
	for _, s := range h.Steps[:60] {
		if _, err := commandlog.Apply(e, b, &before, next, s.Entry); err != nil {
			f.Fatal(err)
		}
		if err := e.Commit(b); err != nil {
			f.Fatal(err)
		}
		next++
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		after := before
		orders, err := commandlog.Apply(e, e.NewBatch(), &after, next, data)
		switch {
		case err != nil:
		case len(data) > 0 && !commandlog.HoldsCommands(data):
			t.Errorf("applied %x, which no release wrote", data)
		case commandlog.IsSplit(data) && orders.Split == nil:
			t.Errorf("a split without an order: %x", data)
		case after.Clock < before.Clock || after.Remembered < 0 || after.Slots != before.Slots:
			t.Errorf("%+v became %+v", before, after)
		}
	})
}

// A record that no release wrote stops the entry: it cannot be judged.
func TestUnknownRecords(t *testing.T) {
	s := slot.Of([]byte("k"))
	for _, c := range []struct{ key, value, entry, want string }{
		{"kk", "\x20" + strings.Repeat("\x00", 17), "\x02\x01\x00\x01\x22\x00\x00\x01\x00\x01k", `read key "k"`},
		{"did", "\x02" + strings.Repeat("\x00", 40), "\x02\x01\x00\x01\x80\x05\x02id\x20\x00\x00\x01\x01\x01k\x01v", "read request"},
	} {
		e, all := engine.NewMemory(), slot.All
		b := e.NewBatch()
		b.Set([]byte(c.key[:1]+string([]byte{byte(s >> 8), byte(s)})+c.key[1:]), []byte(c.value))
		if err := e.Commit(b); err != nil {
			t.Fatal(err)
		}
		_, err := commandlog.Apply(e, b, &commandlog.Shard{Slots: &all}, katakv.Index(1), []byte(c.entry))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
