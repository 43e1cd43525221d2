package lualib

import (
	"encoding/binary"
	"math"

	"github.com/katakv/katakv/internal/store/lua"
)

var messageFunctions = map[string]lua.Native{
	"pack": func(s *lua.State, arguments []lua.Value) []lua.Value {
		if len(arguments) == 0 {
			s.ArgumentError(0, "pack", "MessagePack pack needs input.")
		}
		var data []byte
		for _, v := range arguments {
			data = packMessage(s, data, v, 0)
		}
		return s.Return(s.String(string(data)))
	},
	"unpack": func(s *lua.State, arguments []lua.Value) []lua.Value {
		values, _ := unpackMessages(s, s.TextArgument(arguments, 1, "unpack"), 0, math.MaxInt)
		return values
	},
	"unpack_one": func(s *lua.State, arguments []lua.Value) []lua.Value {
		return unpackFrom(s, arguments, 1, s.OptionalInt(arguments, 2, "unpack_one", 0), "unpack_one")
	},
	"unpack_limit": func(s *lua.State, arguments []lua.Value) []lua.Value {
		return unpackFrom(s, arguments, s.IntArgument(arguments, 2, "unpack_limit"),
			s.OptionalInt(arguments, 3, "unpack_limit", 0), "unpack_limit")
	},
}

// maxPackDepth is the nesting depth at which tables are packed as nil, as in Redis.
const maxPackDepth = 16

// packMessage appends the shortest MessagePack encoding of a Lua value, for cmsgpack.pack. A table with the keys 1 to n
// becomes an array, and any other a map. As in Redis, a table at maxPackDepth becomes nil, which also ends cycles, and
// so does a value such as a function.
func packMessage(s *lua.State, data []byte, v lua.Value, depth int) []byte {
	s.Spend(1)
	// The script's memory is charged twice the output, as the buffer grows by doubling. A header or number has up to
	// nine bytes.
	s.Alloc(18)
	if text, ok := v.AsString(); ok {
		s.Alloc(2 * len(text))
		return append(packSize(data, len(text), 0xa0, 32, 0xd9), text...)
	}
	if n, ok := v.AsNumber(); ok {
		return packNumber(data, n)
	}
	if b, ok := v.AsBool(); ok {
		if b {
			return append(data, 0xc3)
		}
		return append(data, 0xc2)
	}
	t := v.AsTable()
	if t == nil || depth == maxPackDepth {
		return append(data, 0xc0)
	}
	if n, ok := isArray(s, t); ok {
		data = packSize(data, n, 0x90, 16, 0xdb)
		for i := 1; i <= n; i++ {
			data = packMessage(s, data, t.Index(i), depth+1)
		}
		return data
	}
	// A map's header has the number of its pairs, which takes a pass of its own.
	n := 0
	for key, _, _ := t.Next(lua.Nil); !key.IsNil(); key, _, _ = t.Next(key) {
		n++
	}
	data = packSize(data, n, 0x80, 16, 0xdd)
	for key, value, _ := t.Next(lua.Nil); !key.IsNil(); key, value, _ = t.Next(key) {
		data = packMessage(s, packMessage(s, data, key, depth+1), value, depth+1)
	}
	return data
}

// packSize appends the MessagePack header of a string, array or map of length n. If n is below short, the header is
// one byte with shortCode and n. Otherwise it is a code for a length of one, two or four bytes, and the length. These
// codes are longCode, longCode+1 and longCode+2. Arrays and maps have no code for one byte.
func packSize(data []byte, n int, shortCode byte, short int, longCode byte) []byte {
	switch {
	case n < short:
		return append(data, shortCode|byte(n))
	case n <= math.MaxUint8 && longCode == 0xd9:
		return append(data, longCode, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(data, longCode+1), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(data, longCode+2), uint32(n))
}

// packNumber appends a Lua number in MessagePack: an integer in the shortest form, else a float of 32 bits if that is
// exact, else one of 64 bits. Lua has only floats, so a number counts as an integer if it is whole and fits into an
// int64.
func packNumber(data []byte, n float64) []byte {
	whole := int64(n)
	if n >= 1<<63 || n < -1<<63 || float64(whole) != n {
		if float64(float32(n)) == n {
			return binary.BigEndian.AppendUint32(append(data, 0xca), math.Float32bits(float32(n)))
		}
		return binary.BigEndian.AppendUint64(append(data, 0xcb), math.Float64bits(n))
	}
	switch {
	case whole >= -32 && whole <= math.MaxInt8:
		return append(data, byte(whole))
	case whole >= 0 && whole <= math.MaxUint8:
		return append(data, 0xcc, byte(whole))
	case whole >= 0 && whole <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(data, 0xcd), uint16(whole))
	case whole >= 0 && whole <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(data, 0xce), uint32(whole))
	case whole >= 0:
		return binary.BigEndian.AppendUint64(append(data, 0xcf), uint64(whole))
	case whole >= math.MinInt8:
		return append(data, 0xd0, byte(whole))
	case whole >= math.MinInt16:
		return binary.BigEndian.AppendUint16(append(data, 0xd1), uint16(whole))
	case whole >= math.MinInt32:
		return binary.BigEndian.AppendUint32(append(data, 0xd2), uint32(whole))
	}
	return binary.BigEndian.AppendUint64(append(data, 0xd3), uint64(whole))
}

// isArray reports whether cmsgpack packs a Lua table as an array, and returns its length. Its keys must be 1 to n
// without a gap. Keys are distinct, so that holds if all are positive integers and the highest equals their count.
func isArray(s *lua.State, t *lua.Table) (int, bool) {
	count, highest := 0, 0.0
	for key, _, _ := t.Next(lua.Nil); !key.IsNil(); key, _, _ = t.Next(key) {
		n, ok := key.AsNumber()
		if !ok || n <= 0 || n != math.Floor(n) {
			return 0, false
		}
		s.Spend(1)
		count, highest = count+1, max(highest, n)
	}
	return count, highest == float64(count)
}

// unpackFrom implements Lua's cmsgpack.unpack_one and unpack_limit, which decode MessagePack from the byte offset from.
// It returns the offset at which the next call should begin, or -1 at the end of the text, and then up to limit values.
// If limit and from are both 0, it returns all values without an offset, as Redis does.
func unpackFrom(s *lua.State, arguments []lua.Value, limit, from int, function string) []lua.Value {
	text := s.TextArgument(arguments, 1, function)
	if limit < 0 || from < 0 {
		s.Errorf("Invalid request to unpack with offset of %d and limit of %d.", from, len(text))
	}
	if from > len(text) {
		s.Errorf("Start offset %d greater than input length %d.", from, len(text))
	}
	if limit == 0 && from == 0 {
		values, _ := unpackMessages(s, text, 0, math.MaxInt)
		return values
	}
	values, rest := unpackMessages(s, text, from, limit)
	next := len(text) - rest
	if rest == 0 {
		next = -1
	}
	return append([]lua.Value{lua.Int(next)}, values...)
}

// unpackMessages decodes MessagePack values into Lua values, from the byte offset from to the end of text, or until
// there are limit of them. rest is how many bytes follow. Each result is charged to the script's memory limit.
func unpackMessages(s *lua.State, text string, from, limit int) (values []lua.Value, rest int) {
	m := messageReader{state: s, rest: text[from:]}
	for len(m.rest) > 0 && len(values) < limit {
		s.Alloc(48)
		values = append(values, m.value(0))
	}
	return values, len(m.rest)
}

// messageReader reads MessagePack values.
type messageReader struct {
	state *lua.State
	rest  string
}

// take consumes the next n bytes of MessagePack input. It raises a Lua error if there are fewer.
func (m *messageReader) take(n int) string {
	if n > len(m.rest) {
		m.state.Errorf("Missing bytes in input.")
	}
	taken := m.rest[:n]
	m.rest = m.rest[n:]
	return taken
}

func (m *messageReader) number(bytes int) (n uint64) {
	for _, c := range []byte(m.take(bytes)) {
		n = n<<8 | uint64(c)
	}
	return n
}

// maxUnpackDepth bounds the nesting of values, since messageReader.value is recursive.
const maxUnpackDepth = 1000

// value decodes one MessagePack value into a Lua value, for cmsgpack.unpack. depth is the current nesting. The first
// byte gives the type, and holds a small integer or a short length itself. Consecutive codes of one type double the
// width of the number or length that follows, hence the shifts. Extension types raise a Lua error.
func (m *messageReader) value(depth int) lua.Value {
	m.state.Spend(2)
	if depth > maxUnpackDepth {
		m.state.Errorf("Bad data format in input.")
	}
	switch c := m.take(1)[0]; {
	case c <= 0x7f || c >= 0xe0:
		return lua.Int(int(int8(c)))
	case c <= 0x8f:
		return m.table(int(c&15), true, depth)
	case c <= 0x9f:
		return m.table(int(c&15), false, depth)
	case c <= 0xbf:
		return m.state.Substring(m.take(int(c & 31)))
	case c == 0xc0:
		return lua.Nil
	case c == 0xc2 || c == 0xc3:
		return lua.Bool(c == 0xc3)
	case c >= 0xc4 && c <= 0xc6:
		return m.state.Substring(m.take(int(m.number(1 << (c - 0xc4)))))
	case c == 0xca:
		return lua.Number(float64(math.Float32frombits(uint32(m.number(4)))))
	case c == 0xcb:
		return lua.Number(math.Float64frombits(m.number(8)))
	case c >= 0xcc && c <= 0xce:
		return lua.Number(float64(m.number(1 << (c - 0xcc))))
	case c == 0xcf: // Redis reads unsigned numbers of 64 bits as signed ones
		return lua.Number(float64(int64(m.number(8))))
	case c >= 0xd0 && c <= 0xd3:
		bytes := 1 << (c - 0xd0)
		unused := 64 - 8*bytes
		return lua.Number(float64(int64(m.number(bytes)<<unused) >> unused))
	case c >= 0xd9 && c <= 0xdb:
		return m.state.Substring(m.take(int(m.number(1 << (c - 0xd9)))))
	case c == 0xdc || c == 0xdd:
		return m.table(int(m.number(2<<(c-0xdc))), false, depth)
	case c == 0xde || c == 0xdf:
		return m.table(int(m.number(2<<(c-0xde))), true, depth)
	}
	m.state.Errorf("Bad data format in input.")
	return lua.Nil
}

// table decodes a MessagePack array of n elements into a Lua table, or a map of n pairs if named is set. n is
// untrusted, so the table is not allocated in advance. Lua allows neither nil nor NaN as a key.
func (m *messageReader) table(n int, named bool, depth int) lua.Value {
	t := m.state.NewTable(0, 0)
	for i := range n {
		key := lua.Int(i + 1)
		if named {
			key = m.value(depth + 1)
		}
		value := m.value(depth + 1)
		if key.IsNil() {
			m.state.Errorf("table index is nil")
		}
		if x, ok := key.AsNumber(); ok && math.IsNaN(x) {
			m.state.Errorf("table index is NaN")
		}
		t.Set(m.state, key, value)
	}
	return lua.TableValue(t)
}
