package costs_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/store/command"
)

// survivors is how many elements remain when most are removed: too many to be packed into a key's record.
const survivors = 300

// longFactor makes the string "long" so large at both sizes that it is deleted as a range. A shorter one takes a hundred
// deletions at most.
const longFactor = 1200

// fill is a command that adds or removes elements, in which # stands for the number of an element.
type fill struct{ command, element string }

// collections are the keys that have as many elements as the data set's size.
var collections = []struct {
	key         string
	add, remove fill
}{
	{"hash", fill{"hset hash", "m# 1"}, fill{"hdel hash", "m#"}},
	{"fields", fill{"", "hsetex fields ex 1000000 fields 1 m# 1"}, fill{"hdel fields", "m#"}},
	{"set", fill{"sadd set", "m#"}, fill{"srem set", "m#"}},
	{"list", fill{"rpush list", "m#"}, fill{"", "lpop list"}},
	{"zset", fill{"zadd zset", "# m#"}, fill{"zrem zset", "m#"}},
	{"names", fill{"zadd names", "0 m#"}, fill{"zrem names", "m#"}},
	{"geo", fill{"geoadd geo", "#e-5 #e-5 m#"}, fill{"zrem geo", "m#"}},
	{"stream", fill{"", "xadd stream #-1 field value"}, fill{"xdel stream", "#-1"}},
}

// keys are the commands for as many keys as the data set's size, in all slots and in one.
var keys = struct{ add, remove, expire []fill }{
	add:    []fill{{"", "set key:# 1"}, {"", "set {tag}# 1"}},
	remove: []fill{{"", "del key:#"}, {"", "del {tag}#"}},
	expire: []fill{{"", "expire key:# 1"}, {"", "expire {tag}# 1"}},
}

// number returns the text of an element's number. All have the same length.
func number(i int) string { return strconv.Itoa(1_000_000 + i) }

// each commits a command for each of some elements.
func (s *shard) each(f fill, elements []int) {
	for some := range slices.Chunk(elements, 500) {
		var lines []string
		for _, i := range some {
			lines = append(lines, strings.ReplaceAll(f.element, "#", number(i)))
		}
		if f.command != "" {
			lines = []string{f.command + " " + strings.Join(lines, " ")}
		}
		var ops []command.Operation
		for _, line := range lines {
			ops = append(ops, s.parse(line))
		}
		s.commit(ops...)
	}
}

// dataSet is the elements of one size. The survivors are evenly spread.
type dataSet struct{ all, kept, removed []int }

func newDataSet(size int) (d dataSet) {
	for i := range size {
		d.all = append(d.all, i)
		if i%(size/survivors) == 0 {
			d.kept = append(d.kept, i)
		} else {
			d.removed = append(d.removed, i)
		}
	}
	return d
}

// load writes all keys with the given elements.
func (s *shard) load(elements []int) {
	for _, c := range collections {
		s.each(c.add, elements)
	}
	s.write("xgroup create stream group 0")
	s.write("xreadgroup group group reader count %d streams stream >", len(elements)-100)
	s.write("xgroup createconsumer stream group idle")
	s.write("xgroup create stream empty $")
	s.write("xgroup create stream claiming 0")
	s.write("xreadgroup group claiming reader streams stream >")
	s.write("xnack stream claiming fail ids 1 %s-1", number(0))
	s.each(fill{"pfadd sketch", "m#"}, elements)
	s.loadDocument(elements)
	s.loadFilter(elements)
	s.loadStrings(len(elements))
	s.write("sadd few a b c")
	s.write("zadd zfew 1 a 2 b 3 c")
	s.write("set counter 1")
}

func (s *shard) loadDocument(elements []int) {
	var members, items []string
	for _, i := range elements {
		members, items = append(members, fmt.Sprintf(`"m%s":1`, number(i))), append(items, number(i))
	}
	s.write(`json.set json $ {"object":{%s},"array":[%s],"few":[1,2],"number":1,"text":"a","flag":true}`,
		strings.Join(members, ","), strings.Join(items, ","))
}

func (s *shard) loadFilter(elements []int) {
	s.write("del filter")
	s.write("bf.reserve filter 0.01 %d", 100*len(elements))
	s.each(fill{"bf.madd filter", "m#"}, elements)
}

// loadStrings writes strings of so many bytes and more, as they are once an application has changed them.
func (s *shard) loadStrings(size int) {
	for key, bytes := range map[string]int{"short": size, "long": longFactor * size} {
		s.write("set %s %s ex 1000000", key, strings.Repeat("x", bytes))
		s.write("setrange %s 0 y", key)
	}
	s.write("set session %s ex 1000000", strings.Repeat("x", size))
	s.write("expire session 2000000")
	s.write("setbit sparse %d 1", 800*size)
}

// removeMost leaves the survivors.
func (s *shard) removeMost(d dataSet) {
	s.each(fill{"xack stream group", "#-1"}, d.removed)
	s.each(fill{"xack stream claiming", "#-1"}, d.removed)
	for _, c := range collections {
		s.each(c.remove, d.removed)
	}
	for _, f := range keys.remove {
		s.each(f, d.removed)
	}
	s.write("del sparse sketch")
	s.each(fill{"pfadd sketch", "m#"}, d.kept)
	s.loadDocument(d.kept)
	s.loadFilter(d.kept)
	s.loadStrings(survivors)
}

// expireMost lets all but the survivors expire. Of elements, only hash fields can, so the other collections expire as a
// whole and are written again.
func (s *shard) expireMost(d dataSet) {
	for _, f := range keys.expire {
		s.each(f, d.removed)
	}
	s.each(fill{"", "hexpire fields 1 fields 1 m#"}, d.removed)
	for _, key := range []string{"sketch", "json", "short", "long", "session", "sparse"} {
		s.write("expire %s 1", key)
	}
	for _, c := range collections {
		if c.key != "fields" {
			s.write("expire %s 1", c.key)
		}
	}
	s.pass(30_000)
	s.load(d.kept)
}
