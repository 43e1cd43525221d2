package admin

import (
	"crypto/tls"
	"encoding/json"
	"net"
	"net/http"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// loginPath is the route with which a browser signs in and out.
	loginPath = "/v1/session"

	// loginLife is how long a browser stays signed in: a day's work.
	loginLife = 12 * time.Hour
)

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
}

// login serves /v1/session, the login of the web console. GET returns the current user, POST logs in, and DELETE logs
// out by deleting the login cookie.
func (a *authorizer) login(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		user, err := a.authenticate(r)
		if err != nil {
			writeAuthError(w, r, err)
			return
		}
		writeJSON(w, http.StatusOK, loginView{user.Name(), user.HasFullKeyAccess()})
	case http.MethodPost:
		a.beginLogin(w, r)
	case http.MethodDelete:
		setLoginCookie(w, r, "", -1)
		w.WriteHeader(http.StatusNoContent)
	default:
		w.Header().Set("Allow", "GET, HEAD, POST, DELETE")
		writeError(w, http.StatusMethodNotAllowed, "method", "use GET, POST or DELETE")
	}
}

// beginLogin logs a browser in: it checks the user name and password in the JSON body, and sets a login cookie with
// a signed token. A cluster without users has no signing key, and needs no cookie.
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
	if token := a.users().Token(user, clock.Wall().Add(loginLife)); token != "" {
		setLoginCookie(w, r, token, int(loginLife.Seconds()))
	}
	writeJSON(w, http.StatusOK, loginView{user.Name(), user.HasFullKeyAccess()})
}

// setLoginCookie stores a token in a cookie that scripts and other sites cannot read. Negative seconds delete it.
func setLoginCookie(w http.ResponseWriter, r *http.Request, token string, seconds int) {
	http.SetCookie(w, &http.Cookie{
		Name: loginCookie(r), Value: token, Path: "/", MaxAge: seconds,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: encrypted(r),
	})
}

// loginCookie returns the cookie's name, which contains the port: browsers share cookies between ports of a host.
func loginCookie(r *http.Request) string {
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		return "katakv-session-" + port
	}
	return "katakv-session"
}

// encrypted reports whether a request came over TLS, so that the login cookie can be marked Secure. r.TLS is not
// enough: net/http cannot see the TLS connection inside this port's connection wrappers.
func encrypted(r *http.Request) bool {
	conn, _ := r.Context().Value(connectionKey{}).(net.Conn)
	if bounded, ok := conn.(*boundedConn); ok {
		conn = bounded.Conn
	}
	if detector, ok := conn.(interface{ Detected() net.Conn }); ok { // it has detected whether the client speaks TLS
		conn = detector.Detected()
	}
	_, ok := conn.(interface{ ConnectionState() tls.ConnectionState })
	return ok || r.TLS != nil
}

// connectionKey is the context key for the connection of a request.
type connectionKey struct{}
