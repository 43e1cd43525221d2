package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/archive"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// put stores a change object of shard 1 with one change at each index.
func put(ctx context.Context, a *archive.Archive, first, last katakv.Index) error {
	w := archive.ChangesWriter{}
	for i := first; i <= last; i++ {
		w.Add(i, fmt.Appendf(nil, "change %d", i))
	}
	return a.WriteChanges(ctx, &archive.ChangeObject{Shard: 1, First: first, Last: last}, &w)
}

// check reads the changes of shard 1.
func check(ctx context.Context, a *archive.Archive, first, last katakv.Index) error {
	next := first
	err := a.Changes(ctx, 1, first, last, func(index katakv.Index, payload []byte) error {
		if want := fmt.Sprint("change ", next); index != next || string(payload) != want {
			return fmt.Errorf("got %q at %d, want %q", payload, index, want)
		}
		next++
		return nil
	})
	if err == nil && next != last+1 {
		err = fmt.Errorf("the changes end at %d, want %d", next-1, last)
	}
	return err
}

// TestArchive stores more objects than one request lists, and a copy with a chunk of full size.
func TestArchive(t *testing.T) {
	ctx := context.Background()
	store := open(t, nil)
	a := archive.New(store, 7, nil)
	const objects = 1100
	for i := katakv.Index(0); i < objects; i++ {
		must(t, put(ctx, a, 1+10*i, 10+10*i))
	}
	must(t, check(ctx, a, 5, 10*objects-5))
	must(t, check(ctx, a, 10*objects, 10*objects))

	chunk := make([]byte, archive.CopyChunkBytes)
	rand.NewChaCha8([32]byte{}).Read(chunk) // does not compress
	copied := archive.Copy{Shard: 1, Index: 5, Slots: slot.Range{Last: 9}, Time: time.Unix(1, 0).UTC()}
	must(t, a.WriteCopyChunk(ctx, &copied, chunk))
	must(t, a.WriteCopyChunk(ctx, &copied, []byte("end")))
	must(t, a.FinishCopy(ctx, &copied))
	found, err := a.Copies(ctx, 1)
	if err != nil || len(found) != 1 || found[0] != 5 {
		t.Fatalf("got copies %v, %v", found, err)
	}
	var stream []byte
	must(t, a.ReadCopy(ctx, &copied, func(data []byte) error {
		stream = append(stream, data...)
		return nil
	}))
	if !bytes.Equal(stream, append(chunk, "end"...)) {
		t.Error("the copy has changed")
	}
	clusters, err := archive.Clusters(ctx, store)
	if err != nil || len(clusters) != 1 || clusters[0] != 7 {
		t.Errorf("got clusters %v, %v", clusters, err)
	}
	if _, err := store.Get(ctx, "none"); !errors.Is(err, archive.ErrNoObject) {
		t.Errorf("got %v, want %v", err, archive.ErrNoObject)
	}
}

// TestServerThatFails refuses requests with the codes of a busy server, breaks connections, and recovers.
func TestServerThatFails(t *testing.T) {
	ctx := context.Background()
	var broken atomic.Pointer[fault]
	a := archive.New(open(t, &broken), 7, nil)
	var requests atomic.Int64
	every := func(n int64) *fault {
		f := fault(func(w http.ResponseWriter, _ *http.Request) bool {
			switch r := requests.Add(1); {
			case r%n != 0:
				return false
			case r%(2*n) == 0:
				panic(http.ErrAbortHandler) // the connection breaks
			}
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = fmt.Fprint(w, "<Error><Code>SlowDown</Code></Error>")
			return true
		})
		return &f
	}
	broken.Store(every(3))
	for i := katakv.Index(0); i < 10; i++ {
		must(t, put(ctx, a, 1+10*i, 10+10*i)) // the client tries again
	}
	must(t, check(ctx, a, 1, 100))
	broken.Store(every(1))
	if err := put(ctx, a, 101, 110); err == nil {
		t.Error("a change object was stored, though the server refuses everything")
	}
	if err := check(ctx, a, 1, 100); err == nil {
		t.Error("changes were read, though the server refuses everything")
	}
	broken.Store(nil)
	must(t, put(ctx, a, 101, 110))
	must(t, check(ctx, a, 1, 110))
}

// TestServerThatStalls has a server that takes requests and does not answer: a call ends with its context.
func TestServerThatStalls(t *testing.T) {
	var broken atomic.Pointer[fault]
	a := archive.New(open(t, &broken), 7, nil)
	released := make(chan struct{})
	stall := fault(func(http.ResponseWriter, *http.Request) bool {
		<-released
		return true
	})
	broken.Store(&stall)
	for _, call := range []func(context.Context) error{
		func(ctx context.Context) error { return put(ctx, a, 1, 10) },
		func(ctx context.Context) error { return check(ctx, a, 1, 10) },
	} {
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		if err := call(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want %v", err, context.DeadlineExceeded)
		}
		cancel()
	}
	close(released)
	broken.Store(nil)
	must(t, put(context.Background(), a, 1, 10))
	must(t, check(context.Background(), a, 1, 10))
}

// TestServerThatLies has a server that says it has stored what it has not, and returns other objects.
func TestServerThatLies(t *testing.T) {
	ctx := context.Background()
	var broken atomic.Pointer[fault]
	a := archive.New(open(t, &broken), 7, nil)
	must(t, put(ctx, a, 1, 10))
	must(t, put(ctx, a, 11, 20))
	forget := fault(func(w http.ResponseWriter, r *http.Request) bool {
		w.Header().Set("ETag", `"0"`)
		return r.Method == http.MethodPut
	})
	broken.Store(&forget)
	must(t, put(ctx, a, 21, 30))
	broken.Store(nil)
	var gap *archive.GapError
	if err := check(ctx, a, 1, 30); !errors.As(err, &gap) || gap.From != 21 {
		t.Errorf("got %v, want that changes are missing from 21 on", err)
	}
	empty := fault(func(_ http.ResponseWriter, r *http.Request) bool {
		return r.Method == http.MethodGet && r.URL.Query().Get("list-type") == ""
	})
	broken.Store(&empty)
	if err := check(ctx, a, 1, 20); err == nil {
		t.Error("an empty answer counts as a change object")
	}
}
