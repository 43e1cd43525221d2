package search

import (
	"testing"

	"github.com/katakv/katakv/test/harness"
)

func TestFilterWithMissingFields(t *testing.T) {
	openDialog(t, harness.Borrow(t).Nodes[0].Plain).run(`
		FT.CREATE either FILTER '@x==1 || @y==1' SCHEMA x NUMERIC y NUMERIC
		FT.CREATE negated FILTER '!(@x+1==2)' SCHEMA y NUMERIC
		FT.CREATE unequal FILTER '@x!=1' SCHEMA y NUMERIC
		HSET a y 1 => 1
		HSET b x 1 => 1
		HSET c x 2 => 1
		FT.SEARCH either * NOCONTENT => (2 a b)
		FT.SEARCH negated * NOCONTENT => (2 a c)
		FT.SEARCH unequal * NOCONTENT => (1 c)
		FT.AGGREGATE either * FILTER '@x==1 || @y==1' => -Could not find the value...`)
}

func TestReturnedValues(t *testing.T) {
	openDialog(t, harness.Borrow(t).Nodes[0].Plain).run(`
		FT.CREATE h PREFIX 1 h: SCHEMA n NUMERIC SORTABLE price AS cost NUMERIC
		HSET h:1 n 1790000000123456789 price 3 cost high => 3
		HSET h:2 n 1790000000.123456 price 2 => 2
		HSET h:3 n 1.50 price 1 => 2
		FT.AGGREGATE h * LOAD 1 n => (3 (n 1790000000123456789) (n 1790000000.123456) (n 1.5))
		FT.AGGREGATE h * SORTBY 1 @n => (3 (n 1.5) (n 1790000000.123456) (n 1790000000123456789))
		FT.SEARCH h * LIMIT 0 1 RETURN 1 __key => (3 h:1 (__key h:1))
		FT.SEARCH h * SORTBY cost DESC LIMIT 0 1 => (3 h:1 (cost high n 1790000000123456789 price 3))
		FT.SEARCH h * SORTBY cost LIMIT 0 1 => (3 h:3 (cost 1 n 1.50 price 1))
		FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $kind AS kind TAG $.colors[*] AS color TAG $.n AS n NUMERIC
		JSON.SET j:1 $ {"kind":"mug","colors":["teal","rust"],"n":1790000000123456789}
		JSON.SET j:2 $ {"kind":"cup","colors":["teal"],"n":2.5}
		FT.SEARCH j @kind:{mug} RETURN 1 $kind => (1 j:1 ($kind mug))
		FT.AGGREGATE j * LOAD 1 n => (2 (n 1790000000123456789) (n 2.5))
		FT.AGGREGATE j * GROUPBY 1 @color REDUCE COUNT 0 AS c => (1 (color teal c 2))
		FT.AGGREGATE j * GROUPBY 1 @color APPLY upper(@color) AS u DIALECT 3 => ` +
		`(2 (color ["teal"] u TEAL) (color ["teal","rust"] u TEAL))`)
}

func TestScoresAndArithmetic(t *testing.T) {
	openDialog(t, harness.Borrow(t).Nodes[0].Plain).run(`
		FT.CREATE i SCHEMA t TEXT
		HSET a t 'river raft' => 1
		HSET b t lake => 1
		FT.SEARCH i lake NOCONTENT WITHSCORES SCORER TFIDF VERBATIM => (1 b 2)
		FT.SEARCH i '((river raft)=>{$weight:5})=>{$weight:2}' NOCONTENT WITHSCORES SCORER DISMAX VERBATIM => (1 a 4)
		FT.AGGREGATE i lake APPLY 3/0 AS p APPLY -3/0 AS m APPLY 0/0 AS z => (1 (p inf m -inf z nan))`)
}

func TestLenientSyntax(t *testing.T) {
	d := openDialog(t, harness.Borrow(t).Nodes[0].Plain)
	d.addItems(12, "")
	d.run(`
		FT.AGGREGATE items * LOAD 1 n SORTBY 0 => (12 (n 0) ... (n 9))
		FT.AGGREGATE items * LOAD 1 n SORTBY 0 MAX 1 => (12 (n 0))
		FT.AGGREGATE items * WITHSORTKEYS SORTBY 2 @n DESC MAX 2 => (12 #11 (n 11) #10 (n 10))
		FT.AGGREGATE items * WITHSORTKEYS GROUPBY 0 REDUCE COUNT 0 AS c => (1 nil (c 12))
		FT.AGGREGATE items * WITHSORTKEYS WITHCURSOR SORTBY 1 @n MAX 1 => ((12 #0 (n 0)) 0)
		FT.SEARCH items * FILTER unknown 0 1 => (0)
		FT.SEARCH items * FILTER unknown 0 1 DIALECT 2 => -Unknown field...
		FT.CREATE i PREFIX 1 k: SCHEMA kind TAG t TEXT
		HSET k:1 kind 'tea mug' t x => 2
		FT.SEARCH i '@kind:{$x $y}' NOCONTENT PARAMS 4 x tea y mug DIALECT 2 => (1 k:1)
		FT.SEARCH i '@kind:{cup | tea $y }' NOCONTENT PARAMS 2 y mug DIALECT 2 => (1 k:1)
		FT.SEARCH i "" DIALECT 2 => (0)
		FT.SEARCH i @t:"" DIALECT 2 => -Use ...INDEXEMPTY...`)
}

func TestJSONIntegersAndSkippedPaths(t *testing.T) {
	openDialog(t, harness.Borrow(t).Nodes[0].Plain).run(`
		JSON.SET n $ [10000000000000000000,9223372036854775807,2]
		JSON.NUMINCRBY n $[0,1] 7 => [10000000000000000007,9223372036854775814]
		JSON.NUMINCRBY n $[0] -9000000000000000000 => [1000000000000000007]
		JSON.NUMPOWBY n $[2] 63 => [9223372036854775808]
		JSON.NUMMULTBY n $[0] 100 => -ERR numeric overflow
		JSON.SET d $ {"box":{"list":[1]}}
		JSON.MSET d $.box {} d $.box.list[0] 2 => nil
		JSON.GET d => {"box":{}}
		JSON.MSET d $.a 1 d $.box.list[0] 2 => -ERR array index out of range`)
}

func TestCursorsOutliveAlter(t *testing.T) {
	c := harness.Borrow(t)
	d, other := openDialog(t, c.Nodes[0].Plain), openDialog(t, c.Nodes[1].Plain)
	const items = 3000 // several batches
	d.addItems(items, "")
	open := func() int64 { return d.do("FT.AGGREGATE items * LOAD 1 n WITHCURSOR COUNT 100").Elems[1].Int }
	read, deleted, rows := open(), open(), 100
	other.run("FT.ALTER items SCHEMA ADD padding TAG\nFT.CURSOR DEL items %d", deleted)
	for read != 0 {
		page := other.do("FT.CURSOR READ items %d", read).Elems
		rows, read = rows+len(page[0].Elems)-1, page[1].Int
	}
	if rows != items {
		t.Errorf("got %d rows, want %d", rows, items)
	}
	other.run(`FT.DROPINDEX items
		FT.CREATE items PREFIX 1 other: SCHEMA n NUMERIC
		FT.CURSOR READ items %d => -Cursor not found...`, open())
}

func TestHighlightAndSummarize(t *testing.T) {
	openDialog(t, harness.Borrow(t).Nodes[0].Plain).run(`
		FT.CREATE h PREFIX 1 h: LANGUAGE_FIELD l SCHEMA body AS b TEXT title TEXT g TAG
		HSET h:1 body 'one two rivers three four' => 1
		HSET h:2 title River g river => 2
		HSET h:3 body 'zwei Häuser' l german => 2
		FT.SEARCH h @b:river HIGHLIGHT => (1 h:1 (body one two <b>rivers</b> three four))
		FT.SEARCH h @b:river RETURN 3 b AS x SUMMARIZE LEN 2 SEPARATOR ; HIGHLIGHT TAGS [ ] => (1 h:1 (x two [rivers] three;))
		FT.SEARCH h @title:river RETURN 2 title g HIGHLIGHT => (1 h:2 (title <b>River</b> g river))
		FT.SEARCH h @title:river RETURN 1 title HIGHLIGHT FIELDS 1 b => (1 h:2 (title River))
		FT.SEARCH h haus LANGUAGE german RETURN 1 b HIGHLIGHT FIELDS 1 b => (1 h:3 (b zwei <b>Häuser</b>))
		FT.SEARCH h haus LANGUAGE german => (1 h:3 (body zwei Häuser))
		FT.AGGREGATE h zwei LOAD * => (1 (body zwei Häuser))
		FT.SEARCH h river HIGHLIGHT FIELDS 1 none => -Property ... is not in schema
		FT.SEARCH h river SUMMARIZE LEN x => -Bad arguments for SUMMARIZE...
		FT.CREATE j ON JSON SCHEMA $.t AS t TEXT
		JSON.SET j $ '{"t":"a river"}'
		FT.SEARCH j river RETURN 2 t $ HIGHLIGHT => (1 j (t a <b>river</b> $ {"t":"a river"}))
		FT.SEARCH j river HIGHLIGHT DIALECT 3 => -ERR ... is not supported...`)
}

func TestNarrowVectors(t *testing.T) {
	d := openDialog(t, harness.Borrow(t).Nodes[0].Plain)
	for name, c := range map[string]struct{ oneTwo, threeFour string }{
		"INT8": {"\x01\x02", "\x03\x04"}, "UINT8": {"\x01\x02", "\x03\x04"},
		"FLOAT16": {"\x00\x3c\x00\x40", "\x00\x42\x00\x44"}, "BFLOAT16": {"\x80\x3f\x00\x40", "\x40\x40\x80\x40"},
	} {
		d.run(`FLUSHALL
			FT.CREATE h SCHEMA v VECTOR HNSW 6 TYPE %[1]s DIM 2 DISTANCE_METRIC L2
			FT.CREATE j ON JSON SCHEMA $.v AS v VECTOR FLAT 6 TYPE %[1]s DIM 2 DISTANCE_METRIC L2
			JSON.SET json $ {"v":[3,4]}
			JSON.SET large $ {"v":[3,1e39]}
			FT.INFO j => ...data_type %[1]s...num_docs 1...hash_indexing_failures 1...`, name)
		harness.Do(t, d.conn, "HSET", "hash", "v", c.threeFour)
		for index, want := range map[string]string{"h": "(1 hash (d 8))", "j": "(1 json (d 8))"} {
			got := harness.Do(t, d.conn, "FT.SEARCH", index, "*=>[KNN 2 @v $q AS d]", "PARAMS", 2, "q", c.oneTwo, "RETURN", 1, "d", "DIALECT", 2)
			if replyLine(got) != want {
				t.Errorf("%s: got %s, want %s", name, replyLine(got), want)
			}
		}
	}
}

func TestSpellingsThatRedisAccepts(t *testing.T) {
	openDialog(t, harness.Borrow(t).Nodes[0].Plain).run(`
		FT.CREATE i ASYNC NOSCOREIDX SCHEMA t TEXT NOSTEM INDEXEMPTY SORTABLE u TEXT g TAG n NUMERIC ` +
		`v VECTOR FLAT 8 TYPE FLOAT32 DIM 1.0 DISTANCE_METRIC L2 INITIAL_CAP 1e6
		FT.INFO i => ...WEIGHT 1 SORTABLE NOSTEM INDEXEMPTY)...tag_overhead_sz_mb...
		HSET a t 'tea in a mug' g 'tea mug' n 3 v AAAA => 4
		FT.SEARCH i 'tea mug' NOCONTENT LIMIT 0.0 1e1 TIMEOUT 500.0 DIALECT 2.0 SLOP 0.5 => (1 a)
		FT.SEARCH i 'mug tea' NOCONTENT SLOP -2 => (1 a)
		FT.SEARCH i tea LIMIT 0 1.5 => -Bad arguments for LIMIT...
		FT.SEARCH i tea INFIELDS 1 t INFIELDS 1 u => (0)
		FT.SEARCH i * NOCONTENT FILTER n '' 5 => (1 a)
		FT.SEARCH i '@g:{tea   mug}' NOCONTENT => (1 a)
		FT.SEARCH i '@g:{tea\ \ mug}' NOCONTENT => (0)
		FT.SEARCH i @n==3-@n==4~tea NOCONTENT DIALECT 2 => (1 a)
		FT.SEARCH i @n>1e-3~tea NOCONTENT DIALECT 2 => (1 a)
		FT.SEARCH i '(mug tea)=>{$inorder:tRuE}' => (0)
		FT.SEARCH i '*=>[KNN 1 @v $q]=>{$weight:2}' PARAMS 2 q AAAA NOCONTENT DIALECT 2 => (1 a)
		FT.AGGREGATE i * SORTBY 1.0 @n MAX 1.0 WITHCURSOR COUNT 10.0 MAXIDLE 5000.0 => ((1 (n 3)) 0)
		FT.CURSOR READ i 1 MAXIDLE 5000.0 => -Cursor not found...`)
}
