package httpapi_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/store/command"
)

type searcherFunc func(*ft.Call) command.Reply

func (f searcherFunc) Execute(_ context.Context, call *ft.Call) command.Reply {
	reply := f(call)
	call.HoldReply(&reply)
	return reply
}

// TestSearchesShareTheMemoryBudget has replies of as many MiB as the index's name has bytes. Real searches are in
// test/search.
func TestSearchesShareTheMemoryBudget(t *testing.T) {
	mib := command.BulkReply(make([]byte, 1<<20))
	meanwhile := make(chan func(), 1)
	d := open(t, httpapi.Config{
		Memory:     account.New(account.Limits{Total: katakv.MaxValueBytes, Replies: katakv.MaxValueBytes}),
		MemoryWait: time.Millisecond,
		Search: searcherFunc(func(call *ft.Call) (reply command.Reply) {
			if bytes.Equal(call.Args[2], []byte("slow")) {
				(<-meanwhile)()
			}
			if err, ok := errors.AsType[*katakv.Error](call.AwaitCapacity()); ok {
				return command.ErrorReply(err)
			}
			for range call.Args[1] {
				reply.Array = append(reply.Array, command.StatusReply("padding"), mib)
			}
			return reply
		}),
	})
	search := func(query string, bodyMiB, replyMiB, want int) {
		body := `{"index":"` + strings.Repeat("x", replyMiB) + `","query":"` + query + `"}` + strings.Repeat(" ", bodyMiB<<20)
		if a := d.ask("POST", "/v1/search", body); a.status != want {
			t.Errorf("a body of %d MiB and a reply of %d MiB: got status %d, want %d", bodyMiB, replyMiB, a.status, want)
		}
	}
	search("*", 0, 65, 413)
	meanwhile <- func() {
		search("*", 0, 40, 503)
		search("*", 2, 0, 503)
		search("*", 0, 1, 200)
	}
	search("slow", 2, 0, 200)
	// This body takes the whole budget, so the query must not start.
	d.ask("POST", "/v1/search", `{"index":""}`+strings.Repeat(" ", 4<<20-12)).want(t, "a search, no memory", 503, "try-again")
	search("*", 0, 63, 200) // all memory was returned
	search("*", 4, 0, 413)
}
