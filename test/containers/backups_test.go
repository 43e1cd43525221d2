package containers

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// site is a Redis service whose image was changed. The key "state" says which data it has.
type site struct {
	*container
	// other is where copies start.
	other   machine
	command []string
	// data and backups are the host directories of /data and /backups.
	data, backups string
}

func newSite(t *testing.T, command string) *site {
	machines := newMachines(t, 2)
	s := &site{
		other: machines[1], command: strings.Fields("--requirepass secret --protected-mode no " + command),
		data: newDirectory(t, 0, 0o755), backups: newDirectory(t, 0, 0o777),
	}
	original := machines[0].run(officialImage, s.flags(s.data), s.command...)
	original.fill(siteLogin.Password)
	original.stop()
	s.container = machines[0].run(redisImage, s.flags(s.data), s.command...)
	return s
}

var siteLogin = client.Options{Password: "secret"}

func (s *site) flags(data string) []string {
	return []string{"--volume", data + ":/data", "--volume", s.backups + ":/backups", "--env", "REDISCLI_AUTH=secret"}
}

func (s *site) set(state string) { wantReply(s.t, s.dial(siteLogin), "OK", "SET", "state", state) }

// onHost runs a script with the variables DATA and BACKUPS. The real redis-cli finds the server in URL.
func (s *site) onHost(script string) {
	s.t.Helper()
	_, err := execute("env", "DATA="+s.data, "BACKUPS="+s.backups, "URL=redis://default:secret@"+s.address(6379),
		"sh", "-ec", script)
	must(s.t, err)
}

func (m machine) wantState(state string) {
	m.t.Helper()
	conn := m.dial(siteLogin)
	wantReply(m.t, conn, state, "GET", "state")
	wantReply(m.t, conn, "b", "LINDEX", "queue", 1) // from before the swap
}

// wantCopy starts a new container on a directory in /backups.
func (s *site) wantCopy(name string) {
	s.t.Helper()
	c := s.other.run(redisImage, s.flags(s.backups+"/"+name), s.command...)
	c.wantState(name)
	c.kill()
}

// inContainer are backup scripts that run in the server's container, and fill the directory $TO.
var inContainer = []struct{ name, script string }{
	{"save", `redis-cli -e save; cp dump.rdb $TO`},
	{"lastsave", `before=$(redis-cli lastsave)
		until [ $(date +%s) -gt $before ]; do sleep 0.05; done
		redis-cli -e bgsave
		while [ $(redis-cli lastsave) = $before ]; do sleep 0.05; done
		cat dump.rdb >$TO/dump.rdb`},
	{"info", `redis-cli --rdb $TO/dump.rdb
		redis-cli info persistence >$TO/info
		grep rdb_bgsave_in_progress:0 $TO/info; grep rdb_last_bgsave_status:ok $TO/info`},
	{"live-tar", `redis-cli -e save; tar -cf $TO.tar . || true; tar -xf $TO.tar -C $TO`},
}

// TestBackupProcedures backs up and restores a swapped service in the ways that scripts for Redis do.
func TestBackupProcedures(t *testing.T) {
	t.Parallel()
	for _, appendOnly := range []string{"no", "yes"} {
		t.Run("appendonly "+appendOnly, func(t *testing.T) {
			s := newSite(t, "--appendonly "+appendOnly)
			copyWith := func(name string, backUp func()) {
				s.set(name)
				must(t, os.Mkdir(s.backups+"/"+name, 0o755))
				backUp()
				s.wantCopy(name)
			}
			for _, p := range inContainer {
				copyWith(p.name, func() { s.exec("sh", "-ec", "TO=/backups/"+p.name+"; "+p.script) })
			}
			copyWith("rdb", func() { s.onHost(`redis-cli -u $URL --rdb $BACKUPS/rdb/dump.rdb`) })
			copyWith("rsync", func() {
				s.onHost(`redis-cli -u $URL -e save; ` + require.Tool(t, "rsync") + ` -a $DATA/ $BACKUPS/rsync || [ $? = 24 ]`)
			})
			copyWith("periodic", func() {
				s.exec("redis-cli", "-e", "config", "set", "save", "1 1")
				s.await("grep", "-q", "periodic", "dump.rdb")
				s.exec("sh", "-ec", `cp dump.rdb /backups/periodic; redis-cli -e config set save "3600 1"`)
			})
			if appendOnly == "yes" {
				copyWith("aof", func() {
					s.exec("sh", "-ec", `redis-cli -e config set auto-aof-rewrite-percentage 0
						until redis-cli info persistence | grep -q aof_rewrite_in_progress:0; do sleep 0.05; done
						cp -r appendonlydir /backups/aof
						redis-cli -e config set auto-aof-rewrite-percentage 100`)
				})
			}
			copyWith("shutdown", func() {
				s.onHost(`redis-cli -u $URL shutdown save`)
				s.wantExit(0)
				s.onHost(`cp $DATA/dump.rdb $BACKUPS/shutdown`)
				s.start()
			})
			copyWith("stopped", func() {
				s.stop()
				s.onHost(`tar -cf $BACKUPS/stopped.tar -C $DATA .; tar -xf $BACKUPS/stopped.tar -C $BACKUPS/stopped`)
				s.start()
			})
			s.wantRestores()
			s.wantWayBack()
		})
	}
}

// wantRestores puts backups of TestBackupProcedures in the place of later data.
func (s *site) wantRestores() {
	s.dial(siteLogin)
	s.onHost(`redis-cli -u $URL --rdb $BACKUPS/night.rdb`)
	for _, restore := range []string{
		`cp $BACKUPS/night.rdb $DATA/dump.rdb`, `tar -xf $BACKUPS/stopped.tar -C $DATA`,
	} {
		s.set("later")
		s.onHost(require.Tool(s.t, "redis-benchmark") + ` -u $URL -q -t set -n 20 -c 1 -d 1000000`)
		s.stop()
		s.onHost(restore)
		s.start()
		s.wantState("stopped")
	}

	dir := newDirectory(s.t, 0, 0o755)
	fresh := s.other.run(redisImage, s.flags(dir), s.command...)
	fresh.dial(siteLogin)
	fresh.stop()
	s.onHost(`cp $BACKUPS/night.rdb ` + dir + `/dump.rdb`)
	fresh.start()
	fresh.wantState("stopped")
}

// wantWayBack changes the image to Redis's and to ours again.
func (s *site) wantWayBack() {
	s.set("katakv")
	s.stop()
	harness.WantTold(s.t, "the log", s.log(), "the snapshot is complete")
	redis := s.run(officialImage, s.flags(s.data), s.command...)
	redis.wantState("katakv")
	wantReply(s.t, redis.dial(siteLogin), "OK", "SET", "state", "redis")
	wantReply(s.t, redis.dial(siteLogin), "OK", "SAVE") // its user can still write here
	redis.stop()
	s.start()
	s.wantState("redis")
}

// TestBackupsOverTheRedisPort runs KataKV's own commands in a container without an HTTP port.
func TestBackupsOverTheRedisPort(t *testing.T) {
	s := newSite(t, "")
	s.set("export")
	s.exec("sh", "-ec", `export KATAKV_PASSWORD=secret; mkdir /backups/export
		katakv backup /backups/own; katakv backup verify /backups/own`)
	out := s.exec("env", "KATAKV_PASSWORD=secret", "katakv", "export", "/backups/export/dump.rdb")
	harness.WantTold(t, "export", out, "consistent snapshot at")
	s.wantCopy("export")
	fresh := s.other.run(redisImage, s.flags(newDirectory(t, 0, 0o755)), s.command...)
	fresh.dial(siteLogin)
	fresh.exec("env", "KATAKV_PASSWORD=secret", "katakv", "restore", "/backups/own")
	fresh.wantState("export")
}

// TestReplicationIsRefused checks that neither direction looks as if it worked.
func TestReplicationIsRefused(t *testing.T) {
	s := newSite(t, "")
	s.set("primary")
	host := fmt.Sprint(s.network.Addr(s.id))
	replica := s.other.run(officialImage, nil, "--replicaof", host, "6379", "--masterauth", "secret")
	harness.Eventually(t, func() error {
		if log := replica.log(); !strings.Contains(log, "redis-cli --rdb") {
			return fmt.Errorf("the replica's log names no alternative:\n%s", log)
		}
		return nil
	})
	out, err := s.tryExec("redis-cli", "-e", "replicaof", "127.0.0.1", "6380")
	if harness.WantTold(t, "REPLICAOF", out, "katakv import"); err == nil {
		t.Error("REPLICAOF has succeeded")
	}
	wantReply(t, s.dial(siteLogin), "OK", "REPLICAOF", "NO", "ONE")
}

// TestSnapshotMemory saves more data than the container has memory.
func TestSnapshotMemory(t *testing.T) {
	t.Parallel()
	count, size := harness.Sized(25_000, 10_000_000), harness.Sized(8000, 100)
	for name, test := range map[string]struct {
		count int
		write string
		read  []any
	}{
		"keys": {count, `SET key:%d %s`, []any{"DBSIZE"}},
		"hash": {harness.Sized(count, count/2), `HSET hash field:%d %s`, []any{"HLEN", "hash"}},
	} {
		t.Run(name, func(t *testing.T) {
			m, dir := newMachine(t), newDirectory(t, 0, 0o755)
			volume := []string{"--volume", dir + ":/data"}
			c := m.run(redisImage, append(volume, "--memory", "192m", "--memory-swap", "192m"), "--save", "",
				"--rdbcompression", "no") // or the file would fit in memory
			conn := c.dial(client.Options{})
			const batch = 1_000_000 // within commandTimeout
			for from := 0; from < test.count; from += batch {
				_, err := execute("sh", "-ec", fmt.Sprintf(
					`awk 'BEGIN { for (i = %d; i < %d; i++) printf "%s\r\n", i, "%s" }' | redis-cli -u redis://%s --pipe`,
					from, min(from+batch, test.count), test.write, strings.Repeat("x", size), c.address(6379)))
				must(t, err)
			}
			c.exec("redis-cli", "-e", "save")
			wantReply(t, conn, "PONG", "PING")
			c.kill()
			harness.AcceptOutdatedFiles(t, dir)
			m.run(officialImage, volume, "--protected-mode", "no")
			wantReply(t, m.dial(client.Options{}), fmt.Sprint(test.count), test.read...)
		})
	}
}
