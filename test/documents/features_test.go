package documents

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// fixture is a cluster in which the keys a and b, of different shards, hold the same document.
type fixture struct {
	session
	cluster *localcluster.Cluster
	// other is connected to another node.
	other session
	text  string
}

// catalog returns a document of about 100 bytes per item.
func catalog(items int) string {
	all := make([]string, items)
	for i := range all {
		all[i] = fmt.Sprintf(`{"id":%d,"text":"%080d"}`, i, i)
	}
	return `{"n":0,"on":true,"name":"x","items":[` + strings.Join(all, ",") + `],"log":[]}`
}

// TestWithOtherFeatures combines small and large documents with the rest of the store.
func TestWithOtherFeatures(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	harness.Change(t, c, "set", "leader-placement=even", "max-value-bytes=16MiB", "notify-keyspace-events=Kd")
	both := []int{2, 1000}
	for _, test := range []struct {
		name  string
		run   func(fixture)
		items []int
	}{
		{"types", fixture.types, both},
		{"TTLs", fixture.expiry, both},
		{"transactions", fixture.transactions, both},
		{"scripts", fixture.scripts, both},
		{"pipelines", fixture.pipelines, both},
		{"contention", fixture.contention, both},
		{"copies", fixture.copies, []int{2, 100_000}},
		{"limits", fixture.limits, []int{1000}},
		{"ACLs", fixture.permissions, []int{2}},
		{"events", fixture.events, both},
		{"tracking", fixture.tracking, both},
		{"eviction", fixture.eviction, []int{1000}},
	} {
		for _, items := range test.items {
			t.Run(fmt.Sprintf("%s, %d items", test.name, items), func(t *testing.T) {
				f := fixture{connect(t, c.Nodes[0].Plain), c, connect(t, c.Nodes[1].Plain), catalog(items)}
				f.run("FLUSHALL \n JSON.SET a $ " + f.text + "\n JSON.SET b $ " + f.text)
				test.run(f)
			})
		}
	}
	harness.SameChecksums(t, c)
}

func (f fixture) wantOriginal(key string) {
	f.t.Helper()
	f.run("JSON.GET " + key + " => " + bulk(f.text))
}

func (f fixture) types() {
	f.run(`TYPE a => ReJSON-RL
		GET a => -WRONGTYPE...
		HSET a f v => -WRONGTYPE...
		SET b {}
		JSON.GET b => -...
		JSON.SET b $ 1 => -...
		MGET a b => (nil '{}')
		JSON.MGET b a c a $.n => (nil '[0]' nil '[0]')
		SCAN 0 TYPE ReJSON-RL COUNT 1000 => ('0' ('a'))`)
}

func (f fixture) expiry() {
	f.run(`EXPIREAT a 4102444800 => 1
		JSON.NUMINCRBY a $.n 1 => '[1]'
		JSON.SET a $ []
		JSON.MSET a $ ` + f.text + ` b $.n 1
		JSON.MERGE a $ {"items":null}
		EXPIRETIME a => 4102444800
		JSON.DEL a => 1
		JSON.SET a $ 1
		TTL a => -1
		PEXPIRE b 1 => 1`)
	harness.Eventually(f.t, func() error {
		if got := harness.Do(f.t, f.conn, "JSON.GET", "b"); !got.IsNull() {
			return fmt.Errorf("got %v from a key that must expire", got)
		}
		return nil
	})
	f.run(`JSON.SET b $.n 1 => -ERR new objects...
		JSON.SET b $ {"items":[]} NX
		JSON.GET b => '{"items":[]}'
		TTL b => -1`)
}

func (f fixture) transactions() {
	const transfer = `MULTI
		JSON.NUMINCRBY a $.n -1 => QUEUED
		JSON.NUMINCRBY b $.n 1 => QUEUED
		JSON.MGET a b .n => QUEUED
		EXEC => `
	f.run("WATCH a b")
	f.other.run("JSON.SET b $.items[1].id 7") // the size stays the same
	f.run(transfer + "nil \n WATCH a b")
	f.other.run("JSON.SET b $.n 7 NX => nil \n JSON.DEL a $.absent => 0 \n JSON.TOGGLE a $.n => (nil)")
	f.run(transfer + "('[-1]' '[1]' ('-1' '1'))")
	f.run(`# An error in any shard cancels the whole JSON.MSET.
		SET c string
		JSON.MSET a $.n 5 b $.n { => -...
		JSON.MSET a $.n 5 b $.n 5 absent $.n 5 => -ERR new objects...
		JSON.MSET a $.n 5 b $.n 5 c $ 5 => -...
		JSON.MSET a $.n 5 b $.log[3] 5 => -...
		MULTI
		JSON.MSET a $.n 5 b $.n 5 absent $.n 5 => QUEUED
		EXEC => (-ERR new objects...
		JSON.MGET a b .n => ('-1' '1')
		JSON.MSET a $.n 2 b $.n 3 a $.name "y"
		JSON.MGET a b $["n","name"] => ('[2,"y"]' '[3,"x"]')
		KATA ONCE ` + fmt.Sprint(len(f.text)) + ` JSON.NUMINCRBY a $.n 1 => '[3]'
		KATA ONCE ` + fmt.Sprint(len(f.text)) + ` JSON.NUMINCRBY a $.n 1 => '[3]'`)
}

func (f fixture) scripts() {
	const move = `redis.call("json.arrappend", "b", ".log", redis.call("json.arrpop", "a", ".items", 1))`
	f.run(`EVAL '` + move + ` error("undo")' 2 a b => -...
		EVAL_RO '` + move + `' 2 a b => -...`)
	f.wantOriginal("a")
	f.wantOriginal("b")
	f.run(`EVAL '` + move + ` return cjson.decode(redis.call("json.get", "b")).log[1].id' 0 => 1
		JSON.MGET a b $.*[?(@.id==1)].id => ('[]' '[1,1]')
		EVAL 'redis.call("json.mset", "a", "n", 1, "b", "n", 2) return redis.call("json.mget", "a", "b", "n")' 0 => ('1' '2')
		EVAL 'return {redis.call("json.numincrby", "a", "$.n", 1), redis.call("json.type", "a")}' 1 a => ('[2]' 'object')
		EVAL 'redis.setresp(3) return redis.call("json.numincrby", "a", "$.n", 1)' 1 a => (3)`)
}

func (f fixture) pipelines() {
	var commands [][]any
	var want []string
	for i := range 30 {
		commands = append(commands, []any{"JSON.MSET", "a", ".n", i, "b", ".n", -i}, words("JSON.NUMINCRBY a .n 1"),
			words("JSON.ARRAPPEND b .log 0"), words("JSON.MGET a b .n"))
		want = append(want, fmt.Sprintf("OK '%d' %[1]d ('%[1]d' '%d')", i+1, -i))
	}
	if got := list(mapped(f.pipeline(commands...), show)...); got != list(want...) {
		f.t.Error(difference(got, list(want...)))
	}
}

// contention mixes single-key and cross-shard writes to the same documents through all nodes.
func (f fixture) contention() {
	const clients, rounds = 6, 15
	var running sync.WaitGroup
	for i := range clients {
		conn := harness.Dial(f.t, f.cluster.Nodes[i%len(f.cluster.Nodes)].Plain)
		do := func(args ...any) client.Value {
			reply, err := conn.Do(f.t.Context(), args...)
			if err != nil {
				f.t.Errorf("%v: %v", args, err)
			}
			return reply
		}
		running.Go(func() {
			for round := range rounds {
				do("JSON.NUMINCRBY", "a", "$.items[0].id", 1)
				do("JSON.MSET", "a", "$.n", i*rounds+round, "b", "$.n", i*rounds+round)
				do("EVAL", `for _, k in ipairs(KEYS) do redis.call("json.arrappend", k, ".log", ARGV[1]) end`, 2, "a", "b", i)
				if got := mapped(do("JSON.MGET", "a", "b", `$["n","log"]`).Elems, show); len(got) != 2 || got[0] != got[1] {
					f.t.Errorf("got %s, want two equal replies", got)
				}
			}
		})
	}
	running.Wait()
	f.run(fmt.Sprintf("JSON.GET a .items[0].id => '%d' \n JSON.ARRLEN b .log => %[1]d", clients*rounds))
}

func (f fixture) copies() {
	f.run(`EXPIREAT a 4102444800 => 1
		JSON.SET b $.items[1] "replaced"
		RENAME a b
		EXISTS a => 0
		COPY b a => 1
		EXPIRETIME a => 4102444800
		COPY a {a}copy => 1
		JSON.DEL a $.items[1:] => ` + fmt.Sprint(strings.Count(f.text, `"id"`)-1) + `
		JSON.GET a $..id => '[0]'`)
	f.wantOriginal("b")
	harness.Do(f.t, f.conn, "RESTORE", "a", 0, harness.Do(f.t, f.conn, "DUMP", "{a}copy").Bytes, "REPLACE")
	f.run("MOVE a 1 => 1 \n SELECT 1")
	f.wantOriginal("a")
}

func (f fixture) limits() {
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	f.run(`JSON.SET c $ ` + nested(128) + `
		JSON.GET c => ` + bulk(nested(128)) + `
		JSON.SET a $ ` + nested(129) + ` => -...
		JSON.SET a $ ` + nested(1_000_000) + ` => -...
		JSON.ARRAPPEND a $.log ` + nested(127) + ` => -...
		JSON.MSET a $.n 1 b $.n ` + nested(128) + ` => -...
		JSON.STRAPPEND a $..text "` + strings.Repeat("x", 20_000) + `" => -...
		JSON.SET a $..id "` + strings.Repeat("x", 1<<20) + `" => -...
		JSON.GET c $` + strings.Repeat("..*", 20) + ` => -...
		JSON.DEL a $.items[ => -...
		JSON.DEL a $[?` + strings.Repeat("(", 100_000) + ` => -...`)
	f.wantOriginal("a")
	f.run("JSON.RESP c => ([ ([ ([...") // at least one of the nodes forwards this deep reply
	f.other.run("JSON.RESP c => ([ ([ ([...")
}

func (f fixture) permissions() {
	f.run(`ACL SETUSER editor on >secret +@json +eval ~a %R~b
		ACL SETUSER reader on >secret +@read ~*
		AUTH editor secret
		JSON.SET a $.n 1
		JSON.MGET a b $.n => ('[1]' '[0]')
		JSON.MGET a c $.n => -NOPERM...
		JSON.MSET a $.n 2 b $.n 2 => -NOPERM...
		JSON.DEBUG MEMORY c => -NOPERM...
		EVAL 'return redis.call("json.del", "b")' 1 a => -...
		DEL a => -NOPERM...
		AUTH reader secret
		JSON.ARRPOP a $.items => -NOPERM...
		JSON.MGET a b $.n => ('[1]' '[0]')`)
}

// eachWrite has every kind of write to the key a.
var eachWrite = []string{
	"json.set a $.items[1].id 2", "json.mset a $.n 1 b $.n 1", `json.merge a $ {"n":2}`, "json.numincrby a $.n 1",
	"json.nummultby a $.n 2", "json.toggle a $.on", `json.strappend a $.name "y"`, "json.arrappend a $.items 1",
	"json.arrinsert a $.items 0 1", "json.arrpop a $.items", "json.arrtrim a $.items 1 -1", "json.clear a $.items",
	"json.del a $.n", "json.del a",
}

func (f fixture) events() {
	s := subscribe(f.t, f.cluster.Nodes[2].Plain, "__keyspace@0__:a")
	f.run(`JSON.CLEAR a $.items[0] => 1`)
	for s.next() != "json.clear" { // events of the setup may still arrive
		continue
	}
	for _, write := range eachWrite {
		f.run("JSON.DEL a $.absent => 0 \n JSON.SET a $ 1 NX => nil") // no change, no event
		harness.Do(f.t, f.conn, words(write)...)
		if got := s.next(); got != words(write)[0] {
			f.t.Fatalf("%s: got the event %s", write, got)
		}
	}
}

func (f fixture) tracking() {
	s := subscribe(f.t, f.cluster.Nodes[0].Plain, "__redis__:invalidate")
	f.run(fmt.Sprint("CLIENT TRACKING ON REDIRECT ", s.id))
	reads := []string{"JSON.GET a $.n", "JSON.MGET c a $.n", "JSON.OBJLEN a"}
	for i, write := range eachWrite {
		harness.Do(f.t, f.conn, words(reads[i%len(reads)])...)
		harness.Do(f.t, f.other.conn, words(write)...)
		if got := s.next(); got != "a" && got != "" { // a new leader may invalidate all keys
			f.t.Fatalf("%s invalidated %s", write, got)
		}
	}
}

// eviction grows small documents in place, so the limit must count their parts.
func (f fixture) eviction() {
	const limit, written = 1 << 20, 40
	f.run(fmt.Sprintf("SELECT 2 \n CONFIG SET maxmemory %d maxmemory-policy allkeys-lru", limit))
	for i := range written {
		f.run(fmt.Sprintf("JSON.SET %d $ [] \n JSON.ARRAPPEND %[1]d $ %s => (1)", i, f.text))
	}
	harness.Eventually(f.t, func() error {
		f.run("JSON.SET last $ [" + f.text + "]")
		if n := int(harness.Do(f.t, f.conn, "DBSIZE").Int); n < 2 || n > limit/len(f.text)+1 {
			return fmt.Errorf("%d documents of %d bytes remain", n, len(f.text))
		}
		return nil
	})
	f.run("CONFIG SET maxmemory-policy noeviction")
	for _, key := range harness.Do(f.t, f.conn, "KEYS", "*").Elems {
		f.wantOriginal(key.Text() + " [0]")
	}
	harness.Eventually(f.t, func() error {
		if got := show(f.pipeline([]any{"JSON.ARRAPPEND", "last", "$", f.text})[0]); !strings.HasPrefix(got, "-OOM") {
			return fmt.Errorf("got %s, want -OOM", got)
		}
		return nil
	})
	f.run("JSON.DEL last $[0].items => 1")
}
