package archive_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
	"github.com/katakv/katakv/internal/testbed/require"
)

const stallTimeout = 30 * time.Second

// link carries requests to a bucket in memory, whatever host they name. Its tests run on a fake clock.
type link struct {
	bucket   *bucket
	requests []*http.Request
	// fault may replace the round trip of the request with the given number, counted from 1.
	fault func(n int, r *http.Request) (*http.Response, error)
}

func (l *link) RoundTrip(r *http.Request) (*http.Response, error) {
	l.requests = append(l.requests, r)
	if l.fault != nil {
		if response, err := l.fault(len(l.requests), r); response != nil || err != nil {
			return response, err
		}
	}
	return l.serve(r), nil
}

func (l *link) serve(r *http.Request) *http.Response {
	if r.URL.Query().Has("location") {
		return respond(r, http.StatusOK, "<LocationConstraint>ap-south-1</LocationConstraint>")
	}
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	l.bucket.ServeHTTP(w, r)
	response := w.Result()
	response.Request = r
	return response
}

func respond(r *http.Request, status int, body string) *http.Response {
	return &http.Response{
		StatusCode: status, Request: r, Header: http.Header{}, ContentLength: -1, Body: io.NopCloser(strings.NewReader(body)),
	}
}

func openLink(t *testing.T, parameters string) (archive.Store, *link) {
	t.Helper()
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "me", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": "", "AWS_DEFAULT_REGION": "",
	} {
		t.Setenv(name, value)
	}
	l := &link{bucket: &bucket{Memory: archivetest.New()}}
	l.bucket.key.Store(new("me"))
	location, err := archive.ParseLocation("s3://bucket?style=path&" + parameters)
	must(t, err)
	store, err := archive.OpenS3(location, l, stallTimeout)
	must(t, err)
	return store, l
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// stall blocks until the request is aborted.
func stall(r *http.Request) error {
	<-r.Context().Done()
	return r.Context().Err()
}

// breakOff returns the response to r, whose body ends with the error of end after some bytes.
func (l *link) breakOff(r *http.Request, end func() error) (*http.Response, error) {
	response := l.serve(r)
	response.Body = io.NopCloser(io.MultiReader(io.LimitReader(response.Body, 3),
		readerFunc(func([]byte) (int, error) { return 0, end() })))
	return response, nil
}

// TestTransfersAreRetried lets every request fail as often as it may: the lookup of the region, uploads, downloads,
// each page of a listing, deletions. One more failure ends the call with the cause.
func TestTransfersAreRetried(t *testing.T) {
	t.Setenv("AWS_REGION", "")
	for name, test := range map[string]struct {
		fail  func(l *link, r *http.Request) (*http.Response, error)
		cause string
	}{
		"truncated": {func(l *link, r *http.Request) (*http.Response, error) {
			return l.breakOff(r, func() error { return io.ErrUnexpectedEOF })
		}, "truncated after 3 bytes"},
		"stalled response": {func(l *link, r *http.Request) (*http.Response, error) {
			return l.breakOff(r, func() error { return stall(r) })
		}, "does not answer"},
		"closed": {func(*link, *http.Request) (*http.Response, error) { return nil, io.EOF }, "closed without a response"},
		"dial timeout": {func(*link, *http.Request) (*http.Response, error) {
			return nil, fmt.Errorf("dial: %w", os.ErrDeadlineExceeded)
		}, "does not answer"},
		"stalled request": {func(_ *link, r *http.Request) (*http.Response, error) { return nil, stall(r) }, "does not answer"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store, l := openLink(t, "")
				l.fault = func(n int, r *http.Request) (*http.Response, error) {
					if n%archive.S3Attempts == 0 {
						return nil, nil
					}
					return test.fail(l, r)
				}
				testStore(t, store)
				l.fault = func(_ int, r *http.Request) (*http.Response, error) { return test.fail(l, r) }
				_, getErr := store.Get(t.Context(), "b/1")
				for _, err := range []error{getErr, store.List(t.Context(), "", "", nil)} {
					if err == nil || !strings.Contains(err.Error(), test.cause) {
						t.Errorf("got %v, want %q", err, test.cause)
					}
				}
			})
		})
	}
}

func TestServerWithoutTLS(t *testing.T) {
	store, l := openLink(t, "region=auto")
	l.fault = func(int, *http.Request) (*http.Response, error) {
		return nil, tls.RecordHeaderError{RecordHeader: [5]byte([]byte("HTTP/"))}
	}
	if _, err := store.Get(t.Context(), "a"); !strings.Contains(fmt.Sprint(err), "write endpoint=http://") {
		t.Errorf("got %v, want the advice to use HTTP", err)
	}
}

// TestSlowTransfersSucceed transfers a byte at a time in both directions, each just before the stall timeout.
func TestSlowTransfersSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, l := openLink(t, "region=eu-west-1")
		slow := func(body io.Reader) io.ReadCloser {
			return io.NopCloser(iotest.OneByteReader(readerFunc(func(p []byte) (int, error) {
				time.Sleep(stallTimeout / 3)
				return body.Read(p)
			})))
		}
		l.fault = func(_ int, r *http.Request) (*http.Response, error) {
			if r.Body != nil {
				r.Body = slow(r.Body)
			}
			response := l.serve(r)
			response.Body = slow(response.Body)
			return response, nil
		}
		want := bytes.Repeat([]byte("slow"), 10)
		must(t, store.Put(t.Context(), "a", want))
		if got, err := store.Get(t.Context(), "a"); err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %q, %v", got, err)
		}
		for _, r := range l.requests {
			if cause := context.Cause(r.Context()); !errors.Is(cause, context.Canceled) {
				t.Errorf("%s ended with %v", r.Method, cause)
			}
		}
	})
}

func TestRegion(t *testing.T) {
	for _, test := range []struct{ parameters, variable, want string }{
		{"", "", "ap-south-1"}, // the bucket's
		{"endpoint=s3.amazonaws.com:443", "", "ap-south-1"},
		{"", "us-west-2", "us-west-2"},
		{"endpoint=s3.eu-west-1.amazonaws.com", "", "eu-west-1"},
		{"endpoint=s3.eu-west-1.amazonaws.com", "us-west-2", "eu-west-1"},
		{"endpoint=s3.eu-west-1.amazonaws.com&region=eu-north-1", "", "eu-north-1"},
		{"endpoint=s3-fips.us-gov-west-1.amazonaws.com", "", "us-gov-west-1"},
		{"endpoint=s3.cn-north-1.amazonaws.com.cn", "", "cn-north-1"},
		{"endpoint=bucket.vpce-1a2b.s3.eu-west-1.vpce.amazonaws.com", "", "eu-west-1"},
		{"endpoint=s3-accelerate.amazonaws.com", "us-west-2", "us-west-2"},
		{"endpoint=minio.example:9000", "", "us-east-1"},
	} {
		t.Setenv("AWS_REGION", test.variable)
		store, l := openLink(t, test.parameters)
		must(t, store.Put(t.Context(), "a", nil))
		if got := l.requests[len(l.requests)-1].Header.Get("Authorization"); !strings.Contains(got, "/"+test.want+"/s3/") {
			t.Errorf("%+v: signed as %s", test, got)
		}
	}
}

// TestAmazonHost checks the host of each kind of request, and that the signature is valid for it. Nothing is dialed.
func TestAmazonHost(t *testing.T) {
	const privateLink = "bucket.vpce-1a2b.s3.eu-west-1.vpce.amazonaws.com"
	// The client library does not know the region eu-west-9, which a lookup returns.
	for _, test := range []struct{ location, host, region string }{
		{"bkt?endpoint=s3.eu-west-1.amazonaws.com", "bkt.s3.eu-west-1.amazonaws.com", "eu-west-1"},
		{"bkt?endpoint=s3.eu-west-1.amazonaws.com:443", "bkt.s3.eu-west-1.amazonaws.com", "eu-west-1"},
		{"bkt?endpoint=s3.eu-west-1.amazonaws.com:8443", "bkt.s3.eu-west-1.amazonaws.com:8443", "eu-west-1"},
		{"bkt?endpoint=s3.dualstack.eu-west-1.amazonaws.com", "bkt.s3.dualstack.eu-west-1.amazonaws.com", "eu-west-1"},
		{"bkt?endpoint=s3-eu-west-1.amazonaws.com", "bkt.s3-eu-west-1.amazonaws.com", "eu-west-1"},
		{"bkt?endpoint=s3-fips.us-east-2.amazonaws.com", "bkt.s3-fips.us-east-2.amazonaws.com", "us-east-2"},
		{"bkt?endpoint=s3-accelerate.amazonaws.com&region=us-west-2", "bkt.s3-accelerate.amazonaws.com", "us-west-2"},
		{"bkt?endpoint=" + privateLink, "bkt." + privateLink, "eu-west-1"},
		{"bkt?endpoint=s3.eu-west-9.amazonaws.com&style=path", "s3.eu-west-9.amazonaws.com", "eu-west-9"},
		{"bkt?endpoint=http://s3.eu-west-9.amazonaws.com", "bkt.s3.eu-west-9.amazonaws.com", "eu-west-9"},
		{"a.b?endpoint=s3.eu-west-9.amazonaws.com", "s3.eu-west-9.amazonaws.com", "eu-west-9"},
		{"bkt?endpoint=s3.eusc-de-east-1.amazonaws.eu", "s3.eusc-de-east-1.amazonaws.eu", "eusc-de-east-1"},
		{"bkt?endpoint=s3.eu-west-1.amazonaws.com&region=eu-north-1", "bkt.s3.eu-north-1.amazonaws.com", "eu-north-1"},
		{"bkt?endpoint=s3.amazonaws.com&region=us-east-1", "bkt.s3.amazonaws.com", "us-east-1"},
		{"bkt?endpoint=s3.amazonaws.com&region=eu-west-1", "bkt.s3.eu-west-1.amazonaws.com", "eu-west-1"},
		{"bkt?endpoint=s3.amazonaws.com", "bkt.s3.eu-west-9.amazonaws.com", "eu-west-9"},
		{"bkt", "bkt.s3.eu-west-9.amazonaws.com", "eu-west-9"},
		{"s3.b?region=eu-west-9", "s3.eu-west-9.amazonaws.com", "eu-west-9"},
		{"bkt?region=us-east-1", "bkt.s3.dualstack.us-east-1.amazonaws.com", "us-east-1"},
		{"bkt?region=eu-west-1", "bkt.s3.dualstack.eu-west-1.amazonaws.com", "eu-west-1"},
		{"bkt?region=us-iso-east-1", "bkt.s3.us-iso-east-1.c2s.ic.gov", "us-iso-east-1"},
		{"bkt?region=cn-south-9", "bkt.s3.cn-south-9.amazonaws.com.cn", "cn-south-9"},
		{"bkt?region=eusc-de-east-1", "bkt.s3.eusc-de-east-1.amazonaws.eu", "eusc-de-east-1"},
		{"bkt?endpoint=minio.example:9000&region=eu-west-9", "minio.example:9000", "eu-west-9"},
	} {
		synctest.Test(t, func(t *testing.T) { // a signature depends on the time
			for _, r := range requestsTo(t, "s3://"+test.location) {
				if r.URL.Host != test.host || r.Host != test.host {
					t.Errorf("%s: %s goes to %s with Host %s, want %s", test.location, r.Method, r.URL.Host, r.Host, test.host)
				}
				want := signer.SignV4(*r.Clone(t.Context()), "me", "secret", "token", test.region).Header.Get("Authorization")
				got := r.Header.Get("Authorization")
				signsChunks := strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING")
				if got != want || signsChunks {
					t.Errorf("%s: %s is signed as %s, in chunks: %t, want %s", test.location, r.Method, got, signsChunks, want)
				}
			}
		})
	}
}

// requestsTo returns the requests of each operation on a store, without the lookup of its region.
func requestsTo(t *testing.T, text string) (requests []*http.Request) {
	t.Helper()
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "me", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": "token",
		"AWS_REGION": "", "AWS_DEFAULT_REGION": "",
	} {
		t.Setenv(name, value)
	}
	location, err := archive.ParseLocation(text)
	must(t, err)
	store, err := archive.OpenS3(location, &link{fault: func(_ int, r *http.Request) (*http.Response, error) {
		if r.URL.Query().Has("location") {
			return respond(r, http.StatusOK, "<LocationConstraint>eu-west-9</LocationConstraint>"), nil
		}
		requests = append(requests, r)
		response := respond(r, http.StatusOK, "<ListBucketResult></ListBucketResult>")
		response.Header.Set("ETag", `"0"`)
		response.Header.Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		if r.Method == http.MethodDelete {
			response.StatusCode = http.StatusNoContent
		}
		return response, nil
	}}, stallTimeout)
	must(t, err)
	_, err = store.Get(t.Context(), "a")
	must(t, errors.Join(err, store.Put(t.Context(), "a", []byte("data")), store.Delete(t.Context(), "a"),
		store.List(t.Context(), "", "", func(string, int64) bool { return true })))
	if len(requests) != 4 {
		t.Fatalf("%s: got %d requests, want 4", text, len(requests))
	}
	return requests
}

// TestDeleteOfMissingObject has a server that answers with 404, as Google Cloud Storage does.
func TestDeleteOfMissingObject(t *testing.T) {
	store, l := openLink(t, "region=auto")
	for code, succeeds := range map[string]bool{"NoSuchKey": true, "NoSuchBucket": false} {
		l.fault = func(_ int, r *http.Request) (*http.Response, error) {
			return respond(r, http.StatusNotFound, "<Error><Code>"+code+"</Code></Error>"), nil
		}
		if err := store.Delete(t.Context(), "a"); (err == nil) != succeeds {
			t.Errorf("%s: got %v", code, err)
		}
	}
}

func TestCredentialProcess(t *testing.T) {
	require.Integration(t)
	dir := t.TempDir()
	const prints = `echo "{\"Version\": 1, \"AccessKeyId\": \"${1:-me}\", \"SecretAccessKey\": \"secret\"}"`
	for name, script := range map[string]string{
		"keys": prints, "my keys": prints, "fails": "echo please log in >&2; exit 3", "chats": "echo secret",
	} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	}
	file := filepath.Join(dir, "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_PROFILE", "node")
	for _, test := range []struct{ command, problem string }{
		{"DIR/keys", ""},
		{"DIR/keys me # a comment", ""},
		{"DIR/keys other", "InvalidAccessKeyId"},
		{`"DIR/my keys"`, ""},
		{`"DIR/my keys" 'me'`, ""},
		{"DIR/fails\naws_access_key_id = me\naws_secret_access_key = secret", ""},
		{"DIR/fails", "please log in"},
		{"DIR/chats", "no JSON object"},
		{`"DIR/keys`, "closing quote"},
	} {
		store, _ := openLink(t, "region=auto")
		t.Setenv("AWS_ACCESS_KEY_ID", "")
		must(t, os.WriteFile(file, []byte("[node]\ncredential_process = "+strings.ReplaceAll(test.command, "DIR", dir)+"\n"), 0o600))
		err := store.Put(t.Context(), "a", nil)
		if text := fmt.Sprint(err); (err == nil) != (test.problem == "") || !strings.Contains(text, test.problem) || strings.Contains(text, "secret") {
			t.Errorf("%s: got %v, want the problem %q", test.command, err, test.problem)
		}
	}
}
