package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/console"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/standby"
)

// peerTokenLife is the lifetime of the token with which this node sends requests to other nodes on a user's behalf.
const peerTokenLife = time.Minute

// publicPaths need no user. They serve only what is in every copy of the program, or a single word of status.
var publicPaths = func() map[string]bool {
	paths := map[string]bool{
		"/": true, "/healthz": true, "/readyz": true, "/openapi.json": true, loginPath: true, consolePath: true,
	}
	for _, file := range console.Files() {
		paths[consolePath+file.Name] = true
	}
	return paths
}()

// commandForPath has, for each path, the Redis command whose permission it needs. Its command reveals or changes about
// as much. Other paths need defaultCommand. Requests for keys are checked by httpapi.
var commandForPath = map[string]string{
	"/metrics":      "info",
	"/v1/node":      "info",
	"/v1/cluster":   "info",
	"/v1/replicas":  "info",
	"/v1/load":      "info",
	"/v1/watch":     "info",
	"/v1/events":    "info",
	historyPath:     "info",
	"/v1/locate":    "get",
	"/v1/checksums": "debug",
	"/v1/audit":     "debug",
	"/v1/databases": "dbsize",
	"/v1/backup":    "save",
	restorePath:     "restore",

	backupExtrasPath:  "save",
	restoreExtrasPath: "restore",
	takeSnapshotPath:  "save",
	sendSnapshotPath:  "save",

	standby.ChangesPath: "save",
	standby.CopyPath:    "save",
	standby.RolePath:    "info",
}

// allKeysPaths read or write all keys. The user must be allowed to run the command on every key.
var allKeysPaths = map[string]bool{
	"/v1/backup": true, restorePath: true, backupExtrasPath: true, restoreExtrasPath: true,
	takeSnapshotPath: true, sendSnapshotPath: true, standby.ChangesPath: true, standby.CopyPath: true,
}

// readerPaths reveal only keys, so they are also open to users who can read every key through the Redis ports.
var readerPaths = map[string]bool{
	takeSnapshotPath: true, sendSnapshotPath: true, standby.ChangesPath: true, standby.CopyPath: true,
}

// defaultCommand needs the permission to change the cluster.
const defaultCommand = "config|set"

// authorizer finds the user of each request, and refuses requests for which the user has no permission.
type authorizer struct {
	backend Backend
	auth    *auth.Authenticator
	// protected is Config.Protected.
	protected bool
	// listenAddress is that of Config.Listener.
	listenAddress string
	relay         *Server // nil without Config.Peers
	sessions      sessionTable
}

func (a *authorizer) users() *auth.Users { return a.auth.Users(a.backend.Topology().Map) }

// wrap returns middleware that authenticates each HTTP request and checks the user's permission for its path, before it
// calls next. Public paths need no user. Requests of the key-value API are only authenticated here, because httpapi
// checks their commands and keys. next gets the user from [auth.UserOf].
func (a *authorizer) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		keys := httpapi.Owns(r)
		if !keys && publicPaths[r.URL.Path] {
			next.ServeHTTP(w, r)
			return
		}
		user, session, err := a.authenticate(r)
		switch {
		case err != nil:
			writeAuthError(w, r, err)
		case !keys && !mayUsePath(user, r.URL.Path):
			writeCode(w, katakv.CodeNoPermission, refusalOf(user, r.URL.Path))
		default:
			ctx := auth.WithUser(r.Context(), user)
			if session != nil {
				var cancel func()
				ctx, cancel = a.whileLive(ctx, session)
				defer cancel()
			}
			next.ServeHTTP(w, r.WithContext(ctx))
		}
	})
}

func refusalOf(user *access.User, path string) string {
	text := "User " + user.Name() + " may not do this: it needs the permission for '" + requiredCommand(path) + "'"
	if allKeysPaths[path] {
		text += " on all keys"
	}
	return text
}

func requiredCommand(path string) string {
	if strings.HasPrefix(path, profilesPath) {
		return "debug"
	}
	return cmp.Or(commandForPath[path], defaultCommand)
}

// mayUsePath reports whether a user may use a path of the admin API. Each path needs the ACL permission for a
// comparable Redis command, on all keys if the path reads or writes all data. Snapshots and replication are also open
// to users who can read every key anyway.
func mayUsePath(user *access.User, path string) bool {
	if readerPaths[path] && mayReadEverything(user) {
		return true
	}
	if allKeysPaths[path] {
		return user.MayRunOnAll(requiredCommand(path))
	}
	return user.MayRun(requiredCommand(path))
}

var errNoUser = errors.New("authentication required: send a user and a password, " +
	"or a password of 32 characters or more as a bearer token")

// authenticate returns the user of an HTTP request, and its login session if the user comes from that. An Authorization
// header decides alone. Without the header, a live session applies, and otherwise the default user if that one needs no
// password.
func (a *authorizer) authenticate(r *http.Request) (*access.User, *session, error) {
	if r.Header.Get("Authorization") != "" {
		user, err := a.authenticateHeader(r)
		return user, nil, err
	}
	if s := a.sessionOf(r); s != nil && a.isLive(r.Context(), s) {
		return s.user, s, nil
	}
	if user := a.users().Default(); user.NeedsNoPassword() {
		return user, nil, a.checkWithoutPassword(r, user)
	}
	return nil, nil, errNoUser
}

// authenticateHeader returns the user of an Authorization header. That has Basic credentials, or as a bearer token
// either a signed token or a long password.
func (a *authorizer) authenticateHeader(r *http.Request) (*access.User, error) {
	users := a.users()
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case strings.EqualFold(scheme, "bearer") && auth.IsToken(token):
		if user := users.FromToken(token, clock.Wall()); user != nil {
			return user, nil
		}
		return nil, errNoUser
	case strings.EqualFold(scheme, "bearer"):
		return a.auth.SignInByBearer(r.Context(), users, r.RemoteAddr, []byte(strings.TrimSpace(token)))
	}
	name, password, ok := r.BasicAuth()
	if !ok {
		return nil, errNoUser
	}
	return a.signIn(r, name, password)
}

// checkWithoutPassword returns an error unless a request may act as a user who needs no password.
func (a *authorizer) checkWithoutPassword(r *http.Request, user *access.User) error {
	if a.mayBeRebound(r) {
		return errForeignHost
	}
	return a.checkRemote(r, user)
}

// checkRemote enforces protected mode: it returns an error if a client on another machine would act as a user who has
// full access and needs no password. A node that is in no cluster yet reports that instead, because it has no users
// whose password could be set.
func (a *authorizer) checkRemote(r *http.Request, user *access.User) error {
	admitted := !a.protected || entranceOf(r).admitted || !auth.IsRemote(r.RemoteAddr, a.listenAddress)
	if admitted || !a.auth.DeniesRemote(user, r.RemoteAddr) {
		return nil
	}
	if a.backend.Topology().Map == nil {
		return router.ErrNoCluster
	}
	return auth.ErrRemoteDenied
}

// signIn authenticates a user by name and password, and applies protected mode. An empty name means the default user.
func (a *authorizer) signIn(r *http.Request, name, password string) (*access.User, error) {
	users := a.users()
	if name == "" {
		name = users.Default().Name()
	}
	user, err := a.auth.SignIn(r.Context(), users, r.RemoteAddr, name, []byte(password))
	if err != nil {
		return nil, err
	}
	if user.NeedsNoPassword() { // any password has matched, so it proves nothing
		return user, a.checkWithoutPassword(r, user)
	}
	return user, nil
}

// writeAuthError responds to a request whose authentication has failed.
func writeAuthError(w http.ResponseWriter, r *http.Request, err error) {
	if errors.Is(err, errForeignHost) {
		writeError(w, http.StatusForbidden, codeForeign, err.Error())
		return
	}
	if errors.Is(err, auth.ErrBusy) { // too many wrong passwords from this address
		w.Header().Set("Retry-After", "5")
		writeError(w, http.StatusTooManyRequests, katakv.CodeTryAgain.String(), err.Error())
		return
	}
	if coded, ok := errors.AsType[*katakv.Error](err); ok { // a password would not help
		writeFailure(w, r, coded)
		return
	}
	if !sentByScript(r) {
		w.Header().Add("WWW-Authenticate", `Basic realm="KataKV", charset="UTF-8"`)
	}
	w.Header().Add("WWW-Authenticate", `Bearer realm="KataKV"`)
	writeCode(w, katakv.CodeAuth, err.Error())
}

// sentByScript reports whether a script in a browser has sent a request, as those of the console do. Such a request
// gets no Basic challenge: the browser would show its own password dialog, and then send the password until it is
// closed, with no way to sign out.
func sentByScript(r *http.Request) bool {
	// Browsers send Sec-Fetch-Dest only over TLS and to localhost, so the console marks its requests too. An
	// EventSource cannot set a header.
	return r.Header.Get("Sec-Fetch-Dest") == "empty" || r.Header.Get("X-Requested-With") == consoleMark ||
		r.URL.RawQuery == consoleMark
}

type peerTokenKey struct{}

// peerContext returns a context with a short-lived token, with which peerClient sends requests to other nodes on behalf
// of the user of r. It returns false if that user has been removed or has lost the permission since r began.
func (a *authorizer) peerContext(r *http.Request) (context.Context, bool) {
	users := a.users()
	user := users.Current(auth.UserOf(r.Context()))
	if user == nil || !mayUsePath(user, r.URL.Path) {
		return nil, false
	}
	return context.WithValue(r.Context(), peerTokenKey{}, users.Token(user, clock.Wall().Add(peerTokenLife))), true
}

// signingTransport signs requests to other nodes with the token of peerContext.
type signingTransport struct{ http.Transport }

// RoundTrip implements http.RoundTripper.
func (t *signingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	return t.Transport.RoundTrip(signed(request))
}

// signed returns a copy of a request, with the token of peerContext. A RoundTripper must not change the original.
func signed(request *http.Request) *http.Request {
	request = request.Clone(request.Context())
	if token, _ := request.Context().Value(peerTokenKey{}).(string); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	return request
}
