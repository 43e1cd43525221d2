package parameters

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/placement"
)

// clusterParameters returns the parameters of CONFIG GET and CONFIG SET that are stored in the cluster map, and so
// apply to all nodes. Those without a set function are read-only here. Those that Redis lacks have the same names as in
// `katakv set`.
func (c *Config) clusterParameters() []parameter {
	all := []parameter{
		{name: "requirepass", inMap: true, set: setPassword, get: c.password},
		{
			name: "proto-max-bulk-len", inMap: true, get: c.maxValueBytes,
			howToChange: "it is a setting of the whole cluster: raise it with `katakv set max-value-bytes=SIZE`",
		},
		// Clients that use Redis as a cache set these two when they start. See limitedDatabase.
		{name: "maxmemory", inMap: true, set: c.setMaxMemory, get: maxMemory},
		{name: "maxmemory-policy", inMap: true, set: c.setEviction, get: eviction},
	}
	for _, row := range placement.SettingTable {
		if row.Config != 0 {
			all = append(all, parameterOf(row))
		}
	}
	return all
}

// parameterOf returns the parameter for a setting that has the same name and syntax in CONFIG as in `katakv set`.
func parameterOf(row placement.Setting) parameter {
	p := setting(row.Name, row.Text)
	if row.Config == placement.ConfigSet {
		p.set = func(c *change, value string) (wrong string) {
			step, err := row.Parse(value)
			if err != nil {
				return err.Error()
			}
			c.add(step)
			return ""
		}
	}
	return p
}

// setting returns a parameter that shows a cluster setting in CONFIG GET. CONFIG SET cannot change it, and refers to
// `katakv set` instead. Its value is empty until the node has joined a cluster.
func setting(name string, get func(*placement.Settings) string) parameter {
	return parameter{
		name: name, howToChange: "it is a setting of the whole cluster: use `katakv set " + name + "=VALUE`",
		inMap: true,
		get: func(s scope) string {
			if s.cluster == nil {
				return ""
			}
			return get(&s.cluster.Settings)
		},
	}
}

func (c *change) add(setting placement.Change) { c.settings = append(c.settings, setting) }

func (c *Config) password(s scope) string {
	if c.Auth.Users(s.cluster).Default().AnyPassword() {
		return ""
	}
	return redacted
}

// redacted stands for the password, of which only a hash is stored.
const redacted = "(redacted)"

// setPassword stages CONFIG SET requirepass, as the equivalent ACL SETUSER rules: the password replaces all passwords
// of the default user. An empty password means that none is needed.
func setPassword(c *change, password string) (wrong string) {
	if password == redacted { // a tool writes back what it has read, perhaps from another server
		return "that is the placeholder of CONFIG GET: set the real password"
	}
	modifiers := [][]byte{[]byte("resetpass"), []byte(">" + password)}
	if password == "" {
		modifiers = [][]byte{[]byte("nopass")}
	}
	c.users = auth.SetUser(katakv.DefaultUser, modifiers)
	return ""
}

func (c *Config) maxValueBytes(s scope) string {
	if s.cluster != nil && s.cluster.Settings.MaxValueBytes > 0 {
		return strconv.Itoa(s.cluster.Settings.MaxValueBytes)
	}
	return strconv.Itoa(c.MaxValueBytes)
}

func (s scope) limit() (limit placement.DatabaseLimit) {
	if s.cluster != nil {
		limit = s.cluster.Settings.Limits.Of(s.database)
	}
	return limit
}

func eviction(s scope) string { return s.limit().Eviction.String() }

// limitedDatabase returns the database whose size limit CONFIG SET maxmemory and maxmemory-policy change. That is
// placement.AllDatabases under `katakv redis-server`, or if the shared limit is the one that applies to the client's
// selected database. Otherwise it is the selected database.
func (c *Config) limitedDatabase(selected uint8) uint8 {
	if c.SharedMaxMemory {
		return placement.AllDatabases
	}
	if m := c.Backend.Topology().Map; m != nil {
		return m.Settings.Limits.Governing(selected)
	}
	return selected
}

// setEviction stages CONFIG SET maxmemory-policy as a change of the cluster map, or returns why the value is invalid.
func (c *Config) setEviction(to *change, value string) (wrong string) {
	policy, err := placement.ParseEviction(value)
	if err != nil {
		return err.Error()
	}
	database := c.limitedDatabase(to.database)
	to.add(placement.Change{SetEviction: &placement.SetEviction{Database: database, Eviction: policy}})
	return ""
}

func maxMemory(s scope) string { return formatInt(s.limit().MaxBytes) }

// setMaxMemory stages CONFIG SET maxmemory as a change of the cluster map, or returns why the value is invalid. The
// value limits the size of the data in one database or in all together, not the memory of the process. Zero removes the
// limit. Only the limit of a single database has a minimum.
func (c *Config) setMaxMemory(to *change, value string) (wrong string) {
	n, ok := ParseMemory(value)
	if !ok {
		return "argument must be a memory value"
	}
	database := c.limitedDatabase(to.database)
	if n != 0 && n < placement.MinMaxBytes && database != placement.AllDatabases {
		return fmt.Sprintf("argument must be 0, for no limit, or at least %d", placement.MinMaxBytes)
	}
	to.add(placement.Change{SetMaxBytes: &placement.SetMaxBytes{Database: database, MaxBytes: n}})
	return ""
}

type memoryUnit struct {
	suffix string
	bytes  int64
}

// memoryUnits are the units of Redis's memory values. The first suffix that matches is used, so "gb" precedes "b", and
// the empty suffix, which matches every value, is last.
var memoryUnits = []memoryUnit{
	{"gb", 1 << 30}, {"mb", 1 << 20}, {"kb", 1 << 10}, {"g", 1e9}, {"m", 1e6}, {"k", 1e3}, {"b", 1}, {"", 1},
}

// ParseMemory parses a size as Redis's configuration does: a number of bytes with an optional unit, where "k" is 1000
// and "kb" is 1024. It returns false for a malformed or negative value, and for one that overflows an int64. An empty
// value, as an unset variable gives it, is zero.
func ParseMemory(value string) (int64, bool) {
	if value == "" {
		return 0, true
	}
	value = strings.ToLower(value)
	at := slices.IndexFunc(memoryUnits, func(u memoryUnit) bool { return strings.HasSuffix(value, u.suffix) })
	unit := memoryUnits[at]
	n, err := strconv.ParseUint(strings.TrimSuffix(value, unit.suffix), 10, 63)
	if err != nil || int64(n) > math.MaxInt64/unit.bytes {
		return 0, false
	}
	return int64(n) * unit.bytes, true
}
