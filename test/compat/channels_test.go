package compat

import (
	"os/exec"
	"testing"
)

// testClusterPublish publishes with the cluster clients of both versions of redis-py.
func testClusterPublish(t *testing.T, to target) {
	for name, python := range map[string]string{"redis-py": "/usr/bin/python3", "newer redis-py": newerPython} {
		t.Run(name, func(t *testing.T) {
			if err := works(python, "-c", "import redis.cluster")(); err != nil {
				missing(t, err.Error())
			}
			out, err := exec.CommandContext(t.Context(), python, "apps/channels.py", to.cluster[0], newPrefix(t)).CombinedOutput()
			if err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
