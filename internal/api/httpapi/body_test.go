package httpapi_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

// counted counts what is read of a body.
type counted struct {
	io.ReadCloser
	read *atomic.Int64
}

func (c counted) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.read.Add(int64(n))
	return n, err
}

// endless is a body without an end.
type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestBodiesAreBounded(t *testing.T) {
	d := open(t, httpapi.Config{})
	largest := strings.Repeat("x", maxValueBytes)
	d.ask("PUT", "/v1/kv/k", largest).want(t, "the largest", 200, "")
	d.send("PUT", "/v1/kv/chunked", struct{ io.Reader }{strings.NewReader(largest)}).want(t, "the largest, chunked", 200, "")
	if a := d.ask("GET", "/v1/kv/chunked", ""); a.body != largest {
		t.Errorf("GET of the largest: %d bytes", len(a.body))
	}
	d.ask("PUT", "/v1/kv/k", largest+"x").want(t, "one more", 413, "1048577 bytes")
	d.send("PUT", "/v1/kv/k", struct{ io.Reader }{strings.NewReader(largest + "x")}).want(t, "one more, chunked", 413, "max-value-bytes")
	if a := d.ask("GET", "/v1/kv/k", ""); a.body != largest {
		t.Errorf("what was refused changed the value: %d bytes", len(a.body))
	}
	// A body without an end is given up soon. The client may find its connection closed before it sees the answer.
	before := d.taken.Load()
	r, err := http.NewRequestWithContext(t.Context(), "PUT", d.url+"/v1/kv/k", endless{})
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(r)
	if err == nil {
		_ = response.Body.Close()
		if response.StatusCode != 413 {
			t.Errorf("an endless body: got %d", response.StatusCode)
		}
	}
	if n := d.taken.Load() - before; n < maxValueBytes || n > 2*maxValueBytes {
		t.Errorf("%d bytes of an endless body were taken", n)
	}
}

// TestFormsAreRefused sends what 'curl -F file=@photo.jpg' does.
func TestFormsAreRefused(t *testing.T) {
	d := open(t, httpapi.Config{})
	const form = "--x\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\nphoto\r\n--x--\r\n"
	d.ask("PUT", "/v1/kv/photo", form, "Content-Type", "multipart/form-data; boundary=x").want(t, "a value", 400, "-T FILE")
	d.ask("POST", "/v1/kv", form, "Content-Type", "Multipart/Form-Data; boundary=x").want(t, "a transaction", 400, "--data-binary @FILE")
	d.ask("GET", "/v1/kv/photo", "").want(t, "nothing is stored", 404, "")
	d.ask("PUT", "/v1/kv/photo", form, "Content-Type", "application/octet-stream").want(t, "the same as a value", 200, "")
}

// TestStringifiedValuesAreRefused sends what JSON.stringify makes of strings and of binary data.
func TestStringifiedValuesAreRefused(t *testing.T) {
	d := open(t, httpapi.Config{})
	for _, body := range []string{`"hello"`, `{}`, `{"0":104}`, `{"0":104,"1":105}`, `{"type":"Buffer","data":[104]}`} {
		for _, kind := range []string{"application/json", "application/json; charset=utf-8", "*/*"} {
			d.ask("PUT", "/v1/kv/refused", body, "Content-Type", kind).want(t, body, 400, "application/octet-stream")
		}
		d.ask("PUT", "/v1/kv/k", body, "Content-Type", "application/octet-stream").want(t, body, 200, "")
		d.ask("GET", "/v1/kv/k", "").want(t, body, 200, body)
		d.ask("PUT", "/v1/json/document", body, "Content-Type", "application/json").want(t, body, 200, "")
	}
	d.ask("GET", "/v1/kv/refused", "").want(t, "nothing is stored", 404, "")
	for _, body := range []string{`{"name":"Alice"}`, `{"0":1,"x":2}`, `[]`, `17`, `hello`} {
		d.ask("PUT", "/v1/kv/k", body, "Content-Type", "application/json").want(t, body, 200, "")
		d.ask("GET", "/v1/kv/k", "").want(t, body, 200, body)
	}
}

// raw sends bytes as they are and returns the connection.
func (d *testAPI) raw(request string) (net.Conn, *bufio.Reader) {
	d.t.Helper()
	c, err := memnet.Dial(d.t.Context(), "tcp", strings.TrimPrefix(d.url, "http://"))
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		d.t.Fatal(err)
	}
	if _, err := io.WriteString(c, request); err != nil {
		d.t.Fatal(err)
	}
	return c, bufio.NewReader(c)
}

func status(t *testing.T, r *bufio.Reader) int {
	t.Helper()
	response, err := http.ReadResponse(r, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		t.Fatal(err)
	}
	return response.StatusCode
}

func TestContentLengthIsNotBelieved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openInMemory(t, httpapi.Config{Stall: 100 * time.Millisecond})
		const head = "PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: "
		for name, c := range map[string]struct {
			request string
			status  int
		}{
			"too large, and nothing of it sent": {head + "99999999999\r\n\r\n", 413},
			"too large, waits for a word":       {head + "99999999999\r\nExpect: 100-continue\r\n\r\n", 413},
			"declared and not sent":             {head + "1000000\r\n\r\nabc", 408},
			"broken chunks":                     {"PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", 400},
		} {
			_, answer := d.raw(c.request)
			if got := status(t, answer); got != c.status {
				t.Errorf("%s: got %d, want %d", name, got, c.status)
			}
		}
		d.ask("GET", "/v1/kv/k", "").want(t, "nothing was stored", 404, "")
	})
}

// TestDripsAreNotServed has a client that never stops sending, and never gets anywhere.
func TestDripsAreNotServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openInMemory(t, httpapi.Config{Stall: 200 * time.Millisecond})
		c, answer := d.raw("PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\n")
		var dripping sync.WaitGroup
		defer dripping.Wait()
		defer c.Close()
		dripping.Go(func() {
			for {
				if _, err := io.WriteString(c, "x"); err != nil {
					return
				}
				time.Sleep(20 * time.Millisecond)
			}
		})
		if got := status(t, answer); got != 408 {
			t.Errorf("got %d, want 408", got)
		}
	})
}

// TestSlowClientsAreServed has clients that are slower than the deadlines of the server, and not than those of the API.
func TestSlowClientsAreServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openInMemory(t, httpapi.Config{Stall: 10 * time.Second})
		c, answer := d.raw("PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: 6\r\n\r\n")
		for _, b := range "abcdef" {
			time.Sleep(serverTimeout / 4)
			if _, err := io.WriteString(c, string(b)); err != nil {
				t.Fatal(err)
			}
		}
		if got := status(t, answer); got != 200 {
			t.Fatalf("a slow PUT: got %d", got)
		}
		d.node.before = func(op *command.Operation) *command.Reply {
			time.Sleep(serverTimeout * 3 / 2)
			return nil
		}
		if _, err := io.WriteString(c, "GET /v1/kv/k HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if got := status(t, answer); got != 200 {
			t.Errorf("a GET that takes its time, on the same connection: got %d", got)
		}
	})
}

// TestMemoryIsBounded lets bodies take all memory: other large requests are refused and change nothing until some is free.
func TestMemoryIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openInMemory(t, httpapi.Config{
			Memory: account.New(account.Limits{Total: katakv.MaxValueBytes}), MemoryWait: 20 * time.Millisecond,
		})
		large := strings.Repeat("x", maxValueBytes)
		d.ask("PUT", "/v1/kv/large", large).want(t, "PUT", 200, "")
		const holders = katakv.MaxValueBytes / maxValueBytes
		arrived, release := make(chan struct{}), make(chan struct{})
		d.node.before = func(op *command.Operation) *command.Reply {
			if op.Writes() && strings.HasPrefix(string(op.Key(0)), "held") {
				arrived <- struct{}{}
				<-release
			}
			return nil
		}
		var group sync.WaitGroup
		for i := range holders {
			group.Go(func() {
				d.ask("PUT", fmt.Sprintf("/v1/kv/held%d", i), large[:maxValueBytes-1]).want(t, "a holder", 200, "")
			})
		}
		for range holders {
			select {
			case <-arrived:
			case <-time.After(time.Minute):
				t.Fatal("a holder did not arrive")
			}
		}
		d.ask("PUT", "/v1/kv/k", large).want(t, "PUT without capacity", 503, "busy with large values")
		d.ask("PUT", "/v1/kv/tiny", "x").want(t, "a small PUT", 200, "")
		d.ask("GET", "/v1/kv/large", "").want(t, "GET without capacity", 503, "busy with large values")
		d.ask("HEAD", "/v1/kv/small", "").want(t, "HEAD of nothing", 404, "")
		close(release)
		group.Wait()
		d.ask("GET", "/v1/kv/k", "").want(t, "what was refused", 404, "")
		d.ask("GET", "/v1/kv/large", "").want(t, "GET with capacity", 200, "xxx")
	})
}

// hold lets the next operation tell that it has arrived, and wait until release is closed.
func (d *testAPI) hold() (arrived, release chan struct{}) {
	arrived, release = make(chan struct{}), make(chan struct{})
	d.node.before = func(*command.Operation) *command.Reply {
		close(arrived)
		<-release
		return nil
	}
	return arrived, release
}

func TestStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := openInMemory(t, httpapi.Config{StopGrace: time.Minute})
		arrived, release := d.hold()
		var group sync.WaitGroup
		group.Go(func() { d.ask("PUT", "/v1/kv/k", "x").want(t, "PUT while it stops", 200, "") })
		<-arrived
		stopped := make(chan struct{})
		group.Go(func() { d.api.Stop(); close(stopped) })
		synctest.Wait()
		if d.ask("GET", "/v1/kv/k", "").status != 503 {
			t.Error("served after Stop")
		}
		select {
		case <-stopped:
			t.Error("Stop did not wait for what runs")
		default:
		}
		close(release)
		group.Wait()
		d.api.Stop()
	})
}

func TestStopDoesNotWaitForEver(t *testing.T) {
	d := open(t, httpapi.Config{StopGrace: time.Millisecond})
	arrived, release := d.hold()
	var group sync.WaitGroup
	group.Go(func() { d.ask("PUT", "/v1/kv/k", "x") })
	<-arrived
	d.api.Stop()
	close(release)
	group.Wait()
}

// TestSlowReaderLosesItsConnection lets a client not read a large value.
func TestSlowReaderLosesItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stall = 300 * time.Millisecond
		d, patient := openInMemory(t, httpapi.Config{Stall: stall}), openInMemory(t, httpapi.Config{})
		value := bytes.Repeat([]byte("x"), 4<<20) // more than the connection buffers
		d.node.before = func(op *command.Operation) *command.Reply {
			if string(op.Key(0)) != "large" {
				return nil
			}
			reply := command.Reply{Kind: command.ReplyArray, Array: []command.Reply{command.RevisionReply(1 << 20), command.BulkReply(value)}}
			return &reply
		}
		c, _ := d.raw("GET /v1/kv/large HTTP/1.1\r\nHost: x\r\n\r\n")
		d.ask("PUT", "/v1/kv/k", "x").want(t, "another client", 200, "")
		time.Sleep(2 * stall)
		n, err := io.Copy(io.Discard, c)
		if n >= int64(len(value)) || errors.Is(err, io.EOF) {
			t.Errorf("a client that did not read for long got all %d bytes, %v", n, err)
		}
		patient.node.before = d.node.before
		if a := patient.ask("GET", "/v1/kv/large", ""); len(a.body) != len(value) {
			t.Errorf("a client that reads got %d bytes", len(a.body))
		}
	})
}

func TestSmallNodeRefusesLargeValues(t *testing.T) {
	const fitting = 1000
	d := open(t, httpapi.Config{MaxCommandBytes: fitting})
	d.ask("PUT", "/v1/kv/k", strings.Repeat("x", fitting)).want(t, "a value that fits", 200, "")
	a := d.ask("PUT", "/v1/kv/k", strings.Repeat("x", fitting+1))
	if a.status != 413 || !strings.Contains(a.body, "this node's memory") {
		t.Errorf("got %d %s, want a refusal for lack of memory", a.status, a.body)
	}
}
