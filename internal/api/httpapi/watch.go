package httpapi

import (
	"bufio"
	"fmt"
	"net/http"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/watching"
	"github.com/katakv/katakv/internal/base/keyrange"
)

// watchPath is the path of watches of keys.
const watchPath = "/v1/watch/keys"

// watchBytes is what a waiting watch takes beyond a blocked command.
const watchBytes = 4 << 10

var (
	errTooManyWatches = katakv.Exhaustedf("this node has no memory for more watchers: retry on another node")
	errUserChanged    = katakv.Errorf(katakv.CodeTryAgain, "the user was changed: connect again")
)

// watch answers GET /v1/watch/keys with server-sent events, until the client disconnects or an error ends the watch.
func (x *exchange) watch() *Problem {
	query, err := x.watchQuery()
	if err != nil {
		return problemOf(err)
	}
	watcher, err := x.api.config.Watches.Watch(query, x.user)
	if err != nil {
		return problemOf(err)
	}
	defer watcher.Close()
	var page watching.Page
	err = errTooManyWatches
	if x.turn.Block(watchBytes) {
		page, err = watcher.Next(x.r.Context(), x.currentUser)
	}
	// A browser's EventSource reconnects only after the status 200, so an error that will pass is sent as an event.
	if err != nil && problemOf(err).Status != http.StatusServiceUnavailable {
		return problemOf(err)
	}
	x.w.Header().Set("Content-Type", "text/event-stream")
	x.w.Header().Set("Cache-Control", "no-store")
	x.w.Header().Set("X-Accel-Buffering", "no") // proxies must not hold events back
	_, _ = connectionWriter{x}.Write([]byte("retry: 1000\n\n"))
	for err == nil {
		connected := x.sendPage(&page, watcher.PageBytes())
		if !connected {
			return nil
		}
		page = watching.Page{}
		watcher.Release()
		page, err = watcher.Next(x.r.Context(), x.currentUser)
	}
	NoteRefusal(x.w, err)
	_, _ = fmt.Fprintf(connectionWriter{x}, `data: {"event":"error","error":%s}`+"\n\n", encode(problemOf(err)))
	return nil
}

func (x *exchange) watchQuery() (watching.Query, *katakv.Error) {
	p, err := rangeParametersOf(x.r.URL.RawQuery, "key", "values")
	if err == nil {
		err = p.checkChoice("values", "true", "false")
	}
	if err != nil {
		return watching.Query{}, err
	}
	query := watching.Query{Database: x.database, Range: p.keys(), KeysOnly: p.is("values", "false")}
	key, hasRange := p.bytes("key"), query.Prefix != nil || query.From != nil || query.To != nil
	switch {
	case key != nil && hasRange, key == nil && !hasRange:
		return query, katakv.Errorf(katakv.CodeInvalid, "a watch needs either key, or any of prefix, from and to")
	case key != nil:
		query.Range = keyrange.OfKey(key)
	}
	return query, nil
}

// currentUser fails after any change of the user, which may have revoked the credentials of the request.
func (x *exchange) currentUser() (*access.User, *katakv.Error) {
	authenticated := x.user
	err := x.refreshUser()
	if err == nil && x.user != authenticated {
		err = errUserChanged
	}
	return x.user, err
}

// sendPage sends the events of a page with some reserved memory, or a comment if it is empty.
func (x *exchange) sendPage(page *watching.Page, reservedBytes int) (connected bool) {
	out := bufio.NewWriterSize(connectionWriter{x}, bufferBytes(reservedBytes))
	writeEvents(out, page)
	return x.r.Context().Err() == nil && out.Flush() == nil && http.NewResponseController(x.w).Flush() == nil
}

// writeEvents writes a page as events. Errors stay in out.
func writeEvents(out *bufio.Writer, page *watching.Page) {
	if page.IsEmpty() {
		_, _ = out.WriteString(":\n\n")
	}
	if page.Reset {
		_, _ = out.WriteString(`data: {"event":"reset"}` + "\n\n")
	}
	for i := range page.Records {
		r := &page.Records[i]
		if r.Revision == 0 {
			_, _ = out.WriteString(`data: {"event":"deleted",`)
			writeField(out, "key", r.Key)
		} else {
			_, _ = out.WriteString(`data: {"event":"set",`)
			writeListedFields(out, r)
		}
		_, _ = out.WriteString("}\n\n")
	}
	if page.Synced {
		_, _ = out.WriteString(`data: {"event":"synced"}` + "\n\n")
	}
}
