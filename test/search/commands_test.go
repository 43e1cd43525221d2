package search

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// The vectors are 12.078431, 48.564705 and 195.26274.
const shop = `FT.CREATE shop PREFIX 1 p: SCHEMA name TEXT note TEXT color TAG price NUMERIC SORTABLE at GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2
	HSET p:1 name 'running shoes' color red price 30 at 2.35,48.85 v CCCC => 5
	HSET p:2 name 'shoes made to run' color blue,red price 10 at 13.4,52.5 v BBBB => 5
	HSET p:3 name hat note shoes price 20 v AAAA => 4
	HSET p:bad price free => 1
	FT.SEARCH shop * LIMIT 0 0 => (3)`

func TestSearchOptionsAndReplies(t *testing.T) {
	c := harness.Borrow(t)
	openDialog(t, c.Nodes[0].Plain).run(shop + `
		FT.CREATE people ON JSON PREFIX 1 j: SCHEMA $.age AS age NUMERIC $.name AS name TAG
		JSON.SET j:1 $ {"name":"Ann","age":7}
		FT.ALIASADD store shop`)
	for _, addr := range []string{c.Nodes[1].Plain, c.Nodes[2].Cluster} {
		d := openDialog(t, addr)
		d.run(`ft.search store hat => (1 p:3 (...note shoes...))
			FT.SEARCH shop * SORTBY price DESC LIMIT 1 5 RETURN 5 price AS cost color color => (3 p:3 (cost 20) p:2 (cost 10 color blue,red))
			FT.SEARCH shop * SORTBY name RETURN 0 => (3 p:3 p:1 p:2)
			FT.SEARCH shop hat NOCONTENT WITHSCORES SCORER DOCSCORE WITHPAYLOADS WITHSORTKEYS SORTBY price => (1 p:3 1 nil #20)
			FT.SEARCH shop run LIMIT 0 0 => (2)
			FT.SEARCH shop run VERBATIM NOCONTENT => (1 p:2)
			FT.SEARCH shop runs LANGUAGE russian NOCONTENT => (0)
			FT.SEARCH shop 'the hat' NOCONTENT => (1 p:3)
			FT.SEARCH shop 'the hat' NOSTOPWORDS => (0)
			FT.SEARCH shop 'run shoes' SLOP 0 NOCONTENT => (1 p:1)
			FT.SEARCH shop 'shoes run' INORDER NOCONTENT => (1 p:2)
			FT.SEARCH shop shoes INFIELDS 1 note NOCONTENT => (1 p:3)
			FT.SEARCH shop shoes INKEYS 2 p:2 p:9 NOCONTENT => (1 p:2)
			FT.SEARCH shop shoes FILTER price (10 +inf FILTER price 0 25 NOCONTENT => (1 p:3)
			FT.SEARCH shop * GEOFILTER at 13 52 100 km NOCONTENT TIMEOUT 0 => (1 p:2)
			FT.SEARCH shop 'shoes=>[KNN 2 @v $q]' PARAMS 4 q AAAA unused 1 DIALECT 2 => (2 p:3 (__v_score 0 ...) p:2 (__v_score 1331.2...))
			FT.SEARCH shop '*=>[KNN 2 @v $q AS d]' PARAMS 2 q CCCC DIALECT 2 SORTBY price RETURN 1 d => (2 p:2 (d 21520...) p:1 (d 0))
			FT.SEARCH people * SORTBY age => (1 j:1 (age 7 $ {"name":"Ann","age":7}))
			FT.SEARCH people * RETURN 3 name $.age $.none => (1 j:1 (name Ann $.age 7))
			FT.SEARCH people * RETURN 1 name DIALECT 3 => (1 j:1 (name ["Ann"]))
			FT.AGGREGATE shop '*=>[KNN 2 @v $q]' DIALECT 2 GROUPBY 0 REDUCE SUM 1 @price AS sum PARAMS 2 q AAAA => (1 (sum 30))
			FT.TAGVALS shop color => (blue red)
			FT.EXPLAIN shop 'hat|cap' => UNION {...
			FT.EXPLAINCLI shop 'hat|cap' => (UNION {...)
			FT.CONFIG GET default_dialect => ((DEFAULT_DIALECT 1))
			FT.CONFIG SET MAXSEARCHRESULTS -1
			MODULE LIST => ...(name search ver 80800 ...
			COMMAND INFO ft.search => ((ft.search -3 (readonly module) 0 0 0 (@read @search @slow)...`)
		info := d.do("FT.INFO store").Elems
		for at, want := range map[int]string{
			0: "index_name shop", 8: "num_docs 3", 38: "hash_indexing_failures 1", 40: "indexing 0", 42: "percent_indexed 1",
			44: "gc_stats (bytes_collected", 46: "cursor_stats (global_idle",
		} {
			if got := info[at].Text() + " " + replyLine(info[at+1]); !strings.HasPrefix(got, want) {
				t.Errorf("FT.INFO has %q at position %d, want %q", got, at, want)
			}
		}
		d.run(`HELLO 3 => {...}
			FT.SEARCH shop hat WITHSCORES SCORER DOCSCORE RETURN 1 price => {attributes () format STRING results ({id p:3 score ~1 extra_attributes {price 20} values ()}) total_results 1 warning ()}
			FT.AGGREGATE shop hat LOAD 1 price WITHCURSOR => ({attributes () format STRING results ({extra_attributes {price 20} values ()}) total_results 1 warning ()} 0)
			FT.INFO shop => {index_name shop ... attributes ({identifier name ... num_docs 3 ... error key p:bad}...}
			FT._LIST => <people shop>
			FT.ALIASLIST shop => <store>
			FT.CONFIG GET ON_* => {ON_TIMEOUT fail}`)
	}
}

func TestSearchErrorTexts(t *testing.T) {
	openDialog(t, harness.Borrow(t).Nodes[0].Plain).run(shop + `
		FT.CREATE shop SCHEMA a TAG => -Index already exists
		FT.CREATE other FILTER '@a ==' SCHEMA a TAG => -...
		FT.SEARCH other * => -other: no such index
		FT.INFO other => -Unknown index name
		FT.DROPINDEX other => -Unknown Index name
		FT.ALIASDEL shop => -Alias does not exist
		FT.DROPINDEX shop KEEPDOCS => -Unknown argument...
		FT.SEARCH shop (( => -Syntax error...
		FT.SEARCH shop * LIMIT 0 -1 => -Bad arguments for LIMIT...
		FT.SEARCH shop * SORTBY size => -Property ... not loaded nor in schema
		FT.SEARCH shop * WITHCURSOR => -Unknown argument...WITHCURSOR...
		FT.SEARCH shop * EXPLAINSCORE => -ERR EXPLAINSCORE is not supported...
		FT.TAGVALS shop price => -Not a tag field
		FT.CONFIG SET ON_TIMEOUT return => -ERR ON_TIMEOUT is fixed at fail...
		FT.SUGADD s a 1 => -ERR unknown command 'FT.SUGADD': KataKV does not support...
		EVAL 'return redis.call("FT.SEARCH", "shop", "*")' 0 => -...not allowed from script...`)
}

func TestDropWithDocuments(t *testing.T) {
	d := openDialog(t, harness.Borrow(t).Nodes[0].Plain)
	d.addItems(harness.Sized(1500, 120_000), "")
	d.run(`SET item:string 1
		HSET other n 1 => 1
		FT.DROPINDEX items DD
		DBSIZE => 2
		FT.CREATE all SCHEMA n NUMERIC
		FT.DROPINDEX all ''
		FT.CREATE all SCHEMA n NUMERIC
		FT.DROP all KEEPDOCS
		DBSIZE => 2
		FT.CREATE all SCHEMA n NUMERIC
		FT.DROP all
		KEYS * => (item:string)
		FT._LIST => ()`)
}

func TestSearchInMulti(t *testing.T) {
	d := openDialog(t, harness.Borrow(t).Nodes[0].Plain)
	d.run(shop + `
		MULTI
		HGET p:1 price => QUEUED
		FT.SEARCH shop * LIMIT 0 0 => QUEUED
		SELECT 1 => QUEUED
		FT.INFO shop => QUEUED
		SELECT 0 => QUEUED
		FT.TAGVALS shop color => QUEUED
		DEL p:1 p:2 => QUEUED
		FT._LIST => QUEUED
		EXEC => (30 (3) OK -Unknown index name OK (blue red) 2 (shop))
		MULTI
		FT.DROPINDEX shop => -ERR indexes and aliases cannot change inside a transaction...
		EXEC => -EXECABORT...`)
	for _, write := range []string{"DEL p:3", "FLUSHDB", `EVAL 'redis.call("DEL", KEYS[1])' 1 p:3`} {
		d.run(`MULTI
			%s => QUEUED
			FT.SEARCH shop * => -ERR a search cannot see the earlier writes of its transaction...
			EXEC => -EXECABORT...
			MULTI
			FT.SEARCH shop * NOCONTENT => QUEUED
			EXEC => ((1 p:3))`, write)
	}
}

func TestCursorsThroughAnyNode(t *testing.T) {
	c := harness.Borrow(t)
	d := openDialog(t, c.Nodes[0].Plain)
	d.addItems(7, "")
	const open = "FT.AGGREGATE items * WITHCURSOR COUNT 2 MAXIDLE %d SORTBY 1 @n MAX 100"
	first := d.do(open, 300_000).Elems
	if got, id := replyLine(first[0]), first[1].Int; got != "(7 (n 0) (n 1))" || id >= 1<<53 {
		t.Errorf("got %s and cursor %d", got, id)
	}
	openDialog(t, c.Nodes[0].Cluster).run("FT.CURSOR READ items %d => ((7 (n 2) (n 3)) %[1]d)", first[1].Int)
	other := openDialog(t, c.Nodes[1].Plain)
	other.run(`DEL item:6 => 1
		FT.CURSOR READ items %d COUNT 1 => ((7 (n 4)) %[1]d)
		FT.CURSOR READ items %[1]d COUNT 2 => ((7 (n 5) (n 6)) 0)
		FT.CURSOR READ items %[1]d => -Cursor not found...
		FT.CURSOR READ items -1 => -Cursor not found...
		FT.CURSOR GC items 0 => 0
		FT.CURSOR DEL items %[2]d
		FT.CURSOR DEL items %[2]d => -Cursor does not exist`, first[1].Int, d.do(open, 300_000).Elems[1].Int)

	idle := d.do(open, 1).Elems[1].Int
	harness.Eventually(t, func() error {
		if stats := replyLine(d.do("FT.INFO items").Elems[47]); !strings.HasSuffix(stats, "index_total 0)") {
			return fmt.Errorf("the idle cursor remains: %s", stats)
		}
		return nil
	})
	other.run("FT.CURSOR READ items %d => -Cursor not found...", idle)
}

func TestSearchPermissions(t *testing.T) {
	addr := harness.Start(t, localcluster.Options{Nodes: 1, Replicas: 1, Shards: 2}).Nodes[0].Plain
	admin, user := openDialog(t, addr), openDialog(t, addr)
	admin.run(shop + `
		FT.CREATE both PREFIX 2 p: secret: SCHEMA color TAG
		FT.ALIASADD alias both
		ACL SETUSER reader on >pass +@search +@transaction %%R~p:*`)
	user.run("AUTH reader pass")
	for command := range strings.SplitSeq("SEARCH # *,AGGREGATE # *,INFO #,TAGVALS # color,EXPLAIN # a,DROPINDEX #,"+
		"ALTER # SCHEMA ADD a TAG,ALIASADD mine #,ALIASUPDATE # shop,ALIASDEL #,ALIASLIST #,CURSOR READ # 1,HYBRID # SEARCH * VSIM @v AAAA", ",") {
		for _, name := range []string{"both", "alias"} {
			user.run("FT.%s => -NOPERM No permissions to access a key", strings.Replace(command, "#", name, 1))
		}
	}
	const open = "FT.AGGREGATE shop * LOAD 1 price WITHCURSOR COUNT 1"
	own := user.do(open).Elems[1].Int
	user.run(`FT._LIST => (shop)
		FT._ALIASLIST => ()
		FT.CREATE everything SCHEMA a TAG => -NOPERM...
		FT.DROPINDEX shop DD => -NOPERM...
		FT.DROP shop => -NOPERM...
		MULTI
		FT.SEARCH shop * LIMIT 0 0 => QUEUED
		FT.SEARCH alias * => QUEUED
		EXEC => ((3) -NOPERM...)
		FT.CURSOR READ shop %d => -Cursor not found...
		FT.CURSOR DEL shop %[1]d => -Cursor does not exist
		FT.CURSOR READ shop %[2]d => ((3 (price 10)) %[2]d)`, admin.do(open).Elems[1].Int, own)
	admin.run("ACL SETUSER reader +eval")
	user.run(`EVAL '%s' 0 shop => shop
		EVAL '%[1]s' 0 alias => -NOPERM ACL failure in script: No permissions to access a key...`, indexNameScript)
	admin.run(`ACL LOG 1 => ...reason key ... object secret:* username reader...
		ACL SETUSER reader resetkeys ~own:*`)
	user.run(`FT.CURSOR READ shop %d => -NOPERM...
		FT.CREATE own PREFIX 1 own: SCHEMA a TAG
		FT.CURSOR READ own %[1]d => -Cursor not found...
		FT.DROPINDEX own DD`, own)
}

func TestLargeAndDeepPages(t *testing.T) {
	const items, pageSize = 10_000, 1000
	c := harness.Borrow(t)
	d := openDialog(t, c.Nodes[0].Plain)
	padding := strings.Repeat("x", harness.Sized(300, 20<<10))
	d.addItems(items, padding)
	check := func(offset, count int) {
		page := d.do("FT.SEARCH items * SORTBY n LIMIT %d %d", offset, count).Elems
		if page[0].Int != items || len(page) != 1+2*count {
			t.Fatalf("LIMIT %d %d: got %d elements and a total of %d", offset, count, len(page), page[0].Int)
		}
		for i := range count {
			if key := page[1+2*i].Text(); key != fmt.Sprint("item:", offset+i) || page[2+2*i].Elems[3].Text() != padding {
				t.Fatalf("LIMIT %d %d: result %d is %s, or has the wrong content", offset, count, i, key)
			}
		}
	}
	// A reply that is sent in parts must be skipped as a whole. PING reports errors of the connection.
	_ = d.conn.Send("CLIENT", "REPLY", "SKIP")
	_ = d.conn.Send("FT.SEARCH", "items", "*", "LIMIT", 0, 1000)
	d.run("PING => PONG")
	d = openDialog(t, c.Nodes[1].Cluster)
	check(0, items)
	for offset := 0; offset < items; offset += pageSize {
		check(offset, pageSize)
	}
	// Far more than a millisecond of work.
	d.run("FT.AGGREGATE items * TIMEOUT 1 LOAD 1 padding %s => -Timeout limit was reached...",
		strings.Repeat("FILTER upper(@padding)!=@padding ", 500))
}
