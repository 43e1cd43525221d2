package placement

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/katakv/katakv/internal/base/feature"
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

func (d SearchDialect) validate() error {
	_, err := ParseSearchDialect(d.String())
	return err
}

// SetSearchDialect changes [Settings.SearchDefaultDialect].
type SetSearchDialect struct {
	Dialect SearchDialect `json:"dialect"`
}

// String says what the step does.
func (d *SetSearchDialect) String() string {
	return fmt.Sprintf("set the default search dialect to %v", d.Dialect)
}

func (d *SetSearchDialect) apply(m *Map) (*Map, error) {
	if d.Dialect.String() == m.Settings.SearchDefaultDialect.String() {
		return nil, ErrNoChange
	}
	return m.withFeature("changes of search-default-dialect", feature.SearchDialect,
		func(s *Settings) { s.SearchDefaultDialect = d.Dialect })
}
