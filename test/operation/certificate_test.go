package operation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestExpiringCertificates asks one node, which must learn of the other's certificate and of its renewal.
func TestExpiringCertificates(t *testing.T) {
	t.Parallel()
	dir := makeCerts(t)
	dir.make(t, "node", "node", "--valid-for", "48h")
	c := harness.Start(t, localcluster.Options{Nodes: 2, Shards: 1, TLS: dir.keeper(t), ServeArgs: dir.files("node")})
	waitStatus := func(want string) {
		t.Helper()
		harness.Eventually(t, func() error {
			got := harness.RunKatakv(t, "status", "--addr", c.Nodes[0].HTTP, "--tls-ca", dir.path("ca.crt"))
			if got.Code != 0 || !strings.Contains(got.Stdout, want) {
				return fmt.Errorf("got %+v, want %q", got, want)
			}
			return nil
		})
	}
	waitStatus("The TLS certificate expires soon on n1, n2")
	dir.make(t, "node", "node")
	waitStatus("No problems detected")
}
