package config

import (
	"regexp"
	"slices"
	"strings"
)

// Stray is an environment variable that looks like a setting but is none.
type Stray struct {
	Name string
	Near string // the most similar variable that exists; empty: none is similar
}

// serviceVariable matches the variables that Kubernetes sets in every container for each service whose name begins with
// "katakv", such as KATAKV_SERVICE_HOST, KATAKV_SERVICE_PORT_HTTP, KATAKV_PORT, KATAKV_PORT_7301_TCP_ADDR and
// KATAKV_HEADLESS_PORT. They are no mistakes of the operator.
var serviceVariable = regexp.MustCompile(`^KATAKV(_[A-Z0-9_]+)?_` +
	`(SERVICE_HOST|SERVICE_PORT(_[A-Z0-9_]+)?|PORT(_[0-9]+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)?)$`)

// testVariables are read by the project's own tests and by its continuous integration, whose nodes inherit them.
var testVariables = []string{
	"KATAKV_BIN", "KATAKV_CI_INNER", "KATAKV_FIGURES", "KATAKV_INTEGRATION", "KATAKV_REQUIRE", "KATAKV_SCREENSHOTS",
	"KATAKV_SEED", "KATAKV_SEEDS", "KATAKV_SHARED_DATA",
}

// Strays returns the variables that begin with KATAKV_ but that no program reads, so that the caller can warn of a
// misspelled setting that would be silently ignored. environ is in the format of os.Environ. more names variables that
// are read although they are not settings. Empty variables, and those that Kubernetes or the tests set, are skipped.
func Strays(environ []string, more ...string) []Stray {
	known := slices.Concat(Names(), more)
	var strays []Stray
	for _, line := range environ {
		variable, value, _ := strings.Cut(line, "=")
		rest, ours := strings.CutPrefix(variable, envPrefix)
		name := strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
		if !ours || value == "" || serviceVariable.MatchString(variable) || slices.Contains(testVariables, variable) ||
			slices.ContainsFunc(known, func(k string) bool { return EnvName(k) == variable }) {
			continue
		}
		s := Stray{Name: variable}
		if near := Nearest(name, known); near != "" {
			s.Near = EnvName(near)
		}
		strays = append(strays, s)
	}
	slices.SortFunc(strays, func(a, b Stray) int { return strings.Compare(a.Name, b.Name) })
	return strays
}
