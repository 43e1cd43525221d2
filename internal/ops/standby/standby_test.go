package standby_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// fill gives a key of each type some thousand elements.
func fill(c *cluster, value string) {
	for batch := range 10 {
		list, hash, set, sorted := []any{"list"}, []any{"hash"}, []any{"set"}, []any{"zset"}
		for i := batch * 500; i < (batch+1)*500; i++ {
			list, hash = append(list, value), append(hash, i, value)
			set, sorted = append(set, fmt.Sprint(i, value)), append(sorted, i, fmt.Sprint("member", i))
			if i%5 == 0 {
				c.do("xadd", "stream", "*", "f", value)
			}
		}
		c.do("rpush", list...)
		c.do("hset", hash...)
		c.do("sadd", set...)
		c.do("zadd", sorted...)
	}
	c.do("setrange", "string", 1<<20, value)
}

func TestTrafficFollowsTheChange(t *testing.T) {
	p, value := newPair(t, 2, 3), strings.Repeat("v", 300)
	fill(p.primary, value)
	p.wantSynced()
	const commands = 40
	for _, c := range []struct {
		most int // bytes for each command
		args func(i int) []any
	}{
		{2 << 10, func(int) []any { return []any{"rpush", "list", value} }},
		{2 << 10, func(int) []any { return []any{"lpop", "list"} }},
		{2 << 10, func(int) []any { return []any{"xadd", "stream", "*", "f", value} }},
		{2 << 10, func(i int) []any { return []any{"hset", "hash", i, "new" + value} }},
		{2 << 10, func(i int) []any { return []any{"sadd", "set", fmt.Sprint("new", i, value)} }},
		{4 << 10, func(i int) []any { return []any{"zadd", "zset", i, fmt.Sprint("new", i)} }},
		{33 << 10, func(i int) []any { return []any{"setrange", "string", i, "x"} }},
		{256, func(i int) []any { return []any{"rename", "{list}" + fmt.Sprint(i), "{list}" + fmt.Sprint(i+1)} }},
	} {
		if c.args(0)[0] == "rename" {
			p.primary.do("rename", "list", "{list}0")
		}
		p.sent = 0
		for i := range commands {
			if args := c.args(i); p.primary.do(args[0].(string), args[1:]...).Err != nil {
				t.Fatalf("%.60v fails", args)
			}
		}
		p.wantSynced()
		if t.Logf("%v: %d bytes", c.args(0)[0], p.sent/commands); p.sent/commands > c.most {
			t.Errorf("%v sends %d bytes, want at most %d", c.args(0)[0], p.sent/commands, c.most)
		}
	}
}

// TestLargestValue replicates a value whose patch is larger than a chunk, a request and an argument may be.
func TestLargestValue(t *testing.T) {
	p := newPair(t, 1, 1)
	p.catchUp()
	p.primary.execute(command.New("set", []byte("large"), make([]byte, katakv.MaxValueBytes)))
	p.primary.do("set", "small", 1)
	p.wantSynced()
}

// TestTTLExtendedDuringPartition lets a key's time pass at the standby before it hears of the longer TTL.
func TestTTLExtendedDuringPartition(t *testing.T) {
	p := newPair(t, 1, 2)
	p.catchUp()
	p.primary.do("set", "gone", 1, "PX", 1000)
	p.primary.do("rpush", "kept", strings.Repeat("v", 20_000), "b")
	p.primary.do("pexpire", "kept", 1000)
	p.catchUp()
	p.primary.do("pexpire", "kept", 60_000)
	p.standby.now += 5000
	if p.standby.sweep(); p.standby.do("exists", "kept").Int != 0 {
		t.Error("the standby shows a key whose time has passed")
	}
	p.wantSynced()
	if got := p.standby.do("llen", "kept").Int; got != 2 {
		t.Errorf("the list has %d elements after its TTL was extended, want 2", got)
	}
	_, err := standby.Promote(p, p.link, false)
	must(t, err)
	if p.standby.sweep(); strings.Contains(p.standby.content(), "gone") {
		t.Error("the promoted standby does not delete an expired key")
	}
}

// TestBaseCopyOverOldKeys copies again after the history was trimmed. Large keys never show a part of their value, and
// only a forced promotion is possible meanwhile.
func TestBaseCopyOverOldKeys(t *testing.T) {
	p := newPair(t, 1, 2)
	fill(p.primary, strings.Repeat("v", 300))
	for i := range 3000 { // more than one request deletes
		p.primary.do("set", fmt.Sprint("{stale}", i), i)
	}
	p.wantSynced()
	p.primary.execute(keyspace.FlushRange(slot.Range{First: slot.Of([]byte("stale")), Last: slot.Of([]byte("stale"))}, false))
	p.primary.do("rpush", "list", "last")
	p.primary.trim(0)
	deliver, refusals := p.deliver, 0
	p.deliver = func(op command.Operation) command.Reply {
		if list := p.standby.do("lrange", "list", 0, -1); len(list.Array) < 5000 {
			t.Fatalf("a reader finds %d elements: %v", len(list.Array), list.Err)
		}
		if op.Spec.Name == "standbyapply" {
			other := &pair{standby: p.standby, deliver: deliver}
			if _, err := standby.Promote(other, p.link, false); !errors.Is(err, standby.ErrInconsistent) {
				t.Fatalf("a promotion during the base copy returns %v", err)
			}
			refusals++
		}
		return deliver(op)
	}
	if p.wantSynced(); refusals < 5 {
		t.Errorf("the base copy took %d requests", refusals)
	}
}

// TestRestorePointsOfAStandby takes a cut of the standby after each of its writes, as its archive might.
func TestRestorePointsOfAStandby(t *testing.T) {
	p := newPair(t, 1, 2)
	p.wantSynced()
	before := p.standby.content()
	p.primary.do("set", "a", 1)
	p.primary.do("set", "b", 1)
	var points []consistentcut.Cut
	open := func(point consistentcut.Cut) bool {
		return standby.WasOpenAt(point, new(p.standby.execute(standby.ReadFenceRecord()).Reply))
	}
	deliver := p.deliver
	p.deliver = func(op command.Operation) command.Reply {
		reply := deliver(op)
		point, _ := asSource{cluster: p.standby}.Cut()
		points = append(points, point)
		for _, point := range points {
			content := p.standby.contents[point.Time.UnixMilli()]
			if open(point) && content != before && content != p.primary.content() {
				t.Errorf("a restore point with a part of a cut is accepted:\n%s", content)
			}
		}
		return reply
	}
	if p.wantSynced(); len(points) < 4 || !open(points[len(points)-1]) {
		t.Errorf("the last of %d restore points is rejected", len(points))
	}
}

func TestDivergedStandbyCopiesAgain(t *testing.T) {
	p := newPair(t, 2, 2)
	p.primary.do("rpush", "list", strings.Repeat("v", 20_000), "b")
	p.catchUp()
	p.standby.do("del", "list")
	p.primary.do("rpush", "list", "c")
	if _, err := p.step(); err == nil || !p.applier.State().Instant.IsZero() {
		t.Errorf("a patch for a missing key gives %v, and the state %+v", err, p.applier.State())
	}
	p.wantSynced()
}

// TestRecoveredStandbyCopiesAgain restores an older replication state than the shards have, as 'katakv recover' may.
func TestRecoveredStandbyCopiesAgain(t *testing.T) {
	p := newPair(t, 2, 2)
	p.catchUp()
	var old []command.Operation
	for _, key := range []string{"replication", "replication:version"} {
		old = append(old, operation(slot.Followed, "set", key, string(p.Ask([]command.Operation{operation(slot.Followed, "get", key)})[0].Bulk)))
	}
	p.primary.trim(0)
	p.catchUp()
	p.Ask(old)
	p.standby.do("set", "stray", 1)
	p.primary.do("set", "key", 1)
	p.link.By++
	p.restart()
	p.wantSynced()
}

func TestStopsWhenThePrimaryChanges(t *testing.T) {
	for why, replace := range map[string]func(*pair){
		"another cluster": func(p *pair) { p.primary = newCluster(t, 3, 1) },
		"rolled back":     func(p *pair) { p.primary = newCluster(t, 1, 1) },
	} {
		for _, trimmed := range []bool{false, true} {
			p := newPair(t, 1, 1)
			p.primary.do("set", "only copy", 1)
			p.wantSynced()
			if trimmed { // the standby is about to copy again
				p.primary.do("set", "missed", 1)
				p.primary.trim(0)
				_, _ = p.step()
			}
			replace(p)
			for range 2 {
				if _, err := p.step(); !errors.Is(err, standby.ErrStopped) || !strings.Contains(err.Error(), why) {
					t.Fatalf("%s: got %v", why, err)
				}
				p.restart()
			}
			if p.standby.do("exists", "only copy").Int != 1 {
				t.Errorf("%s: the standby has lost its key", why)
			}
			p.link.Resync = 5
			p.restart()
			p.wantSynced()
		}
	}
}

func TestNewURLKeepsProgressAndIdentity(t *testing.T) {
	p := newPair(t, 1, 1)
	p.primary.do("set", "key", 1)
	p.wantSynced()
	must(t, p.applier.RememberNodes(1, []string{"b:3"}))
	must(t, p.applier.RememberNodes(3, []string{"of another cluster:3"}))
	p.restart()
	p.wantSynced()
	if got := p.applier.State().Nodes; len(got) != 1 || got[0] != "b:3" {
		t.Errorf("after a restart, the primary's nodes are %v", got)
	}

	primary := p.primary
	p.primary, p.link.Follow = newCluster(t, 3, 1), "katakv://wrong:3"
	p.restart()
	if _, err := p.step(); !errors.Is(err, standby.ErrStopped) || p.standby.do("exists", "key").Int != 1 {
		t.Fatalf("at the URL of another cluster: got %v, want a stop that keeps the key", err)
	}

	p.primary, p.link.Follow = primary, "katakv://c:3"
	p.restart()
	if isCopying, err := p.step(); isCopying || err != nil || p.applier.State().Nodes != nil {
		t.Errorf("at a new URL of the primary: got base copy %v, %v, nodes %v", isCopying, err, p.applier.State().Nodes)
	}
	p.wantSynced()
}

func TestPromotionEndsReplication(t *testing.T) {
	p := newPair(t, 1, 1)
	p.catchUp()
	_, err := standby.Promote(p, standby.Link{Since: p.link.Since, By: p.link.By}, false)
	must(t, err)
	p.primary.do("set", "late", 1)
	for range 2 { // the first step only learns of the promotion
		_, err = p.step()
	}
	if !errors.Is(err, standby.ErrPromoted) || p.standby.do("exists", "late").Int != 0 {
		t.Errorf("a step after the promotion gives %v, and the standby has:\n%s", err, p.standby.content())
	}
}

func TestCatalogFollows(t *testing.T) {
	allCommands := [][]byte{[]byte("+@all")}
	p := newPair(t, 1, 1)
	primary := &pair{standby: p.primary}
	setUser := func(on *pair, name string, user *placement.User) {
		t.Helper()
		change := placement.UserChange{Name: name, User: user}
		if old := on.Map().User(name); old != nil {
			change.Seen = old.Changed
		}
		must(t, on.Change(placement.Change{ChangeUsers: &placement.ChangeUsers{Users: []placement.UserChange{change}}}))
	}
	want := func(users string) {
		t.Helper()
		p.catchUp()
		got := ""
		for _, u := range p.Map().Users {
			got += fmt.Sprintf("%s:%v ", u.Name, u.Off)
		}
		if got != users {
			t.Errorf("the standby's users are %q, want %q", got, users)
		}
	}
	p.applier = standby.NewApplier(p, p.link, standby.Origin{OwnUsers: []string{"own"}})
	setUser(p, "local", &placement.User{Rules: allCommands})
	setUser(p, "own", &placement.User{Rules: allCommands})
	setUser(primary, "app", &placement.User{Rules: allCommands})
	setUser(primary, "own", &placement.User{Rules: allCommands, Off: true})
	p.primary.execute(operation(slot.Functions, "set", "libraries", "code"))
	p.denied = standby.Denied{Users: true, Code: true}
	want("local:false own:false ")
	if left := p.applier.State().LeftOut; p.standby.content() != "" || !strings.Contains(left, "acl|list") {
		t.Errorf("without permissions the standby has %q, and reports %q", p.standby.content(), left)
	}
	p.denied = standby.Denied{}
	must(t, primary.Change(placement.Change{SetMaxBytes: &placement.SetMaxBytes{Database: 3, MaxBytes: 1 << 30}}))
	must(t, primary.Change(placement.Change{SetPlainDatabase0: &placement.SetPlainDatabase0{Database: placement.DatabaseSingle}}))
	want("app:false local:false own:false ")
	p.wantSynced()
	if s := p.Map().Settings; s.Limits != p.primary.m.Settings.Limits || s.PlainDatabase0 != placement.DatabaseSingle {
		t.Errorf("the standby's settings are %+v", s)
	}
	setUser(primary, "app", &placement.User{Rules: allCommands, Off: true})
	want("app:true local:false own:false ")
	setUser(primary, "app", nil)
	want("local:false own:false ")
}

func TestSearchDialectFollows(t *testing.T) {
	p := newPair(t, 1, 1)
	primary := &pair{standby: p.primary}
	for _, dialect := range []placement.SearchDialect{2, 1} {
		must(t, primary.Change(placement.Change{SetSearchDialect: &placement.SetSearchDialect{Dialect: dialect}}))
		p.catchUp()
		if got := p.Map().Settings.SearchDefaultDialect; got != dialect {
			t.Errorf("the standby has dialect %v, want %v", got, dialect)
		}
	}
}

func TestLimitsFollowAsPairs(t *testing.T) {
	p := newPair(t, 1, 1)
	primary := &pair{standby: p.primary}
	set := func(on *pair, size int64, policy placement.Eviction) {
		t.Helper()
		must(t, on.Change(placement.Combine(
			placement.Change{SetMaxBytes: &placement.SetMaxBytes{MaxBytes: size}},
			placement.Change{SetEviction: &placement.SetEviction{Eviction: policy}})))
	}
	want := func(size int64, policy placement.Eviction) {
		t.Helper()
		p.catchUp()
		if got := p.Map().Settings.Limits[0]; got.MaxBytes != size || got.Eviction != policy {
			t.Errorf("the standby's limit is %+v, want %d and %v", got, size, policy)
		}
	}
	set(p, 2<<20, placement.AllKeysLRU) // from its time as a primary
	want(0, placement.NoEviction)
	set(p, 2<<20, placement.NoEviction) // by an operator
	must(t, primary.Change(placement.Change{SetHold: &placement.SetHold{Hold: true}}))
	want(2<<20, placement.NoEviction)
	set(primary, 0, placement.AllKeysLRU)
	want(0, placement.AllKeysLRU)
}

func TestDamagedAnswerIsRejected(t *testing.T) {
	p := newPair(t, 1, 1)
	p.catchUp()
	p.primary.do("set", "key", "value")
	p.answer = func(data []byte) []byte { return []byte(strings.Replace(string(data), "value", "vaLue", 1)) }
	if _, err := p.step(); err == nil || !strings.Contains(p.applier.State().Problem, "checksum") {
		t.Errorf("got %v, and the state %+v", err, p.applier.State())
	}
}
