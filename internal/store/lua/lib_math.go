package lua

import (
	"math"

	"github.com/katakv/katakv/internal/base/cast"
)

// mathFunctions are the functions with more than one argument or result. addMath adds those with one of each.
var mathFunctions = map[string]Native{
	"random": mathRandom, "randomseed": mathRandomSeed, "max": mathMax, "min": mathMin,
	"atan2": binaryFunction("atan2", math.Atan2), "pow": binaryFunction("pow", math.Pow),
	"fmod": binaryFunction("fmod", math.Mod), "mod": binaryFunction("mod", math.Mod),
	"ldexp": binaryFunction("ldexp", func(x, n float64) float64 { return math.Ldexp(x, int(int32(cast.Int64(n)))) }),
	"modf": func(s *State, arguments []Value) []Value {
		x := s.NumberArgument(arguments, 1, "modf")
		if math.IsInf(x, 0) {
			return []Value{Number(x), Int(0)}
		}
		whole, rest := math.Modf(x)
		return []Value{Number(whole), Number(rest)}
	},
	"frexp": func(s *State, arguments []Value) []Value {
		fraction, exponent := math.Frexp(s.NumberArgument(arguments, 1, "frexp"))
		return []Value{Number(fraction), Int(exponent)}
	},
}

// addMath adds the functions with one argument and one result, and the constants pi and huge, to Lua's math table.
func addMath(t *Table) {
	SetFields(t, map[string]func(float64) float64{
		"abs": math.Abs, "acos": math.Acos, "asin": math.Asin, "atan": math.Atan, "ceil": math.Ceil,
		"cos": math.Cos, "cosh": math.Cosh,
		"exp": math.Exp, "floor": math.Floor, "log": math.Log, "log10": log10, "sin": math.Sin, "sinh": math.Sinh,
		"sqrt": math.Sqrt, "tan": math.Tan, "tanh": math.Tanh,
		"deg": func(x float64) float64 { return x / (math.Pi / 180) },
		"rad": func(x float64) float64 { return x * (math.Pi / 180) },
	}, func(name string, f func(float64) float64) Value {
		return NewFunction(name, func(s *State, arguments []Value) []Value {
			return s.Return(Number(f(s.NumberArgument(arguments, 1, name))))
		})
	})
	t.SetField("pi", Number(math.Pi))
	t.SetField("huge", Number(math.Inf(1)))
}

// log10 is exact for powers of ten, as in C. Scripts use it to count digits.
func log10(x float64) float64 {
	n := math.Log10(x)
	if whole := math.Round(n); math.Abs(whole) < 309 && math.Pow10(int(whole)) == x {
		return whole
	}
	return n
}

// binaryFunction returns a function of two arguments.
func binaryFunction(name string, f func(a, b float64) float64) Native {
	return func(s *State, arguments []Value) []Value {
		// C evaluates the last argument first, so an error names that one if both are wrong.
		b := s.NumberArgument(arguments, 2, name)
		return s.Return(Number(f(s.NumberArgument(arguments, 1, name), b)))
	}
}

// mathMax implements Lua's math.max. It compares with ">" as Lua does, so unlike Go's max it ignores a NaN after the
// first argument.
func mathMax(s *State, arguments []Value) []Value {
	most := s.NumberArgument(arguments, 1, "max")
	for i := 2; i <= len(arguments); i++ {
		if x := s.NumberArgument(arguments, i, "max"); x > most {
			most = x
		}
	}
	return s.Return(Number(most))
}

// mathMin implements Lua's math.min. It compares with "<" as Lua does, so unlike Go's min it ignores a NaN after the
// first argument.
func mathMin(s *State, arguments []Value) []Value {
	least := s.NumberArgument(arguments, 1, "min")
	for i := 2; i <= len(arguments); i++ {
		if x := s.NumberArgument(arguments, i, "min"); x < least {
			least = x
		}
	}
	return s.Return(Number(least))
}

// The random number generator is drand48 of POSIX, as in Redis.
const (
	randomFactor  = 0x5DEECE66D
	randomAddend  = 0xB
	randomMask    = 1<<48 - 1
	randomLow     = 0x330E // the lowest 16 bits of the state after seeding
	randomMaximum = math.MaxInt32
)

// random returns the next number in [0, 1) for math.random. It uses the generator of Redis (POSIX drand48), so a script
// that sets a seed gets the same numbers. Otherwise the first call takes the seed from s.Random, if that is set.
func (s *sharedState) random() float64 {
	if !s.seeded {
		s.seed, s.seeded = randomLow, true
		if s.Random != nil {
			s.seed = s.Random() & randomMask
		}
	}
	s.seed = (s.seed*randomFactor + randomAddend) & randomMask
	// The number consists of the upper 31 of the 48 bits. The remainder keeps the result below 1.
	return float64((s.seed>>17)%randomMaximum) / randomMaximum
}

// int32Argument returns the n-th argument, converted like a C int: only the lowest 32 bits count.
func (s *State) int32Argument(arguments []Value, n int, function string) int32 {
	return int32(cast.Int64(s.NumberArgument(arguments, n, function)))
}

func mathRandomSeed(s *State, arguments []Value) []Value {
	s.seed, s.seeded = uint64(uint32(s.int32Argument(arguments, 1, "randomseed")))<<16|randomLow, true
	return nil
}

// mathRandom implements Lua's math.random: a fraction in [0, 1) without arguments, an integer in [1, m] with one, and
// an integer in [m, n] with two. As in Redis, the bounds are 32-bit integers, and the generator advances even if the
// arguments are invalid.
func mathRandom(s *State, arguments []Value) []Value {
	r := s.random()
	from, to := int32(1), int32(0)
	switch len(arguments) {
	case 0:
		return s.Return(Number(r))
	case 1:
		to = s.int32Argument(arguments, 1, "random")
	case 2:
		from, to = s.int32Argument(arguments, 1, "random"), s.int32Argument(arguments, 2, "random")
	default:
		s.Errorf("wrong number of arguments")
	}
	if from > to {
		s.ArgumentError(len(arguments), "random", "interval is empty")
	}
	return s.Return(Number(math.Floor(r*float64(to-from+1)) + float64(from)))
}
