package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/client/lock"
	"github.com/katakv/katakv/katakvtest"
)

// pollInterval is the time between reports, and between checks of a condition.
const pollInterval = 10 * time.Millisecond

// newService returns an instance on a node of its own, with the profiles of alice and bob of the tenant acme.
func newService(t *testing.T) *service {
	t.Helper()
	s := &service{store: katakvtest.Start(t).Client.Commands}
	configured := make(chan struct{})
	background(t, func(ctx context.Context) error { return s.followConfig(ctx, configured) })
	<-configured
	s.want(t, "PUT /tenants/acme/profiles/alice", `{"name":"Alice"}`, `200 {"name":"Alice"}`)
	s.want(t, "PUT /tenants/acme/profiles/bob", `{"name":"Bob"}`, `200 {"name":"Bob"}`)
	return s
}

// background runs work until stop is called or the test ends.
func background(t *testing.T, work func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		err := work(ctx)
		if ctx.Err() == nil {
			t.Errorf("background work has ended: %v", err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// send returns the status and body of the response to a request such as "GET /report".
func (s *service) send(request, body string) string {
	method, target, _ := strings.Cut(request, " ")
	response := httptest.NewRecorder()
	s.handler().ServeHTTP(response, httptest.NewRequest(method, target, strings.NewReader(body)))
	return fmt.Sprint(response.Code, " ", strings.TrimSpace(response.Body.String()))
}

func (s *service) want(t *testing.T, request, body, want string) {
	t.Helper()
	got := s.send(request, body)
	if got != want {
		t.Errorf("%s %s: got %s, want %s", request, body, got, want)
	}
}

// await repeats a request until it gets a response.
func (s *service) await(t *testing.T, request, body, want string) {
	t.Helper()
	giveUp := time.After(time.Minute)
	for got := s.send(request, body); got != want; got = s.send(request, body) {
		select {
		case <-time.After(pollInterval):
		case <-giveUp:
			t.Fatalf("%s %s: got %s, want %s", request, body, got, want)
		}
	}
}

func payment(amount int) string {
	return fmt.Sprintf(`{"from":"alice","to":"bob","amount":%d}`, amount)
}

func TestProfiles(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.want(t, "PUT /tenants/acme/transfers/1", payment(30), "200 "+payment(30))
	s.want(t, "PUT /tenants/acme/profiles/alice", `{"name":"Alice B."}`, `200 {"name":"Alice B."}`)
	s.want(t, "GET /tenants/acme/profiles/alice", "", `200 {"name":"Alice B.","balance":70}`)
	s.want(t, "GET /tenants/other/profiles/alice", "", "404 alice has no profile")
	s.want(t, "GET /tenants/a%7D/profiles/alice", "", "400 the tenant must match "+validName.String())
}

func TestListingsArePaged(t *testing.T) {
	t.Parallel()
	s := newService(t)
	var users []string
	for i := range pageSize + 1 {
		users = append(users, fmt.Sprintf("user-%03d", i))
		s.want(t, "PUT /tenants/large/profiles/"+users[i], `{"name":"U"}`, `200 {"name":"U"}`)
	}
	for query, page := range map[string][]string{"": users[:pageSize], "?after=" + users[pageSize-1]: users[pageSize:]} {
		want, err := json.Marshal(page)
		if err != nil {
			t.Fatal(err)
		}
		s.want(t, "GET /tenants/large/profiles"+query, "", "200 "+string(want))
	}
	s.want(t, "GET /tenants", "", `200 ["acme","large"]`)
	s.want(t, "GET /tenants?after=large", "", "200 []")
}

func TestTransferHappensOnce(t *testing.T) {
	t.Parallel()
	s := newService(t)
	for range 2 {
		s.want(t, "PUT /tenants/acme/transfers/1", payment(70), "200 "+payment(70))
	}
	s.want(t, "PUT /tenants/acme/transfers/1", payment(5), "409 the id belongs to another transfer: 70 from alice to bob")
	s.want(t, "PUT /tenants/acme/transfers/2", payment(70), "422 alice has insufficient funds")
	s.want(t, "PUT /tenants/acme/transfers/2", payment(-5), "400 a transfer needs from, to and a positive amount")
	s.want(t, "PUT /tenants/acme/transfers/2", `{"from":"alice","to":"carol","amount":5}`, "422 carol has no profile")
	s.want(t, "GET /tenants/acme/profiles/alice", "", `200 {"name":"Alice","balance":30}`)
	s.want(t, "GET /tenants/acme/profiles/bob", "", `200 {"name":"Bob","balance":170}`)
}

func TestConcurrentTransfersDoNotOverdraw(t *testing.T) {
	t.Parallel()
	s := newService(t)
	var transfers sync.WaitGroup
	var accepted atomic.Int64
	for id := range 10 {
		transfers.Go(func() {
			response := s.send(fmt.Sprint("PUT /tenants/acme/transfers/", id), payment(30))
			if strings.HasPrefix(response, "200 ") {
				accepted.Add(1)
			}
		})
	}
	transfers.Wait()
	if accepted.Load() != 3 {
		t.Errorf("got %d transfers, want 3", accepted.Load())
	}
	s.want(t, "GET /tenants/acme/profiles/alice", "", `200 {"name":"Alice","balance":10}`)
}

func TestLimitFollowsTheConfiguration(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.want(t, "PUT /tenants/acme/transfers/1", payment(30), "200 "+payment(30))
	err := s.store.Set(t.Context(), maxTransferKey, []byte("20"))
	if err != nil {
		t.Fatal(err)
	}
	s.await(t, "PUT /tenants/acme/transfers/2", payment(500), "422 the amount is over the limit of 20")
	s.want(t, "PUT /tenants/acme/transfers/1", payment(30), "200 "+payment(30)) // a retry keeps its result

	_, err = s.store.Delete(t.Context(), maxTransferKey)
	if err != nil {
		t.Fatal(err)
	}
	s.await(t, "PUT /tenants/acme/transfers/2", payment(500), "422 alice has insufficient funds")
}

func TestSecondInstanceTakesOver(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.want(t, "GET /report", "", "404 there is no report yet")
	stopFirst := background(t, func(ctx context.Context) error { return s.campaign(ctx, "first", pollInterval) })
	s.await(t, "GET /report", "", `200 {"leader":"first","profiles":{"acme":2}}`)

	background(t, func(ctx context.Context) error { return s.campaign(ctx, "second", pollInterval) })
	s.want(t, "PUT /tenants/acme/profiles/carol", `{"name":"Carol"}`, `200 {"name":"Carol"}`)
	s.await(t, "GET /report", "", `200 {"leader":"first","profiles":{"acme":3}}`)

	stopFirst()
	s.await(t, "GET /report", "", `200 {"leader":"second","profiles":{"acme":3}}`)
}

func TestDeposedLeaderIsFenced(t *testing.T) {
	t.Parallel()
	s := newService(t)
	leadership, err := lock.Acquire(t.Context(), s.store, leaderKey, lock.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = leadership.Release(t.Context()) }()
	_, err = s.store.Delete(t.Context(), leaderKey) // as if it had expired during a pause
	if err != nil {
		t.Fatal(err)
	}
	err = s.writeReport(t.Context(), leadership, "deposed")
	if !errors.Is(err, client.ErrConditionFailed) {
		t.Errorf("got %v, want %v", err, client.ErrConditionFailed)
	}
	s.want(t, "GET /report", "", "404 there is no report yet")
}
