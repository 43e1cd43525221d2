package english

import "fmt"

// Count formats a number with a noun whose plural is regular: "1 shard", "2 shards".
func Count[N int | int64 | uint64](n N, noun string) string {
	return fmt.Sprintf("%d %s%s", n, noun, Plural(n, "", "s"))
}

// Plural returns the form that agrees with a number.
func Plural[N int | int64 | uint64](n N, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}
