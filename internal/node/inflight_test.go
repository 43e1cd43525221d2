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

func TestShortRepliesOfTransactionsNeedNoFurtherMemory(t *testing.T) {
	const commands, replyBytes = 1000, 300
	f := newInflight(account.New(account.Limits{Operations: 16 << 20}))
	calls := slices.Repeat([]router.Call{{Operation: command.New("incr", []byte("k"))}}, commands)
	share := f.shareOf(calls, nil)
	share.guessReplies(calls)
	err := f.acquire(t.Context(), &share)
	if err != nil || share.Lend(commands*replyBytes) == 0 || share.memory.Bytes() != share.bytes {
		t.Errorf("the share holds %d bytes, want %d: %v", share.memory.Bytes(), share.bytes, err)
	}
}
