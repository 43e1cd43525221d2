package redisconf

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/reconfig"
	"github.com/katakv/katakv/internal/api/server/parameters"
	"github.com/katakv/katakv/internal/placement"
)

// ClusterDirectives returns the directives that the cluster with the map m stores, except for its size limit.
func (c *Config) ClusterDirectives(m *placement.Map) []reconfig.Directive {
	// The cluster's max-value-bytes can only be raised. The ports enforce a lower proto-max-bulk-len themselves.
	raise := &placement.SetMaxValueBytes{MaxValueBytes: max(c.MaxBulkBytes, m.Settings.MaxValueBytes)}
	all := []reconfig.Directive{{
		Name: "proto-max-bulk-len", Value: strconv.Itoa(c.MaxBulkBytes),
		Change: placement.Change{SetMaxValueBytes: raise},
	}}
	values := c.parameterValues()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if change, shared := parameters.ClusterChange(name, values[name]); shared {
			all = append(all, reconfig.Directive{Name: name, Value: values[name], Change: change})
		}
	}
	return all
}

// MemoryDirectives returns maxmemory and its policy.
func (c *Config) MemoryDirectives() []reconfig.Directive {
	policy := &placement.SetEviction{Database: placement.AllDatabases, Eviction: c.MaxMemory.Eviction}
	limit := &placement.SetMaxBytes{Database: placement.AllDatabases, MaxBytes: c.MaxMemory.MaxBytes}
	return []reconfig.Directive{
		{Name: "maxmemory-policy", Value: policy.Eviction.String(), Change: placement.Change{SetEviction: policy}},
		{Name: "maxmemory", Value: strconv.FormatInt(limit.MaxBytes, 10), Change: placement.Change{SetMaxBytes: limit}},
	}
}

// LocalParameters returns the parameters that each node has for itself.
func (c *Config) LocalParameters() map[string]string {
	values := c.parameterValues()
	maps.DeleteFunc(values, func(name, value string) bool {
		_, shared := parameters.ClusterChange(name, value)
		return shared
	})
	return values
}

// BloomParameters returns the defaults for new Bloom filters.
func (c *Config) BloomParameters() map[string]string {
	values := c.parameterValues()
	maps.DeleteFunc(values, func(name, _ string) bool { return !strings.HasPrefix(name, "bf-") })
	return values
}

func (c *Config) parameterValues() map[string]string {
	values := map[string]string{}
	for _, parameter := range c.Parameters {
		values[parameter.Name] = parameter.Value
	}
	return values
}

// minReplicas is min-replicas-to-write. It accepts what a majority of three replicas guarantees.
func minReplicas() accessor {
	number := integer(func(c *Config) *int { return &c.MinReplicas }, 0, katakv.MaxNodes)
	return accessor{get: number.get, set: func(c *Config, name string, args []string) error {
		if err := number.set(c, name, args); err != nil || c.MinReplicas == 0 || c.MinReplicas == 1 && c.hasPeers {
			return err
		}
		return errors.New("this value is not supported: use 0, or 1 with three nodes in KATAKV_PEERS")
	}}
}
