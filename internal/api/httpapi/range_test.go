package httpapi_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// modelRecord is what a listing must show of a key. size is that of its value, or its number of elements.
type modelRecord struct {
	key, kind, value string
	size             int
	expires          int64
}

// rangeModel applies random writes to a node and to a map of one database.
type rangeModel struct {
	*testAPI
	rng      *rand.Rand
	database uint8
	now      int64
	records  map[string]modelRecord
}

var modelPrefixes = []string{"", "a", "user:", "{t}", "{t}\xff", "x{u}", "{}", "\xff", "\xff\xff", "\x00"}

func (m *rangeModel) key(prefix string) string {
	for range m.rng.IntN(4) {
		at := m.rng.IntN(7)
		prefix += "\x00\x01abc\xfe\xff"[at : at+1]
	}
	return prefix
}

func (m *rangeModel) prefix() string { return modelPrefixes[m.rng.IntN(len(modelPrefixes))] }

func (m *rangeModel) execute(name string, args ...string) {
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i] = []byte(arg)
	}
	op := command.New(name, words...)
	op.DB = m.database
	if reply, _, _ := m.node.store.Execute(&op); reply.Err != nil {
		m.t.Fatalf("%s: %v", name, reply.Err)
	}
}

func (m *rangeModel) write() {
	r := modelRecord{key: m.key(m.prefix())}
	// Most values are small. Others are left out by a shard that sorts, are stored in chunks, or exceed a page.
	sizes := append(slices.Repeat([]int{0, 5, 20, 50, 900, 3000}, 20), 70<<10, 300<<10)
	text := strings.Repeat(string(rune('a'+m.rng.IntN(26))), sizes[m.rng.IntN(len(sizes))])
	m.execute("del", r.key)
	switch m.rng.IntN(5) {
	case 0:
		r.kind, r.size = "hash", 2
		m.execute("hset", r.key, "f", "1", "g", "2")
	case 1:
		r.kind, r.value = "ReJSON-RL", `{"a":["`+text+`"],"b":"`+text+`"}`
		m.execute("json.set", r.key, "$", r.value)
	default:
		r.value = text
		m.execute("set", r.key, text)
	}
	r.size = cmp.Or(r.size, len(r.value))
	if m.rng.IntN(4) == 0 {
		r.expires = m.now + 1 + m.rng.Int64N(50)
		m.execute("pexpireat", r.key, strconv.FormatInt(r.expires, 10))
	}
	m.records[r.key] = r
}

func (m *rangeModel) tick() {
	m.now++
	m.node.store.SetTime(m.now)
	maps.DeleteFunc(m.records, func(_ string, r modelRecord) bool { return r.expires != 0 && r.expires <= m.now })
}

// drawRange returns the parameters of a random range, and its keys in ascending order.
func (m *rangeModel) drawRange() (query url.Values, keys []string) {
	query = url.Values{"database": {fmt.Sprint(m.database)}}
	prefix := m.prefix()
	bounds := []string{m.key(prefix), m.key(prefix)}
	if m.rng.IntN(4) == 0 {
		bounds[0] = m.key(m.prefix())
	}
	slices.Sort(bounds)
	for _, p := range [][2]string{{"prefix", prefix}, {"from", bounds[0]}, {"to", bounds[1]}} {
		if m.rng.IntN(2) == 0 {
			query.Set(p[0], p[1])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m.records)) {
		isBelow := !query.Has("to") || key < query.Get("to")
		if strings.HasPrefix(key, query.Get("prefix")) && key >= query.Get("from") && isBelow {
			keys = append(keys, key)
		}
	}
	return query, keys
}

// listAll follows the links of a listing in plain JSON.
func (m *rangeModel) listAll(query url.Values, limit int) (all []modelRecord) {
	for target := "/v1/kv?format=json&" + query.Encode(); target != ""; {
		a := m.ask("GET", target, "")
		var page struct {
			Records []line
			End     bool
			Next    string
		}
		err := json.Unmarshal([]byte(a.body), &page)
		isFull := limit > 0 && len(page.Records) == limit
		if err != nil || a.header.Get("Content-Type") != "application/json" || !page.End && !isFull || limit > 0 && len(page.Records) > limit {
			m.t.Fatalf("%s: got %d records (%v): %.300s", target, len(page.Records), err, a.body)
		}
		for _, l := range page.Records {
			r := modelRecord{key: string(l.KeyBase64), kind: l.Type, value: string(l.Document), size: l.Elements}
			if l.Key != nil {
				r.key = *l.Key
			}
			if l.Value != nil {
				r.value, r.size = *l.Value, len(*l.Value)
			} else if l.ValueBytes != nil {
				r.size = *l.ValueBytes
			}
			all = append(all, r)
		}
		target = page.Next
	}
	return all
}

func (m *rangeModel) checkListing() {
	query, keys := m.drawRange()
	limit, order := []int{0, 0, 7, 40}[m.rng.IntN(4)], m.rng.IntN(3)
	if limit > 0 {
		query.Set("limit", fmt.Sprint(limit))
	}
	query.Set("values", fmt.Sprint(m.rng.IntN(2) == 0))
	switch order {
	case 1:
		query.Set("reverse", "true")
		slices.Reverse(keys)
	case 2:
		query.Set("order", "stored")
	}
	got := m.listAll(query, limit)
	if order == 2 {
		slices.SortFunc(got, func(a, b modelRecord) int { return cmp.Compare(a.key, b.key) })
	}
	if len(got) != len(keys) {
		m.t.Fatalf("%s: got %d records, want %d", query.Encode(), len(got), len(keys))
	}
	for i, key := range keys {
		want := m.records[key]
		want.expires = 0
		if query.Get("values") == "false" {
			want.value = ""
		}
		if got[i] != want {
			m.t.Fatalf("%s: record %d is %.200q, want %.200q", query.Encode(), i, fmt.Sprint(got[i]), fmt.Sprint(want))
		}
	}
}

func (m *rangeModel) checkDeletion() {
	query, keys := m.drawRange()
	isValid := query.Has("prefix") || query.Has("from") && query.Has("to")
	for _, given := range query {
		isValid = isValid && given[0] != ""
	}
	if m.rng.IntN(3) == 0 {
		query.Set("atomic", "false")
	}
	a := m.ask("DELETE", "/v1/kv?"+query.Encode(), "")
	if !isValid {
		a.want(m.t, query.Encode(), http.StatusBadRequest, "FLUSHDB")
		return
	}
	a.want(m.t, query.Encode(), http.StatusOK, fmt.Sprintf(`{"deleted":%d,`, len(keys)))
	for _, key := range keys {
		delete(m.records, key)
	}
}

// TestRangesModel compares random listings and deletions with a sorted map.
func TestRangesModel(t *testing.T) {
	for _, database := range []uint8{0, 3} {
		m := rangeModel{
			testAPI: open(t, httpapi.Config{}), rng: rand.New(rand.NewPCG(require.Seed(t), uint64(database))),
			database: database, records: map[string]modelRecord{},
		}
		m.tick()
		for range 400 {
			m.write()
		}
		for round := range 120 {
			for range 10 {
				m.write()
			}
			if round%3 == 0 {
				m.checkDeletion()
			}
			m.tick() // no write follows, so the keys that expire now are still stored
			m.checkListing()
		}
	}
}

// Bounds may leave room for a single key. That does not put the slots of database 0 in key order.
func TestRangeOfOneKey(t *testing.T) {
	d := open(t, httpapi.Config{})
	d.fill(100)
	d.ask("PUT", "/v1/kv/k", "x").want(t, "PUT", http.StatusOK, "")
	for _, query := range []string{"from=k&to=k%00", "from=k&to=k%00&reverse=true", "prefix=k&reverse=true&start=k%00"} {
		if got := d.list("/v1/kv?" + query).order; !slices.Equal(got, []string{"k"}) {
			t.Errorf("%s: got the keys %q", query, got)
		}
	}
}

// A long listing takes several rounds, the later ones large.
func TestLongListingIsInOrder(t *testing.T) {
	m := rangeModel{testAPI: open(t, httpapi.Config{})}
	var want []string
	for i := range 25_000 {
		want = append(want, fmt.Sprintf("k%05d", i))
		m.execute("set", want[i], "")
	}
	if got := m.list("/v1/kv").order; !slices.Equal(got, want) {
		t.Errorf("got %d keys, or another order", len(got))
	}
	slices.Reverse(want)
	if got := m.list("/v1/kv?reverse=true").order; !slices.Equal(got, want) {
		t.Errorf("got %d keys in reverse, or another order", len(got))
	}
}

// The node's map still has one shard, which has been split into three.
func TestListingAsksForTheRestOfASplitShard(t *testing.T) {
	d := open(t, httpapi.Config{})
	values, _ := d.fill(100)
	d.node.forgetSplits()
	if got, want := d.list("/v1/kv").order, slices.Sorted(maps.Keys(values)); !slices.Equal(got, want) {
		t.Errorf("got %d keys, want %d in order", len(got), len(want))
	}
}

// A listing holds no page while it waits for memory, whether its values come with its keys or are fetched afterwards.
func TestListingWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := account.New(account.Limits{Replies: 4 << 20})
		d := openInMemory(t, httpapi.Config{Memory: memory, MemoryWait: time.Second})
		value := strings.Repeat("v", 200<<10)
		for _, key := range []string{"{t}1", "{t}2", "{t}3"} {
			d.ask("PUT", "/v1/kv/"+key, value).want(t, "PUT", http.StatusOK, "")
		}
		for _, target := range []string{"/v1/kv?prefix={t}", "/v1/kv?reverse=true", "/v1/kv?prefix={t}&order=stored"} {
			other := memory.Replies.Reserve()
			other.Force(2 * other.Limit())
			d.ask("GET", target, "").want(t, target, http.StatusServiceUnavailable, "busy with large values")
			d.ask("GET", target+"&values=false", "").want(t, "a small page", http.StatusOK, `"end":true`)
			answered := make(chan answer)
			go func() { answered <- d.ask("GET", target, "") }()
			synctest.Wait()
			other.Release()
			if got := parseListing(t, (<-answered).body); len(got.order) != 3 || got.values["{t}2"] != value {
				t.Errorf("%s: got the keys %q, or a wrong value", target, got.order)
			}
			synctest.Wait()
			if used := memory.Replies.Used(); used != 0 {
				t.Errorf("%s: %d bytes are still reserved", target, used)
			}
		}
	})
}

func TestDeletionThatIsRefused(t *testing.T) {
	d := open(t, httpapi.Config{})
	d.run(`["SET","a","x"]`)
	d.run(`["SET","{t}a","x"]`)
	for query, words := range map[string]string{
		"": "needs a prefix", "prefix=": "is empty", "prefix": "is empty", "from=a": "needs a prefix", "to=b": "needs a prefix",
		"prefix=&from=a&to=b": "is empty", "prefix=a&to=": "is empty", "from=b&to=a": "lower bound",
		"prefiks=a": "unknown parameter", "prefix=a&too=a": "unknown parameter", "prefix=a&limit=1": "unknown parameter",
		"prefix=a&match=b": "unknown parameter", "prefix=a&start=b": "unknown parameter", "prefix=a&prefix=b": "2 times",
		"prefix=a&atomic=yes": "true or false", "prefix=a&atomic=true": "hash tag", "prefix=a&database=": "database",
	} {
		d.ask("DELETE", "/v1/kv?"+query, "").want(t, query, http.StatusBadRequest, words)
	}
	d.ask("DELETE", "/v1/kv?prefix=a", "to=a").want(t, "a body", http.StatusBadRequest, "no body")
	d.ask("DELETE", "/v1/kv?prefix=a", "", "If-Match", `"1-0"`).want(t, "a condition", http.StatusBadRequest, "no condition")
	d.ask("DELETE", "/v1/kv?prefix=a", "", "Idempotency-Key", "1").want(t, "an id", http.StatusBadRequest, "in steps")
	d.ask("POST", "/v1/kv", `{"do":[{"run":["KATA","DELRANGE","{t}"]}]}`).want(t, "in a transaction", http.StatusBadRequest, "")
	if got := d.list("/v1/kv").order; len(got) != 2 {
		t.Errorf("the keys %q are left, want two", got)
	}
}

func TestDeletionIsIdempotent(t *testing.T) {
	d := open(t, httpapi.Config{})
	for range 2 {
		d.run(`["SET","{t}a","x"]`)
		d.ask("DELETE", "/v1/kv?prefix={t}", "", "Idempotency-Key", "1").want(t, "DELETE", http.StatusOK, `{"deleted":1,"atomic":true}`)
	}
	d.ask("GET", "/v1/kv/{t}a", "").want(t, "the key that was written between the attempts", http.StatusOK, "x")
}

func TestDeletionInStepsReportsItsProgress(t *testing.T) {
	d := open(t, httpapi.Config{})
	values, _ := d.fill(200)
	deletions := 0
	d.node.before = func(op *command.Operation) *command.Reply {
		if op.Spec.Name != "del" {
			return nil
		}
		deletions++
		if deletions != 2 {
			return nil
		}
		return new(command.ErrorReply(katakv.Errorf(katakv.CodeClusterDown, "no leader")))
	}
	failed := d.ask("DELETE", "/v1/kv?prefix=user:", "")
	left := len(d.list("/v1/kv").order)
	failed.want(t, "a failure", http.StatusServiceUnavailable, fmt.Sprintf("at least %d keys were deleted", len(values)-left))
	failed.want(t, "a failure", http.StatusServiceUnavailable, `"outcome":"unknown"`)
	d.ask("DELETE", "/v1/kv?prefix=user:", "").want(t, "the rest", http.StatusOK, `"atomic":false`)
	if got := d.list("/v1/kv?prefix=user:").order; len(got) != 0 {
		t.Errorf("the keys %q are left", got)
	}
}

func TestRangesOfRestrictedUsers(t *testing.T) {
	d := open(t, httpapi.Config{})
	d.run(`["SET","{app}:1","x"]`, `["JSON.SET","{app}:2","$","\"secret\""]`, `["SET","{app}s","secret"]`)
	for _, tt := range []struct {
		rules, method, query string
		status               int
		words                string
	}{
		{"~{app}:* +get +scan", "GET", "reverse=true&limit=1", 200, `"key":"{app}:2"`},
		{"~{app}:* +get +scan", "GET", "prefix={app}", 200, `"elements":8}`},
		{"~{app}:* +get +scan +del", "DELETE", "prefix={app}", 403, "access a key"},
		{"~{app}:* +get +scan +del", "DELETE", "prefix={ap", 403, "access a key"},
		{"~{app}:* +get +scan +del", "DELETE", "from={app}:&to={app}t", 403, "access a key"},
		{"~{app}: ~{app}:? +get +scan +del", "DELETE", "prefix={app}:", 403, "access a key"},
		{"%R~* +get +scan +del", "DELETE", "prefix={app}:", 403, "access a key"},
		{"~* +get +scan", "DELETE", "prefix={app}:", 403, "'del'"},
		{"~* +get +del", "DELETE", "prefix={app}:", 403, "'scan'"},
		{"~{app}:* +get +scan +del", "DELETE", "from={app}:1&to={app}:3", 200, `"deleted":2,`},
	} {
		var rules [][]byte
		for rule := range strings.FieldsSeq(tt.rules) {
			rules = append(rules, []byte(rule))
		}
		user, err := access.New("app").With(rules)
		if err != nil {
			t.Fatal(err)
		}
		w := httptest.NewRecorder()
		d.api.ServeHTTP(w, httptest.NewRequestWithContext(auth.WithUser(t.Context(), user), tt.method, "/v1/kv?"+tt.query, http.NoBody))
		if got := w.Body.String(); w.Code != tt.status || !strings.Contains(got, tt.words) || strings.Contains(got, "secret") {
			t.Errorf("%+v: got %d %s", tt, w.Code, got)
		}
	}
}

// During a rolling upgrade, listings are as in the previous release.
func TestListingBelowTheFeatureLevel(t *testing.T) {
	d := open(t, httpapi.Config{})
	values, tags := d.fill(100)
	large := strings.Repeat("v", 300<<10)
	values["large"], tags["large"] = large, strings.Trim(d.ask("PUT", "/v1/kv/large", large).header.Get("ETag"), `"`)
	stored := d.list("/v1/kv?order=stored").order
	d.node.topology.Map.FeatureLevel = feature.KeyRanges - 1
	d.node.before = func(op *command.Operation) *command.Reply {
		if op.Spec.Name != "page" {
			t.Errorf("an older node is sent %s", op.Spec.Name)
		}
		return nil
	}
	got := d.list("/v1/kv")
	got.want(t, "all", "", values, tags)
	if !slices.Equal(got.order, stored) {
		t.Error("the keys are not in stored order")
	}
	for _, query := range []string{"order=key", "reverse=true", "from=a", "to=b"} {
		d.ask("GET", "/v1/kv?"+query, "").want(t, query, http.StatusNotImplemented, "feature level 17")
	}
	d.ask("DELETE", "/v1/kv?prefix=a", "").want(t, "DELETE", http.StatusNotImplemented, "feature level 17")
}
