package placement

import (
	"cmp"
	"fmt"
	"strconv"
)

// SearchDialect is a version of the syntax of search queries. Zero means 1.
type SearchDialect int

// MaxSearchDialect is the highest dialect.
const MaxSearchDialect = 4

// ParseSearchDialect reads the number of a dialect.
func ParseSearchDialect(text string) (SearchDialect, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > MaxSearchDialect {
		return 0, fmt.Errorf("search-default-dialect is %.20q, want 1 to %d", text, MaxSearchDialect)
	}
	return SearchDialect(n), nil
}

// String returns the number of the dialect.
func (d SearchDialect) String() string { return strconv.Itoa(int(cmp.Or(d, 1))) }

var dialects = syntax[SearchDialect]{kind: "1|2|3|4", parse: ParseSearchDialect, choices: []SearchDialect{1, 2, 3, 4}}

func checkDialect(_ string, d SearchDialect) error {
	_, err := ParseSearchDialect(d.String())
	return err
}
