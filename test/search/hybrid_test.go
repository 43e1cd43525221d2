package search

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/test/harness"
)

// For "shoes", DISMAX ties p:1, p:2 and p:3. The vector AAAA is nearest to p:3, then p:2.
const hybridShop = "FT.HYBRID shop SEARCH shoes SCORER DISMAX YIELD_SCORE_AS text VSIM @v $q KNN 2 K 1"

func TestHybridReplies(t *testing.T) {
	c := harness.Borrow(t)
	openDialog(t, c.Nodes[0].Plain).run(shop + `
		FT.CREATE people ON JSON PREFIX 1 j: SCHEMA $.name AS name TEXT $.v AS v VECTOR HNSW 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2
		JSON.SET j:1 $ {"name":"Ann","v":[66]}`)
	for _, addr := range []string{c.Nodes[1].Plain, c.Nodes[2].Cluster} {
		openDialog(t, addr).run(`%s COMBINE RRF 2 CONSTANT 1 LIMIT 0 2 %s => (total_results 3 results ((__key p:3 __score 0.75 text 1) (__key p:1 __score 0.5 text ...)) warnings () execution_time ...)
			%[1]s GROUPBY 0 REDUCE SUM 1 @price AS sum %[2]s TIMEOUT 0 => (total_results 1 results ((sum 60)) ...)
			FT.HYBRID people SEARCH bob VSIM @v A YIELD_SCORE_AS s LOAD * => (total_results 1 results ((s 0.5 $ {"name":"Ann","v":[66]})) ...)
			FT.HYBRID other SEARCH * VSIM @v A => -other: no such index
			%[1]s WITHCURSOR => -ERR WITHCURSOR in FT.HYBRID is not supported...
			COMMAND INFO ft.hybrid => ((ft.hybrid -7 (readonly module) 0 0 0 (@read @search @slow)...
			EVAL 'return redis.call("FT.HYBRID", "shop", "SEARCH", "*", "VSIM", "@v", "AAAA")' 0 => -...not allowed from script...`,
			hybridShop, "PARAMS 2 q AAAA")
	}
	openDialog(t, c.Nodes[1].Plain).run(`MULTI
		DEL p:9 => QUEUED
		%s %s => -ERR a search cannot see the earlier writes of its transaction...
		DISCARD
		HELLO 3 => {...}
		MULTI
		%[1]s LOAD 1 @name LIMIT 0 1 %[2]s => QUEUED
		HSET p:3 name cap => QUEUED
		EXEC => ({total_results 3 results ({text 1 name hat}) warnings () execution_time ~...} 0)`,
		hybridShop, "PARAMS 2 q AAAA")
}

// Database 0 has several shards, and any other database has one. Both must agree, right after each write.
func TestHybridAgreesAcrossShards(t *testing.T) {
	c := harness.Borrow(t)
	sharded, single := openDialog(t, c.Nodes[0].Plain), openDialog(t, c.Nodes[1].Plain)
	single.run("SELECT 1")
	var load strings.Builder
	load.WriteString("FT.CREATE docs SCHEMA t TEXT n NUMERIC v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2")
	for i := range 200 {
		text := fmt.Sprintf("%sw%d", strings.Repeat("word ", i%5), i%7)
		fmt.Fprintf(&load, "\nHSET d:%d t '%s' n %[1]d v %[3]c%c => 3", i, text, 'A'+i%26, 'A'+i%23)
	}
	sharded.run("%s", load.String())
	single.run("%s", load.String())
	for i, options := range []string{
		"KNN 2 K 15 LOAD 2 @__key @t",
		"RANGE 2 RADIUS 90 FILTER '@n:[50 +inf]' COMBINE LINEAR 6 ALPHA 0.1 BETA 9 WINDOW 60 NOSORT",
		"YIELD_SCORE_AS near COMBINE RRF 2 WINDOW 150 LOAD 1 @__key SORTBY 2 @n DESC LIMIT 0 300",
	} {
		var results [2]string
		for j, d := range []dialog{sharded, single} {
			d.run("HSET new:%d t 'w3 w3 w3 word' n 999 v AA => 3\nDEL d:%[1]d => 1", i)
			reply := d.do("FT.HYBRID docs SEARCH word|w3 YIELD_SCORE_AS s VSIM @v AA %s", options).Elems
			results[j] = replyLine(reply[1]) + replyLine(reply[3])
		}
		if results[0] != results[1] {
			t.Errorf("%s:\nseveral shards %s\none shard %s", options, results[0], results[1])
		}
		if !strings.Contains(results[0], fmt.Sprintf("__key new:%d ", i)) || strings.Contains(results[0], fmt.Sprintf("d:%d ", i)) {
			t.Errorf("%s misses the last writes: %s", options, results[0])
		}
	}
}
