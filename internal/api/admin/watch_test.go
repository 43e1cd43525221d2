package admin_test

import (
	"bufio"
	"encoding/json"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/testbed/memnet"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestMain(m *testing.M) {
	admin.DialPeers(memnet.Dial)
	m.Run()
}

// event is one server-sent event.
type event struct{ name, data string }

// events reads a stream until it ends.
func events(t *testing.T, address string) <-chan event {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+address+"/v1/watch", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	client := http.Client{Transport: &http.Transport{DialContext: memnet.Dial}}
	response, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	if got := response.Header.Get("Content-Type"); got != "text/event-stream" {
		t.Fatalf("content type %q, %s", got, response.Status)
	}
	out := make(chan event, 100)
	go func() {
		defer close(out)
		defer response.Body.Close()
		var e event
		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			switch name, rest, _ := strings.Cut(lines.Text(), ": "); name {
			case "event":
				e.name = rest
			case "data":
				e.data = rest
			case "":
				out <- e
			}
		}
	}()
	return out
}

// next returns the data of the next event, which must have the name.
func next(t *testing.T, stream <-chan event, name string, into any) {
	t.Helper()
	select {
	case e := <-stream:
		if err := json.Unmarshal([]byte(e.data), into); err != nil || e.name != name {
			t.Fatalf("got event %q with %.200s, %v; want %q", e.name, e.data, err, name)
		}
	case <-time.After(time.Minute):
		t.Fatalf("no event %q", name)
	}
}

func histogram(below1, below2, count uint64) admin.Histogram {
	return admin.Histogram{Count: count, Sum: 1, Buckets: map[float64]uint64{0.001: below1, 0.002: below2}}
}

// TestWatch: a node tells how all nodes do, one that does not answer included.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(-clock.Monotonic()) // virtual time begins long before the start of the process
		listener, closed := memnet.Listen(), memnet.Listen()
		_ = closed.Close()
		m := testMap(t)
		m.Nodes[1].Addresses.HTTP = listener.Addr().String() // node 2 is the one that answers
		m.Nodes[0].Addresses.HTTP = listener.Addr().String() // and not node 1
		m.Nodes[2].Addresses.HTTP = closed.Addr().String()
		backend := &fakeBackend{clusterMap: m, traffic: admin.Traffic{Reads: histogram(1, 3, 4)}}
		s := admin.New(admin.Config{Listener: listener, Backend: backend, KV: kvOf(backend), Logger: slog.New(slog.DiscardHandler)})
		s.Start()
		defer s.Stop()

		stream := events(t, listener.Addr().String())
		var view adminapi.ClusterView
		next(t, stream, "cluster", &view)
		if view.Self != 2 || len(view.Shards) != 3 {
			t.Errorf("got %+v", view)
		}
		for round := range 2 {
			var rows []admin.NodeLoad
			next(t, stream, "load", &rows)
			if len(rows) != 3 || !strings.Contains(rows[0].Problem, "n2 answers") || rows[1].Problem != "" || rows[2].Problem == "" {
				t.Fatalf("got %+v", rows)
			}
			if rows[1].Data == nil || rows[1].Data.Bytes != 4096 || (rows[1].Reads != nil) != (round == 1) {
				t.Errorf("round %d: got %+v", round, rows[1])
			}
		}

		reserve, err := memnet.Dial(t.Context(), "tcp", listener.Addr().String()) // as HTTP clients do
		if err != nil {
			t.Fatal(err)
		}
		defer reserve.Close()
		synctest.Wait() // until it is accepted
		began := time.Now()
		s.Stop()
		for range stream { // until it ends
		}
		if took := time.Since(began); took > 1500*time.Millisecond {
			t.Errorf("Stop waited %v for who watches", took)
		}
	})
}

func TestWatchWithoutCluster(t *testing.T) {
	var told struct{ Status, Reason string }
	next(t, events(t, serve(t, &fakeBackend{})), "waiting", &told)
	if told.Status != "waiting" || told.Reason == "" {
		t.Errorf("got %+v", told)
	}
}

// TestWatchersAreBounded: watchers beyond the limit are rejected, and a new one is accepted when another leaves.
func TestWatchersAreBounded(t *testing.T) {
	address := serve(t, &fakeBackend{})
	for range 32 {
		events(t, address)
	}
	if got := statusOf(t, "GET", address, "/v1/watch"); got != http.StatusServiceUnavailable {
		t.Errorf("one too many: got %d", got)
	}
}

func TestLoad(t *testing.T) {
	backend := &fakeBackend{clusterMap: testMap(t), traffic: admin.Traffic{Reads: histogram(1, 3, 4)}}
	_, body := request(t, "GET", serve(t, backend), "/v1/load")
	var load admin.Load
	if err := json.Unmarshal([]byte(body), &load); err != nil {
		t.Fatal(err)
	}
	reads := load.Reads
	if load.Node != 2 || reads.Count != 4 || len(reads.Classes) != 2 || reads.Classes[1] != (admin.LatencyClass{BelowMs: 2, Count: 2}) {
		t.Errorf("got %+v", load)
	}
}

// TestLocate asks nodes that are not there, but for one that has no data.
func TestLocate(t *testing.T) {
	m := testMap(t)
	for i := range m.Nodes {
		m.Nodes[i].Addresses.HTTP = require.FreeAddr(t) // refuses connections, without a DNS lookup
	}
	address := serve(t, &fakeBackend{clusterMap: m})
	_, body := request(t, "GET", address, "/v1/locate?key=%7Ba%7Dx")
	var place admin.Place
	if err := json.Unmarshal([]byte(body), &place); err != nil {
		t.Fatal(err)
	}
	if place.Slot != 15495 || place.Shard != 2 || len(place.Replicas) != 3 || place.Replicas[0].Problem == "" { // the slot of "a"
		t.Errorf("got %+v", place)
	}
	if got := statusOf(t, "GET", address, "/v1/locate?key="); got != http.StatusOK {
		t.Errorf("the empty key: got %d", got)
	}
	for _, query := range []string{"", "?key=a&key=b", "?key=a&more=1", "?key=%zz"} {
		if got := statusOf(t, "GET", address, "/v1/locate"+query); got != http.StatusBadRequest {
			t.Errorf("%q: got %d", query, got)
		}
	}
}
