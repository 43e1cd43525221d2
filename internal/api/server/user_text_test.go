package server_test

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/katakv/katakv/internal/node/router"
)

func TestErrorPrefixesInInfo(t *testing.T) {
	c := connect(t, startNode(t, router.Forward, nil).address())
	for _, message := range []string{"used:17, allowed:10", "a=b#\xff\u2028 c", "é c", strings.Repeat("x", 31) + " y"} {
		c.do("DEBUG", "ERROR", message)
	}
	infoHas(t, c, "errorstats", "errorstat_used_17_:count=1", "errorstat_a_b___:count=1", "errorstat_é:count=1",
		"errorstat_ERR:count=1")
}

func TestErrorsAreCountedBeyondTheLimitOfPrefixes(t *testing.T) {
	c := connect(t, startNode(t, router.Forward, nil).address())
	for i := range 200 {
		c.do("DEBUG", "ERROR", fmt.Sprintf("E%d failed", i))
	}
	c.do("DEBUG", "ERROR", "E0 again")
	c.do("HELLO", "4")
	c.do("DEBUG", "ERROR", "OOM full")
	infoHas(t, c, "stats", "total_error_replies:203")
	infoHas(t, c, "errorstats", "errorstat_E0:count=2", "errorstat_E127:count=1", "errorstat_ERR:count=72",
		"errorstat_NOPROTO:count=1", "errorstat_OOM:count=1")
}

func TestLogsCutNoCharacter(t *testing.T) {
	c := connect(t, startNode(t, router.Forward, nil).address())
	long := strings.Repeat("語", 50)
	c.do("CONFIG", "SET", "slowlog-log-slower-than", "0")
	c.do("ECHO", long)
	logged := c.value("SLOWLOG", "GET", "1").Elems[0].Elems[3].Elems[1].Bytes
	if want := strings.Repeat("語", 42) + "... (24 more bytes)"; string(logged) != want {
		t.Errorf("SLOWLOG has %q, want %q", logged, want)
	}
	c.do("AUTH", long, "wrong")
	for _, field := range c.value("ACL", "LOG").Elems[0].Elems {
		if !utf8.Valid(field.Bytes) {
			t.Errorf("ACL LOG has %q", field.Bytes)
		}
	}
}

// TestRulesHaveNoSpaces tries rules that would be read back from the cluster map as two.
func TestRulesHaveNoSpaces(t *testing.T) {
	c := connect(t, startNode(t, router.Forward, nil).address())
	for _, rule := range []string{"+select|a b", "+select|a +@all", "+select|a\nb", "~a b", "&a\nb"} {
		if got := c.do("ACL", "SETUSER", "u", rule); !strings.HasSuffix(got, "Syntax error") {
			t.Errorf("%q: got %s", rule, got)
		}
	}
}
