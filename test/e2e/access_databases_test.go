package e2e

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestOtherDatabasesNeedSelect names database 1 in every way, as a user who may select only database 2.
func TestOtherDatabasesNeedSelect(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Shards: 2})
	n := c.Nodes[0]
	harness.Change(t, c, "set", "feed=true")
	admin := harness.Dial(t, n.Plain)
	harness.Do(t, admin, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-@dangerous", "+info", "+restore",
		"-select", "+select|2")
	harness.Do(t, admin, "ACL", "SETUSER", "counter", "on", ">secret", "+dbsize")
	var start struct{ Position string }
	if err := json.Unmarshal(askAs(t, n, "default", "GET /v1/changes?follow=false", "").Body, &start); err != nil {
		t.Fatal(err)
	}
	for database, key := range []string{"in-zero", "in-one", "in-two"} {
		harness.Do(t, admin, "KATA", "IN", database, "SET", key, strings.Repeat("v", 200_000)) // a big key
	}
	backup := filepath.Join(t.TempDir(), "backup")
	if r := harness.RunKatakv(t, "backup", backup, "--addr", n.HTTP); r.Code != 0 {
		t.Fatalf("backup: %+v", r)
	}

	t.Run("Redis ports", func(t *testing.T) { testSelectOnRedisPorts(t, n) })
	t.Run("HTTP", func(t *testing.T) { testSelectOverHTTP(t, n) })
	t.Run("lists", func(t *testing.T) {
		for _, target := range []string{"/v1/changes?follow=false&after=" + start.Position, "/v1/activity"} {
			harness.Eventually(t, func() error {
				return containsAll(string(askAs(t, n, "default", "GET "+target, "").Body), "in-zero", "in-one", "in-two")
			})
			got := string(askAs(t, n, "app", "GET "+target, "").Body)
			if containsAll(got, "in-zero", "in-two") != nil || strings.Contains(got, "in-one") {
				t.Errorf("%s: got %.500s, want the keys of databases 0 and 2 only", target, got)
			}
		}
		for user, want := range map[string]int{"app": 3, "counter": 1} {
			var got struct{ Databases []any }
			err := json.Unmarshal(askAs(t, n, user, "GET /v1/databases", "").Body, &got)
			if err != nil || len(got.Databases) != want {
				t.Errorf("%s sees the databases %v, %v, want %d", user, got.Databases, err, want)
			}
		}
	})
	t.Run("restore", func(t *testing.T) {
		harness.Do(t, admin, "FLUSHALL")
		t.Setenv("KATAKV_PASSWORD", "secret")
		harness.WantFailure(t, 1, "'select' command for database 1", "restore", backup, "--addr", n.HTTP, "--user", "app")
		if got := harness.Do(t, admin, "KATA", "IN", 1, "DBSIZE"); got.Int != 0 {
			t.Errorf("database 1 has %v keys", got)
		}
	})
}

func testSelectOnRedisPorts(t *testing.T, n *localcluster.Node) {
	for _, addr := range []string{n.Plain, n.Cluster} {
		conn := harness.DialWith(t, addr, client.Options{User: "app", Password: "secret"})
		for line, want := range map[string]string{
			"KATA IN 1 GET in-one":                             "NOPERM",
			"KATA IN 1 SET in-one x":                           "NOPERM",
			"KATA IN 1 SCAN 0":                                 "NOPERM",
			"KATA IN 1 FT._LIST":                               "NOPERM",
			"KATA IN 1 KATA TRANSACTION a 0 2 DEL in-one":      "NOPERM",
			"KATA ONCE id KATA IN 1 DEL in-one":                "ERR",
			"KATA JOURNEY KATA IN 1 GET in-one":                "ERR",
			"KATA TRANSACTION in-one 0 5 KATA IN 1 GET in-one": "ERR",
		} {
			if _, err := conn.Do(t.Context(), wordsOf(line)...); err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("%s: got %v, want %s", line, err, want)
			}
		}
		harness.Do(t, conn, "KATA", "IN", 0, "DBSIZE")
		harness.Do(t, conn, "KATA", "IN", 2, "DBSIZE")
	}
	conn := harness.DialWith(t, n.Plain, client.Options{User: "app", Password: "secret"})
	for _, script := range []string{
		"redis.call('select', 1) return redis.call('strlen', 'in-one')",
		"return redis.call('kata', 'in', 1, 'strlen', 'in-one')",
	} {
		if got, err := conn.Do(t.Context(), "EVAL", script, 0); err == nil {
			t.Errorf("%s: got %v, want an error", script, got)
		}
	}
}

func testSelectOverHTTP(t *testing.T, n *localcluster.Node) {
	for request, body := range map[string]string{
		"GET /v1/kv/in-one?":            "",
		"PUT /v1/kv/new?":               "x",
		"DELETE /v1/kv/absent?":         "",
		"PUT /v1/json/document?":        "{}",
		"GET /v1/kv?":                   "",
		"POST /v1/kv?":                  `{"do":[{"get":{"key":"in-one"}}]}`,
		"GET /v1/indexes?":              "",
		"POST /v1/search?":              `{"index":"absent"}`,
		"GET /v1/changes?follow=false&": "",
		"GET /v1/locate?key=in-one&":    "",
	} {
		for database := range 3 {
			got := askAs(t, n, "app", fmt.Sprint(request, "database=", database), body)
			code, _ := got.Problem()
			if denied := code == "no-permission"; denied != (database == 1) {
				t.Errorf("%sdatabase=%d: got %d %.100s", request, database, got.Status, got.Body)
			}
		}
	}
	for request, want := range map[[2]string]int{
		{"POST /v1/snapshot", ""}: http.StatusForbidden,
		{"POST /v1/kv", `{"do":[{"run":["KATA","IN",1,"GET","in-one"]}]}`}: http.StatusBadRequest,
	} {
		if got := askAs(t, n, "app", request[0], request[1]); got.Status != want {
			t.Errorf("%s: got %d %.100s, want %d", request, got.Status, got.Body, want)
		}
	}
}

// TestCommandsAcrossDatabasesAsInRedis compares what a user without SELECT may do in other databases.
func TestCommandsAcrossDatabasesAsInRedis(t *testing.T) {
	t.Parallel()
	redis := require.Redis(t)
	var denied [2][]string
	for i, addr := range []string{redis, harness.Start(t, localcluster.Options{Shards: 2}).Nodes[0].Plain} {
		admin := harness.Dial(t, addr)
		harness.Do(t, admin, "ACL", "SETUSER", "confined", "on", ">secret", "~*", "+@all", "-select")
		conn := harness.DialWith(t, addr, client.Options{User: "confined", Password: "secret"})
		harness.Do(t, conn, "SET", "a", "1")
		for _, line := range []string{
			"SELECT 1", "COPY a b DB 1", "MOVE a 1", "SWAPDB 1 2", "EVAL redis.call('select',1) 0", "FLUSHALL",
		} {
			if _, err := conn.Do(t.Context(), wordsOf(line)...); err != nil {
				denied[i] = append(denied[i], line)
			}
		}
		harness.Do(t, admin, "ACL", "DELUSER", "confined")
	}
	if fmt.Sprint(denied[0]) != fmt.Sprint(denied[1]) || len(denied[0]) != 2 {
		t.Errorf("Redis denies %q, and KataKV %q", denied[0], denied[1])
	}
}

func wordsOf(line string) (words []any) {
	for word := range strings.FieldsSeq(line) {
		words = append(words, word)
	}
	return words
}

// askAs sends an HTTP request, "METHOD TARGET", as a user whose password is "secret".
func askAs(t *testing.T, n *localcluster.Node, user, request, body string) *harness.HTTPAnswer {
	t.Helper()
	method, target, _ := strings.Cut(request, " ")
	credentials := base64.StdEncoding.EncodeToString([]byte(user + ":secret"))
	answer, err := harness.HTTPDo(method, n.HTTP, target, []byte(body), "Authorization", "Basic "+credentials)
	if err != nil {
		t.Fatal(err)
	}
	return &answer
}
