package compat

import (
	"os/exec"
	"testing"
)

// testReports has both versions of redis-py parse INFO, CLIENT LIST and the ACL reports after awkward input.
func testReports(t *testing.T, to target) {
	for name, python := range map[string]string{"redis-py": "/usr/bin/python3", "newer redis-py": newerPython} {
		t.Run(name, func(t *testing.T) {
			err := works(python, "-c", "import redis")()
			if err != nil {
				missing(t, err.Error())
			}
			out, err := exec.CommandContext(t.Context(), python, "apps/reports.py", to.plain[0], "reports:").CombinedOutput()
			if err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
