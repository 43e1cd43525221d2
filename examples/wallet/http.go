package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"regexp"
)

const maxBodyBytes = 64 << 10

// validName excludes braces and colons, so that a name cannot reach the keys of another tenant.
var validName = regexp.MustCompile(`^[a-z0-9-]{1,64}$`)

func (s *service) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /tenants", endpoint(s.listTenants))
	mux.Handle("GET /tenants/{tenant}/profiles", endpoint(s.listProfiles))
	mux.Handle("GET /tenants/{tenant}/profiles/{user}", endpoint(s.getAccount))
	mux.Handle("PUT /tenants/{tenant}/profiles/{user}", endpoint(s.putProfile))
	mux.Handle("PUT /tenants/{tenant}/transfers/{id}", endpoint(s.putTransfer))
	mux.Handle("GET /report", endpoint(s.getReport))
	return http.MaxBytesHandler(mux, maxBodyBytes)
}

// refusal is an error that the caller can correct. Any other error gets 503, and the request may be repeated.
type refusal struct {
	status  int
	message string
}

func (r *refusal) Error() string { return r.message }

func refuse(status int, format string, args ...any) error {
	return &refusal{status, fmt.Sprintf(format, args...)}
}

// endpoint checks the names in a request's path, calls handle, and sends the result as JSON.
func endpoint[Result any](handle func(*http.Request) (Result, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for _, wildcard := range []string{"tenant", "user", "id"} {
			name := r.PathValue(wildcard)
			if name != "" && !validName.MatchString(name) {
				http.Error(w, fmt.Sprintf("the %s must match %s", wildcard, validName), http.StatusBadRequest)
				return
			}
		}
		result, err := handle(r)
		refused, isRefused := errors.AsType[*refusal](err)
		switch {
		case isRefused:
			http.Error(w, refused.message, refused.status)
		case err != nil:
			log.Printf("%s %s: %v", r.Method, r.URL, err)
			http.Error(w, "the store is unavailable: repeat the request", http.StatusServiceUnavailable)
		default:
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(result) // an error means that the caller has gone
		}
	}
}

func readBody[Body any](r *http.Request) (Body, error) {
	var body Body
	err := json.NewDecoder(r.Body).Decode(&body)
	if err != nil {
		return body, refuse(http.StatusBadRequest, "read the body: %v", err)
	}
	return body, nil
}
