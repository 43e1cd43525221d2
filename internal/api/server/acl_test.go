package server_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

// run sends lines and compares each reply with what stands behind " => ". A line of "---" begins a new connection.
func run(t *testing.T, address, script string) *testClient {
	t.Helper()
	c := connect(t, address)
	for line := range strings.SplitSeq(strings.TrimSpace(script), "\n") {
		line = strings.TrimSpace(line)
		if line == "---" {
			c = connect(t, address)
			continue
		}
		sent, want, _ := strings.Cut(line, " => ")
		if got := c.do(strings.Fields(sent)...); got != want {
			t.Errorf("%s\n got %s\nwant %s", sent, got, want)
		}
	}
	return c
}

func TestUsers(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	run(t, n.address(), `
		ACL WHOAMI => "default"
		ACL LIST => ["user default on nopass sanitize-payload ~* &* +@all"]
		ACL SETUSER alice on >secret ~app:* %R~shared:* +@read +set +multi +exec +kata|transaction => +OK
		ACL SETUSER alice <wrong => -ERR Error in ACL SETUSER modifier '<(hidden)': The password you are trying to remove from the user does not exist
		ACL USERS => ["alice" "default"]
		SET app:1 x => +OK
		SET shared:1 y => +OK
		SET other z => +OK
		AUTH alice wrong => -WRONGPASS invalid username-password pair or user is disabled.
		AUTH nobody secret => -WRONGPASS invalid username-password pair or user is disabled.
		ACL WHOAMI => "default"
		AUTH alice secret => +OK
		ACL WHOAMI => -NOPERM User alice has no permissions to run the 'acl|whoami' command
		GET app:1 => "x"
		GET shared:1 => "y"
		GET other => -NOPERM No permissions to access a key
		MGET app:1 other => -NOPERM No permissions to access a key
		SET shared:1 z => -NOPERM No permissions to access a key
		DEL app:1 => -NOPERM User alice has no permissions to run the 'del' command
		KATA WITH eventual  KATA => -ERR wrong number of arguments for 'kata|with' command
		KATA ONCE id SET other x => -NOPERM No permissions to access a key
		KATA ONCE id SET app:2 x => +OK
		KATA IN 0 GET other => -NOPERM No permissions to access a key
		KATA IN 1 GET other => -NOPERM User alice has no permissions to run the 'select' command
		KATA JOURNEY DEL app:1 => -NOPERM User alice has no permissions to run the 'del' command
		KATA SET shared:1 x => -NOPERM No permissions to access a key
		KATA TRANSACTION app:1 0 2 GET app:1 2 GET other => -NOPERM No permissions to access a key
		KATA TRANSACTION app:1 0 2 GET app:1 2 DEL app:1 => -NOPERM User alice has no permissions to run the 'del' command
		CONFIG GET * => -NOPERM User alice has no permissions to run the 'config|get' command
		MULTI => +OK
		DEL app:1 => -NOPERM User alice has no permissions to run the 'del' command
		EXEC => -EXECABORT Transaction discarded because of previous errors.
		RESET => +RESET
		ACL WHOAMI => "default"
		ACL DRYRUN alice GET other => "User alice has no permissions to access the 'other' key"
		ACL DRYRUN alice GET app:1 => +OK
		ACL DRYRUN bob GET app:1 => -ERR User 'bob' not found
		ACL DRYRUN alice NOPE => -ERR Command 'NOPE' not found
		ACL SETUSER default off => -ERR this change would leave no user who can manage users: create one first, as in ACL SETUSER admin on >PASSWORD allkeys +@all
		ACL SETUSER default resetpass => -ERR this change would leave no user who can manage users: create one first, as in ACL SETUSER admin on >PASSWORD allkeys +@all
		ACL SETUSER root on >x +@admin => +OK
		ACL SETUSER default off => +OK
		ACL DELUSER root => -ERR this change would leave no user who can manage users: create one first, as in ACL SETUSER admin on >PASSWORD allkeys +@all
		ACL SETUSER default on => +OK
		ACL DELUSER default => -ERR The 'default' user cannot be removed
		ACL DELUSER alice bob => :1
		ACL GETUSER alice => nil
		ACL SETUSER a|b%c => +OK
		ACL GENPASS 0 => -ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096
		ACL SAVE => -ERR ACL SAVE is not supported: the cluster stores the users; only redis-server with an aclfile has a file
	`)
	c := connect(t, n.address())
	if got := c.value("ACL", "GENPASS", "5"); len(got.Bytes) != 2 {
		t.Errorf("5 bits of password: got %s", got.Bytes)
	}
}

func TestOnePassword(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	early := run(t, n.address(), "PING => +PONG")
	silent := connect(t, n.address())
	run(t, n.address(), `
		CONFIG GET requirepass => ["requirepass" ""]
		CONFIG SET requirepass secret => +OK
		PING => +PONG
		CONFIG GET requirepass => ["requirepass" "(redacted)"]
		---
		PING => -NOAUTH Authentication required.
		GET => -ERR wrong number of arguments for 'get' command
		EXEC => -EXECABORT Transaction discarded because of: NOAUTH Authentication required.
		HELLO 3 => -NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time
		AUTH wrong => -WRONGPASS invalid username-password pair or user is disabled.
		AUTH a b c => -ERR syntax error
		AUTH secret => +OK
		PING => +PONG
		RESET => +RESET
		PING => -NOAUTH Authentication required.
		AUTH default secret => +OK
		CONFIG SET requirepass other slowlog-max-len 10 => +OK
		---
		AUTH secret => -WRONGPASS invalid username-password pair or user is disabled.
		AUTH other => +OK
		CONFIG SET requirepass  => -ERR wrong number of arguments for 'config|set' command
	`)
	if got := early.do("PING"); got != "+PONG" {
		t.Errorf("who was there before: got %s", got)
	}
	if got := silent.do("PING"); got != "-NOAUTH Authentication required." {
		t.Errorf("who had asked nothing before: got %s", got)
	}
	if got := silent.do("SET", "k", strings.Repeat("x", 20<<10)); got != "-NOAUTH Authentication required." {
		t.Errorf("a large value of a stranger: got %s", got)
	}
	// One pipeline may sign in and go on.
	silent.send(encode("AUTH", "other") + encode("SET", "k", strings.Repeat("x", 20<<10)) + encode("STRLEN", "k"))
	if got := silent.next() + silent.next() + silent.next(); got != "+OK+OK:20480" {
		t.Errorf("got %s", got)
	}
	if got := silent.do("CONFIG", "SET", "requirepass", ""); got != "+OK" {
		t.Errorf("got %s", got)
	}
	if got := connect(t, n.address()).do("PING"); got != "+PONG" {
		t.Errorf("without a password: got %s", got)
	}
}

func TestUserIsRemovedWhileConnected(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	admin := run(t, n.address(), "ACL SETUSER bob on nopass allkeys +@all => +OK")
	bob := run(t, n.address(), "AUTH bob x => +OK")
	if list := admin.do("CLIENT", "LIST"); !strings.Contains(list, "user=bob") || !strings.Contains(list, "user=default") {
		t.Errorf("got %s", list)
	}
	queued := run(t, n.address(), "AUTH bob x => +OK\nMULTI => +OK\nGET k => +QUEUED")
	admin.do("ACL", "SETUSER", "bob", "-get")
	if got := queued.do("EXEC"); got != "-EXECABORT Transaction discarded because of: NOPERM User bob has no permissions to run the 'get' command" {
		t.Errorf("got %s", got)
	}
	if got := bob.do("GET", "k"); got != "-NOPERM User bob has no permissions to run the 'get' command" {
		t.Errorf("got %s", got)
	}
	if got := admin.do("ACL", "DELUSER", "bob"); got != ":1" {
		t.Errorf("got %s", got)
	}
	bob.send(encode("PING"))
	if v, err := bob.receive(); err == nil {
		t.Errorf("a user who is gone gets %s", show(v))
	}
}

// TestUsersAreChangedAtOnce has many clients change users at the same time: nothing is lost.
func TestUsersAreChangedAtOnce(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	const clients = 4
	var group sync.WaitGroup
	for i := range clients {
		c := connect(t, n.address())
		group.Go(func() {
			for c.do("ACL", "SETUSER", "shared", fmt.Sprintf("~%d", i)) != "+OK" { // others were faster too often
			}
		})
	}
	group.Wait()
	got := connect(t, n.address()).do("ACL", "GETUSER", "shared")
	for i := range clients {
		if !strings.Contains(got, fmt.Sprintf("~%d", i)) {
			t.Errorf("~%d is lost: %s", i, got)
		}
	}
}

// TestNothingSecretIsShown looks for passwords in everything that tells of other clients.
func TestNothingSecretIsShown(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	c := run(t, n.address(), `
		CONFIG SET slowlog-log-slower-than 0 => +OK
		ACL SETUSER eve on >hush1 +@all ~* => +OK
		AUTH eve hush2 => -WRONGPASS invalid username-password pair or user is disabled.
		AUTH hush3 => -ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?
		HELLO 2 AUTH eve hush4 => -WRONGPASS invalid username-password pair or user is disabled.
		MULTI => +OK
		AUTH eve hush5 => +QUEUED
		DISCARD => +OK
		CONFIG SET requirepass hush6 => +OK
	`)
	for _, operationFor := range []string{"SLOWLOG GET -1", "CLIENT LIST", "INFO everything", "ACL LOG", "ACL LIST", "CONFIG GET *", "LATENCY LATEST"} {
		if got := c.do(strings.Fields(operationFor)...); strings.Contains(got, "hush") {
			t.Errorf("%s tells a password: %s", operationFor, got)
		}
	}
	if info := c.do("INFO", "stats"); !strings.Contains(info, `acl_access_denied_auth:2\r\nacl_access_denied_cmd:0`) {
		t.Errorf("two wrong passwords: got %s", info)
	}
	log := c.do("ACL", "LOG")
	for _, want := range []string{`"reason" "auth"`, `"username" "eve"`, `"object" "HELLO"`, `"count" :1`} {
		if !strings.Contains(log, want) {
			t.Errorf("ACL LOG has no %s: %s", want, log)
		}
	}
}

func TestGuessingIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNodeOn(t, memnet.Listen(), router.Forward, nil)
		run(t, n.address(), "ACL SETUSER u on >right ~* +@all => +OK\nACL SETUSER v on >right => +OK")
		c, begun := connect(t, n.address()), time.Now()
		for _, guess := range []string{"a", "b", "c", "d", "e", "f"} {
			if got := c.do("AUTH", "u", guess); !strings.HasPrefix(got, "-WRONGPASS invalid") {
				t.Errorf("got %s", got)
			}
		}
		if took := time.Since(begun); took < 700*time.Millisecond {
			t.Errorf("six guesses took %v", took)
		}
		for _, guess := range []string{"g", "h", "i"} { // which wait for more than four seconds, all together
			connect(t, n.address()).send(encode("AUTH", "u", guess))
		}
		synctest.Wait()
		begun = time.Now()
		run(t, n.address(), "AUTH v right => +OK\n---\nAUTH u right => +OK\nPING => +PONG")
		if took := time.Since(begun); took > 3*time.Second {
			t.Errorf("others waited %v", took)
		}
	})
}

// A condition on a value would let a user who may only write a key guess its value.
func TestConditionsOnValuesReadTheKey(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	run(t, n.address(), `
		ACL SETUSER writer on >secret %W~w:* ~app:* +@all => +OK
		AUTH writer secret => +OK
		KATA TRANSACTION w:1 ROLLBACK 1 w:1 ABSENT 3 SET w:1 x => [+OK]
		KATA TRANSACTION w:1 ROLLBACK 1 w:1 PRESENT => []
		KATA TRANSACTION w:1 ROLLBACK 1 w:1 =x => -NOPERM No permissions to access a key
		KATA TRANSACTION w:1 ROLLBACK 1 w:1 <=1 => -NOPERM No permissions to access a key
		KATA SET w:1 y IF !=x => -NOPERM No permissions to access a key
		KATA DEL w:1 IF =x => -NOPERM No permissions to access a key
		KATA TRANSACTION app:1 ROLLBACK 1 app:1 !=x => []`)
}
