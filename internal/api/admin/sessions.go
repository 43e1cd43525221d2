package admin

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/clock"
)

// A login session belongs to the node at which the browser has signed in, its owner. The cookie has a signed token,
// from which any node learns the user. But a signature cannot be withdrawn, so the session must also be in its owner's
// memory. Other nodes, which a load balancer may choose, ask the owner for each request. A session therefore ends on
// all nodes when the owner forgets it: by a sign-out, or by a restart.

const (
	// sessionLife is how long a browser stays signed in: a day's work.
	sessionLife = 12 * time.Hour
	// maxSessionsPerUser bounds memory. Beyond it, the user's oldest session on the node ends. With a common limit, one
	// user could sign all others out.
	maxSessionsPerUser = 256
	// ownerTimeout is how long a node waits for the owner of a session.
	ownerTimeout = 2 * time.Second
	// sessionCheckInterval is how soon a stream or another long request ends after its session.
	sessionCheckInterval = time.Second
)

// session is a login cookie with a valid signature. It may have ended.
type session struct {
	// cookie is ID:TOKEN, and id is OWNER.RANDOM.
	cookie, id string
	owner      katakv.NodeID
	user       *access.User
}

// beginSession returns the cookie of a new session. It is empty in a cluster without users, which has no signing key.
func (a *authorizer) beginSession(user *access.User) string {
	now := clock.Wall()
	id := fmt.Sprintf("%d.%s", uint64(a.backend.Topology().Self), rand.Text())
	token := a.users().SessionToken(user, now.Add(sessionLife), id)
	if token == "" {
		return ""
	}
	a.sessions.add(user.Name(), id, now)
	return id + ":" + token
}

// sessionOf returns the session that the cookie of a request names, or nil if it has no valid cookie.
func (a *authorizer) sessionOf(r *http.Request) *session {
	cookie, err := r.Cookie(loginCookie(r))
	if err != nil {
		return nil
	}
	id, token, _ := strings.Cut(cookie.Value, ":")
	number, _, _ := strings.Cut(id, ".")
	owner, err := strconv.ParseUint(number, 10, 64)
	user := a.users().FromSessionToken(token, clock.Wall(), id)
	if err != nil || user == nil {
		return nil
	}
	return &session{cookie: cookie.Value, id: id, owner: katakv.NodeID(owner), user: user}
}

// isLive reports whether the owner still has a session. An owner that does not answer counts as having lost it.
func (a *authorizer) isLive(ctx context.Context, s *session) bool {
	if s.owner == a.backend.Topology().Self {
		return a.sessions.has(s.user.Name(), s.id)
	}
	var view loginView
	err := a.askOwner(ctx, s, http.MethodGet, &view)
	return err == nil && view.SignedIn
}

// endSession ends the session of a request, if it has one. After an error the session may continue.
func (a *authorizer) endSession(r *http.Request) error {
	s := a.sessionOf(r)
	switch {
	case s == nil:
	case s.owner == a.backend.Topology().Self:
		a.sessions.remove(s.user.Name(), s.id)
	case a.askOwner(r.Context(), s, http.MethodDelete, nil) != nil:
		return katakv.Errorf(katakv.CodeTryAgain,
			"node %d has this session and does not answer: sign out again, or change the user's password", s.owner)
	}
	return nil
}

// askOwner sends a request for loginPath with a session's cookie to its owner. It decodes the answer into view, unless
// that is nil.
func (a *authorizer) askOwner(ctx context.Context, s *session, method string, view *loginView) error {
	if a.relay == nil {
		return adminapi.ErrNoAnswer
	}
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+s.owner.String()+loginPath, http.NoBody)
	if err != nil {
		return err
	}
	request.AddCookie(&http.Cookie{Name: loginCookie(request), Value: s.cookie})
	response, err := relayTransport{a.relay, s.owner}.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("the owner of the session has answered %s", response.Status)
	}
	if view == nil {
		return nil
	}
	return json.NewDecoder(response.Body).Decode(view)
}

// whileLive returns a context for a request that is canceled when the request's session ends. Call cancel after the
// request.
func (a *authorizer) whileLive(parent context.Context, s *session) (_ context.Context, cancel func()) {
	ctx, cancel := context.WithCancel(parent)
	go func() {
		defer cancel()
		for clock.Sleep(ctx, sessionCheckInterval) == nil {
			if !a.isLive(ctx, s) {
				return
			}
		}
	}()
	return ctx, cancel
}

// sessionTable has the live sessions that this node owns. The zero value is empty. Any goroutine may use it.
type sessionTable struct {
	mu sync.Mutex
	// byUser has the sessions of each user, oldest first. No list is empty.
	byUser map[string][]ownedSession
}

type ownedSession struct {
	id    string
	began time.Time
}

// add records a new session. It also forgets the users whose sessions have all expired, such as deleted ones.
func (t *sessionTable) add(user, id string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byUser == nil {
		t.byUser = map[string][]ownedSession{}
	}
	maps.DeleteFunc(t.byUser, func(_ string, owned []ownedSession) bool {
		return now.Sub(owned[len(owned)-1].began) > sessionLife
	})
	owned := t.byUser[user]
	if len(owned) == maxSessionsPerUser {
		owned = slices.Delete(owned, 0, 1)
	}
	t.byUser[user] = append(owned, ownedSession{id, now})
}

func (t *sessionTable) has(user, id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.byUser[user], func(s ownedSession) bool { return s.id == id })
}

func (t *sessionTable) remove(user, id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	left := slices.DeleteFunc(t.byUser[user], func(s ownedSession) bool { return s.id == id })
	if len(left) == 0 {
		delete(t.byUser, user)
		return
	}
	t.byUser[user] = left
}
