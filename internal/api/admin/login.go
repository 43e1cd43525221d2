package admin

import (
	"crypto/tls"
	"encoding/json"
	"net"
	"net/http"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
)

// loginPath is the route with which a browser signs in and out.
const loginPath = "/v1/session"

// credentials are the body of a POST to loginPath.
type credentials struct {
	User     string `json:"user"`
	Password string `json:"password"`
}

// loginView is the answer of loginPath.
type loginView struct {
	User string `json:"user"`
	// Everything says that the user may run all commands on all keys.
	Everything bool `json:"everything"`
	// ChangesCluster says that the user may apply changes of the cluster.
	ChangesCluster bool `json:"changesCluster"`
	// SignedIn says that the browser has a session, from which it can sign out.
	SignedIn bool `json:"signedIn"`
}

func viewOfLogin(user *access.User, signedIn bool) loginView {
	return loginView{
		User: user.Name(), Everything: user.HasFullKeyAccess(), ChangesCluster: user.MayRun(defaultCommand),
		SignedIn: signedIn,
	}
}

// login serves /v1/session, the login of the web console. GET returns the current user, POST signs in, and DELETE ends
// the session.
func (a *authorizer) login(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		user, session, err := a.authenticate(r)
		if err != nil {
			writeAuthError(w, r, err)
			return
		}
		writeJSON(w, http.StatusOK, viewOfLogin(user, session != nil))
	case http.MethodPost:
		a.beginLogin(w, r)
	case http.MethodDelete:
		if err := a.endSession(r); err != nil {
			writeFailure(w, r, err) // the browser keeps the cookie, which it needs for another attempt
			return
		}
		setLoginCookie(w, r, "", -1)
		w.WriteHeader(http.StatusNoContent)
	default:
		w.Header().Set("Allow", "GET, HEAD, POST, DELETE")
		writeError(w, http.StatusMethodNotAllowed, "method", "use GET, POST or DELETE")
	}
}

// beginLogin logs a browser in: it checks the user name and password in the JSON body, and sets the cookie of a new
// session, which replaces the browser's earlier one.
func (a *authorizer) beginLogin(w http.ResponseWriter, r *http.Request) {
	var given credentials
	if json.NewDecoder(r.Body).Decode(&given) != nil { // without the error, which might repeat the password
		writeCode(w, katakv.CodeInvalid, `write {"user": "...", "password": "..."}`)
		return
	}
	user, err := a.signIn(r, given.User, given.Password)
	if err != nil {
		writeAuthError(w, r, err)
		return
	}
	_ = a.endSession(r) // a browser must be able to sign in while the owner of its earlier session is down
	cookie := a.beginSession(user)
	if cookie != "" {
		setLoginCookie(w, r, cookie, int(sessionLife.Seconds()))
	}
	writeJSON(w, http.StatusOK, viewOfLogin(user, cookie != ""))
}

// setLoginCookie stores a token in a cookie that scripts and other sites cannot read. Negative seconds delete it.
func setLoginCookie(w http.ResponseWriter, r *http.Request, token string, seconds int) {
	// A proxy may terminate TLS. The header need not be trusted, because it can only restrict the cookie.
	secure := tlsStateOf(r) != nil || r.Header.Get("X-Forwarded-Proto") == "https"
	http.SetCookie(w, &http.Cookie{
		Name: loginCookie(r), Value: token, Path: "/", MaxAge: seconds,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: secure,
	})
}

// loginCookie returns the cookie's name, which contains the port: browsers share cookies between ports of a host.
func loginCookie(r *http.Request) string {
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		return "katakv-session-" + port
	}
	return "katakv-session"
}

// tlsStateOf returns the TLS state of a request's connection, or nil without TLS. r.TLS is not enough: net/http cannot
// see the TLS connection inside this port's connection wrappers.
func tlsStateOf(r *http.Request) *tls.ConnectionState {
	conn, _ := r.Context().Value(connectionKey{}).(net.Conn)
	if bounded, ok := conn.(*boundedConn); ok {
		conn = bounded.Conn
	}
	if detector, ok := conn.(interface{ Detected() net.Conn }); ok { // it has detected whether the client speaks TLS
		conn = detector.Detected()
	}
	secured, ok := conn.(interface{ ConnectionState() tls.ConnectionState })
	if !ok {
		return r.TLS
	}
	return new(secured.ConnectionState())
}

// connectionKey is the context key for the connection of a request.
type connectionKey struct{}
