package redisserver

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/cmd/katakv/contact"
	"github.com/katakv/katakv/internal/base/authority"
)

// asContainer gives the server and its commands the environment of a container of their own.
func (s *server) asContainer() {
	s.env = append(s.env, "KATAKV_IN_IMAGE=redis", "SKIP_DROP_PRIVS=1", "KATAKV_DATA="+s.path("katakv"))
}

func TestCommandsNeedNoFlags(t *testing.T) {
	t.Parallel()
	const withTLS = "--port 0 --tls-port PORT --tls-cert-file crt --tls-key-file key --requirepass secret "
	for name, test := range map[string]struct{ options, variable, refusal string }{
		"requirepass":     {options: "--requirepass secret", variable: "REDISCLI_AUTH=another"},
		"user line":       {options: "--user default on >secret ~* &* +@all", variable: "REDISCLI_AUTH=secret"},
		"socket":          {options: "--port 0 --unixsocket socket", variable: "KATAKV_PASSWORD=secret"},
		"tls":             {options: withTLS + "--tls-ca-cert-file ca"},
		"CA for clients":  {options: withTLS + "--tls-ca-cert-file other", refusal: "--tls-cert"},
		"hidden password": {options: "--user default on >secret ~* &* +@all", refusal: "$KATAKV_PASSWORD"},
		"no SYNC":         {options: "--rename-command SYNC other", refusal: "KATAKV_HTTP_LISTEN"},
	} {
		t.Run(name, func(t *testing.T) {
			s := anotherServer(t, strings.Fields(test.variable)...)
			s.asContainer()
			for _, name := range []string{"other", "ca"} {
				ca, err := authority.New(name, time.Now())
				must(t, err)
				pair, err := ca.Issue(authority.Subject{Name: "redis", Hosts: []string{"redis"}, Node: true}, time.Now())
				must(t, err)
				s.write(name, string(ca.Cert))
				s.write("crt", string(pair.Cert))
				s.write("key", string(pair.Key))
			}
			options := strings.ReplaceAll("--bind 127.0.0.1 --port PORT "+test.options, "PORT", s.port)
			s.startProgram("output", s.path("redis-server"), strings.Fields(options)...)
			if contact.Find(s.path("katakv")) == nil { // commands would try the default ports, which are not this test's
				t.Fatal("the server offers no details")
			}
			if test.refusal != "" {
				s.wantOutput(1, test.refusal, "status")
				return
			}
			s.wantOutput(0, "n1", "status")
			s.wantOutput(0, "", "health")
			s.wantOutput(0, "Done", "set dead-after=1h")
			s.wantOutput(0, "consistent snapshot at", "export copy.rdb")
		})
	}
}

func TestOtherAddressesDoNotGetThePassword(t *testing.T) {
	s := newServer(t)
	s.asContainer()
	s.start("requirepass secret")
	s.wantOutput(1, "NOAUTH", "status --addr "+s.address())
	s.env = append(s.env, "REDISCLI_AUTH=secret")
	s.wantOutput(0, "n1", "status --addr "+s.address())
}
