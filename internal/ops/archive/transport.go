package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// completeTransport returns a response only once its whole body has arrived, and aborts a request that stalls in either
// direction. The S3 client retries failed round trips but not failed reads of a body, so this makes it retry every
// truncated or stalled download, page of a listing, and upload.
type completeTransport struct {
	next         http.RoundTripper
	stallTimeout time.Duration
}

var (
	errStalled = errors.New("timeout: no byte was transferred")
	errHungUp  = errors.New("the connection was closed without a response")
)

// RoundTrip implements [http.RoundTripper] for the S3 client. It buffers the whole response, and cancels the request if
// no byte moves in either direction for stallTimeout. The client retries failed round trips but not failed reads of a
// body, so this makes it retry truncated and stalled transfers too.
func (t *completeTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(request.Context())
	defer cancel(nil)
	stalled := fmt.Errorf("%w for %v", errStalled, t.stallTimeout)
	timer := clock.NewTimer(t.stallTimeout)
	defer timer.Stop()
	go func() {
		select {
		case <-timer.C:
			cancel(stalled)
		case <-ctx.Done():
		}
	}()
	progress := func() { timer.Reset(t.stallTimeout) }

	request = request.Clone(ctx)
	if request.Body != nil && request.Body != http.NoBody {
		request.Body = &watchedBody{request.Body, progress}
	}
	response, err := t.next.RoundTrip(request)
	if err == nil {
		progress()
		err = bufferBody(response, progress)
	}
	switch {
	case err == nil:
		return response, nil
	case errors.Is(context.Cause(ctx), stalled):
		return nil, stalled
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, errHungUp // the S3 client would replace an EOF with an error that has no type
	}
	return nil, err
}

// bufferBody reads the whole body of an S3 response into memory, up to maxObjectBytes, so that a truncated download
// fails the round trip and is retried. It sets the actual length, on which [s3.Get] relies. progress is called whenever
// bytes arrive.
func bufferBody(response *http.Response, progress func()) error {
	defer response.Body.Close()
	if response.ContentLength > maxObjectBytes {
		return errResponseTooLarge
	}
	body := bytes.NewBuffer(make([]byte, 0, max(response.ContentLength, 0)+bytes.MinRead))
	n, err := body.ReadFrom(io.LimitReader(&watchedBody{response.Body, progress}, maxObjectBytes+1))
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("the response of %s was truncated after %d bytes", response.Request.URL.Host, n)
	case err != nil:
		return err
	case n > maxObjectBytes:
		return errResponseTooLarge
	}
	response.Body, response.ContentLength = io.NopCloser(body), n
	response.Header.Set("Content-Length", strconv.FormatInt(n, 10))
	return nil
}

var errResponseTooLarge = fmt.Errorf("the response has more than %d bytes, too many for an archive object",
	maxObjectBytes)

// watchedBody reports each read that transfers bytes.
type watchedBody struct {
	io.ReadCloser
	progress func()
}

// Read implements [io.Reader].
func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.progress()
	}
	return n, err
}
