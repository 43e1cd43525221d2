package failures

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// followStream reads the stream "changes" as a consumer of a group, from one node until the connection breaks or stop is
// closed. It acknowledges what it has applied, and first takes what it has not acknowledged before. acked has the last id
// that was applied.
func (r *changeReader) followStream(t *testing.T, n *localcluster.Node, acked *string, stop <-chan struct{}) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	conn, err := client.Dial(ctx, n.Plain, client.Options{})
	if err != nil {
		time.Sleep(10 * time.Millisecond) // real time: retry backoff
		return
	}
	defer conn.Close()
	_, _ = conn.Do(ctx, "XGROUP", "CREATE", "changes", "readers", "0", "MKSTREAM")
	for from := "0"; ; {
		select {
		case <-stop:
			return
		default:
		}
		reply, err := conn.Do(ctx, "XREADGROUP", "GROUP", "readers", "me", "COUNT", "1000", "BLOCK", "100", "STREAMS", "changes", from)
		if err != nil {
			return
		}
		if reply.IsNull() {
			continue
		}
		entries := reply.Elems[0].Elems[1].Elems
		if len(entries) == 0 { // everything old is acknowledged
			from = ">"
			continue
		}
		done := []any{"XACK", "changes", "readers"}
		r.mu.Lock()
		for _, e := range entries {
			id := string(e.Elems[0].Bytes)
			done = append(done, id)
			if !laterID(id, *acked) {
				continue // the acknowledgement was lost
			}
			*acked = id
			fields := map[string]string{}
			for i := 0; i < len(e.Elems[1].Elems); i += 2 {
				fields[string(e.Elems[1].Elems[i].Bytes)] = string(e.Elems[1].Elems[i+1].Bytes)
			}
			r.apply(toldChange{Event: fields["event"], Key: fields["key"], Revision: fields["revision"]})
		}
		r.mu.Unlock()
		if _, err := conn.Do(ctx, done...); err != nil {
			return
		}
	}
}

// laterID reports whether the entry with an id comes behind another. The second numbers count the entries.
func laterID(id, other string) bool {
	var ms, a, b int64
	_, _ = fmt.Sscanf(id, "%d-%d", &ms, &a)
	_, _ = fmt.Sscanf(other, "%d-%d", &ms, &b)
	return a > b
}
