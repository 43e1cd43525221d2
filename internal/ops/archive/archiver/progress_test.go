package archiver_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
)

// TestProgress has a store that fails for some minutes, during which another node takes over. What is reported at each
// moment is what the archive then lacks.
func TestProgress(t *testing.T) {
	warm(t)
	synctest.Test(t, func(t *testing.T) {
		l, store := newLeader(t), archivetest.New()
		var refusal error
		store.Refuse = func(string, string) error { return refusal }
		refuse := func(err error) { store.Do(func() { refusal = err }) }
		l.trim(1)
		w := l.archiver(archive.New(store, 1, nil))
		if p := w.Progress(); p.Problem == "" {
			t.Error("the archive is said to be whole before it was looked at")
		}
		stop := l.run(w)
		l.write("first", "x")
		time.Sleep(5 * time.Second)
		whole := func() {
			t.Helper()
			if p := w.Progress(); p.Problem != "" || time.Since(p.Complete) > 3*time.Second {
				t.Errorf("got %+v at %v, want a whole archive", p, time.Now())
			}
		}
		whole()
		refuse(errors.New("the store is full"))
		time.Sleep(time.Minute)
		if p := w.Progress(); p.Problem != "the store is full" || time.Since(p.Complete) > 3*time.Second {
			t.Errorf("got %+v at %v, want the store's problem and no missing change", p, time.Now())
		}
		began := time.Now()
		l.write("second", "x")
		lacks := func() {
			t.Helper()
			p := w.Progress()
			if p.Problem != "the store is full" || p.Complete.After(began) || began.Sub(p.Complete) > 2*time.Second {
				t.Errorf("got %+v at %v, want changes to be missing since %v", p, time.Now(), began)
			}
		}
		time.Sleep(2 * time.Second)
		lacks()
		time.Sleep(5 * time.Minute)
		lacks()
		stop()
		l.trim(l.shard.Meta().Applied) // what the leader before had archived is no longer kept
		w = l.archiver(archive.New(store, 1, nil))
		stop = l.run(w)
		time.Sleep(5 * time.Second)
		lacks()
		refuse(nil)
		time.Sleep(2 * time.Minute)
		whole()
		stop()
	})
}
