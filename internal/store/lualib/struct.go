package lualib

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/base/cast"
	"github.com/katakv/katakv/internal/store/lua"
)

// structFunctions convert between values and bytes that are laid out like C structures in memory.
var structFunctions = map[string]lua.Native{"pack": structPack, "unpack": structUnpack, "size": structSize}

const (
	// maxNumberBytes bounds the size of integers, and maxAlignment is the default alignment of option "!", as in C.
	maxNumberBytes = 32
	maxAlignment   = 8
)

// layout reads a format string option by option, and keeps the byte order and alignment that it sets.
type layout struct {
	state     *lua.State
	function  string
	format    string
	big       bool
	alignment int
}

func newLayout(s *lua.State, arguments []lua.Value, function string) *layout {
	format, _, _ := strings.Cut(s.TextArgument(arguments, 1, function), "\x00")
	return &layout{state: s, function: function, format: format, alignment: 1}
}

// number consumes the decimal number that may follow an option in a format of Lua's struct library, as in "i4". It
// returns otherwise if there is none.
func (l *layout) number(otherwise int) int {
	if l.format == "" || l.format[0] < '0' || l.format[0] > '9' {
		return otherwise
	}
	n := 0
	for l.format != "" && l.format[0] >= '0' && l.format[0] <= '9' {
		if n > math.MaxInt32/10 {
			l.state.Errorf("integral size overflow")
		}
		n = n*10 + int(l.format[0]-'0')
		l.format = l.format[1:]
	}
	return n
}

// next returns the next option of a struct.pack format that stands for a value or for padding, with its size in bytes.
// Option 0 is the end. Options that set the byte order or the alignment are applied on the way. A size of 0 for s or c
// means that the data determines the length.
func (l *layout) next() (option byte, size int) {
	for l.format != "" {
		l.state.Spend(1)
		option, l.format = l.format[0], l.format[1:]
		switch option {
		case ' ':
		case '<', '>':
			l.big = option == '>'
		case '!':
			l.alignment = l.number(maxAlignment)
			if l.alignment == 0 || l.alignment&(l.alignment-1) != 0 {
				l.state.Errorf("alignment %d is not a power of 2", l.alignment)
			}
		case 'b', 'B', 'x':
			return option, 1
		case 'h', 'H':
			return option, 2
		case 'f':
			return option, 4
		case 'l', 'L', 'T', 'd':
			return option, 8
		case 's':
			return option, 0
		case 'c':
			return option, l.number(1)
		case 'i', 'I':
			if size = l.number(4); size > maxNumberBytes {
				l.state.Errorf("integral size %d is larger than limit of %d", size, maxNumberBytes)
			}
			return option, size
		default:
			if l.function == "size" && ('0' <= option && option <= '9' || 'a' <= option|0x20 && option|0x20 <= 'z') {
				continue // Redis ignores them here
			}
			l.state.ArgumentError(1, l.function, fmt.Sprintf("invalid format option '%c'", option))
		}
	}
	return 0, 0
}

// padding returns how many bytes of padding come before a value that would begin at offset at.
func (l *layout) padding(at int, option byte, size int) int {
	if size = min(size, l.alignment); option == 'c' || size <= 1 {
		return 0
	}
	return (size - at&(size-1)) & (size - 1)
}

// structPack is Lua's struct.pack(format, ...). It returns the arguments as one binary string, laid out like a C
// structure with the format's sizes, byte order and alignment. Output counts twice toward the script's memory limit,
// because the buffer grows by doubling.
func structPack(s *lua.State, arguments []lua.Value) []lua.Value {
	l := newLayout(s, arguments, "pack")
	var data []byte
	n := 1
	for {
		option, size := l.next()
		if option == 0 {
			return s.Return(s.String(string(data)))
		}
		s.Alloc(2 * (size + maxAlignment))
		data = append(data, make([]byte, l.padding(len(data), option, size))...)
		if option == 'x' {
			data = append(data, 0)
			continue
		}
		n++
		switch option {
		case 'c', 's':
			text := s.TextArgument(arguments, n, "pack")
			// The options s and c0 take the whole string, and s adds a NUL terminator.
			if size == 0 {
				size = len(text)
			}
			if len(text) < size {
				s.ArgumentError(n+1, "pack", "string too short")
			}
			s.Alloc(2 * size)
			data = append(data, text[:size]...)
			if option == 's' {
				data = append(data, 0)
			}
		case 'f':
			data = l.append(data, uint64(math.Float32bits(float32(s.NumberArgument(arguments, n, "pack")))), size)
		case 'd':
			data = l.append(data, math.Float64bits(s.NumberArgument(arguments, n, "pack")), size)
		default:
			data = l.append(data, cast.Uint64(s.NumberArgument(arguments, n, "pack")), size)
		}
	}
}

// append appends the lowest size bytes of the integer x, in the byte order that the struct.pack format has selected.
// Bytes beyond the eighth are zero.
func (l *layout) append(data []byte, x uint64, size int) []byte {
	bytes := make([]byte, max(size, 8))
	binary.LittleEndian.PutUint64(bytes, x)
	bytes = bytes[:size]
	if l.big {
		slices.Reverse(bytes)
	}
	return append(data, bytes...)
}

// read decodes text as an unsigned integer, in the byte order that the struct.unpack format has selected.
func (l *layout) read(text string) (x uint64) {
	bytes := []byte(text)
	if !l.big {
		slices.Reverse(bytes)
	}
	for _, c := range bytes {
		x = x<<8 | uint64(c)
	}
	return x
}

// structUnpack is Lua's struct.unpack(format, data, position). It decodes the values that the format describes from a
// binary string, and returns them followed by the position of the first unread byte. Positions count from 1.
func structUnpack(s *lua.State, arguments []lua.Value) []lua.Value {
	l, data := newLayout(s, arguments, "unpack"), s.TextArgument(arguments, 2, "unpack")
	at := s.OptionalInt(arguments, 3, "unpack", 1) - 1
	if at == -1 {
		s.ArgumentError(3, "unpack", "offset must be 1 or greater")
	}
	if at < 0 || at > len(data) {
		s.ArgumentError(2, "unpack", "data string too short")
	}
	var values []lua.Value
	for {
		option, size := l.next()
		if option == 0 {
			return append(values, lua.Int(at+1))
		}
		// Each result is charged to the script's memory limit, at twice the size of a Lua value.
		s.Alloc(48)
		at += l.padding(at, option, size)
		// c0 is a length-prefixed string: the previous value is its length, and is not returned.
		if option == 'c' && size == 0 {
			size = previousLength(s, values)
			values = values[:len(values)-1]
		}
		if size > len(data)-at {
			s.ArgumentError(2, "unpack", "data string too short")
		}
		switch option {
		case 'x':
		case 'c':
			values = append(values, s.Substring(data[at:at+size]))
		case 's':
			size = strings.IndexByte(data[at:], 0)
			if size < 0 {
				s.Errorf("unfinished string in data")
			}
			values = append(values, s.Substring(data[at:at+size]))
			size++
		case 'f':
			values = append(values, lua.Number(float64(math.Float32frombits(uint32(l.read(data[at:at+size]))))))
		case 'd':
			values = append(values, lua.Number(math.Float64frombits(l.read(data[at:at+size]))))
		default:
			// An integer. Options in lower case are signed.
			values = append(values, lua.Number(integerToNumber(l.read(data[at:at+size]), size, option >= 'a')))
		}
		at += size
	}
}

// previousLength returns the last value that struct.unpack has decoded, as the length of the string that follows
// (option "c0"). It raises a Lua error if that value is no number. A number that is out of range gives a length that no
// data has, so that the caller reports the data as too short.
func previousLength(s *lua.State, values []lua.Value) int {
	if len(values) > 0 {
		if n, ok := values[len(values)-1].AsNumber(); ok && n >= 0 && n <= math.MaxInt32 {
			return int(n)
		} else if ok {
			return math.MaxInt32 // longer than any string
		}
	}
	s.Errorf("format 'c0' needs a previous size")
	return 0
}

// integerToNumber converts an integer of size bytes to a number, and extends its sign if it is signed.
func integerToNumber(x uint64, size int, signed bool) float64 {
	if !signed {
		return float64(x)
	}
	unused := 64 - 8*min(size, 8)
	return float64(int64(x<<unused) >> unused)
}

// structSize is Lua's struct.size(format). It returns how many bytes struct.pack would produce, with padding. It raises
// a Lua error for strings whose length depends on the data.
func structSize(s *lua.State, arguments []lua.Value) []lua.Value {
	l, at := newLayout(s, arguments, "size"), 0
	for {
		option, size := l.next()
		if option == 0 {
			return s.Return(lua.Int(at))
		}
		if option == 's' {
			s.ArgumentError(1, "size", "option 's' has no fixed size")
		}
		if option == 'c' && size == 0 {
			s.ArgumentError(1, "size", "option 'c0' has no fixed size")
		}
		at += l.padding(at, option, size) + size
	}
}
