package search

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/test/harness"
)

// hasIndexScript behaves like Redisson's: an error must have one of two phrases to mean that the index is missing.
const hasIndexScript = `local e = redis.pcall("FT.INFO", KEYS[1]).err if not e then return 1 end ` +
	`if e:lower():find("not found") or e:lower():find("no such index") then return 0 end return {err=e}`

const indexNameScript = `return redis.call("ft.info", ARGV[1])[2]`

func TestInfoInScriptsSeesChangesThroughOtherNodes(t *testing.T) {
	c := harness.Borrow(t)
	d := openDialog(t, c.Nodes[0].Plain)
	hash := d.do("SCRIPT LOAD '%s'", hasIndexScript).Text()
	harness.Do(t, d.conn, "FUNCTION", "LOAD",
		"#!lua name=indexes\nredis.register_function('has_index', function(KEYS) "+hasIndexScript+" end)")
	for _, node := range c.Nodes {
		other := openDialog(t, node.Plain)
		check := func(want int) {
			other.run(`EVAL '%s' 1 books => %[3]d
				EVALSHA %[2]s 1 books => %[3]d
				EVALSHA_RO %[2]s 1 alias => %[3]d
				FCALL has_index 1 books => %[3]d`, hasIndexScript, hash, want)
		}
		d.run("FT.CREATE books SCHEMA t TEXT\nFT.ALIASADD alias books")
		check(1)
		d.run("FT.DROPINDEX books")
		check(0)
	}
	d.run("FUNCTION DELETE indexes")
}

func TestInfoInScripts(t *testing.T) {
	c := harness.Borrow(t)
	d := openDialog(t, c.Nodes[0].Plain)
	d.run(`FT.CREATE i PREFIX 1 p: STOPWORDS 1 x SCHEMA n NUMERIC SORTABLE
		EVAL 'return redis.call(unpack(ARGV))' 0 Ft.Info i => (index_name i index_options () `+
		`index_definition (key_type HASH prefixes (p:) default_score 1) `+
		`attributes ((identifier n attribute n type NUMERIC SORTABLE UNF)) stopwords_list (x) text_rules 2)
		EVAL 'redis.setresp(3) return redis.call("FT.INFO", ("I"):lower()).map ~= nil' 0 => 1
		EVAL 'return redis.call("FT." .. "INFO", "i")' 0 => -...name spelled out...
		EVAL '%[1]s' 0 none => -ERR Unknown index name 'none': no such index script: %[2]s...
		EVAL 'redis.call("SET", "a", 1) redis.call("SET", "b", 1) %[1]s' 0 i => i
		SELECT 3
		EVAL '%[1]s' 0 i => -...no such index...
		FT.CREATE third SCHEMA t TAG
		EVAL '%[1]s' 0 third => third
		EVAL 'redis.call("SELECT", 0) %[1]s' 0 i => i
		MULTI
		SET a 1 => QUEUED
		EVAL '%[1]s' 0 third => QUEUED
		EXEC => (OK third)
		KATA ONCE has-index EVAL '%[3]s' 1 third => 1
		FT.DROPINDEX third
		KATA ONCE has-index EVAL '%[3]s' 1 third => 1
		SELECT 0`, indexNameScript, d.do("SCRIPT LOAD '%s'", indexNameScript).Text(), hasIndexScript)

	// The cluster port executes a script only on the node of its slot.
	answers := 0
	for _, node := range c.Nodes {
		reply, err := harness.Dial(t, node.Cluster).Do(t.Context(), "EVAL", hasIndexScript, 1, "i")
		if err == nil && reply.Int == 1 {
			answers++
		}
	}
	if answers == 0 {
		t.Error("no node has found the index on its cluster port")
	}

	d.run(`FT.CREATE large PREFIX 1 %s SCHEMA t TAG
		FT.ALIASADD alias i
		EVAL '%[2]s' 0 alias => i
		EVAL '%[2]s' 0 none => -...no such index...
		EVAL 'return redis.call("FT.INFO", "large")[2]' 0 => large
		EVAL 'return redis.call("FT.INFO", "lar" .. "ge")' 0 => -...needs the index name as a key...`,
		strings.Repeat("p", 64<<10), indexNameScript)
}
