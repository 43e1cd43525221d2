package archiver_test

import (
	"context"
	"fmt"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
	"github.com/katakv/katakv/internal/store/kv/history"
)

// gaplessStore fails the test if a deletion opens a gap, however briefly: the node may crash right then.
type gaplessStore struct {
	*archivetest.Memory
	leader  *leader
	deleted int
}

func (s *gaplessStore) Delete(ctx context.Context, name string) error {
	var first, last katakv.Index
	if _, err := fmt.Sscanf(path.Base(name), "%d-%d", &first, &last); err != nil {
		return err
	}
	timelines, err := history.ReadTimelines(s.leader.engine, shard, last)
	if err != nil {
		return err
	}
	if err := s.Memory.Delete(ctx, name); err != nil {
		return err
	}
	s.deleted++
	if _, err := archive.New(s.Memory, 1, nil).Along(shard, timelines).Chain(ctx, shard, first, last); err != nil {
		s.leader.t.Errorf("after deleting %s: %v", name, err)
	}
	return nil
}

// writeEachSecond writes a highly compressible value once a second.
func (l *leader) writeEachSecond(seconds, valueBytes int) {
	for i := range seconds {
		l.write(fmt.Sprint("key", i%4), fmt.Sprint(i, strings.Repeat("v", valueBytes)))
		time.Sleep(time.Second) // virtual time
	}
}

// TestCompactionLeavesNoGap covers the cases in which a merged object ends before the small objects do.
func TestCompactionLeavesNoGap(t *testing.T) {
	warm(t)
	for _, test := range []struct {
		name string
		feed bool
		run  func(l *leader, failOver func())
	}{
		{"the changes exceed one object", false, func(l *leader, _ func()) { l.writeEachSecond(130, 100<<10) }},
		{"the merged object ends inside a small one", false, func(l *leader, _ func()) {
			for range 130 {
				l.write("large", strings.Repeat("v", 100<<10))
				l.writeEachSecond(1, 1)
			}
		}},
		{"the first small object is full", false, func(l *leader, _ func()) {
			l.writeEachSecond(1, 1)
			l.elect(2)
			for range 50 {
				l.write("large", strings.Repeat("v", 100<<10))
			}
			l.writeEachSecond(130, 1)
		}},
		{"a new leader merges a merged object again", true, func(l *leader, failOver func()) {
			l.writeEachSecond(50, 100<<10)
			for range 80 {
				l.writeEachSecond(1, 1)
				failOver()
			}
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLeader(t)
				l.feed = test.feed
				l.elect(1)
				store := &gaplessStore{Memory: archivetest.New(), leader: l}
				a := archive.New(store, 1, nil)
				stop := l.start(a)
				defer func() { stop() }()
				time.Sleep(time.Second / 2)
				test.run(l, func() {
					synctest.Wait()
					stop()
					stop = l.start(a)
					synctest.Wait()
				})
				time.Sleep(3 * time.Second)
				synctest.Wait()
				l.check(a)
				if store.deleted < 60 {
					t.Errorf("only %d small objects were replaced", store.deleted)
				}
			})
		})
	}
}

// TestGapOfFormerLeader has a former leader delete an object before or just after the new one lists the archive. The
// gap is filled from the history, or bridged by a base copy if that was trimmed.
func TestGapOfFormerLeader(t *testing.T) {
	warm(t)
	for _, test := range []struct{ late, trimmed bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, store := newLeader(t), archivetest.New()
				l.elect(1)
				a := archive.New(store, 1, nil)
				stop := l.start(a)
				time.Sleep(time.Second / 2)
				l.writeEachSecond(20, 1)
				stop()
				if test.trimmed {
					l.trim(30)
				}
				l.elect(2)
				w := l.archiver(a)
				if test.late {
					defer l.run(w)()
					synctest.Wait()
				}
				if remove(t, store, "00020.") != 1 {
					t.Fatalf("no object ends at index 20: %v", store.Names())
				}
				if !test.late {
					defer l.run(w)()
				}
				time.Sleep(40 * time.Second)
				if p := w.Progress(); test.late && !strings.Contains(p.Problem, "disappeared") {
					t.Errorf("the loss is not reported: %+v", p)
				}
				l.check(a)
			})
		})
	}
}
