package history

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

// scope is a key, or the keys with a prefix, in a database.
type scope struct {
	database int
	prefix   string
	isOneKey bool
}

func (s scope) contains(key string) bool {
	return key == s.prefix || !s.isOneKey && strings.HasPrefix(key, s.prefix)
}

// version is what a watcher knows of a key.
type version struct {
	revision katakv.Revision
	value    string
	expires  bool
}

func versionOf(r client.Record) version {
	return version{r.Revision, string(r.Value), !r.ExpiresAt.IsZero()}
}

// watcher keeps a copy of a scope, and fails the test if a key goes back.
type watcher struct {
	scope
	t    *testing.T
	name string
	// stall, while it is locked, blocks the loop of a Go watcher at its next event.
	stall sync.Mutex

	mu struct {
		sync.Mutex
		records map[string]version
		// highest also has the revisions of deleted keys.
		highest  map[string]katakv.Revision
		isSynced bool
		syncs    int
	}
}

func newWatcher(t *testing.T, via string, s scope) *watcher {
	w := &watcher{scope: s, t: t, name: fmt.Sprintf("the watcher of %+v through %s", s, via)}
	w.mu.records, w.mu.highest = map[string]version{}, map[string]katakv.Revision{}
	return w
}

func (w *watcher) set(key string, v version) {
	w.mu.Lock()
	defer w.mu.Unlock()
	highest := w.mu.highest[key]
	isRepeated := w.mu.records[key] == v
	switch {
	case !w.contains(key):
		w.t.Errorf("%s got the key %q", w.name, key)
	case v.revision <= highest && !isRepeated:
		w.t.Errorf("%s got %q as %+v, after revision %v", w.name, key, v, highest)
	}
	w.mu.records[key], w.mu.highest[key] = v, v.revision
}

func (w *watcher) deleteFunc(isDeleted func(key string) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.mu.records, func(key string, _ version) bool { return isDeleted(key) })
}

func (w *watcher) setSynced(isSynced bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.isSynced = isSynced
	if isSynced {
		w.mu.syncs++
	}
}

// checkSettled returns an error while the watch is interrupted, or has a key that is going to expire.
func (w *watcher) checkSettled() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, v := range w.mu.records {
		if v.expires {
			return fmt.Errorf("%s has not seen %q expire", w.name, key)
		}
	}
	if !w.mu.isSynced {
		return fmt.Errorf("%s is not synced", w.name)
	}
	return nil
}

// checkEqual compares the copy with the records of some keys. An absent key has the zero version.
func (w *watcher) checkEqual(data map[string]version) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(data)) {
		if w.contains(key) && w.mu.records[key] != data[key] {
			return fmt.Errorf("%s has %q as %+v, want %+v", w.name, key, w.mu.records[key], data[key])
		}
	}
	return nil
}

// followGo applies the events of the Go client until ctx ends.
func (w *watcher) followGo(ctx context.Context, c *client.Client) {
	commands := c.Commands
	if w.database != 0 {
		commands = c.With(client.Database(w.database))
	}
	events := commands.Watch(ctx, client.Prefix(w.prefix))
	if w.isOneKey {
		events = commands.WatchKey(ctx, w.prefix)
	}
	var ended error
	for event, err := range events {
		ended = err
		w.stall.Lock()
		switch event.Kind {
		case client.EventSet:
			w.set(event.Key, versionOf(event.Record))
		case client.EventDeleted:
			w.deleteFunc(func(key string) bool { return key == event.Key })
		case client.EventSynced, client.EventInterrupted:
			w.setSynced(event.Kind == client.EventSynced)
		}
		w.stall.Unlock()
	}
	if ctx.Err() == nil {
		w.t.Errorf("%s has ended: %v", w.name, ended)
	}
}

// errNoRetry marks a response after which a browser's EventSource would not reconnect.
var errNoRetry = errors.New("the response ends the watch")

// followHTTP applies server-sent events until ctx ends. It reconnects to the same node.
func (w *watcher) followHTTP(ctx context.Context, address string) {
	parameter := "prefix"
	if w.isOneKey {
		parameter = "key"
	}
	url := fmt.Sprintf("http://%s/v1/watch/keys?database=%d&%s=%s", address, w.database, parameter, w.prefix)
	for ctx.Err() == nil {
		err := w.readStream(ctx, url)
		w.setSynced(false)
		if errors.Is(err, errNoRetry) {
			w.t.Errorf("%s: %v", w.name, err)
			return
		}
		time.Sleep(50 * time.Millisecond) // real time: the delay before reconnecting
	}
}

func (w *watcher) readStream(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return errors.Join(errNoRetry, err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%w: %s %s", errNoRetry, response.Status, body)
	}
	sentSinceReset := map[string]bool{}
	for lines := bufio.NewReader(response.Body); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			return err
		}
		data, isEvent := strings.CutPrefix(line, "data: ")
		if isEvent {
			err = w.applyJSON(data, sentSinceReset)
		}
		if err != nil {
			return errors.Join(errNoRetry, err)
		}
	}
}

func (w *watcher) applyJSON(data string, sentSinceReset map[string]bool) error {
	var e struct{ Event, Key, Revision, Value, Expires string }
	err := json.Unmarshal([]byte(data), &e)
	if err != nil {
		return err
	}
	switch e.Event {
	case "reset":
		clear(sentSinceReset)
		w.setSynced(false)
	case "set":
		revision, err := katakv.ParseRevision(e.Revision)
		if err != nil {
			return err
		}
		sentSinceReset[e.Key] = true
		w.set(e.Key, version{revision, e.Value, e.Expires != ""})
	case "deleted":
		w.deleteFunc(func(key string) bool { return key == e.Key })
	case "synced":
		w.deleteFunc(func(key string) bool { return !sentSinceReset[key] })
		w.setSynced(true)
	case "error": // the node then ends the stream
	default:
		return fmt.Errorf("unknown event %s", data)
	}
	return nil
}
