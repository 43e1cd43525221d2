package failures_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// mockIndexes describes an index with synonyms for each field of the hash "indexes". Its value is the type of "color".
const mockIndexes = `#!lua name=mock
redis.register_function{function_name='search', flags={'no-writes'}, callback=function(_, args)
	redis.call('SELECT', 0)
	if args[1] == 'FT._LIST' then return redis.call('HKEYS', 'indexes') end
	if args[1] == 'FT.SYNDUMP' then return {'crimson', {'1'}} end
	return {'index_name', args[2], 'index_definition', {'key_type', 'HASH', 'prefixes', {'item:'}},
		'attributes', {{'identifier', 'color', 'attribute', 'color', 'type', redis.call('HGET', 'indexes', args[2])}}}
end}`

func TestMigrateSearchIndexes(t *testing.T) {
	const items = 300
	addr := harness.Start(t, localcluster.Options{Nodes: 1}).Nodes[0].Plain
	redis := startMock(t, []string{"testdata/mocksearch.c"})
	here, there := harness.Dial(t, addr), harness.Dial(t, redis.addr)
	run := func(args []string, words ...string) {
		t.Helper()
		p := startImport(t, append(args, "--addr", addr)...)
		if err := p.Wait(); err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		for _, want := range words {
			if p.said(want) != nil {
				t.Errorf("%q did not say %q:\n%s", args, want, p.output())
			}
		}
	}
	wantAll := func(conn *client.Conn, index, query string) {
		t.Helper()
		if got := harness.Do(t, conn, "FT.SEARCH", index, query, "LIMIT", 0, 0).Elems[0].Int; got != items {
			t.Errorf("%s finds %d keys for %s, want %d", index, got, query, items)
		}
	}
	harness.Do(t, there, "FUNCTION", "LOAD", mockIndexes)
	harness.Do(t, there, "HSET", "indexes", "same", "TEXT", "changed", "TEXT", "shapes", "GEOSHAPE")
	for i := range items {
		harness.Do(t, there, "HSET", fmt.Sprint("item:", i), "color", "red")
	}
	run([]string{"import", "redis://" + redis.addr, "--look"}, `Problem: search index "shapes"`, "GEOSHAPE")

	state := filepath.Join(t.TempDir(), "state")
	following := startImport(t, "import", "redis://"+redis.addr, "--addr", addr, "--state", state)
	following.waitToFollow(t)
	harness.Eventually(t, func() error { return following.said(`LEFT OUT: search index "shapes"`) })
	following.interrupt(t)
	wantAll(here, "changed", "@color:red")

	// The cutover applies the source's changes, and keeps what the user has added to the target.
	harness.Do(t, there, "HSET", "indexes", "changed", "TAG", "late", "TAG")
	harness.Do(t, here, "FT.ALIASADD", "mine", "changed")
	harness.Do(t, here, "FT.CREATE", "shapes", "SCHEMA", "color", "TEXT", "PHONETIC", "dm:en")
	run([]string{"import", "redis://" + redis.addr, "--state", state, "--switch"}, `LEFT OUT: synonyms of search index "late"`)
	wantAll(here, "same", "@color:red")
	wantAll(here, "mine", "@color:{red}")
	wantAll(here, "late", "@color:{red}")
	wantAll(here, "shapes", "rad")

	harness.Do(t, there, "SAVE")
	run([]string{"import", filepath.Join(redis.dir, "dump.rdb")})
	wantAll(here, "latest", "@color:{red}")

	harness.Do(t, here, "SELECT", 2)
	if got := harness.Do(t, here, "FT._LIST"); len(got.Elems) > 0 {
		t.Errorf("database 2 has %v", got)
	}
	harness.Do(t, there, "CONFIG", "SET", "min-slaves-to-write", 0)
	run([]string{"import", redis.url(), "--database", "2", "--state", state + "2", "--switch"})
	wantAll(here, "late", "@color:{red}")

	const named = `LEFT OUT: search index "late" in database 2`
	run([]string{"export", filepath.Join(t.TempDir(), "dump.rdb")}, named)
	run([]string{"export", "redis://" + startRedis(t).addr}, named, "unknown command")

	otherAddr := harness.Start(t, localcluster.Options{Nodes: 1}).Nodes[0].Plain
	other := harness.Dial(t, otherAddr)
	harness.Do(t, other, "FT.CREATE", "late", "SCHEMA", "color", "TEXT")
	run([]string{"export", "redis://" + otherAddr}, `"late" in database 0: the target has another definition`)
	wantAll(other, "late", "@color:red")
	wantAll(other, "shapes", "rad")
	wantAll(other, "latest", "@color:{red}")
	harness.Do(t, other, "SELECT", 2)
	wantAll(other, "late", "@color:{red}")
}
