package server

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

// Clients that use a Redis as a cache set maxmemory and maxmemory-policy when they start. Both then hold for the
// database that the client has selected, on all nodes.

var limitParameters = []parameter{
	{
		name: "maxmemory", change: setMaxMemory,
		of: func(r *request) string { return strconv.FormatInt(r.limit().MaxBytes, 10) },
		parse: func(_ *Server, value string) (func(), string) {
			n, ok := parseMemory(value)
			if !ok {
				return nil, "argument must be a memory value"
			}
			if n != 0 && n < placement.MinMaxBytes {
				return nil, fmt.Sprintf("argument must be 0, for no limit, or at least %d", placement.MinMaxBytes)
			}
			return func() {}, ""
		},
	},
	{
		name: "maxmemory-policy", change: setMaxMemoryPolicy,
		of: func(r *request) string { return r.limit().Eviction.String() },
		parse: func(_ *Server, value string) (func(), string) {
			if _, err := placement.ParseEviction(value); err != nil {
				return nil, err.Error()
			}
			return func() {}, ""
		},
	},
}

// limit returns the limit of the database that the client has selected.
func (r *request) limit() (limit placement.DatabaseLimit) {
	if r.Topology.Map != nil {
		limit = r.Topology.Map.Settings.Limits[r.database()]
	}
	return limit
}

type memoryUnit struct {
	suffix string
	bytes  int64
}

// memoryUnits are the units of Redis's memory values. The last one fits every value.
var memoryUnits = []memoryUnit{
	{"gb", 1 << 30}, {"mb", 1 << 20}, {"kb", 1 << 10}, {"g", 1e9}, {"m", 1e6}, {"k", 1e3}, {"b", 1}, {"", 1},
}

// parseMemory reads a number of bytes, perhaps with a unit such as mb.
func parseMemory(value string) (int64, bool) {
	value = strings.ToLower(value)
	at := slices.IndexFunc(memoryUnits, func(u memoryUnit) bool { return strings.HasSuffix(value, u.suffix) })
	unit := memoryUnits[at]
	n, err := strconv.ParseUint(strings.TrimSuffix(value, unit.suffix), 10, 63)
	if err != nil || int64(n) > math.MaxInt64/unit.bytes {
		return 0, false
	}
	return int64(n) * unit.bytes, true
}

// setMaxMemory is CONFIG SET maxmemory.
func setMaxMemory(c *clusterChange, value string) {
	n, _ := parseMemory(value)
	c.add(placement.Change{SetMaxBytes: &placement.SetMaxBytes{Database: c.database, MaxBytes: n}})
}

// setMaxMemoryPolicy is CONFIG SET maxmemory-policy.
func setMaxMemoryPolicy(c *clusterChange, value string) {
	eviction, _ := placement.ParseEviction(value)
	c.add(placement.Change{SetEviction: &placement.SetEviction{Database: c.database, Eviction: eviction}})
}

// maxMemoryInfo returns the fields of INFO about the limit of database 0.
func (s *Server) maxMemoryInfo() []InfoField {
	limit := placement.DatabaseLimit{}
	if m := s.config.Backend.Topology().Map; m != nil {
		limit = m.Settings.Limits[0]
		if s.database0InOneSlot(m) {
			limit = m.Settings.Limits[slot.Single]
		}
	}
	return []InfoField{
		field("maxmemory", limit.MaxBytes),
		{"maxmemory_human", human(limit.MaxBytes)},
		{"maxmemory_policy", limit.Eviction.String()},
	}
}
