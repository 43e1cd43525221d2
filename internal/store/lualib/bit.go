package lualib

import (
	"fmt"
	"math"
	"math/bits"

	"github.com/katakv/katakv/internal/store/lua"
)

// bitFunctions work on 32-bit numbers, like those of Lua BitOp.
var bitFunctions = map[string]lua.Native{
	"tobit": func(s *lua.State, arguments []lua.Value) []lua.Value {
		return fromBits(s, toBits(s, arguments, 1, "tobit"))
	},
	"bnot": func(s *lua.State, arguments []lua.Value) []lua.Value {
		return fromBits(s, ^toBits(s, arguments, 1, "bnot"))
	},
	"bswap": func(s *lua.State, arguments []lua.Value) []lua.Value {
		return fromBits(s, bits.ReverseBytes32(toBits(s, arguments, 1, "bswap")))
	},
	"band":    fold("band", func(a, b uint32) uint32 { return a & b }),
	"bor":     fold("bor", func(a, b uint32) uint32 { return a | b }),
	"bxor":    fold("bxor", func(a, b uint32) uint32 { return a ^ b }),
	"lshift":  shift("lshift", func(x uint32, n int) uint32 { return x << n }),
	"rshift":  shift("rshift", func(x uint32, n int) uint32 { return x >> n }),
	"arshift": shift("arshift", func(x uint32, n int) uint32 { return uint32(int32(x) >> n) }),
	"rol":     shift("rol", func(x uint32, n int) uint32 { return bits.RotateLeft32(x, n) }),
	"ror":     shift("ror", func(x uint32, n int) uint32 { return bits.RotateLeft32(x, -n) }),
	"tohex":   toHex,
}

// toBits rounds a number to a whole one and returns its lowest 32 bits. The sum with 2^52 + 2^51 has no bits for a
// fraction, so that the lowest bits of its mantissa are those of the rounded number. Beyond 2^51 the sum loses other
// bits, as in Lua BitOp.
func toBits(s *lua.State, arguments []lua.Value, n int, function string) uint32 {
	return uint32(math.Float64bits(s.NumberArgument(arguments, n, function) + (1<<52 + 1<<51)))
}

func fromBits(s *lua.State, x uint32) []lua.Value { return s.Return(lua.Number(float64(int32(x)))) }

// fold returns a Lua function, such as bit.band, that combines all its arguments as 32-bit integers with f. It visits
// the arguments after the first one backward, like Lua BitOp, so f must not depend on their order.
func fold(name string, f func(a, b uint32) uint32) lua.Native {
	return func(s *lua.State, arguments []lua.Value) []lua.Value {
		x := toBits(s, arguments, 1, name)
		for i := len(arguments); i > 1; i-- {
			x = f(x, toBits(s, arguments, i, name))
		}
		return fromBits(s, x)
	}
}

// shift returns a function that shifts its first argument by the lowest five bits of the second.
func shift(name string, f func(x uint32, n int) uint32) lua.Native {
	return func(s *lua.State, arguments []lua.Value) []lua.Value {
		return fromBits(s, f(toBits(s, arguments, 1, name), int(toBits(s, arguments, 2, name)&31)))
	}
}

// toHex is Lua's bit.tohex(x, n). It returns the lowest n hexadecimal digits of the 32-bit integer x, 8 by default and
// at most. A negative n selects upper case.
func toHex(s *lua.State, arguments []lua.Value) []lua.Value {
	x, digits, format := toBits(s, arguments, 1, "tohex"), 8, "%08x"
	if len(arguments) > 1 {
		if digits = int(int32(toBits(s, arguments, 2, "tohex"))); digits < 0 {
			digits, format = -digits, "%08X"
		}
	}
	digits = min(digits, 8)
	return s.Return(s.String(fmt.Sprintf(format, x)[8-digits:]))
}
