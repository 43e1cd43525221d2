package redisconf

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// module is one that Redis 8, Redis Stack or valkey-bundle ships.
type module struct {
	// files are its usual file names, separated by spaces.
	files string
	// lacks names the features that KataKV does not have; empty if the module is built in.
	lacks string
	// directives maps the upper-case names of its arguments to the parameters with the same effect.
	directives map[string]string
	// restricts is set if its arguments may restrict access, so that they cannot be ignored.
	restricts bool
}

var modules = []module{
	{
		files:      "redisearch.so module-enterprise.so module-oss.so libsearch.so",
		directives: map[string]string{"DEFAULT_DIALECT": "search-default-dialect"},
	},
	{files: "rejson.so librejson.so libjson.so rediscompat.so libvalkeylua.so"},
	{
		files: "redisbloom.so", lacks: "cuckoo filters, count-min sketches, top-k lists or t-digests",
		directives: map[string]string{
			"ERROR_RATE": "bf-error-rate", "BF-ERROR-RATE": "bf-error-rate",
			"INITIAL_SIZE": "bf-initial-size", "BF-INITIAL-SIZE": "bf-initial-size",
			"BF-EXPANSION-FACTOR": "bf-expansion-factor",
		},
	},
	{files: "libvalkey_bloom.so", lacks: "the format of Valkey's Bloom filters"},
	{files: "redistimeseries.so", lacks: "time series"},
	{files: "redisgraph.so", lacks: "graphs"},
	{files: "redisgears.so libredisgears.so", lacks: "the triggers and functions of RedisGears"},
	{files: "libvalkey_ldap.so", lacks: "LDAP authentication", restricts: true},
}

// loadModule applies the directive "loadmodule PATH ARGUMENTS...". The file need not exist. Configurations load whole
// bundles of modules, so one that KataKV lacks is only a warning: if it has keys, they stop the adoption. An unknown
// module is an error, since it might restrict access.
func loadModule(c *Config, _ string, args []string) error {
	if len(args) == 0 {
		return errArguments
	}
	file := strings.ToLower(filepath.Base(args[0]))
	at := slices.IndexFunc(modules, func(m module) bool { return slices.Contains(strings.Fields(m.files), file) })
	if at < 0 {
		return fmt.Errorf("%.60s is not built in, and KataKV loads no modules: remove the line if no application "+
			"uses this module", file)
	}
	m := modules[at]
	if m.restricts && len(args) > 1 {
		return errors.New("KataKV does not support " + m.lacks + ": give the users passwords, and remove the line")
	}
	if m.lacks != "" {
		c.warnf("module %s: KataKV does not support %s", file, m.lacks)
	}
	others, err := c.applyModuleArguments(m, listOf(args[1:]))
	if others != nil {
		c.warnf("module %s: these arguments are not applied: %s", file, strings.Join(others, " "))
	}
	return err
}

// applyModuleArguments applies the arguments that have a parameter, and returns the others without passwords. Not every
// argument has a value, so only known names are read as pairs.
func (c *Config) applyModuleArguments(m module, words []string) (others []string, err error) {
	for i := 0; i < len(words); i++ {
		name, hasNext := strings.ToUpper(words[i]), i+1 < len(words)
		switch directive := m.directives[name]; {
		case directive != "" && hasNext:
			i++
			if err := parameter(c, directive, words[i:i+1]); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			c.given[directive] = words[i]
		case strings.HasSuffix(name, "PASSWORD") && hasNext:
			others = append(others, words[i], "***")
			i++
		default:
			others = append(others, words[i])
		}
	}
	return others, nil
}
