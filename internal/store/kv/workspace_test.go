package kv_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

// host drives a workspace against one shard, which stands for all leaders.
type host struct {
	*place
	ws    *workspace.Workspace
	local workspace.Source
	// rounds counts rounds of requests, traffic the bytes of their replies and of writes. largest is the largest entry.
	rounds, traffic, largest int
	runs                     int
	events                   []string
	// afterRound runs after each round of requests, unless it is nil.
	afterRound func()
}

func newHost(t *testing.T) *host {
	limits := kv.SandboxLimits{MaxValueBytes: katakv.MaxValueBytes, FeatureLevel: katakv.MaxFeatureLevel}
	return &host{place: newPlace(t), ws: workspace.New(1, limits)}
}

// send executes an operation on the shard, through the encoding between nodes.
func (h *host) send(op command.Operation) command.Reply {
	h.t.Helper()
	encoded := command.AppendOperation(nil, &op)
	op, _, err := command.DecodeOperation(encoded)
	if err != nil {
		h.t.Fatal(err)
	}
	e := kv.NewEvaluator(h.e, h.m)
	e.Settings().Events = ^(keyevent.Miss | keyevent.Expired)
	data, replies := evaluate(h.t, e, h.m.Meta().Applied+1, h.clock, op)
	if data != nil {
		for _, event := range e.Proposed(data) {
			h.events = append(h.events, fmt.Sprintf("%s %s", event.Name, event.Key))
		}
	}
	applyEntry(h.t, h.w, h.m, data)
	h.traffic, h.largest = h.traffic+len(encoded)+replies[0].Bytes(), max(h.largest, len(data))
	return replies[0]
}

// execute runs a member until it is complete.
func (h *host) execute(m workspace.Member) workspace.Result {
	h.t.Helper()
	for {
		h.runs++
		result := h.ws.Execute(m, h.clock, h.local)
		if !result.Incomplete {
			return result
		}
		requests := h.ws.Requests()
		if len(requests) == 0 {
			h.t.Fatal("an incomplete member has no requests")
		}
		for ; len(requests) > 0; requests = h.ws.Requests() {
			var replies []command.Reply
			for _, op := range requests {
				replies = append(replies, h.send(op))
			}
			if err := h.ws.Answer(replies); err != nil {
				return workspace.Result{Err: err}
			}
			if h.rounds++; h.afterRound != nil {
				h.afterRound()
			}
		}
	}
}

func (h *host) seal() workspace.Outcome {
	h.t.Helper()
	o, err := h.ws.Seal()
	if err != nil {
		h.t.Fatal(err)
	}
	return o
}

// commit validates and writes an outcome as a participant of a transaction, and reports whether it was valid.
func (h *host) commit(o workspace.Outcome) bool {
	h.t.Helper()
	id := attempt(uint64(h.m.Meta().Applied))
	participant := txn.Participant{Transaction: id, Slots: []katakv.Slot{0}, Watched: o.Watched, Commands: o.Writes}
	reply := h.send(participant.Operation())
	answer, err := txn.DecodeParticipantAnswer(&reply)
	if err != nil || strings.Contains(texts(answer.Replies), "error") {
		h.t.Fatalf("commit: %s", text(reply))
	}
	if answer.Outcome != txn.ParticipantLogged {
		h.ws.Reset()
		return false
	}
	h.send(txn.StepOf(id, 0, txn.StepCommit))
	h.ws.Committed(answer.Replies)
	return true
}

// atomically runs commands as a group of one member, and shows the replies.
func (h *host) atomically(commands ...command.Operation) string {
	h.t.Helper()
	result := h.execute(workspace.Member{Commands: commands})
	if result.Err != nil || !h.commit(h.seal()) {
		h.t.Fatalf("the member failed or was not valid: %v", result.Err)
	}
	return strings.TrimSuffix(texts(result.Replies), "; ")
}

func everywhere(r engine.Reader) workspace.Source {
	return func(katakv.Slot) engine.Reader { return r }
}

// contentsOf shows a key independently of how it is stored.
func contentsOf(h *host, database uint8, key string) string {
	kind := text(h.send(in(database, do("type", key))))
	read := map[string]command.Operation{
		"none": get(key), "string": get(key), "hash": do("hgetall", key), "set": do("smembers", key),
		"list": do("lrange", key, "0", "-1"), "zset": do("zrange", key, "0", "-1", "withscores"),
		"stream": do("dump", key),
	}[kind]
	return kind + sortedText(h.send(in(database, read))) + text(h.send(in(database, do("pexpiretime", key))))
}

// sortedText is text with the elements in order, since a rewritten hash or set may list them differently.
func sortedText(r command.Reply) string {
	words := strings.Fields(strings.Trim(text(r), "[]"))
	slices.Sort(words)
	return strings.Join(words, " ")
}

// Whatever the replicas show and whoever writes in between, a validated group has the replies and effects that its
// members have on a single shard.
func TestWorkspaceAgreesWithAShard(t *testing.T) {
	conflicts, groups := 0, 0
	for seed := range uint64(6) {
		rng, h, single := rand.New(rand.NewPCG(seed, 2)), newHost(t), newHost(t)
		replica := h.e.NewSnapshot()
		for step := range 100 {
			h.clock += int64(rng.IntN(40))
			single.clock = h.clock
			if rng.IntN(8) == 0 {
				op := drawCommand(rng)
				h.send(op)
				single.send(op)
			}
			if rng.IntN(1+int(seed%3)*2) == 0 {
				replica = h.e.NewSnapshot()
			}
			h.local = func(s katakv.Slot) engine.Reader {
				if seed%4 == 0 || seed%4 == 1 && s%2 == 0 {
					return nil
				}
				return replica
			}
			members := make([]workspace.Member, 1+rng.IntN(4))
			for i := range members {
				members[i] = drawMember(rng)
			}
			got, valid := h.tryGroup(members)
			if groups++; !valid {
				conflicts++
				h.local = nil
				if got, valid = h.tryGroup(members); !valid { // the sweep of expired fields has changed a hash
					got, valid = h.tryGroup(members)
				}
			}
			if want := single.oneByOne(members); !valid || got != want {
				t.Fatalf("seed %d, step %d: valid %v, got\n%.2000s\nwant\n%.2000s", seed, step, valid, got, want)
			}
		}
		for _, key := range drawnKeys {
			for _, database := range []uint8{0, 3} {
				if got, want := contentsOf(h, database, key), contentsOf(single, database, key); got != want {
					t.Errorf("seed %d, key %s: got %.300s, want %.300s", seed, key, got, want)
				}
			}
		}
	}
	if conflicts == 0 || conflicts > groups/4 {
		t.Errorf("%d of %d groups had conflicts, want a few", conflicts, groups)
	}
}

// drawMember returns some commands of one database, or a script that fails after it has written.
func drawMember(rng *rand.Rand) (m workspace.Member) {
	if rng.IntN(10) == 0 {
		source := "redis.pcall('rpush', ARGV[1], 'x'); redis.call('del', ARGV[2]); error('failed')"
		script := do("eval", source, "0", drawnKeys[rng.IntN(8)], drawnKeys[rng.IntN(8)])
		return workspace.Member{Commands: []command.Operation{anySlot(script)}}
	}
	database := []uint8{0, 0, 0, 3}[rng.IntN(4)]
	for range 1 + rng.IntN(4) {
		m.Commands = append(m.Commands, in(database, drawCommand(rng)))
	}
	return m
}

func (h *host) tryGroup(members []workspace.Member) (replies string, valid bool) {
	for _, m := range members {
		result := h.execute(m)
		if result.Err != nil {
			h.ws.Reset()
			return result.Err.Message, false
		}
		for _, r := range result.Replies {
			replies += sortedText(r) + "\n"
		}
	}
	return replies, h.commit(h.seal())
}

func (h *host) oneByOne(members []workspace.Member) (replies string) {
	for _, m := range members {
		for _, op := range m.Commands {
			replies += sortedText(h.send(op)) + "\n"
		}
	}
	return replies
}

// countingReader counts the keys that are read.
type countingReader struct {
	engine.Reader
	keys *int
}

func (r countingReader) Get(key []byte) ([]byte, error) {
	*r.keys++
	return r.Reader.Get(key)
}

func (r countingReader) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return r.Reader.Scan(span, func(key, value []byte) bool { *r.keys++; return visit(key, value) })
}

func (r countingReader) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	return r.Reader.ScanDown(span, func(key, value []byte) bool { *r.keys++; return visit(key, value) })
}

func TestWorkspaceCostDependsOnElementsTouched(t *testing.T) {
	h := newHost(t)
	const size = 50_000
	h.do(manyElements("rpush", "list", 0, size))
	h.do(manyElements("sadd", "set", 0, size), do("sadd", "few", "element-7", "element-4711", "other"))
	h.do(manyElements("zadd", "zset", 0, size))
	for _, op := range []command.Operation{
		do("sinter", "few", "set"), do("lmove", "list", "other", "right", "left"), do("lindex", "list", "25000"),
		do("eval", "return redis.call('zadd', 'zset', 5, redis.call('lpop', 'list') .. 'x')", "0"),
		do("zpopmin", "zset"), do("spop", "set"), do("sunionstore", "few", "few"),
	} {
		for _, local := range []bool{false, true} {
			keys := 0
			h.ws.Reset()
			if h.rounds, h.traffic, h.local = 0, 0, nil; local {
				h.local = everywhere(countingReader{h.e.NewSnapshot(), &keys})
			}
			reply := h.atomically(op)
			t.Logf("%s, local %v: %d rounds, %d bytes, %d local keys", op.Args, local, h.rounds, h.traffic, keys)
			if strings.Contains(reply, "error") || keys > 500 || h.rounds > 16 || h.traffic > 400<<10 || local && h.rounds > 0 {
				t.Errorf("%s, local %v: reply %s after %d rounds, %d bytes, %d local keys",
					op.Args, local, reply, h.rounds, h.traffic, keys)
			}
		}
	}
}

func TestWorkspaceFindsUndeclaredKeysInOneRound(t *testing.T) {
	h := newHost(t)
	for i := range 50 {
		h.do(set(fmt.Sprint("k", i), "2"))
	}
	sum := do("eval", "local n = 0; for i = 0, 99 do n = n + (redis.pcall('get', 'k' .. i) or 0) end; return n", "0")
	if got := h.atomically(sum); got != "100" || h.rounds != 1 {
		t.Errorf("got %s after %d rounds", got, h.rounds)
	}
}

func TestWorkspaceKeepsItsWritesWhileTheReplicaLags(t *testing.T) {
	h := newHost(t)
	h.do(manyElements("rpush", "queue", 0, 5000))
	h.local = everywhere(h.e.NewSnapshot())
	pop := workspace.Member{Commands: []command.Operation{do("lmove", "queue", "active", "left", "right")}}
	h.execute(pop)
	for i := 1; i < 600; i++ {
		sealed := h.seal()
		result := h.execute(pop) // while the group before it commits
		if got := texts(result.Replies); !h.commit(sealed) || got != fmt.Sprintf(`"element-%d"; `, i) || h.rounds > 0 {
			t.Fatalf("group %d: got %s after %d rounds", i, got, h.rounds)
		}
	}
}

func TestWorkspaceValidatesEveryOutcome(t *testing.T) {
	for name, c := range map[string]struct {
		member  workspace.Member
		between command.Operation
		wait    int64
	}{
		"an empty list": {member: workspace.Member{Commands: []command.Operation{do("lmove", "none", "x", "left", "left")}}, between: do("lpush", "none", "1")},
		"an error":      {member: workspace.Member{Commands: []command.Operation{do("eval", "return redis.pcall('lpop', 'h')", "0")}}, between: do("del", "h")},
		"a watch":       {member: workspace.Member{Watched: []txn.WatchedIn{{Watched: txn.Watched{Key: []byte("h")}}}}, between: do("del", "h")},
		"a field's TTL": {member: workspace.Member{Commands: []command.Operation{do("hget", "h", "a")}}, wait: 100},
	} {
		for _, changes := range []bool{false, true} {
			h := newHost(t)
			h.do(do("hset", "h", "a", "1", "b", "2"), do("hpexpire", "h", "100", "FIELDS", "1", "a"))
			h.execute(c.member)
			o := h.seal()
			if changes && c.wait == 0 {
				h.do(c.between)
			} else if changes {
				h.clock += c.wait
			}
			if len(o.Writes) > 0 || h.commit(o) == changes {
				t.Errorf("%s, with a change %v: %d writes, or the wrong verdict", name, changes, len(o.Writes))
			}
		}
	}
}

func TestWorkspaceWatchSeesEarlierMembers(t *testing.T) {
	h := newHost(t)
	watcher := workspace.Member{Watched: []txn.WatchedIn{{Watched: txn.Watched{Key: []byte("k")}}}}
	if h.execute(watcher).Changed {
		t.Error("the absent key counts as changed")
	}
	h.execute(workspace.Member{Commands: []command.Operation{set("k", "1"), do("del", "k")}})
	if !h.execute(watcher).Changed {
		t.Error("the key that was created and deleted counts as unchanged")
	}
}

func TestWorkspacePublishesEventsOfItsCommands(t *testing.T) {
	for _, op := range []command.Operation{
		do("rename", "list", "string"), do("rename", "string", "x"), do("copy", "list", "x"), set("x", "1"),
		set("string", "2"), do("lmove", "list", "x", "left", "left"), do("rename", "list", "{list}2"),
	} {
		h, single := newHost(t), newHost(t)
		h.do(do("rpush", "list", "a"), set("string", "1"))
		single.do(do("rpush", "list", "a"), set("string", "1"))
		h.atomically(op)
		single.send(op)
		byKey := func(a, b string) int { return strings.Compare(strings.Fields(a)[1], strings.Fields(b)[1]) }
		slices.SortStableFunc(h.events, byKey)
		if slices.SortStableFunc(single.events, byKey); !slices.Equal(h.events, single.events) {
			t.Errorf("%s: got %q, want %q", op.Args, h.events, single.events)
		}
	}
}

func TestWorkspaceWritesInheritDenyOOM(t *testing.T) {
	h := newHost(t)
	h.do(do("rpush", "list", "a", "b"))
	for _, op := range []command.Operation{do("lpop", "list"), do("rpush", "list", "c")} {
		h.execute(workspace.Member{Commands: []command.Operation{op}})
		if o := h.seal(); o.Writes[0].DenyOOM() != op.DenyOOM() || !h.commit(o) {
			t.Errorf("%s: the patch has DenyOOM %v", op.Args, o.Writes[0].DenyOOM())
		}
	}
}

func TestWorkspaceTransfersBetweenDatabases(t *testing.T) {
	h, key := newHost(t), []byte("k")
	h.do(manyElements("hset", "k", 0, 1000), do("pexpire", "k", "5000"))
	got := h.atomically(keyspace.Transfer(0, key, 3, key, false, false), keyspace.Transfer(0, key, 3, key, true, false),
		keyspace.Transfer(0, key, 4, key, true, false), keyspace.Transfer(0, key, 5, key, true, true))
	if got != "1; 0; 1; 0" {
		t.Errorf("got %s", got)
	}
	h.want("the keys", `0; "element-999"; 5000`, do("exists", "k"), in(3, do("hget", "k", "999")), in(4, do("pttl", "k")))
}

func TestWorkspaceStagesLargeCollections(t *testing.T) {
	h := newHost(t)
	const members = 60
	for i := range members {
		h.do(do("hset", "a", fmt.Sprint(i), strings.Repeat("v", 200<<10)))
	}
	h.do(do("pexpire", "a", "900000"), do("hpexpire", "a", "800000", "FIELDS", "1", "7"), set("b", "old"))
	h.afterRound = func() { h.want("during the copy", `60; "old"; 0`, do("hlen", "a"), get("b"), do("exists", "c")) }
	got := h.atomically(do("hset", "a", "new", "1"), do("hdel", "a", "0", "1"), do("copy", "a", "c"), do("rename", "a", "b"),
		do("hstrlen", "b", "30"))
	if got != "1; 2; 1; OK; 204800" || h.largest > 5<<20 {
		t.Errorf("got %s, and an entry of %d bytes", got, h.largest)
	}
	for _, key := range []string{"b", "c"} {
		h.want(key, `59; "1"; 0; 204800; 900000; [800000 ]`, do("hlen", key), do("hget", key, "new"), do("hexists", key, "0"),
			do("hstrlen", key, "59"), do("pttl", key), do("hpttl", key, "FIELDS", "1", "7"))
	}
	if records := countEngineKeys(h.e, "k"); records != 2 {
		t.Errorf("%d records are left, want b and c", records)
	}

	h.afterRound = func() {
		if h.ws.Staging() {
			h.do(do("hincrby", "b", "new", "1"))
		}
	}
	if result := h.execute(workspace.Member{Commands: []command.Operation{do("rename", "b", "d")}}); result.Err != workspace.ErrStale {
		t.Errorf("a source that changes during the copy: got %v", result.Err)
	}
	for range 5 {
		h.clock += 60_000
		h.do()
	}
	if records := countEngineKeys(h.e, "k"); records != 2 {
		t.Errorf("%d records are left after the abandoned copy has expired", records)
	}
}

// FuzzFetch checks that a leader answers any query.
func FuzzFetch(f *testing.F) {
	l := newLeader(f)
	data, _ := l.propose(f, noon, manyElements("zadd", "k", 0, 500))
	l.apply(f, data)
	f.Add([]byte{0, 0, 200, 1, 0, 0})
	f.Add([]byte{0, 3, 0, 1, 'z', 1, 'a', 1, 9})
	f.Fuzz(func(t *testing.T, query []byte) {
		reply := read(l.machine, l.engine, internode.Fetch([]byte("k"), query))
		if reply.Kind == command.ReplyError && reply.Err.Code != katakv.CodeInvalid {
			t.Error(reply.Err)
		}
	})
}

func TestWorkspaceKeepsFewLocalRecords(t *testing.T) {
	const keys, size = 4000, 8000
	h := newHost(t)
	for i := range keys {
		h.do(set(fmt.Sprint(i), strings.Repeat("v", size)))
	}
	h.local = everywhere(h.e.NewSnapshot())
	twice := fmt.Sprintf("local n = 0 for i = 1, 2 * %d do n = n + #redis.call('getrange', i %% %[1]d, -2, -1) end return n", keys)
	result := h.execute(workspace.Member{Commands: []command.Operation{keylessScript(twice)}})
	if got, kept := result.Replies[0].Int, h.ws.CachedBytes(); got != 4*keys || kept > keys*size*2/3 {
		t.Errorf("got %d, and %d cached bytes", got, kept)
	}
	if err := h.execute(workspace.Member{Commands: []command.Operation{get("0")}}).Err; err == nil || err.Code != katakv.CodeNoRoom {
		t.Errorf("a member with another snapshot has joined the group: %v", err)
	}
}

func TestWorkspaceRefusesChangesThatCannotFit(t *testing.T) {
	const memberBytes = 1 << 20 // in two records of each sorted set
	h := newHost(t)
	h.ws = workspace.New(1, kv.SandboxLimits{
		MaxValueBytes: katakv.MaxValueBytes, FeatureLevel: katakv.MaxFeatureLevel, TotalBytes: 20 * memberBytes,
	})
	h.do(do("zadd", "one", "1", strings.Repeat("a", memberBytes)), do("zadd", "other", "2", strings.Repeat("b", memberBytes)))
	refused := h.execute(workspace.Member{Commands: []command.Operation{do("zunionstore", "result", "2", "one", "other")}})
	if refused.Err == nil || refused.Err.Code != katakv.CodeTooLarge || h.ws.Bytes() > 0 {
		t.Errorf("got the error %v, and %d changed bytes", refused.Err, h.ws.Bytes())
	}
	h.ws.Reset()
	got := h.atomically(do("zunionstore", "result", "1", "one"))
	if strings.Contains(got, "error") {
		t.Errorf("half as much gets %s", got)
	}
}
