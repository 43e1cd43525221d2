package operation

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestCoresChangeAfterACrash starts killed nodes with other numbers of cores: writes that only the logs have are kept.
func TestCoresChangeAfterACrash(t *testing.T) {
	c := harness.Start(t, localcluster.Options{})
	var written []*harness.Bulk
	for _, cores := range []string{"4", "1"} {
		keys := &harness.Bulk{Count: 2000, ValueBytes: 100, Prefix: fmt.Sprintf("before-%s:", cores), Seed: 1}
		keys.Write(t, c.Nodes...)
		written = append(written, keys)
		harness.KillAll(t, c)
		t.Setenv("KATAKV_CORES", cores)
		harness.StartAll(t, c)
		harness.WaitReady(t, c)
		for _, keys := range written {
			keys.Read(t, c.Nodes...)
		}
	}
}
