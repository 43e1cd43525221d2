package parameters

import (
	"maps"
	"slices"
	"sync"
)

// Directives is what CONFIG knows of the configuration of `katakv redis-server`.
type Directives struct {
	// Fixed has the honored directives that only a restart changes, and Ignored those that were given without effect.
	Fixed, Ignored map[string]string
	// MayIgnore, unless nil, reports whether CONFIG SET may accept a value that has no effect.
	MayIgnore func(name, value string) bool
}

func (d *Directives) ignores(name, value string) bool {
	return d.MayIgnore != nil && d.MayIgnore(name, value)
}

// Modules' directives may have any name, so the memory of ignored ones needs limits. Redis has about 300 directives.
const maxIgnored, maxIgnoredBytes = 1024, 4096

// ignoredValues lets applications read back the directives that they have set without effect.
type ignoredValues struct {
	mu     sync.Mutex
	values map[string]string
}

// rememberIgnored stores a value for CONFIG GET, unless a parameter such as appendfsync shows what is really in force.
func (t *Table) rememberIgnored(name, value string) {
	v := &t.ignored
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.values == nil {
		v.values = make(map[string]string)
	}
	delete(v.values, name)
	if t.find(name) == nil && len(v.values) < maxIgnored && len(name)+len(value) <= maxIgnoredBytes {
		v.values[name] = value
	}
}

func (v *ignoredValues) parameters() (all []parameter) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(v.values)) {
		all = append(all, fixed(name, v.values[name], ""))
	}
	return all
}
