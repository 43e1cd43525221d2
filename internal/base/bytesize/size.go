package bytesize

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// units are the suffixes of sizes, the longer ones first where one ends another.
var units = []struct {
	suffix string
	bytes  int64
}{
	{"KiB", 1 << 10},
	{"MiB", 1 << 20},
	{"GiB", 1 << 30},
	{"TiB", 1 << 40},
	{"KB", 1e3},
	{"MB", 1e6},
	{"GB", 1e9},
	{"TB", 1e12},
	{"B", 1},
}

// Parse reads a size such as 64MiB, 1.5GiB, 10MB or 4096. Case does not matter.
func Parse(text string) (int64, error) {
	number, unit := strings.TrimSpace(text), int64(1)
	for _, u := range units {
		if len(number) > len(u.suffix) && strings.EqualFold(number[len(number)-len(u.suffix):], u.suffix) {
			number, unit = strings.TrimSpace(number[:len(number)-len(u.suffix)]), u.bytes
			break
		}
	}
	// Integers are parsed separately, because a float64 would round large ones.
	if n, err := strconv.ParseInt(number, 10, 64); err == nil {
		if n < 0 || n > math.MaxInt64/unit {
			return 0, errors.New("a size must be between 0 and 8 EiB")
		}
		return n * unit, nil
	}
	f, err := strconv.ParseFloat(number, 64)
	if err != nil || math.IsNaN(f) {
		return 0, fmt.Errorf("%q is not a size: write it like 512MiB or 2GiB", text)
	}
	if f *= float64(unit); f < 0 || f >= math.MaxInt64 {
		return 0, errors.New("a size must be between 0 and 8 EiB")
	}
	return int64(f), nil
}

// Format writes a size in the largest unit that divides it: 64MiB. Parse reads it back.
func Format(n int64) string {
	for _, u := range slices.Backward(units[:4]) { // the binary units
		if n >= u.bytes && n%u.bytes == 0 {
			return strconv.FormatInt(n/u.bytes, 10) + u.suffix
		}
	}
	return strconv.FormatInt(n, 10) + "B"
}

// Approximate writes a measured size in MiB or GiB, with about three digits: 1.5 GiB.
func Approximate(bytes int64) string {
	size, unit := float64(bytes)/(1<<20), "MiB"
	if size >= 1<<10 {
		size, unit = size/(1<<10), "GiB"
	}
	if size >= 100 {
		return fmt.Sprintf("%.0f %s", size, unit)
	}
	return fmt.Sprintf("%.1f %s", size, unit)
}
