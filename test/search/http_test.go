package search

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// wantHTTP sends lines of the form "target [body] -> status part-of-the-response".
func wantHTTP(t *testing.T, n *localcluster.Node, lines string, headers ...string) {
	t.Helper()
	for line := range strings.Lines(lines) {
		request, want, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		target, body, posts := strings.Cut(request, " ")
		status, part, _ := strings.Cut(want, " ")
		a, err := harness.HTTPDo(map[bool]string{false: "GET", true: "POST"}[posts], n.HTTP, "/v1/"+target, []byte(body), headers...)
		got := strings.ReplaceAll(string(a.Body), "\n", "")
		if err != nil || fmt.Sprint(a.Status) != status || !strings.Contains(got, part) || !json.Valid([]byte(got)) {
			t.Errorf("%s\n got %d %s (%v)\nwant %s", request, a.Status, got, err, want)
		}
	}
}

func TestSearchOverHTTP(t *testing.T) {
	c := harness.Start(t, localcluster.Options{})
	n, d := c.Nodes[1], openDialog(t, c.Nodes[0].Plain)
	wantHTTP(t, n, `indexes -> 200 {"indexes":[]}`)
	d.run(shop + `
		FT.ALIASADD store shop
		FT.CREATE people ON JSON PREFIX 1 j: SCHEMA $.id AS id NUMERIC $.v AS single VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 $.v AS double VECTOR HNSW 6 TYPE FLOAT64 DIM 2 DISTANCE_METRIC L2
		JSON.SET j:1 $ {"id":9223372036854775807,"ok":true,"v":[1,2]}
		FT.SEARCH people * LIMIT 0 0 => (1)
		SELECT 2`)
	d.run(`FT.CREATE %[1]s SCHEMA v AS w VECTOR FLAT 6 TYPE FLOAT64 DIM 1 DISTANCE_METRIC L2
		HSET %[1]s %[1]s 1 as %[1]s v AAAAAAAA => 3
		HSET nan v %[2]s => 1`, "\xff", strings.Repeat("\xff", 8))
	wantHTTP(t, n, `indexes -> 200 {"indexes":["people","shop"]}
		index?name=store -> 200 {"name":"shop","on":"HASH","prefixes":["p:"],"fields":[{"name":"name","path":"name","type":"TEXT"},
		index?name=shop -> 200 "vector":{"algorithm":"FLAT","type":"FLOAT32","dim":1,"metric":"L2"}}],"building":false,"progress":1,"documents":3,
		index?name=shop -> 200 "failures":1,"failedKey":"p:bad","failure":"
		search {"index":"store","query":"hat"} -> 200 {"total":1,"results":[{"key":"p:3","fields":{"name":"hat","note":"shoes","price":"20","v":[12.078431]}}]}
		search {"index":"shop","sortBy":"price","descending":true,"offset":2,"return":["price"]} -> 200 {"total":3,"results":[{"key":"p:2","fields":{"price":"10"}}]}
		search {"index":"shop","limit":0,"timeoutMs":0} -> 200 {"total":3,"results":[]}
		search {"index":"shop","query":"run","verbatim":true,"scores":true,"scorer":"DOCSCORE","return":[]} -> 200 [{"key":"p:2","score":1}]
		search {"index":"shop","query":"runs","language":"russian"} -> 200 "total":0
		search {"index":"shop","query":"@color:{$c} @price:[$p +inf]","params":{"c":"red","p":11},"return":[]} -> 200 [{"key":"p:1"}]
		search {"index":"shop","query":"*=>[KNN 1 @v $q AS d]","params":{"q":{"base64":"QkJCQg=="}},"return":["d"]} -> 200 [{"key":"p:2","distances":{"d":0}}]
		search {"index":"people","query":"@single:[VECTOR_RANGE 1 $a]=>[KNN 1 @double $b AS d]","params":{"a":[1,2],"b":[1,2.5]}} -> 200 "document":{"id":9223372036854775807,"ok":true,"v":[1,2]},"distances":{"d":0.25}}
		search {"index":"people","return":["id","$.ok","$.v[*]","$.none"]} -> 200 "fields":{"id":[9223372036854775807],"$.ok":[true],"$.v[*]":[1,2]}}
		indexes?database=2 -> 200 [{"base64":"/w=="}]
		index?database=2&name=%ff -> 200 "prefixes":[""]
		search?database=2 {"index":{"base64":"/w=="}} -> 200 "v":[2261634.5098039214]},"binaryFields":[{"fieldBase64":"/w==","value":"1"}]}
		search?database=2 {"index":{"base64":"/w=="},"return":["w","as"]} -> 200 {"keyBase64":"/w==","fields":{"w":[2261634.5098039214],"as":{"base64":"/w=="}}}
		search?database=2 {"index":{"base64":"/w=="},"query":"*=>[KNN 2 @w $q AS d]","params":{"q":[0]}} -> 200 "fields":{"v":{"base64":"//////////8="}}
		search?database=2 {"index":"shop"} -> 404 not-found
		index?name=none -> 404 not-found
		index -> 400 name one index
		indexes?limit=1 -> 400 unknown parameter
		search?limit=1 {"index":"shop"} -> 400 unknown parameter
		search {} -> 400 index is missing
		search {"index":"shop","highlight":true} -> 400 highlight
		search {"index":"shop","limit":-1} -> 400 non-negative
		search {"index":"shop","descending":true} -> 400 sortBy
		search {"index":"shop","query":"@price:["} -> 400 Syntax error
		search {"index":"shop","scorer":"HAMMING"} -> 501 HAMMING
		search {"index":"shop","query":"*=>[KNN 1 @name $q]","params":{"q":[1]}} -> 400 VECTOR
		search {"index":"shop","query":"*=>[KNN 1 @v $q]","params":{"q":[]}} -> 400 length 0, but the field needs 1
		search {"index":"shop","query":"*=>[KNN 1 @v $q]","params":{"q":[1e39]}} -> 400 out of range
		search {"index":"shop","params":{"q":[null]}} -> 400 array of numbers
		activity -> 200 hot_keys`)

	d.run(`ACL SETUSER reader on >secret ~p:* +@search +select
		ACL SETUSER other on >secret ~* +@all -@search`)
	as := func(user string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":secret")) }
	wantHTTP(t, c.Nodes[0], `indexes -> 200 {"indexes":["shop"]}
		search {"index":"shop"} -> 200 "total":3
		search {"index":"people","query":"@unknown:x"} -> 403 no-permission
		index?name=people -> 403 no-permission`, "Authorization", as("reader"))
	wantHTTP(t, c.Nodes[0], `indexes -> 403 ft._list
		index?name=shop -> 403 ft.info
		search {"index":"shop"} -> 403 ft.search`, "Authorization", as("other"))
	d.run(`AUTH reader secret
		KATA IN 0 FT._LIST => (shop)
		KATA IN 0 FT.SEARCH people * => -NOPERM...
		AUTH other secret
		KATA IN 0 FT._LIST => -NOPERM...`)
}

func TestGoClientSearchesItsDatabase(t *testing.T) {
	c := harness.Borrow(t)
	d := openDialog(t, c.Nodes[0].Plain)
	d.run(shop)
	for _, addr := range []string{c.Nodes[1].Cluster, c.Nodes[2].Plain} {
		all, err := client.Open(t.Context(), client.Config{Addresses: []string{addr}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(all.Close)
		do := func(command string) client.Value {
			reply, err := all.With(client.Database(5)).Do(t.Context(), dialogArgs(command)...)
			if err != nil {
				t.Fatal(err)
			}
			return reply
		}
		do("FT.CREATE shop SCHEMA n NUMERIC")
		do("HSET a n 1")
		do("HSET b n 2")
		cursor := do("FT.AGGREGATE shop * LOAD 1 @n WITHCURSOR COUNT 1").Elems[1].Text()
		got := replyLine(do("FT.SEARCH shop * NOCONTENT")) + replyLine(do("FT.CURSOR READ shop "+cursor))
		if want := "(2 a b)((2 (n 2)) 0)"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		do("FT.DROPINDEX shop DD")
	}
	d.run(`KATA IN 5 FT._LIST => ()
		FT.SEARCH shop * LIMIT 0 0 => (3)
		MULTI
		KATA IN 5 FT._LIST => -ERR...
		DISCARD`)
}
