package replay

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/store/rdb"
)

// foreignType is a data type of Redis, Valkey or one of their modules that KataKV lacks.
type foreignType struct {
	// name is that in RDB data, and plural the one in messages.
	name, plural string
	// commands are those that write it, separated by spaces. A name that ends in a dot stands for all with that prefix.
	commands string
}

var foreignTypes = []foreignType{
	{"TSDB-TYPE", "time series", "ts."},
	{"MBbloomCF", "cuckoo filters", "cf."},
	{"CMSk-TYPE", "count-min sketches", "cms."},
	{"TopK-TYPE", "top-k lists", "topk."},
	{"TDIS-TYPE", "t-digests", "tdigest."},
	{"bloomfltr", "Bloom filters of Valkey", "bf.load"},
	{"vectorset", "vector sets", "vadd vrem vsetattr"},
	{rdb.ArrayType, "arrays", "arset armset arinsert arring arseek ardel ardelrange"},
	{"trietype0", "suggestion dictionaries", "ft.sugadd ft.sugdel"},
	{"graphdata", "graphs", "graph."},
	{"graphmeta", "parts of graphs", ""},
}

func isForeignType(name string) bool {
	return slices.ContainsFunc(foreignTypes, func(t foreignType) bool { return t.name == name })
}

// pluralOf returns the words for the values that the RDB reader has skipped, given the name of their type.
func pluralOf(name string) string {
	if name == rdb.FilterModule {
		return "oversized Bloom filters, or those of other RedisBloom versions"
	}
	for _, t := range foreignTypes {
		if t.name == name {
			return t.plural
		}
	}
	return "values of the module type " + name
}

// typeOfCommand returns the name of the type that a lower-case command writes, if that is a foreign one.
func typeOfCommand(command string) (name string, found bool) {
	prefix := command[:strings.IndexByte(command, '.')+1]
	for _, t := range foreignTypes {
		for listed := range strings.FieldsSeq(t.commands) {
			if listed == command || listed == prefix {
				return t.name, true
			}
		}
	}
	return "", false
}

// maxSamples is how many keys of each type a message names.
const maxSamples = 3

// typeCount describes the keys of one foreign type.
type typeCount struct {
	name    string
	keys    int64
	samples []string
}

func (c *typeCount) add(database int64, key []byte) {
	c.keys++
	if len(c.samples) == maxSamples {
		return
	}
	sample := fmt.Sprintf("'%s'", strings.Trim(fmt.Sprintf("%.100q", key), `"`))
	if database != 0 {
		sample += fmt.Sprint(" in database ", database)
	}
	c.samples = append(c.samples, sample)
}

func (c *typeCount) String() string {
	count := english.Count(c.keys, "key")
	if c.keys > maxSamples {
		count += ", such as"
	} else {
		count += ":"
	}
	return fmt.Sprintf("%s (%s %s)", pluralOf(c.name), count, strings.Join(c.samples, ", "))
}

// TypeError reports all keys whose types KataKV lacks.
type TypeError struct {
	counts []*typeCount
	aof    bool
}

// Error implements error.
func (e *TypeError) Error() string {
	var types []string
	for _, c := range e.counts {
		types = append(types, c.String())
	}
	return fmt.Sprintf("KataKV does not support %s. If you do not need these keys, %s", strings.Join(types, ", "),
		deleteAdvice(e.aof))
}

// deleteAdvice says how to remove keys from Redis's files. A deletion alone leaves their data in an AOF.
func deleteAdvice(aof bool) string {
	if aof {
		return "run DEL in Redis, then BGREWRITEAOF, and wait for its end"
	}
	return "run DEL in Redis, then SAVE"
}

// byKeys orders the most frequent type first.
func byKeys(a, b *typeCount) int {
	return cmp.Or(cmp.Compare(b.keys, a.keys), cmp.Compare(a.name, b.name))
}
