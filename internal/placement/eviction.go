package placement

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/base/strictjson"
)

// Eviction says what happens when a database has reached its limit, as Redis's maxmemory-policy.
type Eviction uint8

// The policies, in the order of evictionNames. Numbers are not stored.
const (
	NoEviction Eviction = iota // writes are refused
	AllKeysLRU                 // evicts the least recently used keys
	AllKeysLFU                 // evicts the least frequently used keys
	AllKeysRandom
	// The others only evict keys that expire.
	VolatileLRU
	VolatileLFU
	VolatileRandom
	VolatileTTL // evicts the keys that expire soonest
)

var evictionNames = [...]string{
	"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random",
	"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
}

// ParseEviction returns the policy with one of Redis's names, in any case.
func ParseEviction(name string) (Eviction, error) {
	if at := slices.Index(evictionNames[:], strings.ToLower(name)); at >= 0 {
		return Eviction(at), nil
	}
	return 0, fmt.Errorf("argument(s) must be one of the following: %s", strings.Join(evictionNames[:], ", "))
}

// String returns Redis's name of the policy.
func (e Eviction) String() string { return evictionNames[e] }

// OnlyExpiring reports whether only keys that expire are evicted.
func (e Eviction) OnlyExpiring() bool { return e >= VolatileLRU }

// Random reports whether it does not matter how keys were used.
func (e Eviction) Random() bool { return e == AllKeysRandom || e == VolatileRandom }

// MarshalText returns the name of the policy.
func (e Eviction) MarshalText() ([]byte, error) { return []byte(e.String()), nil }

// UnmarshalText reads a name.
func (e *Eviction) UnmarshalText(text []byte) (err error) {
	*e, err = ParseEviction(string(text))
	return err
}

// DatabaseLimit is the limit on the size of one database.
type DatabaseLimit struct {
	// MaxBytes bounds the bytes of all keys and values, on one replica; zero: there is no limit.
	MaxBytes int64 `json:"maxBytes"`
	// Eviction says what happens at the limit.
	Eviction Eviction `json:"eviction"`
}

// below reports whether l allows fewer bytes than other.
func (l DatabaseLimit) below(other DatabaseLimit) bool {
	return l.MaxBytes != 0 && (other.MaxBytes == 0 || l.MaxBytes < other.MaxBytes)
}

// EvictsMoreThan reports whether l may evict keys that other keeps.
func (l DatabaseLimit) EvictsMoreThan(other DatabaseLimit) bool {
	return l.Eviction != NoEviction &&
		(l.below(other) || l.MaxBytes != 0 && l.MaxBytes == other.MaxBytes && l.Eviction != other.Eviction)
}

// AllDatabases stands for the number of a database in the limit that all databases share, as Redis's maxmemory. While
// that limit has a size, those of single databases do not apply.
const AllDatabases = slot.Single + 1

// DatabaseLimits are the limits by the internal number of the database, and that of [AllDatabases]. Their JSON lists
// those that are set.
type DatabaseLimits [AllDatabases + 1]DatabaseLimit

// DescribeDatabase returns the name of a database, or of [AllDatabases], in a sentence.
func DescribeDatabase(database uint8) string {
	if database == AllDatabases {
		return "all databases"
	}
	return fmt.Sprint("database ", database)
}

// Setting returns the arguments of `katakv set` that give a database this limit.
func (l DatabaseLimit) Setting(database uint8) string {
	name := fmt.Sprint(database)
	if database == AllDatabases {
		name = "all"
	}
	return fmt.Sprintf("max-bytes=%s:%d maxmemory-policy=%s:%v", name, l.MaxBytes, name, l.Eviction)
}

// Governing returns the index of the limit that applies to a database: its own number, or [AllDatabases]. The shared
// limit applies if it has a size, or if it has an eviction policy and the database has no setting of its own.
func (l *DatabaseLimits) Governing(database uint8) uint8 {
	if shared := l[AllDatabases]; shared.MaxBytes > 0 || l[database] == (DatabaseLimit{}) && shared != l[database] {
		return AllDatabases
	}
	return database
}

// Of returns the limit that applies to a database.
func (l *DatabaseLimits) Of(database uint8) DatabaseLimit { return l[l.Governing(database)] }

// Portable returns the settings as backups and archives record them: with a limit for each database.
func (s *Settings) Portable() Settings {
	portable := *s
	portable.Limits = s.Limits.perDatabase()
	return portable
}

// perDatabase returns the limit that applies to each database, without an entry for [AllDatabases].
func (l *DatabaseLimits) perDatabase() (limits DatabaseLimits) {
	for database := range uint8(AllDatabases) {
		limits[database] = l.Of(database)
	}
	return limits
}

type numberedLimit struct {
	Database int `json:"database"`
	DatabaseLimit
}

// MarshalJSON lists the databases with limits.
func (l DatabaseLimits) MarshalJSON() ([]byte, error) {
	listed := []numberedLimit{}
	for database := range l {
		if l[database] != (DatabaseLimit{}) {
			listed = append(listed, numberedLimit{database, l[database]})
		}
	}
	return json.Marshal(listed)
}

// UnmarshalJSON reads what MarshalJSON writes.
func (l *DatabaseLimits) UnmarshalJSON(data []byte) error {
	var listed []numberedLimit
	if err := strictjson.Decode(data, &listed); err != nil {
		return err
	}
	*l = DatabaseLimits{}
	for i, of := range listed {
		if of.Database < 0 || of.Database >= len(l) || i > 0 && of.Database <= listed[i-1].Database {
			return fmt.Errorf("limit of database %d: the databases must ascend up to %d", of.Database, len(l)-1)
		}
		l[of.Database] = of.DatabaseLimit
	}
	return nil
}

// DatabaseLimits returns the size limits that shard leaders enforce, or nil if there are none. A read-only cluster or a
// standby enforces none: on a standby, the primary decides which keys are evicted.
func (m *Map) DatabaseLimits() *DatabaseLimits {
	if m.Settings.Closed() || m.Settings.Limits == (DatabaseLimits{}) {
		return nil
	}
	limits := m.Settings.Limits.perDatabase()
	if shared := m.Settings.Limits[AllDatabases]; shared.MaxBytes > 0 {
		for database := range AllDatabases {
			// Leaders track the size only of databases that have a limit, and the shared limit needs all sizes.
			limits[database].MaxBytes = unreachableBytes
		}
		limits[AllDatabases] = shared
	}
	return &limits
}

// unreachableBytes is a limit that no database reaches.
const unreachableBytes = 1 << 60

// In returns the size limits that apply to a shard with these slots. Database 0 is sharded over all slots, so each
// shard gets a part of its limit in proportion to its slots. Every other database is in one slot, and has no limit in
// other shards. The limit of [AllDatabases] is not divided, because leaders compare it with the size of all shards.
func (l *DatabaseLimits) In(slots slot.Range) DatabaseLimits {
	limits := *l
	limits[0].MaxBytes = limits[0].MaxBytes / katakv.SlotCount * int64(slots.Len())
	for database := 1; database < AllDatabases; database++ {
		if !slots.Contains(slot.In(uint8(database), nil)) {
			limits[database] = DatabaseLimit{}
		}
	}
	for database := range limits {
		if limits[database].MaxBytes == 0 {
			limits[database] = DatabaseLimit{}
		}
	}
	return limits
}
