package failures

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// changeReader follows the changes of a cluster over HTTP. It keeps the revision of each key, as an application keeps a
// copy of its data.
type changeReader struct {
	mu        sync.Mutex
	position  string
	revisions map[string]string
	told      map[string]bool // each revision of a key that was told
	problems  []error
}

type toldChange struct{ Position, Event, Key, Revision string }

// follow reads from one node until the connection breaks. Changes count with the position behind them: what comes after
// the last position is told again.
func (r *changeReader) follow(t *testing.T, address string) {
	request, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+address+"/v1/changes?after="+r.position, http.NoBody)
	if err != nil {
		t.Error(err)
		return
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusGone || answer.StatusCode == http.StatusBadRequest {
		t.Errorf("the position is refused with %d", answer.StatusCode)
	}
	var batch []toldChange
	for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
		var l toldChange
		if json.Unmarshal(lines.Bytes(), &l) != nil {
			return // the line was cut off
		}
		if l.Position == "" {
			batch = append(batch, l)
			continue
		}
		r.mu.Lock()
		r.position = l.Position
		for _, l := range batch {
			r.apply(l)
		}
		r.mu.Unlock()
		batch = batch[:0]
	}
}

func (r *changeReader) apply(l toldChange) {
	if l.Key == "changes" { // the stream itself
		return
	}
	if l.Event != "set" {
		delete(r.revisions, l.Key)
		return
	}
	if id := l.Key + " at " + l.Revision; r.told[id] {
		r.problems = append(r.problems, fmt.Errorf("%s is told twice", id))
	} else {
		r.told[id] = true
	}
	r.revisions[l.Key] = l.Revision
}

// TestChangesAreToldOnceWhateverFails kills the node from which somebody follows the changes, then the next one, and
// splits a shard. Somebody else reads the same changes from a stream. In the end both know every key at its present
// revision.
func TestChangesAreToldOnceWhateverFails(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 3})
	harness.Change(t, c, "set", "feed=true")
	harness.Change(t, c, "set", "feed-streams=changes")
	r := &changeReader{revisions: map[string]string{}, told: map[string]bool{}}
	group := &changeReader{revisions: map[string]string{}, told: map[string]bool{}}
	harness.Eventually(t, func() error { // changes that come earlier are in no stream
		harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "SET", "changes:begun", "x")
		if harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "XLEN", "changes").Int < 2 {
			return errors.New("the stream has not begun")
		}
		return nil
	})
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "DEL", "changes:begun")
	harness.Eventually(t, func() error {
		answer, err := http.Get("http://" + c.Nodes[0].HTTP + "/v1/changes")
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		var first toldChange
		err = json.NewDecoder(answer.Body).Decode(&first)
		if r.position = first.Position; r.position == "" {
			return errors.Join(err, errors.New("the feed has not begun"))
		}
		return nil
	})
	stop, ended := make(chan struct{}), make(chan struct{})
	var writers, reader sync.WaitGroup
	acknowledged := make([]map[string]bool, len(c.Nodes))
	for i, n := range c.Nodes {
		writers.Go(func() { acknowledged[i] = writeUntil(t, n.Plain, fmt.Sprint("writer", i), new(atomic.Int64), stop) })
	}
	reader.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-ended:
				return
			default:
				r.follow(t, c.Nodes[i%len(c.Nodes)].HTTP)
			}
		}
	})
	reader.Go(func() {
		acked := ""
		for i := 0; ; i++ {
			select {
			case <-ended:
				return
			default:
				group.followStream(t, c.Nodes[i%len(c.Nodes)], &acked, ended)
			}
		}
	})
	progress := func() { // until both were told a hundred further changes
		t.Helper()
		for _, r := range []*changeReader{r, group} {
			r.mu.Lock()
			before := len(r.told)
			r.mu.Unlock()
			harness.Eventually(t, func() error {
				r.mu.Lock()
				defer r.mu.Unlock()
				if len(r.told) < before+100 {
					return fmt.Errorf("%d changes are told, %d before", len(r.told), before)
				}
				return nil
			})
		}
	}
	progress()
	for _, n := range c.Nodes[:2] {
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
		progress()
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		harness.WaitReady(t, c)
	}
	harness.Change(t, c, "split", "s1")
	progress()
	close(stop)
	writers.Wait()
	want := listedRevisions(t, c.Nodes[0])
	delete(want, "changes")
	for _, keys := range acknowledged {
		for key := range keys {
			if want[key] == "" {
				t.Errorf("%s is lost", key)
			}
		}
	}
	for _, r := range []*changeReader{r, group} {
		harness.Eventually(t, func() error {
			r.mu.Lock()
			defer r.mu.Unlock()
			if !maps.Equal(r.revisions, want) {
				return fmt.Errorf("the changes tell of %d keys, there are %d, or other revisions", len(r.revisions), len(want))
			}
			return nil
		})
	}
	close(ended)
	harness.KillAll(t, c) // ends the reader's connection
	reader.Wait()
	if problems := append(r.problems, group.problems...); len(problems) > 0 {
		t.Errorf("%d problems, the first: %v", len(problems), problems[0])
	}
}

func listedRevisions(t *testing.T, n *localcluster.Node) map[string]string {
	t.Helper()
	answer, err := harness.HTTPDo("GET", n.HTTP, "/v1/kv?values=false", nil)
	if err != nil || answer.Status != http.StatusOK || !strings.Contains(string(answer.Body), `{"end":true`) {
		t.Fatalf("list the keys: %d, %v", answer.Status, err)
	}
	revisions := map[string]string{}
	for line := range strings.Lines(string(answer.Body)) {
		var l toldChange
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Fatal(err)
		}
		if l.Key != "" {
			revisions[l.Key] = l.Revision
		}
	}
	return revisions
}
