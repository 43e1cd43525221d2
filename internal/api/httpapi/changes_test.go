package httpapi_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/store/rdb"
)

// changeLine is any line of a feed.
type changeLine struct {
	Position, Event, Transaction, Key, Revision, Type, Value, Expires string
	KeyBase64, Dump                                                   []byte
	Database, Elements, ValueBytes                                    int
	Slots                                                             []int
	Items, Changed                                                    []map[string]any
	Error                                                             *httpapi.Problem
}

// text shows what the line says of a key.
func (l *changeLine) text() string {
	out := strings.TrimSpace(fmt.Sprint(l.Event, " ", l.Key, string(l.KeyBase64), " ", l.Value))
	if l.Items != nil {
		out += fmt.Sprint(l.Items)
	}
	if l.Changed != nil {
		out += fmt.Sprint(" ", l.Changed)
	}
	if l.Database != 0 {
		out += fmt.Sprint(" in ", l.Database)
	}
	return out
}

// openFeed is a feed that a client reads.
type openFeed struct {
	t        *testing.T
	answer   *http.Response
	lines    *bufio.Reader
	position string
}

func (d *testAPI) follow(query string) *openFeed {
	d.t.Helper()
	r, err := http.NewRequestWithContext(d.t.Context(), "GET", d.url+"/v1/changes?"+query, http.NoBody)
	if err != nil {
		d.t.Fatal(err)
	}
	answer, err := (&http.Client{Transport: d.transport}).Do(r)
	if err != nil || answer.StatusCode != 200 {
		d.t.Fatalf("%s: got %v, %v", query, answer, err)
	}
	f := &openFeed{t: d.t, answer: answer, lines: bufio.NewReader(answer.Body)}
	d.t.Cleanup(f.close)
	return f
}

func (f *openFeed) close() { _ = f.answer.Body.Close() }

func (f *openFeed) next() (l changeLine) {
	f.t.Helper()
	text, err := f.lines.ReadString('\n')
	if err == nil {
		err = json.Unmarshal([]byte(text), &l)
	}
	if err != nil {
		f.t.Fatalf("line %q: %v", text, err)
	}
	return l
}

// want reads n changes, and the position behind them. Shards may tell theirs in any order.
func (f *openFeed) want(want ...string) {
	f.t.Helper()
	var got []string
	for len(got) < len(want) || f.position == "" {
		l := f.next()
		if f.position = l.Position; l.Position == "" {
			got = append(got, l.text())
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		f.t.Fatalf("got %q, want %q", got, want)
	}
}

func openWithFeed(t *testing.T) *testAPI {
	d := open(t, httpapi.Config{})
	d.node.topology.Map.Settings.Feed = true
	d.node.store.KeepHistory(t)
	return d
}

func TestChangesContinueFromAPosition(t *testing.T) {
	d := openWithFeed(t)
	d.ask("PUT", "/v1/kv/before", "x")
	f := d.follow("values=true")
	f.want()
	start := f.position
	d.ask("PUT", "/v1/kv/a", "1")
	d.ask("PUT", "/v1/kv/%FF", "2")
	d.ask("PUT", "/v1/kv/a?database=3", "3")
	f.want("set a 1", "set \xff 2", "set a 3 in 3")
	middle := f.position
	f.close()
	d.ask("DELETE", "/v1/kv/a", "")
	d.ask("POST", "/v1/kv", `{"do":[{"put":{"key":"{t}1","value":"x"}},{"put":{"key":"{t}2","value":"y"}}]}`)
	d.follow("values=true&after="+middle).want("deleted a", "set {t}1 x", "set {t}2 y")
	d.follow("values=true&after="+start).want("set a 1", "set \xff 2", "set a 3 in 3", "deleted a", "set {t}1 x", "set {t}2 y")
	d.follow("prefix={t}&after="+start).want("set {t}1", "set {t}2")
	d.follow("database=3&after=" + start).want("set a in 3")

	if a := d.ask("GET", "/v1/changes?follow=false&prefix={t}&after="+middle, ""); strings.Count(a.body, "\n") != 3 || !strings.HasSuffix(a.body, "\"}\n") {
		t.Errorf("a feed that ends: got %q", a.body)
	}
	together := d.follow("prefix={t}&after=" + middle)
	together.next()
	if a, b := together.next(), together.next(); a.Transaction != b.Transaction || a.Transaction == "" || a.ValueBytes != 1 || a.Revision == b.Revision {
		t.Errorf("a transaction is told as %+v and %+v", a, b)
	}
}

func TestChangesHaveThePresentValue(t *testing.T) {
	d := openWithFeed(t)
	f := d.follow("")
	f.want()
	long := strings.Repeat("x", 50_000)
	d.ask("PUT", "/v1/kv/long", long)
	d.run(`["HSET","hash","f","v"]`)
	d.run(`["RPUSH","list","old"]`)
	d.run(`["RPUSH","list","new"]`)
	d.follow("values=true&after="+f.position).want(
		"set long "+long, "set hash[map[field:f value:v]]", "set list", "set list[map[index:0 value:old] map[index:1 value:new]]")
	d.follow("type=hash&after=" + f.position).want("set hash")
}

func TestFeedsThatAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openInMemory(t, httpapi.Config{})
		d.ask("GET", "/v1/changes", "").want(t, "without a feed", 409, "no-feed")
		d.node.topology.Map.Settings.Feed = true
		d.ask("GET", "/v1/changes", "").want(t, "before there is a history", 503, "try-again")
		d.node.store.KeepHistory(t)
		f := d.follow("")
		f.want()
		d.ask("PUT", "/v1/kv/a", "1")
		for _, wrong := range []string{"after=x", "after=" + f.position[1:], "database=16", "type=word", "values=1", "limit=3", "values=true&values=true"} {
			d.ask("GET", "/v1/changes?"+wrong, "").want(t, wrong, 400, "invalid")
		}
		gone := func(position, reason string) {
			t.Helper()
			answer := d.ask("GET", "/v1/changes?after="+position, "")
			if answer.want(t, reason, 410, "gone"); !strings.Contains(answer.body, `"reason":"`+reason+`"`) {
				t.Errorf("got %s, want the reason %s", answer.body, reason)
			}
		}
		position, cluster, _ := session.ParsePosition(f.position)
		gone(position.Text(cluster+1), "cluster")
		for shard, place := range position {
			position[shard] = session.Place{Next: place.Next, Timeline: 7}
		}
		gone(position.Text(cluster), "abandoned")
		d.node.store.KeepHistory(t) // deletes what there was
		gone(f.position, "trimmed")
		d.ask("POST", "/v1/changes", "").want(t, "POST", 405, "method")
		running := d.follow("")
		running.want()
		d.api.Stop()
		if l := running.next(); l.Error == nil || l.Error.Code != "try-again" {
			t.Errorf("a node that stops tells its readers %+v", l)
		}
	})
}

// TestChangesWithDumps reads the payloads that a feed has of small values.
func TestChangesWithDumps(t *testing.T) {
	d := openWithFeed(t)
	f := d.follow("dumps=true")
	f.want()
	d.run(`["SET","small","1"]`)
	d.run(`["RPUSH","list","a","b"]`)
	d.run(`["SET","large","` + strings.Repeat("x", 40_000) + `"]`)
	got := map[string]string{}
	for len(got) < 3 {
		l := f.next()
		if l.Position != "" {
			continue
		}
		if got[l.Key] = "none"; l.Dump == nil {
			continue
		}
		value, err := rdb.Parse(l.Dump, 1<<20)
		if err != nil {
			t.Fatalf("%s: %v", l.Key, err)
		}
		got[l.Key] = fmt.Sprintf("%s%s", value.Text, value.Elements)
	}
	if want := map[string]string{"small": "1[]", "list": "[a b]", "large": "none"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestChangedElements(t *testing.T) {
	d := openWithFeed(t)
	hash, set, sorted := []string{"large"}, []string{"largeSet"}, []string{"largeSorted"}
	for i := range 300 {
		name := fmt.Sprint("name", i)
		hash, set, sorted = append(hash, name, "v"), append(set, name), append(sorted, "1", name)
	}
	run := func(words ...string) {
		data, _ := json.Marshal(words)
		d.run(string(data))
	}
	run(append([]string{"HSET"}, hash...)...)
	run(append([]string{"SADD"}, set...)...)
	run(append([]string{"ZADD"}, sorted...)...)
	f := d.follow("elements=true")
	f.want()
	d.run(`["HSET","large","name1",{"base64":"/w=="}]`)
	run("hdel", "large", "name2")
	run("srem", "largeSet", "name3")
	run("zadd", "largeSorted", "1.5", "name4", "inf", "name5")
	run("persist", "large")
	run("pexpire", "largeSet", "100000")
	f.want("set large [map[field:name1 valueBase64:/w==]]", "set large [map[deleted:true field:name2]]",
		"set largeSet [map[deleted:true member:name3]]", "set largeSorted [map[member:name4 score:1.5] map[member:name5 score:inf]]",
		"set largeSet []")
}
