package layout

import (
	"bytes"
	"reflect"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

func metas() []Meta {
	return []Meta{
		{},
		{Replica: 1 << 60, Applied: 7, AppliedTerm: 3, Clock: -1, Slots: &slot.Range{First: 0, Last: 16383}},
		{Replica: 4, ConfState: &raftpb.ConfState{}},
		{Remembered: 1 << 40, SweepAt: 1 << 41, SweepSlot: 16384, Configured: 1 << 50, Level: byte(LevelEffects)},
		{History: History{From: 1 << 50, Total: 1 << 60, Since: 9}, Slots: &slot.Range{First: 5, Last: 5}, ConfState: &raftpb.ConfState{
			Voters: []uint64{3, 1 << 40, 1}, Learners: []uint64{9}, VotersOutgoing: []uint64{1, 2},
			LearnersNext: []uint64{2}, AutoLeave: new(true),
		}},
	}
}

func TestMetaRoundTrip(t *testing.T) {
	for i, m := range metas() {
		data := EncodeMeta(&m)
		got, err := DecodeMeta(data)
		if err != nil || !bytes.Equal(EncodeMeta(&got), data) {
			t.Fatalf("meta %d: got %+v, %v; want %+v", i, got, err, m)
		}
		if got.Replica != m.Replica || got.Clock != m.Clock || (got.Slots == nil) != (m.Slots == nil) ||
			got.History != m.History || (got.ConfState == nil) != (m.ConfState == nil) || got.ConfState.GetAutoLeave() != m.ConfState.GetAutoLeave() ||
			len(got.ConfState.GetVoters()) != len(m.ConfState.GetVoters()) {
			t.Fatalf("meta %d: got %+v; want %+v", i, got, m)
		}
		for n := range data {
			if _, err := DecodeMeta(data[:n]); err == nil {
				t.Fatalf("meta %d cut to %d of %d bytes: no error", i, n, len(data))
			}
		}
		if _, err := DecodeMeta(append(data, 0)); err == nil {
			t.Fatalf("meta %d with a byte too many: no error", i)
		}
	}
}

func TestRecordRefuses(t *testing.T) {
	short, long := StringRecord(77, []byte("payload")), LongRecord(78, 70, 100_000)
	for _, want := range []Record{short, long} {
		data := AppendRecord(nil, &want)
		if got, err := DecodeRecord(data); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, %v; want %+v", got, err, want)
		}
		for i, bad := range []byte{0x21, 0x80} { // another version, then a flag
			damaged := bytes.Clone(data)
			damaged[i] = bad
			if _, err := DecodeRecord(damaged); err == nil {
				t.Errorf("byte %d is %#x: no error", i, bad)
			}
		}
		if _, err := DecodeRecord(data[:RecordHeaderBytes-1]); err == nil {
			t.Error("a record without its header: no error")
		}
	}
	data := AppendRecord(nil, &long)
	tooLong := LongRecord(1, 1, katakv.MaxValueBytes+1)
	for name, bad := range map[string][]byte{
		"cut short": data[:len(data)-1], "a byte too many": append(data, 0), "too long": AppendRecord(nil, &tooLong),
	} {
		if _, err := DecodeRecord(bad); err == nil {
			t.Errorf("a long string's record, %s: no error", name)
		}
	}
}

func FuzzDecodeMeta(f *testing.F) {
	for _, m := range metas() {
		f.Add(EncodeMeta(&m))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := DecodeMeta(data)
		if err != nil {
			return
		}
		again, err := DecodeMeta(EncodeMeta(&m))
		if err != nil || !bytes.Equal(EncodeMeta(&again), EncodeMeta(&m)) {
			t.Fatalf("got %+v, %v; want %+v", again, err, m)
		}
	})
}
