package search

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

func TestRetriedFlushKeepsLaterIndexes(t *testing.T) {
	c := harness.Borrow(t)
	d, other := openDialog(t, c.Nodes[0].Plain), openDialog(t, c.Nodes[1].Plain)
	const flush = `MULTI
		FLUSHDB => QUEUED
		KATA ONCE %s EXEC => (OK)`
	for _, id := range []string{"without-indexes", "with-an-index"} {
		d.run(flush, id)
		d.run(`FT._LIST => ()
			FT.CREATE later SCHEMA t TAG`)
		other.run(flush, id)
		other.run(`FT._LIST => (later)
			DBSIZE => 0`)
	}
}

func TestCreateInMulti(t *testing.T) {
	c := harness.Borrow(t)
	d, other := openDialog(t, c.Nodes[0].Plain), openDialog(t, c.Nodes[1].Plain)
	d.run(`FT.CREATE old SCHEMA t TAG
		MULTI
		FLUSHDB => QUEUED
		FT.CREATE new SCHEMA t TAG => QUEUED
		HSET a t x => QUEUED
		FT.CREATE new SCHEMA t TAG => QUEUED
		EXEC => (OK OK 1 -Index already exists)
		WATCH a
		MULTI
		FT.CREATE aborted SCHEMA t TAG => QUEUED`)
	other.run(`HSET a t y => 0`)
	d.run(`EXEC => nil
		MULTI
		FT.CREATE discarded SCHEMA t TAG => QUEUED
		FT.SEARCH discarded * => -ERR a search cannot see the earlier writes of its transaction...
		EXEC => -EXECABORT...
		MULTI
		FT.CREATE repeated SCHEMA t TAG => QUEUED
		KATA ONCE id EXEC => -EXECABORT...a request id does not cover FT.CREATE...`)
	other.run(`FT._LIST => (new)
		FT.SEARCH new @t:{y} NOCONTENT => (1 a)`)
}

const unicodeTexts = `
	HSET a t 'a “river” trip' s Fuß => 2
	HSET b t 'the river’s bank' s fuss => 2
	HSET c t 'İzmir` + "\u00a0" + `北京，上海。' s z => 2
	FT.CREATE new SCHEMA t TEXT s TAG SORTABLE
	FT.CREATE old TEXT_RULES 1 SCHEMA t TEXT s TAG SORTABLE`

const unicodeQueries = `
	FT.SEARCH new river NOCONTENT SORTBY s => (2 a b)
	FT.SEARCH old river NOCONTENT => (0)
	FT.SEARCH old river’s NOCONTENT => (1 b)`

func TestTextRules(t *testing.T) {
	d := openDialog(t, harness.Borrow(t).Nodes[0].Plain)
	d.run(unicodeTexts + unicodeQueries + `
		FT.SEARCH new river’s NOCONTENT => (1 b)
		FT.SEARCH new 'trip | …' NOCONTENT => (1 a)
		FT.SEARCH new '@t:(？) %%ri’ver%% bank。' NOCONTENT DIALECT 2 => (1 b)
		FT.SEARCH new ？ => (0)
		FT.SEARCH new $p PARAMS 2 p river’s NOCONTENT DIALECT 2 => (1 b)
		FT.SEARCH new '“riv*” — trip' NOCONTENT DIALECT 2 => (1 a)
		FT.SEARCH new '"river’s bank"' NOCONTENT => (1 b)
		FT.SEARCH new '上海 i` + "\u0307" + `zmir' NOCONTENT => (1 c)
		FT.SEARCH new @s:{FUß} NOCONTENT => (1 a)
		FT.AGGREGATE new river GROUPBY 1 @s REDUCE COUNT 0 AS n => (1 (s fuss n 2))
		FT.CREATE bad TEXT_RULES 3 SCHEMA t TEXT => -...
		FT.ALTER new SCHEMA ADD n NUMERIC
		FT.ALTER old SCHEMA ADD n NUMERIC
		FT.SEARCH new '@n:[0 1]' => (0)
		FT.SEARCH old '@n:[0 1]' => (0)` + unicodeQueries)
}

func TestCopiesKeepTextRulesAndTheDialect(t *testing.T) {
	source := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	target := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	from, to := openDialog(t, source.Nodes[0].Plain), openDialog(t, target.Nodes[0].Plain)
	from.run(unicodeTexts + `
		FT.SEARCH new '@none:x' => (0)
		FT.CONFIG SET DEFAULT_DIALECT 5 => -...
		FT.CONFIG SET DEFAULT_DIALECT 3
		CONFIG GET search-default-dialect => (search-default-dialect 3)
		FT.CREATE json ON JSON SCHEMA $.v AS v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2
		JSON.SET json $ {"v":[1]}
		FT.HYBRID json SEARCH * VSIM @v A LOAD 1 $.v[0] => (total_results 1 results (($.v[0] [1])) ...)
		FT.HYBRID json SEARCH * VSIM @v A LOAD 1 $.v[0] DIALECT 2 => (total_results 1 results (($.v[0] 1)) ...)
		FT.DROPINDEX json DD
		CONFIG SET search-default-dialect 2
		FT.CONFIG GET DEFAULT_DIALECT => ((DEFAULT_DIALECT 2))
		FT.SEARCH new '@none:x' => -Unknown field...
		FT.SEARCH new '@none:x' DIALECT 1 => (0)
		FT.AGGREGATE new '@s:{$p}' PARAMS 2 p z LOAD 1 @s => (1 (s z))`)

	from.run(`CONFIG SET notify-keyspace-events KA`)
	harness.Change(t, target, "import", "redis://"+source.Nodes[0].Plain, "--events", "--switch", "--writers-stopped",
		"--state", filepath.Join(t.TempDir(), "state"))
	to.run(unicodeQueries + `
		CONFIG GET search-default-dialect => (search-default-dialect 2)
		FLUSHALL`)

	backup := filepath.Join(t.TempDir(), "backup")
	harness.Change(t, source, "backup", backup)
	var manifest struct{ Format int }
	if data, err := os.ReadFile(filepath.Join(backup, "manifest.json")); err != nil || json.Unmarshal(data, &manifest) != nil || manifest.Format < 5 {
		t.Errorf("got format %d, %v; want one that earlier releases reject", manifest.Format, err)
	}
	harness.Change(t, target, "restore", backup)
	to.run(unicodeQueries)
}
