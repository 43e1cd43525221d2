package searchload

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// Every write sets all indexed fields, which follow from the version. So its result does not depend on other writes.

var (
	tags  = []string{"red", "green", "blue"}
	terms = []string{"apple", "lemon", "mango", "olive", "peach"}
)

func textOf(version int) string { return "fresh " + terms[version%len(terms)] }

func vectorOf(version int) string {
	return string(binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(version))))
}

const (
	// The families of keys. The first two keep their type and have no TTL, so they can be updated in place.
	hashKeys, jsonKeys, mixedKeys = "doc:hash", "doc:json", "doc:mixed"
	// One document in largeOneIn gets paddingFields, so that it is stored in several subkeys.
	largeOneIn, paddingFields = 40, 150

	// runCommands executes the commands in its arguments. Each follows its number of words.
	runCommands = `local at = 1
while at <= #ARGV do
	redis.call(unpack(ARGV, at + 1, at + ARGV[at]))
	at = at + ARGV[at] + 1
end
`
	plannedFailure = "planned failure"
)

// edit is the commands that give a key a value. After ttl, if that is set, rest remains.
type edit struct {
	key         string
	commands    []workload.Command
	value, rest simcheck.Document
	ttl         time.Duration
}

// Write changes one or several keys.
func (l *Load) Write(c *workload.Client, done func()) {
	pick(c, l.writeOne, l.writeOne, l.writeOne, l.transact, l.transact, l.runScript, l.rename)(c, done)
}

// Flush deletes all keys. That may drop the indexes, which the next searches create again.
func (l *Load) Flush(c *workload.Client, done func()) {
	l.apply(c, workload.NoRetry(words("flushdb")), []edit{{}}, func(bool) { done() })
}

func (l *Load) writeOne(c *workload.Client, done func()) {
	edits := l.drawEdits(c, 1)
	l.apply(c, requestOf(edits), edits, func(bool) { done() })
}

// transact sends a transaction over several shards. It may search at once, before all shards have applied it.
func (l *Load) transact(c *workload.Client, done func()) {
	edits := l.drawEdits(c, 2+c.Rand.IntN(5))
	l.apply(c, requestOf(edits), edits, func(ok bool) {
		if ok && c.Rand.IntN(4) == 0 {
			l.Search(c, done)
		} else {
			done()
		}
	})
}

// runScript writes through a script. Some scripts fail at their end, and must change nothing.
func (l *Load) runScript(c *workload.Client, done func()) {
	edits := l.drawEdits(c, 1+c.Rand.IntN(3))
	eval := workload.Command{"eval", runCommands, strconv.Itoa(len(edits))}
	for _, e := range edits {
		eval = append(eval, e.key)
	}
	for _, command := range requestOf(edits).Commands {
		eval = append(append(eval, strconv.Itoa(len(command))), command...)
	}
	if c.Rand.IntN(5) == 0 {
		eval[1], edits = runCommands+"error('"+plannedFailure+"')", nil
	}
	l.apply(c, workload.NoRetry(eval), edits, func(bool) { done() }, plannedFailure)
}

// rename writes a key that no other client uses, and moves it over another document or out of the indexes.
func (l *Load) rename(c *workload.Client, done func()) {
	source := l.replace(c, l.key("doc:own", c.Number))
	l.apply(c, requestOf([]edit{source}), []edit{source}, func(ok bool) {
		if !ok {
			done()
			return
		}
		target, edits := "unindexed", []edit{{key: source.key}}
		if c.Rand.IntN(4) > 0 {
			target = l.drawKey(c, mixedKeys)
			edits = append(edits, edit{key: target, value: source.value})
		}
		request := workload.NoRetry(words("rename %s %s", source.key, target))
		l.apply(c, request, edits, func(bool) { done() }, "no such key") // after a flush
	})
}

func requestOf(edits []edit) workload.Request {
	r := workload.Request{Retryable: true}
	for _, e := range edits {
		r.Commands = append(r.Commands, e.commands...)
	}
	return r
}

// apply sends a request, and records its edits unless it is known to have failed.
func (l *Load) apply(c *workload.Client, request workload.Request, edits []edit, done func(bool), expected ...string) {
	send(c, request, func(r workload.Result, ok bool) {
		if ok {
			l.Acknowledged++
		}
		if ok || r.Outcome == katakv.OutcomeUnknown {
			for _, e := range edits {
				l.record(e, r)
			}
		}
		done(ok)
	}, expected...)
}

func (l *Load) record(e edit, r workload.Result) {
	w := simcheck.DocumentWrite{Key: e.key, Value: e.value, Call: r.Call, Return: r.Return}
	if e.ttl > 0 {
		l.expiring, w.Expiry = e.key, &simcheck.DocumentExpiry{Latest: check.Never, Rest: e.rest}
		if !l.WrongClocks && r.Applied() {
			w.Expiry.Earliest = r.Call + e.ttl - workload.ClockTolerance
			w.Expiry.Latest = r.Return + e.ttl + workload.ClockTolerance
		}
	}
	l.History.Writes = append(l.History.Writes, w)
	if l.retired == nil {
		l.retired = make(map[string]bool)
	}
	if !r.Applied() {
		l.retired[e.key] = true
	}
}

func (l *Load) key(family string, number int) string {
	for generation := 0; ; generation++ {
		if key := fmt.Sprintf("%s:%d:%d", family, number, generation); !l.retired[key] {
			return key
		}
	}
}

// drawKey prefers low numbers, so that some documents change constantly while others outlive several merges.
func (l *Load) drawKey(c *workload.Client, family string) string {
	return l.key(family, c.Rand.IntN(1+c.Rand.IntN(1+l.Keys/3)))
}

// drawEdits returns edits of up to count different keys.
func (l *Load) drawEdits(c *workload.Client, count int) (edits []edit) {
	for range count {
		if e := l.drawEdit(c); !slices.ContainsFunc(edits, func(other edit) bool { return other.key == e.key }) {
			edits = append(edits, e)
		}
	}
	return edits
}

func (l *Load) drawEdit(c *workload.Client) edit {
	family := pick(c, hashKeys, jsonKeys, mixedKeys)
	key := l.drawKey(c, family)
	switch {
	case c.Rand.IntN(6) == 0:
		return edit{key: key, commands: []workload.Command{{pick(c, "del", "unlink"), key}}}
	case family != mixedKeys:
		return l.update(c, key, family == jsonKeys)
	case c.Rand.IntN(8) == 0:
		return edit{key: key, commands: []workload.Command{{"set", key, "no document"}}}
	}
	e := l.replace(c, key)
	ttl := 1 + c.Rand.IntN(pick(c, 50, 500, 5000))
	expire := words("pexpire %s %d", key, ttl)
	if !e.value.JSON && c.Rand.IntN(2) == 0 {
		expire, e.rest.Version = words("hpexpire %s %d FIELDS 1 tag", key, ttl), e.value.Version
	}
	e.commands, e.ttl = append(e.commands, expire), time.Duration(ttl)*time.Millisecond
	return e
}

// replace returns an edit for a key of any type.
func (l *Load) replace(c *workload.Client, key string) edit {
	e := l.update(c, key, c.Rand.IntN(3) == 0)
	e.commands = slices.Insert(e.commands, 0, workload.Command{"del", key})
	return e
}

// update returns an edit for a key that is absent or has the right type.
func (l *Load) update(c *workload.Client, key string, json bool) edit {
	l.version++
	v := simcheck.Document{Version: l.version, JSON: json, Tag: tags[l.version%len(tags)]}
	var padding []string
	if c.Rand.IntN(largeOneIn) == 0 {
		for i := range paddingFields {
			padding = append(padding, strconv.Itoa(i), fmt.Sprintf("1%050d", i))
		}
	}
	if !json {
		hset := words("hset %s version %d tag %s", key, v.Version, v.Tag)
		hset = append(append(hset, "text", textOf(v.Version), "vector", vectorOf(v.Version)), padding...)
		return edit{key: key, value: v, commands: []workload.Command{hset}}
	}
	fields := fmt.Sprintf(`{"version":%d,"tag":%q,"text":%q,"vector":[%[1]d]}`, v.Version, v.Tag, textOf(v.Version))
	root := fmt.Sprintf(`{"fields":%s,"padding":["%s"]}`, fields, strings.Join(padding, `","`))
	return edit{key: key, value: v, commands: pick(c,
		[]workload.Command{{"json.set", key, "$", root}},
		[]workload.Command{{"json.merge", key, "$", `{"fields":` + fields + "}"}},
		[]workload.Command{{"json.set", key, "$", "{}", "NX"}, {"json.set", key, "$.fields", fields}},
	)}
}
