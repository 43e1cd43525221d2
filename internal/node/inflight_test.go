package node

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
)

func TestIndexedWritesLeaveCapacityForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		f, indexed := newInflight(account.New(account.Limits{Operations: limit})), dirtykeys.NewFilter([]dirtykeys.Scope{{Prefixes: []string{"doc:"}}})
		shareOf := func(line string) *inflightShare {
			words := bytes.Fields([]byte(line))
			return new(f.shareOf([]router.Call{{Operation: command.New(string(words[0]), words[1:]...)}}, indexed))
		}
		large := "hset doc:1 f " + string(make([]byte, limit))
		load := shareOf(large)
		if f.acquire(t.Context(), load) != nil {
			t.Fatal("a large batch cannot run")
		}
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = f.acquire(ctx, shareOf(large)) }()
		synctest.Wait()
		for line, want := range map[string]bool{
			"set doc:2 v": true, "hset other f doc:2": true, "hget doc:1 f": true, "eval s 1 other": true,
			"hset doc:2 f v": false, "json.set doc:2 $ 1": false, "copy a doc:2": false, "eval s 0 doc:2": false,
		} {
			share := shareOf(line)
			if got := f.tryAcquire(share); got != want {
				t.Errorf("%s: got %v, want %v", line, got, want)
			} else if got {
				f.release(share)
			}
		}
		cancel()
		synctest.Wait()
		f.release(load)
		if f.memory.Used() != 0 || !f.slow.TryAcquire(limit/2) {
			t.Error("capacity has leaked")
		}
	})
}

func TestLongReadsLeaveCapacityForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newInflight(account.New(account.Limits{Operations: 1 << 20}))
		shareOf := func(name string, args int) *inflightShare {
			return new(f.shareOf([]router.Call{{Operation: command.New(name, slices.Repeat([][]byte{{'k'}}, args)...)}}, nil))
		}
		if f.acquire(t.Context(), shareOf("smismember", 100_000)) != nil {
			t.Fatal("a long read cannot run")
		}
		go func() { _ = f.acquire(t.Context(), shareOf("smismember", 100_000)) }()
		synctest.Wait()
		if !f.tryAcquire(shareOf("set", 2)) || !f.tryAcquire(shareOf("get", 1)) {
			t.Error("short commands wait for long reads")
		}
	})
}

func TestShareGrowsWithFragments(t *testing.T) {
	const limit = 1 << 20
	f := newInflight(account.New(account.Limits{Operations: limit}))
	calls := []router.Call{{Operation: command.New("mget", []byte("a"), []byte("b"))}}
	first, second := f.shareOf(calls, nil), f.shareOf(calls, nil)
	if !f.tryAcquire(&first) || !f.tryAcquire(&second) || first.Lend(limit*3/4) == 0 || second.Lend(limit/2) > 0 {
		t.Fatal("the budget must hold the replies of the first batch, and not those of both")
	}
	f.release(&first)
	f.release(&second)
	calls[0].JoinedBytes = limit / 2
	again := f.shareOf(calls, nil)
	if !f.tryAcquire(&again) || again.Lend(limit/2) == 0 || again.memory.Bytes() != again.bytes {
		t.Errorf("the next attempt holds %d bytes, want %d from its start", again.memory.Bytes(), again.bytes)
	}
}

func TestTransactionsExpectRepliesLikeRecentOnes(t *testing.T) {
	const limit = 16 << 20
	f := newInflight(account.New(account.Limits{Operations: limit}))
	reads := func(count, replyBytes int) []router.Call {
		call := router.Call{Operation: command.New("get", []byte("k")), Reply: command.BulkReply(make([]byte, replyBytes))}
		return slices.Repeat([]router.Call{call}, count)
	}
	shareOf := func(count int) *inflightShare {
		s := f.shareOf(reads(count, 0), nil)
		f.addExpectedReplies(&s, reads(count, 0))
		return &s
	}
	first, waiting, other := shareOf(8), shareOf(8), shareOf(2)
	first.recordReplies(reads(8, limit/8))
	if shareOf(9).bytes < limit || !waiting.updateExpected() || waiting.bytes < limit {
		t.Errorf("after large replies, a new share has %d bytes and a waiting one %d", shareOf(9).bytes, waiting.bytes)
	}
	if waiting.updateExpected() || other.updateExpected() {
		t.Error("a share grows twice, or by the replies of unlike transactions")
	}
	for range 10 {
		shareOf(8).recordReplies(reads(8, 1))
	}
	if got := shareOf(8).bytes; got != first.bytes {
		t.Errorf("after small replies, a share has %d bytes, want %d", got, first.bytes)
	}
}
