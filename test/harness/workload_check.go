package harness

import (
	"slices"
	"testing"

	"github.com/katakv/katakv/client"
)

// CheckWorkload checks the invariants of a [Workload] in a copy of its data, which must not change meanwhile. The copy
// must have at least the given progress. It only reads.
func CheckWorkload(t *testing.T, addr string, least WorkloadProgress) {
	t.Helper()
	conn := Dial(t, addr)
	defer conn.Close()
	checkBank(t, conn)
	got := WorkloadProgress{Chain: checkChain(t, conn), Taken: checkQueue(t, conn), Recorded: checkEvents(t, conn)}
	got.Orders = checkDocuments(t, conn)
	checkSessions(t, conn)
	if got.Chain < least.Chain || got.Taken < least.Taken || got.Recorded < least.Recorded || got.Orders < least.Orders {
		t.Errorf("the copy has %+v, but %+v was acknowledged before it began", got, least)
	}
}

func checkBank(t *testing.T, conn *client.Conn) {
	t.Helper()
	total := int64(0)
	for i := range bankAccounts {
		total += number(Do(t, conn, "GET", accountKey(i)))
	}
	if total != bankAccounts*bankBalance {
		t.Errorf("bank: the total is %d, want %d", total, bankAccounts*bankBalance)
	}
}

// checkChain checks that no write is there without those that were acknowledged before it.
func checkChain(t *testing.T, conn *client.Conn) (complete int64) {
	t.Helper()
	var links []int64
	for i := chainLinks - 1; i >= 0; i-- {
		links = append(links, number(Do(t, conn, "GET", chainKey(i))))
	}
	if !slices.IsSorted(links) || links[chainLinks-1] > links[0]+1 {
		t.Errorf("chain: the links never held %d, from last to first, at the same time", links)
	}
	return links[0]
}

// checkEvents checks that the stream has all events, and that each delivered one is pending or acknowledged.
func checkEvents(t *testing.T, conn *client.Conn) (recorded int64) {
	t.Helper()
	recorded = number(Do(t, conn, "FCALL_RO", "recorded", 1, "{events}count"))
	events := Do(t, conn, "XRANGE", "{events}log", "-", "+").Elems
	if int64(len(events)) != recorded {
		t.Errorf("stream: there are %d events, and the counter says %d", len(events), recorded)
	}
	for i, e := range events {
		if want := int64(i + 1); eventNumber(e.Elems[0]) != want || number(e.Elems[1].Elems[1]) != want {
			t.Errorf("stream: event %d is %v", want, e)
			break
		}
	}
	delivered := int64(0)
	for field := range slices.Chunk(Do(t, conn, "XINFO", "GROUPS", "{events}log").Elems[0].Elems, 2) {
		if field[0].Text() == "last-delivered-id" {
			delivered = eventNumber(field[1])
		}
	}
	pending := Do(t, conn, "XPENDING", "{events}log", "readers", "-", "+", recorded, "reader").Elems
	if acknowledged := number(Do(t, conn, "GET", "acknowledged")); int64(len(pending))+acknowledged != delivered {
		t.Errorf("stream: of %d delivered events, %d are pending and %d acknowledged", delivered, len(pending), acknowledged)
	}
	return recorded
}

// checkSessions checks that every session has the expiry that the hash and the sorted set record.
func checkSessions(t *testing.T, conn *client.Conn) {
	t.Helper()
	for i := range sessionKeys {
		key := sessionKey(i)
		want, value := number(Do(t, conn, "HGET", "sessions", key)), number(Do(t, conn, "GET", key))
		if expires := Do(t, conn, "PEXPIRETIME", key).Int; value != want || want != 0 && expires != want {
			t.Errorf("%s: got the value %d and the expiry %d, and the index says %d", key, value, expires, want)
		}
		if score := number(Do(t, conn, "ZSCORE", "expiries", key)); score != want {
			t.Errorf("%s: got the score %d, want %d", key, score, want)
		}
	}
	if Do(t, conn, "PTTL", "fleeting").Int == -1 {
		t.Error("a key has lost its TTL")
	}
}
