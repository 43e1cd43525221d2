package costs_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
)

// The library bitmapist marks a user in a thousand new bitmaps at once.
func TestBitsAreLoggedAsSmallChanges(t *testing.T) {
	s := newShard(t)
	var sparse, dense []command.Operation
	for i := range 1095 {
		sparse = append(sparse, s.parse(fmt.Sprintf("setbit day:%d 2000000 1", i)))
	}
	if spent := s.measure(func() { s.commit(sparse...) }); spent.logged > 100*int64(len(sparse)) {
		t.Errorf("%d bits in new keys cost %+v", len(sparse), spent)
	}
	const bitmapBytes = 25 << 20
	s.write("set dense %s", strings.Repeat("x", bitmapBytes))
	for i := range 1000 {
		dense = append(dense, s.parse(fmt.Sprintf("setbit dense %d 1", i*(bitmapBytes/1000)*8)))
	}
	if spent := s.measure(func() { s.commit(dense...) }); spent.logged > 1100*int64(len(dense)) {
		t.Errorf("%d bits in a full bitmap cost %+v", len(dense), spent)
	}
	if got, want := s.try(words("bitcount dense")).Int, int64(4*bitmapBytes+len(dense)); got != want {
		t.Errorf("got %d bits, want %d", got, want)
	}
}

func TestRenewedTTLLogsNoValue(t *testing.T) {
	s, value := newShard(t), strings.Repeat("x", 30_000)
	s.write("set session %s ex 100", value)
	s.write("expire session 200")
	if spent := s.measure(func() { s.write("expire session 300") }); spent.logged > 200 {
		t.Errorf("EXPIRE costs %+v", spent)
	}
	if got := string(s.try(words("get session")).Bytes); got != value {
		t.Errorf("got %d other bytes", len(got))
	}
}

// Fields expire at 2,000 a second while a client writes, which otherwise makes the sweep rest.
func TestSweepKeepsUpWithExpiringFields(t *testing.T) {
	s, field := newShard(t), 0
	for range 1000 {
		s.now += 10
		var fields []string
		for range 20 {
			field++
			fields = append(fields, "f"+number(field), "1")
		}
		s.write("hsetex hash px 1000 fields 20 %s", strings.Join(fields, " "))
	}
	s.collect()
	var length int64
	if spent := s.measure(func() { length = s.try(words("hlen hash")).Int }); length != 2000 || spent.records > 200 {
		t.Errorf("got %d fields for %+v, want 2000", length, spent)
	}
}

// A write does not count the fields that the sweep has not deleted yet.
func TestWritesIgnoreExpiredFields(t *testing.T) {
	s := newShard(t)
	s.each(fill{"", "hsetex hash ex 1 fields 1 m# 1"}, newDataSet(largeSize).all)
	s.now += 1000
	if spent := s.measure(func() { s.write("hsetex hash ex 1 fields 1 new 1") }); spent.records > 1000 {
		t.Errorf("HSETEX and one batch of the sweep cost %+v", spent)
	}
}
