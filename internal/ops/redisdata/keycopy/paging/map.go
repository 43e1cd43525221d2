package paging

import (
	"bytes"
	"strconv"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// mapCollector is the [Collector] of a hash or set, which it reads by HSCAN or SSCAN.
//
// A change may concern an element that no page has had yet, and then have a wrong result here, as HINCRBY does. That is
// corrected: a scan returns every element that exists throughout, and any other one is deleted by a later change, or
// did not exist before.
type mapCollector struct {
	key      string
	isSet    bool
	elements map[string]mapElement
	cursor   string // "" once the scan is complete
	// expiring is set if fields may expire. Then the expiries of a page's fields, untimed, are read with the next page.
	expiring bool
	untimed  []string
}

type mapElement struct {
	value   []byte
	expires int64
}

// Next returns the commands for the next page of a hash or set: an HSCAN or SSCAN of about n elements, unless the scan
// is complete. HSCAN returns no expiries, so an HPEXPIRETIME for the fields of the previous page comes first, if the
// server has field expiry.
func (m *mapCollector) Next(n int) (commands [][]any) {
	if len(m.untimed) > 0 {
		args := []any{"HPEXPIRETIME", m.key, "FIELDS", len(m.untimed)}
		for _, name := range m.untimed {
			args = append(args, name)
		}
		commands = append(commands, args)
	}
	switch {
	case m.cursor == "":
		return commands
	case m.isSet:
		return append(commands, []any{"SSCAN", m.key, m.cursor, "COUNT", n})
	}
	return append(commands, []any{"HSCAN", m.key, m.cursor, "COUNT", n})
}

// Take stores the replies to Next: first the expiries of the previous page's fields, then the new page of the hash or
// set. The collection is complete once the scan has ended and no field's expiry is still to be read.
func (m *mapCollector) Take(replies []client.Value) (complete bool, err error) {
	if len(m.untimed) > 0 {
		if len(replies[0].Elems) != len(m.untimed) {
			return false, ErrChanged
		}
		for i, at := range replies[0].Elems {
			if at.Int == dump.Absent {
				delete(m.elements, m.untimed[i])
			} else {
				m.expire(m.untimed[i], max(at.Int, 0)) // -1 means no expiry
			}
		}
		m.untimed, replies = m.untimed[:0], replies[1:]
	}
	if m.cursor == "" {
		return true, nil
	}
	var words []client.Value
	if m.cursor, words, err = scanPage(replies[0]); err != nil {
		return false, err
	}
	for i := 0; i < len(words); i++ {
		name, e := string(words[i].Bytes), mapElement{}
		if !m.isSet && i+1 < len(words) {
			i++
			e.value = words[i].Bytes
		}
		if m.elements[name] = e; m.expiring {
			m.untimed = append(m.untimed, name)
		}
	}
	return m.cursor == "" && len(m.untimed) == 0, nil
}

// scanPage parses a reply to HSCAN, SSCAN or ZSCAN. The cursor is "" after the last page.
func scanPage(reply client.Value) (cursor string, words []client.Value, err error) {
	if len(reply.Elems) != 2 {
		return "", nil, ErrChanged
	}
	if cursor = reply.Elems[0].Text(); cursor == "0" {
		cursor = ""
	}
	return cursor, reply.Elems[1].Elems, nil
}

// expire sets the expiry of a field, if there is one with that name.
func (m *mapCollector) expire(name string, at int64) {
	if e, ok := m.elements[name]; ok && e.expires != at {
		m.elements[name] = mapElement{value: e.value, expires: at}
	}
}

// Value returns the assembled set or hash. Times is allocated only if some field expires, because a hash with Times is
// encoded in a format that older servers lack.
func (m *mapCollector) Value() *rdb.Value {
	if m.isSet {
		v := &rdb.Value{Type: rdb.Set, Elements: make([][]byte, 0, len(m.elements))}
		for name := range m.elements {
			v.Elements = append(v.Elements, []byte(name))
		}
		return v
	}
	v := &rdb.Value{Type: rdb.Hash, Elements: make([][]byte, 0, 2*len(m.elements))}
	for name, e := range m.elements {
		if e.expires != 0 && v.Times == nil {
			v.Times = make([]int64, len(m.elements))
		}
		if e.expires != 0 {
			v.Times[len(v.Elements)/2] = e.expires
		}
		v.Elements = append(v.Elements, []byte(name), e.value)
	}
	return v
}

// Apply applies a replicated command to the partly read hash or set, and returns false if it cannot. args follow the
// key. It relies on the source to replicate a conditional write, such as HSETNX, only if its condition held. HINCRBY of
// a field that has not been read yet gives a wrong value, which the scan overwrites later.
func (m *mapCollector) Apply(name string, args [][]byte) bool {
	switch name {
	case "sadd":
		for _, member := range args {
			m.elements[string(member)] = mapElement{}
		}
	case "srem", "hdel":
		for _, element := range args {
			delete(m.elements, string(element))
		}
	case "hset", "hmset", "hsetnx":
		for i := 0; i+1 < len(args); i += 2 {
			m.elements[string(args[i])] = mapElement{value: args[i+1]}
		}
	case "hincrby":
		e := m.elements[string(args[0])]
		before, _ := syntax.ParseInt(e.value)
		by, _ := syntax.ParseInt(args[1])
		e.value = strconv.AppendInt(nil, before+by, 10)
		m.elements[string(args[0])] = e
	case "hpersist":
		return m.expireFields(0, args)
	case "hpexpireat":
		return m.expireFields(int64(intArg(args, 0, 0)), args[1:])
	case "hsetex":
		return m.setWithExpiry(args)
	default:
		return false
	}
	return true
}

// splitFields returns the options of a command in lower case, and the arguments after its FIELDS and their number.
func splitFields(args [][]byte) (options []string, fields [][]byte) {
	for i, arg := range args {
		option := string(bytes.ToLower(arg))
		if option == "fields" {
			return options, args[min(i+2, len(args)):]
		}
		options = append(options, option)
	}
	return options, nil
}

// expireFields applies a replicated HPEXPIREAT to the partly read hash, or HPERSIST if at is 0. It evaluates NX, XX, GT
// and LT for each field, since the condition may have held for only some. It returns false for an unknown option or
// without fields.
func (m *mapCollector) expireFields(at int64, args [][]byte) bool {
	options, fields := splitFields(args)
	for _, name := range fields {
		before, holds := m.elements[string(name)].expires, true
		for _, option := range options {
			switch option {
			case "nx":
				holds = holds && before == 0
			case "xx":
				holds = holds && before != 0
			case "gt":
				holds = holds && before != 0 && at > before
			case "lt":
				holds = holds && (before == 0 || at < before)
			default:
				return false
			}
		}
		if holds {
			m.expire(string(name), at)
		}
	}
	return len(fields) > 0
}

// setWithExpiry applies a replicated HSETEX to the partly read hash. It ignores conditions such as FNX, because the
// source replicates the command only if they held. It returns false for any other option than these, PXAT and KEEPTTL.
func (m *mapCollector) setWithExpiry(args [][]byte) bool {
	options, pairs := splitFields(args)
	at, keep := int64(0), false
	for i := 0; i < len(options); i++ {
		switch option := options[i]; {
		case option == "pxat" && i+1 < len(options):
			i++
			at, _ = strconv.ParseInt(options[i], 10, 64)
		case option == "keepttl":
			keep = true
		case option != "fnx" && option != "fxx" && option != "nx" && option != "xx":
			return false
		}
	}
	for i := 0; i+1 < len(pairs); i += 2 {
		if keep {
			at = m.elements[string(pairs[i])].expires
		}
		m.elements[string(pairs[i])] = mapElement{value: pairs[i+1], expires: at}
	}
	return len(pairs) > 0
}
