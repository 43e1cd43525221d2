package containers

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/test/harness"
)

// TestHAProxyWithTLS follows the comment in haproxy.cfg, for a server that requires client certificates by default.
func TestHAProxyWithTLS(t *testing.T) {
	machines, certs := newMachines(t, 2), newDirectory(t, 0, 0o755)
	server, proxy := machines[0], machines[1]
	_, err := execute("sh", "-ec", `cd "$1"; "$0" cert ca --dir .; "$0" cert node server "$2" --dir .
		"$0" cert client client --dir .; cat client.crt client.key >client.pem; chmod 644 *`,
		harness.Executable, certs, proxy.ip())
	must(t, err)
	volume := []string{"--volume", certs + ":/tls:ro"}
	server.run(redisImage, volume, strings.Fields("--port 0 --tls-port 6379 --tls-cert-file /tls/server.crt "+
		"--tls-key-file /tls/server.key --tls-ca-cert-file /tls/ca.crt")...)

	config := readFile(t, repository+"/deploy/container/three-hosts/application/haproxy.cfg")
	hint := regexp.MustCompile(`# With TLS, add: (.*)`).FindStringSubmatch(config)
	if hint == nil {
		t.Fatal("haproxy.cfg names no options for TLS")
	}
	config = strings.Replace(config, "default-server", "option log-health-checks\n    default-server "+hint[1], 1)
	config = regexp.MustCompile(`\$\{HOST_\d\}`).ReplaceAllLiteralString(config, server.ip())
	c := proxy.run(haproxyImage, append(volume, "--volume", newFile(t, config)+":/usr/local/etc/haproxy/haproxy.cfg:ro"))
	harness.Eventually(t, func() error {
		log := c.log()
		if !strings.Contains(log, "redis-1 succeeded") {
			return fmt.Errorf("no health check has succeeded:\n%s", log)
		}
		out, err := execute("redis-cli", "-h", proxy.ip(), "--tls", "--cacert", certs+"/ca.crt",
			"--cert", certs+"/client.crt", "--key", certs+"/client.key", "PING")
		if out != "PONG\n" {
			return fmt.Errorf("through HAProxy: got %q, %w", out, err)
		}
		return nil
	})
}
