package history

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Replies are text: an array is its elements in brackets, and the id of a stream entry is anyID.
const (
	null      = "nil"
	anyID     = "id"
	noSuchKey = "no-such-key"
)

func array(elements ...string) string { return "[" + strings.Join(elements, " ") + "]" }

// command is the words of a Redis command.
type command []string

func (c command) String() string { return strings.Join(c, " ") }

// database is the model of one Redis server. A string has one element, and a list or stream has one or more. Workloads
// give each key one type. Slices are shared between copies of a database, and never changed.
type database map[string][]string

// spec describes a command of the model.
type spec struct {
	writes bool
	// keys returns the keys among the arguments. It is nil for commands on the whole database.
	keys func(args []string) []string
	run  func(d database, args []string) string
}

func firstKey(args []string) []string { return args[:1] }
func twoKeys(args []string) []string  { return args[:2] }
func allKeys(args []string) []string  { return args }

// poppedKeys returns the keys of BLPOP key... timeout.
func poppedKeys(args []string) []string { return args[:len(args)-1] }

// multiPoppedKeys returns the keys of BLMPOP timeout count key... LEFT.
func multiPoppedKeys(args []string) []string { return args[2 : len(args)-1] }

// streamKeys returns the keys of XREAD [BLOCK timeout] STREAMS key... id...
func streamKeys(args []string) []string {
	rest := args[slices.Index(args, "STREAMS")+1:]
	return rest[:len(rest)/2]
}

func pairedKeys(args []string) (keys []string) {
	for pair := range slices.Chunk(args, 2) {
		keys = append(keys, pair[0])
	}
	return keys
}

// specs has the commands in the forms that workloads use: moves are LEFT RIGHT, and reads cover whole keys.
var specs = map[string]spec{
	"GET":       {false, firstKey, database.get},
	"MGET":      {false, allKeys, database.mget},
	"EXISTS":    {false, allKeys, database.exists},
	"LRANGE":    {false, firstKey, database.lrange},
	"XREAD":     {false, streamKeys, database.xread},
	"KEYS":      {false, nil, database.keys},
	"DBSIZE":    {false, nil, database.size},
	"RANDOMKEY": {false, nil, nil}, // has several right replies: see [database.explains]
	"CLIENT":    {false, nil, nil}, // changes no data: see [state.step]
	"SET":       {true, firstKey, database.set},
	"MSET":      {true, pairedKeys, database.set},
	"DEL":       {true, allKeys, database.del},
	"RENAME":    {true, twoKeys, database.rename},
	"RPUSH":     {true, firstKey, database.rpush},
	"LMOVE":     {true, twoKeys, database.lmove},
	"BLMOVE":    {true, twoKeys, database.lmove},
	"BLPOP":     {true, poppedKeys, database.blpop},
	"BLMPOP":    {true, multiPoppedKeys, database.blmpop},
	"XADD":      {true, firstKey, database.xadd},
	"FLUSHDB":   {true, nil, database.flush},
}

func (c command) writes() bool { return specs[c[0]].writes }

func (c command) keys() []string {
	if keys := specs[c[0]].keys; keys != nil {
		return keys(c[1:])
	}
	return nil
}

// explains executes a command, and reports whether Redis can give this reply. A blocking command does not wait.
func (d database) explains(c command, reply string) bool {
	switch c[0] {
	case "RANDOMKEY":
		return d[reply] != nil || reply == null && len(d) == 0
	case "CLIENT":
		return reply == "OK"
	}
	return specs[c[0]].run(d, c[1:]) == reply
}

func (d database) get(args []string) string {
	if value := d[args[0]]; value != nil {
		return value[0]
	}
	return null
}

func (d database) mget(args []string) string {
	values := make([]string, len(args))
	for i := range args {
		values[i] = d.get(args[i:])
	}
	return array(values...)
}

func (d database) present(keys []string) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return d[key] == nil })
}

func (d database) exists(args []string) string { return strconv.Itoa(len(d.present(args))) }
func (d database) lrange(args []string) string { return array(d[args[0]]...) }
func (d database) keys([]string) string        { return array(slices.Sorted(maps.Keys(d))...) }
func (d database) size([]string) string        { return strconv.Itoa(len(d)) }

func (d database) xread(args []string) string {
	var streams []string
	for _, key := range d.present(streamKeys(args)) {
		streams = append(streams, array(key, array(d[key]...)))
	}
	if streams == nil {
		return null
	}
	return array(streams...)
}

func (d database) set(args []string) string {
	for pair := range slices.Chunk(args, 2) {
		d[pair[0]] = pair[1:]
	}
	return "OK"
}

func (d database) del(args []string) string {
	before := len(d)
	for _, key := range args {
		delete(d, key)
	}
	return strconv.Itoa(before - len(d))
}

func (d database) rename(args []string) string {
	value := d[args[0]]
	if value == nil {
		return noSuchKey
	}
	delete(d, args[0])
	d[args[1]] = value
	return "OK"
}

func (d database) push(key string, elements ...string) { d[key] = slices.Concat(d[key], elements) }

// pop removes the first element of the first list that has one. The key is empty if there is none.
func (d database) pop(keys []string) (key, element string) {
	filled := d.present(keys)
	if len(filled) == 0 {
		return "", ""
	}
	key = filled[0]
	element = d[key][0]
	d[key] = d[key][1:]
	if len(d[key]) == 0 {
		delete(d, key)
	}
	return key, element
}

func (d database) rpush(args []string) string {
	d.push(args[0], args[1:]...)
	return strconv.Itoa(len(d[args[0]]))
}

func (d database) lmove(args []string) string {
	key, element := d.pop(args[:1])
	if key == "" {
		return null
	}
	d.push(args[1], element)
	return element
}

func (d database) blpop(args []string) string {
	key, element := d.pop(poppedKeys(args))
	if key == "" {
		return null
	}
	return array(key, element)
}

func (d database) blmpop(args []string) string {
	key, element := d.pop(multiPoppedKeys(args))
	if key == "" {
		return null
	}
	return array(key, array(element))
}

func (d database) xadd(args []string) string {
	d.push(args[0], array(anyID, array(args[2:]...)))
	return anyID
}

func (d database) flush([]string) string {
	clear(d)
	return "OK"
}
