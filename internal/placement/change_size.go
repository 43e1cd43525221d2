package placement

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/bytesize"
)

const (

	// MinMaxBytes is the smallest limit of a database. A smaller one is a slip, as a forgotten unit, and would evict
	// nearly everything. The limit of [AllDatabases] may be smaller, as in Redis.
	MinMaxBytes = 1 << 20
)

// SetMaxBytes sets the limit on the size of a database; zero: there is none. Database is the internal number.
type SetMaxBytes struct {
	Database uint8 `json:"database" default:"0" doc:"0 to 15; 16: the database 0 that only the plain port has."`
	MaxBytes int64 `json:"maxBytes" doc:"0: no limit."`
}

// String says what the step does.
func (b *SetMaxBytes) String() string {
	if b.MaxBytes == 0 {
		return fmt.Sprintf("remove the size limit of %s", DescribeDatabase(b.Database))
	}
	return fmt.Sprintf("set a limit of %d bytes on %s", b.MaxBytes, DescribeDatabase(b.Database))
}

func (b *SetMaxBytes) apply(m *Map) (*Map, error) {
	return m.withLimit(b.Database, func(l *DatabaseLimit) { l.MaxBytes = b.MaxBytes })
}

// SetEviction chooses what happens when a database has reached its limit. Database is the internal number.
type SetEviction struct {
	Database uint8    `json:"database" default:"0"`
	Eviction Eviction `json:"eviction"`
}

// String says what the step does.
func (e *SetEviction) String() string {
	return fmt.Sprintf("use eviction policy %v for %s", e.Eviction, DescribeDatabase(e.Database))
}

func (e *SetEviction) apply(m *Map) (*Map, error) {
	return m.withLimit(e.Database, func(l *DatabaseLimit) { l.Eviction = e.Eviction })
}

// Changes returns the steps that give a database this limit.
func (l DatabaseLimit) Changes(database uint8) []Change {
	return []Change{
		{SetEviction: &SetEviction{Database: database, Eviction: l.Eviction}},
		{SetMaxBytes: &SetMaxBytes{Database: database, MaxBytes: l.MaxBytes}},
	}
}

// withLimit returns the map with the size limit or eviction policy of one database, or of [AllDatabases], changed.
func (m *Map) withLimit(database uint8, change func(*DatabaseLimit)) (*Map, error) {
	if int(database) >= len(m.Settings.Limits) {
		return nil, fmt.Errorf("there is no database %d", database)
	}
	return m.withSettings(func(s *Settings) { change(&s.Limits[database]) })
}

// validate checks that every limit is large enough.
func (l *DatabaseLimits) validate() error {
	if n := l[AllDatabases].MaxBytes; n < 0 {
		return fmt.Errorf("settings: %d bytes for all databases, want 0 at least", n)
	}
	for database := range AllDatabases {
		if n := l[database].MaxBytes; n != 0 && n < MinMaxBytes {
			return fmt.Errorf("settings: %d bytes for database %d, want %d at least", n, database, MinMaxBytes)
		}
	}
	return nil
}

func parseMaxBytes(text string) (step SetMaxBytes, err error) {
	if step.Database, text, err = cutDatabase(text); err == nil {
		step.MaxBytes, err = bytesize.Parse(text)
	}
	return step, err
}

func parsePolicy(text string) (step SetEviction, err error) {
	if step.Database, text, err = cutDatabase(text); err != nil {
		return step, err
	}
	if step.Eviction, err = ParseEviction(text); err != nil {
		return step, AdviceError(err.Error())
	}
	return step, nil
}

// cutDatabase splits a setting's value of the form [DATABASE:|all:]REST. Without a prefix, the database is 0. The
// prefix "all" yields AllDatabases, the reserved number of the limit that all databases share.
func cutDatabase(value string) (database uint8, rest string, err error) {
	number, rest, some := strings.Cut(value, ":")
	if !some {
		return 0, value, nil
	}
	if number == "all" {
		return AllDatabases, rest, nil
	}
	n, err := strconv.ParseUint(number, 10, 8)
	if n >= AllDatabases && err == nil {
		err = AdviceError(fmt.Sprintf("there is no database %d", n))
	}
	return uint8(n), rest, err
}
