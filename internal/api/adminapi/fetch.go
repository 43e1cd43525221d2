package adminapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// maxAnswerBytes bounds the size of answers. The largest possible cluster needs less.
const maxAnswerBytes = 64 << 20

// ErrNoAnswer is for the client of [FetchBy]: a node has not answered over its peer port.
var ErrNoAnswer = errors.New("it does not answer")

// fetchClient keeps no connections open, because requests are rare.
var fetchClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// Fetch gets path from the HTTP port of a node ("host:port") and decodes the JSON answer. An error answer becomes an
// error with the node's message.
func Fetch(ctx context.Context, address, path string, into any) error {
	return call(ctx, http.MethodGet, address+path, http.NoBody, into)
}

// FetchCluster returns the state of the cluster as the node at address knows it.
func FetchCluster(ctx context.Context, address string, timeout time.Duration) (*ClusterView, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	view := &ClusterView{}
	return view, Fetch(ctx, address, "/v1/cluster", view)
}

// Change asks a node to change the cluster, or with apply unset, only to plan the change. After an error nothing was
// changed, unless the message says that it may have been.
func Change(ctx context.Context, address string, change placement.Change, apply bool) (*Plan, error) {
	path := "/v1/cluster/plan"
	if apply {
		path = "/v1/cluster/apply"
	}
	plan := &Plan{}
	body := bytes.NewReader(placement.EncodeChange(change))
	if err := call(ctx, http.MethodPost, address+path, body, plan); err != nil {
		return nil, err
	}
	return plan, nil
}

// Post is [Fetch] with a request, which is sent as JSON.
func Post(ctx context.Context, address, path string, request, into any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return fmt.Errorf("encode the request: %w", err)
	}
	return call(ctx, http.MethodPost, address+path, bytes.NewReader(body), into)
}

// BeginAudit asks a node to compare the replicas of a shard. /v1/audit returns the result.
func BeginAudit(ctx context.Context, address string, shard katakv.ShardID) (*Audit, error) {
	path, audit := fmt.Sprintf("/v1/cluster/audit?shard=%d", uint64(shard)), &Audit{}
	if err := call(ctx, http.MethodPost, address+path, http.NoBody, audit); err != nil {
		return nil, err
	}
	return audit, nil
}

// FetchBy is Fetch over the connections of a given client. Its error does not name the address.
func FetchBy(ctx context.Context, client *http.Client, address, path string, into any) error {
	return exchange(ctx, client, http.MethodGet, address+path, http.NoBody, into)
}

// call is exchange over a new connection. Its error names the URL.
func call(ctx context.Context, method, url string, body io.Reader, into any) error {
	if err := exchange(ctx, fetchClient, method, url, body, into); err != nil {
		if port := redisPortOf(ctx, url); port != "" {
			return fmt.Errorf("ask node at %s: %w", port, err)
		}
		return fmt.Errorf("ask node at http://%s: %w", url, err)
	}
	return nil
}

// exchange sends a request and decodes the JSON answer.
func exchange(ctx context.Context, client *http.Client, method, url string, body io.Reader, into any) error {
	response, err := request(ctx, client, method, url, body)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	if err != nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fmt.Errorf("decode the answer: %w", err)
	}
	return nil
}

// refusedError is an error answer of a node.
type refusedError struct {
	status  int
	message string
	detail  Detail
}

// Error returns the node's message.
func (e *refusedError) Error() string { return e.message }

// Refused reports whether a node refused a request of [Fetch], [Change] or [BeginAudit] because of the user.
// wantsPassword says that the request was not authenticated (401), as opposed to not permitted (403).
func Refused(err error) (refused, wantsPassword bool) {
	e, ok := errors.AsType[*refusedError](err)
	wantsPassword = ok && e.status == http.StatusUnauthorized
	return wantsPassword || ok && e.status == http.StatusForbidden, wantsPassword
}

// deferredBody is a request body that is sent only after the node has answered "100 Continue". Otherwise the body could
// wait in the socket of a paused node, and be applied long after the client has given up.
type deferredBody struct{ *bytes.Reader }

// request sends an HTTP request to a node, with the TLS settings and credentials in ctx. url has no scheme. The caller
// must close the response body. A status other than 200 becomes a *refusedError.
func request(ctx context.Context, client *http.Client, method, url string, body io.Reader) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+url, body)
	if err != nil {
		return nil, err
	}
	if deferred, ok := body.(deferredBody); ok {
		request.ContentLength = deferred.Size()
		request.Header.Set("Expect", "100-continue")
	}
	response, err := applyClientOptions(request, client).Do(request)
	if err != nil {
		var wrapped interface{ Unwrap() error } // the caller adds the address
		if errors.As(err, &wrapped) {
			err = wrapped.Unwrap()
		}
		// After a timeout, a cancellation, or through another port, the hint about a wrong port would mislead.
		if ctx.Err() != nil || redisPortOf(ctx, url) != "" || errors.Is(err, ErrNoAnswer) {
			return nil, err
		}
		return nil, fmt.Errorf(
			"%w: is this the HTTP port of a running node, such as 127.0.0.1:7401 of 'katakv up'? "+
				"For 'katakv redis-server', pass its Redis port or Unix socket as --addr", err)
	}
	if response.StatusCode == http.StatusOK {
		return response, nil
	}
	defer response.Body.Close()
	return nil, ResponseError(response)
}

// ResponseError converts a response whose status is not 200 into an error with the node's message. A body without such
// a message suggests that the server is not a KataKV node, and the error says so.
func ResponseError(response *http.Response) error {
	data, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	if err != nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	var problem struct { // an httpapi.Problem
		Message string `json:"message"`
		Reason  string `json:"reason"` // of /readyz
		Detail  Detail `json:"detail"`
	}
	if json.Unmarshal(data, &problem) == nil && problem.Message+problem.Reason != "" {
		return &refusedError{response.StatusCode, problem.Message + problem.Reason, problem.Detail}
	}
	return &refusedError{
		status:  response.StatusCode,
		message: fmt.Sprintf("it answered %s: is this the HTTP port of a KataKV node?", response.Status),
	}
}
