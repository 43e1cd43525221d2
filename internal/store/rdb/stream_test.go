package rdb_test

import (
	"bytes"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/rdb"
)

// exampleStream has entries with the same and with different fields, and groups. Redis 7.2 is the first that keeps all.
func exampleStream() *rdb.Stream {
	fields := func(texts ...string) (fields [][]byte) {
		for _, text := range texts {
			fields = append(fields, []byte(text))
		}
		return fields
	}
	return &rdb.Stream{
		Entries: []rdb.Entry{
			{ID: rdb.ID{Ms: 5}, Fields: fields("name", "ann", "age", "40")},
			{ID: rdb.ID{Ms: 5, Seq: 1}, Fields: fields("name", strings.Repeat("b", 5000), "age", "-1")},
			{ID: rdb.ID{Ms: math.MaxUint64, Seq: 1}, Fields: fields("other", "")},
		},
		LastID: rdb.ID{Ms: math.MaxUint64, Seq: 7}, MaxDeletedID: rdb.ID{Ms: 4}, Added: 9,
		Groups: []rdb.Group{
			{Name: []byte("g"), LastID: rdb.ID{Ms: 5, Seq: 1}, Read: 3, Consumers: []rdb.Consumer{
				{Name: []byte("c"), SeenAt: 1700000000000, ActiveAt: 1600000000000, Pending: []rdb.Pending{
					{ID: rdb.ID{Ms: 4}, DeliveredAt: 1600000000000, Deliveries: 70}, {ID: rdb.ID{Ms: 5, Seq: 1}, DeliveredAt: 1600000000000, Deliveries: 1},
				}},
				{Name: []byte("d"), SeenAt: 1, ActiveAt: -1},
			}},
			{Name: []byte("unread"), Read: rdb.UnknownRead},
		},
	}
}

// A stream is written in the oldest form that keeps all of it, and comes back as it was.
func TestStreams(t *testing.T) {
	sameTimes := func(s *rdb.Stream) {
		for _, g := range s.Groups {
			for i := range g.Consumers {
				g.Consumers[i].ActiveAt = g.Consumers[i].SeenAt
			}
		}
	}
	for _, tt := range []struct {
		name          string
		change        func(s *rdb.Stream)
		form, version byte
	}{
		{"Redis 7.2", func(*rdb.Stream) {}, 21, 11},
		{"Redis 7.0", sameTimes, 19, 10},
		{"a group has read an unknown number", func(s *rdb.Stream) {
			sameTimes(s)
			s.Added, s.MaxDeletedID = 3, rdb.ID{}
		}, 19, 10},
		{"Redis 5.0", func(s *rdb.Stream) {
			sameTimes(s)
			s.Added, s.MaxDeletedID, s.Groups[0].Read, s.Groups[1].Read = 3, rdb.ID{}, rdb.UnknownRead, 0
		}, 15, 9},
		{"no entries", func(s *rdb.Stream) { s.Entries, s.Groups = nil, nil }, 19, 10},
		{"many entries", func(s *rdb.Stream) {
			s.Entries = nil
			for i := range 1000 {
				s.Entries = append(s.Entries, rdb.Entry{ID: rdb.ID{Ms: 6, Seq: uint64(i)}, Fields: [][]byte{[]byte("f"), bytes.Repeat([]byte("v"), i)}})
			}
		}, 21, 11},
	} {
		s := exampleStream()
		tt.change(s)
		payload := rdb.NewStream(s).Payload()
		if payload[0] != tt.form || payload[len(payload)-10] != tt.version {
			t.Errorf("%s: form %d of version %d, want %d of %d", tt.name, payload[0], payload[len(payload)-10], tt.form, tt.version)
		}
		if got, err := rdb.Parse(payload, maxBytes); err != nil || !reflect.DeepEqual(got.Stream, s) {
			t.Errorf("%s: %v, got %+v, want %+v", tt.name, err, got.Stream, s)
		}
	}
}

// Redis 8.6 adds what producers have sent, and 8.8 released entries.
func TestLaterStreams(t *testing.T) {
	s := exampleStream()
	s.Groups = s.Groups[1:]
	body := rdb.NewStream(s).Payload()
	body = body[1 : len(body)-10]
	const none, some = "\x40\x64\x40\x64\x00\x00\x00", "\x0a\x0a\x01\x01p\x01\x02id\x05\x00\x01\x00"
	idempotent, released, id := *s, *s, strings.Repeat("\x00", 15)+"\x01"
	idempotent.Idempotency = &rdb.Idempotency{Duration: 10, MaxSize: 10, Added: 1, Producers: []rdb.Producer{
		{Name: []byte("p"), Messages: []rdb.Message{{IID: []byte("id"), Entry: rdb.ID{Ms: 5}}}},
	}}
	released.Groups = []rdb.Group{s.Groups[0]}
	released.Groups[0].Released = []rdb.Pending{{ID: rdb.ID{Seq: 1}, Deliveries: 1}}
	for body, want := range map[string]*rdb.Stream{
		"\x1a" + string(body) + none:          s,
		"\x1a" + string(body) + some:          &idempotent,
		"\x1b" + string(body) + "\x00" + none: s,
		"\x1b" + strings.TrimSuffix(string(body), "\x00\x00") + "\x01" + id + strings.Repeat("\x00", 8) + "\x01\x00\x01" + id + none: &released,
	} {
		for _, payload := range [][]byte{rdb.Seal([]byte(body), 14), rdb.NewStream(want).Payload()} {
			if got, err := rdb.Parse(payload, maxBytes); err != nil || !reflect.DeepEqual(got.Stream, want) {
				t.Errorf("form %d: got %+v, %v, want %+v", payload[0], got.Stream, err, want)
			}
		}
	}
	if _, err := rdb.Parse(rdb.Seal([]byte("\x1a"+string(body)+"\x0a\x00\x00\x00\x00"), 14), maxBytes); err == nil {
		t.Error("a stream that keeps no ids of any producer is accepted")
	}
}

// No entry has the id 0-0. One that is pending is refused in a payload, and in a file only that one is lost.
func TestPendingWithoutID(t *testing.T) {
	s := exampleStream()
	pending := &s.Groups[0].Consumers[0].Pending
	*pending = append([]rdb.Pending{{Deliveries: 1}}, *pending...)
	payload := rdb.NewStream(s).Payload()
	const lost = "a stream with pending entries whose id is 0-0, which is not supported"
	if _, err := rdb.Parse(payload, maxBytes); err == nil || err.Error() != "ERR the payload holds "+lost {
		t.Errorf("a payload: got %v", err)
	}
	r, err := rdb.NewReader(bytes.NewReader(file("REDIS0011", "\x15\x01s"+string(payload[1:len(payload)-10]))), maxBytes)
	if err != nil {
		t.Fatal(err)
	}
	record, err := r.Next()
	if err != nil || !reflect.DeepEqual(record.Value.Stream, exampleStream()) {
		t.Errorf("a file: got %+v, %v", record, err)
	}
	if record, err = r.Next(); err != nil || !strings.Contains(record.Skipped, lost) {
		t.Errorf("a file: got %+v, %v, want what is lost", record, err)
	}
}

// FuzzParse decodes payloads that nobody has checked. What is a stream can be written again.
func FuzzParse(f *testing.F) {
	payload := rdb.NewStream(exampleStream()).Payload()
	f.Add(payload[:len(payload)-10])
	f.Add([]byte("\x09\x0c\x02\x01a\x01\x001\x01b\x01\x022..\xff"))
	f.Fuzz(func(t *testing.T, body []byte) {
		v, err := rdb.Parse(rdb.Seal(body, 11), maxBytes)
		if err != nil || v.Stream == nil {
			return
		}
		again, err := rdb.Parse(rdb.NewStream(v.Stream).Payload(), maxBytes)
		if err != nil || !reflect.DeepEqual(again.Stream, v.Stream) {
			t.Fatalf("%v: got %+v, want %+v", err, again.Stream, v.Stream)
		}
	})
}
