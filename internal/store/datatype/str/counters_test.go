package str_test

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestIncrByFloatAsInRedis adds up numbers of all kinds.
func TestIncrByFloatAsInRedis(t *testing.T) {
	texts := []string{
		"0", "-0", "0.1", "0.2", "-0.3", "3.0", "3.1415926535897932384626", "5.0e3", "1E-5", "-1e-17", "5e-18", "15e-18", "-4.9e-18", ".5", "5.", "+1",
		"1e4932", "-1e4932", "1.2e4932", "1e4933", "1e-4950", "1e-4951", "1e-4952", "1e99999999999999999999", "0e99999999999999999999",
		"18446744073709551615", "18446744073709551616.5", "9007199254740993", "1e20", "123456789012345678901234567890",
		"0x10", "-0X1.8p1", "0x.8P-1", "0x1p16383", "0x1p16384", "0x1p", "0x", "0xg", "0x-1", "inf", "-Infinity", "infi", "nan", "nan(1)",
		"", " 1", "1 ", "1_0", "--1", "+-1", "1e", "1e+", "1e1.5", ".", "e5", "1.2.3", "a", "1\x00",
		strings.Repeat("9", 5119), strings.Repeat("9", 5120), "0." + strings.Repeat("0", 5000) + "1e5000",
	}
	var calls [][][]byte
	for _, a := range texts {
		for _, b := range texts {
			calls = append(calls, commandtest.List("SET", "k", a), commandtest.List("INCRBYFLOAT", "k", b))
		}
	}
	r := rand.New(rand.NewPCG(require.Seed(t), 0))
	calls = append(calls, commandtest.List("DEL", "k"))
	for range 2000 {
		text := strconv.FormatFloat(r.NormFloat64(), 'g', 1+r.IntN(17), 64)
		if r.IntN(4) == 0 {
			text += "e" + strconv.Itoa(r.IntN(50)-25)
		}
		calls = append(calls, commandtest.List("INCRBYFLOAT", "k", text))
	}
	commandtest.CompareWithRedis(t, calls)
}
