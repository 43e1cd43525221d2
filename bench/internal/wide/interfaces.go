package wide

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/katakv/katakv/client"
)

// callers is the number of goroutines that use HTTP or the Go client. Each has one request at a time.
const callers = 32

// call is one request for a key and a value.
type call func(key, value string) error

// interfaceRows returns the rows of HTTP and of the Go client.
func interfaceRows(o *Options) (rows []row) {
	small, _, large := inputs(o.Scale)
	connectors := []struct {
		name    string
		connect func(context.Context, *target) (get, put call, err error)
	}{{"HTTP", connectHTTP}, {"Go client", connectClient}}
	for _, c := range connectors {
		for _, in := range []input{small, large} {
			at := place{input: in, prefix: o.Prefix}
			prepare := func(ctx context.Context, t *target, reads bool) ([]worker, error) {
				if !t.spec.IsKataKV() {
					return nil, errRefused
				}
				get, put, err := c.connect(ctx, t)
				if !reads {
					get = put
				}
				if err == nil {
					err = use{fixture: oneString}.fill(ctx, t, at)
				}
				return slices.Repeat([]worker{at.caller(get)}, callers), err
			}
			for verb, reads := range map[string]bool{"GET": true, "PUT": false} {
				rows = append(rows, row{
					name:    fmt.Sprintf("%s %s, %s", c.name, verb, in.name),
					prepare: func(ctx context.Context, t *target) ([]worker, error) { return prepare(ctx, t, reads) },
				})
			}
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return strings.Compare(a.name, b.name) })
	return rows
}

// caller returns a worker that makes a call for each key in turn. Several goroutines may share it.
func (p place) caller(do call) worker {
	keys, value := make([]string, p.keys), p.variables()["s"]
	for p.key = range keys {
		keys[p.key] = p.variables()["a"]
	}
	var calls atomic.Int64
	return func() (int, error) { return 1, do(keys[int(calls.Add(1))%len(keys)], value) }
}

func connectHTTP(ctx context.Context, t *target) (get, put call, err error) {
	transport := &http.Transport{MaxIdleConnsPerHost: callers}
	context.AfterFunc(ctx, transport.CloseIdleConnections)
	send := func(method, key string, body io.Reader) error {
		request, err := http.NewRequestWithContext(ctx, method, "http://"+t.cluster[0].HTTPAddr+"/v1/kv/"+key, body)
		if err != nil {
			return err
		}
		response, err := transport.RoundTrip(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode >= http.StatusBadRequest {
			return fmt.Errorf("%w: %s", errRefused, response.Status)
		}
		_, err = io.Copy(io.Discard, response.Body)
		return err
	}
	get = func(key, _ string) error { return send(http.MethodGet, key, nil) }
	put = func(key, value string) error { return send(http.MethodPut, key, strings.NewReader(value)) }
	return get, put, nil
}

func connectClient(ctx context.Context, t *target) (get, put call, err error) {
	c, err := client.Open(ctx, client.Config{Addresses: []string{t.cluster[0].Addr}})
	if err != nil {
		return nil, nil, err
	}
	context.AfterFunc(ctx, c.Close)
	get = func(key, _ string) error {
		_, err := c.Get(ctx, key)
		return err
	}
	put = func(key, value string) error { return c.Set(ctx, key, []byte(value)) }
	return get, put, nil
}
