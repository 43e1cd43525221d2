package server_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

// TestRevocationDuringPause sends pipelines that CLIENT PAUSE holds back while their user loses the key k.
func TestRevocationDuringPause(t *testing.T) {
	for pipeline, want := range map[string]string{
		"SET ok 1; SET k 1; INCR ok":         "+OK -NOPERM No permissions to access a key :2",
		"KATA ONCE id SET k 1":               "-NOPERM",
		"BLPOP k 0":                          "-NOPERM",
		"COPY ok k DB 2":                     "-NOPERM",
		"SET ok 1; PUBLISH news 1":           "+OK -NOPERM",
		"MULTI; SET k 1; EXEC":               "+QUEUED -NOPERM",
		"MULTI; SET ok 1; SET k 1; EXEC":     "+QUEUED -NOPERM",
		"EVAL redis.call('set','k',1) 0":     "ACL failure in script",
		"SET ok 1; WATCH ok; MULTI; DISCARD": "+OK +OK +OK +OK",

		"MULTI; SET ok 1; PUBLISH news 1; EXEC; PING":           "+QUEUED -NOPERM",
		"MULTI; SET ok 1; EVAL redis.call('set','k',1) 0; EXEC": "ACL failure in script",
	} {
		synctest.Test(t, func(t *testing.T) {
			n := startNodeOn(t, memnet.Listen(), router.Forward, nil)
			admin := run(t, n.address(), "ACL SETUSER u on nopass ~* &* +@all => +OK\nCLIENT PAUSE 60000 WRITE => +OK")
			c := run(t, n.address(), "AUTH u x => +OK")
			lines := strings.Split(pipeline, "; ")
			for i := range lines {
				lines[i] = encode(strings.Fields(lines[i])...)
			}
			c.send(strings.Join(lines, ""))
			synctest.Wait()
			run(t, n.address(), "ACL SETUSER u resetkeys resetchannels ~ok => +OK\nCLIENT UNPAUSE => +OK")
			for i := range lines {
				lines[i] = c.next()
			}
			if got := strings.Join(lines, " "); !strings.Contains(got, want) || admin.do("EXISTS", "k") != ":0" {
				t.Errorf("%s: got %s, want %s and no key", pipeline, got, want)
			}
		})
	}
}

// TestEnforceUsersAwaitsTheLeader revokes a command to which the leader has just given an element.
func TestEnforceUsersAwaitsTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := make(chan struct{}, 1)
		n := startNodeOn(t, memnet.Listen(), router.Forward, func(_ *server.Config, b *fakeBackend) {
			b.before = func(context.Context, int) { <-leader }
		})
		leader <- struct{}{}
		c := run(t, n.address(), "RPUSH k job => :1\nACL SETUSER u on nopass ~* +@all => +OK\nAUTH u x => +OK")
		c.send(encode("BLPOP", "k", "0"))
		synctest.Wait()
		n.EnforceUsers() // does not wait for a permitted command
		run(t, n.address(), "ACL SETUSER u resetkeys => +OK")
		enforced := make(chan bool, 1)
		go func() {
			n.EnforceUsers()
			enforced <- true
		}()
		if synctest.Wait(); len(enforced) > 0 {
			t.Error("the change counts as enforced before the leader has answered")
		}
		close(leader)
		<-enforced
		if got := c.next(); got != `["k" "job"]` {
			t.Errorf("got %s, want the element that was taken", got)
		}
	})
}
