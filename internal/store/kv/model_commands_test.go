package kv_test

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
)

// model is a shard as a plain map. It knows the commands by their documentation, and nothing of entries and subkeys.
type model map[modelKey]modelRecord

type modelKey struct {
	database uint8
	key      string
}

type modelRecord struct {
	value    string
	revision katakv.Revision
	expireAt int64
}

// modelLimit is the limit on values: three chunks and the start of a fourth.
const modelLimit = 100_000

// modelEntry is what the requests of one entry make of a model.
type modelEntry struct {
	model
	requests modelRequests
	index    katakv.Index
	written  int
	// time is what the shard's clock shows, and before what it showed in the entry before; expired is set once somebody has seen
	// that a key expired in between.
	time, before int64
	expired      bool
}

// find returns the record of a key that has not expired.
func (m *modelEntry) find(key modelKey) (modelRecord, bool) {
	r, ok := m.model[key]
	if ok && r.expireAt != 0 && r.expireAt <= m.time {
		m.expired = m.expired || r.expireAt > m.before
		return modelRecord{}, false
	}
	return r, ok
}

// delete deletes a key that is there. What has expired stays in the model: it may be in the engine.
func (m *modelEntry) delete(key modelKey) {
	if _, ok := m.find(key); ok {
		delete(m.model, key)
	}
}

func (m *modelEntry) set(key modelKey, value string, expireAt int64) katakv.Revision {
	revision := katakv.NewRevision(m.index, m.written)
	m.written++
	m.model[key] = modelRecord{value, revision, expireAt}
	return revision
}

func (m *modelEntry) bulk(key modelKey) string {
	if r, ok := m.find(key); ok {
		return quoted(r.value)
	}
	return "nil"
}

// execute does what op says, and returns what must be answered.
func (m *modelEntry) execute(op *command.Operation) string {
	if answer, ok := m.transaction(op); ok {
		return answer
	}
	name, args := op.Spec.FullName(), make([]string, 0, len(op.Args))
	for _, arg := range op.Args[op.Spec.NameArgs():] {
		args = append(args, string(arg))
	}
	key := modelKey{op.DB, args[0]}
	old, found := m.find(key)
	switch name {
	case "get":
		return m.bulk(key)
	case "getset":
		defer m.set(key, args[1], 0)
		return m.bulk(key)
	case "getdel":
		defer m.delete(key)
		return m.bulk(key)
	case "strlen":
		return fmt.Sprint(len(old.value))
	case "type":
		return map[bool]string{true: "string", false: "none"}[found]
	case "setnx":
		if !found {
			m.set(key, args[1], 0)
		}
		return map[bool]string{true: "0", false: "1"}[found]
	case "set":
		return m.setWith(key, args)
	case "append":
		return m.write(key, len(old.value), args[1])
	case "setrange":
		if args[2] == "" {
			return fmt.Sprint(len(old.value))
		}
		return m.write(key, number(args[1]), args[2])
	case "getrange":
		return quoted(substring(old.value, number(args[1]), number(args[2])))
	case "incr":
		return m.add(key, 1)
	case "decr":
		return m.add(key, -1)
	case "incrby":
		return m.add(key, number(args[1]))
	case "decrby":
		return m.add(key, -number(args[1]))
	case "kata|get":
		if !found {
			return "nil"
		}
		return fmt.Sprintf("[%v %s ]", old.revision, quoted(old.value))
	case "kata|set", "kata|del":
		return m.change(name, key, args)
	case "rename", "renamenx", "copy":
		return m.give(name, key, modelKey{op.DB, args[1]}, len(args) > 2)
	case "persist", "pexpireat", "pexpiretime":
		return m.expiry(name, key, args)
	case "cluster|countkeysinslot":
		n := 0
		for k := range m.model {
			if k.database == op.DB && int(slot.In(op.DB, []byte(k.key))) == number(args[0]) {
				n++
			}
		}
		return fmt.Sprint(n)
	case "countkeys", "listkeys", "flushkeys":
		return m.walk(name, op.DB, args)
	}
	return m.executeMany(name, op.DB, args)
}

// executeMany is execute of commands on many keys.
func (m *modelEntry) executeMany(name string, database uint8, args []string) string {
	if name == "mset" {
		for pair := range slices.Chunk(args, 2) {
			m.set(modelKey{database, pair[0]}, pair[1], 0)
		}
		return "OK"
	}
	n, values := 0, "["
	for _, arg := range args {
		key := modelKey{database, arg}
		values += m.bulk(key) + " "
		if _, ok := m.find(key); ok {
			n++
		}
		if name == "del" || name == "unlink" {
			m.delete(key)
		}
	}
	if name == "mget" {
		return values + "]"
	}
	return fmt.Sprint(n)
}

func (m *modelEntry) setWith(key modelKey, args []string) string {
	_, found := m.find(key)
	was, does := m.bulk(key), true
	if slices.Contains(args[2:], "nx") {
		does = !found
	} else if slices.Contains(args[2:], "xx") {
		does = found
	}
	if does {
		m.set(key, args[1], 0)
	}
	switch {
	case slices.Contains(args[2:], "get"):
		return was
	case does:
		return "OK"
	}
	return "nil"
}

// write puts data into a string, behind zeros if it is shorter.
func (m *modelEntry) write(key modelKey, at int, data string) string {
	old, _ := m.find(key)
	value := old.value
	if at+len(data) > modelLimit {
		return "error too-large: string exceeds maximum allowed size"
	}
	rest := ""
	if at+len(data) < len(value) {
		rest = value[at+len(data):]
	}
	m.set(key, value[:min(at, len(value))]+strings.Repeat("\x00", max(at-len(value), 0))+data+rest, old.expireAt)
	return fmt.Sprint(len(m.model[key].value))
}

func (m *modelEntry) add(key modelKey, delta int) string {
	n := 0
	old, found := m.find(key)
	if found {
		var err error
		if n, err = strconv.Atoi(old.value); err != nil || fmt.Sprint(n) != old.value { // as in Redis, "018" is none
			return "error invalid: value is not an integer or out of range"
		}
	}
	if delta > 0 && n > math.MaxInt-delta || delta < 0 && n < math.MinInt-delta {
		return "error invalid: increment or decrement would overflow"
	}
	m.set(key, fmt.Sprint(n+delta), old.expireAt)
	return m.model[key].value
}

// change executes a conditional write.
func (m *modelEntry) change(name string, key modelKey, args []string) string {
	old, found := m.find(key)
	holds := true
	switch condition := args[len(args)-1]; {
	case !slices.Contains(args[1:], "if"):
	case condition == "absent":
		holds = !found
	case condition == "present":
		holds = found
	default:
		holds = found && old.revision.String() == condition
	}
	switch {
	case name == "kata|set" && holds:
		m.set(key, args[1], 0)
	case name == "kata|del":
		if holds = holds && found; holds {
			m.delete(key)
		}
	}
	old, _ = m.find(key)
	return fmt.Sprintf("[%d %v ]", map[bool]int{true: 1}[holds], old.revision)
}

// give renames or copies.
func (m *modelEntry) give(name string, from, to modelKey, replace bool) string {
	old, found := m.find(from)
	taken := false
	if found { // else nobody looks there
		_, taken = m.find(to)
	}
	switch {
	case !found && name != "copy":
		return "error invalid: no such key"
	case !found, taken && name == "renamenx", taken && name == "copy" && !replace:
		return "0"
	case from != to:
		m.set(to, old.value, old.expireAt)
	}
	if name != "copy" && from != to {
		m.delete(from)
	}
	return map[string]string{"rename": "OK", "renamenx": "1", "copy": "1"}[name]
}

// expiry executes a command on when a key expires.
func (m *modelEntry) expiry(name string, key modelKey, args []string) string {
	old, found := m.find(key)
	switch {
	case name == "pexpiretime" && !found:
		return "-2"
	case name == "pexpiretime" && old.expireAt == 0:
		return "-1"
	case name == "pexpiretime":
		return fmt.Sprint(old.expireAt)
	case !found || name == "persist" && old.expireAt == 0:
		return "0"
	case name == "persist":
		m.set(key, old.value, 0)
	case number(args[1]) <= int(m.time):
		m.delete(key)
	default:
		m.set(key, old.value, int64(number(args[1])))
	}
	return "1"
}

func number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		panic(err)
	}
	return n
}

// substring is GETRANGE: both ends are included, and count from the end of the value if they are below zero.
func substring(value string, first, last int) string {
	switch {
	case first < 0 && last < 0 && first > last:
		return ""
	case first < 0:
		first = max(first+len(value), 0)
	}
	if last < 0 {
		last = max(last+len(value), 0)
	}
	if last = min(last, len(value)-1); first > last {
		return ""
	}
	return value[first : last+1]
}
