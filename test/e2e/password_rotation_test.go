package e2e

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestPasswordRotation has eight workers retry the former password, on every port and in every form. Clients with the
// right password share their address, and are all accepted.
func TestPasswordRotation(t *testing.T) {
	t.Parallel()
	const former, right = "the former password of the application", "the present password of the application"
	n := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, Sentinel: true}).Nodes[0]
	admin := harness.Dial(t, n.Plain)
	harness.Do(t, admin, "ACL", "SETUSER", "app", "on", ">"+former, "~*", "+@all")
	harness.Do(t, admin, "ACL", "SETUSER", "app", "<"+former, ">"+right)

	// Each way returns "" if the password is accepted.
	command := func(address string, words ...any) func(string) string {
		return func(password string) string {
			conn, err := client.Dial(t.Context(), address, client.Options{})
			if err != nil {
				return err.Error()
			}
			defer conn.Close()
			_, err = conn.Do(t.Context(), append(words[:len(words):len(words)], password)...)
			if err != nil {
				return err.Error()
			}
			return ""
		}
	}
	request := func(authorization string) string {
		answer, err := harness.HTTPDo(http.MethodPut, n.HTTP, harness.KeyPath("k"), nil, "Authorization", authorization)
		if err != nil {
			return err.Error()
		}
		if answer.Status >= http.StatusBadRequest {
			return fmt.Sprint(answer.Status)
		}
		return ""
	}
	basic := func(password string) string {
		return request("Basic " + base64.StdEncoding.EncodeToString([]byte("app:"+password)))
	}
	const wrongPass = "WRONGPASS invalid username-password pair or user is disabled."
	for name, way := range map[string]struct {
		try     func(password string) string
		refusal string
	}{
		"AUTH":                 {command(n.Plain, "AUTH", "app"), wrongPass},
		"HELLO":                {command(n.Plain, "HELLO", 2, "AUTH", "app"), wrongPass},
		"the cluster port":     {command(n.Cluster, "AUTH", "app"), wrongPass},
		"AUTH at Sentinel":     {command(n.Sentinel, "AUTH", "app"), wrongPass},
		"HELLO at Sentinel":    {command(n.Sentinel, "HELLO", 2, "AUTH", "app"), wrongPass},
		"basic authentication": {basic, "401"},
		"a bearer token":       {func(password string) string { return request("Bearer " + password) }, "401"},
	} {
		var clients sync.WaitGroup
		repeat := func(password, want string) {
			for range 10 {
				if got := way.try(password); got != want {
					t.Errorf("%s with %s: got %q, want %q", name, password, got, want)
					return
				}
			}
		}
		for range 8 {
			clients.Go(func() { repeat(former, way.refusal) })
		}
		clients.Go(func() { repeat(right, "") })
		clients.Wait()
	}
}
